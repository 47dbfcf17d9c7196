//! Decides whether an early finding may end up with a name that the user allows. If so, it must neither stop a run whose
//! history is still being recorded, nor bound the naming of further findings. An *open* write is one that has not completed yet.
//!
//! A finding is named after its cause, and later operations may show another one: a lost write reappears, or an open write
//! fails. But they cannot undo what the responses so far rule out. So each cause has a [`Grade`], and a finding may get any
//! name of the lowest grade that can explain it, or of a higher one.
//!
//! Example: under `--allow lost-write`, a stale read must not stop the run, because the missed write may turn out to be
//! lost. A value that `provenance` finds no write for can stop it, because no lost write explains such a value.

use crate::accounting::checks::RuleSource;
use crate::anomaly::dynamodb::{
    API_MISMATCH, GLOBAL_TABLE_VIOLATED, INDEX_VIOLATED, INVALID_RESPONSE, LOCK_HELD_TWICE, RESTORE_VIOLATED,
    STREAM_VIOLATED, WRONG_KEY, WRONG_RETURN_VALUES, WRONG_TTL,
};
use crate::anomaly::{
    self, ABORTED_READ, CONDITION_ACCEPTED, CONDITION_REFUSED, DOUBLE_APPLY, DOUBLE_DEQUEUE, DUPLICATE_ID,
    DUPLICATE_RECORD, FUTURE_READ, LOST_UPDATE, NEGATIVE_VALUE, NONLINEARIZABLE, PHANTOM_VALUE,
    REORDERED_RECORD, REWOUND_POLL, STALE_FENCING_TOKEN, STALE_READ, TOO_STALE, UNEXPECTED_KEY, WRONG_TOTAL,
    WRONG_VERSION, admits,
};
use crate::finding::{Finding, Severity};

/// How much a cause can explain. Each grade explains at least the responses that the lower ones do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Grade {
    /// Reads that missed a write.
    Lag,
    /// Any responses with values that were written.
    Order,
    /// Values without a write, too.
    Origin,
}

/// The check that finds values without a write.
pub(super) const ORIGINS: &str = "provenance";

/// The anomalies that can explain a value without a write. Their more specific names count too.
const OF_ORIGIN: [&str; 8] = [
    PHANTOM_VALUE,
    FUTURE_READ,
    ABORTED_READ,
    DOUBLE_APPLY,
    CONDITION_ACCEPTED,
    WRONG_TOTAL,
    WRONG_KEY,
    WRONG_RETURN_VALUES,
];

/// The anomalies that break a rule of their own, so that no other finding turns into one. Their more specific names
/// count too.
const OF_OWN_RULE: [&str; 14] = [
    INVALID_RESPONSE,
    INDEX_VIOLATED,
    STREAM_VIOLATED,
    RESTORE_VIOLATED,
    API_MISMATCH,
    WRONG_TTL,
    TOO_STALE,
    WRONG_VERSION,
    NEGATIVE_VALUE,
    UNEXPECTED_KEY,
    DUPLICATE_ID,
    DUPLICATE_RECORD,
    REORDERED_RECORD,
    REWOUND_POLL,
];

/// The cases of `nonlinearizable` in which the writes contradict each other, whatever the reads returned.
const OF_WRITES: [&str; 7] = [
    LOST_UPDATE,
    CONDITION_ACCEPTED,
    CONDITION_REFUSED,
    LOCK_HELD_TWICE,
    STALE_FENCING_TOKEN,
    DOUBLE_DEQUEUE,
    DUPLICATE_ID,
];

/// The anomalies that the user allows.
pub(super) struct Allowed {
    names: Vec<String>,
    highest_grade: Option<Grade>,
}

impl Allowed {
    pub(super) fn new(names: &[String]) -> Self {
        let all = anomaly::catalogue().iter().map(|kind| kind.name);
        let permitted = all.filter(|name| names.iter().any(|allowed| admits(allowed, name)));
        Self { names: names.to_vec(), highest_grade: permitted.filter_map(grade_of_cause).max() }
    }

    /// The highest grade of any allowed cause. Findings up to this grade may turn out to be allowed. `None` if no finding can
    /// be renamed to an allowed anomaly.
    pub(super) fn highest_grade(&self) -> Option<Grade> {
        self.highest_grade
    }

    /// Whether a finding of `check` is allowed, or may be once the history and the evaluation are complete.
    pub(super) fn may_accept(&self, check: &str, finding: &Finding) -> bool {
        let is_named = |allowed: &String| {
            finding.names().any(|name| admits(allowed, name))
                || finding.also_fits.iter().any(|name| admits(allowed, name))
                || admits(finding.name(), allowed)
        };
        let may_be_renamed = names_causes(check) && self.highest_grade >= Some(lowest_grade(check, finding));
        self.names.iter().any(is_named) || may_be_renamed
    }
}

/// Whether a check names its findings after their causes. The others name the rule that a response breaks.
pub(super) fn names_causes(check: &str) -> bool {
    matches!(RuleSource::of(check), RuleSource::Promise | RuleSource::EveryPromise)
}

/// The grade of the anomaly with this name. `None` if no other finding can be renamed to it.
fn grade_of_cause(name: &str) -> Option<Grade> {
    if is_among(&OF_ORIGIN, name) {
        Some(Grade::Origin)
    } else if is_among(&OF_OWN_RULE, name) || Severity::of(name) == Severity::Service {
        None
    } else if Severity::of(name) == Severity::Stale {
        Some(Grade::Lag)
    } else {
        Some(Grade::Order)
    }
}

/// The lowest grade of the causes that may turn out to explain a finding of `check`.
fn lowest_grade(check: &str, finding: &Finding) -> Grade {
    let name = finding.name();
    let may_miss_write =
        is_among(&[NONLINEARIZABLE, GLOBAL_TABLE_VIOLATED], name) && !is_among(&OF_WRITES, name);
    if check == ORIGINS {
        Grade::Origin
    } else if is_among(&[PHANTOM_VALUE, FUTURE_READ], name) {
        // Among transactions, it becomes a cycle once the value is written.
        Grade::Order
    } else if may_miss_write
        || finding.undiagnosed
        || finding.also_fits.iter().any(|other| other == STALE_READ)
    {
        Grade::Lag
    } else {
        Grade::Order
    }
}

/// Whether `name` or one of its ancestors in the catalogue is in `families`.
fn is_among(families: &[&str], name: &str) -> bool {
    families.iter().any(|family| admits(family, name))
}
