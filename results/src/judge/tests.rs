//! The verdict for each kind of input.

use growler_checker::anomaly::{NODE_CRASHED, NOT_RECOVERED, SLO_MISSED, STALE_READ};
use growler_checker::finding::{Facts, NoteKind, Verification};
use growler_checker::sensitivity::{Sensitivity, Tally};
use growler_checker::verdict::{Anomaly, Facets, Report, Share, Validity};

use super::*;
use crate::verdict::findings::run_report;
use crate::verdict::{
    Coverage, Crash, Ending, FaultCoverage, OpCounts, RecoveryMiss, Refused, RunEnd, figures,
};

/// A checked history and its run.
#[derive(Default)]
pub(crate) struct Input {
    pub(crate) checked: Checked,
    pub(crate) run: Option<RecordedRun>,
}

impl Input {
    pub(crate) fn results(&self) -> Results {
        judge_findings(&self.checked, self.run.as_ref()).results(self.run.as_ref())
    }

    fn end(&mut self) -> &mut RunEnd {
        &mut self.run.get_or_insert_default().end
    }

    fn linearizable(&mut self) -> &mut Report {
        self.checked.evaluation.reports.get_mut("linearizable").unwrap()
    }

    fn with_counts(mut self, counts: OpCounts) -> Self {
        self.checked.outcomes = counts.into();
        self
    }
}

fn found(kinds: &[&str]) -> Input {
    let anomaly = |kind| Anomaly { explanation: "it showed".to_owned(), ..Anomaly::claim(kind, &[]) };
    let findings = kinds.iter().map(|kind| Finding::of(anomaly(kind), Facts::Unstated));
    let mut input = Input::default().with_counts(OpCounts { ops: 900, ok: 900, ..OpCounts::default() });
    input.checked.evaluation.add_report("linearizable", run_report(findings));
    input
}

fn undecided(mut input: Input) -> Input {
    input.checked.evaluation.add_report("sessions", Report::undecided("key k1: 9 steps were not enough"));
    input
}

fn expecting(mut input: Input, allow: &[&str], expect: &[&str]) -> Input {
    let owned = |names: &[&str]| names.iter().map(|n| (*n).to_owned()).collect();
    input.checked.expectations = Expectations { allow: owned(allow), expect: owned(expect) };
    input
}

fn covering(mut input: Input) -> Input {
    let kill = FaultCoverage { installed: 2, invoked: 900, unreached: 0 };
    let faults = [("kill".to_owned(), kill)].into();
    let coverage = Coverage { min_ok: 500, faults, ..Coverage::default() };
    input.end().coverage = coverage;
    input
}

/// A run that covered enough, with a change applied.
fn of_run(kinds: &[&str], change: impl FnOnce(&mut RunEnd)) -> Input {
    let mut input = covering(found(kinds));
    change(input.end());
    input
}

fn crash() -> Crash {
    Crash { node: "n1".to_owned(), at_ns: 0, reason: "gone".to_owned() }
}

fn verdict(input: &Input) -> (Verdict, Vec<String>) {
    let results = input.results();
    (results.verdict, results.reason_texts())
}

#[test]
fn nothing_found_is_a_pass_without_reasons() {
    assert_eq!(verdict(&found(&[])), (Verdict::Pass, vec![]));
    assert_eq!(verdict(&covering(found(&[]))), (Verdict::Pass, vec![]));
}

#[test]
fn an_anomaly_is_a_violation_reported_once_per_name() {
    let (verdict, reasons) = verdict(&found(&["stale-read", "stale-read", "lost-write"]));
    assert_eq!(verdict, Verdict::Violation);
    assert_eq!(
        reasons,
        ["lost-write: it showed", "stale-read: it showed (and 1 more)"],
        "the most severe first"
    );
}

