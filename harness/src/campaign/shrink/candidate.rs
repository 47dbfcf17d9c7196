//! What shrinking varies: the scenarios, the faults, the time, and the numbers of clients and keys.

use std::ops::Range;
use std::time::Duration;

use growler_nemesis::scenario::step::Scenario;
use growler_plan::FaultEntry;
use serde_json::Value;

use crate::clock::nanoseconds;
use crate::terminal::counted;

const SECOND: u64 = 1_000_000_000;
/// Load before the first fault, so that there is data to lose.
const LEAD: u64 = SECOND;
/// Load after the last fault, so that its effects are read.
const TAIL: u64 = 3 * SECOND / 2;
/// Faults are not shortened below this.
const WINDOW_MIN: u64 = SECOND / 2;

/// A variant of a run.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Candidate {
    /// Ordered by start. Times count from the start of the main phase, and `like` is an index into this list.
    pub(crate) faults: Vec<FaultEntry>,
    /// As recorded, with times from the start of the main phase.
    pub(crate) scenarios: Vec<Scenario>,
    /// `--time`, which includes the warm-up. With scenarios, it may be only an estimate.
    pub(crate) time: Duration,
    pub(crate) clients: usize,
    pub(crate) keys: usize,
}

/// The shortest `--time`, in whole seconds, whose main phase lasts this long. The warm-up is a tenth, and at most 2 s.
fn time_for(main_ns: u64) -> Duration {
    let total = main_ns.saturating_add((main_ns / 9).min(2 * SECOND));
    Duration::from_secs(total.div_ceil(SECOND).max(1))
}

/// The faults at these indexes. One whose `like` names a removed fault keeps the nodes that it hit in the recorded
/// run, and is removed too if it hit none.
pub(super) fn select(faults: &[FaultEntry], indexes: &[usize]) -> Vec<FaultEntry> {
    let (mut kept, mut sources) = (Vec::new(), Vec::new());
    for &index in indexes {
        let mut fault = faults[index].clone();
        if let Some(fields) = fault.detail.as_object_mut()
            && let Some(like) = fields.get("like").and_then(Value::as_u64)
        {
            match sources.iter().position(|source| *source == like) {
                Some(position) => _ = fields.insert("like".to_owned(), position.into()),
                None if fault.targets.is_empty() => continue,
                None => _ = fields.remove("like"),
            }
        }
        kept.push(fault);
        sources.push(index as u64);
    }
    kept
}

/// A time in which these scenarios are likely to fit, with their rests.
pub(super) fn time_of(scenarios: &[Scenario]) -> Duration {
    let lengths = scenarios.iter().map(|scenario| {
        let [start, end] = scenario.actual.unwrap_or_default();
        let with_rest = end.saturating_sub(start).saturating_mul(2).saturating_add(SECOND / 2);
        with_rest.saturating_mul(scenario.repeat.unwrap_or(1).into())
    });
    time_for(lengths.fold(LEAD + TAIL, u64::saturating_add))
}

impl Candidate {
    /// Whether it needs a plan file.
    pub(crate) fn has_faults(&self) -> bool {
        self.fault_count() > 0
    }

    pub(crate) fn fault_count(&self) -> usize {
        self.faults.len() + self.scenarios.iter().flat_map(Scenario::kinds).count()
    }

    /// With only these scenarios, each run so many times.
    pub(super) fn with_scenarios(&self, indexes: &[usize], repeat: Option<u16>) -> Self {
        let kept = indexes.iter().map(|index| &self.scenarios[*index]);
        let scenarios: Vec<_> =
            kept.map(|one| Scenario { repeat: repeat.or(one.repeat), ..one.clone() }).collect();
        let time =
            if self.faults.is_empty() && !scenarios.is_empty() { time_of(&scenarios) } else { self.time };
        Self { scenarios, time, ..self.clone() }
    }

    /// The groups of overlapping faults, as ranges of indexes.
    pub(super) fn episodes(&self) -> Vec<Range<usize>> {
        let (mut episodes, mut end) = (Vec::<Range<usize>>::new(), 0);
        for (index, fault) in self.faults.iter().enumerate() {
            match episodes.last_mut() {
                Some(episode) if fault.due()[0] <= end => episode.end = index + 1,
                _ => episodes.push(index..index + 1),
            }
            end = end.max(fault.due()[1]);
        }
        episodes
    }

    /// With only these faults, at their times.
    pub(super) fn only(&self, indexes: &[usize]) -> Self {
        Self { faults: select(&self.faults, indexes), ..self.clone() }
    }

