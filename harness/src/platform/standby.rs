//! A copy of this process that stays outside the namespaces, and can run the command in its place.
//!
//! A process cannot leave a user namespace, and its children inherit it. So if the nodes do not start there, only a copy from
//! before can try again without one.

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;

use growler_results::verdict::Verdict;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, fork, setpgid};
use tokio::signal::unix::{SignalKind, signal};

/// A copy that waits. Dropping this ends it.
#[derive(Debug)]
pub(crate) struct Standby {
    pid: Pid,
    socket: UnixStream,
}

impl Standby {
    /// Starts the copy. In that copy, this returns only once it takes over, with the reason as its error. It also fails if
    /// there can be no copy. Either way, the caller goes on without the namespaces.
    pub(crate) fn start() -> Result<Self, String> {
        growler_nemesis::namespace::single_thread().map_err(|e| e.reason)?;
        let (socket, mut orders) = UnixStream::pair().map_err(|e| format!("cannot create a socket: {e}"))?;
        // SAFETY: the process has a single thread, so the copy may do anything.
        if let ForkResult::Parent { child } =
            unsafe { fork() }.map_err(|e| format!("cannot start a process: {e}"))?
        {
            return Ok(Self { pid: child, socket });
        }

        drop(socket);
        #[cfg(target_os = "linux")]
        let _ = nix::sys::prctl::set_pdeathsig(Signal::SIGKILL);
        let mut why = String::new();
        if orders.read_to_string(&mut why).is_err() || why.is_empty() {
            // SAFETY: it ends the copy without the exit handlers, which are the original's to run.
            unsafe { nix::libc::_exit(0) }
        }
        // The original forwards signals, so a terminal must not send them too.
        let _ = setpgid(Pid::from_raw(0), Pid::from_raw(0));
        Err(why)
    }

    /// Lets the copy run the command, and exits as it does. `why` must not be empty. No runtime may be running on this thread.
    pub(crate) fn take_over(mut self, why: &str) -> ! {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let ended = runtime.and_then(|runtime| runtime.block_on(self.supervise(why)));
        std::process::exit(match ended {
            Ok(WaitStatus::Exited(_, code)) => code,
            Ok(WaitStatus::Signaled(_, signal, _)) => 128 + signal as i32,
            Ok(_) | Err(_) => Verdict::Environment.exit_code().into(),
        })
    }

    async fn supervise(&mut self, why: &str) -> std::io::Result<WaitStatus> {
        let pid = self.pid;
        for forwarded in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP] {
            let mut received = signal(SignalKind::from_raw(forwarded as i32))?;
            tokio::spawn(async move {
                while received.recv().await.is_some() {
                    let _ = kill(pid, forwarded);
                }
            });
        }
        self.socket.write_all(why.as_bytes())?;
        self.socket.shutdown(std::net::Shutdown::Write)?;
        Ok(tokio::task::spawn_blocking(move || waitpid(pid, None)).await??)
    }
}

impl Drop for Standby {
    fn drop(&mut self) {
        let _ = kill(self.pid, Signal::SIGKILL);
        let _ = waitpid(self.pid, None);
    }
}
