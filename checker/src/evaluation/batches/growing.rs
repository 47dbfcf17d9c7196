//! Finds the violations that are certain in a history which is still being recorded.
//!
//! An operation is *open* if it has not completed yet. A *group* is a set of keys that operations connect. A *footprint*
//! estimates the memory that checking some events takes.
//!
//! The ordinary checks, verifiers and diagnoses run on the events so far, in which open operations are indeterminate. A
//! finding counts only if no later event can explain it away ([`prefix`]), or give it a name that is allowed ([`Allowed`]).
//! If the checks treat keys independently, they get only the keys that have new events ([`recent`]).
//!
//! The checks of the final state run after a checkpoint, on the keys whose final reads it has made. Nobody writes those again.

mod recent;

use std::collections::BTreeSet;

use recent::Recent;

use super::{Divisibility, prefix};
use crate::accounting::checks::{OnPrefix, RuleSource, on_prefix};
use crate::anomaly::NIL_BALANCE;
use crate::anomaly::dynamodb::PHANTOM_ITEM;
use crate::collections::index_sort::IndexSort;
use crate::dynamodb::add_checks;
use crate::evaluation::Plan;
use crate::evaluation::renaming::{Allowed, Grade, ORIGINS, names_causes};
use crate::finding::{Finding, Verification};
use crate::history::{Event, FINAL, History, Key, Process};
use crate::promise::constrains_final_state;
use crate::verdict::{Budget, Check};

/// The small budget of a check while the history grows. Whatever it cannot decide is left to the final check.
const BUDGET: Budget = Budget { steps: 10_000_000, bytes: 256 << 20 };

/// Anomalies that are never certain here. They depend on the writes of other keys or on the faults, which the recent
/// events omit.
const NEED_WHOLE_HISTORY: [&str; 2] = [PHANTOM_ITEM, NIL_BALANCE];

/// What a history is checked against while it grows.
#[derive(Debug, Clone, Copy)]
pub struct Subject<'a> {
    /// The data model.
    pub model: &'a str,
    /// The consistency model.
    pub promise: &'a str,
    /// The names of the anomalies that do not fail the run.
    pub allow: &'a [String],
    /// Whether faults may move the clocks of the servers.
    pub moves_clocks: bool,
    /// Whether checkpoints make the final reads of some keys during the run.
    pub has_checkpoints: bool,
}

impl Subject<'_> {
    /// A sentence for the user on which violations of the consistency model cannot stop the run early, because the named `checks`
    /// decide them only at the end, or because they may turn out to be allowed. `None` if there is no such limit.
    #[must_use]
    pub fn limit(&self, checks: &[&str]) -> Option<String> {
        let of_promise = checks.iter().copied().filter(|check| judges_promise(check));
        let (early, late): (Vec<_>, Vec<_>) = of_promise.partition(|check| self.can_refute_early(check));
        let may_rename = early.iter().any(|check| names_causes(check));
        let doubtful = Allowed::new(self.allow).highest_grade().filter(|_| may_rename);
        let promise = self.promise;
        if early.is_empty() {
            return Some(format!("no violation of `{promise}` is certain before the end of this run"));
        }
        let surest = if early.contains(&ORIGINS) { Grade::Origin } else { Grade::Order };
        if doubtful >= Some(surest) {
            return Some(format!(
                "any violation of `{promise}` may turn out to be allowed, so none stops the run"
            ));
        }

        let late: Vec<String> = late.into_iter().map(|check| format!("`{check}`")).collect();
        let of_checks =
            (!late.is_empty()).then(|| format!("only the end of the run decides {}", late.join(", ")));
        let of_names = doubtful.map(|grade| match grade {
            Grade::Lag => "a missed write does not stop the run, because it may be an allowed stale read",
            _ => "only a value without a write stops the run, because other findings may turn out to be allowed",
        });
        let parts: Vec<&str> = of_checks.as_deref().into_iter().chain(of_names).collect();
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    /// Whether a violation that this check finds while the workload runs is also a violation in the complete history.
    fn can_refute_early(&self, check: &str) -> bool {
        match on_prefix(check) {
            OnPrefix::Sound | OnPrefix::WithoutPhantoms | OnPrefix::BeforeFinalReads => true,
            OnPrefix::InRealTime => constrains_final_state(self.model, self.promise),
            // The only later writes that can be foreseen are a register's deletes.
            OnPrefix::WithLaterWrites => matches!(self.model, "register" | "cas-register"),
            OnPrefix::WithSteadyClocks => !self.moves_clocks,
            OnPrefix::AtCheckpoint => self.has_checkpoints,
            OnPrefix::Unsound => false,
        }
    }
}

