//! How the CPU that growler may use was used: by the run, by other processes, or not at all.
//!
//! It is used to tell a busy machine from a slow system. `servers` are the process IDs of nodes that do not descend from growler.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::processes::Processes;
use super::quota::Quota;

/// The clock ticks per second in which `/proc` gives CPU times: the kernel's `USER_HZ`.
const TICKS_PER_SECOND: f64 = 100.0;

/// The machine is busy while other processes take this fraction of the CPU, and little is idle.
const OUTSIDE_MIN: f64 = 0.25;

/// The machine has little idle time if that is below both this fraction of the cores and `IDLE_CORES_MAX` cores.
const IDLE_MAX: f64 = 0.5;
const IDLE_CORES_MAX: f64 = 2.0;

/// A snapshot of the CPU time that the processes, the cores and the cgroup have used so far.
pub(super) struct CpuTimes {
    pub(super) processes: Processes,
    cores: Cores,
    quota: Option<Quota>,
}

/// The number of cores that this process may use, and the sums of their CPU times in clock ticks.
#[derive(Default)]
struct Cores {
    count: u32,
    /// Time spent in processes, or stolen by a hypervisor. Interrupts are left out, since the run's own traffic causes many.
    used: u64,
    stolen: u64,
    idle: u64,
    total: u64,
}

impl CpuTimes {
    /// Takes a snapshot from `proc` and `sys` under `root`. `None` if procfs is not mounted, or counts no time.
    pub(super) fn read(root: &Path) -> Option<Self> {
        let proc = root.join("proc");
        let processes = Processes::read(&proc)?;
        let allowed = allowed_cores(&fs::read(proc.join("self/status")).ok()?);
        let cores = Cores::parse(&fs::read_to_string(proc.join("stat")).ok()?, allowed.as_ref());
        (cores.total > 0).then(|| Self { processes, cores, quota: Quota::read(root) })
    }

    /// The fraction of the cores that a hypervisor took since `before`.
    pub(super) fn stolen_since(&self, before: &Self) -> f64 {
        let total = self.cores.total.saturating_sub(before.cores.total).max(1);
        self.cores.stolen.saturating_sub(before.cores.stolen) as f64 / total as f64
    }

    /// The fraction of the cores, or of the cgroup's quota, that other processes took since `before`. `None` if the
    /// machine was not busy. Growler, `servers` and their descendants do not count as other processes.
    pub(super) fn competition_since(&self, before: &Self, servers: &BTreeSet<u32>) -> Option<f64> {
        let (now, then) = (&self.cores, &before.cores);
        let total =
            now.total.checked_sub(then.total).filter(|total| *total > 0 && now.count == then.count)?;
        // Dividing ticks by the elapsed ticks of one core gives a number of cores.
        let elapsed = total as f64 / f64::from(now.count);
        let ours = self.processes.ticks_since(&before.processes, servers) as f64 / elapsed;
        let competition = |cores: f64, used: f64, idle: f64| {
            let outside = ((used - ours) / cores).min(1.0);
            (outside >= OUTSIDE_MIN && idle < IDLE_CORES_MAX.min(IDLE_MAX * cores)).then_some(outside)
        };
        let since = |now: u64, then: u64| now.saturating_sub(then) as f64 / elapsed;
        competition(f64::from(now.count), since(now.used, then.used), since(now.idle, then.idle)).or_else(
            || {
                let (now, then) =
                    self.quota.zip(before.quota).filter(|(now, then)| now.cores == then.cores)?;
                let used = (now.used_seconds - then.used_seconds) * TICKS_PER_SECOND / elapsed;
                competition(now.cores, used, now.cores - used)
            },
        )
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
            sum.count += 1;
            sum.used += user + nice + system + stolen;
            sum.stolen += stolen;
            sum.idle += idle + io_wait;
            sum.total += times.iter().sum::<u64>();
        }
        sum
    }
}

/// Parses the numbers of the cores that this process may use from `status`, the content of `/proc/self/status`. `None` if its
/// `Cpus_allowed_list`, such as `0-3,8`, is missing or malformed.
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

#[cfg(test)]
mod tests {
    use super::super::processes::tests::machine;
    use super::*;

    /// One second on these of 16 cores, in a cgroup with a quota of two. Cores 0 to 14 were used for `percent` of it,
    /// and 15 fully. `ours` and `cgroup` are in ticks.
    fn competition(allowed: &str, percent: u32, ours: u32, cgroup: u32) -> Option<f64> {
        let [before, now] = [0, 1].map(|n| {
            let line =
                |core, used| format!("cpu{core} {} 0 0 {} 0 0 0 0 0 0\n", n * used, 7 + n * (100 - used));
            let cores: String = (0..15).map(|core| line(core, percent)).chain([line(15, 100)]).collect();
            let files = [
                ("proc/stat", &*format!("cpu  1 1 1 1 1 1 1 1\n{cores}intr 5\n")),
                ("proc/10/status", &format!("Name:\ta\nCpus_allowed_list:\t{allowed}\n")),
                ("proc/10/cgroup", "0::/\n"),
                ("sys/fs/cgroup/cpu.max", "200000 100000\n"),
                ("sys/fs/cgroup/cpu.stat", &format!("usage_usec {}\n", n * cgroup * 10_000)),
            ];
            CpuTimes::read(machine(&[[10, 1, n * ours, 0]], &files).path()).unwrap()
        });
        assert_eq!(before.competition_since(&before, &BTreeSet::new()), None);
        now.competition_since(&before, &BTreeSet::new())
    }

    #[test]
    fn the_machine_is_busy_if_others_take_much_of_our_cores_and_little_is_idle() {
        assert_eq!(competition("0,2-2", 75, 50, 50), Some(0.5));
        assert_eq!(competition("0,2-2", 100, 160, 160), None, "the load is ours");
        assert_eq!(competition("0,2-2", 40, 0, 0), None, "most is idle");
        assert_eq!(competition("15", 0, 25, 25), Some(0.75));
        assert_eq!(competition("0-7", 60, 0, 0), None, "three cores are idle");
        assert_eq!(competition("0-7", 100, 200, 200), Some(0.75));
    }

    #[test]
    fn others_can_use_up_the_quota_of_a_container_on_an_idle_machine() {
        assert_eq!(competition("0-14", 20, 50, 200), Some(0.75));
        assert_eq!(competition("0-14", 20, 200, 200), None);
        assert_eq!(competition("0-14", 20, 10, 90), None);
    }

    #[test]
    fn this_machine_is_read_and_a_missing_procfs_is_not() {
        assert!(CpuTimes::read(Path::new("/")).unwrap().cores.used > 0);
        assert!(CpuTimes::read(tempfile::tempdir().unwrap().path()).is_none());
    }
}
