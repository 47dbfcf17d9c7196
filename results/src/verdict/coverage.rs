//! What a run covered, and the minimum coverage below which it is vacuous.
//!
//! It is stored in `test.json` as part of [`super::RunEnd`] and checked again from there, so a new field needs only a
//! default for older runs.

use std::collections::BTreeMap;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::history::{Event, EventType, Process};
use growler_checker::sensitivity::Sensitivity;
use growler_plan::{FaultEntry, FaultOutcome, Plan};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use super::{Ending, Exposure, Refused};
use crate::text::words::{join_and, seconds, share};

/// What a run covered, and its requirements. The number of `ok` operations comes from the history.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Coverage {
    /// The minimum number of `ok` operations: `--min-ok`.
    pub min_ok: u64,
    /// Functions of the workload that were never `ok`.
    pub never_ok: Vec<String>,
    /// The coverage of each requested kind of fault, by name.
    pub faults: BTreeMap<String, FaultCoverage>,
    /// The requests that the system rejected as invalid, by function.
    pub refused: BTreeMap<String, Refused>,
    /// The early end of the load. Null unless a cap ended it.
    pub cut: Option<Cut>,
    /// The coverage of the final reads. Null if none were made.
    pub ending: Option<Ending>,
    /// The contention between writes. Null if the run did not record it.
    pub exposure: Option<Exposure>,
    /// The minimum number of acknowledged writes that must overlap another write: `--min-exposure`. Null if this load cannot or
    /// need not cause contention.
    pub min_exposure: Option<u64>,
    /// The sensitivity of each check that measured it, by the check's name.
    pub sensitivity: BTreeMap<String, Sensitivity>,
    /// The minimum fraction, from 0 to 1, of each kind of mutation that the checks must detect: `--min-sensitivity`.
    pub min_sensitivity: f64,
}

/// The coverage of one kind of fault.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FaultCoverage {
    /// The number of faults of this kind that were confirmed to take effect.
    pub installed: u64,
    /// The number of operations that were in progress while one of those faults was active.
    pub invoked: u64,
    /// The number of planned faults of this kind that the run ended before reaching.
    pub unreached: u64,
}

/// An early end of the load.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Cut {
    /// What ended the load, such as `the cap of 400 requests`.
    pub by: String,
    /// How long the load ran, ns.
    pub after_ns: u64,
    /// How long the load was planned to run, ns.
    pub planned_ns: u64,
}

impl Coverage {
    /// Whether a run with `ok` successful operations missed a coverage requirement that a longer run could meet: too few of
    /// them, too few overlapping writes, or a kind of fault that was never reached. False if `ok` is 0.
    pub(crate) fn needs_more_time(&self, ok: u64) -> bool {
        let has_unreached_fault =
            self.faults.values().any(|fault| fault.installed == 0 && fault.unreached > 0);
        ok > 0 && (ok < self.min_ok || has_unreached_fault || self.contention_shortfall().is_some())
    }

    /// Computes which of the workload's `functions` were never `ok` in `events`, and the coverage of each requested kind in
    /// `faults`. `plan` records the faults that were injected, and `min_ok` is stored as given.
    ///
    /// The caller adds the rest: final reads are identified by their time, rejections depend on the protocol, and contention
    /// and sensitivity are measured after the checks.
    #[must_use]
    pub fn of<S: AsRef<str>>(
        events: &[Event],
        plan: &Plan,
        functions: &[S],
        faults: &[S],
        min_ok: u64,
    ) -> Self {
        let ok = |e: &&Event| e.kind == EventType::Ok && e.process != Process::Nemesis;
        let never_ok =
            functions.iter().map(AsRef::as_ref).filter(|f| !events.iter().any(|e| ok(&e) && e.f == *f));
        let faults = faults.iter().map(|kind| {
            let kind = kind.as_ref();
            (kind.to_owned(), fault_coverage(events, plan, kind))
        });
        Self {
            min_ok,
            never_ok: never_ok.map(str::to_owned).collect(),
            faults: faults.collect_tree(),
            ..Self::default()
        }
    }

    /// A message if fewer acknowledged writes overlapped another write to their key than `--min-exposure` requires.
    pub(crate) fn contention_shortfall(&self) -> Option<String> {
        let (exposure, floor) = (self.exposure.as_ref()?, self.min_exposure?);
        let raced = exposure.acknowledged();
        (raced < floor).then(|| {
            format!(
                "only {raced} acknowledged writes overlapped another write of their key, and \
                 --min-exposure requires {floor}: a race could have gone undetected (use more --time, \
                 more --concurrency, or fewer --keys)"
            )
        })
    }

    /// A sentence on what was left untested because the load ended early. `None` if it ran to its end.
    pub(crate) fn untested_by_cut(&self) -> Option<String> {
        let Cut { by, after_ns, planned_ns } = self.cut.as_ref()?;
        let untested = share(planned_ns.saturating_sub(*after_ns), *planned_ns);
        let unreached: Vec<_> = self.faults.iter().filter(|(_, covered)| covered.unreached > 0).collect();
        let faults = unreached.iter().map(|(kind, covered)| format!("{} {kind}", covered.unreached));
        let faults = faults.collect::<Vec<_>>();
        let faults = if faults.is_empty() {
            String::new()
        } else {
            format!("; planned faults that were not reached: {}", join_and(&faults, "and"))
        };
        // A run without `--time` may outlast its planned length.
        if after_ns >= planned_ns {
            return Some(format!(
                "{by} ended the load after {}, before it had tested enough{faults}",
                seconds(*after_ns)
            ));
        }
        Some(format!(
            "{by} ended the load after {} of {}, so that {untested} of the time was not tested{faults}",
            seconds(*after_ns),
            seconds(*planned_ns)
        ))
    }
}

