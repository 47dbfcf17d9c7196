//! One descriptor for each check: where its rule comes from, which operations it uses, and what a pass leaves open.
//!
//! A check's *blind spots* are what it could not have detected in a history that passed. A check is *per key* if its findings on
//! some keys hold whatever the other keys show, so that a long history can be checked in batches.
//!
//! Stored results know a check only by its name, so descriptors are found by name. The checks that the harness makes of a
//! run are listed too.

use super::roles::{self, Role};
use super::summary::{self, Pass};
use crate::history::{History, Operation};
use crate::model::descriptor::{Access, Descriptor as Model};
use crate::model::descriptor_of;
use crate::verdict::interim::Interim;
use crate::verdict::stats::{Stat, Stats};
use crate::verdict::{Budget, Check};

pub(super) struct Descriptor {
    name: &'static str,
    source: RuleSource,
    /// What an operation is to the check.
    pub(super) role: fn(&Operation<'_>, Access) -> Role,
    /// Why a pass is vacuous although the history has responses; `None` if the check could have failed.
    pub(super) why_unchecked: fn(&Pass<'_, '_>) -> Option<&'static str>,
    /// What it could not see, as sentences.
    pub(super) blind_spots: fn(&Pass<'_, '_>) -> Vec<String>,
    /// Whether the check's findings on a group of connected keys hold whatever the other keys show. If so, a history
    /// can be checked in batches of keys.
    is_per_key: fn(&dyn Check, &Model) -> bool,
    on_prefix: OnPrefix,
    /// Whether it lists the findings of every key, and not only the first few of each name.
    lists_every_key: bool,
}

/// When a violation that a check finds in a prefix of a history is also a violation of the whole history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnPrefix {
    /// Always.
    Sound,
    /// If the consistency model includes real-time order.
    InRealTime,
    /// If the consistency model includes real-time order, or every value that was read has its write in the prefix.
    WithoutPhantoms,
    /// If the prefix is extended by the later writes of the values that were read in it.
    WithLaterWrites,
    /// If the prefix ends before the final reads. Only responses that are marked as final need the end.
    BeforeFinalReads,
    /// As `BeforeFinalReads`, and only if no fault moves a clock, since such a fault is recorded only after its
    /// injection.
    WithSteadyClocks,
    /// On the keys whose final reads a checkpoint has made.
    AtCheckpoint,
    /// Never: the check needs the end of the history.
    Unsound,
}

/// Whether `check` is per key for the named data model, so that it can run on batches of keys. Never true for an API model.
pub(crate) fn is_per_key(check: &dyn Check, model: &str) -> bool {
    let model = descriptor_of(model);
    !model.kind.is_api() && (find(check.name()).is_per_key)(check, model)
}

pub(crate) fn on_prefix(check: &str) -> OnPrefix {
    find(check).on_prefix
}

pub(crate) fn lists_every_key(check: &str) -> bool {
    find(check).lists_every_key
}

/// Whether the check `availability` has no floor (`--min-availability`). Only then is it per key: a floor applies to
/// the requests of all keys together, while without one they are only counted.
fn has_no_floor(availability: &dyn Check, _: &Model) -> bool {
    !availability.check(&History::default(), &Budget::default(), &Interim::default()).stats.has(Stat::FLOOR)
}

/// What forbids the findings of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleSource {
    /// The consistency model that was chosen.
    Promise,
    /// Every consistency model.
    EveryPromise,
    /// A documented guarantee, which this sentence states.
    Documentation(&'static str),
    /// An option or a requirement on every system, which this sentence states. It is part of no consistency model.
    Requirement(&'static str),
}

impl RuleSource {
    /// What forbids the findings of the check with this name. For an unknown name, it is the chosen consistency model.
    #[must_use]
    pub fn of(check: &str) -> Self {
        find(check).source
    }
}

/// The descriptor of the check with this name. An unknown name, such as that of a user's own check, gives `ORDINARY`.
pub(super) fn find(check: &str) -> &'static Descriptor {
    CHECKS.iter().find(|known| known.name == check).unwrap_or(&ORDINARY)
}

