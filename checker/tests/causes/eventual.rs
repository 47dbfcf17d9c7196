//! Planted causes under eventual consistency, for registers, sets and carts.
//!
//! A simulated store applies each write at once, and its reads may lag. A cause changes what it stores or returns.

use growler_checker::finding::Finding;
use growler_checker::history::{Event, HistoryBuilder, Rules};
use growler_checker::{Evaluation, Options};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::causes::support::{assert_cause, assert_not_hidden, evaluated_with};

const STEPS: u64 = 12;
const PHANTOM: u64 = 999;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Store {
    /// A register without versions.
    Register,
    /// A register whose writes are all concurrent, and stay as siblings.
    Siblings,
    /// A register in which the highest timestamp wins.
    Lww,
    Set,
    Cart,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// An acknowledged write is not stored.
    Lost,
    /// A failed write is stored.
    FailedApplied,
    /// Something is stored that nobody wrote.
    Phantom,
    /// An element is stored twice.
    Duplicate,
    /// An acknowledged delete or remove is undone.
    Resurrected,
    /// One replica stops receiving writes.
    Diverged,
}

/// Each store with the causes that apply to it, and their names.
const CAUSES: [(Store, &[(Cause, &str)]); 5] = {
    use Cause::{Diverged, Duplicate, FailedApplied, Lost, Phantom, Resurrected};
    const DIVERGED: (Cause, &str) = (Diverged, "diverged");
    const ABORTED: (Cause, &str) = (FailedApplied, "aborted-read");
    const UNWRITTEN: (Cause, &str) = (Phantom, "phantom-value");
    const BACK: (Cause, &str) = (Resurrected, "resurrected");
    [
        (Store::Register, &[(Lost, "lost-write"), ABORTED, UNWRITTEN, BACK, DIVERGED]),
        (Store::Siblings, &[(Lost, "sibling-lost"), DIVERGED]),
        (Store::Lww, &[(Lost, "lost-against-lww"), DIVERGED]),
        (
            Store::Set,
            &[(Lost, "lost-element"), ABORTED, UNWRITTEN, (Duplicate, "duplicate-element"), BACK, DIVERGED],
        ),
        (Store::Cart, &[(Lost, "lost-element"), ABORTED, UNWRITTEN, DIVERGED]),
    ]
};

/// What a replica holds: the values that it stored, of the first `known` writes. Each write's value is its number.
#[derive(Clone, Default)]
struct Replica {
    stored: Vec<u64>,
    known: u64,
}

impl Store {
    fn has_elements(self) -> bool {
        matches!(self, Self::Set | Self::Cart)
    }

    fn evaluate(self, events: &[Event]) -> Evaluation {
        let mut options = Options::default();
        let model = match self {
            Self::Set => "set",
            Self::Cart => "cart",
            Self::Register | Self::Siblings | Self::Lww => "register",
        };
        (options.model, options.promise) = (Some(model.to_owned()), Some("eventual".to_owned()));
        options.terms.rules = Rules { lww: self == Self::Lww, ordered_writes: self != Self::Siblings };
        evaluated_with(&options, events)
    }

    /// Adds the versions of these writes, and a context of the first `known`, to the last event.
    fn versioned(
        self,
        history: HistoryBuilder,
        writes: &[u64],
        known: impl Iterator<Item = u64>,
    ) -> HistoryBuilder {
        let writes = match self {
            Self::Siblings => writes,
            Self::Lww => &writes[writes.len().saturating_sub(1)..],
            _ => return history,
        };
        let dots: Vec<String> = writes.iter().map(|write| format!("n{write}:1")).collect();
        let context: Value = known.map(|write| (format!("n{write}"), json!(1))).collect();
        history.edit(|event| {
            let extra = event.extra_mut();
            (extra.version, extra.context) = (Some(dots.join("|").into()), Some(context.into()));
            extra.timestamp = writes.last().filter(|_| self == Self::Lww).map(|ns| json!([ns, "n"]).into());
        })
    }

