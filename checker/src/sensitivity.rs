//! Sensitivity: how likely was this run to detect a fault?
//!
//! A *fault* here is a simulated defect, such as a lost write, and not a nemesis fault. A *site* is a point in the history
//! where one can be injected. A *tally* counts the faults of one kind that were tried and detected.
//!
//! A check passes either because nothing was wrong or because the run could not have noticed. To distinguish the two,
//! copies of a valid history each get one injected fault (a mutation) and are checked again. The fraction that the check
//! rejects is the run's *sensitivity* to that kind of fault: 300 of 400 is 75 %. Undetected faults are counted by reason,
//! so that a low score says what to change.
//!
//! Each check defines its own mutations: see [`Check::sensitivity`](crate::verdict::Check::sensitivity). This module has
//! the shared input ([`SensitivityPlan`]), the output ([`Sensitivity`], [`Tally`]) and the reasons. The same history and
//! plan give the same numbers, unless the caller stops early ([`SensitivityPlan::stop`]). That widens
//! [`Tally::interval`].
//!
//! A kind with enough sites has a second tally, such as `lost-write-at-end`, for the last tenth of them.
//!
//! A run samples 20 to 400 mutations of each kind, as time allows. Two kinds do not count towards its minimum: those that
//! the isolation level allows, and `stale-read-amid-writes`, most of which are valid in another order. The last tenth
//! counts only if it is clearly worse. It is measured because old indeterminate operations explain later losses in a
//! bank, a counter or a queue.

pub mod ending;
mod rng;
mod sampling;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

use serde::{Deserialize, Serialize};

pub(crate) use rng::{one_of_each_stratum, random_stream};
pub(crate) use sampling::{Sampled, tallies};

use crate::anomaly::{self, Anomaly};

/// The suffix of fault kinds that occur while another write to the item is in progress. Most such wrong responses would be
/// correct in another order of the writes, so no test could detect them. These kinds are reported separately and do not
/// count against a run: the same faults show without contention, and contention is measured separately.
pub const AMID_WRITES: &str = "-amid-writes";

/// The suffix in the name of a tally that covers only the last tenth of a kind's sites: the run's [end](ending).
pub(crate) const AT_END: &str = "-at-end";

/// A fault kind: an acknowledged transfer had no effect.
pub(crate) const LOST_TRANSFER: &str = "lost-transfer";

/// A fault kind: a transfer was applied twice.
pub(crate) const REPEATED_TRANSFER: &str = "repeated-transfer";

/// A fault kind: a transaction committed although an item that it only checks had changed.
pub(crate) const CHECK_IGNORED: &str = "check-ignored";

/// A fault kind: one reader observes two writes in the opposite order from other readers.
pub(crate) const LONG_FORK: &str = "long-fork";

/// Whether this kind of fault counts towards the sensitivity that a run must reach: true unless its name ends in
/// `-amid-writes`.
#[must_use]
pub fn is_judged(kind: &str) -> bool {
    !kind.ends_with(AMID_WRITES)
}

/// The name of the anomaly that a fault of this kind causes, ignoring the suffixes `-amid-writes` and `-at-end`. By default
/// that is the kind's own name. If the anomaly is allowed, the kind need not be detected.
#[must_use]
pub fn shows_as(kind: &str) -> &str {
    match ending::without_end(kind.strip_suffix(AMID_WRITES).unwrap_or(kind)) {
        "write-lost" | LOST_TRANSFER => anomaly::LOST_WRITE,
        REPEATED_TRANSFER => anomaly::DOUBLE_APPLY,
        "delete-undone" => anomaly::RESURRECTED,
        "replica-behind" => anomaly::DIVERGED,
        "sibling-dropped" => anomaly::SIBLING_LOST,
        "half-transfer" => anomaly::TORN_READ,
        "two-holders" => anomaly::NONLINEARIZABLE,
        CHECK_IGNORED | LONG_FORK => anomaly::NONSERIALIZABLE,
        own => own,
    }
}

/// The minimum number of faults tried per kind, if the history has that many sites.
pub const LEAST: u64 = 20;

