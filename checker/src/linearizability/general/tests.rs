//! The engine on hand-made problems, and its orders replayed.

use std::collections::HashSet;

use rand::{Rng, RngExt, SeedableRng};

use super::witness::{Progress, Ranking, WitnessSearch, depth_first};
use super::*;
use crate::collections::ids::Id;
use crate::linearizability::register::problem::Problem;
use crate::linearizability::register::reduce::{Reduced, Reduction};
use crate::specification::register::{ABSENT, Need, Register, RegisterOp};

/// A set of digits, from which `Take` removes whichever it gets.
struct Bag;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Op {
    Put(u8),
    /// Removes an unspecified element.
    Take,
    Sum(u8),
}

impl Model for Bag {
    type State = Vec<u8>;
    type Op = Op;

    fn initial(&self) -> Vec<u8> {
        Vec::new()
    }

    fn step(&self, state: &Vec<u8>, op: &Op) -> impl Iterator<Item = Vec<u8>> {
        let mut next = Vec::new();
        match *op {
            Op::Put(digit) => next.push([state.as_slice(), &[digit]].concat()),
            Op::Take => next.extend((0..state.len()).map(|at| [&state[..at], &state[at + 1..]].concat())),
            Op::Sum(sum) if state.iter().sum::<u8>() == sum => next.push(state.clone()),
            Op::Sum(_) => {}
        }
        next.into_iter()
    }

    fn is_read(&self, op: &Op) -> bool {
        matches!(op, Op::Sum(_))
    }
}

fn must(op: Op, call: u32, ret: u32) -> Job<Op> {
    Job { op, call: call.into(), ret: ret.into(), must: true }
}

fn may(op: Op, call: u32, ret: u32) -> Job<Op> {
    Job { must: false, ..must(op, call, ret) }
}

fn not_at(moment: u32) -> Answer {
    Answer::Not { at: moment.into() }
}

const PLENTY: Limits = Limits { steps: 1_000_000, bytes: 1 << 20 };

fn answer(jobs: &[Job<Op>]) -> Answer {
    search(&Bag, &Unguided, jobs, PLENTY).answer
}

#[test]
fn follows_every_state_of_a_nondeterministic_model() {
    let puts = [must(Op::Put(1), 1, 2), must(Op::Put(2), 3, 4), must(Op::Take, 5, 6)];
    for (sum, expected) in [(1, true), (2, true), (3, false), (0, false)] {
        let jobs = [puts.as_slice(), &[must(Op::Sum(sum), 7, 8)]].concat();
        assert_eq!(answer(&jobs) == Answer::Linearizable, expected, "{sum}");
    }
}

#[test]
fn an_operation_takes_effect_between_its_call_and_its_return_ends_included() {
    let put = must(Op::Put(1), 3, 5);
    assert_eq!(answer(&[put.clone(), must(Op::Sum(0), 1, 3)]), Answer::Linearizable);
    assert_eq!(answer(&[put.clone(), must(Op::Sum(1), 1, 3)]), Answer::Linearizable);
    assert_eq!(answer(&[put.clone(), must(Op::Sum(1), 1, 2)]), not_at(2));
    assert_eq!(answer(&[put.clone(), must(Op::Sum(0), 6, 7)]), not_at(7));
    assert_eq!(answer(&[put, must(Op::Sum(0), 5, 7)]), Answer::Linearizable);
}

#[test]
fn optional_jobs_happen_at_most_once_and_only_in_their_interval() {
    let sums = |first, second| [must(Op::Sum(first), 1, 2), must(Op::Sum(second), 9, 10)];
    let with = |job: Job<Op>, first, second| answer(&[vec![job], sums(first, second).to_vec()].concat());
    assert_eq!(with(may(Op::Put(1), 0, u32::MAX), 0, 1), Answer::Linearizable);
    assert_eq!(with(may(Op::Put(1), 0, u32::MAX), 0, 0), Answer::Linearizable);
    assert_eq!(with(may(Op::Put(1), 0, u32::MAX), 1, 2), not_at(10));
    assert_eq!(with(may(Op::Put(1), 3, u32::MAX), 1, 1), not_at(2));
    assert_eq!(with(may(Op::Put(1), 3, 4), 0, 1), Answer::Linearizable);
    assert_eq!(with(may(Op::Put(1), 11, 12), 0, 1), not_at(10));
}

