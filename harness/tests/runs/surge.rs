//! The return of goodput after surges, and the figures of `noisy-neighbour`, on simulated runs and a real one.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use growler_checker::history::{Event, EventType, Number, Process, pair};
use growler_plan::Plan;
use growler_results::analysis::objective::{Assessment, Objective, Status};
use growler_results::judge::{Checked, judge_findings};
use growler_results::verdict::{Expectations, OpCounts};
use growler_results::{RecordedRun, Results, TestFile, Verdict};
use serde_json::{Value, json};

use crate::support::store::Store;
use crate::support::{TestRun, json as read, latest, run, stderr, stdout};

const MS: u64 = 1_000_000;
const THROTTLED: &str = "ProvisionedThroughputExceededException";

/// A simulated run of 20 s, whose recovery deadline is 5 s. Times are in ms.
struct Simulation {
    events: Vec<Event>,
    test: Value,
    faults: Vec<Value>,
}

impl Simulation {
    /// A worker's read every 10 ms. `error` says how the nth, which is sent at that time, fails.
    fn new(error: impl Fn(u64, u64) -> Option<&'static str>) -> Self {
        let timings =
            json!({"phases": [{"name": "main", "start_ns": 0, "end_ns": 20_000 * MS}], "recoveries": []});
        let test = json!({"options": {"concurrency": 1}, "timings": timings});
        let mut run = Self { events: Vec::new(), test, faults: Vec::new() };
        (0..2000).for_each(|nth| run.read(0, "k0", nth * 10, error(nth, nth * 10)));
        run
    }

    fn read(&mut self, client: u64, key: &str, at: u64, error: Option<&str>) {
        let invoke = Event {
            time: at * MS,
            client: Number::new(client),
            intended: Number::new(at * MS),
            key: Some(key.into()),
            node: Some(["n1", "n2"][(at / 10 % 2) as usize].into()),
            ..Event::new(Process::Client(client), EventType::Invoke, "read", Value::Null)
        };
        let kind = if error.is_some() { EventType::Fail } else { EventType::Ok };
        let error = error.map(|error| json!(error).into());
        self.events
            .extend([invoke.clone(), Event { time: (at + 1) * MS, kind, error, intended: None, ..invoke }]);
    }

    fn fault(mut self, kind: &str, from: u64, to: u64) -> Self {
        let (actual, evidence) = ([from * MS, to * MS], json!({"offered": 1000, "added": 900}));
        self.faults
            .push(json!({"fault": kind, "actual": actual, "outcome": "installed", "evidence": evidence}));
        let recovery =
            json!({"healed_ns": to * MS, "deadline_ns": (to + 5000) * MS, "recovered_ns": to * MS});
        self.test["timings"]["recoveries"].as_array_mut().unwrap().push(recovery);
        self
    }

    /// With noise from 8 s to 18 s, of which a request is sent `every` so many ms.
    fn noisy(mut self, every: usize) -> Self {
        self.test["neighbours"] = json!({"noisy_prefix": "noisy", "noise_ns": [8000 * MS, 18_000 * MS], "noise_rate": 100,
            "quiet_nodes": ["n1"], "noisy_nodes": ["n2"]});
        (8000..18_000).step_by(every).for_each(|at| self.read(2, "noisy0", at, Some(THROTTLED)));
        self
    }

    /// Other processes took 60 % of the CPU in these periods.
    fn busy(mut self, periods: &[[u64; 2]]) -> Self {
        let period = |[from, to]: &[u64; 2]| json!({"start_ns": from * MS, "end_ns": to * MS, "taken_ns": (to - from) * MS * 6 / 10});
        self.test["outside_cpu"] = json!({"busy": periods.iter().map(period).collect::<Value>()});
        self
    }

    fn results(self, objectives: &[&str]) -> Results {
        self.results_with(objectives, Expectations::default())
    }