    /// With only these faults, moved to the start of a run that ends soon after them. Overlaps are preserved, and so is
    /// the quiet time before each episode but the first, in which the system recovers.
    pub(super) fn packed(&self, indexes: &[usize]) -> Self {
        let mut moved = self.clone();
        let (mut previous_end, mut packed_end) = (0, None);
        for episode in self.episodes() {
            let start = self.faults[episode.start].due()[0];
            let gap = start.saturating_sub(previous_end);
            previous_end = self.faults[episode.clone()].iter().map(|f| f.due()[1]).max().unwrap_or(start);
            let kept: Vec<usize> = episode.filter(|index| indexes.contains(index)).collect();
            let Some(&first) = kept.first() else { continue };
            let from = self.faults[first].due()[0];
            let to = packed_end.map_or(LEAD.min(from), |end: u64| end.saturating_add(gap));
            for index in kept {
                let window = moved.faults[index].planned.get_or_insert_default();
                *window = window.map(|at| at.saturating_sub(from).saturating_add(to));
                packed_end = packed_end.max(Some(window[1]));
            }
        }
        moved.only(indexes).trimmed()
    }

    /// Ends soon after the last fault.
    pub(super) fn trimmed(&self) -> Self {
        let end = self.faults.iter().map(|fault| fault.due()[1]).max();
        let time = end.map_or(self.time, |end| time_for(end.saturating_add(TAIL)).min(self.time));
        Self { time, ..self.clone() }
    }

    /// With the run and every fault half as long. None if either is short already.
    pub(super) fn halved(&self) -> Option<Self> {
        let mut half = self.clone();
        half.faults.iter_mut().for_each(|fault| fault.planned = Some(fault.due().map(|at| at / 2)));
        let end = half.faults.iter().map(|fault| fault.due()[1]).max().unwrap_or(0);
        half.time = time_for(end).max(Duration::from_secs(nanoseconds(self.time).div_ceil(2 * SECOND)));
        let is_long = |fault: &FaultEntry| fault.due()[1].saturating_sub(fault.due()[0]) >= WINDOW_MIN;
        (half.time < self.time && half.faults.iter().all(is_long)).then_some(half)
    }

    /// `1 scenario (full-restart × 4)`.
    fn describe_scenarios(&self) -> String {
        let mut names = Vec::new();
        for Scenario { name, repeat, .. } in &self.scenarios {
            let times = repeat.map(|times| format!(" × {times}")).unwrap_or_default();
            names.push(format!("{}{times}", name.escape_debug()));
        }
        let count = counted(names.len(), "scenario");
        if names.len() > 3 { count } else { format!("{count} ({})", names.join(", ")) }
    }

    /// `2 faults (kill, pause), 6s, 24 clients, 32 keys`.
    pub(crate) fn describe(&self) -> String {
        let mut faults = counted(self.faults.len(), "fault");
        if (1..=4).contains(&self.faults.len()) {
            let kinds: Vec<&str> = self.faults.iter().map(|fault| &*fault.fault).collect();
            faults = format!("{faults} ({})", kinds.join(", "));
        }
        if !self.scenarios.is_empty() {
            let timed = if self.faults.is_empty() { String::new() } else { format!(", {faults}") };
            faults = self.describe_scenarios() + &timed;
        }
        format!(
            "{faults}, {:?}, {}, {}",
            self.time,
            counted(self.clients, "client"),
            counted(self.keys, "key")
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn candidate() -> Candidate {
        let fault = |kind: &str, targets: &[&str], detail: Value, seconds: [u64; 2]| {
            let planned = seconds.map(|at| at * SECOND);
            json!({"fault": kind, "targets": targets, "detail": detail, "planned": planned})
        };
        let mut faults = json!([
            fault("kill", &["n1"], json!({}), [2, 4]),
            fault("partition", &["n2"], json!({"role": "leader"}), [10, 16]),
            fault("pause", &["n2"], json!({"like": 1}), [11, 12]),
            fault("pause", &[], json!({"like": 1}), [14, 17]),
            fault("pause", &["n3"], json!({}), [20, 22]),
        ]);
        faults[4]["when"] = json!({"leads": "n3"});
        let faults = serde_json::from_value(faults).unwrap();
        Candidate { faults, scenarios: Vec::new(), time: Duration::from_secs(60), clients: 4, keys: 4 }
    }

    #[test]
    fn packing_keeps_overlaps_recovery_gaps_and_conditions() {
        assert_eq!(candidate().episodes(), [0..1, 1..4, 4..5]);
        let packed = candidate().packed(&[1, 2, 4]);
        let windows: Vec<_> = packed.faults.iter().map(|f| f.due().map(|at| at / SECOND)).collect();
        assert_eq!(windows, [[1, 7], [2, 3], [10, 12]]);
        assert_eq!(packed.time, Duration::from_secs(15));
        assert!(packed.faults[2].when.is_some());
    }

    #[test]
    fn like_follows_its_fault_or_becomes_the_recorded_nodes() {
        assert_eq!(candidate().only(&[1, 3]).faults[1].detail, json!({"like": 0}));
        let orphans = candidate().only(&[0, 2, 3]).faults;
        assert_eq!((orphans.len(), &orphans[1].detail, &*orphans[1].targets[0]), (2, &json!({}), "n2"));
    }
}
