//! The CPU quota of this process's cgroups. Other work in the same container can use it up while the cores are idle.

use std::path::Path;

use procfs_core::{FromRead, ProcessCGroups};

/// A cgroup's CPU quota, as a number of cores, and the CPU time that the cgroup has used so far.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Quota {
    pub(super) cores: f64,
    pub(super) used_seconds: f64,
}

impl Quota {
    /// Reads the tightest quota of this process's cgroups from `proc` and `sys` under `root`. `None` if there is no quota.
    pub(super) fn read(root: &Path) -> Option<Self> {
        let mount = root.join("sys/fs/cgroup");
        let mut quotas = Vec::new();
        for cgroup in ProcessCGroups::from_file(root.join("proc/self/cgroup")).into_iter().flatten() {
            // The limits of all ancestors apply. In a container, only the topmost directory may exist.
            let groups = Path::new(cgroup.pathname.trim_start_matches('/')).ancestors();
            if cgroup.controllers.is_empty() {
                quotas.extend(groups.filter_map(|group| Self::of_v2(&mount.join(group))));
            } else if cgroup.controllers.iter().any(|name| name == "cpu") {
                quotas.extend(groups.filter_map(|group| Self::of_v1(&mount, group)));
            }
        }
        // Of equal quotas, the outermost is shared with the most processes.
        quotas.into_iter().rev().min_by(|a, b| a.cores.total_cmp(&b.cores))
    }

    fn of_v2(group: &Path) -> Option<Self> {
        let limit = read(&group.join("cpu.max"));
        let (quota, period) = limit.split_once(' ')?;
        let cores = number(quota)? / number(period)?;
        let used =
            read(&group.join("cpu.stat")).lines().find_map(|l| number(l.strip_prefix("usage_usec ")?))?;
        Some(Self { cores, used_seconds: used / 1e6 })
    }

    fn of_v1(mount: &Path, group: &Path) -> Option<Self> {
        let value = |controller, name| number(&read(&mount.join(controller).join(group).join(name)));
        let cores = value("cpu", "cpu.cfs_quota_us")? / value("cpu", "cpu.cfs_period_us")?;
        Some(Self { cores, used_seconds: value("cpuacct", "cpuacct.usage")? / 1e9 })
    }
}

/// Parses a number from a cgroup file. `None` for anything else, such as `max` and `-1`, which mean no limit.
fn number(text: &str) -> Option<f64> {
    text.trim().parse::<u64>().ok().map(|number| number as f64)
}

fn read(file: &Path) -> String {
    std::fs::read_to_string(file).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::super::processes::tests::machine;
    use super::*;

    #[test]
    fn the_tightest_quota_counts_in_both_versions() {
        let read = |files: &[_]| Quota::read(machine(&[], files).path());
        let v2 = [
            ("proc/10/cgroup", "0::/a/b\n"),
            ("sys/fs/cgroup/a/b/cpu.max", "max 100000\n"),
            ("sys/fs/cgroup/a/b/cpu.stat", "usage_usec 1\n"),
            ("sys/fs/cgroup/a/cpu.max", "150000 100000\n"),
            ("sys/fs/cgroup/a/cpu.stat", "usage_usec 2000000\nuser_usec 5\n"),
            ("sys/fs/cgroup/cpu.max", "400000 100000\n"),
            ("sys/fs/cgroup/cpu.stat", "usage_usec 9000000\n"),
        ];
        assert_eq!(read(&v2), Some(Quota { cores: 1.5, used_seconds: 2.0 }));
        assert_eq!(read(&v2[..3]), None);
        let v1 = |quota| {
            read(&[
                ("proc/10/cgroup", "4:cpuset:/\n3:cpu,cpuacct:/docker/abc\n"),
                ("sys/fs/cgroup/cpu/cpu.cfs_quota_us", quota),
                ("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n"),
                ("sys/fs/cgroup/cpuacct/cpuacct.usage", "3000000000\n"),
            ])
        };
        assert_eq!((v1("50000\n"), v1("-1\n")), (Some(Quota { cores: 0.5, used_seconds: 3.0 }), None));
    }
}
