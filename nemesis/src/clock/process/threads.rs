//! Stops all threads of a process for a moment, without disturbing job control.
//!
//! SIGSTOP and SIGCONT would race with the pause fault, so this uses ptrace, from a thread of its own. That thread never waits for
//! a stop and never detaches: it ends, and the kernel then delivers any signal that was intercepted, leaves a paused process
//! paused, and hands an exit to the real parent.

use std::fs;
use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::ptrace::{self, Options};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use parking_lot::Mutex;

use super::tree::Process;

const STOP_TIMEOUT: Duration = Duration::from_millis(250);
/// The x86-64 numbers of clone, fork, vfork, execve, execveat and clone3: a thread must finish these before memory is changed.
const CREATING_CALLS: [&str; 6] = ["56", "57", "58", "59", "322", "435"];

/// Where a thread is stopped.
#[derive(Debug, Clone, Copy)]
pub(super) struct Registers {
    pub(super) instruction: u64,
    pub(super) stack: u64,
}

/// Calls `work` with the registers of all threads, while none can run. `WouldBlock` means that one did not stop in time.
pub(super) fn while_stopped(
    process: &Process,
    work: impl FnOnce(&[Registers]) -> io::Result<()> + Send,
) -> io::Result<()> {
    let traced = &Mutex::new(Vec::new());
    let (done, result) = mpsc::channel();
    thread::scope(|scope| {
        let trace = move || done.send(stop(process, traced).and_then(|stopped_at| work(&stopped_at)));
        thread::Builder::new().name("growler-tracer".to_owned()).spawn_scoped(scope, trace)?;
        loop {
            match result.recv_timeout(Duration::from_millis(10)) {
                Ok(result) => return result,
                Err(RecvTimeoutError::Timeout) => reap_threads(process, &traced.lock()),
                Err(e) => return Err(io::Error::other(e)),
            }
        }
    })
}

fn stop(process: &Process, traced: &Mutex<Vec<Pid>>) -> io::Result<Vec<Registers>> {
    let deadline = Instant::now() + STOP_TIMEOUT;
    let mut stopped_at = Vec::new();
    // A thread may start another before it stops.
    loop {
        let mut new = process.threads()?;
        new.retain(|thread| !traced.lock().contains(thread));
        if new.is_empty() {
            return Ok(stopped_at);
        }
        for &thread in &new {
            ptrace::seize(thread, Options::empty())?;
            traced.lock().push(thread);
            // Fails if the id has gone to another process since it was listed.
            fs::metadata(process.path(&format!("task/{thread}")))?;
            ptrace::interrupt(thread)?;
        }
        for thread in new {
            stopped_at.push(wait_until_stopped(process, thread, deadline)?);
        }
    }
}

/// The registers of an interrupted thread. One that is blocked in the kernel, as in a slow fsync, counts as stopped: it
/// will stop before it runs its own code again.
fn wait_until_stopped(process: &Process, thread: Pid, deadline: Instant) -> io::Result<Registers> {
    loop {
        let late = Instant::now() >= deadline;
        // Either `running`, or the number of the system call first and the pointers to the stack and the instruction last.
        let line = fs::read_to_string(process.path(&format!("task/{thread}/syscall")))?;
        let mut words = line.trim_end().rsplit(" 0x").map(|hex| u64::from_str_radix(hex, 16).ok());
        let pointers = words.next().flatten().zip(words.next().flatten());
        let registers = pointers.map(|(instruction, stack)| Registers { instruction, stack });
        let creating = line.split(' ').next().is_some_and(|call| CREATING_CALLS.contains(&call));
        match registers {
            Some(registers) if !creating => return Ok(registers),
            // Only a thread that has stopped answers this. An exec has moved its pointer, but not into the vDSO.
            Some(registers) if ptrace::getevent(thread).is_ok() => return Ok(registers),
            _ if late => return Err(io::ErrorKind::WouldBlock.into()),
            _ => thread::sleep(Duration::from_micros(50)),
        }
    }
}

/// Reaps traced threads that have ended. An exec waits for that while it holds a lock that attaching needs, so the tracer cannot do it.
fn reap_threads(process: &Process, traced: &[Pid]) {
    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::__WALL;
    for &thread in traced.iter().filter(|thread| thread.as_raw().cast_unsigned() != process.pid) {
        let status = waitid(Id::Pid(thread), flags | WaitPidFlag::WNOWAIT);
        if matches!(status, Ok(WaitStatus::Exited(..) | WaitStatus::Signaled(..))) {
            let _ = waitid(Id::Pid(thread), flags);
        }
    }
}