/// The default descriptor: a check of the consistency model that uses every response except those of index operations, and
/// needs the whole history.
const ORDINARY: Descriptor = Descriptor {
    name: "",
    source: RuleSource::Promise,
    role: roles::data,
    why_unchecked: |_| None,
    blind_spots: |_| Vec::new(),
    is_per_key: |_, _| false,
    on_prefix: OnPrefix::Unsound,
    lists_every_key: false,
};

const PER_KEY: Descriptor = Descriptor { is_per_key: |_, _| true, ..ORDINARY };

const OF_FINAL_STATE: Descriptor = Descriptor { on_prefix: OnPrefix::AtCheckpoint, ..PER_KEY };

static CHECKS: &[Descriptor] = &[
    Descriptor {
        name: "api",
        source: RuleSource::Documentation(
            "DynamoDB's documentation forbids it: with one client, it determines each response.",
        ),
        on_prefix: OnPrefix::Sound,
        ..ORDINARY
    },
    Descriptor {
        name: "availability",
        source: RuleSource::Requirement(
            "--min-availability forbids it: the consistency model itself sets no minimum.",
        ),
        role: roles::availability,
        why_unchecked: summary::no_floor,
        is_per_key: has_no_floor,
        ..ORDINARY
    },
    Descriptor {
        name: "bank",
        role: roles::of_clients,
        blind_spots: summary::no_snapshots,
        on_prefix: OnPrefix::Sound,
        ..PER_KEY
    },
    Descriptor { name: "bounds", on_prefix: OnPrefix::Sound, ..PER_KEY },
    Descriptor { name: "causal", role: roles::of_clients, on_prefix: OnPrefix::WithLaterWrites, ..ORDINARY },
    Descriptor {
        name: "convergence",
        why_unchecked: summary::no_writes,
        blind_spots: summary::unseen_state,
        ..OF_FINAL_STATE
    },
    Descriptor {
        name: "crashes",
        source: RuleSource::Requirement(
            "Under every consistency model, a node must not crash and must be able to restart from its own data.",
        ),
        ..ORDINARY
    },
    Descriptor {
        name: "durability",
        source: RuleSource::Requirement(
            "Under every consistency model, a run's final reads must show each acknowledged write that nothing replaced.",
        ),
        ..PER_KEY
    },
    Descriptor { name: "final-sum", ..PER_KEY },
    Descriptor {
        name: "global-table",
        role: roles::with_failed_writes,
        on_prefix: OnPrefix::BeforeFinalReads,
        ..PER_KEY
    },
    Descriptor {
        name: "goodput",
        source: RuleSource::Requirement(
            "Under every consistency model, goodput must return within --recovery after a surge.",
        ),
        ..ORDINARY
    },
    Descriptor {
        name: "indexes",
        source: RuleSource::Documentation(
            "DynamoDB's Developer Guide forbids it: a strong read of a local index is current, and a global index converges.",
        ),
        role: roles::indexes,
        on_prefix: OnPrefix::BeforeFinalReads,
        ..ORDINARY
    },
    Descriptor {
        name: "isolation",
        role: roles::isolation,
        why_unchecked: summary::no_transactional_reads,
        on_prefix: OnPrefix::WithoutPhantoms,
        ..PER_KEY
    },
    Descriptor { name: "leases", on_prefix: OnPrefix::WithSteadyClocks, ..ORDINARY },
    Descriptor {
        name: "linearizable",
        role: roles::linearizable,
        why_unchecked: summary::nothing_to_order,
        blind_spots: summary::indeterminate_drain,
        lists_every_key: true,
        on_prefix: OnPrefix::Sound,
        ..PER_KEY
    },
    Descriptor { name: "log", role: roles::log, on_prefix: OnPrefix::BeforeFinalReads, ..PER_KEY },
    Descriptor { name: "lww", why_unchecked: summary::no_timestamps, ..OF_FINAL_STATE },
    Descriptor {
        name: "objectives",
        source: RuleSource::Requirement(
            "--slo forbids it: the consistency model itself says nothing about performance.",
        ),
        ..ORDINARY
    },
    Descriptor {
        name: "pagination",
        source: RuleSource::Documentation(
            "DynamoDB's API Reference forbids it: pages hold each matching item once, in order, within Limit.",
        ),
        role: roles::pagination,
        on_prefix: OnPrefix::Sound,
        ..PER_KEY
    },
    Descriptor {
        name: "placement",
        source: RuleSource::Requirement(
            "After healing, every partition must be fully replicated on members, in different zones.",
        ),
        ..ORDINARY
    },
    Descriptor {
        name: "provenance",
        source: RuleSource::EveryPromise,
        role: roles::with_failed_writes,
        why_unchecked: summary::no_values,
        on_prefix: OnPrefix::Sound,
        ..PER_KEY
    },
    Descriptor {
        name: "recovery",
        source: RuleSource::Requirement(
            "Under every consistency model, the system must serve requests again within --recovery after all \
         faults are healed.",
        ),
        ..ORDINARY
    },
    Descriptor {
        name: "responses",
        source: RuleSource::Documentation(
            "DynamoDB's API Reference forbids it: it documents what each field of a response holds.",
        ),
        role: roles::api_calls,
        on_prefix: OnPrefix::Sound,
        ..PER_KEY
    },
    Descriptor {
        name: "restore",
        source: RuleSource::Documentation(
            "The restore's guarantees forbid it: items are as they were at the requested time, within --restore-tolerance, \
         indexes match them, and transactions are whole if the store declares so.",
        ),
        role: roles::restore,
        on_prefix: OnPrefix::BeforeFinalReads,
        ..ORDINARY
    },
    Descriptor {
        name: "result-types",
        source: RuleSource::EveryPromise,
        on_prefix: OnPrefix::Sound,
        ..PER_KEY
    },
    Descriptor { name: "resurrection", why_unchecked: summary::no_deletes, ..OF_FINAL_STATE },
    Descriptor { name: "sequential", role: roles::strong, on_prefix: OnPrefix::WithLaterWrites, ..ORDINARY },
    Descriptor {
        name: "sessions",
        role: roles::of_clients,
        on_prefix: OnPrefix::WithLaterWrites,
        ..ORDINARY
    },
    Descriptor {
        name: "set-full",
        role: roles::with_failed_writes,
        blind_spots: summary::removed_elements,
        ..OF_FINAL_STATE
    },
    Descriptor { name: "siblings", why_unchecked: summary::no_vectors, ..OF_FINAL_STATE },
    Descriptor {
        name: "staleness",
        source: RuleSource::Requirement(
            "--max-staleness forbids it: the consistency model itself sets no bound.",
        ),
        role: roles::staleness,
        why_unchecked: summary::no_bound,
        on_prefix: OnPrefix::Sound,
        ..PER_KEY
    },
    Descriptor {
        name: "stream",
        source: RuleSource::Documentation(
            "DynamoDB's Developer Guide forbids it: each change appears in the stream exactly once, in order per item.",
        ),
        role: roles::stream,
        on_prefix: OnPrefix::BeforeFinalReads,
        ..ORDINARY
    },
    Descriptor {
        name: "transfers",
        role: roles::strong,
        why_unchecked: summary::no_balances,
        blind_spots: summary::unseen_transfers,
        on_prefix: OnPrefix::InRealTime,
        ..PER_KEY
    },
    Descriptor {
        name: "ttl",
        source: RuleSource::Documentation(
            "DynamoDB's Developer Guide forbids it: an item expires by the time that was last written to it.",
        ),
        role: roles::api_calls,
        on_prefix: OnPrefix::Sound,
        ..PER_KEY
    },
    Descriptor { name: "unique-ids", on_prefix: OnPrefix::Sound, ..ORDINARY },
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::MODELS;
    use crate::promise::checks_for;

    #[test]
    fn every_check_of_every_model_has_a_descriptor() {
        for model in MODELS {
            for promise in model.promises {
                for check in checks_for(model.name, promise).unwrap_or_default() {
                    assert_eq!(find(check.name()).name, check.name());
                }
            }
        }
    }
}