#[test]
fn an_anomaly_that_is_not_proven_is_a_defect_and_no_violation() {
    let unproven = |kinds: &[&str], indexes: &[usize]| {
        let mut input = found(kinds);
        for &at in indexes {
            input.linearizable().findings[at].verification = Verification::Refuted;
        }
        input.checked.evaluation.defects.push("its certificate proves nothing".to_owned());
        verdict(&input)
    };
    assert_eq!(unproven(&["stale-read"], &[0]).0, Verdict::Internal);
    let (verdict, reasons) = unproven(&["stale-read", "stale-read", "lost-write"], &[0, 2]);
    assert_eq!(verdict, Verdict::Violation);
    assert_eq!(reasons, ["stale-read: it showed", "its certificate proves nothing"]);
}

#[test]
fn a_failed_check_without_an_anomaly_is_a_violation() {
    let mut input = found(&[]);
    input.checked.evaluation.add_report("sessions", Report { valid: Validity::Invalid, ..Report::valid() });
    assert_eq!(verdict(&input), (Verdict::Violation, vec!["the check sessions failed".to_owned()]));
}

#[test]
fn an_allowed_anomaly_or_a_child_of_one_is_no_failure() {
    assert_eq!(verdict(&expecting(found(&["stale-read"]), &["stale-read"], &[])).0, Verdict::Pass);
    assert_eq!(verdict(&expecting(found(&["stale-read"]), &["nonlinearizable"], &[])).0, Verdict::Pass);
    assert_eq!(verdict(&expecting(found(&["lost-write"]), &["stale-read"], &[])).0, Verdict::Violation);
    let parent = found(&["nonlinearizable"]);
    assert_eq!(verdict(&expecting(parent, &["stale-read"], &[])).0, Verdict::Violation, "only downwards");
}

/// A check of items with these anomalies, which checked `left` of its `reads`.
fn of_items(kinds: &[&str], reads: u64, left: u64) -> Input {
    let mut input = found(kinds);
    let check = input.linearizable();
    let mut facets = Facets::RIGHT;
    facets.images = Share { valid: Validity::Invalid, keys: 2 };
    check.facets = Some(facets);
    let stats = [("keys", 9), ("reads", reads), ("reads_left", left)];
    check.stats = stats.map(|(name, count)| (name.to_owned(), count.into())).into();
    input
}

#[test]
fn what_is_left_beside_an_allowed_anomaly_must_be_judged_and_be_enough() {
    let allowed = |input| verdict(&expecting(input, &["stale-read"], &[]));
    assert_eq!(allowed(of_items(&["stale-read"], 100, 50)).0, Verdict::Pass);
    let run = |reads, left| covering(of_items(&["stale-read"], reads, left));
    assert_eq!(allowed(run(100, 50)).0, Verdict::Pass);
    let reason = "only 49 of 100 reads remain to be checked beside the allowed anomalies".to_owned();
    assert_eq!(allowed(run(100, 49)), (Verdict::Vacuous, vec![reason]));
    let mut input = of_items(&["stale-read"], 100, 100);
    input.linearizable().unknown.push("key k1: too hard".to_owned());
    let reason = "the check linearizable could not decide all of it: key k1: too hard".to_owned();
    assert_eq!(verdict(&input).0, Verdict::Violation, "what was refuted is refuted");
    assert_eq!(allowed(input), (Verdict::Unknown, vec![reason]));
}

#[test]
fn a_server_that_is_wrong_in_one_thing_is_reported_as_such() {
    let note = "checked separately: images are wrong on 2 keys; reads and conditions are right on all \
                9 keys";
    assert_eq!(of_items(&["stale-read"], 100, 100).results().note_texts(), [note]);
    let input = expecting(of_items(&["stale-read", "stale-read", "lost-write"], 9, 9), &["stale-read"], &[]);
    let results = input.results();
    assert_eq!(results.note_texts(), [note, "allowed or expected: 2 stale-read"]);
    assert_eq!(results.allowed, ["stale-read"]);
    assert_eq!(results.findings[0].name(), "lost-write", "what nobody knew comes first");
}

