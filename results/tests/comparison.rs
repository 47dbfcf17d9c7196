//! Comparisons of synthetic suites: the rules, and the rates of false and missed alarms in a seeded simulation.

mod settings;

use std::path::Path;

use growler_results::Verdict;
use growler_results::views::comparison::{Options, compare};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tempfile::TempDir;

const MS: f64 = 1e6;

fn write(path: &Path, value: &Value) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, value.to_string()).unwrap();
}

/// The results.json of a run that passed with these figures.
fn passed(figures: &[(&str, f64)]) -> Value {
    let figures = figures.iter().map(|(name, value)| (*name, json!({"value": value, "samples": 1000})));
    json!({
        "verdict": "pass", "valid": true, "checks": {}, "stats": {"ops": 1000, "ok": 1000, "fail": 0, "info": 0},
        "performance": {"figures": figures.collect::<Value>()},
    })
}

fn steady() -> Value {
    passed(&[("p50", 10.0 * MS)])
}

fn with(mut results: Value, pointer: &str, value: Value) -> Value {
    *pointer.split('/').fold(&mut results, |parent, name| &mut parent[name]) = value;
    results
}

fn violated(anomaly: &str) -> Value {
    let anomalies = json!([{"type": anomaly, "ops": [], "explanation": "<b>seen</b>"}]);
    let check = json!({"valid": false, "anomalies": anomalies, "stats": {}});
    with(with(steady(), "checks/linearizable", check), "verdict", json!("violation"))
}

/// A suite's directory, given each row's results by seed. A null run was never started.
fn suite(rows: &[(&str, Vec<Value>)]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let row = |(at, (name, runs)): (usize, &(&str, Vec<Value>))| {
        let run = |(seed, results): (u64, &Value)| {
            let run = format!("{at}-{seed}");
            write(&directory.path().join(&run).join("test.json"), &json!({"seed": seed}));
            write(&directory.path().join(&run).join("results.json"), results);
            json!({"seed": seed, "verdict": results["verdict"], "counts_as": results["verdict"], "run": run})
        };
        let verdicts = runs.iter().filter_map(|run| serde_json::from_value(run["verdict"].clone()).ok());
        let (verdict, runs) =
            (verdicts.reduce(Verdict::combine), (1..).zip(runs).map(run).collect::<Value>());
        json!({"name": name, "test": name, "options": {}, "judge": true, "verdict": verdict, "runs": runs})
    };
    let rows: Value = rows.iter().enumerate().map(row).collect();
    write(&directory.path().join("suite.json"), &json!({"name": "suite", "rows": rows}));
    directory
}

fn compared_with(a: &TempDir, b: &TempDir, options: &Options) -> Value {
    serde_json::to_value(compare(a.path(), b.path(), options).unwrap()).unwrap()
}

fn compared(a: &TempDir, b: &TempDir) -> Value {
    compared_with(a, b, &Options::default())
}

fn one_row(a: Vec<Value>, b: Vec<Value>) -> Value {
    compared(&suite(&[("row", a)]), &suite(&[("row", b)]))
}

/// A busy machine: a suite's runs share a drift, tails vary more, and now and then a stall multiplies a run's tail.
struct Machine(ChaCha8Rng);

impl Machine {
    fn normal(&mut self) -> f64 {
        (0..12).map(|_| self.0.random::<f64>()).sum::<f64>() - 6.0
    }

    fn run(&mut self, drift: f64, slowdown: f64) -> Value {
        let own = 0.06 * self.normal();
        // Pareto, with a heavy tail.
        let stall =
            if self.0.random_bool(0.15) { (1.0 - self.0.random::<f64>()).powf(-1.0 / 1.2) } else { 1.0 };
        let mut figures = Vec::new();
        for operation in ["", "read.", "write."] {
            for (metric, base, spread, stall) in
                [("p50", 10.0, 1.0, 1.0), ("p90", 14.0, 1.5, stall.sqrt()), ("p99", 25.0, 3.0, stall)]
            {
                let noise = (spread * (drift + own + 0.04 * self.normal())).exp();
                figures.push((format!("{operation}{metric}"), base * MS * noise * stall * slowdown));
            }
            figures.push((format!("{operation}throughput"), 500.0 * (-drift - own).exp()));
        }
        passed(&figures.iter().map(|(name, value)| (name.as_str(), *value)).collect::<Vec<_>>())
    }

