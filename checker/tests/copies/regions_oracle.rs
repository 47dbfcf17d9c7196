//! Simulated regions, and an oracle that tries every order of the writes and every source of each read.

use growler_checker::history::{Consistency, Event, EventType, HistoryBuilder};
use growler_checker::verdict::Validity;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use serde_json::{Value, json};

use super::{any_sequence, check, names};
use crate::oracle_scale::{is_full_sample, required, sample};

const REGIONS: [&str; 3] = ["A", "B", "C"];

#[derive(Debug, Clone, Copy)]
struct Op {
    region: usize,
    f: &'static str,
    value: Option<i64>,
    outcome: EventType,
    call: usize,
    ret: usize,
}

/// Replicas with arbitrary clocks, whose writes travel in any order. Each operation takes effect at a multiple of 100. `puts`
/// is the fraction of the writes that are no deletes. The more `fates` a write has, the likelier it is acknowledged.
fn simulate(rng: &mut ChaCha8Rng, puts: f64, fates: usize) -> Vec<Op> {
    let regions = rng.random_range(2..=3);
    let writers = rng.random_range(1..=regions);
    let mut held = vec![((0, 0), None); regions];
    let (mut ops, mut sent) = (Vec::new(), Vec::new());
    for n in 1..=rng.random_range(3..=10) {
        for region in &mut held {
            *region = sent.iter().copied().filter(|_| rng.random_bool(0.3)).fold(*region, Ord::max);
        }
        let is_write = ops.iter().filter(|op: &&Op| op.f == "write").count() < 5 && (n == 1 || rng.random());
        let region = rng.random_range(0..if is_write { writers } else { regions });
        let mut slack = || [0, 0, 100, 300][rng.random_range(0..4)] + n;
        let (call, ret) = (1000 + n * 100 - slack(), 1000 + n * 100 + slack());
        let mut op = Op { region, f: "read", value: held[region].1, outcome: EventType::Ok, call, ret };
        if is_write {
            op = Op { f: "write", value: rng.random_bool(puts).then_some(n as i64), ..op };
            let version = ((held[region].0.0 + rng.random_range(1..4), n), op.value);
            let fate = if n == 1 { 9 } else { rng.random_range(0..fates) };
            op.outcome = [EventType::Fail, EventType::Info, EventType::Info]
                .get(fate)
                .copied()
                .unwrap_or(EventType::Ok);
            if op.outcome == EventType::Info {
                op.ret = call + 50;
            }
            if fate > 1 {
                held[region] = version;
                sent.push(version);
            }
        }
        ops.push(op);
    }
    let value = sent.iter().max().unwrap().1;
    let call = |region| 9000 + 2 * region;
    let last = |region| Op {
        region,
        f: "final-read",
        value,
        outcome: EventType::Ok,
        call: call(region),
        ret: call(region) + 1,
    };
    ops.into_iter().chain((0..regions).map(last)).collect()
}

/// The final reads come twice: before the deadline and at it.
fn events(ops: &[Op]) -> Vec<Event> {
    let again = ops.iter().filter(|op| op.f == "final-read").map(|op| Op {
        call: op.call + 100,
        ret: op.ret + 100,
        ..*op
    });
    let ops: Vec<_> = ops.iter().copied().chain(again).collect();
    let mut points: Vec<_> =
        ops.iter().enumerate().flat_map(|(at, op)| [(op.call, false, at), (op.ret, true, at)]).collect();
    points.sort_unstable();
    let add = |history: HistoryBuilder, (time, is_end, at): (usize, bool, usize)| {
        let (op, process) = (ops[at], at as u64);
        match (is_end, op.outcome) {
            (false, _) => history.invoke(process, op.f, op.value.filter(|_| op.f == "write")).edit(|event| {
                event.via = Some(REGIONS[op.region].into());
                event.consistency = (9000..9100).contains(&time).then_some(Consistency::Eventual);
            }),
            (true, EventType::Ok) => history.ok(process, op.value),
            (true, EventType::Fail) => history.fail(process),
            (true, _) => history.info(process),
        }
    };
    points.into_iter().fold(HistoryBuilder::new().on("k"), add).events()
}

/// Gives the remaining reads every possible rank. Rank 0 is the initial absence, and rank n the n-th write of `order`.
fn has_ranks(order: &[Op], reads: &[Op], ranked: &mut Vec<(Op, usize)>) -> bool {
    let goes_back = |(first, one): &(Op, usize), (second, other): &(Op, usize)| {
        let is_before =
            first.region == second.region && first.outcome == EventType::Ok && first.ret < second.call;
        is_before && (other < one || (other == one && second.f == "write"))
    };
    if ranked.iter().any(|first| ranked.iter().any(|second| goes_back(first, second))) {
        return false;
    }
    let Some((read, rest)) = reads.split_first() else { return true };
    (0..=order.len()).any(|rank| {
        let fits = rank
            .checked_sub(1)
            .map_or(read.value.is_none(), |at| order[at].value == read.value && order[at].call <= read.ret);
        ranked.push((*read, rank));
        let found = fits && has_ranks(order, rest, ranked);
        ranked.pop();
        found
    })
}

