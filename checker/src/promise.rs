//! Promises (consistency models), and the checks that each implies for a data model.
//!
//! A model specifies an object's sequential behaviour. A promise specifies what is guaranteed under concurrency and faults.
//! [`checks_for`] maps the pair to checks. An unsupported pair is an error that lists the supported promises; it is never
//! silently skipped.

use std::time::Duration;

use serde::Serialize;

use crate::convergence::availability::{Availability, Floor};
use crate::convergence::causal::Causal;
use crate::convergence::lww::Lww;
use crate::convergence::replicas::Convergence;
use crate::convergence::resurrection::Resurrection;
use crate::convergence::sessions::SessionGuarantees;
use crate::convergence::set_full::SetFull;
use crate::convergence::siblings::Siblings;
use crate::convergence::staleness::Staleness;
use crate::convergence::write_order::settled::Deployment;
use crate::dynamodb::indexes::WithIndexEntries;
use crate::history::{History, Rules};
use crate::linearizability::HistoryError;
use crate::model::descriptor::{self, Descriptor, Replicated};
use crate::model::{built_in, descriptor_of};
use crate::provenance::{ObjectKind, Provenance};
use crate::transactions::{self, Within};
use crate::verdict::Check;

/// The name and description of one promise, as `growler list promises` shows them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Info {
    /// Its name after `--promise`.
    pub name: &'static str,
    /// What it promises, in one sentence.
    pub about: &'static str,
    /// Whether this version can check it, for at least one model.
    pub checked: bool,
}

const fn promise(name: &'static str, about: &'static str) -> Info {
    Info { name, about, checked: true }
}

/// Every promise that can be named.
#[must_use]
pub fn catalogue() -> &'static [Info] {
    CATALOGUE
}

const CATALOGUE: &[Info] = &[
    promise("linearizable", "each operation takes effect atomically between invocation and response"),
    promise(
        "sequential",
        "all operations on all keys take effect in one order that respects each process's order",
    ),
    promise(
        "dynamodb-region",
        "DynamoDB's single-region guarantees: each item is linearizable for writes and strongly \
         consistent reads, transactions are serializable, and eventually consistent reads return only \
         values that were written",
    ),
    promise(
        "dynamodb-exact",
        "`dynamodb-region`, and the server accepts and rejects the same requests as DynamoDB, with the same error types",
    ),
    promise(
        "dynamodb-global",
        "DynamoDB's eventually consistent global tables: regions converge, the last writer wins, and a write \
         supersedes what its region had before",
    ),
    promise("read-uncommitted", "no cycles of write-write dependencies (G0)"),
    promise("strong-session-read-uncommitted", "read uncommitted in each client's session order"),
    promise("strong-read-uncommitted", "read uncommitted in real-time order"),
    promise(
        "read-committed",
        "transactions read only committed data; there are no cycles of write-write and write-read \
         dependencies (G1)",
    ),
    promise("strong-session-read-committed", "read committed in each client's session order"),
    promise("strong-read-committed", "read committed in real-time order"),
    promise("read-atomic", "read committed, and transactions become visible atomically"),
    promise(
        "snapshot-isolation",
        "each transaction reads from one snapshot; concurrent transactions never write the same object",
    ),
    promise(
        "strong-session-snapshot-isolation",
        "snapshot isolation in each client's session order: a snapshot includes the client's earlier \
         transactions",
    ),
    promise(
        "strong-snapshot-isolation",
        "snapshot isolation in real-time order: a snapshot includes every transaction committed before it",
    ),
    promise("serializable", "transactions appear to execute one at a time"),
    promise("strong-session-serializable", "serializable in each client's session order"),
    promise("strict-serializable", "serializable in real-time order"),
    promise("conservation", "every transactional read returns the same total balance"),
    promise(
        "bounded",
        "Jepsen's counter check: a read includes every increment acknowledged before it, and none invoked after it",
    ),
    promise(
        "eventual",
        "replicas converge once faults are healed and writes stop; no acknowledged write is missing \
         unless it was superseded",
    ),
    promise(
        "sessions",
        "eventual consistency with the four session guarantees: read your writes, monotonic reads, \
         monotonic writes, writes follow reads",
    ),
    promise("causal", "session guarantees, and no effect is visible before its causes"),
    promise(
        "append-only",
        "a log keeps each record at one offset, in real-time order; polls may lag, but skip nothing",
    ),
];