    fn suite(&mut self, seeds: usize, slowdown: f64) -> TempDir {
        let drift = 0.07 * self.normal();
        suite(&["a", "b"].map(|name| (name, (0..seeds).map(|_| self.run(drift, slowdown)).collect())))
    }

    /// In how many of 100 independent pairs of suites the alarm is raised.
    fn alarms(seeds: usize, slowdown: f64) -> usize {
        let mut machine = Self(ChaCha8Rng::seed_from_u64(48));
        let mut verdict = || {
            let (a, b) = (machine.suite(seeds, 1.0), machine.suite(seeds, slowdown));
            compare(a.path(), b.path(), &Options::default()).unwrap().verdict
        };
        (0..100).filter(|_| verdict() == Verdict::Violation).count()
    }
}

#[test]
fn unchanged_suites_rarely_raise_the_alarm() {
    let alarms = Machine::alarms(3, 1.0);
    assert!(alarms <= 2, "{alarms} of 100");
}

#[test]
fn a_doubled_latency_is_caught() {
    let alarms = Machine::alarms(3, 2.0);
    assert!(alarms >= 95, "{alarms} of 100");
}

#[test]
fn without_a_floor_the_interval_is_welchs() {
    let runs = |logs: [f64; 3]| logs.map(|log| passed(&[("p50", log.exp() * MS)])).to_vec();
    let (a, b) = (suite(&[("row", runs([0.9, 1.0, 1.1]))]), suite(&[("row", runs([1.4, 1.5, 1.6]))]));
    let mut options = Options { noise: 0.0, ..Options::default() };
    // From a table: the 97.5 % quantile of t with four degrees of freedom is 2.776.
    let margin = 2.776 * (0.02_f64 / 3.0).sqrt();
    let figure = &compared_with(&a, &b, &options)["rows"][0]["figures"][0];
    for (end, log) in [("low", 0.5 - margin), ("estimate", 0.5), ("high", 0.5 + margin)] {
        assert!((figure["change"][end].as_f64().unwrap() - log.exp_m1()).abs() < 1e-3, "{figure}");
    }
    assert_eq!(figure["outcome"], "regression");
    options.threshold = 0.4;
    let tolerant = compared_with(&a, &b, &options);
    assert_eq!(
        (&tolerant["verdict"], &tolerant["rows"][0]["figures"][0]["outcome"]),
        (&json!("unknown"), &json!("inconclusive"))
    );
    options.threshold = 0.7;
    let tolerant = compared_with(&a, &b, &options);
    assert_eq!(
        (&tolerant["verdict"], &tolerant["rows"][0]["figures"][0]["outcome"]),
        (&json!("pass"), &json!("worse"))
    );
}

#[test]
fn an_inconclusive_figure_says_whether_more_runs_could_decide_it() {
    let options = Options { threshold: 0.2, ..Options::default() };
    for (factor, advice, with_more) in
        [(1.5, "runs could decide", "violation"), (1.4, "runs cannot decide", "unknown")]
    {
        let found = |runs| {
            let side = |ms: f64| suite(&[("row", vec![passed(&[("p50", ms * MS)]); runs])]);
            compared_with(&side(10.0), &side(10.0 * factor), &options)
        };
        let few = found(3);
        assert!(few["verdict"] == "unknown" && few["reasons"][0].as_str().unwrap().contains(advice), "{few}");
        assert_eq!(found(60)["verdict"], with_more);
    }
}

#[test]
fn a_steady_worsening_is_never_green_and_unchanged_suites_mostly_are() {
    let options = Options { threshold: 0.2, ..Options::default() };
    let side = |ms: f64| {
        let names = ["p50", "p90", "p95", "read.p50", "read.p90", "read.p95", "write.p50", "write.p90"];
        suite(
            &["a", "b", "c", "d", "e"].map(|row| (row, vec![passed(&names.map(|name| (name, ms * MS))); 3])),
        )
    };
    assert_eq!(compared_with(&side(10.0), &side(15.5), &options)["verdict"], "unknown");
    let mut machine = Machine(ChaCha8Rng::seed_from_u64(62));
    let mut verdict =
        || compared_with(&machine.suite(3, 1.0), &machine.suite(3, 1.0), &options)["verdict"].clone();
    let others = (0..100).filter(|_| verdict() != "pass").count();
    assert!(others <= 5, "{others} of 100");
}

