//! `set-full` against Jepsen's own fold over the events, written out.

use std::collections::BTreeMap;

use growler_checker::convergence::replicas::Convergence;
use growler_checker::convergence::set_full::SetFull;
use growler_checker::history::Rules;
use growler_checker::history::{Event, EventType, HistoryBuilder, Process};
use growler_checker::verdict::{Budget, Report, Validity};
use rand::rngs::ChaCha8Rng;
use rand::{Rng, RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::eventual::reading::{Op, Out, keys};
use crate::oracle_scale::{required, sample};
use crate::support::{Anomalies, CheckEvents};

/// What Jepsen's checker tracks of an element: (position, time) of each.
#[derive(Default, Clone, Debug)]
struct Tracked {
    known: Option<(usize, u64)>,
    present: Option<(usize, u64)>,
    absent: Option<(usize, u64)>,
}

#[derive(Debug, Default, PartialEq)]
struct Jepsen {
    attempts: u64,
    stable: u64,
    lost: u64,
    /// Those that Jepsen calls lost, although their last read is within three times the longest latency, or
    /// within half a second, or within 5 s of an element that no read had.
    lagging: u64,
    never_read: u64,
    stale: u64,
    latencies_ms: Vec<u64>,
}

/// The fold, event by event.
fn jepsen(ops: &[Op]) -> Jepsen {
    let mut moments: Vec<(usize, &Op, bool)> = ops.iter().map(|op| (op.call, op, true)).collect();
    moments.extend(ops.iter().filter(|op| op.out == Out::Ok).map(|op| (op.end, op, false)));
    moments.sort_by_key(|&(at, ..)| at);
    let mut elements: BTreeMap<String, Tracked> = BTreeMap::new();
    for (at, op, begins) in moments {
        match (op.f.as_str(), begins) {
            ("add", true) => drop(elements.insert(op.argument.to_string(), Tracked::default())),
            ("add", false) => {
                let element = elements.get_mut(&op.argument.to_string()).expect("it was invoked");
                element.known = element.known.or(Some((at, op.end_ns)));
            }
            ("read", false) => {
                for (name, element) in &mut elements {
                    let invoked = Some((op.call, op.call_ns));
                    let shown: Vec<String> = op.elements().iter().map(Value::to_string).collect();
                    if shown.contains(name) {
                        element.known = element.known.or(Some((at, op.end_ns)));
                        element.present = element.present.max(invoked);
                    } else {
                        element.absent = element.absent.max(invoked);
                    }
                }
            }
            _ => {}
        }
    }
    let mut result = Jepsen { attempts: elements.len() as u64, ..Jepsen::default() };
    let mut delays_ns = Vec::new();
    for (name, element) in &elements {
        let at = |moment: Option<(usize, u64)>| moment.map_or(-1, |(at, _)| at as i64);
        let since = |moment: Option<(usize, u64)>| {
            moment.map_or(0, |(_, time)| time + 1).saturating_sub(element.known.expect("known").1) / 1_000_000
        };
        let stable = element.present.is_some() && at(element.absent) < at(element.present);
        let lost = element.known.is_some()
            && element.absent.is_some()
            && at(element.present) < at(element.absent)
            && at(element.known) < at(element.absent);
        if stable {
            result.stable += 1;
            result.stale += u64::from(since(element.absent) > 0);
            result.latencies_ms.push(since(element.absent));
        } else if lost {
            result.lost += 1;
            let is_added =
                |op: &Op| op.f == "add" && op.out != Out::Fail && name.eq(&op.argument.to_string());
            let times = element.absent.zip(element.known).filter(|_| ops.iter().any(is_added));
            let was_seen = element.present.is_some();
            delays_ns.extend(times.map(|(absent, known)| (absent.1.saturating_sub(known.1), was_seen)));
        } else {
            result.never_read += 1;
        }
    }
    result.latencies_ms.sort_unstable();

    let lag_ns = result.latencies_ms.last().unwrap_or(&0) * 1_000_000;
    let longest_ns = (3 * lag_ns).max(500_000_000);
    let may_lag = |&&(delay_ns, was_seen): &&(u64, bool)| {
        delay_ns < 5_000_000_000 && (!was_seen || delay_ns < longest_ns)
    };
    result.lagging = delays_ns.iter().filter(may_lag).count() as u64;
    result.lost -= result.lagging;
    result
}

/// A history of one set: overlapping adds, and reads of whatever.
fn random(rng: &mut impl Rng) -> Vec<Event> {
    let mut builder = HistoryBuilder::new();
    let mut free: Vec<u64> = (0..4).collect();
    let mut open: Vec<(u64, bool, i64)> = Vec::new();
    let (mut next, mut fresh) = (0, 4);
    let sound = rng.random_bool(0.4);
    let mut there: Vec<i64> = Vec::new();
    for _ in 0..rng.random_range(5..60) {
        if rng.random_bool(0.5) && !free.is_empty() {
            let process = free.swap_remove(rng.random_range(0..free.len()));
            let adds = rng.random_bool(0.5);
            if adds && !(next > 0 && rng.random_bool(0.05)) {
                next += 1;
            }
            builder =
                if adds { builder.invoke(process, "add", next) } else { builder.invoke(process, "read", ()) };
            open.push((process, adds, next));
        } else if !open.is_empty() {
            let (process, adds, value) = open.swap_remove(rng.random_range(0..open.len()));
            builder = match (rng.random_range(0..10), adds) {
                (0, _) => builder.info(process),
                (1, _) => builder.fail(process),
                (_, true) => {
                    if !there.contains(&value) {
                        there.push(value);
                    }
                    builder.ok(process, value)
                }
                _ => {
                    let read: Vec<i64> = if sound {
                        there.clone()
                    } else {
                        (1..=next).filter(|_| rng.random_bool(0.6)).collect()
                    };
                    builder.ok(process, json!(read))
                }
            };
            if builder.clone().events().last().is_some_and(|event| event.kind == EventType::Info) {
                free.push(fresh);
                fresh += 1;
            } else {
                free.push(process);
            }
        }
        let pause = rng.random_range(0..2_000_000);
        builder = if builder.clone().events().is_empty() {
            builder
        } else {
            builder.edit(|event| event.time += pause)
        };
    }
    builder.events()
}

/// The same history, taking so many times as long.
pub(super) fn slowed(events: Vec<Event>, factor: u64) -> Vec<Event> {
    events.into_iter().map(|event| Event { time: event.time * factor, ..event }).collect()
}

fn count(result: &Report, name: &str) -> u64 {
    result.stats.get(name).and_then(Value::as_u64).unwrap_or(0)
}

#[test]
fn says_what_jepsen_says() {
    let mut seen = [0_u64; 5];
    for (seed, factor) in (0..sample(8_000)).flat_map(|seed| [(seed, 1), (seed, 50)]) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let events = slowed(random(&mut rng), factor);
        let expected = keys(&events).values().next().map(|ops| jepsen(ops)).unwrap_or_default();
        let result = SetFull::eventual().report(&events, &Budget::default());
        // Lost elements that nobody can have added are told apart here.
        let found = Jepsen {
            attempts: count(&result, "attempts"),
            stable: count(&result, "stable"),
            lost: count(&result, "lost"),
            lagging: expected.lagging,
            never_read: count(&result, "never_read"),
            stale: count(&result, "stale"),
            latencies_ms: expected.latencies_ms.clone(),
        };
        let only_failed = expected.lost - found.lost;
        assert_eq!(
            found,
            Jepsen {
                lost: expected.lost - only_failed,
                never_read: expected.never_read + only_failed,
                ..expected
            },
            "{seed}"
        );
        assert!(only_failed == 0 || count(&result, "unexpected-element") > 0, "{seed}");
        let latencies = &found.latencies_ms;
        let median = latencies.get(latencies.len() / 2).copied();
        assert_eq!(result.stats["stable_latency_ms"].get("p50").and_then(Value::as_u64), median, "{seed}");
        let invalid = found.lost + count(&result, "unexpected-element") > 0;
        let valid = if invalid {
            Validity::Invalid
        } else if found.stable == 0 || expected.lagging > 0 {
            Validity::Unknown
        } else {
            Validity::Valid
        };
        assert_eq!(result.valid, valid, "{seed} {result:#?}");
        let strict = SetFull::linearizable().report(&events, &Budget::default());
        assert_eq!(count(&strict, "stale-element"), found.stale, "{seed}");
        seen[valid as usize] += 1;
        seen[3] += u64::from(found.stale > 0);
        seen[4] += u64::from(found.lost > 0);
    }
    assert!(seen.iter().all(|&times| times > required(200)), "{seen:?}");
}

