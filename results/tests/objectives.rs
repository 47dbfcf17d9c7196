//! Figures agree with a naive computation, and objectives decide only what a run can show.

use growler_checker::history::{Event, EventType, Number, Process, pair};
use growler_checker::verdict::Report;
use growler_plan::Plan;
use growler_results::analysis::objective::{Assessment, Objective, Status};
use growler_results::analysis::performance::{Performance, measure, slices};
use growler_results::judge::Checked;
use growler_results::verdict::{OpCounts, Reason, RunEnd};
use growler_results::views::render::junit;
use growler_results::{Results, RunFolder, TestFile, Verdict};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::support::verdicts::{checked, results_of, results_of_run};

const MS: u64 = 1_000_000;
const MAIN: (u64, u64) = (1_000 * MS, 11_000 * MS);
const WORKERS: u64 = 1_000_000;

/// A request as it really happened.
#[derive(Clone, Copy)]
struct Request {
    f: &'static str,
    due: u64,
    sent: u64,
    end: u64,
    /// `ok`, or an error.
    outcome: &'static str,
    items: u64,
    is_burst: bool,
}

/// Reads that take 2 ms, one every 10 ms of the main phase.
fn reads(count: u64) -> Vec<Request> {
    let read = |sent| Request {
        f: "read",
        due: sent,
        sent,
        end: sent + 2 * MS,
        outcome: "ok",
        items: 1,
        is_burst: false,
    };
    (0..count).map(|nth| read(MAIN.0 + nth * 10 * MS)).collect()
}

fn history(requests: &[Request]) -> Vec<Event> {
    let mut events = Vec::new();
    for (nth, request) in (0..).zip(requests) {
        for item in 0..request.items {
            let invoke = Event {
                time: request.sent,
                client: Number::new(if request.is_burst { WORKERS + 1 + nth } else { nth }),
                intended: Number::new(request.due),
                ..Event::new(Process::Client(nth * 10 + item), EventType::Invoke, request.f, Value::Null)
            };
            let kind = match request.outcome {
                "ok" => EventType::Ok,
                "timeout" | "duplicate-delivery" => EventType::Info,
                _ => EventType::Fail,
            };
            let error = (kind != EventType::Ok).then(|| json!(request.outcome).into());
            events
                .extend([invoke.clone(), Event { time: request.end, kind, error, intended: None, ..invoke }]);
        }
    }
    events.sort_by_key(|event| event.time);
    (0..).zip(events).map(|(index, event)| Event { index, ..event }).collect()
}

fn test_file(pacing: &Value, recoveries: &Value) -> TestFile {
    let phases = json!([{"name": "main", "start_ns": MAIN.0, "end_ns": MAIN.1}]);
    let timings = json!({"phases": phases, "recoveries": recoveries});
    serde_json::from_value(json!({"options": {"concurrency": WORKERS}, "timings": timings, "pacing": pacing}))
        .unwrap()
}

fn figure(performance: &Performance, name: &str) -> Option<(f64, u64)> {
    performance.get(&name.parse().unwrap()).map(|measured| (measured.value, measured.samples))
}

fn random_requests(rng: &mut ChaCha8Rng) -> Vec<Request> {
    let count = rng.random_range(300..1500);
    let failures = [0.0, 0.004, 0.2][rng.random_range(0..3)];
    let request = |_| {
        let due = rng.random_range(0..12_000 * MS);
        let sent = due + rng.random_range(0..30 * MS);
        let outcomes: &[_] = match rng.random_bool(failures) {
            true => &["timeout", "http-500", "cap-reached", "duplicate-delivery"],
            false => &["ok", "ok", "condition-failed", "TransactionConflictException"],
        };
        Request {
            f: ["read", "write"][rng.random_range(0..2)],
            due,
            sent,
            end: sent + rng.random_range(1..200 * MS),
            outcome: outcomes[rng.random_range(0..4)],
            items: rng.random_range(1..4),
            is_burst: rng.random_bool(0.05),
        }
    };
    (0..count).map(request).collect()
}