#[test]
#[ignore = "long"]
fn the_size_of_a_suite_hides_no_steady_worsening_and_makes_none_up() {
    let options = Options { threshold: 0.2, ..Options::default() };
    let names: Vec<String> = (0..20).map(|row| format!("row {row}")).collect();
    let side = |first: [f64; 3]| {
        let figures: Vec<String> = (0..50).map(|nth| format!("op{nth}.p50")).collect();
        let run = |ms: f64| passed(&figures.iter().map(|name| (name.as_str(), ms * MS)).collect::<Vec<_>>());
        let runs = |at| if at == 0 { first } else { [10.0; 3] }.map(run).to_vec();
        suite(&names.iter().enumerate().map(|(at, name)| (name.as_str(), runs(at))).collect::<Vec<_>>())
    };
    let a = side([9.7, 10.0, 10.3]);
    let found = compared_with(&a, &side([15.0, 15.5, 16.0]), &options);
    assert_eq!((&found["compared"], &found["verdict"]), (&json!(1000), &json!("unknown")));
    assert!(found["reasons"][0].as_str().unwrap().contains("+55 %, clearly worse in every run of B"));
    for b in [[12.5; 3], [10.0, 15.5, 24.0]] {
        assert_eq!(compared_with(&a, &side(b), &options)["verdict"], "pass", "{b:?}");
    }
    let mut machine = Machine(ChaCha8Rng::seed_from_u64(62));
    let mut unchanged = || {
        let drift = 0.07 * machine.normal();
        let mut runs = || (0..3).map(|_| machine.run(drift, 1.0)).collect();
        suite(&names.iter().map(|name| (name.as_str(), runs())).collect::<Vec<_>>())
    };
    let others =
        (0..40).filter(|_| compared_with(&unchanged(), &unchanged(), &options)["verdict"] != "pass").count();
    assert!(others <= 2, "{others} of 40");
}

#[test]
fn two_runs_that_differ_hide_no_large_worsening() {
    let runs = |ms: [f64; 2]| ms.map(|ms| passed(&[("p50", ms * MS)])).to_vec();
    let found = one_row(runs([10.0, 30.0]), runs([300.0, 320.0]));
    assert!(found["rows"][0]["figures"][0]["change"]["low"].as_f64() < Some(0.0), "{found}");
    assert!(
        found["verdict"] == "unknown" && found["reasons"].to_string().contains("runs could decide"),
        "{found}"
    );
    assert_eq!(one_row(runs([10.0, 20.0]), runs([22.0, 25.0]))["verdict"], "pass");
}

#[test]
fn a_named_figure_must_be_compared_and_a_gap_names_its_cause() {
    let scarce = with(passed(&[("p50", MS), ("p99", MS)]), "performance/figures/p99/samples", json!(5));
    let side = suite(&[("row", vec![scarce; 2])]);
    for (name, why) in [("p99", "too few samples"), ("raed.p50", "not measured")] {
        let options = Options {
            figures: ["p50", name].map(|name| name.parse().unwrap()).to_vec(),
            ..Options::default()
        };
        let found = compared_with(&side, &side, &options);
        let reason = format!("--figure {name} could not be compared: {why} in A and B");
        assert_eq!((&found["verdict"], &found["reasons"]), (&json!("vacuous"), &json!([reason])));
    }
    let starved = vec![with(steady(), "performance/starved", json!("short of CPU"))];
    assert_eq!(
        one_row(starved.clone(), starved)["reasons"][0],
        "no figure could be compared; B, seed 1: short of CPU"
    );

    let shard = suite(&[]);
    write(&shard.path().join("suite.json"), &json!({"shard": {"index": 2, "count": 3}}));
    let warnings = compare(side.path(), shard.path(), &Options::default()).unwrap().warnings();
    assert!(warnings[0].starts_with("B is only shard 2/3"), "{warnings:?}");
}