/// The catalogue's entry of this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Info> {
    CATALOGUE.iter().find(|promise| promise.name == name)
}

/// Each isolation level, and Elle's names that mean the same for histories without predicate reads.
const ALIASES: &[(&str, &[&str])] = &[
    ("read-uncommitted", &["PL-1"]),
    ("strong-session-read-uncommitted", &["strong-session-PL-1"]),
    ("strong-read-uncommitted", &["strong-PL-1"]),
    ("read-committed", &["PL-2"]),
    ("strong-session-read-committed", &["strong-session-PL-2"]),
    ("strong-read-committed", &["strong-PL-2"]),
    ("causal", &["causal-cerone"]),
    ("snapshot-isolation", &["PL-SI"]),
    (
        "serializable",
        &["PL-3", "conflict-serializable", "view-serializable", "1SR", "repeatable-read", "PL-2.99"],
    ),
    ("strong-session-serializable", &["session-serializable"]),
    ("strict-serializable", &["PL-SS", "strong-serializable", "strict-1SR"]),
];

/// Elle's levels that growler does not decide. Each row has the nearest weaker level that it does decide, the nearest
/// stronger one, and the names of the levels between them.
const BETWEEN: &[(&str, &str, &[&str])] = &[
    ("read-committed", "read-atomic", &["monotonic-atomic-view"]),
    (
        "read-committed",
        "snapshot-isolation",
        &["cursor-stability", "PL-CS", "monotonic-view", "PL-2L", "monotonic-snapshot-read", "PL-MSR"],
    ),
    (
        "read-atomic",
        "snapshot-isolation",
        &[
            "consistent-view",
            "PL-2+",
            "forward-consistent-view",
            "PL-FCV",
            "update-atomic",
            "parallel-snapshot-isolation",
            "prefix",
        ],
    ),
    ("read-atomic", "serializable", &["update-serializable", "PL-3U"]),
];

/// Growler's name for a promise that may be written as in Elle, in any letter case. A leading `:` is removed; otherwise, other
/// names are returned unchanged, even unknown ones.
///
/// # Errors
///
/// For a level of Elle's that growler does not decide, a message that names the nearest ones.
pub fn canonical(name: &str) -> Result<String, String> {
    let name = name.strip_prefix(':').unwrap_or(name);
    let is_among = |names: &[&str]| names.iter().any(|alias| alias.eq_ignore_ascii_case(name));
    if let Some((weaker, stronger, _)) = BETWEEN.iter().find(|(.., names)| is_among(names)) {
        return Err(format!(
            "growler does not decide this level; it is violated if `{weaker}` fails, and holds if `{stronger}` passes"
        ));
    }
    Ok(ALIASES.iter().find(|(_, names)| is_among(names)).map_or(name, |(level, _)| level).to_owned())
}

/// Why there are no checks for a model and a promise.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PromiseError {
    /// No such model.
    #[error("unknown data model `{model}`; see `growler list models`")]
    UnknownModel {
        /// The given name.
        model: String,
    },
    /// No such promise.
    #[error("unknown consistency model `{promise}`; see `growler list promises`")]
    UnknownPromise {
        /// The given name.
        promise: String,
    },
    /// Both exist, but this version has no check for the two.
    #[error("`{model}` cannot be checked against `{promise}`; it can be checked against {checkable}")]
    NotChecked {
        /// The model.
        model: String,
        /// The promise.
        promise: String,
        /// The promises that the model can be checked against.
        checkable: String,
    },
}

