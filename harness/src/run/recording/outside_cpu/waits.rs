//! Measures how long a run's processes wait for a core, to tell nodes that get no CPU from nodes that refuse to serve.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The IDs of a process and of one of its threads.
type Thread = (u32, u32);

/// The waits of the processes, over the intervals between the samples.
#[derive(Default)]
pub(super) struct Waits {
    /// The time of the last sample, and each thread's total wait until then, in ns.
    last: Option<(u64, BTreeMap<Thread, u64>)>,
    /// By process, the sum of its threads' waits.
    waited_ns: BTreeMap<u32, u64>,
    /// The time that a hypervisor took from the average core, which a process does not see as a wait.
    stolen_ns: u64,
    measured_ns: u64,
}

impl Waits {
    /// Takes a sample of the processes `ids` at `now_ns`. `stolen` is the fraction of the time since the last sample that a
    /// hypervisor took. A sample is skipped if the kernel keeps no such statistics.
    pub(super) fn sample(&mut self, proc: &Path, ids: &BTreeSet<u32>, now_ns: u64, stolen: f64) {
        let threads: BTreeMap<_, _> = ids.iter().flat_map(|id| waits_of(proc, *id)).collect();
        if threads.values().all(|waited_ns| *waited_ns == 0) {
            return;
        }

        if let Some((then_ns, before)) = &self.last {
            for (thread, waited_ns) in &threads {
                let added_ns = waited_ns.saturating_sub(before.get(thread).copied().unwrap_or(0));
                *self.waited_ns.entry(thread.0).or_default() += added_ns;
            }
            self.measured_ns += now_ns - then_ns;
            self.stolen_ns += (stolen * (now_ns - then_ns) as f64) as u64;
        }
        self.last = Some((now_ns, threads));
    }

    /// The longest time for which one process waited, and the length of the measurement, in ns.
    pub(super) fn longest(&self) -> (u64, u64) {
        (self.waited_ns.values().max().unwrap_or(&0) + self.stolen_ns, self.measured_ns)
    }
}

/// How long each thread of a process has been ready to run without running: the second number in its `schedstat`.
fn waits_of(proc: &Path, id: u32) -> impl Iterator<Item = ((u32, u32), u64)> + use<> {
    let threads = fs::read_dir(proc.join(format!("{id}/task"))).into_iter().flatten().flatten();
    threads.filter_map(move |entry| {
        let thread = entry.file_name().to_str()?.parse().ok()?;
        let statistics = fs::read_to_string(entry.path().join("schedstat")).ok()?;
        Some(((id, thread), statistics.split(' ').nth(1)?.parse().ok()?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Measures two samples that are 1000 ns apart. Each lists threads as process, thread and total wait. Process 9 is not ours.
    fn longest(samples: [&[[u32; 3]]; 2], stolen: f64) -> (u64, u64) {
        let mut waits = Waits::default();
        for (threads, now_ns) in samples.into_iter().zip([0, 1000]) {
            let proc = tempfile::tempdir().unwrap();
            for [process, thread, waited] in threads {
                let directory = proc.path().join(format!("{process}/task/{thread}"));
                fs::create_dir_all(&directory).unwrap();
                fs::write(directory.join("schedstat"), format!("77 {waited} 3\n")).unwrap();
            }
            waits.sample(proc.path(), &[1, 2].into(), now_ns, stolen);
        }
        waits.longest()
    }

    #[test]
    fn the_process_that_waited_longest_counts_with_all_its_threads() {
        let before = &[[1, 1, 5000], [1, 3, 10], [2, 2, 10], [9, 9, 10]][..];
        let after = &[[1, 1, 5100], [1, 4, 200], [2, 2, 260], [9, 9, 900]][..];

        assert_eq!(longest([before, after], 0.0), (300, 1000));
        assert_eq!(longest([before, after], 0.5), (800, 1000));
        assert_eq!(longest([&[[1, 1, 0]], &[[1, 1, 0]]], 0.0), (0, 0), "the kernel keeps no statistics");
    }
}
