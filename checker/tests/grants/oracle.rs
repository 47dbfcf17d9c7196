//! Random histories, judged by comparing all pairs at all moments, and by simulating a correct lock.
//!
//! `ORACLE_TIMES=25` makes each comparison 100,000 histories.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::finding::Finding;
use growler_checker::history::{Event, EventType, HistoryBuilder, Operation, Outcome, Process, pair};
use growler_checker::verdict::Validity;
use serde_json::{Value, json};

use super::{HELD_TWICE, MS, STALE_TOKEN, evaluated, with_skew};
use crate::oracle_scale::{required, sample};

fn seeds() -> std::ops::Range<u64> {
    0..sample(4_000)
}

/// SplitMix64.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % bound
    }
}

/// Three clients with arbitrary calls and responses, mostly on one key.
fn arbitrary(
    random: &mut Random,
    call: fn(&mut Random) -> (&'static str, Value),
    result: fn(&mut Random, u64) -> Value,
) -> Vec<Event> {
    let (mut history, mut now) = (HistoryBuilder::new(), 1);
    let (mut processes, mut open) = ([0, 1, 2], [None; 3]);
    for step in 0..4 + random.below(18) {
        let client = usize::try_from(random.below(3)).unwrap();
        let process = processes[client];
        history = match (open[client].take(), random.below(10)) {
            (None, key) => {
                let (f, argument) = call(random);
                open[client] = Some(f);
                history.on(i64::from(key == 0)).invoke(process, f, argument)
            }
            (Some(_), 0) => history.condition_failed(process),
            (Some(_), 1) => {
                processes[client] += 3;
                history.info(process)
            }
            (Some("release"), _) => history.ok(process, ()),
            (Some(_), _) => history.ok(process, result(random, step)),
        };
        now += random.below(3);
        history = history.edit(|event| event.time = now * MS);
    }
    history.events()
}

fn acknowledged<'a, 'h>(operations: &'a [Operation<'h>], f: &str) -> Vec<&'a Operation<'h>> {
    operations.iter().filter(|op| op.f() == f && op.outcome() == Outcome::Ok).collect()
}

/// Each anomaly with the two operations that show it.
type Violations = BTreeSet<(&'static str, Vec<u64>)>;

fn violation(name: &'static str, one: &Operation<'_>, other: &Operation<'_>) -> (&'static str, Vec<u64>) {
    (name, vec![one.index.min(other.index), one.index.max(other.index)])
}

/// Whether a clock may be wrong at this position: from the first event of the nemesis to the last.
fn is_skewed(events: &[Event], at: usize) -> bool {
    [&events[..=at], &events[at..]]
        .iter()
        .all(|part| part.iter().any(|event| event.process == Process::Nemesis))
}

fn lock_violations(events: &[Event]) -> Violations {
    let operations = pair(events).unwrap();
    let may_be_over = |grant: &Operation<'_>, at: usize| {
        let token = grant.result().unwrap();
        let is_released = operations.iter().any(|op| {
            let is_own = if token.is_null() || op.argument().is_null() {
                op.invocation.process == grant.invocation.process
            } else {
                op.argument() == token
            };
            let is_over = op.outcome() != Outcome::Info && op.ret < Some(grant.call);
            op.f() == "release" && op.key() == grant.key() && is_own && op.call <= at && !is_over
        });
        let expiry = grant.start_ns() + grant.argument()["lease_ms"].as_u64().unwrap() * MS;
        events[at].time >= expiry || is_released || (grant.call..=at).any(|at| is_skewed(events, at))
    };
    // Whether there is a moment at which the server can have ended one hold, and then have begun the other.
    let may_precede =
        |a: &Operation<'_>, b: &Operation<'_>| (a.call..=b.ret.unwrap()).any(|at| may_be_over(a, at));
    let grants = acknowledged(&operations, "acquire");
    let mut found = Violations::new();
    for a in &grants {
        for b in grants.iter().filter(|b| b.index != a.index && b.key() == a.key()) {
            if !may_precede(a, b) && !may_precede(b, a) {
                found.insert(violation(HELD_TWICE, a, b));
            }
            let is_later = a.ret.unwrap() < b.call || (may_precede(a, b) && !may_precede(b, a));
            if let (Some(first), Some(second)) = (a.result().unwrap().as_u64(), b.result().unwrap().as_u64())
                && (first == second || (is_later && second < first))
            {
                found.insert(violation(STALE_TOKEN, a, b));
            }
        }
    }
    found
}

/// Asserts that the check finds the same anomalies, each by a pair that shows it. Returns their names.
fn compare(model: &str, events: &[Event], expected: &Violations, seed: u64) -> BTreeSet<&'static str> {
    let evaluation = evaluated(Some(model), events);
    let names: BTreeSet<_> = expected.iter().map(|(name, _)| *name).collect();
    assert_eq!(evaluation.findings().map(Finding::name).collect::<BTreeSet<_>>(), names, "seed {seed}");
    for found in evaluation.findings() {
        let is_same = |(name, ops): &(&str, Vec<u64>)| *name == found.name() && *ops == found.anomaly.ops;
        assert!(expected.iter().any(is_same), "seed {seed}: {found:?}");
    }
    let validity = if names.is_empty() { Validity::Valid } else { Validity::Invalid };
    assert_eq!(evaluation.validity(), validity, "seed {seed}");
    names
}