/// The checks of a model against a promise, under [`Rules::default`]. Use [`checks_on_terms`] if more is known of the
/// store. In particular, these checks may report the writes that a last-writer-wins store discards as violations.
///
/// A bank's accounts and total are inferred from the history (see
/// [`Bank::from_history`](crate::invariants::bank::Bank::from_history)). Use `Bank::new` if they are known.
///
/// # Errors
///
/// A [`PromiseError`] that names what can be checked.
pub fn checks_for(model: &str, promise: &str) -> Result<Vec<Box<dyn Check>>, PromiseError> {
    checks_on_terms(model, promise, &Terms::default())
}

/// Whether the model of this name accepts `--max-staleness`. Sets, logs, locks with leases, unique ids, global tables and
/// restores do not: they have no reads, or their own measure of lag. True for an unknown model, which [`checks_on_terms`]
/// rejects.
#[must_use]
pub fn can_be_stale(model: &str) -> bool {
    descriptor::instead_of_staleness(model).is_none()
}

/// Known properties of a store, and requirements beyond its promise.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Terms {
    /// How its versions are ordered.
    pub rules: Rules,
    /// The limit on a read's staleness (`--max-staleness`). If none, no limit is enforced.
    pub max_staleness: Option<Duration>,
    /// The fraction of requests that each side of a partition must serve (`--min-availability`). 0 only measures it.
    pub floor: Option<Floor>,
    /// Where its nodes run, and how clients reach them.
    pub deployment: Deployment,
}

/// The promises under which reads may be stale, so that their staleness is measured.
pub const EVENTUAL: &[&str] = &["eventual", "sessions", "causal"];

/// Whether a promise includes convergence or real-time order. Without either, even the last read may show any old state.
#[must_use]
pub fn constrains_final_state(model: &str, promise: &str) -> bool {
    let is_replicated = descriptor_of(model).replicated.is_some();
    match transactions::find(promise) {
        Some(level) if !is_replicated => matches!(level.within, Within::Items | Within::RealTime),
        _ => !matches!(promise, "sequential" | "conservation"),
    }
}

/// Whether a promise requires every read to show the writes that were acknowledged before it.
pub(crate) fn requires_current_reads(model: &str, promise: &str) -> bool {
    constrains_final_state(model, promise) && !reads_may_lag(promise)
}

/// Whether the promise lets one node lag behind the others: `eventual`, `sessions`, `causal` and `append-only` do.
pub(crate) fn reads_may_lag(promise: &str) -> bool {
    matches!(promise, "eventual" | "sessions" | "causal" | "append-only")
}

/// The checks of the built-in `model` against `promise`, given the store's properties and the extra requirements in `terms`.
/// Besides the model's own checks, they include those of provenance, staleness and availability where these apply.
///
/// # Errors
///
/// A [`PromiseError`] that names what can be checked.
pub fn checks_on_terms(
    model: &str,
    promise: &str,
    terms: &Terms,
) -> Result<Vec<Box<dyn Check>>, PromiseError> {
    let model = built_in(model).ok_or_else(|| PromiseError::UnknownModel { model: model.to_owned() })?;
    if find(promise).is_none() {
        return Err(PromiseError::UnknownPromise { promise: promise.to_owned() });
    }
    if !model.promises.contains(&promise) {
        let checkable: Vec<_> = model.promises.iter().map(|promise| format!("`{promise}`")).collect();
        return Err(PromiseError::NotChecked {
            model: model.name.to_owned(),
            promise: promise.to_owned(),
            checkable: checkable.join(", "),
        });
    }
    if model.replicated.is_some() && EVENTUAL.contains(&promise) {
        return Ok(weak_checks(model, promise, terms));
    }
    let mut checks = (model.checks)(promise);
    // A bank's own checks already include `provenance`, which needs the opening balances there.
    if model.provenance != Some(ObjectKind::Bank) {
        checks.extend(provenance(model));
    }
    if terms.max_staleness.is_some() && model.staleness == descriptor::Staleness::Checked {
        checks.push(Box::new(WithIndexEntries(Staleness::new(terms.rules, terms.max_staleness))));
    }
    if terms.floor.is_some_and(|floor| floor.share > 0.0) {
        checks.push(Box::new(Availability { floor: terms.floor }));
    }
    Ok(checks)
}