    fn results_with(mut self, objectives: &[&str], expectations: Expectations) -> Results {
        self.events.sort_by_key(|event| event.time);
        let events: Vec<_> = (0..).zip(self.events).map(|(index, event)| Event { index, ..event }).collect();
        let test: TestFile = serde_json::from_value(self.test).unwrap();
        let plan: Plan = serde_json::from_value(json!({"faults": self.faults})).unwrap();
        let objectives: Vec<Objective> = objectives.iter().map(|text| text.parse().unwrap()).collect();
        let end = test.end.clone().unwrap_or_default().into();
        let assessment =
            Assessment::new(&objectives, &pair(&events).unwrap(), Some((&test, &end)), Some(&plan));
        let checked = Checked {
            outcomes: OpCounts::of(&events).into(),
            assessment,
            expectations,
            ..Checked::default()
        };
        let run = test.end.is_some().then(|| RecordedRun { test, end, ..RecordedRun::default() });
        judge_findings(&checked, run.as_ref()).results(run.as_ref())
    }

    #[track_caller]
    fn is(self, verdict: Verdict, words: &str) {
        let results = self.results(&[]);
        assert!(results.checks.contains_key("goodput"));
        assert!(
            results.verdict == verdict && results.reason_texts().concat().contains(words),
            "{:?}",
            results.reasons
        );
    }
}

/// A surge from 3 s to 5 s. From its start `until` then, so many of ten requests fail with `error`.
fn surged(until: u64, tenths: u64, error: &'static str) -> Simulation {
    Simulation::new(|nth, at| ((3000..until).contains(&at) && nth % 10 < tenths).then_some(error))
        .fault("surge", 3000, 5000)
}

fn missed_recovery() -> Value {
    json!({"healed_ns": 5000 * MS, "allowed_ns": 5000 * MS, "node": "n1", "partition": "p1", "asked": "write"})
}

#[test]
fn goodput_must_return_to_four_fifths_within_the_deadline() {
    surged(5000, 10, "timeout").is(Verdict::Pass, "");
    surged(9900, 10, "timeout").is(Verdict::Pass, "");
    surged(20_000, 1, "timeout").is(Verdict::Pass, "");
    surged(10_500, 10, "timeout").is(Verdict::Violation, "metastable-failure");
    surged(20_000, 3, "http-503").is(Verdict::Violation, "100/s before and 70.0/s after");
    let flickers = |_, at| (at >= 3000 && !(7000..8000).contains(&at)).then_some("timeout");
    Simulation::new(flickers).fault("surge", 3000, 5000).is(Verdict::Violation, "metastable-failure");
}

#[test]
fn a_collapse_is_not_the_baseline_of_the_next_surge() {
    surged(20_000, 5, "timeout").fault("surge", 8000, 9000).is(Verdict::Violation, "surge from 8");
    surged(9000, 5, "timeout").fault("surge", 8000, 9000).is(Verdict::Pass, "");
}

#[test]
fn what_the_system_may_not_be_to_blame_for_is_undecided() {
    surged(20_000, 5, THROTTLED).is(Verdict::Vacuous, "burst capacity");
    surged(20_000, 10, THROTTLED).is(Verdict::Violation, "metastable-failure");
    surged(20_000, 10, "timeout").fault("kill", 6000, 7000).is(Verdict::Vacuous, "another fault");
    surged(5000, 10, "timeout").fault("kill", 9000, 10_000).is(Verdict::Pass, "");
    Simulation::new(|_, _| None).fault("surge", 200, 2000).is(Verdict::Vacuous, "too few requests");
    Simulation::new(|_, _| None).fault("surge", 18_000, 19_500).is(Verdict::Vacuous, "end of the load");

    let mut starved = surged(20_000, 10, "timeout");
    starved.test["pacing"] = json!({"delays_ns": {"p90": 50 * MS}});
    starved.is(Verdict::Vacuous, "short of CPU");
    let mut late_in_the_surge = surged(20_000, 10, "timeout");
    late_in_the_surge.test["pacing"] = json!({"delays_ns": {"p90": 50 * MS}, "calm_delays_ns": {"p90": 0}});
    late_in_the_surge.is(Verdict::Violation, "metastable-failure");

    let mut idle = surged(0, 0, "timeout");
    idle.events.retain(|event| event.time < 5000 * MS || (event.time / (10 * MS)).is_multiple_of(2));
    idle.is(Verdict::Vacuous, "the load may have changed");
    let mut weak = surged(0, 0, "timeout");
    weak.faults[0]["evidence"] = json!({"offered": 250, "added": 50});
    weak.is(Verdict::Vacuous, "not delivered");
}

