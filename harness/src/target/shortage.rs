//! Detects that the machine has run out of file descriptors or disk space.
//!
//! A crash or a timeout for such a reason says nothing about the store. Only errors from the kernel count, whether growler
//! gets them or a node logs them, so a store that crashes by its own fault is not excused.

use std::fs::File;
use std::path::Path;
use std::sync::OnceLock;
use std::time::Instant;

use growler_nemesis::cluster::ClusterError;
use growler_nemesis::process::StartError;
use growler_results::files::log_search::LogSearch;
use growler_results::files::node_log::capture_time;
use growler_results::verdict::node_events::{NodeEvent, Time};
use nix::errno::Errno;
use nix::sys::statvfs::statvfs;

use crate::clock::RunClock;

/// A disk with fewer free bytes counts as full, since a store writes more than that at once.
const ROOM: u128 = 64 * 1024;
/// The errors of system calls that mean a shortage.
const SHORT: [Errno; 4] = [Errno::EMFILE, Errno::ENFILE, Errno::ENOSPC, Errno::EDQUOT];

/// A shortage may strike this long before growler notices it: a large write fails before the disk is full.
const UNNOTICED_NS: i64 = 10_000_000_000;

/// The event for a shortage on `node`, or on the machine if that is `None`. It is dated `UNNOTICED_NS` before `noticed`.
pub(crate) fn shortage_event(node: Option<&str>, noticed: Time, reason: String) -> NodeEvent {
    NodeEvent::Shortage { node: node.map(str::to_owned), at: Time(noticed.0 - UNNOTICED_NS), reason }
}

/// A sentence with advice if this process cannot open a file for lack of file descriptors. Otherwise `None`.
pub(crate) fn of_descriptors() -> Option<String> {
    let refused = File::open("/dev/null").err()?;
    let errno = Errno::from_raw(refused.raw_os_error()?);
    matches!(errno, Errno::EMFILE | Errno::ENFILE).then(|| {
        format!(
            "growler ran out of file descriptors ({}): raise the limit (`ulimit -n`), or run fewer clients \
             (--concurrency)",
            errno.desc()
        )
    })
}

/// A sentence with advice if the disk of the temporary `folder` is full. Do not pass a node's own directory, which the fault
/// `disk-full` can make look full.
pub(crate) fn of_room(folder: &Path) -> Option<String> {
    full_disk(folder).map(|full| format!("{full}; free some space, or point TMPDIR to another disk"))
}

/// A sentence with advice if the disk of `folder`, where Docker keeps containers and volumes, is full.
pub(super) fn of_docker_room(folder: &Path) -> Option<String> {
    full_disk(folder).map(|full| format!("{full}; free some space there"))
}

/// Describes the disk of `folder` if it has less than `ROOM` bytes free.
fn full_disk(folder: &Path) -> Option<String> {
    let disk = statvfs(folder).ok()?;
    // The widths of these numbers depend on the system.
    let free = u128::from(disk.blocks_available()) * u128::from(disk.fragment_size());
    (free < ROOM)
        .then(|| format!("the nodes' data disk is full: {free} bytes are free in {}", folder.display()))
}

/// A shortage event for the first line of the node's `log` that shows one of the errors in `SHORT`, as `(os error N)`. It is
/// attributed to `node` only for `EMFILE`, and otherwise to the whole machine.
pub(crate) fn found_in_log(log: &Path, node: &str) -> Option<NodeEvent> {
    let texts = SHORT.map(|errno| format!("(os error {})", errno as i32));
    // Search the whole log, since routine events may follow the shortage for a long time.
    let (offset, text) = LogSearch::open(log, texts.iter().map(String::as_str)).ok()?.find(0).ok()??;
    let errno = SHORT[text];
    let advice = match errno {
        Errno::EMFILE | Errno::ENFILE => "raise the limit of open files (`ulimit -n`)",
        _ => "free some space on the nodes' data disk, or point TMPDIR to another disk",
    };
    let reason = format!("node {node} ran out of system resources ({}): {advice}", errno.desc());
    // The nodes share the disk and the limits of the machine, but each has its own limit of open files.
    let node = (errno == Errno::EMFILE).then_some(node);
    Some(shortage_event(node, Time::from_ns(capture_time(log, offset).unwrap_or(0)), reason))
}