#[test]
fn equal_optional_jobs_are_counted() {
    let ones = |n| vec![may(Op::Put(1), 0, u32::MAX); n];
    let sum = |n, sum| answer(&[ones(n), vec![must(Op::Sum(sum), 1, 2)]].concat());
    assert_eq!(sum(3, 3), Answer::Linearizable);
    assert_eq!(sum(3, 4), not_at(2));
}

#[test]
fn more_than_64_open_jobs_are_told_apart() {
    let mut jobs: Vec<Job<Op>> = (0..100).map(|n| must(Op::Sum(0), n, 500 + n)).collect();
    jobs.push(must(Op::Put(7), 200, 201));
    jobs.push(must(Op::Sum(7), 202, 203));
    assert_eq!(answer(&jobs), Answer::Linearizable);
    jobs.push(must(Op::Sum(0), 202, 700));
    assert_eq!(answer(&jobs), not_at(700));
}

#[test]
fn limits_end_a_search_and_name_the_window() {
    let mut jobs = vec![must(Op::Sum(0), 1, 2)];
    jobs.extend((0..8).map(|n| must(Op::Put(n), 3, 20)));
    jobs.push(must(Op::Sum(99), 4, 21));
    let limited = |limits| search(&Bag, &Unguided, &jobs, limits).answer;
    let unknown = |why| Answer::Unknown { from: 2.into(), to: 20.into(), why };
    assert_eq!(limited(Limits { steps: 9, ..PLENTY }), unknown(Exhausted::Steps));
    assert_eq!(limited(Limits { bytes: 999, ..PLENTY }), unknown(Exhausted::Bytes));
}

/// Whether the order is a run of the model inside the intervals with every job that must happen: written
/// against the definition, not the engine.
fn replays<M: Model>(model: &M, jobs: &[Job<M::Op>], order: &[JobId]) -> bool {
    let mut states = HashSet::from([model.initial()]);
    let (mut placed, mut now) = (vec![false; jobs.len()], Moment::START);
    for &at in order {
        let job = &jobs[at.index()];
        now = job.call.max(now);
        if now > job.ret || std::mem::replace(&mut placed[at.index()], true) {
            return false;
        }
        states = states.iter().flat_map(|state| model.step(state, &job.op)).collect();
    }
    !states.is_empty() && jobs.iter().zip(placed).all(|(job, placed)| placed || !job.must)
}

#[test]
fn the_order_of_a_linearizable_problem_replays() {
    let mut random = rand::rngs::ChaCha8Rng::seed_from_u64(1);
    let mut found = 0;
    for _ in 0..20_000 {
        let values = random.random_range(2..5);
        let jobs: Vec<Job<RegisterOp>> =
            (0..random.random_range(1..9)).map(|_| random_job(&mut random, values)).collect();
        let outcome = search(&Register, &Unguided, &jobs, PLENTY);
        if let Some(order) = &outcome.order {
            assert!(replays(&Register, &jobs, order), "{jobs:?}: {order:?}");
            found += 1;
        }
        assert_eq!(outcome.order.is_some(), outcome.answer == Answer::Linearizable);
        let problem = Problem::new(jobs, values as usize);
        let Reduced { jobs, lifetimes, .. } = Reduced::new(&problem, Reduction::Exact);
        let guided = search(&Register, &lifetimes, &jobs, PLENTY);
        assert_eq!(guided.order.is_some(), outcome.order.is_some(), "{problem:?}");
        if let Some(order) = guided.order {
            assert!(replays(&Register, &jobs, &order), "{jobs:?}: {order:?}");
        }
    }
    assert!(found > 2_000 && found < 18_000, "both answers are met: {found}");
}