/// Adds 1 and 2, an ordinary read shows both, and then three nodes say what they hold themselves.
fn in_the_end(held: [Value; 3], before: impl FnOnce(HistoryBuilder) -> HistoryBuilder) -> HistoryBuilder {
    let set = HistoryBuilder::new().on("s").invoke(0, "add", 1).ok(0, 1).invoke(0, "add", 2).ok(0, 2);
    let set = before(set).read(1, json!([1, 2]));
    held.into_iter().zip(["n1", "n2", "n3"]).fold(set, |set, (held, node)| {
        let asked = |event: &mut Event| event.node = Some(node.into());
        set.invoke(9, "replica-read", ()).edit(asked).ok(9, held).edit(asked)
    })
}

fn lost(history: HistoryBuilder) -> Vec<Vec<u64>> {
    let result = SetFull::eventual().report(&history.events(), &Budget::default());
    let lost = result.anomalies().into_iter().filter(|anomaly| anomaly.kind == "lost-element");
    lost.map(|anomaly| anomaly.ops).collect()
}

#[test]
fn an_element_that_no_replica_holds_is_lost_although_a_read_had_merged_it() {
    let none = [json!([1]), json!([1]), json!([1])];
    assert_eq!(lost(in_the_end(none.clone(), |set| set)), [[2, 10]]);
    let absent = [Value::Null, Value::Null, Value::Null];
    assert_eq!(lost(in_the_end(absent, |set| set)).len(), 2);
    let one = [json!([1]), json!([1, 2]), json!([1])];
    assert_eq!(
        lost(in_the_end(one.clone(), |set| set)),
        [[0; 2]; 0],
        "that replicas differ is told by convergence"
    );
    let diverged = Convergence::new(Rules::default());
    let result = diverged.report(&in_the_end(one, |set| set).events(), &Budget::default());
    assert_eq!((result.valid, result.findings[0].anomaly.kind.as_str()), (Validity::Invalid, "diverged"));
    // Who tried to remove it may have done so; and so may a fault that is still in force keep it away.
    let removed = |set: HistoryBuilder| set.invoke(5, "remove", 2).info(5);
    assert_eq!(lost(in_the_end(none.clone(), removed)), [[0; 2]; 0]);
    let failed = |set: HistoryBuilder| set.invoke(5, "remove", 2).fail(5);
    assert_eq!(lost(in_the_end(none.clone(), failed)).len(), 1);
    let mut events = in_the_end(none.clone(), |set| set).events();
    let value = json!({"grudge": {"n1": ["n2", "n3"]}, "targets": ["n1"]});
    events.insert(4, Event::new(Process::Nemesis, EventType::Info, "partition", value));
    events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
    let result = SetFull::eventual().report(&events, &Budget::default());
    assert_eq!(result.valid, Validity::Valid, "{:?}", result.anomalies());
    // Nobody asked for the element, or one node did not answer.
    let mut events = in_the_end(none.clone(), |set| set).events();
    for event in
        events.iter_mut().filter(|event| event.f == "replica-read" && event.kind == EventType::Invoke)
    {
        event.value = json!([1]).into();
    }
    assert_eq!(SetFull::eventual().report(&events, &Budget::default()).valid, Validity::Valid);
    let mut events = in_the_end(none, |set| set).events();
    events.pop();
    assert_eq!(SetFull::eventual().report(&events, &Budget::default()).valid, Validity::Valid);
}

