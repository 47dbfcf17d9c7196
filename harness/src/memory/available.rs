//! How much more memory this process can get: from the machine, within its cgroups, and within its rlimits.

use std::path::Path;

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};
use procfs_core::{FromRead, ProcessCGroups};

/// The files of a cgroup version.
struct Controller {
    mount: &'static str,
    limit: &'static str,
    usage: &'static str,
    /// The fields of `memory.stat` that count the page cache, which the kernel frees before it kills.
    cache: [&'static str; 2],
}

const V1: Controller = Controller {
    mount: "sys/fs/cgroup/memory",
    limit: "memory.limit_in_bytes",
    usage: "memory.usage_in_bytes",
    cache: ["total_inactive_file", "total_active_file"],
};

const V2: Controller = Controller {
    mount: "sys/fs/cgroup",
    limit: "memory.max",
    usage: "memory.current",
    cache: ["inactive_file", "active_file"],
};

/// The least of the three; none if nothing is known.
pub(crate) fn bytes() -> Option<u64> {
    rlimit().into_iter().chain(under(Path::new("/"))).min()
}

/// The lower of `ulimit -v` and `ulimit -d`, if either is set.
pub(super) fn rlimit() -> Option<u64> {
    let rlimits = [Resource::RLIMIT_AS, Resource::RLIMIT_DATA].map(|resource| getrlimit(resource).ok());
    rlimits.into_iter().flatten().map(|(soft, _)| soft).filter(|&soft| soft != RLIM_INFINITY).min()
}

/// What the rlimits still allow, if either is set.
pub(super) fn under_rlimits() -> Option<u64> {
    let left = |(resource, used)| {
        let limit = getrlimit(resource).ok().map(|(soft, _)| soft).filter(|&soft| soft != RLIM_INFINITY)?;
        Some(limit.saturating_sub(field(&read(Path::new("/proc/self/status")), used).unwrap_or(0)))
    };
    [(Resource::RLIMIT_AS, "VmSize:"), (Resource::RLIMIT_DATA, "VmData:")].into_iter().filter_map(left).min()
}

/// What the files under this root allow.
fn under(root: &Path) -> Option<u64> {
    let mut least = field(&read(&root.join("proc/meminfo")), "MemAvailable:");
    for cgroup in ProcessCGroups::from_file(root.join("proc/self/cgroup")).into_iter().flatten() {
        let controller = match &cgroup.controllers[..] {
            [] => &V2,
            names if names.iter().any(|name| name == "memory") => &V1,
            _ => continue,
        };
        // The limits of all ancestors apply. In a container, only the topmost directory may exist.
        let groups = Path::new(cgroup.pathname.trim_start_matches('/')).ancestors();
        let free = groups.filter_map(|group| controller.free(&root.join(controller.mount).join(group)));
        least = free.chain(least).min();
    }
    least
}

impl Controller {
    /// None if the cgroup has no limit.
    fn free(&self, group: &Path) -> Option<u64> {
        let number = |name| read(&group.join(name)).trim().parse::<u64>().ok();
        let stat = read(&group.join("memory.stat"));
        let cache = self.cache.iter().filter_map(|name| field(&stat, name)).sum();
        Some(number(self.limit)?.saturating_sub(number(self.usage).unwrap_or(0).saturating_sub(cache)))
    }
}

fn read(file: &Path) -> String {
    std::fs::read_to_string(file).unwrap_or_default()
}

/// The bytes in a line such as `MemAvailable: 12 kB` or `active_file 12288`. Procfs would reject a whole file that lacks a
/// field of Linux's, as a sandbox's may.
fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let mut words = line.split_ascii_whitespace();
        words.next().filter(|&first| first == name)?;
        let number: u64 = words.next()?.parse().ok()?;
        Some(if words.next() == Some("kB") { number.saturating_mul(1024) } else { number })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let file = root.path().join(name);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, text).unwrap();
        }
        under(root.path())
    }

    const MACHINE: (&str, &str) = ("proc/meminfo", "MemTotal: 90 kB\nMemAvailable:   10 kB\n");

    #[test]
    fn without_a_cgroup_limit_the_machine_counts() {
        assert_eq!(with(&[]), None);
        let unlimited = [MACHINE, ("proc/self/cgroup", "0::/\n"), ("sys/fs/cgroup/memory.max", "max\n")];
        assert_eq!(with(&unlimited), Some(10_240));
    }

    #[test]
    fn the_tightest_ancestor_counts_and_its_page_cache_is_free() {
        let files = [
            MACHINE,
            ("proc/self/cgroup", "0::/a/b\n"),
            ("sys/fs/cgroup/a/b/memory.max", "8000\n"),
            ("sys/fs/cgroup/a/memory.max", "9000\n"),
            ("sys/fs/cgroup/a/memory.current", "7000\n"),
            ("sys/fs/cgroup/a/memory.stat", "anon 4000\ninactive_file 2000\nactive_file 1000\n"),
        ];
        assert_eq!(with(&files), Some(5_000));
    }

    #[test]
    fn a_container_of_version_1_sees_its_cgroup_at_the_mount_point() {
        let files = [
            MACHINE,
            ("proc/self/cgroup", "5:cpu:/docker/1\n4:memory:/docker/1\n0::/\n"),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "4000\n"),
            ("sys/fs/cgroup/memory/memory.usage_in_bytes", "1500\n"),
            ("sys/fs/cgroup/memory/memory.stat", "inactive_file 1\ntotal_inactive_file 500\n"),
        ];
        assert_eq!(with(&files), Some(3_000));
    }
}