#[test]
fn figures_agree_with_a_naive_computation() {
    let plan: Plan = serde_json::from_value(json!({"faults": [
        {"fault": "kill", "actual": [3_000 * MS, 4_000 * MS], "outcome": "installed"},
        {"fault": "pause", "actual": [10_000 * MS, 11_500 * MS], "outcome": "installed"},
    ]}))
    .unwrap();
    let recoveries =
        json!([{"healed_ns": 4_000 * MS, "deadline_ns": 9_000 * MS, "recovered_ns": 4_500 * MS}]);
    let test = test_file(&Value::Null, &recoveries);
    let in_fault =
        |from, to| (from <= 4_500 * MS && to >= 3_000 * MS) || (from <= 11_500 * MS && to >= 10_000 * MS);
    let in_main = |time| MAIN.0 <= time && time < MAIN.1;
    let is_served = |r: &Request| !["timeout", "http-500"].contains(&r.outcome);
    for seed in 0..12 {
        let mut requests = random_requests(&mut ChaCha8Rng::seed_from_u64(seed));
        let events = history(&requests);
        let found = measure(&pair(&events).unwrap(), Some(&test), Some(&plan)).unwrap();
        requests.retain(|r| !["cap-reached", "duplicate-delivery"].contains(&r.outcome));
        for kind in ["", "read.", "write."] {
            for (scope, wanted, seconds) in
                [("", None, 10.0), ("healthy.", Some(false), 7.5), ("faults.", Some(true), 2.5)]
            {
                let get = |metric: &str| figure(&found, &format!("{kind}{scope}{metric}")).unwrap();
                let of_kind = || requests.iter().filter(|r| kind.is_empty() || kind.starts_with(r.f));
                let in_scope = |from, to| wanted.is_none_or(|wanted| wanted == in_fault(from, to));
                let counted = of_kind().filter(|r| !r.is_burst && in_main(r.sent) && in_scope(r.due, r.end));
                let latencies: Vec<f64> = counted
                    .map(|r| if is_served(r) { (r.end - r.due) as f64 } else { f64::INFINITY })
                    .collect();
                let all = latencies.len();
                for (metric, rank) in
                    [("p50", 500), ("p90", 900), ("p95", 950), ("p99", 990), ("p99.9", 999), ("max", 1000)]
                {
                    let (value, samples) = get(metric);
                    let below = latencies.iter().filter(|latency| **latency < value).count();
                    let at_most = latencies.iter().filter(|latency| **latency <= value).count();
                    assert!(
                        below * 1000 < all * rank && at_most * 1000 >= all * rank,
                        "{seed} {kind}{scope}{metric}"
                    );
                    assert_eq!(samples, all as u64);
                }
                let objective = format!("{kind}{scope}p99<150ms").parse().unwrap();
                let run = Some((&TestFile { window: Some(1), ..test.clone() }, &RunEnd::default()));
                let window = Assessment::new(&[objective], &pair(&events).unwrap(), run, Some(&plan));
                let counts = results_of(&Checked { assessment: window, ..Checked::default() }).objectives[0]
                    .counts
                    .unwrap();
                let slow = latencies.iter().filter(|latency| **latency >= 150e6).count();
                assert_eq!((counts.samples, counts.observed), (all as u64, slow as u64));
                let served = latencies.iter().filter(|latency| latency.is_finite()).count();
                assert_eq!(get("availability").0, served as f64 / all as f64);
                let completed =
                    of_kind().filter(|r| is_served(r) && in_main(r.end) && in_scope(r.end, r.end));
                assert!((get("throughput").0 - completed.count() as f64 / seconds).abs() < 1e-9);
            }
        }
        assert_eq!(figure(&found, "recovery"), Some((500e6, 1)));
    }
}

/// The results of a run of these requests.
fn judged(objective: &str, requests: &[Request], test: &TestFile, checked: Checked, end: RunEnd) -> Results {
    let events = history(requests);
    let assessment =
        Assessment::new(&[objective.parse().unwrap()], &pair(&events).unwrap(), Some((test, &end)), None);
    results_of_run(&Checked { outcomes: OpCounts::of(&events).into(), assessment, ..checked }, test, end)
}

fn results(objective: &str, requests: &[Request], pacing: &Value) -> Results {
    judged(objective, requests, &test_file(pacing, &json!([])), Checked::default(), RunEnd::default())
}

fn verdict(objective: &str, requests: &[Request]) -> Verdict {
    results(objective, requests, &Value::Null).verdict
}