#[test]
fn failures_that_make_a_run_vacuous_count_against_the_candidate_only() {
    let healthy = |ms: f64| passed(&[("p50", ms * MS), ("availability", 1.0)]);
    let failed = json!({"requests": 1000, "failed": 600, "error": "http-500", "with_error": 600});
    let failing = with(passed(&[("p50", f64::INFINITY), ("availability", 0.4)]), "failed_requests", failed);
    let failing = with(failing, "verdict", json!("vacuous"));
    let once = vec![healthy(10.0), failing.clone(), healthy(10.0)];
    for (a, b, verdict, reason) in [
        (vec![healthy(10.0); 3], vec![failing.clone(); 3], "violation", "p50 10.0 ms → ∞ in every run of B"),
        (vec![healthy(10.0); 3], once.clone(), "vacuous", "many requests failed without a fault in 1 of 3"),
        (vec![failing.clone(); 3], vec![failing; 3], "vacuous", "in 3 of 3 runs of B"),
        (once, vec![healthy(30.0); 3], "violation", "p50 10.0 ms → 30.0 ms"),
    ] {
        let found = one_row(a, b);
        assert!(
            found["verdict"] == verdict && found["reasons"][0].as_str().unwrap().contains(reason),
            "{found}"
        );
    }
}

#[test]
fn a_regression_on_a_busier_machine_says_so() {
    let (a, b) = (suite(&[("row", vec![steady()])]), suite(&[("row", vec![passed(&[("p50", 90.0 * MS)])])]));
    for (start_ns, is_said) in [(150, true), (10, false)] {
        let timings = json!({"phases": [{"name": "main", "start_ns": 100, "end_ns": 200}]});
        let cpu = json!({"busy": [{"start_ns": start_ns, "end_ns": start_ns + 20, "taken_ns": 10}]});
        write(&b.path().join("0-1/test.json"), &json!({"timings": timings, "outside_cpu": cpu}));
        let found = compared(&a, &b);
        let said = found["reasons"][0].as_str().unwrap().ends_with("busy in 1 run of B and 0 of A");
        assert_eq!((&found["verdict"], said), (&json!("violation"), is_said), "{found}");
    }
}

#[test]
fn a_percentile_that_becomes_infinite_in_every_run_is_a_regression() {
    let never = with(steady(), "performance/figures/p50/value", Value::Null);
    let (good, bad) = (vec![steady(); 3], vec![never.clone(); 3]);
    let mixed = vec![never.clone(), steady(), never];
    assert!(
        one_row(good.clone(), mixed[1..].to_vec()).to_string().contains("too many unserved requests in B")
    );
    assert!(one_row(good.clone(), mixed.clone()).to_string().contains("10.0 ms → ∞ in most runs of B"));
    let surged = |runs: &[Value]| {
        runs.iter().map(|run| with(run.clone(), "performance/faults_ns", json!(1))).collect()
    };
    for (a, b, verdict, outcome) in [
        (good.clone(), bad.clone(), "violation", "regression"),
        (good[..1].to_vec(), bad[..1].to_vec(), "violation", "regression"),
        (surged(&good), surged(&bad), "violation", "regression"),
        (surged(&good[..1]), surged(&bad[..1]), "unknown", "inconclusive"),
        (bad.clone(), good.clone(), "pass", "improvement"),
        (good.clone(), mixed.clone(), "unknown", "inconclusive"),
        (surged(&good), surged(&mixed), "vacuous", "not-comparable"),
        (good.clone(), mixed[1..].to_vec(), "vacuous", "not-comparable"),
        (mixed, bad.clone(), "vacuous", "not-comparable"),
    ] {
        let found = one_row(a, b);
        assert!(
            found["verdict"] == verdict && found["rows"][0]["figures"][0]["outcome"] == outcome,
            "{found}"
        );
    }
    let (a, b) = (suite(&[("row", good)]), suite(&[("row", bad)]));
    let (found, page) =
        (compare(a.path(), b.path(), &Options::default()).unwrap(), a.path().join("page.html"));
    assert_eq!(found.lines(false)[0], "  row: p50 10.0 ms → ∞ in every run of B");
    found.write_page(&page).unwrap();
    assert!(std::fs::read_to_string(page).unwrap().contains(">∞</td>"));
}