#[test]
fn a_lost_disk_excuses_only_an_unacknowledged_element_that_it_may_have_held() {
    let fault = |history: HistoryBuilder, kind: &str| {
        [(77, kind), (78, "heal")].into_iter().fold(history, |history, (process, f)| {
            let nemesis =
                |event: &mut Event| (event.process, event.kind) = (Process::Nemesis, EventType::Info);
            history.invoke(process, f, json!({"fault": 0})).edit(nemesis)
        })
    };
    let start = || HistoryBuilder::new().invoke(0, "add", 1).ok(0, 1);
    let seen = |history: HistoryBuilder| history.invoke(2, "add", 2).info(2).read(1, json!([1, 2]));
    let missed = |history: HistoryBuilder| history.read(1, json!([1]));
    for kind in ["replace", "power-loss", "corrupt"] {
        let events = missed(fault(seen(start()), kind)).events();
        let result = SetFull::eventual().report(&events, &Budget::default());
        assert_eq!(result.valid, Validity::Valid, "{kind}");
        assert!(
            result.notes.iter().any(|note| note.text.contains("gone after a node lost data: 1;")),
            "{kind}"
        );
        assert_eq!(SetFull::linearizable().report(&events, &Budget::default()).valid, Validity::Invalid);
    }
    let acknowledged = start().invoke(2, "add", 2).ok(2, 2).read(1, json!([1, 2]));
    for (history, why) in [
        (missed(fault(acknowledged, "replace")), "it was acknowledged"),
        (missed(fault(seen(start()), "kill")), "the disk stayed"),
        (missed(seen(fault(start(), "replace"))), "it was added afterwards"),
        (fault(missed(seen(start())), "replace"), "it was gone before"),
    ] {
        let result = SetFull::eventual().report(&slowed(history.events(), 6_000), &Budget::default());
        assert_eq!(count(&result, "lost-element"), 1, "{why}");
    }
}