fn fault_coverage(events: &[Event], plan: &Plan, kind: &str) -> FaultCoverage {
    FaultCoverage {
        installed: installed(plan, kind).filter_map(|f| f.window(u64::MAX)).count() as u64,
        invoked: operations_during(events, plan, kind, None),
        unreached: plan.faults.iter().filter(|f| f.fault == kind && f.is_unreached()).count() as u64,
    }
}

fn installed<'p>(plan: &'p Plan, kind: &str) -> impl Iterator<Item = &'p FaultEntry> {
    plan.faults.iter().filter(move |f| f.fault == kind && f.outcome == Some(FaultOutcome::Installed))
}

/// Counts the operations in `events` that were in progress while a fault of this kind was in effect: a pause may hold the
/// requests of all clients, so that none is invoked. If `events` is a chunk of a long history, `earlier_ns` is the time of the
/// last invocation in the earlier chunks.
pub(super) fn operations_during(events: &[Event], plan: &Plan, kind: &str, earlier_ns: Option<u64>) -> u64 {
    let of_clients = events.iter().filter(|e| e.process != Process::Nemesis);
    let times = of_clients.clone().filter(|e| e.kind == EventType::Invoke).map(|e| e.time);
    let Some((first, last)) = times.clone().min().zip(of_clients.clone().map(|e| e.time).max()) else {
        return 0;
    };

    let window = |fault: &FaultEntry| {
        let active = fault.window(u64::MAX).filter(|&(from, _)| from <= last)?;
        // The window of a fault with lasting effects extends to the next invocation, unless an earlier chunk had that.
        if earlier_ns >= Some(active.0) { Some(active) } else { fault.tested_window(times.clone()) }
    };
    let windows: Vec<_> = installed(plan, kind).filter_map(window).filter(|&(_, to)| to >= first).collect();
    let overlaps = |start: u64, end: u64| windows.iter().any(|&(from, to)| start <= to && end >= from);

    let mut open = FxHashMap::default();
    let mut count = 0;
    for event in of_clients {
        if event.kind == EventType::Invoke {
            open.insert(&event.process, event.time);
        } else if let Some(start) = open.remove(&event.process) {
            count += u64::from(overlaps(start, event.time));
        }
    }
    // Nothing shows how long the others lasted.
    count + open.into_values().filter(|&start| overlaps(start, start)).count() as u64
}

#[cfg(test)]
mod tests {
    use growler_plan::NOT_REACHED;
    use serde_json::{Value, json};

    use super::*;

    fn event(kind: EventType, f: &str, time: u64) -> Event {
        Event { time, ..Event::new(Process::Client(0), kind, f, Value::Null) }
    }

    #[test]
    fn only_windows_with_evidence_and_operations_in_them_count() {
        let plan: Plan = serde_json::from_value(json!({"faults": [
            {"fault": "kill", "actual": [100, 200], "outcome": "installed"},
            {"fault": "kill", "actual": [300, 400], "outcome": "indeterminate"},
            {"fault": "pause", "actual": [500, null], "outcome": "installed"},
            {"fault": "kill", "outcome": "skipped", "reason": NOT_REACHED},
            {"fault": "clock", "outcome": "skipped", "reason": "no clocks"},
        ]}))
        .unwrap();
        let events = [
            event(EventType::Invoke, "read", 150),
            event(EventType::Ok, "read", 160),
            event(EventType::Invoke, "write", 350),
            event(EventType::Info, "write", 360),
        ];
        let coverage = Coverage::of(&events, &plan, &["read", "write"], &["kill", "pause", "clock"], 500);
        let counted = |installed, invoked, unreached| FaultCoverage { installed, invoked, unreached };
        let expected = [("clock", counted(0, 0, 0)), ("kill", counted(1, 1, 1)), ("pause", counted(1, 0, 0))];
        assert!(coverage.faults.iter().map(|(k, c)| (k.as_str(), *c)).eq(expected));
        assert_eq!(coverage.min_ok, 500);
        assert_eq!(coverage.never_ok, ["write"]);
    }

    #[test]
    fn an_operation_counts_if_it_overlaps_the_fault() {
        let pause = json!({"fault": "pause", "actual": [100, 200], "outcome": "installed"});
        let plan: Plan = serde_json::from_value(json!({"faults": [pause]})).unwrap();
        for (start, end, count) in [(10, 90, 0), (90, 150, 1), (90, 210, 1), (150, 210, 1), (210, 220, 0)] {
            let events = [event(EventType::Invoke, "read", start), event(EventType::Ok, "read", end)];
            assert_eq!(operations_during(&events, &plan, "pause", None), count, "{start} to {end}");
        }
    }

    #[test]
    fn what_ended_the_load_is_reported_with_what_it_cost() {
        let kill = FaultCoverage { installed: 1, invoked: 9, unreached: 2 };
        let cut = Cut {
            by: "the cap of 400 requests".to_owned(),
            after_ns: 5_000_000_000,
            planned_ns: 20_000_000_000,
        };
        let coverage =
            Coverage { cut: Some(cut), faults: [("kill".to_owned(), kill)].into(), ..Coverage::default() };
        let note = "the cap of 400 requests ended the load after 5.000 s of 20.000 s, so that 75.00 % of the time \
                    was not tested; planned faults that were not reached: 2 kill";
        assert_eq!(coverage.untested_by_cut().as_deref(), Some(note));
        assert_eq!(Coverage::default().untested_by_cut(), None);
    }
}