    fn read(self, history: HistoryBuilder, client: u64, replica: &Replica) -> HistoryBuilder {
        let value = if self.has_elements() { json!(replica.stored) } else { json!(replica.stored.last()) };
        self.versioned(history.read(client, value), &replica.stored, 1..=replica.known)
    }

    /// Appends the history of one key, with a cause planted at write number `at`. A register gets no later writes, which
    /// would hide it.
    fn key(self, mut history: HistoryBuilder, seed: u64, cause: Option<Cause>, at: u64) -> HistoryBuilder {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (f, mut states) = (if self.has_elements() { "add" } else { "write" }, vec![Replica::default()]);
        let is_overwritten = matches!(self, Self::Register | Self::Lww);
        for step in 1..=STEPS {
            if step <= at || !is_overwritten {
                let (client, cause) = (rng.random_range(0..3), cause.filter(|_| step == at));
                history = history.invoke(client, f, step);
                history = match cause {
                    Some(Cause::FailedApplied) => history.fail(client),
                    _ => self.versioned(history.ok(client, step), &[step], step..=step),
                };
                if cause == Some(Cause::Resurrected) {
                    let (f, value) =
                        if self.has_elements() { ("remove", json!(step)) } else { ("write", Value::Null) };
                    history = history.invoke(client, f, value.clone()).ok(client, value);
                }
                let mut stored = states.last().unwrap().stored.clone();
                stored.extend(match cause {
                    Some(Cause::Lost) => vec![],
                    Some(Cause::Phantom) => vec![step, PHANTOM],
                    Some(Cause::Duplicate) => vec![step, step],
                    _ => vec![step],
                });
                states.push(Replica { stored, known: step });
            }
            let lag = rng.random_range(0..3).min(states.len() - 1);
            history = self.read(history, rng.random_range(0..3), &states[states.len() - 1 - lag]);
        }
        let behind = (cause == Some(Cause::Diverged)).then_some(rng.random_range(0..3));
        for client in 0..3 {
            let state =
                if behind == Some(client) { usize::try_from(at - 1).unwrap() } else { states.len() - 1 };
            history =
                self.read(history, client, &states[state]).edit(|event| event.via = Some("final".into()));
        }
        history
    }

    /// Evaluates two keys, each with its cause.
    fn planted(self, seed: u64, [first, second]: [Option<Cause>; 2], at: u64) -> Evaluation {
        let history = self.key(HistoryBuilder::new().on("a"), seed, first, at);
        self.evaluate(&self.key(history.on("b"), seed + 1_000, second, at).events())
    }
}

#[test]
fn one_cause_has_one_name_in_all_checks_and_one_finding_in_each() {
    for (store, causes) in CAUSES {
        for (seed, at) in (0..10).flat_map(|seed| [(seed, STEPS / 2), (seed, STEPS)]) {
            let valid = store.planted(seed, [None, None], at);
            assert!(valid.passes(&[]), "{store:?}, seed {seed}: {valid:#?}");
            for &(cause, name) in causes {
                let label = format!("{store:?}, {cause:?} at {at}, seed {seed}");
                let evaluation = store.planted(seed, [Some(cause), None], at);
                let names = assert_cause(&evaluation, name, &label);
                assert!(names.iter().all(|found| *found == name), "{label}: {names:?}");
                assert!(evaluation.passes(&[name]), "{label}: {evaluation:#?}");
                // The tests of objects cover how provenance counts its findings.
                let findings: Vec<&Finding> =
                    evaluation.findings().filter(|one| one.check != "provenance").collect();
                assert!(
                    findings.windows(2).all(|pair| pair[0].check != pair[1].check),
                    "{label}: {findings:#?}"
                );
                let mut blamed = findings.iter().filter_map(|finding| finding.cause);
                let first = blamed.next();
                assert!(blamed.all(|other| Some(other) == first), "{label}: {findings:#?}");
            }
        }
    }
}

