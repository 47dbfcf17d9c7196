//! The periods of the faults in a history.

use growler_checker::convergence::faults::faults;
use growler_checker::history::{Event, EventType, Process};
use serde_json::{Value, json};

#[test]
fn two_events_with_the_same_number_are_one_fault_whatever_they_are_called() {
    let event = |(f, number): (&str, u64)| {
        Event::new(Process::Nemesis, EventType::Info, f, json!({"fault": number, "targets": []}))
    };
    let events = [("flood", 0), ("kill", 1), ("drain", 0), ("start", 1), ("kill", 2)].map(event);
    let told: Vec<_> = faults(&events).iter().map(|fault| (fault.kind, fault.healed)).collect();
    assert_eq!(told, [("flood", Some(2)), ("kill", Some(3)), ("kill", None)]);
}

#[test]
fn a_heal_closes_the_fault_that_it_names_else_the_oldest_of_its_kind() {
    let event = |(f, target): (&str, &str)| {
        Event::new(Process::Nemesis, EventType::Info, f, json!({"targets": [target]}))
    };
    let events: Vec<Event> = [
        ("kill", "n1"),
        ("kill", "n2"),
        ("clock", "n3"),
        ("start", "n2"),
        ("start", "another"),
        ("resume", "n9"),
        ("meteor", "n4"),
    ]
    .map(event)
    .into();
    let told: Vec<_> = faults(&events).iter().map(|fault| (fault.kind, fault.healed)).collect();
    let expected = [("kill", Some(4)), ("kill", Some(3)), ("clock", None), ("meteor", None)];
    assert_eq!(told, expected);
}

/// Where the faults of these operations of Jepsen's nemesis end, counted in operations. Each is written twice.
fn ends(operations: &str) -> Vec<Option<usize>> {
    let twice = |f: &str| {
        let (f, value) = f.split_once(':').map_or((f, Value::Null), |(f, value)| (f, value.into()));
        [value, json!({"n1": f})].map(|value| Event::new(Process::Nemesis, EventType::Info, f, value))
    };
    let events: Vec<Event> = operations.split(' ').flat_map(twice).collect();
    let all = faults(&events);
    let at_completion = |healed: usize| {
        assert_eq!(healed % 2, 1, "{operations}");
        healed / 2
    };
    all.iter().map(|fault| fault.healed.map(at_completion)).collect()
}

#[test]
fn jepsens_names_end_its_faults() {
    for pair in [
        "start stop",
        "start-partition:one stop-partition",
        "start-partition-halves stop-partition",
        "partition-start partition-stop",
        "start-packet stop-packet",
        "start-partition heal",
        "partition stop",
        "kill:all start:all",
        "kill-db start-db",
        "kill heal",
        "pause:one resume:all",
        "bump-clock reset-clock",
        "strobe reset",
    ] {
        assert_eq!(ends(pair), [Some(1)], "{pair}");
    }
    assert_eq!(ends("kill:one kill:all start:all start:all"), [Some(2), Some(2)]);
    assert_eq!(ends("check-clock-offsets stop-partition resume:all start:all"), []);
    assert_eq!(ends("start stop start"), [Some(1), None]);
    assert_eq!(ends("kill pause start-packet stop-partition stop"), [None, None, Some(4)]);
}

#[test]
fn a_stop_ends_only_the_fault_that_it_belongs_to() {
    assert_eq!(ends("start-packet start stop stop-packet"), [Some(3), Some(2)]);
    assert_eq!(ends("bump-clock partition stop reset-clock"), [Some(3), Some(2)]);
    assert_eq!(ends("isolate start stop"), [None, Some(2)]);
}

/// The known periods of these events. A value follows its name after `=`, as JSON.
fn periods(events: &str) -> Vec<(usize, Option<usize>)> {
    let event = |text: &str| {
        let (f, value) = text.split_once('=').unwrap_or((text, "null"));
        Event::new(Process::Nemesis, EventType::Info, f, value.parse::<Value>().unwrap())
    };
    let events: Vec<Event> = events.split(' ').map(event).collect();
    faults(&events)
        .iter()
        .filter(|fault| fault.has_known_period)
        .map(|fault| (fault.begun, fault.healed))
        .collect()
}

#[test]
fn actions_that_are_written_once_are_not_merged() {
    assert_eq!(periods("kill=1 kill=2 start=1 start=2"), [(0, Some(2)), (1, Some(3))]);
    assert_eq!(periods("start stop stop"), [(0, Some(1))]);
    assert_eq!(periods("bitflip bitflip kill start"), [(0, Some(0)), (1, Some(1)), (2, Some(3))]);
    assert_eq!(periods("pause pause resume resume pause"), [(0, Some(3)), (4, None)]);
}

#[test]
fn an_unknown_name_has_a_period_only_if_a_heal_is_clearly_its_own() {
    assert_eq!(periods("isolate heal"), [(0, Some(1))]);
    assert_eq!(periods("isolate rejoin kill heal"), [(2, Some(3))]);
    assert_eq!(periods("isolate rejoin start stop"), [(2, Some(3))]);
}

#[test]
fn a_clock_fault_lasts_until_all_its_nodes_are_reset() {
    let events = r#"bump-clock={"n1":5,"n2":9} reset-clock=["n1"] check-clock-offsets reset-clock=["n2"]"#;
    assert_eq!(periods(events), [(0, Some(3))]);
}
