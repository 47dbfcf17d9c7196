//! What a pass needs in every model: possible values, and final reads that succeed and agree.

use growler_checker::evaluation::DISCARDED_RESULT;
use growler_checker::finding::{Finding, NoteKind};
use growler_checker::history::{Event, History};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use serde_json::{Value, json};

/// One operation, as its completion with the field `argument`.
#[derive(Clone)]
struct Step(Value);

impl Step {
    fn with(mut self, field: &str, value: impl Into<Value>) -> Self {
        self.0[field] = value.into();
        self
    }

    fn marked(self, node: &str) -> Self {
        self.with("via", "final").with("node", node)
    }

    fn failed(self) -> Self {
        self.with("type", "fail")
    }

    /// After the replicas have settled.
    fn late(self) -> Self {
        self.with("time", 60_000_000_000_u64)
    }
}

fn call(f: &str, argument: impl Into<Value>, result: impl Into<Value>) -> Step {
    Step(json!({"process": 0, "type": "ok", "f": f, "argument": argument.into(), "value": result.into()}))
}

fn write(f: &str, value: impl Into<Value> + Clone) -> Step {
    call(f, value.clone(), value)
}

fn read(result: impl Into<Value>) -> Step {
    call("read", (), result)
}

fn append(offset: u64) -> Step {
    call("append", offset, [offset, offset])
}

fn poll(from: u64, offsets: &[u64]) -> Step {
    call("poll", from, offsets.iter().map(|&offset| [offset, offset]).collect::<Value>())
}

fn nemesis(f: &str) -> Step {
    write(f, ()).with("process", "nemesis").with("type", "info")
}

/// `models` is a data model, optionally followed by a consistency model.
fn evaluated(models: &str, steps: &[Step]) -> Evaluation {
    let mut events: Vec<Event> = Vec::new();
    for Step(step) in steps {
        let mut completion = step.clone();
        let argument = completion.as_object_mut().unwrap().remove("argument").unwrap();
        let kind = if step["process"] == "nemesis" { "info" } else { "invoke" };
        let invocation = Step(completion.clone()).with("type", kind).with("value", argument);
        for event in [invocation, Step(completion)] {
            events.push(serde_json::from_str(&event.with("index", events.len()).0.to_string()).unwrap());
        }
    }

    let mut names = models.split(' ').map(str::to_owned);
    let options = Options { model: names.next(), promise: names.next(), ..Options::default() };
    let evaluation = evaluate(&History::new(&events).unwrap(), &options).unwrap();
    assert!(evaluation.defects.is_empty(), "{:?}", evaluation.defects);
    evaluation
}

fn names(evaluation: &Evaluation) -> Vec<&str> {
    let mut names: Vec<_> = evaluation.findings().map(Finding::name).collect();
    names.dedup();
    names
}

fn has_blind_spot(evaluation: &Evaluation, words: &str) -> bool {
    evaluation.notes().any(|note| note.kind == NoteKind::BlindSpot && note.text.contains(words))
}

/// For each model: a write, the read that shows it, and a second write.
fn stories() -> Vec<(&'static str, [Step; 3])> {
    let txn = |act, value| write("txn", json!([[act, "k", value]]));
    let txn_read = |value: Value| call("txn", json!([["r", "k", null]]), json!([["r", "k", value]]));
    let transfer = write("transfer", json!({"from": "a", "to": "b", "amount": 1}));
    vec![
        ("register", [write("write", 1), read(1), write("write", 2)]),
        ("counter", [write("add", 1), read(1), write("add", 2)]),
        ("set", [write("add", 1), read([1]), write("add", 2)]),
        ("kv", [write("put", "a"), call("get", (), "a"), write("put", "b")]),
        ("queue", [write("enqueue", 1), call("drain", (), [1]), write("enqueue", 2)]),
        ("unordered-queue", [write("enqueue", 1), call("dequeue", (), 1), write("enqueue", 2)]),
        ("log", [append(0), poll(0, &[0]), append(1)]),
        ("bank", [transfer.clone(), read(json!({"a": 4, "b": 6})), transfer]),
        ("multi-register", [txn("w", 1), txn_read(json!(1)), txn("w", 2)]),
        ("rw-register", [txn("w", 1), txn_read(json!(1)), txn("w", 2)]),
        ("list-append", [txn("append", 1), txn_read(json!([1])), txn("append", 2)]),
    ]
}