#[test]
fn a_drop_in_availability_in_every_run_is_a_regression_however_the_runs_differ() {
    let verdict = |a: [f64; 3], b: [f64; 3], samples: u64| {
        let run = |share| {
            with(
                passed(&[("availability", share)]),
                "performance/figures/availability/samples",
                json!(samples),
            )
        };
        one_row(a.map(run).to_vec(), b.map(run).to_vec())["verdict"].clone()
    };
    assert_eq!(verdict([1.0; 3], [0.95, 0.6, 0.9], 1000), "violation");
    assert_eq!(verdict([1.0; 3], [0.95, 0.6, 0.9], 20), "pass");
    assert_eq!(verdict([1.0; 3], [0.995, 0.6, 0.9], 100_000), "pass");
    assert_eq!(verdict([1.0, 0.9, 1.0], [0.95, 0.6, 0.9], 1000), "pass");
}

#[test]
fn each_metric_regresses_in_its_own_direction() {
    for (name, good, bad) in [
        ("p99", 10.0 * MS, 90.0 * MS),
        ("throughput", 900.0, 300.0),
        ("availability", 1.0, 0.97),
        ("recovery", 3e8, 3e9),
    ] {
        let [good, bad] = [good, bad].map(|value| vec![passed(&[(name, value)]); 3]);
        let outcome = |a: &[Value], b: &[Value]| {
            one_row(a.to_vec(), b.to_vec())["rows"][0]["figures"][0]["outcome"].clone()
        };
        let outcomes = [outcome(&good, &bad), outcome(&bad, &good), outcome(&good, &good)];
        assert_eq!(outcomes, ["regression", "improvement", "no-clear-change"], "{name}");
    }
}

#[test]
fn runs_under_the_same_faults_are_paired() {
    let run = |ms: f64| with(passed(&[("p50", ms * MS)]), "performance/faults_ns", json!(1));
    let paired = one_row([1.0, 10.0, 100.0].map(run).to_vec(), [3.0, 30.0, 300.0].map(run).to_vec());
    assert_eq!(paired["verdict"], "violation");
    assert_eq!(paired["rows"][0]["figures"][0]["change"]["basis"], "paired-runs");
    let other_plan = one_row(vec![run(1.0)], vec![with(run(1.0), "verdict", json!("vacuous")), run(100.0)]);
    assert_eq!(other_plan["verdict"], "vacuous");
}

#[test]
fn one_instance_makes_an_anomaly_new() {
    let (clean, rare) = (vec![steady(); 3], vec![steady(), violated("stale-read"), steady()]);
    let new = one_row(clean.clone(), rare.clone());
    assert_eq!(
        (&new["verdict"], &new["reasons"]),
        (&json!("violation"), &json!(["row: new anomaly stale-read"]))
    );
    let status = |b: Vec<Value>| {
        let found = one_row(rare.clone(), b);
        json!([found["verdict"], found["rows"][0]["anomalies"][0]["status"]])
    };
    assert_eq!(status(clean.clone()), json!(["pass", "fixed"]));
    assert_eq!(status(rare.clone()), json!(["pass", "persists"]));
    assert_eq!(status(vec![violated("lost-write")]), json!(["violation", "new"]));
    assert_eq!(status(vec![with(steady(), "verdict", json!("unknown"))]), json!(["vacuous", "not-retested"]));
    let allowed =
        with(with(violated("stale-read"), "verdict", json!("pass")), "allowed", json!(["stale-read"]));
    let allowed = one_row(clean, vec![allowed]);
    assert_eq!(
        (&allowed["verdict"], &allowed["rows"][0]["anomalies"][0]["status"]),
        (&json!("pass"), &json!("new"))
    );
}

#[test]
fn a_check_that_was_cut_short_may_have_missed_an_anomaly() {
    let cut_short = || vec![with(violated("stale-read"), "also", json!(["unknown"]))];
    assert_eq!(one_row(cut_short(), cut_short())["verdict"], "vacuous");
    let new = one_row(cut_short(), vec![violated("lost-write")]);
    assert_eq!(
        new["reasons"],
        json!(["row: new anomaly lost-write, unless the incomplete check of A missed it"])
    );
}

