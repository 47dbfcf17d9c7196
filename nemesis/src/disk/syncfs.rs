//! Observes `sync` and `syncfs`, which the kernel does not pass on to a FUSE file system.
//!
//! A seccomp filter on this process, which its children inherit, holds either call until every disk has been synced, and then lets it
//! proceed. It affects no other call.
//!
//! Before Linux 5.7 the two calls cannot be observed, and growler warns of that.

use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::sync::{Arc, Once, Weak};

use nix::errno::Errno;
use nix::libc::{self, BPF_ABS, BPF_JEQ, BPF_JMP, BPF_LD, BPF_RET, BPF_W};
use parking_lot::Mutex;

use super::shared::Shared;
use super::writeback;

static DISKS: Mutex<Vec<Weak<Shared>>> = Mutex::new(Vec::new());

/// Syncs `disk` whenever a process that is started from now on calls `sync` or `syncfs`.
pub(super) fn watch(disk: &Arc<Shared>) {
    static START: Once = Once::new();
    START.call_once(|| {
        let thread = std::thread::Builder::new().name("syncfs".to_owned());
        if let Err(error) = listen().and_then(|listener| thread.spawn(move || serve(&listener))) {
            tracing::warn!("cannot observe sync and syncfs ({error}): a power loss may discard data that only they synced");
        }
    });
    let mut disks = DISKS.lock();
    disks.retain(|disk| disk.strong_count() > 0);
    disks.push(Arc::downgrade(disk));
}

#[allow(unsafe_code)]
fn listen() -> io::Result<OwnedFd> {
    // `AUDIT_ARCH_*`
    let architecture = match std::env::consts::ARCH {
        "x86_64" => 0xC000_003E,
        "aarch64" => 0xC000_00B7,
        _ => return Err(io::ErrorKind::Unsupported.into()),
    };
    let step = |code: u32, k: u32, jt: u8, jf: u8| libc::sock_filter { code: code as u16, jt, jf, k };
    let load = |offset: usize| step(BPF_LD | BPF_W | BPF_ABS, offset as u32, 0, 0);
    let mut filter = [
        load(std::mem::offset_of!(libc::seccomp_data, arch)),
        step(BPF_JMP | BPF_JEQ, architecture, 0, 3),
        load(std::mem::offset_of!(libc::seccomp_data, nr)),
        step(BPF_JMP | BPF_JEQ, libc::SYS_sync as u32, 2, 0),
        step(BPF_JMP | BPF_JEQ, libc::SYS_syncfs as u32, 1, 0),
        step(BPF_RET, libc::SECCOMP_RET_ALLOW, 0, 0),
        step(BPF_RET, libc::SECCOMP_RET_USER_NOTIF, 0, 0),
    ];
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    // For all threads, since any may start a node, and without the speculation barriers that would slow the nodes down.
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER
        | libc::SECCOMP_FILTER_FLAG_TSYNC
        | libc::SECCOMP_FILTER_FLAG_TSYNC_ESRCH
        | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    // SAFETY: the program outlives the call, which returns a new descriptor that nothing else owns.
    unsafe {
        let listener =
            libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program);
        Ok(OwnedFd::from_raw_fd(Errno::result(listener)? as i32))
    }
}

/// Runs until the process ends. If it returns, both calls fail from then on, and so promise nothing.
#[allow(unsafe_code)]
fn serve(listener: &OwnedFd) {
    let listener = listener.as_raw_fd();
    loop {
        // SAFETY: the structure holds only integers, and is the one that this request fills in.
        let received = unsafe {
            let mut call: libc::seccomp_notif = std::mem::zeroed();
            Errno::result(libc::ioctl(listener, libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut call))
                .map(|_| call.id)
        };
        let id = match received {
            Ok(id) => id,
            // `ENOENT`: the caller was interrupted.
            Err(Errno::EINTR | Errno::ENOENT) => continue,
            Err(error) => return tracing::warn!("cannot observe sync and syncfs any longer: {error}"),
        };
        let disks: Vec<_> = DISKS.lock().iter().filter_map(Weak::upgrade).collect();
        for disk in disks {
            if let Err(error) = writeback::sync_all(&disk)
                && disk.device.lock().is_some()
            {
                tracing::warn!("a power loss may discard mapped pages that sync or syncfs synced: {error}");
            }
        }
        let flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32;
        let mut response = libc::seccomp_notif_resp { id, val: 0, error: 0, flags };
        // SAFETY: the structure is the one that this request takes. It fails only if the caller is gone.
        unsafe { libc::ioctl(listener, libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut response) };
    }
}