#[test]
fn an_impossible_value_is_the_systems_anomaly() {
    for (model, [first, read, _]) in stories() {
        let value = if read.0["f"] == "txn" { json!([["r", "k", 1.5]]) } else { json!(1.5) };
        let damaged = read.clone().with("value", value);
        let evaluation = evaluated(model, &[first, read, damaged]);
        assert!(!evaluation.passes(&[]), "{model}");
        assert!(evaluation.passes(&["phantom-value"]), "{model}: {evaluation:#?}");
    }
}

#[test]
fn an_impossible_value_hides_no_other_anomaly() {
    let evaluation = evaluated("counter", &[write("add", 1), read("corrupt"), read(0), read(0)]);
    assert_eq!(names(&evaluation), ["lost-increment", "phantom-value"]);

    let only_read = evaluated("counter", &[write("add", 1), read("corrupt")]);
    assert_eq!(names(&only_read), ["phantom-value"]);
    assert!(!only_read.passes(&["phantom-value"]));
}

#[test]
fn a_history_of_another_model_is_no_violation() {
    assert_eq!(evaluated("counter", &[write("add", 1), read([1])]).validity(), Validity::Unknown);
}

#[test]
fn a_discarded_response_prevents_a_pass() {
    for (error, passes) in [("client-exit", true), (DISCARDED_RESULT, false)] {
        let last = read(()).with("type", "info").with("error", error);
        assert_eq!(evaluated("register", &[write("write", 1), read(1), last]).passes(&[]), passes);
    }
}

#[test]
fn failed_final_reads_prevent_a_pass_and_missing_ones_are_noted() {
    for (model, steps) in stories() {
        let unread = evaluated(model, &steps);
        assert!(unread.passes(&[]) && has_blind_spot(&unread, "was attempted"), "{model}: {unread:#?}");

        let last = steps[1].clone().marked("n1").failed();
        let failed = evaluated(model, &[&steps[..], &[last]].concat());
        assert!(!failed.passes(&[]) && failed.vacuity().is_some(), "{model}");
        assert_eq!(failed.validity(), Validity::Valid, "{model}");
    }
}

#[test]
fn an_unmarked_read_is_an_attempt_only_well_after_the_load() {
    for (last, passes) in [(read(()), true), (read(()).late(), false)] {
        let steps = [write("add", 1), read([1]), write("add", 2), last.failed()];
        assert_eq!(evaluated("set", &steps).passes(&[]), passes);
    }
}

#[test]
fn final_reads_are_not_required_where_they_may_show_any_state() {
    let steps = [write("write", 1), read(1), write("write", 2), read(()).marked("n1").failed()];
    assert!(evaluated("register sequential", &steps).passes(&[]));
}

#[test]
fn drains_are_combined_and_one_must_end() {
    let load = [write("enqueue", 1), write("enqueue", 2), write("enqueue", 3), call("dequeue", (), 1)];
    let drain = |elements: &[u64]| call("drain", (), elements);
    let timeout = || drain(&[]).with("type", "info").with("process", 1);
    for model in ["queue", "unordered-queue"] {
        let ending = |drains: &[Step]| evaluated(model, &[&load, drains].concat());
        assert!(ending(&[drain(&[2, 3]).marked("n1"), drain(&[]).marked("n2")]).passes(&[]));
        assert!(!ending(&[timeout()]).passes(&[]));
        assert!(!ending(&[call("dequeue", (), 2).marked("n1")]).passes(&[]));
        assert!(has_blind_spot(&ending(&[timeout(), drain(&[])]), "indeterminate drain"));
    }
}

