//! Lists the processes that a node's `pid` and `cgroup` name.
//!
//! The node is down if `pid` prints nothing, `0` or a dead process, or exits with 1 and no message, as `pgrep` does. After
//! any other failure, its state is unknown. `pid` runs before each kill, shutdown, pause and skew, and every one to four
//! seconds; for a container, only at each start. A detached process escapes faults until it has been seen there; a cgroup has no such gap.
//!
//! To follow a node of several processes, read this module, `host/members.rs` (which is the manager),
//! `agent/companion_log.rs`.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, fs, io};

use nix::time::ClockId;

use super::process::{is_hidden, lineage};
use super::shell::{self, Output};
use crate::agent::protocol::{NodeSpec, Process, SETTLED_AGE};
use crate::platform::proc_stat::ProcStat;

const CGROUP_ROOT: &str = "/sys/fs/cgroup";
/// The unit of times in `/proc`.
const TICK_MS: u64 = 10;

/// How a process is related to the others that are named.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Descent {
    /// It descends from none.
    Root,
    /// One of them has run it as a program.
    Child,
    /// It is a copy of one, such as a backend of PostgreSQL.
    Worker,
}

/// A live process that the file names.
#[derive(Debug, Clone)]
pub(super) struct Named {
    pub(super) process: Process,
    pub(super) program: String,
    pub(super) descent: Descent,
    /// Otherwise only the cgroup has it.
    pub(super) is_printed: bool,
    pub(super) is_settled: bool,
}

impl fmt::Display for Named {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.program, self.process.pid)
    }
}

#[derive(Debug, Default)]
pub(super) struct Listing {
    /// Those that `pid` printed, in that order, and then the cgroup's by age.
    pub(super) named: Vec<Named>,
    /// The first id that `pid` printed, even of a dead process.
    pub(super) first: Option<u32>,
}

impl Listing {
    /// `directory` takes the command's output.
    pub(super) async fn read(spec: &NodeSpec, directory: &Path) -> Result<Self, String> {
        let printed = parse_pids(&spec.pid, &shell::run(&spec.pid, directory, spec.deadline).await?)?;

        let mut all = Vec::new();
        for pid in printed.iter().copied().chain(in_cgroup(spec)?.iter().map(|process| process.pid)) {
            if !all.contains(&pid) {
                all.push(pid);
            }
        }

        let named = all.iter().filter_map(|pid| describe(*pid, &printed, &all)).collect();
        Ok(Self { named, first: printed.first().copied() })
    }

    /// Those that `pid` printed, and that descend from no other.
    pub(super) fn printed_roots(&self) -> impl Iterator<Item = &Named> {
        self.named.iter().filter(|named| named.is_printed && named.descent == Descent::Root)
    }

    pub(super) fn get(&self, process: Process) -> Option<&Named> {
        self.named.iter().find(|named| named.process == process)
    }
}

fn describe(pid: u32, printed: &[u32], all: &[u32]) -> Option<Named> {
    let is_printed = printed.contains(&pid);
    let relatives = if is_printed { printed } else { all };
    // First, since a worker that ends meanwhile has no ancestors.
    let has_ancestor = lineage(pid).skip(1).any(|ancestor| relatives.contains(&ancestor));

    let stat =
        ProcStat::parse(&fs::read(format!("/proc/{pid}/stat")).ok()?).filter(|stat| !stat.is_zombie)?;
    let descent = match has_ancestor {
        false => Descent::Root,
        true if stat.is_fork => Descent::Worker,
        true => Descent::Child,
    };

    let process = Process { pid, started: stat.started_ticks };
    Some(Named { process, program: stat.name, descent, is_printed, is_settled: is_settled(process) })
}

fn is_settled(process: Process) -> bool {
    let settles = Duration::from_millis(process.started * TICK_MS) + SETTLED_AGE;
    ClockId::CLOCK_BOOTTIME.now().is_ok_and(|uptime| Duration::from(uptime) >= settles)
}

