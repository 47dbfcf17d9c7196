//! The processes of a node: its roots, the process group of the first, and their descendants. A process stays a member
//! when it leaves the group or loses its parent.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use nix::libc::ESRCH;
use nix::unistd::Pid;

use crate::platform::proc_stat::ProcStat;

/// A process, held by its directory in `/proc`, which never comes to mean another one with the same id.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) pid: u32,
    directory: File,
    patched: AtomicBool,
}

impl Process {
    pub(super) fn open(pid: u32) -> io::Result<Self> {
        Ok(Self { pid, directory: File::open(format!("/proc/{pid}"))?, patched: AtomicBool::new(false) })
    }

    pub(super) fn path(&self, file: &str) -> PathBuf {
        format!("/proc/self/fd/{}/{file}", self.directory.as_raw_fd()).into()
    }

    pub(super) fn memory(&self) -> io::Result<File> {
        OpenOptions::new().read(true).write(true).open(self.path("mem"))
    }

    pub(super) fn threads(&self) -> io::Result<Vec<Pid>> {
        Ok(ids(&self.path("task"))?.into_iter().map(|id| Pid::from_raw(id.cast_signed())).collect())
    }

    /// Whether it was patched when its memory was last read.
    pub(super) fn was_patched(&self) -> bool {
        self.patched.load(Ordering::Relaxed)
    }

    pub(super) fn set_patched(&self, patched: bool) {
        self.patched.store(patched, Ordering::Relaxed);
    }

    /// Its name for messages, unless it has ended.
    pub(super) fn name_if_alive(&self) -> Option<String> {
        match read_stat(&self.path("stat")) {
            Ok(stat) => {
                (!stat.is_exiting).then(|| format!("process {} ({})", self.pid, stat.name.escape_debug()))
            }
            Err(e) => (!is_gone(&e)).then(|| format!("process {}", self.pid)),
        }
    }
}

fn read_stat(path: &Path) -> io::Result<ProcStat> {
    ProcStat::parse(&fs::read(path)?).ok_or_else(|| io::ErrorKind::NotFound.into())
}

/// All visible processes, as they were when first seen.
#[derive(Debug, Default)]
pub(super) struct ProcessTable(BTreeMap<u32, ProcStat>);

impl ProcessTable {
    pub(super) fn refresh(&mut self) -> io::Result<()> {
        let pids = ids(Path::new("/proc"))?;
        let mut known = std::mem::take(&mut self.0);
        for pid in pids {
            let stat = known.remove(&pid).or_else(|| read_stat(Path::new(&format!("/proc/{pid}/stat"))).ok());
            self.0.extend(stat.map(|stat| (pid, stat)));
        }
        Ok(())
    }
}

/// The processes of one node, parents before their children.
#[derive(Debug, Default)]
pub(super) struct Tree {
    root: Option<(u32, Instant)>,
    roots: Vec<u32>,
    members: Vec<Process>,
}

impl Tree {
    pub(super) fn members(&self) -> &[Process] {
        &self.members
    }

    /// How long the node has been running, unless it is down.
    pub(super) fn age(&self) -> Option<Duration> {
        self.root.map(|(_, since)| since.elapsed())
    }

    pub(super) fn refresh(&mut self, roots: Vec<u32>, table: &ProcessTable) -> io::Result<()> {
        let root = roots.first().copied();
        self.roots = roots;
        if self.root.map(|(pid, _)| pid) != root {
            self.root = root.map(|pid| (pid, Instant::now()));
        }
        self.members.retain(|member| !fs::metadata(member.path("stat")).is_err_and(|e| is_gone(&e)));
        loop {
            let before = self.members.len();
            for (&pid, stat) in &table.0 {
                if self.belongs(pid, stat) && !self.contains(pid) {
                    // The table may describe an earlier process with this id.
                    match Process::open(pid).and_then(|p| Ok((read_stat(&p.path("stat"))?, p))) {
                        Ok((stat, process)) if self.belongs(pid, &stat) => self.members.push(process),
                        Err(e) if !is_gone(&e) => return Err(e),
                        _ => (),
                    }
                }
            }
            if self.members.len() == before {
                return Ok(());
            }
        }
    }

    fn belongs(&self, pid: u32, stat: &ProcStat) -> bool {
        self.roots.contains(&pid) || self.roots.first() == Some(&stat.group) || self.contains(stat.parent)
    }

    fn contains(&self, pid: u32) -> bool {
        self.members.iter().any(|member| member.pid == pid)
    }
}

fn is_gone(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(ESRCH)
}

/// The entries of a directory that are numbers.
fn ids(directory: &Path) -> io::Result<Vec<u32>> {
    let mut ids = Vec::new();
    for entry in fs::read_dir(directory)? {
        ids.extend(entry?.file_name().to_str().and_then(|name| name.parse::<u32>().ok()));
    }
    Ok(ids)
}