#[test]
fn a_write_starts_a_new_round_of_final_reads() {
    for (model, f, state, loss) in [
        ("register eventual", "write", json!(1), "lost-write"),
        ("counter eventual", "add", json!(1), "lost-increment"),
        ("set eventual", "add", json!([1]), "lost-element"),
    ] {
        let old = read(state);
        for first in [old.clone().marked("n1"), old.clone().with("f", "replica-read").with("node", "n1")] {
            for last in [old.clone().marked("n2"), old.clone().late()] {
                let evaluation = evaluated(model, &[write(f, 1), first.clone(), write(f, 5), last]);
                assert_eq!(names(&evaluation), [loss], "{model}");
            }
        }
    }
}

#[test]
fn the_last_read_of_each_node_decides() {
    for (model, write, full, empty, loss) in [
        ("register eventual", write("write", 1), vec![read(1)], read(()), "lost-write"),
        ("counter eventual", write("add", 1), vec![read(1)], read(0), "lost-increment"),
        ("set eventual", write("add", 1), vec![read([1])], read(json!([])), "lost-element"),
        ("log", append(0), vec![poll(0, &[0]), poll(1, &[])], poll(0, &[]), "lost-record"),
    ] {
        let full = |node| full.iter().map(|read| read.clone().marked(node)).collect::<Vec<_>>();
        let empty = |node| vec![empty.clone().marked(node)];
        let ending = |reads: &[Vec<Step>]| evaluated(model, &[vec![write.clone()], reads.concat()].concat());

        assert!(ending(&[empty("n1"), full("n1")]).passes(&[]), "{model}");
        assert_eq!(names(&ending(&[full("n1"), empty("n1")])), [loss], "{model}");
        assert_eq!(names(&ending(&[full("n1"), empty("n2")])), ["diverged"], "{model}");
        assert_eq!(names(&ending(&[empty("n2"), full("n1")])), ["diverged"], "{model}");

        let partitioned = ending(&[full("n1"), vec![nemesis("start-partition")], empty("n2")]);
        assert_eq!(partitioned.validity(), Validity::Unknown, "{model}");
    }
}

#[test]
fn a_read_that_may_lag_behind_a_partition_proves_no_loss() {
    let load = [write("add", 1), nemesis("start-partition"), write("add", 2), read([1, 2]).with("node", "a")];
    let far = || read([1]).with("node", "b");
    let heal = || nemesis("stop-partition");
    for ending in [vec![far()], vec![far(), heal()], vec![heal(), far()]] {
        let steps = [&load[..], &ending].concat();
        assert_eq!(evaluated("set eventual", &steps).validity(), Validity::Unknown);
        assert_eq!(evaluated("set", &steps).validity(), Validity::Invalid);
    }
}

#[test]
fn a_later_write_or_failure_does_not_erase_what_final_reads_showed() {
    let timeout = |f| write(f, 9).with("type", "info").with("process", 1);
    let skipped = [write("add", 1), read(json!([])).marked("n1"), timeout("add"), read([1]).marked("n2")];
    assert!(!evaluated("set eventual", &skipped).passes(&[]));

    let failed =
        [write("write", 1), read(1), write("write", 2), read(()).marked("n1").failed(), timeout("write")];
    assert!(evaluated("register", &failed).vacuity().is_some());

    let empty = poll(0, &[]).marked("n2");
    let log =
        [append(0), poll(0, &[0]).marked("n1"), poll(1, &[]).marked("n1"), empty.clone(), empty.failed()];
    assert_eq!(names(&evaluated("log", &log)), ["diverged"]);
}