fn random_job(random: &mut impl Rng, values: u32) -> Job<RegisterOp> {
    let mut value = || random.random_range(0..values);
    let (a, b) = (value(), value());
    let (need, set) = match random.random_range(0..6) {
        0 | 1 => (Need::Is(a), None),
        2 | 3 => (Need::Any, Some(a)),
        4 => (Need::Is(a), Some(b)),
        _ => (Need::Not(a), None),
    };
    let call: u32 = random.random_range(1..12);
    let op = RegisterOp { need, set };
    match random.random_range(0..4) {
        0 if set.is_some() => Job { op, call: call.into(), ret: END, must: false },
        _ => Job { op, call: call.into(), ret: (call + random.random_range(0..8)).into(), must: true },
    }
}

/// The order that the witness search finds alone.
fn witness<M: Model>(input: &Input<'_, M>, guide: &dyn Guide<M>, ranking: Ranking) -> Option<Vec<JobId>> {
    match WitnessSearch::new(input, guide, ranking).run(u64::MAX, PLENTY) {
        Progress::Found(order) => Some(order),
        Progress::Paused | Progress::OutOfMemory | Progress::GaveUp => None,
    }
}

/// Whether the rest of the jobs can follow in some order: the definition, without any reduction.
fn has_order<M: Model>(model: &M, state: &M::State, rest: &[&Job<M::Op>]) -> bool {
    let Some(deadline) = rest.iter().filter(|job| job.must).map(|job| job.ret).min() else { return true };
    rest.iter().enumerate().filter(|(_, job)| job.call <= deadline).any(|(at, job)| {
        let others = rest.iter().enumerate().filter(|&(other, later)| other != at && later.ret >= job.call);
        let others: Vec<_> = others.map(|(_, later)| *later).collect();
        model.step(state, &job.op).any(|next| has_order(model, &next, &others))
    })
}

/// Holds each search to what it may conclude. Returns whether there is an order, and whether the witness search or the
/// relaxed sweep could tell.
fn compare_searches<M: Model<Op: std::fmt::Debug>>(
    model: &M,
    guide: &dyn Guide<M>,
    jobs: &[Job<M::Op>],
) -> (bool, bool) {
    let initial = [model.initial()];
    let input = Input::new(model, &initial, jobs);
    let expected = has_order(model, &model.initial(), &jobs.iter().collect::<Vec<_>>());
    let whole = Sweep::new(Mode::Exact, &input, guide).run(PLENTY);
    assert_eq!(whole.answer == Answer::Linearizable, expected);
    let mut interrupted = Sweep::new(Mode::Exact, &input, guide);
    let mut outcomes = (0..).map(|steps| interrupted.run(Limits { steps, ..PLENTY }));
    let resumed = outcomes.find(|outcome| !matches!(outcome.answer, Answer::Unknown { .. })).unwrap();
    assert_eq!((resumed.answer, &resumed.order), (whole.answer, &whole.order));
    let found = witness(&input, guide, Ranking::JustInTime);
    let timed = witness(&input, guide, Ranking::Timing);
    if jobs.iter().all(|job| job.must) {
        assert_eq!(timed.is_some(), expected, "{jobs:?}");
    }
    let greedy = Sweep::new(Mode::Greedy, &input, guide).run(PLENTY).order;
    let deep = compare_requests(model, jobs, expected);
    for order in whole.order.iter().chain(&deep).chain(&found).chain(&timed).chain(&greedy) {
        assert!(replays(model, jobs, order), "{jobs:?}: {:?}, {found:?}", whole.order);
    }
    let is_refuted =
        matches!(Sweep::new(Mode::Relaxed, &input, guide).run(PLENTY).answer, Answer::Not { .. });
    assert!(!(is_refuted && expected));
    (expected, is_refuted || found.is_some())
}

