//! Histories of global tables for each anomaly, for what is allowed, and for the figures.

use growler_checker::history::{Consistency, Event, EventType, HistoryBuilder, Process};
use growler_checker::verdict::{Budget, Report, Validity};
use growler_checker::{checks_for, infer_model};
use serde_json::{Value, json};

use super::{check, names};
use crate::support::CheckEvents;

/// Operations in sequence, each a region, an action and a value (`-` for none). The actions are `w` write, `?` indeterminate
/// write, `x` failed write, `r` read, `f` final read before the deadline and `F` at it.
fn history(text: &str) -> Vec<Event> {
    let mut history = HistoryBuilder::new().on("k");
    for (word, process) in text.split_whitespace().zip(0..) {
        let (region, action, value) = (&word[..1], &word[1..2], word[2..].parse::<i64>().ok());
        history = match action {
            "r" => history.invoke(process, "read", ()),
            "f" | "F" => history.invoke(process, "final-read", ()),
            _ => history.invoke(process, "write", value),
        };
        history = history.edit(|event| {
            event.extra_mut().region = Some(region.into());
            event.consistency = (action == "f").then_some(Consistency::Eventual);
        });
        history = match action {
            "?" => history.info(process),
            "x" => history.fail(process),
            _ => history.ok(process, value),
        };
    }
    history.events()
}

fn run(text: &str) -> Report {
    check("global-table", &history(text))
}

#[test]
fn each_anomaly_has_its_name() {
    for (text, expected) in [
        ("Aw1 Bw2 AF1 BF2", "regions-diverged"),
        ("Aw1 Aw2 AF2 BF1", "replicated-write-lost"),
        ("Aw1 Aw- AF- BF1", "replicated-write-lost"),
        ("A?1 Af1 Bf- AF1 BF-", "regions-diverged"),
        ("Aw1 Aw2 Af1 Bf1", "replicated-write-lost"),
        ("Aw1 Af- Bf-", "replicated-write-lost"),
        ("Aw1 Br1 Bw2 Cr2 Cw3 Af1 Bf1 Cf1", "replicated-write-lost"),
        ("Aw1 Br1 Bw- Af1 Bf1", "replicated-delete-undone"),
        ("Aw1 A?- Br1 Br- Br1 Br1", "replicated-delete-undone"),
        ("Aw1 A?- Br1 Br- Br1", "stale-read"),
        ("Aw1 Aw2 Ar1 Ar1 Aw3 Af3 Bf3", "stale-read"),
        ("Aw1 Aw2 Ar1 Ar2 Aw3 Aw4 Ar3 Ar3 Af3 Bf3", "replicated-write-lost stale-read"),
        ("Aw1 Aw2 Ar1 Ar2 Ar1 Af1 Bf1", "replicated-write-lost stale-read"),
        ("Aw1 Ar- Ar1 Aw- Af1 Bf1", "replicated-delete-undone stale-read"),
        ("Aw1 Aw2 Ar1 Af2 Bf2", "stale-read"),
        ("Ax1 Br1", "aborted-read"),
        ("Aw1 Ax- Af- Bf-", "aborted-read"),
        ("Ax- Aw1 Af- Bf-", "replicated-write-lost"),
        ("A?1 Ar1 Aw2 Af1 Bf1", "double-apply"),
        ("A?1 Ar1 Aw2 Ar1 Af2 Bf2", "stale-read"),
        ("Aw1 Br7", "phantom-value"),
        ("Br1 Aw1", "future-read"),
    ] {
        assert_eq!(names(&run(text)), expected, "{text}");
    }
}

#[test]
fn a_loss_matches_no_milder_name_and_a_stale_read_no_loss() {
    let all = |text| run(text).findings[0].names().collect::<Vec<_>>().join(" ");
    assert_eq!(all("Aw1 Aw2 AF2 BF1"), "replicated-write-lost");
    assert_eq!(all("Aw1 A?- Br1 Br- Br1"), "stale-read");
    assert_eq!(all("Aw1 Aw2 Ar1 Af2 Bf2"), "stale-read");
    assert_eq!(all("Aw1 Aw2 Af1 Bf1"), "replicated-write-lost");
}

#[test]
fn what_last_writer_wins_allows_is_valid() {
    for text in [
        "Aw1 Bw2 Af1 Bf1",
        "Aw1 Bw- Br- Af1 Bf1",
        "Aw1 Aw2 Br- Br1 Af2 Bf1 Af2 Bf2",
        "A?1 Aw2 Ar2 Af1 Bf1",
        "Aw1 A?- Ar1 Af- Bf-",
    ] {
        assert_eq!(run(text).valid, Validity::Valid, "{text}");
        assert_eq!(infer_model(&history(text)), Ok("global-table"));
    }
}

#[test]
fn unproven_convergence_is_unknown() {
    for (text, why) in [
        ("Aw1 Br1 Af1", "no successful final read in B"),
        ("Aw1 Af1 Bf1 Aw2", "no successful final read in A"),
        ("Aw1 Af1 Bf-", "may only be late"),
        ("Aw1 A?2 Af1 Bf1 AF2 BF1", "indeterminate write"),
        ("Aw1 Af1", "fewer than two regions"),
        ("Ax1 Af- Bf-", "no key was written"),
        ("Aw1 Bw1 Af1 Bf1", "unique values"),
    ] {
        let result = run(text);
        assert_eq!(result.valid, Validity::Unknown, "{text}");
        assert!(result.unknown[0].contains(why), "{text}: {:?}", result.unknown);
    }
}

