//! A settled value must give way, unless one of the excuses applies. Provisional reads prove nothing.

use growler_checker::convergence::write_order::settled::Deployment;
use growler_checker::history::{CHECKPOINT, Event, EventType, FINAL, HistoryBuilder, Process, REPLICA_READ};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options};
use serde_json::{Value, json};

use crate::eventual::write_order::{evaluated, names, options};

/// The history of a script, whose steps are a tenth of a second apart. `N` is a node's number.
///
/// | step | meaning |
/// |---|---|
/// | `wN=V`, `dN`, `?N` | a write, a delete, and a delete that times out |
/// | `rN=V`, `cN=V`, `fN=V` | an ordinary, a provisional and a final read; `V` is `-` for no item |
/// | `+S` | `S` seconds pass |
/// | `kill:N` and so on | an event of the nemesis |
fn history(script: &str) -> Vec<Event> {
    let (mut events, mut time) = (Vec::new(), 0);
    for (process, step) in (0..).zip(script.split_whitespace()) {
        time += 100_000_000;
        let added = if let Some(seconds) = step.strip_prefix('+') {
            time += seconds.parse::<u64>().unwrap() * 1_000_000_000;
            Vec::new()
        } else if let Some((f, node)) = step.split_once(':') {
            vec![Event::new(Process::Nemesis, EventType::Info, f, json!({"targets": [format!("n{node}")]}))]
        } else {
            operation(process, step)
        };
        for event in added {
            events.push(Event { index: events.len() as u64, time, ..event });
        }
    }
    events
}

fn operation(process: u64, step: &str) -> Vec<Event> {
    let value: Value = step.get(3..).and_then(|value| value.parse::<i64>().ok()).into();
    let history = HistoryBuilder::new().on("k");
    let (history, via) = match &step[..1] {
        "w" | "d" => (history.write(process, value), None),
        "?" => (history.invoke(process, "write", ()).info(process), None),
        "r" => (history.read(process, value), None),
        "c" => (history.read(process, value), Some(CHECKPOINT)),
        _ => (history.read(process, value), Some(FINAL)),
    };
    let node = format!("n{}", &step[1..2]);
    let mark = |event| Event { node: Some(node.as_str().into()), via: via.map(Into::into), ..event };
    history.events().into_iter().map(mark).collect()
}

fn evaluation(script: &str, deployment: Deployment) -> Evaluation {
    let mut options: Options = options("register", "eventual", false);
    options.terms.deployment = deployment;
    evaluated(&history(script), &options)
}

#[test]
fn a_settled_value_that_stays_is_a_violation_unless_something_excuses_it() {
    use Deployment::{Hidden, OneHost, SeveralHosts};
    for (script, deployment, expected) in [
        ("w1=1 READS +3 READS d1 d2", OneHost, Some("resurrected")),
        ("w1=1 READS +3 READS w1=2 w3=3", OneHost, Some("lost-write")),
        ("w1=1 READS +3 partition:3 READS d1 d2 heal-partition:3", OneHost, Some("resurrected")),
        ("w1=1 READS +3 kill:3 r1=1 r2=1 r1=1 d1 d2 start:3", OneHost, Some("resurrected")),
        ("w1=1 READS +11 clock:1 reset-clock:1 READS d1 d2", OneHost, Some("resurrected")),
        ("w1=1 READS kill:1 start:1 +3 READS d1 d2", OneHost, Some("resurrected")),
        ("w1=1 READS +61 READS d1 d2", SeveralHosts, Some("resurrected")),
        // The clocks of the hosts may differ.
        ("w1=1 READS +3 READS d1 d2", SeveralHosts, None),
        ("w1=1 READS READS d1 d2", OneHost, None),
        // One node never returned the value, or lacked it since.
        ("w1=1 r1=1 r2=1 r1=1 +3 r2=1 r1=1 r2=1 d1 d2", OneHost, None),
        ("w1=1 READS +3 r2=- READS READS d1 d2", OneHost, None),
        // A timestamp may be skewed.
        ("clock:1 reset-clock:1 +9 w1=1 READS +3 READS d1 d2", OneHost, None),
        ("w1=1 READS +3 READS clock:2 d1 d2 reset-clock:2", OneHost, None),
        // A node may have lost the value.
        ("w1=1 READS +3 READS kill:2 start:2 d1 d2", OneHost, None),
        // The coordinator may be no replica.
        ("w1=1 READS +3 READS d1", OneHost, None),
        ("w1=1 READS +61 READS d1 d2", Hidden, None),
        // Another write is indeterminate.
        ("w1=1 READS +3 READS ?3 d1 d2", OneHost, None),
    ] {
        let whole = format!("{} +6 f1=1 f2=1 f3=1", script.replace("READS", "r1=1 r2=1 r3=1"));
        assert_eq!(
            Vec::from_iter(names(&evaluation(&whole, deployment))),
            Vec::from_iter(expected),
            "{script}"
        );
    }
}

#[test]
fn only_final_reads_conclude_a_checkpoint() {
    for (script, expected) in [
        ("w1=1 +60 c1=1 c2=-", Validity::Unknown),
        ("w1=1 +60 c1=1 c2=- +60 r1=1 r2=-", Validity::Unknown),
        ("w1=1 +60 c1=1 c2=- f1=1 f2=-", Validity::Invalid),
        ("w1=1 +60 c1=1 c2=- f1=1 f2=- kill:2 start:2", Validity::Invalid),
        ("w1=1 c1=1 c2=- c1=1 c2=1 f1=1 f2=1", Validity::Valid),
        ("w1=1 f1=1 f2=- c1=1 c2=1 f1=1 f2=1", Validity::Valid),
    ] {
        assert_eq!(
            evaluation(script, Deployment::OneHost).reports["convergence"].valid,
            expected,
            "{script}"
        );
    }
}

#[test]
fn a_node_that_has_left_since_a_checkpoint_needs_no_final_read() {
    for (between, expected) in [("kill:3 start:3", Validity::Valid), ("", Validity::Unknown)] {
        let mut events = history(&format!("w1=1 c1=1 c2=1 c3=1 {between} +6 c1=1 c2=1 f1=1 f2=1"));
        events.iter_mut().filter(|event| event.via.is_some()).for_each(|event| event.f = REPLICA_READ.into());
        let evaluation = evaluated(&events, &options("register", "eventual", false));
        assert_eq!(evaluation.reports["convergence"].valid, expected, "{between}");
    }
}

#[test]
fn a_finding_says_how_long_the_test_waited() {
    let evaluation = evaluation("w1=1 +60 f1=1 f2=-", Deployment::OneHost);
    assert_eq!(evaluation.findings().next().unwrap().waited_ns, Some(60_200_000_000));
}

#[test]
fn the_wait_for_a_lost_element_counts_from_the_last_write_of_its_set() {
    let add = |history: HistoryBuilder, element: u64| history.invoke(0, "add", element).ok(0, element);
    let mut events = (1..=2).fold(HistoryBuilder::new().on("k"), add).read(0, json!([2])).events();
    for (event, second) in events.iter_mut().zip([0, 1, 9, 10, 70, 71]) {
        event.time = second * 1_000_000_000;
        event.via = (event.f == "read").then(|| FINAL.into());
    }
    let evaluation = evaluated(&events, &options("set", "eventual", false));
    assert_eq!(evaluation.reports["set-full"].findings[0].waited_ns, Some(60_000_000_000));
}
