//! Tries the clock skew on a real process.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};
use std::{fs, thread};

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, fork};

use super::stub::Skew;
use super::tree::Process;
use super::vdso::{Patch, PatchError};
use super::{POLL_SKEWED, host_ns};
use crate::cluster::Unavailable;

const OFFSET_NS: i64 = 3_600_000_000_000;
const TIMEOUT: Duration = Duration::from_secs(10);

/// Skews the clock of a real process, and says what it saw.
pub async fn probe() -> Result<String, Unavailable> {
    tokio::task::spawn_blocking(skew_a_child).await.unwrap_or_else(|e| Err(Unavailable::new(e.to_string())))
}

fn skew_a_child() -> Result<String, Unavailable> {
    let patch = Patch::for_this_kernel().map_err(Unavailable::new)?;
    let failed = |e: io::Error| Unavailable::new(format!("cannot read the clock of a child process: {e}"));
    let mut child = Child::start().map_err(failed)?;
    let process = Process::open(child.pid.as_raw().cast_unsigned()).map_err(failed)?;
    let deadline = Instant::now() + TIMEOUT;
    // The first skew is written under ptrace and later ones are not, and a kernel may allow only the former.
    let skew = |offset_ns| patch.apply(&process, Skew { offset_ns, ..Skew::default() });
    while let Err(e) = skew(-OFFSET_NS).and_then(|()| skew(OFFSET_NS)) {
        if !matches!(e, PatchError::Busy(_)) || Instant::now() >= deadline {
            let setting = |path| fs::read_to_string(path).unwrap_or_default();
            let remedy = remedy(&setting("/proc/sys/kernel/yama/ptrace_scope"), &setting("/proc/cmdline"));
            return Err(Unavailable::new(e.to_string()).with_remedy(remedy));
        }
        thread::sleep(POLL_SKEWED);
    }
    let before = host_ns();
    let reading = child.read_clock().map_err(failed)?;
    let ahead = format!("{:.1} s ahead", reading.saturating_sub(before) as f64 / 1e9);
    if (before..=host_ns()).contains(&reading.saturating_sub(OFFSET_NS)) {
        Ok(format!("a child process whose clock was moved by an hour read a time {ahead}"))
    } else {
        Err(Unavailable::new(format!(
            "a child process's clock was moved by an hour, but it read a time {ahead}"
        )))
    }
}

/// What to do when a child cannot be patched, given Yama's setting and the kernel's command line.
fn remedy(ptrace_scope: &str, command_line: &str) -> &'static str {
    match ptrace_scope.trim() {
        "2" => "run `sudo sysctl -w kernel.yama.ptrace_scope=1`",
        "3" => "set kernel.yama.ptrace_scope to 1 in /etc/sysctl.d, and reboot",
        _ if ["never", "ptrace"]
            .iter()
            .any(|v| command_line.contains(&format!("proc_mem.force_override={v}"))) =>
        {
            "boot with the kernel parameter proc_mem.force_override=always"
        }
        _ => {
            "allow ptrace (in a container, `--cap-add SYS_PTRACE`), do not run growler under a debugger, and boot with \
             proc_mem.force_override=always if the kernel restricts writes to /proc/PID/mem"
        }
    }
}

/// A copy of this process that reads its clock once, when asked. No installed program does that on every system.
struct Child {
    pid: Pid,
    socket: UnixStream,
}

impl Child {
    #[allow(unsafe_code)]
    fn start() -> io::Result<Self> {
        let (socket, mut theirs) = UnixStream::pair()?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        // SAFETY: the child only calls close, read, clock_gettime, send and _exit, which are async-signal-safe. It neither
        // allocates nor takes a lock.
        match unsafe { fork() }? {
            ForkResult::Parent { child } => Ok(Self { pid: child, socket }),
            ForkResult::Child => {
                drop(socket);
                let _ = theirs.read_exact(&mut [0]).and_then(|()| theirs.write_all(&host_ns().to_le_bytes()));
                // SAFETY: ends the child without running the parent's exit handlers.
                unsafe { nix::libc::_exit(0) }
            }
        }
    }

    fn read_clock(&mut self) -> io::Result<i64> {
        let mut reading = [0; 8];
        self.socket.write_all(&[0])?;
        self.socket.read_exact(&mut reading)?;
        Ok(i64::from_le_bytes(reading))
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        let _ = kill(self.pid, Signal::SIGKILL);
        // The tracer may not have ended yet, and then its stop is reported first.
        while waitpid(self.pid, None).is_ok_and(|status| matches!(status, WaitStatus::PtraceEvent(..))) {}
    }
}