#[test]
fn limits_are_exact_and_need_enough_samples() {
    use Verdict::{Pass, Vacuous, Violation};
    for (objective, count, expected) in [
        ("read.p99<=2ms", 300, Pass),
        ("read.p99<2ms", 300, Violation),
        ("read.p99<=2ms", 299, Vacuous),
        ("read.p99<2ms", 299, Violation),
        ("read.p99<2ms", 4, Violation),
        ("read.p99<2ms", 3, Vacuous),
        ("availability>=100%", 1000, Vacuous),
        ("read.healthy.p50<3ms", 20, Pass),
        ("max<1ms", 1, Violation),
        ("max<3ms", 1, Vacuous),
        ("throughput>=100/s", 1000, Pass),
        ("throughput>100", 1000, Violation),
        ("availability>99%", 300, Pass),
        ("availability>99.9%", 1000, Vacuous),
        ("write.p50<1s", 1000, Vacuous),
        ("faults.p50<1s", 1000, Vacuous),
        ("recovery<1s", 1000, Vacuous),
    ] {
        assert_eq!(verdict(objective, &reads(count)), expected, "{objective} with {count}");
    }
}

#[test]
fn failed_requests_are_slower_than_any_limit_however_fast_they_fail() {
    for outcome in ["timeout", "http-500"] {
        let mut requests = reads(1000);
        requests.iter_mut().step_by(20).for_each(|request| request.outcome = outcome);
        let missed = results("read.p99<10ms", &requests, &Value::Null);
        let reason = "slo-missed: read.p99 is infinite over 1\u{202f}000 requests (only 95.00 % were served), but must be below 10ms";
        assert_eq!(
            (missed.verdict, &missed.reason_texts()[..]),
            (Verdict::Violation, &[reason.to_owned()][..])
        );
        assert_eq!(
            serde_json::from_value::<Results>(json!(missed)).unwrap(),
            missed,
            "infinity survives JSON"
        );
        assert!(junit::render(&missed, &TestFile::default()).unwrap().contains("type=\"slo-missed\""));
        assert_eq!(verdict("read.p95<10ms", &requests), Verdict::Pass);
        assert_eq!(verdict("availability>=95%", &requests), Verdict::Pass);
        assert_eq!(
            verdict("availability>99.99%", &requests),
            Verdict::Violation,
            "no more samples could help"
        );
    }
}

#[test]
fn arrivals_that_a_hang_kept_from_being_sent_count_as_slow() {
    assert_eq!(verdict("read.p99<10ms", &reads(800)), Verdict::Pass);
    let hung = results("read.p99<10ms", &reads(800), &json!({"backlog": 200, "backlog_age_ns": 2_000 * MS}));
    assert_eq!(hung.verdict, Verdict::Violation);
    assert_eq!(figure(hung.performance.as_ref().unwrap(), "read.p99"), Some((1_900e6, 1000)));
    assert!(hung.note_texts()[0].starts_with("about 200 requests were due but unsent"), "{:?}", hung.notes);
}

#[test]
fn a_starved_harness_decides_nothing_and_a_real_violation_wins() {
    let delayed = |objective, delays| results(objective, &reads(1000), &json!({"delays_ns": delays})).verdict;
    for objective in ["p99<1ms", "p99<1s"] {
        assert_eq!(delayed(objective, json!({"p90": 11 * MS})), Verdict::Vacuous);
        assert_eq!(delayed(objective, json!({"max": 2_000 * MS})), Verdict::Vacuous);
    }
    assert_eq!(delayed("p99<1ms", json!({"p99": 3 * MS / 2})), Verdict::Vacuous);
    assert_eq!(delayed("p99<1ms", json!({"p99": MS / 2})), Verdict::Violation);
    assert_eq!(delayed("p99<3ms", json!({"p99": 3 * MS / 2})), Verdict::Pass);

    let test = test_file(&json!({"delays_ns": {"p90": 11 * MS}}), &json!([]));
    let invalid = Report { valid: growler_checker::verdict::Validity::Invalid, ..Report::valid() };
    let wrong = checked([("linearizable".to_owned(), invalid)]);
    assert_eq!(judged("p99<1s", &reads(1000), &test, wrong, RunEnd::default()).verdict, Verdict::Violation);
}

#[test]
fn a_run_that_broke_off_misses_no_objective() {
    let end = RunEnd { reasons: vec![Reason::environment("the disk is full")], ..RunEnd::default() };
    let test = test_file(&Value::Null, &json!([]));
    let found = judged("p99<1ms", &reads(1000), &test, Checked::default(), end);
    assert_eq!((found.verdict, found.objectives[0].status), (Verdict::Environment, Status::Undecided));
}

