//! Processes on macOS: a watchdog in place of the parent-death signal, and libproc in place of `/proc`.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use nix::libc::{self, c_int};
use nix::unistd::Pid;

use super::Stat;

/// Nothing: macOS has no parent-death signal.
pub fn die_with_parent(_command: &mut Command) {}

/// Kills a process group when it is dropped or this process dies.
///
/// It is a shell that waits on a pipe from this process. It has a group of its own, so neither a pause nor Ctrl-C reaches it.
#[derive(Debug)]
pub(crate) struct Tripwire(Child);

impl Tripwire {
    pub(crate) fn arm(group: Pid) -> Option<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &format!("read -r _; kill -s KILL -- -{group}")]).process_group(0);
        let armed = shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(Self);
        armed.inspect_err(|e| tracing::warn!("process {group} may outlive growler: {e}")).ok()
    }
}

impl Drop for Tripwire {
    fn drop(&mut self) {
        // Closing is not enough: macOS sets close-on-exec in a second step, so another child may have inherited the pipe.
        let _ = self.0.stdin.take().map(|mut pipe| pipe.write_all(b"\n"));
        let _ = self.0.wait();
    }
}

/// Those of this user.
pub(crate) fn all_processes() -> Vec<Stat> {
    // No id is higher than 99,999.
    let mut pids: Vec<c_int> = vec![0; 100_000];
    // SAFETY: the size is that of the buffer.
    let count = unsafe { libc::proc_listallpids(pids.as_mut_ptr().cast(), size_of_val(&*pids) as c_int) };
    pids.truncate(usize::try_from(count).unwrap_or(0));
    pids.into_iter().filter(|&pid| pid > 0).filter_map(|pid| Stat::read(Pid::from_raw(pid))).collect()
}

/// With the command line. Empty if the process has ended.
pub(super) fn environment(pid: Pid) -> Vec<u8> {
    let output = Command::new("/bin/ps").args(["-Eww", "-o", "command=", "-p", &pid.to_string()]).output();
    output.map(|output| output.stdout).unwrap_or_default()
}

impl Stat {
    pub(crate) fn read(pid: Pid) -> Option<Self> {
        const SIZE: c_int = size_of::<libc::proc_bsdinfo>() as c_int;
        /// Also finds a process that has begun to exit, and may still hold its ports.
        const WITH_ZOMBIES: u64 = 1;
        // SAFETY: zeros are a valid `proc_bsdinfo`, it outlives the call, and the size is its own.
        let info = unsafe {
            let mut info: libc::proc_bsdinfo = std::mem::zeroed();
            let buffer = (&raw mut info).cast();
            (libc::proc_pidinfo(pid.as_raw(), libc::PROC_PIDTBSDINFO, WITH_ZOMBIES, buffer, SIZE) == SIZE)
                .then_some(info)
        }?;
        Some(Self {
            pid,
            parent: Pid::from_raw(info.pbi_ppid.cast_signed()),
            group: Pid::from_raw(info.pbi_pgid.cast_signed()),
            exited: info.pbi_status == libc::SZOMB,
            started: info.pbi_start_tvsec * 1_000_000 + info.pbi_start_tvusec,
            reaped_faults: Some(0),
        })
    }
}

/// On macOS, growler does not learn the exit status of a process that is not its child.
#[derive(Debug)]
pub(crate) enum ExitWatch {}

impl ExitWatch {
    pub(crate) fn open(_: Pid) -> Option<Self> {
        None
    }

    pub(crate) fn status(&self) -> Option<std::process::ExitStatus> {
        match *self {}
    }
}