#[test]
fn every_response_that_shows_the_final_state_counts() {
    let refused = |f, error| write(f, ()).marked("n1").failed().with("error", error);
    let polls = [poll(0, &[0]), poll(1, &[1]), poll(2, &[])].map(|poll| poll.marked("n1"));
    for (model, steps) in [
        ("log", [&[append(0)], &polls[..1], &[append(1)], &polls[1..]].concat()),
        ("mutex", vec![write("acquire", ()), refused("acquire", "condition-failed")]),
        ("queue", vec![write("enqueue", 1), call("dequeue", (), 1), refused("dequeue", "empty")]),
        ("register", vec![write("write", 1), read(1), read(()).late().failed()]),
    ] {
        assert!(evaluated(model, &steps).passes(&[]), "{model}");
    }
}

#[test]
fn an_integer_that_is_recorded_as_a_float_is_no_violation() {
    assert_eq!(evaluated("counter", &[write("add", 1), read(1.0)]).validity(), Validity::Unknown);
}

#[test]

fn final_dequeues_that_take_every_element_reach_the_end() {
    let taken = call("dequeue", (), 1).marked("n1");
    assert!(evaluated("queue", &[write("enqueue", 1), taken.clone()]).passes(&[]));
    assert!(!evaluated("queue", &[write("enqueue", 1), write("enqueue", 2), taken.clone()]).passes(&[]));
    let twice = [write("enqueue", 1), write("enqueue", 2), taken.clone(), taken];
    assert!(!evaluated("queue", &twice).passes(&["double-dequeue"]));
}

#[test]
fn a_stale_read_proves_a_loss_only_once_the_system_has_settled() {
    let ending =
        |last: &[Step]| evaluated("register", &[&[write("write", 1), write("write", 2)], last].concat());

    assert_eq!(names(&ending(&[read(1)])), ["stale-read"]);
    assert_eq!(names(&ending(&[nemesis("start-partition"), read(1).late()])), ["stale-read"]);
    assert_eq!(names(&ending(&[read(1).marked("n1"), read(2).marked("n1")])), ["stale-read"]);
    assert_eq!(names(&ending(&[read(1).late()])), ["lost-write"]);

    assert_eq!(names(&ending(&[read(1).marked("n1"), read(2).with("node", "n1")])), ["stale-read"]);
    assert_eq!(
        names(&ending(&[read(2).marked("n1"), read(1).marked("n2"), read(1).marked("n3")])),
        ["diverged"]
    );

    let behind = [write("write", 3), read(1).marked("n1"), read(2).marked("n2")];
    assert_eq!(names(&ending(&behind)), ["lost-write"]);

    let diverged = ending(&[read(1).marked("n1"), read(2).marked("n2")]);
    assert_eq!(names(&diverged), ["diverged"]);
    assert!(diverged.passes(&["nonlinearizable"]));
}

#[test]
fn a_partial_reset_does_not_end_a_skew_of_unnamed_clocks() {
    let reset = |node: &str| nemesis("reset-clock").with("argument", [node]);
    let acquire =
        |token: u64| call("acquire", json!({"lease_ms": 60_000}), token).with("process", token).late();

    let during = [nemesis("bump-clock"), reset("n1"), acquire(1), reset("n2").late(), acquire(2)];
    assert!(names(&evaluated("leased-mutex", &during)).is_empty());
    let after = [nemesis("bump-clock"), reset("n1"), reset("n2"), acquire(1), acquire(2)];
    assert_eq!(names(&evaluated("leased-mutex", &after)), ["lock-held-twice"]);
}

#[test]
fn an_earlier_stale_read_hides_no_divergence_over_an_indeterminate_write() {
    let add = write("add", 1).with("type", "info").with("process", 1);
    let evaluation =
        evaluated("counter", &[add, read(1), read(0), read(0).marked("n2"), read(1).marked("n1")]);
    assert_eq!(names(&evaluation), ["stale-read", "diverged"]);
}
