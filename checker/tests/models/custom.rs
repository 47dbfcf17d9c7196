//! A model that is not in the catalogue is checked, and no rule of a built-in model is applied to it.

use growler_checker::evaluation::Plan;
use growler_checker::finding::Verification;
use growler_checker::history::{History, HistoryBuilder, Operation, Outcome};
use growler_checker::initial::{Begun, held_at_first};
use growler_checker::linearizability::modelled::{Modelled, Names, Said, Vocabulary, VocabularyError, Weak};
use growler_checker::model::{Model, catalogue};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, checks_for};
use serde_json::{Value, json};

/// Hands out the tickets 1, 2, 3 and so on. Its function `txn` has no steps.
struct Dispenser;

impl Model for Dispenser {
    type State = u64;
    /// The ticket that was drawn, if it is known.
    type Op = Option<u64>;

    fn initial(&self) -> u64 {
        0
    }

    fn step(&self, last: &u64, ticket: &Option<u64>) -> impl Iterator<Item = u64> {
        ticket.is_none_or(|ticket| ticket == last + 1).then_some(last + 1).into_iter()
    }
}

impl Vocabulary for Dispenser {
    fn name(&self) -> &'static str {
        "dispenser"
    }

    fn say<'h>(
        &self,
        operation: &Operation<'h>,
        _: &mut Names<'h>,
    ) -> Result<Option<Said<Option<u64>>>, VocabularyError> {
        let ticket = operation.result().and_then(Value::as_u64);
        match (operation.f(), operation.outcome()) {
            ("ping", _) | (_, Outcome::Fail) => Ok(None),
            ("draw" | "txn", _) => Ok(Some(Said { op: ticket, weak: Weak::InTime(None) })),
            _ => Err(self.unknown(operation)),
        }
    }
}

/// Checks calls that were made one after the other, each with its result.
fn evaluate(calls: &[(&str, u64)]) -> Evaluation {
    let add = |history: HistoryBuilder, &(f, ticket): &(&str, u64)| history.invoke(0, f, ()).ok(0, ticket);
    let events = calls.iter().fold(HistoryBuilder::new(), add).events();
    let history = History::new(&events).unwrap();
    let plan = Plan::of_checks(
        "dispenser",
        "linearizable",
        vec![Box::new(Modelled::new(Dispenser))],
        &history,
        false,
    );
    let mut evaluation = plan.begin();
    plan.run(&history, &mut evaluation);
    evaluation
}

#[test]
fn a_valid_history_passes_whatever_its_functions_are_called() {
    for f in ["draw", "txn"] {
        let evaluation = evaluate(&[(f, 1), ("ping", 0), (f, 2)]);
        assert!(evaluation.passes(&[]), "{f}: {evaluation:?}");
        let stats = &evaluation.reports["linearizable"].stats;
        assert_eq!((&stats["used_examined"], &stats["ignored_by_model"]), (&json!(2), &json!(1)));
    }
}

#[test]
fn a_violation_is_reported_as_unconfirmed() {
    let evaluation = evaluate(&[("draw", 1), ("draw", 3)]);
    assert_eq!((evaluation.validity(), evaluation.defects.len()), (Validity::Invalid, 0));
    let finding = evaluation.findings().next().unwrap();
    assert!(matches!(finding.verification, Verification::Undecided { .. }), "{finding:?}");
}

#[test]
fn a_history_that_the_model_ignores_or_rejects_does_not_pass() {
    let ignored = evaluate(&[("ping", 0)]);
    assert!(ignored.vacuity().is_some() && !ignored.passes(&[]));
    assert_eq!(evaluate(&[("draw", 1), ("dance", 2)]).validity(), Validity::Unknown);
}

#[test]
fn lookups_by_name_claim_nothing_about_it() {
    let events = HistoryBuilder::new().read(0, 4).events();
    assert!(catalogue().iter().all(|model| model.name != "dispenser"));
    assert!(checks_for("dispenser", "linearizable").is_err());
    assert!(Begun::new("dispenser", &json!(4), &events).is_err());
    assert_eq!(held_at_first("dispenser", &events), None);
}
