//! The bound on naming further findings: it starts only at a finding that fails the run, and the result shows it.

use growler_checker::evaluation::Plan;
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::verdict::Report;
use growler_checker::{Evaluation, Options};
use serde_json::json;

/// With `allowed`, every other anomaly fails the run. Without it, all findings are wanted.
fn evaluate(model: &str, events: &[Event], allowed: Option<&[&str]>) -> Evaluation {
    evaluate_with(&Options { model: Some(model.to_owned()), ..Options::default() }, events, allowed)
}

fn evaluate_with(options: &Options, events: &[Event], allowed: Option<&[&str]>) -> Evaluation {
    let history = History::new(events).unwrap();
    let mut plan = Plan::new(&history, options).unwrap();
    if let Some(allowed) = allowed {
        plan.fail_unless(&Vec::from_iter(allowed.iter().map(|&name| name.to_owned())));
    }
    let mut evaluation = plan.begin();
    plan.run(&history, &mut evaluation);
    assert_eq!(evaluation.defects, [""; 0]);
    evaluation
}

fn report(evaluation: &Evaluation) -> &Report {
    &evaluation.reports["linearizable"]
}

fn is_cut_short(evaluation: &Evaluation) -> bool {
    report(evaluation).unknown.iter().any(|why| why.contains("naming further findings was cut short"))
}

fn steps(evaluation: &Evaluation) -> u64 {
    ["steps", "certificate_steps"].iter().map(|stat| report(evaluation).stats[*stat].as_u64().unwrap()).sum()
}

/// A register with a stale read in every hundredth of its `rounds`. Its last write is lost.
fn stale_reads(rounds: u64) -> Vec<Event> {
    let round = |history: HistoryBuilder, nth: u64| {
        let history = history.write(0, nth);
        if nth % 100 == 50 { history.read(1, nth - 1) } else { history }.read(1, nth)
    };
    let history = (1..=rounds).fold(HistoryBuilder::new(), round);
    history.write(0, rounds + 1).read(1, rounds).read(1, rounds).events()
}

/// A lock that repeats a fencing token in every fiftieth of its `rounds`.
fn repeated_tokens(rounds: u64) -> Vec<Event> {
    let round = |history: HistoryBuilder, nth: u64| {
        let token = nth - u64::from(nth.is_multiple_of(50));
        history.invoke(0, "acquire", ()).ok(0, token).invoke(0, "release", ()).ok(0, ())
    };
    (1..=rounds).fold(HistoryBuilder::new(), round).events()
}

#[test]
fn an_allowed_finding_hides_no_later_one() {
    let events = stale_reads(4_000);
    let allowing = evaluate("register", &events, Some(&["stale-read"]));
    assert!(
        allowing.findings().any(|finding| finding.name() == "lost-write"),
        "{:?}",
        report(&allowing).stats
    );
    assert!(!allowing.passes(&["stale-read"]));

    let all = evaluate("register", &events, None);
    assert!(!is_cut_short(&all) && all.findings().count() == 41);
    assert_eq!(report(&evaluate("register", &events, Some(&["nonlinearizable"]))), report(&all));
}

#[test]
fn a_failing_finding_bounds_the_rest_and_the_result_can_never_pass() {
    for (model, events) in [("register", stale_reads(5_000)), ("mutex", repeated_tokens(3_000))] {
        let bounded = evaluate(model, &events, Some(&[]));
        assert!(is_cut_short(&bounded) && bounded.findings().count() > 0, "{model}");
        assert!(steps(&bounded) < 400_000, "{model}: {}", steps(&bounded));
        assert!(!bounded.passes(&["nonlinearizable"]), "{model}");
    }
}

#[test]
fn the_bound_does_not_touch_a_short_history_or_a_single_finding() {
    let txn = |history: HistoryBuilder, step| history.invoke(0, "txn", json!([&step])).ok(0, json!([step]));
    let writes = (1..=5_000).fold(HistoryBuilder::new(), |history, nth| txn(history, json!(["w", "x", nth])));
    let one_stale = txn(txn(writes, json!(["r", "x", 10])), json!(["r", "x", 5_000])).events();

    for (model, events) in [("register", stale_reads(500)), ("multi-register", one_stale)] {
        let bounded = evaluate(model, &events, Some(&[]));
        assert_eq!(report(&bounded), report(&evaluate(model, &events, None)), "{model}");
        assert!(bounded.findings().count() > 0 && !is_cut_short(&bounded), "{model}");
    }
}

fn against(promise: &str) -> Options {
    Options { model: Some("register".to_owned()), promise: Some(promise.to_owned()), ..Options::default() }
}

#[test]
fn sequential_stops_searching_only_after_a_finding_that_fails_the_run() {
    let missed = |history: HistoryBuilder, key: &str| history.on(key).write(0, 1).read(0, ());
    let first = missed(HistoryBuilder::new(), "first").on("between");
    let events =
        missed((1..=40_000).fold(first, |history, nth| history.write(1, nth).read(2, nth)), "last").events();

    for (allowed, count, is_cut_short) in [(&[][..], 1, true), (&["nonsequential"], 2, false)] {
        let evaluation = evaluate_with(&against("sequential"), &events, Some(allowed));
        let Report { findings, unknown, .. } = &evaluation.reports["sequential"];
        assert_eq!(
            (findings.len(), unknown.concat().contains("cut short")),
            (count, is_cut_short),
            "{unknown:?}"
        );
    }
}

#[test]
fn causal_counts_the_findings_that_it_does_not_prove() {
    let missed_cause = |history: HistoryBuilder, nth: u64| {
        let (cause, effect) = (format!("cause{nth}"), format!("effect{nth}"));
        history.on(&*cause).write(0, 1).on(&*effect).write(0, 2).read(1, 2).on(&*cause).read(1, ())
    };
    let events = (0..30).fold(HistoryBuilder::new(), missed_cause).events();
    for allowed in [Some(&[][..]), None] {
        let evaluation = evaluate_with(&against("causal"), &events, allowed);
        let report = &evaluation.reports["causal"];
        assert_eq!(report.stats["causality-violated"], 30);

        let unlisted = report.unlisted_origins.iter().flat_map(|(_, origins)| origins);
        let proved = report.findings.len() + unlisted.count();
        assert_eq!((proved, report.is_cut_short()), if allowed.is_some() { (10, true) } else { (30, false) });
    }
}