#[test]
fn allowing_one_cause_hides_no_other() {
    for (store, causes) in CAUSES {
        for (seed, &(first, first_name)) in (0..).zip(causes) {
            for &(second, second_name) in causes {
                let label = format!("{store:?}, {first:?} and {second:?}");
                let [one, other, both] =
                    [[Some(first), None], [None, Some(second)], [Some(first), Some(second)]]
                        .map(|causes| store.planted(seed, causes, STEPS / 2));
                assert_not_hidden(&one, &other, &both, &label);
                assert_eq!(both.passes(&[first_name]), first_name == second_name, "{label}: {both:#?}");
            }
        }
    }
}

#[test]
fn renamed_findings_keep_their_general_names_and_no_mild_name_matches_a_loss() {
    for (store, cause, old) in [
        (Store::Siblings, Cause::Lost, ["lost-write", "sibling-lost"]),
        (Store::Lww, Cause::Lost, ["lost-write", "lost-against-lww"]),
        (Store::Set, Cause::Phantom, ["unexpected-element", "phantom-value"]),
    ] {
        let evaluation = store.planted(0, [Some(cause), None], STEPS / 2);
        assert!(evaluation.findings().any(|finding| finding.names().any(|name| name == old[0])), "{store:?}");
        assert!(evaluation.passes(&old), "{store:?}");
    }
    let lost = Store::Set.planted(0, [Some(Cause::Lost), None], STEPS / 2);
    assert!(!lost.passes(&["stale-element", "stale-read", "too-stale", "diverged"]));
}

#[test]
fn all_lost_elements_are_counted_although_ten_are_listed() {
    let adds = (0..280)
        .fold(HistoryBuilder::new(), |history, element| history.invoke(0, "add", element).ok(0, element));
    let evaluation =
        Store::Set.evaluate(&adds.read(1, json!([])).edit(|event| event.via = Some("final".into())).events());
    let report = &evaluation.reports["set-full"];
    assert_eq!((report.findings.len(), &report.stats["lost-element"]), (10, &json!(280)));
    assert!(evaluation.passes(&["lost-element"]), "{evaluation:#?}");
}

#[test]
fn a_missed_write_of_ones_own_has_one_name_under_causal_consistency() {
    let missed = HistoryBuilder::new().write(0, 1).write(0, 2).read(0, 1).read(0, 1);
    let events = missed.read(0, 2).edit(|event| event.via = Some("final".into())).events();
    let evaluation = crate::causes::support::evaluated("register", "causal", &events);
    let found: Vec<_> =
        evaluation.findings().map(|one| (one.check.as_str(), one.name(), one.count)).collect();
    let name = "read-your-writes-violated";
    assert_eq!(found, [("causal", name, 2), ("sessions", name, 2)]);
}

fn final_read(history: HistoryBuilder, client: u64, value: u64) -> HistoryBuilder {
    history.read(client, value).edit(|event| event.via = Some("final".into()))
}

#[test]
fn a_failed_write_that_took_effect_does_not_hide_the_loss_of_a_later_one() {
    let history = HistoryBuilder::new().invoke(0, "write", 2).fail(0).read(0, 2).write(0, 3);
    let evaluation = Store::Register.evaluate(&final_read(final_read(history, 1, 2), 2, 2).events());
    let mut names: Vec<&str> = evaluation.findings().map(Finding::name).collect();
    names.sort_unstable();
    assert_eq!(names, ["aborted-read", "lost-write"]);
}