#[test]
fn a_busy_machine_explains_lost_goodput_but_not_throttling() {
    let lost = |error, periods: &[[u64; 2]]| surged(20_000, 10, error).busy(periods);
    lost("timeout", &[[6000, 12_000]]).is(Verdict::Vacuous, "took 60 % of the CPU for 6.00 s");
    lost("timeout", &[[0, 3000], [9000, 9500], [13_000, 20_000]])
        .is(Verdict::Violation, "metastable-failure");
    lost(THROTTLED, &[[0, 20_000]]).is(Verdict::Violation, "metastable-failure");
    surged(5000, 10, "timeout").busy(&[[0, 20_000]]).is(Verdict::Pass, "");
}

#[test]
fn a_busy_machine_explains_an_objective_only_if_it_is_met_in_the_rest_of_the_time() {
    use rand::{RngExt, SeedableRng};
    let mut random = rand::rngs::ChaCha8Rng::seed_from_u64(62);
    let mut seen = std::collections::BTreeSet::new();
    for _ in 0..60 {
        let mut period = || {
            let from = random.random_range(0..150_u64) * 100 + 5;
            [from, from + random.random_range(1..50_u64) * 100]
        };
        let ([from, to], busy) = (period(), [period(), period()]);
        let fails = |at: &u64| (from..to).contains(at);
        let is_quiet = |at: &u64| busy.iter().all(|[from, to]| !(*from..2 * to - from).contains(at));
        let failures = (0..20_000).step_by(10).filter(fails);
        let expected = match (failures.clone().count(), failures.filter(is_quiet).count()) {
            (..=100, _) => Status::Met,
            (_, ..=100) => Status::Undecided,
            _ => Status::Missed,
        };
        let run = Simulation::new(|_, at| fails(&at).then_some("timeout")).busy(&busy);
        let found = run.results(&["p95<1s", "availability>=95%"]).objectives;
        assert_eq!([found[0].status, found[1].status], [expected; 2], "{from} to {to}, {busy:?}");
        seen.insert(expected.name());
    }
    assert_eq!(seen.len(), 3);
    let status = |error, objective, to| {
        Simulation::new(|_, _| error).busy(&[[0, to]]).results(&[objective]).objectives[0].status
    };
    assert_eq!(status(None, "throughput>150", 5000), Status::Undecided);
    assert_eq!(status(None, "throughput>150", 2000), Status::Missed);
    assert_eq!(status(Some(THROTTLED), "availability>=95%", 20_000), Status::Missed);
}

#[test]
fn a_busy_machine_explains_a_missed_recovery_if_it_took_half_of_the_time() {
    let judged = |periods: &[[u64; 2]], objectives: &[&str]| {
        let mut run = Simulation::new(|_, _| None).fault("kill", 3000, 5000).busy(periods);
        run.test["timings"]["recoveries"][0]["recovered_ns"] = Value::Null;
        run.test["end"] = json!({"not_recovered": [missed_recovery()]});
        run.results(objectives)
    };
    let excused = judged(&[[5000, 8000]], &["recovery<3s"]);
    assert_eq!((excused.verdict, excused.objectives[0].status), (Verdict::Vacuous, Status::Undecided));
    assert!(excused.reason_texts().concat().contains("recovery is undecided"), "{:?}", excused.reasons);
    for periods in [&[][..], &[[6000, 6500]], &[[10_000, 20_000]]] {
        let found = judged(periods, &["recovery<3s"]);
        assert_eq!(
            (found.checks["recovery"].findings.len(), found.objectives[0].status),
            (1, Status::Missed)
        );
    }
}

#[test]
fn a_run_that_allows_or_expects_its_miss_still_passes_on_a_busy_machine() {
    for name in ["metastable-failure", "slo-missed", "not-recovered"] {
        let verdict = |allow: &[&str], expect: &[&str]| {
            let mut run = surged(if name == "metastable-failure" { 12_000 } else { 5000 }, 10, "timeout");
            if name == "not-recovered" {
                run.test["end"] = json!({"not_recovered": [missed_recovery()]});
            }
            let [allow, expect] =
                [allow, expect].map(|names| names.iter().map(ToString::to_string).collect());
            let objectives = if name == "slo-missed" { &["p99<1s"][..] } else { &[] };
            run.test["timings"]["recoveries"][0]["recovered_ns"] = json!(9900 * MS);
            run.busy(&[[0, 20_000]]).results_with(objectives, Expectations { allow, expect }).verdict
        };
        let found = [verdict(&[], &[]), verdict(&[name], &[]), verdict(&[], &[name])];
        assert_eq!(found, [Verdict::Vacuous, Verdict::Pass, Verdict::Pass], "{name}");
    }
}

