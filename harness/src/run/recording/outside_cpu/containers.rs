//! Finds the processes of a Compose stack's containers, which do not descend from growler.
//!
//! The engine's own work, such as writing their logs, counts as outside, because it also serves other containers and builds.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::processes::Processes;

/// The IDs of the processes that work for these containers, found through `proc` under `root`. `None` if the containers are
/// not visible there, or cannot be told apart from other work.
///
/// Docker names a container's cgroup after its full ID, and any user may read a process's cgroup. The parent of a container
/// counts too, because it reaps the health checks and the other commands of `docker exec`.
pub(super) fn processes_of(
    containers: &[String],
    root: &Path,
    processes: &Processes,
) -> Option<BTreeSet<u32>> {
    let is_contained = |id: &u32| {
        let cgroups = fs::read_to_string(root.join(format!("proc/{id}/cgroup"))).unwrap_or_default();
        containers.iter().any(|container| cgroups.contains(container))
    };
    let contained: Vec<u32> = processes.ids().filter(is_contained).collect();
    let parents = contained.iter().filter_map(|id| processes.parent(*id));
    let found = processes.tree(parents);

    let is_distinct = !found.is_empty() && !found.contains(&processes.own_id);
    is_distinct.then_some(found)
}

#[cfg(test)]
mod tests {
    use super::super::processes::tests::machine;
    use super::*;

    #[test]
    fn a_stack_has_the_processes_in_its_cgroups_and_their_parents() {
        // We are 10. The parents of the containers are 20 and 30, and 22 is about to enter one.
        let parents = [(1, 0), (10, 1), (20, 1), (21, 20), (22, 20), (30, 1), (31, 30), (32, 31), (41, 1)];
        let cgroups = [
            ("proc/21/cgroup", "0::/system.slice/docker-aaaa.scope\n"),
            ("proc/31/cgroup", "4:memory:/docker/bbbb\n3:cpu:/docker/bbbb\n"),
            ("proc/41/cgroup", "0::/docker/cccc\n"),
        ];
        let root = machine(&parents.map(|(id, parent)| [id, parent, 0, 0]), &cgroups);
        let processes = Processes::read(&root.path().join("proc")).unwrap();

        for (case, containers, expected) in [
            ("beside another stack", "aaaa", Some(vec![20, 21, 22])),
            ("in both versions of cgroups", "aaaa bbbb", Some(vec![20, 21, 22, 30, 31, 32])),
            ("invisible", "dddd", None),
            ("a child of our ancestor", "aaaa cccc", None),
        ] {
            let containers: Vec<_> = containers.split(' ').map(str::to_owned).collect();
            let found = processes_of(&containers, root.path(), &processes);
            assert_eq!(found.map(Vec::from_iter), expected, "{case}");
        }
    }
}
