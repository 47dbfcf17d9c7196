//! Reads from `/proc` how the cores were used: by this process and its descendants, by others, or not at all.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// CPU times so far, in clock ticks.
pub(super) struct CpuTimes {
    cores: Cores,
    /// This process and its descendants, by id.
    processes: BTreeMap<u32, Process>,
}

/// The sums over the cores that this process may use.
#[derive(Default)]
struct Cores {
    /// In processes, or taken by a hypervisor. Interrupts are left out: the run's own traffic causes many.
    used: u64,
    idle: u64,
    total: u64,
}

#[derive(Clone, Copy)]
struct Process {
    parent: u32,
    own: u64,
    /// Of the children that it has waited for.
    reaped: u64,
}

impl CpuTimes {
    /// `proc` is where procfs is mounted. `None` if it is not.
    pub(super) fn read(proc: &Path) -> Option<Self> {
        // Our id in that mount's PID namespace.
        let root = fs::read_link(proc.join("self")).ok()?.to_str()?.parse().ok()?;
        let process = |entry: fs::DirEntry| {
            let id: u32 = entry.file_name().to_str()?.parse().ok()?;
            Some((id, Process::parse(&fs::read(entry.path().join("stat")).ok()?)?))
        };
        let mut rest: BTreeMap<_, _> = fs::read_dir(proc).ok()?.flatten().filter_map(process).collect();
        let mut processes = BTreeMap::from([rest.remove_entry(&root)?]);
        loop {
            let is_child = |_: &u32, process: &mut Process| processes.contains_key(&process.parent);
            let children: Vec<_> = rest.extract_if(.., is_child).collect();
            if children.is_empty() {
                break;
            }
            processes.extend(children);
        }
        let allowed = allowed_cores(&fs::read(proc.join("self/status")).ok()?);
        let cores = Cores::parse(&fs::read_to_string(proc.join("stat")).ok()?, allowed.as_ref());
        Some(Self { cores, processes })
    }

    /// The fractions of the cores that other processes took, and that were idle. `None` if no time has been counted.
    pub(super) fn shares_since(&self, before: &Self) -> Option<(f64, f64)> {
        let total = self.cores.total.checked_sub(before.cores.total).filter(|total| *total > 0)?;
        // The whole tree's time includes short commands, but falls when a process ends that none of ours waits for.
        let whole = |times: &Self| times.processes.values().map(|p| p.own + p.reaped).sum::<u64>();
        let growth = |(id, now): (&u32, &Process)| {
            now.own.saturating_sub(before.processes.get(id).map_or(0, |then| then.own))
        };
        let ours = whole(self).saturating_sub(whole(before)).max(self.processes.iter().map(growth).sum());
        let outside = self.cores.used.saturating_sub(before.cores.used).saturating_sub(ours);
        let share = |ticks: u64| ticks.min(total) as f64 / total as f64;
        Some((share(outside), share(self.cores.idle.saturating_sub(before.cores.idle))))
    }
}

impl Cores {
    fn parse(stat: &str, allowed: Option<&BTreeSet<u32>>) -> Self {
        let core = |line: &str| -> Option<[u64; 8]> {
            let (number, times) = line.strip_prefix("cpu")?.split_once(' ')?;
            number.parse().ok().filter(|number| allowed.is_none_or(|cores| cores.contains(number)))?;
            let times = times.split_ascii_whitespace().take(8).map_while(|time| time.parse().ok());
            times.collect::<Vec<_>>().try_into().ok()
        };
        let mut sum = Self::default();
        for times @ [user, nice, system, idle, io_wait, _, _, stolen] in stat.lines().filter_map(core) {
            sum.used += user + nice + system + stolen;
            sum.idle += idle + io_wait;
            sum.total += times.iter().sum::<u64>();
        }
        sum
    }
}

/// The cores of a list such as `0-3,8`.
fn allowed_cores(status: &[u8]) -> Option<BTreeSet<u32>> {
    let status = String::from_utf8_lossy(status);
    let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"))?;
    let mut cores = BTreeSet::new();
    for range in list.trim().split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        cores.extend(first.parse::<u32>().ok()?..=last.parse().ok()?);
    }
    Some(cores)
}

impl Process {
    fn parse(stat: &[u8]) -> Option<Self> {
        // The program's name is in parentheses, and may contain any byte.
        let after_name = str::from_utf8(stat.rsplit(|byte| *byte == b')').next()?).ok()?;
        let fields: Vec<&str> = after_name.split_ascii_whitespace().take(15).collect();
        let sum = |at: usize| fields.get(at..at + 2)?.iter().map(|time| time.parse::<u64>().ok()).sum();
        let (own, reaped): (Option<u64>, Option<u64>) = (sum(11), sum(13));
        Some(Self { parent: fields.get(1)?.parse().ok()?, own: own?, reaped: reaped? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Cores 0 and 2 are ours, each with these ticks. The processes are id, parent, own and reaped ticks, and we are 10.
    fn machine(used: u64, idle: u64, processes: &[[u64; 4]]) -> CpuTimes {
        let proc = tempfile::tempdir().unwrap();
        for [id, parent, own, reaped] in processes {
            let directory = proc.path().join(id.to_string());
            fs::create_dir(&directory).unwrap();
            let stat = format!("{id} (a) 1 (b) S {parent} 1 1 0 -1 0 7 7 7 7 {own} 0 0 {reaped} 20 0");
            fs::write(directory.join("stat"), stat).unwrap();
            fs::write(directory.join("status"), "Name:\ta\nCpus_allowed_list:\t0,2-2\n").unwrap();
        }
        std::os::unix::fs::symlink("10", proc.path().join("self")).unwrap();
        let (ours, other) = (format!("{used} 0 0 {idle} 0 0 0 0 0 0"), format!("{} 0 0 0 0 0 0 0", used * 9));
        let stat = format!("cpu  {other}\ncpu0 {ours}\ncpu1 {other}\ncpu2 {ours}\nintr 5\n");
        fs::write(proc.path().join("stat"), stat).unwrap();
        CpuTimes::read(proc.path()).unwrap()
    }

    #[test]
    fn only_other_processes_on_our_cores_are_outside() {
        let before =
            machine(1000, 1000, &[[10, 1, 100, 0], [11, 10, 500, 0], [5, 11, 300, 0], [20, 1, 0, 0]]);
        let shares = |processes: &[[u64; 4]]| machine(1075, 1025, processes).shares_since(&before);
        let running = [[10, 1, 110, 0], [11, 10, 520, 0], [5, 11, 320, 0], [20, 1, 100, 0]];
        assert_eq!(shares(&running), Some((0.5, 0.25)));
        assert_eq!(shares(&[[10, 1, 110, 890], [12, 10, 50, 0]]), Some((0.0, 0.25)), "reaped and restarted");
        assert_eq!(shares(&[[10, 1, 150, 0], [11, 10, 550, 0]]), Some((0.25, 0.25)), "one was lost");
        assert_eq!(before.shares_since(&before), None);
    }

    #[test]
    fn this_machine_is_read_and_a_missing_procfs_is_not() {
        let times = CpuTimes::read(Path::new("/proc")).unwrap();
        assert!(times.cores.used > 0 && times.processes.contains_key(&std::process::id()));
        assert!(CpuTimes::read(tempfile::tempdir().unwrap().path()).is_none());
    }
}
