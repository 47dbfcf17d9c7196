//! The processes in `/proc`, with their parents and CPU times.
//!
//! They are used to separate the CPU time of a run from that of other processes. `servers` are the process IDs of nodes that do
//! not descend from growler.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::platform::proc_stat::ProcStat;

pub(super) struct Processes {
    /// This process's ID in the PID namespace of that procfs mount.
    pub(super) own_id: u32,
    all: BTreeMap<u32, ProcStat>,
}

impl Processes {
    /// Reads the status of every process. `None` if procfs is not mounted at `proc`.
    pub(super) fn read(proc: &Path) -> Option<Self> {
        let own_id = fs::read_link(proc.join("self")).ok()?.to_str()?.parse().ok()?;
        let process = |entry: fs::DirEntry| {
            let id: u32 = entry.file_name().to_str()?.parse().ok()?;
            Some((id, ProcStat::parse(&fs::read(entry.path().join("stat")).ok()?)?))
        };
        let all: BTreeMap<_, _> = fs::read_dir(proc).ok()?.flatten().filter_map(process).collect_tree();
        all.contains_key(&own_id).then_some(Self { own_id, all })
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = u32> {
        self.all.keys().copied()
    }

    pub(super) fn has(&self, id: u32) -> bool {
        self.all.contains_key(&id)
    }

    pub(super) fn parent(&self, id: u32) -> Option<u32> {
        self.all.get(&id).map(|process| process.parent)
    }

    /// These processes and their descendants.
    pub(super) fn tree(&self, roots: impl IntoIterator<Item = u32>) -> BTreeSet<u32> {
        let mut tree: BTreeSet<u32> = roots.into_iter().collect();
        loop {
            let known = tree.len();
            for (id, process) in &self.all {
                if tree.contains(&process.parent) {
                    tree.insert(*id);
                }
            }
            if tree.len() == known {
                return tree;
            }
        }
    }

    /// The clock ticks that this process, `servers` and the descendants of both have used since `before`.
    pub(super) fn ticks_since(&self, before: &Self, servers: &BTreeSet<u32>) -> u64 {
        let roots = servers.iter().copied().chain([self.own_id]);
        let tree = self.tree(roots.clone());
        let earlier_tree = before.tree(roots);

        // Both sums are lower bounds. The tree's total includes reaped commands, but drops when an outsider reaps one of ours.
        let of_tree = self.total_ticks(&tree).saturating_sub(before.total_ticks(&earlier_tree));
        let of_living = tree.iter().map(|&id| self.own_ticks(id).saturating_sub(before.own_ticks(id))).sum();
        of_tree.max(of_living)
    }

    fn own_ticks(&self, id: u32) -> u64 {
        self.all.get(&id).map_or(0, |process| process.own_ticks)
    }

    fn total_ticks(&self, ids: &BTreeSet<u32>) -> u64 {
        ids.iter()
            .filter_map(|id| self.all.get(id))
            .map(|process| process.own_ticks + process.reaped_ticks)
            .sum()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// A root directory with these files and processes, of which we are 10. Each is id, parent, own and reaped ticks.
    pub(in super::super) fn machine(processes: &[[u32; 4]], files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let file = root.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        };
        for [id, parent, own, reaped] in processes {
            let stat =
                format!("{id} (a) 1 (b) S {parent} 1 1 0 -1 0 7 7 7 7 {own} 0 0 {reaped} 20 0 1 0 5 4096");
            write(&format!("proc/{id}/stat"), &(stat + &" 0".repeat(29)));
        }
        files.iter().for_each(|(name, text)| write(name, text));
        std::os::unix::fs::symlink("10", root.path().join("proc/self")).unwrap();
        root
    }

    #[test]
    fn the_time_of_descendants_and_servers_is_ours() {
        let read = |processes: &[_]| Processes::read(&machine(processes, &[]).path().join("proc")).unwrap();
        let before = read(&[[10, 1, 100, 0], [11, 10, 500, 0], [5, 11, 300, 0], [20, 1, 900, 0]]);
        let ticks = |processes: &[_]| read(processes).ticks_since(&before, &BTreeSet::new());
        let running = [[10, 1, 110, 0], [11, 10, 520, 0], [5, 11, 320, 0], [20, 1, 970, 0], [21, 20, 5, 0]];
        assert_eq!(ticks(&running), 50);
        assert_eq!(read(&running).ticks_since(&before, &[20].into()), 125);
        assert_eq!(ticks(&[[10, 1, 110, 890], [12, 10, 50, 0]]), 150, "reaped and restarted");
        assert_eq!(ticks(&[[10, 1, 150, 0], [11, 10, 550, 0]]), 100, "one was lost");
    }
}