/// Checks what only models with slow steps use. Returns the order of the depth-first search.
fn compare_requests<M: Model>(model: &M, jobs: &[Job<M::Op>], expected: bool) -> Option<Vec<JobId>> {
    let initial = [model.initial()];
    let input = Input::new(model, &initial, jobs).with_prefetch(&|_| {});
    assert_eq!(input.search(&Unguided, PLENTY).answer == Answer::Linearizable, expected);

    let (order, _) = depth_first::find(&input, PLENTY);
    if jobs.len() <= 5 && jobs.iter().all(|job| job.must) {
        assert_eq!(order.is_some(), expected);
    }

    // A cut loses no order, and adds none if no job is open there.
    let cut = Moment::from(6);
    let rest = jobs.iter().filter(|job| job.ret >= cut);
    let rest: Vec<_> = rest.map(|job| Job { must: job.must && job.call >= cut, ..job.clone() }).collect();
    let rest: Vec<_> = rest.iter().collect();
    let states = input.states_at(cut, PLENTY).0.unwrap_or_default();
    if expected || rest.iter().all(|job| job.call >= cut) {
        assert_eq!(states.iter().any(|state| has_order(model, state, &rest)), expected);
    }
    order
}

#[test]
fn each_search_agrees_with_the_definition() {
    let mut random = rand::rngs::ChaCha8Rng::seed_from_u64(2);
    let mut results = Vec::new();
    for _ in 0..4_000 {
        let values = random.random_range(2..4);
        let jobs: Vec<_> = (0..random.random_range(4..10)).map(|_| random_job(&mut random, values)).collect();
        results.push(compare_searches(&Register, &Unguided, &jobs));
        let Reduced { jobs, lifetimes, .. } =
            Reduced::new(&Problem::new(jobs, values as usize), Reduction::Exact);
        // A job with an empty interval is rejected before any search starts.
        if jobs.iter().all(|job| !job.must || job.call <= job.ret) {
            results.push(compare_searches(&Register, &lifetimes, &jobs));
        }
        let jobs: Vec<_> = (0..random.random_range(2..8)).map(|_| random_bag_job(&mut random)).collect();
        results.push(compare_searches(&Bag, &Unguided, &jobs));
    }
    for expected in [true, false] {
        let count = |is_decided| results.iter().filter(|&&result| result == (expected, is_decided)).count();
        assert!(count(true) > 1_000 && count(false) * 10 < count(true), "{} {}", count(true), count(false));
    }
}

/// Puts return, since a relaxed sweep could repeat an endless one for ever.
fn random_bag_job(random: &mut impl Rng) -> Job<Op> {
    let call = random.random_range(1..10);
    let ret = call + random.random_range(0..6);
    match random.random_range(0..7) {
        0 | 1 => must(Op::Put(random.random_range(0..3)), call, ret),
        2 => may(Op::Put(random.random_range(0..3)), call, ret),
        3 => must(Op::Take, call, ret),
        4 => may(Op::Take, call, u32::MAX),
        _ => must(Op::Sum(random.random_range(0..4)), call, ret),
    }
}

/// A linearizable history of about ten clients. Every 25th write is indeterminate, and half of those took effect.
fn classic_register(length: u32, values: u32, seed: u64) -> Vec<Job<RegisterOp>> {
    let mut random = rand::rngs::ChaCha8Rng::seed_from_u64(seed);
    let mut state = ABSENT;
    let job = |at: u32| {
        let (call, ret) = (4 * at + random.random_range(1..40), 4 * at + random.random_range(40..80));
        let value = random.random_range(1..=values);
        let (need, set) = match random.random_range(0..8) {
            0..4 => (Need::Is(state), None),
            4..7 => (Need::Any, Some(value)),
            _ => (Need::Is(state), Some(value)),
        };
        let must = set.is_none() || !random.random_bool(0.04);
        if must || random.random_bool(0.5) {
            state = set.unwrap_or(state);
        }
        Job {
            op: RegisterOp { need, set },
            call: call.into(),
            ret: if must { ret.into() } else { END },
            must,
        }
    };
    (0..length).map(job).collect()
}

