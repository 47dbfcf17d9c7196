//! What was never examined is not called valid or right.

use growler_checker::history::{History, HistoryBuilder};
use growler_checker::{Options, evaluate};
use growler_results::judge::Checked;
use growler_results::verdict::{Reason, RunEnd};
use growler_results::{TestFile, Verdict};

use crate::support::verdicts::{checked, outcomes, results_of, results_of_run};

fn judgement(history: HistoryBuilder) -> Checked {
    let events = history.events();
    let evaluation = evaluate(&History::new(&events).unwrap(), &Options::default()).unwrap();
    Checked { outcomes: outcomes(&events), ..checked(evaluation.reports) }
}

#[test]
fn a_run_that_was_cut_short_has_not_examined_its_recovery() {
    let interrupted = RunEnd {
        reasons: vec![Reason::new(Verdict::Interrupted, "interrupted during main")],
        ..RunEnd::default()
    };
    for (end, expected) in [
        (RunEnd::default(), [true, true]),
        (interrupted, [false, true]),
        (RunEnd::unrecorded(), [false, false]),
    ] {
        let history = HistoryBuilder::new().write(0, 1).read(0, 1);
        let checks = results_of_run(&judgement(history), &TestFile::default(), end).checks;
        assert_eq!(["recovery", "crashes"].map(|check| checks[check].unchecked.is_none()), expected);
    }
}

#[test]
fn only_the_kinds_of_observation_that_a_history_has_are_called_right() {
    let stale = HistoryBuilder::new().write(0, 5).write(0, 6).read(0, 5);
    assert_eq!(results_of(&judgement(stale.clone())).note_texts(), [""; 0]);

    let with_condition = stale.invoke(0, "cas", [6, 7]).ok(0, [6, 7]);
    assert_eq!(
        results_of(&judgement(with_condition)).note_texts(),
        ["checked separately: reads are wrong on 1 key; conditions are right"]
    );
}