/// The errors that mean a shortage when a process starts.
fn of_starts() -> impl Iterator<Item = Errno> {
    SHORT.into_iter().chain([Errno::EAGAIN, Errno::ENOMEM])
}

/// The shortage that this error number stands for, when growler itself gets it as it starts a process.
pub(super) fn of_os_error(number: Option<i32>) -> Option<Errno> {
    of_starts().find(|errno| number == Some(*errno as i32))
}

/// The shortage that the output of a user's failed command shows, as `(os error N)`. `ENOSPC` is ignored, since a fault may have
/// injected it.
pub(super) fn in_output(output: &str) -> Option<Errno> {
    // The output may repeat an injected ENOSPC. [`of_room`] sees a disk that is really full.
    of_starts()
        .find(|errno| *errno != Errno::ENOSPC && output.contains(&format!("(os error {})", *errno as i32)))
}

/// The first shortage that kept growler from starting a node.
#[derive(Debug, Default)]
pub(super) struct StartShortage(OnceLock<(Instant, String)>);

impl StartShortage {
    pub(super) fn note(&self, shortage: Option<Errno>, reason: &str) {
        if let Some(errno) = shortage {
            self.0.get_or_init(|| {
                (Instant::now(), format!("growler could not start a node ({}): {reason}", errno.desc()))
            });
        }
    }

    /// Records the failed start of a local process if a shortage caused it and it is the first such. Returns the failure's error.
    pub(super) fn note_local(&self, failure: StartError) -> ClusterError {
        self.note(of_os_error(failure.os_error), &failure.error.reason);
        failure.error
    }

    pub(super) fn event(&self, clock: RunClock) -> Option<NodeEvent> {
        let (noticed, reason) = self.0.get()?;
        Some(shortage_event(None, clock.time_of(*noticed), reason.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason_of(event: NodeEvent) -> String {
        let NodeEvent::Shortage { reason, .. } = event else { panic!() };
        reason
    }

    #[test]
    fn only_what_the_kernel_said_of_a_shortage_counts() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("node.log");
        let reason_in = |text: &str| {
            std::fs::write(&log, text).unwrap();
            found_in_log(&log, "n1").map(reason_of)
        };
        for (number, advice) in [(28, "TMPDIR"), (24, "ulimit -n"), (23, "ulimit -n"), (122, "TMPDIR")] {
            let said = reason_in(&format!("ERROR cannot write wal/1: no luck (os error {number})\nbye\n"));
            assert!(said.is_some_and(|said| said.contains("node n1") && said.contains(advice)), "{number}");
        }
        let events = "INFO p0: elected leader in term 2\n".repeat(3_000);
        assert!(reason_in(&format!("WARN (os error 24)\n{events}")).is_some(), "later events do not hide it");
        for text in
            ["", "thread 'main' panicked: index out of bounds", "broken pipe (os error 32)", "no space left"]
        {
            assert_eq!(reason_in(text), None, "{text}");
        }
        assert_eq!(found_in_log(&folder.path().join("none"), "n1"), None);
        assert_eq!((of_room(folder.path()), of_descriptors()), (None, None));
    }

    #[test]
    fn a_failed_start_is_a_shortage_by_its_error_number() {
        let sentence = |os_error| {
            let reason = "cannot run x (os error 11)".to_owned();
            let (error, shortage) =
                (ClusterError { action: "start", node: "n1".into(), reason }, StartShortage::default());
            shortage.note_local(StartError { os_error, ..error.into() });
            shortage.event(RunClock::start()).map(reason_of)
        };
        for errno in [Errno::EAGAIN, Errno::ENOSPC] {
            let expected =
                format!("growler could not start a node ({}): cannot run x (os error 11)", errno.desc());
            assert_eq!(sentence(Some(errno as i32)), Some(expected));
        }
        assert_eq!((sentence(Some(Errno::ENOENT as i32)), sentence(None)), (None, None));
        assert_eq!(in_output("too many files (os error 24)"), Some(Errno::EMFILE));
        assert_eq!(in_output("no space (os error 28)"), None);
    }
}