#[test]
fn a_known_miss_hides_no_newly_missed_objective() {
    let missed = |objectives: &[&str]| {
        let miss = |text: &&str| json!({"objective": text, "status": "missed", "explanation": ""});
        vec![with(violated("slo-missed"), "objectives", objectives.iter().map(miss).collect())]
    };
    let (one, both) = (missed(&["p50<1ms"]), missed(&["p50<1ms", "max<1s"]));
    assert_eq!(one_row(one.clone(), both.clone())["reasons"], json!(["row: newly missed objective max<1s"]));
    assert_eq!(one_row(both, one)["verdict"], "pass");
}

#[test]
fn what_is_not_comparable_is_reported_and_is_no_pass() {
    for (run, said) in [
        (with(steady(), "verdict", json!("vacuous")), "seed 1: not comparable: vacuous"),
        (with(steady(), "verdict", json!("interrupted")), "seed 1: not comparable: interrupted"),
        (
            with(steady(), "performance/starved", json!("short of CPU")),
            "seed 1: not comparable: short of CPU",
        ),
        (with(steady(), "performance/figures/p50/samples", json!(5)), "too few samples in B"),
        (with(steady(), "checks", json!(7)), "is malformed"),
        (Value::Null, "it did not finish"),
    ] {
        let good = ("good", vec![steady(); 2]);
        let found =
            compared(&suite(&[good.clone(), ("row", vec![steady()])]), &suite(&[good, ("row", vec![run])]));
        assert_eq!(found["verdict"], "vacuous", "{said}");
        assert!(found["rows"][1].to_string().contains(said), "{said}: {found}");
    }
}

#[test]
fn rows_are_matched_by_name() {
    let row = |name| (name, vec![steady(); 2]);
    let found = compared(&suite(&[row("old"), row("kept")]), &suite(&[row("kept"), row("new")]));
    let sides = |row: &Value| json!([row["name"], !row["a"].is_null(), !row["b"].is_null()]);
    let rows: Value = found["rows"].as_array().unwrap().iter().map(sides).collect();
    assert_eq!(rows, json!([["old", true, false], ["kept", true, true], ["new", false, true]]));
    assert_eq!(found["verdict"], "pass");
    assert_eq!(compared(&suite(&[row("old")]), &suite(&[row("new")]))["verdict"], "vacuous");
}

#[test]
fn audits_compare_their_guarantees() {
    let audit = |answer: &str| {
        let directory = suite(&[("bank", vec![steady(); 2])]);
        let guarantee = json!({"promise": "p", "source": "", "workload": "bank", "answer": answer, "operations": 1, "races": 1});
        let audit =
            json!({"verdict": "pass", "target": "t", "started": "", "command": [], "promises": [guarantee]});
        write(&directory.path().join("audit.json"), &audit);
        directory
    };
    for (a, b, verdict, status) in [
        ("kept", "broken", "violation", json!("regression")),
        ("kept", "not-offered", "violation", json!("regression")),
        ("kept", "not-shown", "vacuous", json!("undecided")),
        ("broken", "kept", "pass", json!("fixed")),
        ("broken", "broken", "pass", Value::Null),
    ] {
        let found = compared(&audit(a), &audit(b));
        assert_eq!(
            (&found["verdict"], &found["guarantees"][0]["status"]),
            (&json!(verdict), &status),
            "{a}, {b}"
        );
    }
    let error = compare(audit("kept").path(), suite(&[]).path(), &Options::default()).unwrap_err();
    assert!(error.to_string().starts_with("cannot compare an audit with a suite"), "{error}");
}

#[test]
fn the_page_shows_foreign_text_as_text() {
    let (a, b) = (suite(&[("<i>", vec![steady(); 2])]), suite(&[("<i>", vec![violated("<u>\u{202e}"); 2])]));
    let path = a.path().join("page.html");
    compare(a.path(), b.path(), &Options::default()).unwrap().write_page(&path).unwrap();
    let page = std::fs::read_to_string(path).unwrap();
    assert!(page.contains("&lt;b&gt;seen") && page.contains("10.0 ms"));
    assert!(["<i>", "<u>", "<b>seen", "\u{202e}"].iter().all(|text| !page.contains(text)));
}