#[test]
fn a_finding_cites_only_what_it_needs() {
    let found = run("Aw1 Ar1 Cw5 Br1 Bw- Cr5 Br1 Br1").findings.remove(0).anomaly;
    assert_eq!(found.ops, [0, 6, 8, 12]);
    for part in [
        "On key k, process 0 wrote 1",
        "Yet process 6 read 1 (0.012 s to 0.013 s) in region B",
        "process 4 deleted the item (0.008 s to 0.009 s) in region B",
    ] {
        assert!(found.explanation.contains(part), "{}", found.explanation);
    }
}

/// Each of the `rounds` has a put and a delete in one region, which the next region reads. Every other delete is indeterminate.
fn long_key(rounds: std::ops::Range<usize>) -> String {
    let round = |n: usize| {
        let (home, next, delete) = (["A", "B", "C"][n % 3], ["B", "C", "A"][n % 3], ["w", "?"][n % 2]);
        format!("{home}w{n} {next}r{n} {home}{delete}- {next}r- ")
    };
    rounds.map(round).collect()
}

#[test]
fn a_long_key_takes_steps_in_proportion_to_its_length() {
    let events = history(&(long_key(0..2000) + "AF- BF- CF-"));
    let check = checks_for("global-table", "dynamodb-global").unwrap().remove(0);
    let valid_with = |steps| check.report(&events, &Budget { steps, ..Budget::default() }).valid;
    assert_eq!(valid_with(100 * 8000), Validity::Valid);
    assert_eq!(valid_with(8000), Validity::Unknown);
}

#[test]
fn a_stale_read_of_a_long_key_has_a_short_proof() {
    let report =
        run(&(long_key(0..600) + "Aw7000 Aw7001 Ar7000 Ar7001 " + &long_key(600..1000) + "AF- BF- CF-"));
    assert_eq!((names(&report).as_str(), report.unknown.len()), ("stale-read", 0));
    assert_eq!(report.findings[0].anomaly.ops, [4800, 4802, 4804]);
}

#[test]
fn an_indeterminate_delete_is_kept_for_the_read_that_needs_it() {
    // B's first absence must be C's delete, which can also go elsewhere, so that A's is left for the second.
    let text = "A?- Cw1 Br1 Cw- Br- Bw2 Br- Bw3";
    assert_eq!(run(&format!("{text} AF3 BF3 CF3")).valid, Validity::Valid);
    assert_eq!(run(&format!("{text} Br- Bw4 AF4 BF4 CF4")).valid, Validity::Invalid);
}

#[test]
fn lag_lies_between_the_last_miss_and_the_first_hit() {
    let lag = &run("Aw1 Br- Br- Br1 Af1 Bf1").stats["lag"][0];
    assert_eq!((&lag["from"], &lag["to"]), (&json!("A"), &json!("B")));
    assert_eq!(
        (&lag["at_least_ns"]["p50"], &lag["at_most_ns"]["p50"]),
        (&json!(3_000_000), &json!(6_000_000))
    );
    // The put was acknowledged at 1 ms.
    let period = (1_000_000 / lag["over_time"]["period_ns"].as_u64().unwrap()) as usize;
    for (bound, longest) in [("at_least_ns", 3_000_000), ("at_most_ns", 6_000_000)] {
        let periods = lag["over_time"][bound].as_array().unwrap().iter().enumerate();
        assert_eq!(Vec::from_iter(periods.filter(|(_, lag)| !lag.is_null())), [(period, &json!(longest))]);
    }
}

#[test]
fn conflicts_are_counted_apart_during_clock_faults() {
    let counts = |events: &[Event]| {
        let stats = check("global-table", events).stats;
        ["conflicts_without_skew", "conflicts_with_skew"]
            .map(|name| stats[name]["to_earlier"].as_u64().unwrap())
    };
    assert_eq!(counts(&history("Aw1 Bw2 Af2 Bf2")), [0, 0]);
    assert_eq!(counts(&history("Aw- Bw2 Af- Bf-")), [1, 0]);
    for (healed_at, expected) in [(1, [1, 0]), (5, [0, 1])] {
        let mut events = history("Aw1 Bw2 Af1 Bf1");
        let value: Value = json!({"fault": 0});
        for (at, f) in [(0, "region-clock"), (healed_at, "reset-region-clock")] {
            events.insert(at, Event::new(Process::Nemesis, EventType::Info, f, value.clone()));
        }
        events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
        assert_eq!(counts(&events), expected);
    }
}

#[test]
fn the_strong_workload_is_linearizable_across_regions() {
    assert_eq!(check("register", &history("Aw1 Br1 Cw2 Ar2")).valid, Validity::Valid);
    assert_eq!(names(&check("register", &history("Aw1 Aw2 Br1 Cr2"))), "stale-read");
}