#[test]
fn a_final_value_without_a_write_hides_no_later_loss_or_resurrection() {
    let names = |history| {
        let evaluation = Store::Register.evaluate(&final_read(final_read(history, 1, 9), 2, 9).events());
        let mut names: Vec<String> = evaluation.findings().map(|found| found.name().to_owned()).collect();
        names.sort_unstable();
        names
    };
    let written = || HistoryBuilder::new().write(0, 1);
    assert_eq!(names(written().read(1, 9).write(0, 2)), ["lost-write", "phantom-value"]);
    assert_eq!(names(written().read(1, 9).write(0, ())), ["phantom-value", "resurrected"]);
    let failed = written().invoke(0, "write", 9).fail(0);
    assert_eq!(names(failed.read(1, 9).write(0, ())), ["aborted-read", "resurrected"]);
    let replaced = written().invoke(0, "write", 2).ok_observed(0, 9);
    assert_eq!(names(replaced.write(0, 3)), ["lost-write", "phantom-value"]);
    // The phantom may have replaced whatever began before it was first seen.
    assert_eq!(names(written().write(0, 2)), ["phantom-value"]);
    assert_eq!(names(written().write(0, ())), ["phantom-value"]);
    assert_eq!(names(written().invoke(0, "write", 2).read(1, 9).ok(0, 2)), ["phantom-value"]);
}

#[test]
fn an_acknowledged_write_between_final_reads_is_not_called_indeterminate() {
    let history = final_read(HistoryBuilder::new().write(0, 1).invoke(0, "write", 2), 1, 1).ok(0, 2);
    let evaluation = Store::Register.evaluate(&final_read(history, 2, 2).events());
    let reason = "the final reads of 1 key disagree, but writes that had not been acknowledged when the first of \
                  them began may have been applied between them";
    assert_eq!(evaluation.reports["convergence"].unknown, [reason]);
}

/// Writes or adds 1 and 2, and evaluates these final reads, each through its node.
fn ending_with(model: &str, reads: &[(&str, &Value)]) -> Evaluation {
    let f = if model == "register" { "write" } else { "add" };
    let written = HistoryBuilder::new().invoke(0, f, 1).ok(0, 1).invoke(0, f, 2).ok(0, 2);
    let read = |history: HistoryBuilder, &(node, value): &(&str, &Value)| {
        history
            .read(1, value.clone())
            .edit(|event| (event.via, event.node) = (Some("final".into()), Some(node.into())))
    };
    let mut options = Options::default();
    (options.model, options.promise) = (Some(model.to_owned()), Some("eventual".to_owned()));
    options.terms.rules.ordered_writes = true;
    evaluated_with(&options, &reads.iter().fold(written, read).events())
}

#[test]
fn a_write_is_lost_if_the_last_final_read_of_every_node_lacks_it() {
    for (model, new, old, lost) in [
        ("counter", &json!(3), &json!(1), "lost-increment"),
        ("register", &json!(2), &json!(1), "lost-write"),
        ("set", &json!([1, 2]), &json!([1]), "lost-element"),
    ] {
        for (reads, name) in [
            (&[("n1", new), ("n2", new), ("n1", old), ("n2", old)][..], lost),
            (&[("n1", new), ("n1", old), ("n1", old)], lost),
            (&[("n1", old), ("n2", new)], "diverged"),
            (&[("n2", new), ("n1", new), ("n1", old)], "diverged"),
            (&[("n1", new), ("n2", new), ("n1", old)], "diverged"),
        ] {
            let evaluation = ending_with(model, reads);
            let mut names: Vec<&str> = evaluation.findings().map(Finding::name).collect();
            names.dedup();
            assert_eq!(names, [name], "{model}: {reads:?}");
            assert!(evaluation.passes(&[name]), "{model}: {reads:?}: {evaluation:#?}");
            assert_eq!(evaluation.passes(&["diverged"]), name == "diverged", "{model}: {reads:?}");
        }
    }
}

#[test]
fn a_loss_does_not_hide_that_the_nodes_disagree() {
    let evaluation = ending_with("set", &[("n1", &json!([])), ("n2", &json!([1]))]);
    assert!(!evaluation.passes(&["lost-element"]) && !evaluation.passes(&["diverged"]), "{evaluation:#?}");
    assert!(evaluation.passes(&["lost-element", "diverged"]), "{evaluation:#?}");
}