/// The settings and work limits of a sensitivity measurement.
#[derive(Debug, Clone, Copy)]
pub struct SensitivityPlan<'s> {
    /// The seed of all random choices.
    pub seed: u64,
    /// The number of faults to try per kind, if the history has that many sites.
    pub injections: u64,
    /// The most operations to recheck, summed over all copies. Fewer faults are tried to stay within it.
    pub operations: u64,
    /// Allowed anomalies that this check found. The observations that they exclude are not measured.
    pub found: &'s [Anomaly],
    /// Once true, no more faults are tried beyond [`LEAST`] of each kind.
    pub stop: Option<&'s AtomicBool>,
}

impl SensitivityPlan<'_> {
    /// The default plan: 400 faults of each kind, for a margin of error of about 5 %.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { seed, injections: 400, operations: 50_000_000, found: &[], stop: None }
    }
}

/// The z-score of a two-sided 95 % confidence interval.
const Z: f64 = 1.959_964;

/// The sensitivity of one check: how many mutations of the history it detected, by kind of mutation. A mutation is one simulated
/// defect, such as a lost write. A kind is absent if the history has no place to apply it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Sensitivity {
    /// The counts for each kind of mutation, by its name.
    pub kinds: BTreeMap<String, Tally>,
}

/// How many mutations of one kind were tried, and how many of them the check detected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Tally {
    /// The number of places in the history where such a mutation could be applied.
    pub places: u64,
    /// The number of mutations that were tried, each in its own copy of the history.
    pub injected: u64,
    /// The number of tried mutations that the check detected.
    pub refuted: u64,
    /// The number of undetected mutations, by reason, such as `no-later-read` or `concurrent`.
    pub rest: BTreeMap<String, u64>,
}

impl Tally {
    /// The fraction of injected faults that were detected, from 0 to 1.
    #[must_use]
    pub fn share(&self) -> f64 {
        self.refuted as f64 / self.injected.max(1) as f64
    }

    /// The 95 % confidence interval, `[low, high]`, of the fraction of faults that would be detected over all sites: Wilson's
    /// score interval (Wilson 1927). It is a single point if every site was tried, and `[0, 1]` if none was.
    #[must_use]
    pub fn interval(&self) -> [f64; 2] {
        let is_complete = self.injected > 0 && self.injected >= self.places;
        if is_complete { [self.share(); 2] } else { self.wilson_interval() }
    }

    /// Wilson's interval, even if every site was tried. This treats the sites as a sample of those that such a run
    /// could have had.
    fn wilson_interval(&self) -> [f64; 2] {
        if self.injected == 0 {
            return [0.0, 1.0];
        }
        let (n, share) = (self.injected as f64, self.share());
        let z2 = Z * Z;
        let middle = (share + z2 / (2.0 * n)) / (1.0 + z2 / n);
        let half = Z / (1.0 + z2 / n) * (share * (1.0 - share) / n + z2 / (4.0 * n * n)).sqrt();
        [(middle - half).max(0.0), (middle + half).min(1.0)]
    }

    /// The most common reason why a fault was not detected; on a tie, the first by name. `None` if all faults were detected, or
    /// if the reason's name is unknown.
    #[must_use]
    pub fn main_reason(&self) -> Option<&'static Reason> {
        let most = self.rest.iter().max_by_key(|&(name, &count)| (count, std::cmp::Reverse(name)))?;
        reason(most.0)
    }

    /// Counts one fault as detected, or as undetected for a reason.
    pub(crate) fn count(&mut self, outcome: Result<(), &'static Reason>) {
        self.injected += 1;
        match outcome {
            Ok(()) => self.refuted += 1,
            Err(reason) => *self.rest.entry(reason.name.to_owned()).or_default() += 1,
        }
    }
}

/// Why a fault was not detected.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Reason {
    /// Its name in `results.json`.
    pub name: &'static str,
    /// What it means, in one clause.
    pub about: &'static str,
    /// What to change in the test.
    pub advice: &'static str,
}

/// A fault went undetected because the item was never observed again.
pub(crate) static NO_LATER_READ: Reason = Reason {
    name: "no-later-read",
    about: "the item was never observed again",
    advice: "read more, or use fewer keys, so that items are observed again",
};