fn needs_final_reads(check: &dyn Check) -> bool {
    on_prefix(check.name()) == OnPrefix::AtCheckpoint
}

fn judges_promise(check: &str) -> bool {
    !matches!(RuleSource::of(check), RuleSource::Requirement(_))
}

/// A history that is still being recorded, before its final reads, with the checks that look for certain violations in it.
pub struct Growing {
    plan: Plan,
    allowed: Allowed,
    recent: Recent,
    /// The nemesis' events.
    faults: Vec<Event>,
    /// The keys with a final read since the last checkpoint ended.
    concluded: BTreeSet<Key>,
}

impl Growing {
    /// An empty history that keeps events up to a footprint of `bytes_max`. Of `checks`, it keeps only those whose violations
    /// are certain before the run ends.
    #[must_use]
    pub fn new(subject: Subject<'_>, mut checks: Vec<Box<dyn Check>>, bytes_max: u64) -> Self {
        let Subject { model, promise, allow, .. } = subject;
        checks.retain(|check| subject.can_refute_early(check.name()));
        let is_divisible = Divisibility::of(&checks, model, None) == Divisibility::Full;

        let mut plan = Plan::of_checks(model, promise, checks, &History::default(), false);
        plan.is_of_prefix = true;
        plan.budget = BUDGET;
        let recent = Recent::new(model, is_divisible, bytes_max);
        Self { plan, allowed: Allowed::new(allow), recent, faults: Vec::new(), concluded: BTreeSet::new() }
    }

    /// Appends the next event. Beyond the memory limit, the groups of keys that have been idle for longest are
    /// forgotten, and their later events are ignored.
    pub fn push(&mut self, event: Event) {
        if event.process == Process::Nemesis {
            return self.faults.push(event);
        }
        self.concluded.extend(event.key.clone().filter(|_| event.via.as_deref() == Some(FINAL)));
        self.recent.push(event);
    }

    /// Whether some operations could not be checked, because the history grew too large.
    #[must_use]
    pub fn has_missed(&self) -> bool {
        self.recent.has_missed
    }

    /// Checks the groups of keys with a completion since the last call, and returns the first violation that is certain and
    /// will not be allowed, if any.
    pub fn certain_violation(&mut self) -> Option<Finding> {
        let mut events = self.recent.take_changed();
        if events.is_empty() {
            return None;
        }

        let needs_later = |check: &dyn Check| on_prefix(check.name()) == OnPrefix::WithLaterWrites;
        let is_needed = self.plan.checks.iter().any(|check| needs_later(&**check));
        if is_needed {
            prefix::remove_opaque_refusals(&mut events);
        }
        let later = if is_needed { prefix::possible_deletes(&events) } else { None };
        let has_later = later.is_some();
        self.recent.has_missed |= is_needed && !has_later;
        events.extend(later.into_iter().flatten());

        self.first_certain(&events, &|check| !needs_final_reads(check) && (has_later || !needs_later(check)))
    }

    /// Checks the final state of the keys that a checkpoint has concluded, and returns the first violation that will not be
    /// allowed, if any. Call it when that checkpoint has ended.
    pub fn violation_at_checkpoint(&mut self) -> Option<Finding> {
        let mut events = self.recent.of_keys(&std::mem::take(&mut self.concluded));
        events.extend(self.faults.iter().cloned());
        events.index_sort_by_key(|event| event.index);
        self.first_certain(&events, &needs_final_reads)
    }

    fn first_certain(
        &mut self,
        events: &[Event],
        is_selected: &dyn Fn(&dyn Check) -> bool,
    ) -> Option<Finding> {
        let history = History::new(events).ok()?;
        self.add_checks_of_calls(&history);
        self.plan.turn_to(&history).ok()?;
        let mut evaluation = self.plan.begin();
        self.plan.run_selected(&history, is_selected, &mut evaluation);

        let reports = evaluation.reports.into_iter();
        let standing = reports.filter(|(check, report)| !prefix::may_read_ahead(&self.plan, check, report));
        standing.flat_map(|(_, report)| report.findings).find(|finding| self.is_certain(finding))
    }

    fn add_checks_of_calls(&mut self, history: &History<'_>) {
        let mut checks = Vec::new();
        add_checks(&mut checks, history, false);
        checks.retain(|new| self.plan.checks.iter().all(|known| known.name() != new.name()));
        self.plan.checks.append(&mut checks);
    }

    fn is_certain(&self, finding: &Finding) -> bool {
        finding.verification != Verification::Refuted
            && !NEED_WHOLE_HISTORY.contains(&finding.name())
            && !self.allowed.may_accept(&finding.check, finding)
    }
}