#[test]
fn a_recovery_that_was_cut_short_took_at_least_that_long() {
    let heal = |recovered: Option<u64>, cut_short: Option<u64>| {
        let per = json!([
            {"node": "n1", "partition": "p0", "asked": "strong read", "acked_ns": 2_100 * MS},
            {"node": "n1", "partition": "p0", "asked": "write", "acked_ns": recovered},
        ]);
        json!([{"healed_ns": 2_000 * MS, "deadline_ns": 9_000 * MS, "recovered_ns": recovered, "cut_short_ns": cut_short, "per": per}])
    };
    for (objective, heals, expected) in [
        ("recovery<1s", heal(Some(2_900 * MS), None), Verdict::Pass),
        ("write.recovery<1s", heal(Some(3_100 * MS), None), Verdict::Violation),
        ("read.recovery<1s", heal(Some(3_100 * MS), None), Verdict::Pass),
        ("recovery<1s", heal(None, Some(2_500 * MS)), Verdict::Vacuous),
        ("recovery<1s", heal(None, Some(3_500 * MS)), Verdict::Violation),
        ("recovery<1h", heal(None, None), Verdict::Violation),
    ] {
        let found = judged(
            objective,
            &reads(100),
            &test_file(&Value::Null, &heals),
            Checked::default(),
            RunEnd::default(),
        );
        assert_eq!(found.verdict, expected, "{objective} of {heals}");
    }
}

#[test]
fn a_short_run_misses_exactly_if_good_samples_could_not_save_it() {
    for text in [
        "p50<5ms",
        "p90<5ms",
        "p95<5ms",
        "read.p99<5ms",
        "availability>=99%",
        "availability>99%",
        "availability>=70%",
    ] {
        let needed = text.parse::<Objective>().unwrap().samples_needed();
        for bad in 0..13 {
            let with = |count| {
                let mut requests = reads(count);
                requests.iter_mut().take(bad).for_each(|request| request.outcome = "timeout");
                results(text, &requests, &Value::Null).objectives[0].status
            };
            let expected = if with(needed) == Status::Missed { Status::Missed } else { Status::Undecided };
            assert_eq!(with(15), expected, "{text} with {bad}");
        }
    }
    let needed = |text: &str| text.parse::<Objective>().unwrap().samples_needed();
    assert_eq!([needed("availability>=100%"), needed("read.availability>=99.99%")], [30_000; 2]);
    // One very slow request does not make certain those that growler's own delay explains.
    let mut requests = reads(50);
    requests[0].end += 500 * MS;
    assert_eq!(
        results("p99<1ms", &requests, &json!({"delays_ns": {"p50": 2 * MS, "p99": 2 * MS}})).verdict,
        Verdict::Vacuous
    );
}

#[test]
fn a_window_fails_only_by_what_it_proves_alone() {
    let window = |objective, slow, pacing: Value, end: RunEnd| {
        let mut requests = reads(200);
        requests.iter_mut().take(slow).for_each(|request| request.end += 420 * MS);
        let test = TestFile { window: Some(1), ..test_file(&pacing, &json!([])) };
        let found = judged(objective, &requests, &test, Checked::default(), end);
        (found.verdict, found.objectives[0].counts.map(|counts| (counts.observed, counts.certain)))
    };
    let plain = |objective, slow| window(objective, slow, Value::Null, RunEnd::default());
    assert_eq!(plain("p99<100ms", 0), (Verdict::Pass, Some((0, 0))));
    assert_eq!(plain("p99<100ms", 5), (Verdict::Pass, Some((5, 5))));
    assert_eq!(plain("p99<100ms", 200), (Verdict::Violation, Some((200, 200))));
    assert_eq!(plain("max<100ms", 1), (Verdict::Violation, Some((1, 1))));
    assert_eq!(plain("throughput>19", 0), (Verdict::Pass, Some((200, 200))));
    assert_eq!(plain("throughput>40", 0), (Verdict::Pass, Some((200, 400))));
    assert_eq!(plain("write.p99<1s", 0), (Verdict::Pass, None));
    let starved = json!({"delays_ns": {"p90": 11 * MS}});
    assert_eq!(window("p99<100ms", 200, starved.clone(), RunEnd::default()), (Verdict::Pass, Some((200, 0))));
    let mut requests = reads(1000);
    requests[..400].iter_mut().for_each(|request| request.outcome = "timeout");
    for (pacing, expected) in [(Value::Null, Verdict::Violation), (starved, Verdict::Pass)] {
        let test = TestFile { window: Some(1), ..test_file(&pacing, &json!([])) };
        assert_eq!(
            judged("throughput>90", &requests, &test, Checked::default(), RunEnd::default()).verdict,
            expected
        );
    }
    let alone = results("throughput>40", &reads(200), &Value::Null);
    assert!(alone.reasons[0].text.ends_with("growler's rate asked for only 20.0/s"), "{:?}", alone.reasons);
    let outage = RunEnd { reasons: vec![Reason::environment("outage")], ..RunEnd::default() };
    assert_eq!(window("p99<100ms", 200, Value::Null, outage), (Verdict::Environment, Some((200, 0))));
}