#[test]
#[ignore = "long"]
fn outside_cpu_is_measured_for_a_server_that_growler_did_not_start() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let output = TestRun::new(&out).endpoint(store.url()).options("--rate 20").output();
    let measured = &read(&latest(out.path()).join("test.json"))["outside_cpu"]["measured_ns"];
    assert!(measured.as_u64() > Some(0), "{}{}", stdout(&output), stderr(&output));
}

#[test]
#[ignore = "long"]
fn a_busy_machine_explains_a_quiet_tables_miss_only_by_the_affected_requests() {
    let status = |error, periods: &[[u64; 2]]| {
        let run =
            Simulation::new(|nth, at| (at >= 8000 && nth % 10 < 3).then_some(error)).noisy(10).busy(periods);
        run.results(&["quiet.goodput>=90%"]).objectives[0].status
    };
    assert_eq!(status("timeout", &[[8000, 12_000]]), Status::Undecided);
    assert_eq!(status("timeout", &[[0, 3000], [9000, 9500]]), Status::Missed);
    assert_eq!(status(THROTTLED, &[[0, 20_000]]), Status::Missed);
}

#[test]
#[ignore = "long"]
fn the_quiet_table_is_compared_with_itself_before_the_noise() {
    let judged = |tenths, every| {
        let fails = |nth, at| (at >= 8000 && nth % 10 < tenths).then_some(THROTTLED);
        let evaluation =
            Simulation::new(fails).noisy(every).results(&["quiet.goodput>=90%"]).objectives.remove(0);
        (evaluation.status, evaluation.measured.unwrap().value)
    };
    assert_eq!(judged(0, 10), (Status::Met, 1.0));
    assert_eq!(judged(2, 10), (Status::Missed, 0.8));
    assert_eq!(judged(0, 100), (Status::Undecided, 1.0));
    assert_eq!(judged(2, 100), (Status::Missed, 0.8));
}

#[test]
#[ignore = "long"]
fn only_requests_to_live_nodes_for_a_live_cell_must_be_served() {
    let judged = |lost| {
        // Odd requests go to n2.
        let fails =
            |nth, at| ((9000..11_000).contains(&at) && (nth % 2 == 1 || nth == lost)).then_some("timeout");
        let mut run = Simulation::new(fails).noisy(10).fault("cell", 9000, 11_000);
        run.faults[0]["targets"] = json!(["n2"]);
        let evaluation = run.results(&["survivor.availability>=100%"]).objectives.remove(0);
        let measured = evaluation.measured.unwrap();
        (evaluation.status, measured.value, measured.samples)
    };
    assert_eq!(judged(0), (Status::Met, 1.0, 100));
    assert_eq!(judged(1000), (Status::Missed, 0.99, 100));
}

#[test]
#[ignore = "long"]
fn a_run_of_neighbours_uses_both_tables_and_a_recheck_agrees() {
    let out = tempfile::tempdir().unwrap();
    let output = TestRun::new(&out).options("--workload noisy-neighbour --rate 50").output();
    let folder = latest(out.path());
    let results = read(&folder.join("results.json"));
    assert_eq!(results["checks"]["linearizable"]["valid"], true, "{}{}", stdout(&output), stderr(&output));
    assert!(read(&folder.join("test.json"))["outside_cpu"]["measured_ns"].as_u64() > Some(0));
    let history = std::fs::read_to_string(folder.join("history.jsonl")).unwrap();
    assert!(history.contains("\"noisy0\"") && history.contains("\"k0\""));
    let again = stdout(&run(&["check", folder.to_str().unwrap(), "--json"]));
    assert_eq!(serde_json::from_str::<Value>(&again).unwrap(), results);
}