#[test]
fn a_read_proves_a_loss_only_if_it_is_final_or_well_after_the_add_and_the_heal() {
    let validity = |history: &HistoryBuilder, factor| {
        SetFull::eventual().report(&slowed(history.clone().events(), factor), &Budget::default()).valid
    };
    let nemesis = |history: HistoryBuilder, process, f| {
        let info = |event: &mut Event| (event.process, event.kind) = (Process::Nemesis, EventType::Info);
        history.invoke(process, f, json!({"fault": 0})).edit(info)
    };
    let added = |history: HistoryBuilder| history.invoke(0, "add", 1).ok(0, 1);
    let (lost, unknown) = (Validity::Invalid, Validity::Unknown);

    let missed = added(HistoryBuilder::new()).read(1, json!([]));
    let marked = missed.clone().edit(|event| event.via = Some("final".into()));
    let seen_first = added(HistoryBuilder::new()).read(2, json!([1])).read(1, json!([]));
    let partitioned = added(nemesis(HistoryBuilder::new(), 77, "partition"));
    let healed = nemesis(partitioned, 78, "heal").read(1, json!([]));

    // A factor of 0 removes the times. Otherwise, the events are so many milliseconds apart.
    let factors = [0, 1, 166, 167, 499, 500, 4_999, 5_000];
    for (history, first_loss) in [(missed, 5_000), (marked, 0), (seen_first, 167), (healed, 5_000)] {
        let expected = factors.map(|factor| if factor < first_loss { unknown } else { lost });
        assert_eq!(factors.map(|factor| validity(&history, factor)), expected, "{:?}", history.events());
    }
}

#[test]
fn a_read_that_lacks_an_element_added_after_the_replica_reads_is_no_pass() {
    let asked = |event: &mut Event| event.node = Some("n1".into());
    let set = HistoryBuilder::new().on("s").invoke(0, "add", 1).ok(0, 1).read(1, json!([1]));
    let set = set.invoke(9, "replica-read", ()).edit(asked).ok(9, json!([1])).edit(asked);
    let set = set.invoke(0, "add", 2).ok(0, 2).read(1, json!([1]));
    assert_eq!(SetFull::eventual().report(&set.events(), &Budget::default()).valid, Validity::Unknown);
}
