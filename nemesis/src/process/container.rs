//! Starts a node in a PID namespace of its own, so that none of its processes can outlive it or growler.
//!
//! When the init of a namespace ends, the kernel kills everything else in it. The init here is `cat`, reading a pipe that only growler
//! holds. The node is growler's child, not the init's, so its id and exit status are known as usual.

#![allow(unsafe_code)]

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;

use nix::fcntl::{OFlag, open};
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{SigHandler, Signal, signal};
use nix::sys::stat::Mode;
use nix::unistd::write;
use tokio::sync::oneshot;

use super::process_tree::ProcessTree;
use crate::namespace::refused;

/// Starts the command, which must lead a process group.
pub(super) async fn spawn(mut command: Command) -> io::Result<(Child, ProcessTree)> {
    // SAFETY: between fork and exec, the hook only makes system calls; it neither allocates nor locks.
    unsafe {
        command.pre_exec(mount_proc);
    }
    let (reply, answer) = oneshot::channel();
    // A thread can create only one PID namespace.
    thread::Builder::new().name("growler-spawner".to_owned()).spawn(move || {
        if let Err(Ok((mut unwanted, tree))) = reply.send(spawn_from_this_thread(&mut command)) {
            tree.kill_and_reap(&mut unwanted);
        }
    })?;
    answer.await.map_err(io::Error::other)?
}

fn spawn_from_this_thread(command: &mut Command) -> io::Result<(Child, ProcessTree)> {
    unshare(CloneFlags::CLONE_NEWPID).map_err(|e| io::Error::other(refused("create a PID namespace", e)))?;
    let mut init =
        init().spawn().map_err(|e| io::Error::other(format!("cannot run cat as its init: {e}")))?;
    match command.spawn() {
        Ok(child) => {
            let tree = ProcessTree::new(&child, Some(init));
            Ok((child, tree))
        }
        Err(e) => {
            // Waiting closes its pipe first.
            let _ = init.wait();
            Err(e)
        }
    }
}

fn init() -> Command {
    // Programs put their id into lock files and temporary names, so nodes and restarts should not all be process 2.
    static STARTS: AtomicU32 = AtomicU32::new(0);
    let last_pid = (300 + STARTS.fetch_add(1, Ordering::Relaxed) % 300 * 100).to_string();
    let hook = move || {
        if let Ok(file) = open(c"/proc/sys/kernel/ns_last_pid", OFlag::O_WRONLY, Mode::empty()) {
            let _ = write(file, last_pid.as_bytes());
        }
        // SAFETY: no handler is installed. Ignoring the signal makes the kernel reap the orphans that the init adopts.
        unsafe { signal(Signal::SIGCHLD, SigHandler::SigIgn) }?;
        Ok(())
    };
    let mut command = Command::new("cat");
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .current_dir("/")
        .process_group(0);
    // SAFETY: between fork and exec, the hook only makes system calls; it neither allocates nor locks.
    unsafe {
        command.pre_exec(hook);
    }
    command
}

/// Gives the node a /proc that shows its own ids. Mounts that growler makes later still reach it.
fn mount_proc() -> io::Result<()> {
    let none = None::<&std::ffi::CStr>;
    unshare(CloneFlags::CLONE_NEWNS)?;
    mount(none, c"/", none, MsFlags::MS_REC | MsFlags::MS_SLAVE, none)?;
    // A container that masks parts of /proc forbids this. The node then keeps growler's, in which /proc/self still works.
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    let _ = mount(Some(c"proc"), c"/proc", Some(c"proc"), flags, none);
    Ok(())
}