/// The check for observed values that no write explains, which is part of every promise. `None` if the model has none.
fn provenance(model: &Descriptor) -> Option<Box<dyn Check>> {
    model.provenance.map(|kind| Box::new(Provenance::new(kind)) as Box<dyn Check>)
}

/// The checks of a replicated `model` under `promise`, which is `eventual`, `sessions` or `causal`. Each includes the checks of
/// the one before. Availability is always measured, and so is staleness where it is defined.
fn weak_checks(model: &Descriptor, promise: &str, terms: &Terms) -> Vec<Box<dyn Check>> {
    let rules = terms.rules;
    let is_set = model.replicated == Some(Replicated::Set);
    let has_sessions = promise != "eventual";
    let mut checks: Vec<Box<dyn Check>> = vec![
        Box::new(
            Convergence::new(rules)
                .with_peers(is_set)
                .with_sessions(has_sessions)
                .with_deployment(terms.deployment),
        ),
        Box::new(
            Resurrection::new(rules)
                .of_sets(is_set)
                .with_sessions(has_sessions)
                .with_deployment(terms.deployment),
        ),
    ];
    checks.extend(provenance(model));
    if is_set {
        checks.push(Box::new(SetFull::eventual()));
    }
    if rules.lww {
        checks.push(Box::new(Lww::default()));
    } else {
        checks.push(Box::new(Siblings::default().of_carts(model.replicated == Some(Replicated::Cart))));
    }
    if has_sessions {
        checks.push(Box::new(SessionGuarantees::new(rules)));
    }
    if promise == "causal" {
        checks.push(Box::new(Causal::new(rules)));
    }
    if model.staleness == descriptor::Staleness::Checked {
        checks.push(Box::new(Staleness::new(rules, terms.max_staleness)));
    }
    checks.push(Box::new(Availability { floor: terms.floor }));
    checks
}

/// The default promise for a recorded history: the strongest that a DynamoDB-like store makes for this model. Any other
/// model gets `linearizable`, the only promise that a custom model can be checked against.
#[must_use]
pub fn default_promise(model: &str) -> &'static str {
    descriptor_of(model).default_promise
}