#[test]
fn the_check_of_leases_agrees_with_the_oracle() {
    let call = |random: &mut Random| match random.below(6) {
        0 => ("release", Value::Null),
        1 if random.below(3) == 0 => ("release", random.below(2).to_string().into()),
        1 => ("release", random.below(8).into()),
        _ => ("acquire", json!({"lease_ms": 1 + random.below(12)})),
    };
    let token = |random: &mut Random, step: u64| match random.below(6) {
        0 => Value::Null,
        1 => random.below(2).to_string().into(),
        _ => (step / 2 + random.below(4)).into(),
    };
    let mut outcomes = BTreeMap::<_, u64>::new();
    for seed in seeds() {
        let mut random = Random(seed);
        let mut events = arbitrary(&mut random, call, token);
        if seed % 4 == 0 {
            let [a, b] = [(); 2].map(|()| usize::try_from(random.below(events.len() as u64)).unwrap());
            events = with_skew(events, a.min(b), a.max(b));
        }
        let expected = lock_violations(&events);
        *outcomes.entry(compare("leased-mutex", &events, &expected, seed)).or_default() += 1;
    }
    assert!(outcomes.len() == 4 && outcomes.values().all(|&count| count > required(50)), "{outcomes:?}");
}

/// What a client of the simulated lock is doing.
#[derive(Clone, Copy)]
enum Client {
    Idle(Option<u64>),
    /// It sent an acquire, or a release of this token.
    Sent(Option<u64>),
    /// The server answered, with this type and token.
    Answered(EventType, Option<u64>),
}

/// This tests the rules themselves, which the oracle shares with the check.
#[test]
fn a_correct_lock_passes_whatever_the_delays() {
    const LEASE_MS: u64 = 8;
    let mut passes = 0;
    for seed in seeds() {
        let (mut random, mut history) = (Random(seed), HistoryBuilder::new());
        let mut clients = [Client::Idle(None); 3];
        let (mut now, mut token, mut expiry) = (1, 0, 0);
        for _ in 0..60 {
            now += random.below(3);
            let process = random.below(3);
            let client = &mut clients[usize::try_from(process).unwrap()];
            let stamp = |event: &mut Event| event.time = now * MS;
            *client = match *client {
                Client::Idle(held) => {
                    let held = held.filter(|_| random.below(4) > 0);
                    let (f, argument) = held
                        .map_or(("acquire", json!({"lease_ms": LEASE_MS})), |held| ("release", held.into()));
                    history = history.invoke(process, f, argument).edit(stamp);
                    Client::Sent(held)
                }
                Client::Sent(None) if now >= expiry => {
                    (token, expiry) = (token + 1, now + LEASE_MS + random.below(2));
                    Client::Answered(EventType::Ok, Some(token))
                }
                Client::Sent(Some(held)) if held == token => {
                    expiry = 0;
                    Client::Answered(EventType::Ok, None)
                }
                Client::Sent(_) => Client::Answered(EventType::Fail, None),
                Client::Answered(kind, held) => {
                    let is_ok = kind == EventType::Ok;
                    history =
                        if is_ok { history.ok(process, held) } else { history.condition_failed(process) };
                    history = history.edit(stamp);
                    Client::Idle(held)
                }
            };
        }
        let evaluation = evaluated(Some("leased-mutex"), &history.events());
        assert_eq!(evaluation.validity(), Validity::Valid, "seed {seed}");
        passes += u64::from(evaluation.passes(&[]));
    }
    assert!(passes > seeds().end / 2, "{passes}");
}

#[test]
fn the_check_of_ids_agrees_with_the_oracle() {
    let id = |random: &mut Random, _| {
        let number = random.below(4);
        [json!(number), json!(number.to_string()), json!({"n": [number]})]
            [usize::try_from(random.below(3)).unwrap()]
        .clone()
    };
    let mut invalid = 0;
    for seed in seeds() {
        let events = arbitrary(&mut Random(seed), |_| ("generate", Value::Null), id);
        let operations = pair(&events).unwrap();
        let calls = acknowledged(&operations, "generate");
        let pairs = calls.iter().flat_map(|a| calls.iter().map(move |b| (a, b)));
        let same = pairs.filter(|(a, b)| a.index < b.index && (a.key(), a.result()) == (b.key(), b.result()));
        let expected = same.map(|(a, b)| violation("duplicate-id", a, b)).collect();
        invalid += compare("unique-ids", &events, &expected, seed).len() as u64;
    }
    assert!((seeds().end / 5..seeds().end * 4 / 5).contains(&invalid), "{invalid}");
}