#[test]
fn indeterminate_writes_do_not_slow_the_search_for_an_order() {
    for (values, seed) in [(5, 1), (5, 2), (20, 3)] {
        let jobs = classic_register(20_000, values, seed);
        let outcome = search(&Register, &Unguided, &jobs, Limits { steps: 40 * 20_000, bytes: 8 << 20 });
        assert_eq!(outcome.answer, Answer::Linearizable, "{values} values");
        assert!(replays(&Register, &jobs, &outcome.order.unwrap()));
    }
}

#[test]
fn indeterminate_writes_do_not_hide_a_read_that_none_of_them_explains() {
    let job = |need, set, at: u32| Job {
        op: RegisterOp { need, set },
        call: at.into(),
        ret: at.into(),
        must: true,
    };
    let mut jobs = Vec::new();
    // Each read has many explanations, which use different indeterminate writes.
    for round in 0..50 {
        let pairs = (1..=4).flat_map(|old| (1..=4).map(move |new| (old, new)));
        jobs.extend(pairs.map(|(old, new)| Job {
            ret: END,
            must: false,
            ..job(Need::Is(old), Some(new), 1)
        }));
        jobs.extend([job(Need::Any, Some(1), 2 + 2 * round), job(Need::Is(2), None, 3 + 2 * round)]);
    }
    jobs.push(job(Need::Is(ABSENT), None, 200));
    let limits = Limits { steps: 100_000, ..PLENTY };
    let initial = [ABSENT];
    let input = Input::new(&Register, &initial, &jobs);
    assert!(matches!(Sweep::new(Mode::Exact, &input, &Unguided).run(limits).answer, Answer::Unknown { .. }));
    assert_eq!(search(&Register, &Unguided, &jobs, limits).answer, not_at(200));
}

#[test]
fn a_long_chain_of_indeterminate_jobs_is_found() {
    let mut jobs = Vec::new();
    for at in (0..20).map(|round| 100 * round + 1) {
        jobs.extend((1..=2).map(|digit| may(Op::Put(digit), at, u32::MAX)));
        jobs.extend((1..=4).map(|digit| must(Op::Put(digit), at + u32::from(digit), at + u32::from(digit))));
        jobs.extend((0..4).map(|_| may(Op::Take, at + 10, u32::MAX)));
        jobs.push(must(Op::Sum(0), at + 11, at + 12));
    }
    let outcome = search(&Bag, &Unguided, &jobs, Limits { steps: 400_000, bytes: 64 << 20 });
    assert!(replays(&Bag, &jobs, &outcome.order.unwrap()));
}

#[test]
fn other_searches_leave_their_memory_to_the_exact_sweep() {
    let mut jobs = vec![may(Op::Put(0), 1, u32::MAX), must(Op::Sum(99), 21, 22)];
    jobs.extend((1..7).map(|digit| must(Op::Put(digit), 3, 20)));
    let initial = [Vec::new()];
    let input = Input::new(&Bag, &initial, &jobs);
    let all = (1..=16).map(|size| Limits { steps: 5_000_000, bytes: size << 17 });
    let suffices = |&limits: &Limits| {
        let tight = Limits { bytes: limits.bytes * 3 / 4, ..limits };
        Sweep::new(Mode::Exact, &input, &Unguided).run(tight).answer == not_at(22)
    };
    let answers: Vec<_> =
        all.filter(suffices).map(|limits| search(&Bag, &Unguided, &jobs, limits).answer).collect();
    assert!(answers.len() > 3 && answers.iter().all(|&answer| answer == not_at(22)), "{answers:?}");
}

#[test]
fn a_relaxed_sweep_gives_up_on_states_without_end() {
    let jobs = [may(Op::Put(0), 1, u32::MAX), must(Op::Sum(1), 2, 3)];
    let initial = [Vec::new()];
    let input = Input::new(&Bag, &initial, &jobs);
    let outcome = Sweep::new(Mode::Relaxed, &input, &Unguided).run(PLENTY);
    assert!(matches!(outcome.answer, Answer::Unknown { .. }) && outcome.steps < 1_000, "{outcome:?}");
}

