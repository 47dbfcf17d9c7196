//! Lag or a loss: every model gives each short story the verdict that the manual does, and accuses no store that only lags.

use growler_checker::Evaluation;
use growler_checker::evaluation::{Obstacle, obstacles};
use growler_checker::history::{Event, EventType, Process};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::cause;
use super::dialect::PLANTED;
use super::endings::{REAL_TIME, Story};
use crate::eventual::write_order::{evaluated, options};
use crate::oracle_scale::sample;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Write,
    /// It shows this many writes.
    Read(usize),
    Pause(u64),
}

use Step::{Pause, Read, Write};

/// The verdict if stale reads are allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Pass,
    Unknown,
    Violation,
}

fn verdict(evaluation: &Evaluation) -> Verdict {
    let obstacles = obstacles(evaluation, &|name| cause(name) == "stale-read");
    match obstacles.iter().any(|obstacle| matches!(obstacle, Obstacle::Finding(_))) {
        true => Verdict::Violation,
        false if obstacles.is_empty() => Verdict::Pass,
        false => Verdict::Unknown,
    }
}

/// Writes of one register, whose amounts in a counter or a bank have distinct sums.
fn write_number(earlier_writes: usize) -> u64 {
    PLANTED + 1 + 4 * earlier_writes as u64
}

fn evaluate(model: &'static str, promise: &str, steps: &[Step]) -> Evaluation {
    let mut story = Story::new(model);
    let mut state = Vec::new();
    for &step in steps {
        match step {
            Write => {
                let write = write_number(state.len());
                story.write(write, &state, EventType::Ok);
                state.push(write);
            }
            Read(shown) => story.read(&state[..shown]),
            Pause(ms) => story.waited_ms += ms,
        }
    }
    story.evaluate(promise)
}

/// The manual's rule, applied to a story directly.
fn expected(steps: &[Step]) -> Verdict {
    // When each write ended, and when each read began, with the number of writes that it shows.
    let mut writes = Vec::new();
    let mut reads = Vec::new();
    let mut now_ms = 0;
    for &step in steps {
        match step {
            Write => writes.push(now_ms + 1),
            Read(shown) => reads.push((now_ms, shown)),
            Pause(_) => {}
        }
        now_ms += if let Pause(ms) = step { ms } else { 2 };
    }

    let (last_ms, last_shown) = reads[reads.len() - 1];
    if last_shown < writes.len() && last_ms >= writes[writes.len() - 1] + 5_000 {
        return Verdict::Violation;
    }
    let [.., (first_ms, first_shown), _] = reads[..] else { return Verdict::Pass };
    let kept = first_shown.max(last_shown);
    let Some(&written_ms) = writes.get(kept).filter(|&&written_ms| written_ms < first_ms) else {
        return Verdict::Pass;
    };

    let lag_of = |(at, &(began_ms, shown)): (usize, &(u64, usize))| {
        let is_recovered = reads[at..].iter().any(|&(_, later)| later > shown);
        began_ms.checked_sub(*writes.get(shown)?).filter(|_| is_recovered)
    };
    let lag_ms = reads.iter().enumerate().filter_map(lag_of).max();
    let delay_ms = last_ms - written_ms;
    let was_seen = reads.iter().any(|&(_, shown)| shown > kept);
    let may_lag = !was_seen || lag_ms.is_some_and(|lag_ms| delay_ms < (3 * lag_ms).max(500));
    if may_lag && delay_ms < 5_000 { Verdict::Unknown } else { Verdict::Violation }
}

/// Whether each of the last two reads misses a write, but they miss none in common. A sum does not say which increments
/// it has, so in a counter that is also the story of one lost increment.
fn ends_one_behind(story: &[Step]) -> bool {
    let writes_before = |at: usize| story[..at].iter().filter(|&&step| step == Write).count();
    let reads = story.iter().enumerate().filter_map(|(at, step)| match *step {
        Read(shown) => Some((shown, writes_before(at))),
        _ => None,
    });
    let [.., (first, due_first), (last, due_last)] = Vec::from_iter(reads)[..] else { return false };
    first < due_first && (due_first..due_last).contains(&last)
}

/// All stories of up to this many writes and reads that begin with a write and end with a read.
fn stories(most_writes: usize, most_reads: usize) -> Vec<Vec<Step>> {
    let mut all = vec![vec![Write]];
    let mut done = 0;
    while let Some(story) = all.get(done).cloned() {
        let writes = story.iter().filter(|&&step| step == Write).count();
        let reads = (0..=writes).map(Read).filter(|_| story.len() - writes < most_reads);
        let next = reads.chain((writes < most_writes).then_some(Write));
        all.extend(next.map(|step| [&story[..], &[step]].concat()));
        done += 1;
    }
    all.retain(|story| story.last() != Some(&Write));
    all
}