fn is_valid(ops: &[Op]) -> bool {
    let (writes, reads): (Vec<Op>, Vec<Op>) =
        ops.iter().filter(|op| op.outcome != EventType::Fail).partition(|op| op.f == "write");
    let last: Vec<_> = reads.iter().filter(|read| read.f == "final-read").map(|read| read.value).collect();
    any_sequence(&mut Vec::new(), writes.len(), &|_, _| true, &mut |chosen| {
        let order: Vec<_> = chosen.iter().map(|&at| writes[at]).collect();
        (0..writes.len()).all(|at| chosen.contains(&at) || writes[at].outcome == EventType::Info)
            && last.iter().all(|value| *value == order.last().and_then(|winner| winner.value))
            && has_ranks(&order, &reads, &mut order.iter().copied().zip(1..).collect())
    })
}

/// Each acknowledged write that lost a conflict, with the winner, as the invocations of both: the first later read of its
/// region that only concurrent or earlier writes of other regions explain.
fn conflicts(ops: &[Op]) -> Vec<(usize, usize)> {
    let mut ops: Vec<Op> = ops.iter().copied().filter(|op| op.outcome != EventType::Fail).collect();
    ops.iter_mut().filter(|op| op.outcome == EventType::Info).for_each(|op| op.ret = usize::MAX);
    ops.sort_by_key(|op| op.call);
    let precedes = |one: &Op, other: &Op| one.region == other.region && one.ret < other.call;
    let writes = || ops.iter().filter(|op| op.f == "write");
    let conflict = |loser: &Op| {
        ops.iter().filter(|read| read.f != "write" && precedes(loser, read)).find_map(|read| {
            let sources = writes().filter(|write| {
                write.value == read.value && write.call < read.ret && !precedes(write, loser)
            });
            let is_conflict =
                sources.clone().all(|write| write.region != loser.region && write.call < loser.ret);
            sources
                .max_by_key(|write| write.ret)
                .filter(|_| is_conflict)
                .map(|winner| (loser.call, winner.call))
        })
    };
    writes().filter_map(conflict).collect()
}

#[test]
fn the_conflicts_are_those_of_their_definition() {
    let mut count = 0;
    for seed in 0..sample(10_000) {
        let mut ops = simulate(&mut ChaCha8Rng::seed_from_u64(seed), 0.5, 10);
        // Before the final reads, each time becomes the position of its event.
        let mut points: Vec<_> =
            ops.iter().zip(0..).flat_map(|(op, at)| [(op.call, false, at), (op.ret, true, at)]).collect();
        points.sort_unstable();
        for (position, &(_, is_end, at)) in points.iter().enumerate().filter(|(_, point)| point.0 < 9000) {
            let op: &mut Op = &mut ops[at as usize];
            *(if is_end { &mut op.ret } else { &mut op.call }) = position;
        }
        let report = check("global-table", &events(&ops));
        let listed = report.stats["conflicts_without_skew"]["listed"].as_array().unwrap().iter();
        let found: Value = listed.map(|loss| json!([loss["lost"]["op"], loss["won"]["op"]])).collect();
        assert_eq!(found, json!(conflicts(&ops)), "seed {seed}: {ops:#?}");
        count += u64::from(found != json!([]));
    }
    assert!(count > required(1000), "{count}");
}

#[test]
fn the_check_agrees_with_the_oracle() {
    agrees_with_the_oracle(15_000, 0.6, 10);
}

#[test]
fn the_check_agrees_with_the_oracle_on_many_indeterminate_deletes() {
    agrees_with_the_oracle(20_000, 0.4, 5);
}

fn agrees_with_the_oracle(histories: u64, puts: f64, fates: usize) {
    let (mut counts, mut found) = ([0; 2], String::new());
    for seed in 0..sample(histories) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut ops = simulate(rng, puts, fates);
        assert_eq!(check("global-table", &events(&ops)).valid, Validity::Valid, "seed {seed}: {ops:#?}");
        for _ in 0..rng.random_range(1..=2) {
            let (target, source) = (ops[rng.random_range(0..ops.len())], ops[rng.random_range(0..ops.len())]);
            let is_all = target.f == "final-read" && rng.random_bool(0.8);
            let is_target =
                |op: &&mut Op| op.f != "write" && op.f == target.f && (is_all || op.call == target.call);
            let value = if rng.random_bool(0.02) { Some(99) } else { source.value };
            ops.iter_mut().filter(is_target).for_each(|op| op.value = value);
        }
        let (result, expected) = (check("global-table", &events(&ops)), is_valid(&ops));
        let wanted = if expected { Validity::Valid } else { Validity::Invalid };
        assert_eq!(result.valid, wanted, "seed {seed}: {ops:#?} {result:#?}");
        counts[usize::from(expected)] += 1;
        found += &names(&result);
    }
    assert!(counts.iter().all(|&count| count > required(2000)), "{counts:?}");
    if is_full_sample() {
        for name in ["diverged", "write-lost", "delete-undone", "stale", "aborted", "phantom", "future"] {
            assert!(found.contains(name), "{name}");
        }
    }
}