/// A fault went undetected because the next write overwrote the item without observing it.
pub(crate) static NEXT_WRITE_IS_BLIND: Reason = Reason {
    name: "next-write-is-blind",
    about: "the next write was unconditional and returned no old image",
    advice: "use conditional writes or writes that return old images, or read more between writes",
};

/// A fault went undetected because indeterminate operations explain the mutated history.
pub(crate) static INDETERMINATE: Reason = Reason {
    name: "indeterminate",
    about: "an indeterminate operation explains it, or would have been the one to observe it",
    advice: "reduce indeterminate operations: shorter or fewer faults, or a longer --timeout",
};

/// A fault went undetected because overlapping operations could have taken effect in another order.
pub(crate) static CONCURRENT: Reason = Reason {
    name: "concurrent",
    about: "concurrent operations could have been applied in another order",
    advice: "reduce contention: more keys, or a lower --concurrency",
};

/// A fault went undetected because the responses fit both the correct and the mutated state.
pub(crate) static INDISTINGUISHABLE: Reason = Reason {
    name: "indistinguishable",
    about: "the responses fit both the correct and the mutated state",
    advice: "use a server that returns old images, or read more",
};

/// A fault went undetected because the check could not decide the mutated history within its budget.
pub(crate) static UNDECIDED: Reason = Reason {
    name: "undecided",
    about: "the check could not decide the mutated history",
    advice: "use fewer operations per key (--ops-per-key), or a server that returns old images",
};

/// A fault went undetected because eventual consistency permits the mutated response.
pub(crate) static EXCUSED: Reason = Reason {
    name: "excused",
    about: "the missing write was unacknowledged, superseded, or unknown to every reader",
    advice: "use fewer keys, or let each client revisit its keys more often",
};

/// All the reasons why a fault may go undetected.
#[must_use]
pub fn reasons() -> [&'static Reason; 7] {
    [
        &NO_LATER_READ,
        &NEXT_WRITE_IS_BLIND,
        &INDETERMINATE,
        &CONCURRENT,
        &INDISTINGUISHABLE,
        &UNDECIDED,
        &EXCUSED,
    ]
}

/// Looks up a reason by its name in `results.json`.
#[must_use]
pub fn reason(name: &str) -> Option<&'static Reason> {
    reasons().into_iter().find(|reason| reason.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tally_adds_up_and_names_its_main_reason() {
        let mut tally = Tally::default();
        assert_eq!(tally.main_reason(), None);
        for outcome in [Ok(()), Err(&CONCURRENT), Err(&NO_LATER_READ), Err(&CONCURRENT), Ok(())] {
            tally.count(outcome);
        }
        assert_eq!((tally.injected, tally.refuted), (5, 2));
        assert!((tally.share() - 0.4).abs() < 1e-9);
        assert_eq!(tally.main_reason(), Some(&CONCURRENT));
        let json = serde_json::to_value(&tally).unwrap();
        assert_eq!(json["rest"], serde_json::json!({"concurrent": 2, "no-later-read": 1}));
    }

    #[test]
    fn the_interval_is_wilsons_and_exact_where_every_site_was_tried() {
        let tally = |sites, injected, refuted| Tally { places: sites, injected, refuted, ..Tally::default() };
        for (n, found) in [(400, 300), (20, 20), (20, 0), (33, 1)] {
            let measured = tally(9_000, n, found);
            let share = measured.share();
            // Each end is the p from which what was seen is just as far away as 95 % allow.
            let off = |p: f64| (share - p).powi(2) - Z * Z * p * (1.0 - p) / n as f64;
            let [low, high] = measured.interval();
            assert!(off(low).abs() < 1e-9 && off(high).abs() < 1e-9, "{found} of {n}: {low} to {high}");
            assert!((0.0..=share).contains(&low) && (share..=1.0).contains(&high) && low < high);
        }
        assert_eq!(tally(20, 20, 10).interval(), [0.5, 0.5]);
        assert_eq!(tally(20, 0, 0).interval(), [0.0, 1.0], "nothing is known");
    }

    #[test]
    fn reasons_have_different_names() {
        let names: std::collections::BTreeSet<_> = reasons().map(|reason| reason.name).into();
        assert_eq!(names.len(), reasons().len());
        assert!(names.iter().all(|name| reason(name).is_some()));
    }
}
