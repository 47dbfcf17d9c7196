//! What was never examined is not called valid or right.

use growler_checker::history::{History, HistoryBuilder};
use growler_checker::{Options, evaluate};
use growler_results::Judgement;
use growler_results::verdict::{OpCounts, RunEnd};

fn judgement(history: HistoryBuilder) -> Judgement {
    let events = history.events();
    let evaluation = evaluate(&History::new(&events).unwrap(), &Options::default()).unwrap();
    Judgement { checks: evaluation.checks(), stats: OpCounts::of(&events), ..Judgement::default() }
}

#[test]
fn a_run_that_was_cut_short_has_not_examined_its_recovery() {
    let interrupted = RunEnd { interrupted: Some("interrupted during main".to_owned()), ..RunEnd::default() };
    for (end, expected) in [
        (RunEnd::default(), [true, true]),
        (interrupted, [false, true]),
        (RunEnd::unrecorded(), [false, false]),
    ] {
        let history = HistoryBuilder::new().write(0, 1).read(0, 1);
        let checks = Judgement { run: Some(end), ..judgement(history) }.all_checks();
        assert_eq!(["recovery", "crashes"].map(|check| checks[check].unchecked().is_none()), expected);
    }
}

#[test]
fn only_the_kinds_of_observation_that_a_history_has_are_called_right() {
    let stale = HistoryBuilder::new().write(0, 5).write(0, 6).read(0, 5);
    assert_eq!(judgement(stale.clone()).all_notes(), [""; 0]);

    let with_condition = stale.invoke(0, "cas", [6, 7]).ok(0, [6, 7]);
    assert_eq!(
        judgement(with_condition).all_notes(),
        ["checked separately: reads are wrong on 1 key; conditions are right"]
    );
}