fn parse_pids(command: &str, output: &Output) -> Result<Vec<u32>, String> {
    let pids: Result<Vec<u32>, _> = output.stdout.split_whitespace().map(str::parse).collect();

    // `pgrep` exits with 1 if there is no such process, and `cat` if one of several pid files is missing.
    let names_live_process = pids.iter().flatten().any(|pid| Process::find(*pid).is_some());
    let is_no_match = output.status.code() == Some(1) && (output.stderr.is_empty() || names_live_process);
    if !output.status.success() && !is_no_match {
        return Err(output.failure(command));
    }

    let mut pids =
        pids.map_err(|_| format!("`{command}` printed `{}`, which is no process id", output.stdout))?;
    pids.retain(|pid| *pid != 0 && !shell::is_gated(*pid));
    check_visible(&pids)?;
    Ok(pids)
}

fn check_visible(pids: &[u32]) -> Result<(), String> {
    match pids.iter().find(|pid| is_hidden(**pid)) {
        Some(pid) => Err(format!("/proc hides process {pid}; run the agent as root")),
        None => Ok(()),
    }
}

/// The processes in the node's cgroup, the oldest first.
pub(super) fn in_cgroup(spec: &NodeSpec) -> Result<Vec<Process>, String> {
    let Some(cgroup) = &spec.cgroup else { return Ok(Vec::new()) };
    let mut pids = Vec::new();
    for path in cgroup_directories(&cgroup.path) {
        add_cgroup(&path, &mut pids)
            .map_err(|e| format!("cannot read the cgroup {}: {e}", path.display()))?;
    }
    check_visible(&pids)?;

    let mut processes: Vec<_> = pids.into_iter().filter_map(Process::find).collect();
    processes.sort_unstable_by_key(|process| (process.started, process.pid));
    Ok(processes)
}

/// Where a cgroup may be. systemd prints a name with a leading slash, which looks like a directory.
fn cgroup_directories(path: &Path) -> Vec<PathBuf> {
    let root = Path::new(CGROUP_ROOT);
    match path.strip_prefix("/") {
        Ok(name) if !path.starts_with(root) => vec![path.to_owned(), root.join(name)],
        _ => vec![root.join(path)],
    }
}

fn add_cgroup(path: &Path, pids: &mut Vec<u32>) -> io::Result<()> {
    let text = match fs::read_to_string(path.join("cgroup.procs")) {
        // systemd removes the cgroup of a stopped service.
        Err(_) if !path.try_exists()? => return Ok(()),
        // The parent of a threaded cgroup lists its processes.
        Err(e) if e.raw_os_error() == Some(nix::libc::EOPNOTSUPP) => return Ok(()),
        text => text?,
    };
    pids.extend(text.lines().filter_map(|line| line.parse::<u32>().ok()));

    for entry in fs::read_dir(path).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            add_cgroup(&entry.path(), pids)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    use super::*;

    fn lookup(code: i32, stdout: &str, stderr: &str) -> Result<Vec<u32>, String> {
        let status = ExitStatus::from_raw(code << 8);
        parse_pids("pid", &Output { status, stdout: stdout.to_owned(), stderr: stderr.to_owned() })
    }

    #[test]
    fn a_lookup_that_failed_is_no_evidence() {
        assert!(lookup(1, "", "cannot reach the daemon").is_err());
        assert!(lookup(1, "4294967295", "no such file").is_err());
        assert!(lookup(137, "", "").is_err());
        assert!(lookup(0, "MainPID=7", "").is_err());
        assert!(lookup(0, "-1", "").is_err());
    }

    #[test]
    fn a_cgroup_is_found_in_each_notation() {
        for path in ["a.slice/b", "/a.slice/b", "/sys/fs/cgroup/a.slice/b"] {
            assert_eq!(
                cgroup_directories(Path::new(path)).pop(),
                Some("/sys/fs/cgroup/a.slice/b".into()),
                "{path}"
            );
        }
    }

    #[test]
    fn any_process_may_be_absent() {
        let own = std::process::id();
        assert_eq!(lookup(0, "0", ""), Ok(vec![]));
        assert_eq!(lookup(1, "", ""), Ok(vec![]));
        assert_eq!(lookup(0, "4294967295", ""), Ok(vec![u32::MAX]));
        assert_eq!(lookup(0, &own.to_string(), "a warning"), Ok(vec![own]));
        assert_eq!(lookup(1, &own.to_string(), "no such file"), Ok(vec![own]));
    }
}