#[test]
fn of_thousands_of_anomalies_the_first_of_each_key_are_listed_and_all_are_counted() {
    let mut input = found(&["stale-image"; 3_000]);
    let findings = &mut input.linearizable().findings;
    let key = |at: usize| format!("k{}", at / 300).as_str().into();
    findings.iter_mut().enumerate().for_each(|(at, finding)| finding.anomaly.key = Some(key(at)));
    findings[2_600].anomaly.kind = "lost-write".to_owned();
    let results = input.results();
    let check = &results.checks["linearizable"];
    let of = |at| check.findings.iter().filter(|one| one.anomaly.key == Some(key(at))).count();
    assert_eq!((of(0), of(2_999)), (100, 100));
    assert_eq!(of(2_600), 201, "a name shows there first, and what was found before it belongs to it");
    assert_eq!((&check.stats["stale-image"], &check.stats["lost-write"]), (&2_999.into(), &1.into()));
}

#[test]
fn an_expected_anomaly_must_show_and_nothing_else_may() {
    let shows = |kinds: &[&str], expect: &[&str]| verdict(&expecting(found(kinds), &[], expect));
    assert_eq!(shows(&["stale-read"], &["stale-read", "lost-write"]).0, Verdict::Pass);
    assert_eq!(shows(&["stale-read"], &["nonlinearizable"]).0, Verdict::Pass);
    assert_eq!(shows(&["stale-read", "dirty-read"], &["stale-read"]).0, Verdict::Violation);
    let absent = shows(&[], &["stale-read", "lost-write"]);
    let reason = "expected stale-read or lost-write, but it was not found".to_owned();
    assert_eq!(absent, (Verdict::Violation, vec![reason]));
}

#[test]
fn late_recovery_and_crashes_are_violations_and_can_be_expected() {
    let miss = RecoveryMiss {
        healed_ns: 21_300_000_000,
        allowed_ns: 10_000_000_000,
        node: "n2".to_owned(),
        partition: "p1".to_owned(),
        asked: "write".to_owned(),
        recovered_ns: None,
    };
    let crash = Crash { node: "n3".to_owned(), at_ns: 4_000_000_000, reason: "signal 6".to_owned() };
    let input = of_run(&[], |run| {
        run.not_recovered.push(miss);
        run.crashed.push(crash);
    });
    let expected = [
        "node-crashed: n3 crashed at 4.000 s: signal 6",
        "not-recovered: partition p1, via n2, acknowledged no write within 10.000 s after the heal at \
         21.300 s",
    ];
    assert_eq!(verdict(&input), (Verdict::Violation, expected.map(String::from).to_vec()));
    assert_eq!(input.results().checks["recovery"].valid, Validity::Invalid);
    assert_eq!(verdict(&expecting(input, &[NODE_CRASHED], &[NOT_RECOVERED])).0, Verdict::Pass);
}

#[test]
fn keys_without_a_final_answer_are_reported_as_vacuous_or_not_recovered() {
    let ending = |unanswered, ours| {
        let first = Some("k7".to_owned());
        let ending = Ending { keys: 100, unanswered, unasked: 0, first, ours };
        of_run(&[], |run| run.coverage.ending = Some(ending))
    };
    let sentence = |count| {
        format!(
            "no final read of {count} of 100 keys that were written succeeded (including k7): the final \
             state of these keys is unchecked"
        )
    };
    assert_eq!(verdict(&ending(5, true)), (Verdict::Pass, Vec::new()));
    assert_eq!(ending(5, true).results().note_texts(), [format!("blind spot: {}", sentence(5))]);
    assert_eq!(verdict(&ending(6, false)), (Verdict::Vacuous, vec![sentence(6)]));
    assert_eq!(ending(6, false).results().note_texts(), Vec::<String>::new());
    let red = format!("{NOT_RECOVERED}: {}", sentence(6));
    assert_eq!(verdict(&ending(6, true)), (Verdict::Violation, vec![red]));
    let mut interrupted = ending(6, true);
    interrupted.end().reasons.push(Reason::new(Verdict::Interrupted, "interrupted during final reads"));
    assert_eq!(verdict(&interrupted).0, Verdict::Interrupted);
}