/// Validates that a history fits this model. A check returns *unknown* for one that does not. Call this after such a result
/// to report the mistake in the input file; after any other result it is unnecessary. A custom model is not validated here:
/// use [`Modelled::validate`](crate::linearizability::modelled::Modelled::validate).
///
/// # Errors
///
/// What is wrong, and at which event.
pub fn validate(model: &str, history: &History<'_>) -> Result<(), HistoryError> {
    (descriptor_of(model).validate)(history)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::MODELS;

    #[test]
    fn every_pair_has_a_check_and_is_marked_as_checked() {
        for Descriptor { name: model, promises, default_promise: default, .. } in MODELS {
            for promise in *promises {
                let checks = checks_for(model, promise).unwrap();
                // These checks cover provenance themselves, or their models have no written values.
                let complete =
                    ["isolation", "stream", "global-table", "restore", "log", "leases", "unique-ids"];
                let traces =
                    |check: &dyn Check| check.name() == "provenance" || complete.contains(&check.name());
                if ["api", "api-concurrent"].contains(model) {
                    // The reference model computes each value, so none can come from nowhere.
                    assert_eq!(checks.len(), 1, "{model} as {promise}");
                } else {
                    assert!(checks.iter().any(|check| traces(&**check)), "{model} as {promise}");
                    assert!(checks.len() > 1 || complete.contains(&checks[0].name()), "{model} as {promise}");
                }
                assert!(find(promise).is_some_and(|promise| promise.checked));
            }
            let is_checked = crate::model::find(model).unwrap().checked;
            assert_eq!(promises.contains(default), is_checked, "{model} as {default}");
        }
        let names: std::collections::BTreeSet<_> = MODELS.iter().map(|model| model.name).collect();
        assert_eq!(names.len(), MODELS.len());
        for promise in CATALOGUE.iter().filter(|promise| promise.checked) {
            assert!(MODELS.iter().any(|model| model.promises.contains(&promise.name)));
        }
    }

    #[test]
    fn weaker_promises_are_part_of_the_stronger_ones() {
        let names = |model, promise, lww| {
            let terms = Terms { rules: Rules { lww, ..Rules::default() }, ..Terms::default() };
            let checks = checks_on_terms(model, promise, &terms).unwrap();
            checks.iter().map(|check| check.name()).collect::<Vec<_>>()
        };
        let with = |judged: &[&'static str]| [judged, &["staleness", "availability"]].concat();
        assert_eq!(
            names("register", "eventual", false),
            with(&["convergence", "resurrection", "provenance", "siblings"])
        );
        assert_eq!(
            names("set", "eventual", false),
            ["convergence", "resurrection", "provenance", "set-full", "siblings", "availability"]
        );
        assert_eq!(
            names("cart", "sessions", true),
            with(&["convergence", "resurrection", "provenance", "lww", "sessions"])
        );
        for model in ["register", "cas-register", "set", "cart"] {
            for lww in [false, true] {
                let of = |promise| names(model, promise, lww);
                let measured = |name: &&str| ["staleness", "availability"].contains(name);
                let judged =
                    |promise| -> Vec<_> { of(promise).into_iter().filter(|name| !measured(name)).collect() };
                assert_eq!([judged("eventual"), vec!["sessions"]].concat(), judged("sessions"));
                assert_eq!([judged("sessions"), vec!["causal"]].concat(), judged("causal"));
                assert_eq!(of("causal").contains(&"staleness"), can_be_stale(model));
            }
        }
    }

    #[test]
    fn who_asks_for_availability_gets_it_judged_under_every_promise() {
        let floor = Floor { share: 0.9, after: Duration::ZERO, nodes: 1, writes_only: true };
        let names = |share| {
            let terms = Terms { floor: Some(Floor { share, ..floor }), ..Terms::default() };
            let checks = checks_on_terms("register", "linearizable", &terms).unwrap();
            checks.iter().map(|check| check.name()).collect::<Vec<_>>()
        };
        assert_eq!(names(0.9), ["linearizable", "provenance", "availability"]);
        assert_eq!(names(0.0), ["linearizable", "provenance"]);
    }

    #[test]
    fn what_cannot_be_checked_is_an_error_that_helps() {
        let error = |model, promise| checks_for(model, promise).err().map(|error| error.to_string());
        let message = error("bank", "causal").unwrap();
        assert!(message.contains("`bank`") && message.contains("`conservation`"), "{message}");
        assert!(error("list-append", "linearizable").unwrap().contains("`strict-serializable`"));
        assert!(error("nothing", "linearizable").unwrap().contains("list models"));
        assert!(error("register", "nothing").unwrap().contains("list promises"));
    }

    #[test]
    fn elles_names_resolve_to_levels() {
        for (name, level) in [
            (":strong-serializable", "strict-serializable"),
            ("pl-2", "read-committed"),
            ("eventual", "eventual"),
        ] {
            assert_eq!(canonical(name).as_deref(), Ok(level));
        }
        assert!(canonical("monotonic-atomic-view").unwrap_err().contains("`read-atomic` passes"));
        let mut levels = ALIASES.iter().map(|row| row.0).chain(BETWEEN.iter().flat_map(|row| [row.0, row.1]));
        assert!(levels.all(|level| transactions::find(level).is_some()));
    }
}