/// Each story is told with a pause before its last two reads: a short one, a long one, and one that lets them settle.
fn assert_agreement(stories: &[Vec<Step>]) {
    let mut seen = Vec::new();
    let mut wrong = Vec::new();
    for story in stories {
        let reads = story.iter().enumerate().filter(|(_, step)| matches!(step, Read(_)));
        let (pause_at, _) = reads.rev().take(2).last().unwrap();

        for pause_ms in [100, 1_000, 6_000] {
            let mut steps = story.clone();
            steps.insert(pause_at, Pause(pause_ms));
            let expected = expected(&steps);
            seen.push(expected);

            for (model, promise) in REAL_TIME {
                let found = verdict(&evaluate(model, promise, &steps));
                let is_cautious = model == "counter"
                    && (found, expected) == (Verdict::Unknown, Verdict::Pass)
                    && ends_one_behind(story);
                if found != expected && !is_cautious {
                    wrong.push(format!("{model} as {promise}: {steps:?} is {found:?}, not {expected:?}"));
                }
            }
        }
    }
    assert!([Verdict::Pass, Verdict::Unknown, Verdict::Violation].iter().all(|one| seen.contains(one)));
    assert!(
        wrong.is_empty(),
        "{} of {} differ:\n{}",
        wrong.len(),
        seen.len() * REAL_TIME.len(),
        wrong.join("\n")
    );
}

#[test]
fn all_models_agree_on_stories_of_two_writes_and_three_reads() {
    assert_agreement(&stories(2, 3));
}

#[test]
#[ignore = "long"]
fn all_models_agree_on_stories_of_three_writes_and_four_reads() {
    assert_agreement(&stories(3, 4));
}

#[test]
fn a_wiped_object_has_lost_the_writes_that_were_read() {
    let steps = [Write, Read(1), Write, Read(2), Pause(100), Read(0), Read(0)];
    for (model, promise) in REAL_TIME {
        assert_eq!(verdict(&evaluate(model, promise, &steps)), Verdict::Violation, "{model} as {promise}");
    }
}

/// A replica that applies each write up to four seconds late. Its lag may begin at any write, and may grow.
fn lagging_story(random: &mut ChaCha8Rng) -> Vec<Step> {
    let onset = random.random_range(0..12);
    let longest_ms = random.random_range(1..4_000);
    let mut visible_from_ms: Vec<u64> = Vec::new();
    let mut now_ms = 0;
    let mut steps = Vec::new();

    for is_write in
        [true].into_iter().chain((0..24).map(|_| random.random())).chain([false; 2]).collect::<Vec<_>>()
    {
        let pause_ms = random.random_range(0..800);
        now_ms += pause_ms + 2;
        steps.push(Pause(pause_ms));
        if is_write {
            let lag_ms = if visible_from_ms.len() < onset { 0 } else { random.random_range(0..=longest_ms) };
            visible_from_ms.push(now_ms + lag_ms);
            steps.push(Write);
        } else {
            steps.push(Read(visible_from_ms.iter().take_while(|&&from_ms| from_ms <= now_ms).count()));
        }
    }
    steps
}

#[test]
#[ignore = "long"]
fn a_store_that_only_lags_is_not_accused() {
    let mut undecided = 0;
    let mut accused = Vec::new();
    for seed in 0..250 {
        let steps = lagging_story(&mut ChaCha8Rng::seed_from_u64(seed));
        for (model, promise) in REAL_TIME.into_iter().chain([("set", "eventual")]) {
            match verdict(&evaluate(model, promise, &steps)) {
                Verdict::Violation => accused.push(format!("{model} as {promise}, seed {seed}: {steps:?}")),
                found => undecided += usize::from(found == Verdict::Unknown),
            }
        }
    }
    assert!(undecided > 250, "too few stories end with lagging reads: {undecided}");
    assert!(accused.is_empty(), "{}", accused.join("\n"));
}

/// A counter that lags by up to four seconds. Its operations overlap, and some of its increments time out.
fn lagging_counter(random: &mut ChaCha8Rng) -> Vec<Event> {
    let longest_lag_ms = random.random_range(1..4_000);
    let longest_call_ms = [1, 20, 300][random.random_range(0..3)];
    let mut sums = vec![(0, 0)];
    let mut now_ms: u64 = 1_000;
    let mut events = Vec::new();

    for process in 0..40 {
        now_ms += random.random_range(1..100);
        let (f, argument, outcome, result) = if process == 0 || (process < 37 && random.random()) {
            let amount = random.random_range(1..=5);
            let (visible_from_ms, sum) = sums[sums.len() - 1];
            sums.push((visible_from_ms.max(now_ms + random.random_range(0..longest_lag_ms)), sum + amount));
            let outcome = if random.random_bool(0.08) { EventType::Info } else { EventType::Ok };
            ("add", json!(amount), outcome, json!(amount))
        } else {
            let (_, sum) = sums.iter().rfind(|&&(from_ms, _)| from_ms <= now_ms).unwrap();
            ("read", Value::Null, EventType::Ok, json!(sum))
        };

        let [before, after] = [(); 2].map(|()| random.random_range(1..=longest_call_ms));
        for (time_ms, kind, value) in
            [(now_ms - before, EventType::Invoke, argument), (now_ms + after, outcome, result)]
        {
            events.push(Event {
                time: time_ms * 1_000_000,
                ..Event::new(Process::Client(process), kind, f, value)
            });
        }
    }

    events.sort_by_key(|event| event.time);
    (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
    events
}

#[test]
fn a_counter_that_only_lags_is_not_accused_despite_overlaps_and_timeouts() {
    let mut accused = Vec::new();
    for seed in 0..sample(600) {
        let events = lagging_counter(&mut ChaCha8Rng::seed_from_u64(seed));
        for promise in ["linearizable", "bounded"] {
            if verdict(&evaluated(&events, &options("counter", promise, false))) == Verdict::Violation {
                accused.push((seed, promise));
            }
        }
    }
    assert!(accused.is_empty(), "{accused:?}");
}