#[test]
fn a_check_that_cannot_decide_is_unknown() {
    let reason = "the check sessions could not decide: key k1: 9 steps were not enough".to_owned();
    assert_eq!(verdict(&undecided(found(&[]))), (Verdict::Unknown, vec![reason]));
}

#[test]
fn each_gap_makes_a_run_vacuous() {
    let with = |change: &dyn Fn(&mut Coverage)| verdict(&of_run(&[], |run| change(&mut run.coverage)));
    let kill = |installed, invoked, unreached| FaultCoverage { installed, invoked, unreached };
    type Change<'a> = &'a dyn Fn(&mut Coverage);
    let refused = |count| {
        let refused = Refused { count, of: 400, reason: "ValidationException (unsupported)".to_owned() };
        [("cas".to_owned(), refused)].into()
    };
    let gaps: [(Change<'_>, &str); 6] = [
        (&|c| c.min_ok = 901, "only 900 operations were ok, and --min-ok requires 901"),
        (&|c| c.never_ok = vec!["cas".to_owned()], "no cas was ever ok"),
        (
            &|c| c.faults = [("kill".to_owned(), kill(0, 0, 0))].into(),
            "the fault kill was requested but never took effect",
        ),
        (
            &|c| c.faults = [("kill".to_owned(), kill(0, 0, 1))].into(),
            "the run ended before the requested fault kill could take effect",
        ),
        (
            &|c| c.faults = [("kill".to_owned(), kill(1, 0, 0))].into(),
            "no operation was in progress while the fault kill was active",
        ),
        (
            &|c| c.refused = refused(5),
            "5 of 400 `cas` operations (1.25 %) were rejected as invalid requests: ValidationException \
             (unsupported)",
        ),
    ];
    for (change, reason) in gaps {
        assert_eq!(with(change), (Verdict::Vacuous, vec![reason.to_owned()]));
    }
    assert_eq!(with(&|c| c.min_ok = 900).0, Verdict::Pass);
    assert_eq!(with(&|c| c.refused = refused(4)).0, Verdict::Pass);
}

#[test]
fn a_sensitivity_below_its_floor_makes_a_run_vacuous() {
    let tally = Tally { places: 90, injected: 90, refuted: 60, rest: [("concurrent".to_owned(), 30)].into() };
    let measured = Sensitivity { kinds: [("stale-read".to_owned(), tally)].into() };
    let held_to = |floor| {
        of_run(&[], |run| {
            run.coverage.sensitivity.insert("linearizable".to_owned(), measured.clone());
            run.coverage.min_sensitivity = floor;
        })
    };
    assert_eq!(verdict(&held_to(0.6)).0, Verdict::Pass);
    let (vacuous, reasons) = verdict(&held_to(0.7));
    assert_eq!(vacuous, Verdict::Vacuous);
    assert!(reasons.len() == 1 && reasons[0].contains("60 of 90 stale-read"), "{reasons:?}");
    let mut input = held_to(0.7);
    input.end().crashed.push(crash());
    assert_eq!(verdict(&input).0, Verdict::Violation);
}

#[test]
fn what_was_refuted_is_not_vacuous() {
    let empty = |kinds| of_run(kinds, |run| run.coverage.min_ok = 1_000);
    assert_eq!(verdict(&empty(&["stale-read"])).1.len(), 1, "a violation says nothing of coverage");
    assert_eq!(verdict(&expecting(empty(&["stale-read"]), &[], &["stale-read"])).0, Verdict::Pass);
    let allowed = expecting(empty(&["stale-read"]), &["stale-read"], &[]);
    assert_eq!(verdict(&allowed).0, Verdict::Vacuous, "what is allowed refutes nothing");
}

#[test]
fn the_gravest_verdict_wins_and_all_reasons_are_reported() {
    let mut input = undecided(of_run(&[], |run| run.coverage.min_ok = 1_000));
    assert_eq!(verdict(&input).1.len(), 2, "it is vacuous as well");
    let mut seen = vec![verdict(&input).0];
    let mut then = |change: &dyn Fn(&mut RunEnd)| {
        change(input.end());
        seen.push(verdict(&input).0);
    };
    then(&|run| run.reasons.push(Reason::environment("n4 went away")));
    then(&|run| run.reasons.push(Reason::new(Verdict::Interrupted, "interrupted during the main phase")));
    then(&|run| run.reasons.push(Reason::internal("a worker panicked")));
    then(&|run| run.crashed.push(crash()));
    let order =
        [Verdict::Unknown, Verdict::Environment, Verdict::Interrupted, Verdict::Internal, Verdict::Violation];
    assert_eq!(seen, order);
    assert_eq!(verdict(&input).1.len(), 5);
    let rest = [Verdict::Unknown, Verdict::Environment, Verdict::Interrupted, Verdict::Internal];
    assert_eq!(input.results().also, rest, "none of them is hidden by the violation");
    assert_eq!(found(&["stale-read"]).results().also, []);
    assert_eq!(verdict(&input).1[2], "interrupted during the main phase");
}

#[test]
fn a_bare_history_without_an_ok_operation_is_vacuous() {
    let input = found(&[]).with_counts(OpCounts { ops: 3, ok: 0, fail: 2, info: 1 });
    let reason = "no operation was ok: nothing was tested".to_owned();
    assert_eq!(verdict(&input), (Verdict::Vacuous, vec![reason]));
    assert_eq!(verdict(&input.with_counts(OpCounts::default())).0, Verdict::Vacuous);
    let refuted = found(&["stale-read"]).with_counts(OpCounts::default());
    assert_eq!(verdict(&refuted).0, Verdict::Violation);
}

#[test]
fn an_interrupted_run_is_not_held_to_what_the_whole_would_have_covered() {
    let cut = |run: &mut RunEnd| {
        run.coverage.faults = [("kill".to_owned(), FaultCoverage::default())].into();
        run.reasons.push(Reason::new(Verdict::Interrupted, "interrupted during main"));
    };
    let expected = (Verdict::Interrupted, vec!["interrupted during main".to_owned()]);
    assert_eq!(verdict(&of_run(&[], cut)), expected);
    assert_eq!(verdict(&expecting(of_run(&[], cut), &[], &["stale-read"])), expected);
    assert_eq!(verdict(&of_run(&["stale-read"], cut)).0, Verdict::Violation);
    let unrecorded = |kinds| of_run(kinds, |run| *run = RunEnd::unrecorded());
    assert_eq!(verdict(&unrecorded(&[])).0, Verdict::Interrupted);
    assert_eq!(verdict(&unrecorded(&["stale-read"])).0, Verdict::Violation);
}

#[test]
fn a_run_that_did_not_happen_shows_no_checks_and_says_only_why() {
    let with = |change: fn(&mut RunEnd)| of_run(&[], change).with_counts(OpCounts::default());
    let unreachable = with(|run| run.reasons.push(Reason::environment("nobody answers")));
    assert_eq!(verdict(&unreachable), (Verdict::Environment, vec!["nobody answers".to_owned()]));
    assert!(unreachable.results().checks.is_empty());
    let died = with(|run| run.crashed.push(crash()));
    assert_eq!(verdict(&died).0, Verdict::Violation);
    assert_eq!(died.results().checks.len(), 1);
    assert_eq!(verdict(&with(|_| ())).0, Verdict::Vacuous, "nothing happened, and nothing says why");
}

/// A workload that the server rejects has already sent a few operations.
#[test]
fn a_run_that_was_refused_says_only_why_and_what_it_found() {
    let refused = |kinds| {
        of_run(kinds, |run| {
            run.reasons.push(Reason::usage("it refuses UpdateItem"));
            run.coverage.min_ok = 1_000;
        })
    };
    assert_eq!(verdict(&refused(&[])), (Verdict::Usage, vec!["it refuses UpdateItem".to_owned()]));
    assert_eq!(verdict(&refused(&["stale-read"])).0, Verdict::Violation);
}

#[test]
fn a_stored_reason_of_any_verdict_counts() {
    for stored in [Verdict::Vacuous, Verdict::Environment, Verdict::Interrupted, Verdict::Violation] {
        let input = of_run(&[], |run| run.reasons.push(Reason::after_load(stored, "judged before")));
        assert_eq!(verdict(&input), (stored, vec!["judged before".to_owned()]));
    }
}

#[test]
fn crashes_are_not_checked_where_no_node_was_watched() {
    let mut unwatched = of_run(&[], |_| ());
    unwatched.run.as_mut().unwrap().test.notes.push(Note::new(NoteKind::NodesNotWatched, RunEnd::UNWATCHED));
    assert_eq!(unwatched.results().checks["crashes"].unchecked.as_deref(), Some(RunEnd::UNWATCHED));
    assert!(unwatched.results().notes.is_empty());
    assert_eq!(of_run(&[], |_| ()).results().checks["crashes"].unchecked.as_deref(), None);
}

#[test]
fn a_late_failure_is_a_further_reason() {
    for (input, verdict, also) in [
        (found(&[]), Verdict::Environment, vec![]),
        (found(&["stale-read"]), Verdict::Violation, vec![Verdict::Environment]),
        (expecting(found(&[]), &[], &["stale-read"]), Verdict::Violation, vec![Verdict::Environment]),
    ] {
        let mut judgement = judge_findings(&input.checked, None);
        judgement.late.push(Reason::environment("the disk is full"));
        let results = judgement.results(None);
        assert_eq!((results.verdict, results.also), (verdict, also));
    }
}

#[test]
fn an_expected_anomaly_is_missing_only_if_its_check_finished() {
    use Verdict::{Environment, Interrupted, Unknown, Vacuous, Violation};
    type Change = fn(&mut Input);
    fn unchecked() -> Report {
        Report { unchecked: Some(String::new()), ..Report::valid() }
    }

    // The verdicts if the run expects a stale read, a missed objective or a crash.
    let rows: [(Change, [Verdict; 3]); 7] = [
        (|_| (), [Violation; 3]),
        (|input| *input.linearizable() = Report::undecided("late"), [Unknown, Violation, Violation]),
        (
            |input| input.checked.evaluation.add_report(figures::CHECK, unchecked()),
            [Violation, Unknown, Violation],
        ),
        (|input| *input.end() = RunEnd::unrecorded(), [Interrupted; 3]),
        (|input| input.end().reasons.push(Reason::environment("unreachable")), [Environment; 3]),
        (|input| input.checked.unfinished.push(Reason::new(Unknown, "no memory")), [Unknown; 3]),
        (|input| input.checked.outcomes = OpCounts { ops: 1, ..OpCounts::default() }.into(), [Vacuous; 3]),
    ];

    for (row, (change, verdicts)) in rows.into_iter().enumerate() {
        for (name, verdict) in [STALE_READ, SLO_MISSED, NODE_CRASHED].into_iter().zip(verdicts) {
            let mut input = expecting(of_run(&[], |run| *run = RunEnd::default()), &[], &[name]);
            input.checked.evaluation.add_report(figures::CHECK, Report::valid());
            change(&mut input);
            assert_eq!(input.results().verdict, verdict, "row {row}, {name}");
        }
    }
}