#[test]
fn a_busy_machine_and_growlers_delay_excuse_only_the_requests_that_they_can_explain() {
    let status = |objective, slow: std::ops::Range<usize>, pacing: Value, window| {
        let mut requests = reads(200);
        requests[slow].iter_mut().for_each(|request| request.end += 420 * MS);
        // It affects the first 20 requests.
        let busy = json!({"busy": [{"start_ns": MAIN.0, "end_ns": MAIN.0 + 99 * MS, "taken_ns": 99 * MS}]});
        let outside_cpu = serde_json::from_value(busy).unwrap();
        let test = TestFile { window, outside_cpu, ..test_file(&pacing, &json!([])) };
        judged(objective, &requests, &test, Checked::default(), RunEnd::default()).objectives.remove(0)
    };
    for window in [None, Some(1)] {
        assert_eq!(status("p99<100ms", 0..200, Value::Null, window).status, Status::Missed);
        assert_eq!(status("p99<100ms", 0..23, Value::Null, window).status, Status::Undecided);
        // Growler stalled for a twentieth of the time.
        let stall = json!({"delays_ns": {"p95": 0, "p99": 400 * MS, "p99.9": 500 * MS, "max": 500 * MS}});
        assert_eq!(status("p99<100ms", 100..110, stall, window).status, Status::Undecided);
        // More requests than its share can arrive during one short stall.
        let stall = json!({"delays_ns": {"p99": 0, "p99.9": 450 * MS, "max": 500 * MS}});
        assert_eq!(status("max<100ms", 100..106, stall, window).status, Status::Undecided);
    }
    assert_eq!(status("p99<100ms", 0..24, Value::Null, None).status, Status::Missed);
    let why = status("p99<100ms", 0..20, Value::Null, Some(1)).explanation;
    assert!(why.contains("a shortage of CPU"), "{why}");
}

#[test]
fn slices_divide_the_main_phase() {
    let folder = tempfile::tempdir().unwrap();
    let mut requests = reads(1000);
    requests[900..].iter_mut().for_each(|request| request.end += MS);
    let lines: Vec<_> = history(&requests).iter().map(|event| json!(event).to_string() + "\n").collect();
    std::fs::write(folder.path().join("history.jsonl"), lines.concat()).unwrap();
    let run = RunFolder::open(folder.path()).unwrap();
    run.write_json(&run.test_json(), &test_file(&Value::Null, &json!([]))).unwrap();
    let medians: Vec<_> =
        slices(&run, 10).unwrap().iter().map(|slice| figure(slice, "p50").unwrap()).collect();
    assert_eq!(medians, [vec![(2e6, 100); 9], vec![(3e6, 100)]].concat());
}

#[test]
fn objectives_are_read_as_written_or_refused_with_the_reason() {
    for text in
        ["read.healthy.p99.9<=1.5s", "p50<500us", "faults.availability>=99.9%", "index-read.throughput>5/s"]
    {
        assert_eq!(text.parse::<Objective>().unwrap().to_string(), text);
    }
    assert_eq!(" read.p99 < 10 ms".parse::<Objective>().unwrap().to_string(), "read.p99<10ms");
    for (text, reason) in [
        ("read.p99", "in quotes"),
        ("read.p98<1ms", "does not end in a metric"),
        ("read.helthy.p99<1ms", "SCOPE is `healthy` or `faults`"),
        ("p99>1ms", "use `<` or `<=`"),
        ("p99<10", "not a duration"),
        ("p99<-1ms", "not a duration"),
        ("availability>99.9", "not a fraction"),
        ("availability>100%", "cannot be above 100%"),
        ("throughput>NaN", "not requests per second"),
        ("faults.recovery<1s", "has no scope"),
    ] {
        let refusal = text.parse::<Objective>().unwrap_err();
        assert!(refusal.contains(reason), "{text}: {refusal}");
    }
}