#[test]
fn states_are_collected_while_candidates_refer_to_them() {
    let value = |value| RegisterOp { need: Need::Any, set: Some(value) };
    let mut jobs = Vec::new();
    for round in 0..6_000 {
        let (at, last) = (10 * round + 1, 3 * round + 1 + round % 3);
        let job = |op, call: u32, ret: u32| Job {
            op,
            call: (at + call).into(),
            ret: (at + ret).into(),
            must: true,
        };
        jobs.extend((0..3).map(|n| job(value(3 * round + 1 + n), n, 3 + n)));
        jobs.push(job(RegisterOp { need: Need::Is(last), set: None }, 7, 8));
    }
    let initial = [ABSENT];
    let input = Input::new(&Register, &initial, &jobs);
    assert!(replays(&Register, &jobs, &witness(&input, &Unguided, Ranking::JustInTime).unwrap()));

    // Timing keeps more candidates at each level.
    let limits = Limits { bytes: 8 << 20, ..PLENTY };
    let progress = WitnessSearch::new(&input, &Unguided, Ranking::Timing).run(u64::MAX, limits);
    let Progress::Found(order) = progress else { panic!("{progress:?}") };
    assert!(replays(&Register, &jobs, &order));
}

#[test]
fn any_number_of_jobs_may_be_open_at_once() {
    for open in [63, 64, 65, 127, 128, 129, 700] {
        let end = 10_000;
        let mut jobs: Vec<Job<Op>> = (0..open).map(|n| must(Op::Sum(0), n, end + n)).collect();
        jobs.push(must(Op::Put(7), 2_000, 2_001));
        jobs.push(must(Op::Sum(7), 2_002, 2_003));
        let outcome = search(&Bag, &Unguided, &jobs, PLENTY);
        assert_eq!(outcome.answer, Answer::Linearizable, "{open}");
        assert!(replays(&Bag, &jobs, &outcome.order.unwrap()));
        jobs.push(must(Op::Sum(0), 2_002, end + 5_000));
        assert_eq!(answer(&jobs), not_at(end + 5_000), "{open}");
    }
}

#[test]
fn any_number_of_indeterminate_jobs_may_be_told_apart() {
    let cas = |old| RegisterOp { need: Need::Is(old), set: Some(old + 1) };
    let read = |value| RegisterOp { need: Need::Is(value), set: None };
    for length in [63, 64, 65, 200] {
        let mut jobs: Vec<_> = (0..length)
            .map(|old| Job { op: cas(old), call: (1 + old).into(), ret: END, must: false })
            .collect();
        jobs.push(Job { op: read(length), call: 1_000.into(), ret: 1_001.into(), must: true });
        let outcome = search(&Register, &Unguided, &jobs, PLENTY);
        let order = outcome.order.unwrap();
        assert!(order.len() == jobs.len() && replays(&Register, &jobs, &order), "{order:?}");
        jobs.push(Job { op: read(length + 1), call: 1_002.into(), ret: 1_003.into(), must: true });
        assert_eq!(search(&Register, &Unguided, &jobs, PLENTY).answer, not_at(1_003));
    }
}

#[test]
fn reads_that_stay_open_count_against_the_budget() {
    let reads = (0..3_000).map(|call| must(Op::Sum(9), call, 20_000 + call));
    let write = |turn: u32| {
        must(if turn.is_multiple_of(2) { Op::Put(1) } else { Op::Take }, 4_000 + 2 * turn, 4_001 + 2 * turn)
    };
    let jobs: Vec<_> = reads.chain((0..2_000).map(write)).collect();

    let outcome = search(&Bag, &Unguided, &jobs, Limits { steps: 100_000, bytes: 1 << 30 });
    assert!(matches!(outcome.answer, Answer::Unknown { why: Exhausted::Steps, .. }), "{:?}", outcome.answer);
}
