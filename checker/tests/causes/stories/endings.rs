//! The rule for final states in every data model: what proves a loss, a divergence and convergence.

use growler_checker::evaluation::{Obstacle, obstacles};
use growler_checker::history::{Event, EventType, HistoryBuilder};
use growler_checker::{Evaluation, Options};
use serde_json::{Value, json};

use super::super::support::evaluated_with;
use super::dialect::{Dialect, INITIAL_BALANCE, PLANTED, Request};
use super::{cause, outcome, telling};

const MS: u64 = 1_000_000;

/// One client's requests, at the times of a clock that advances by a millisecond with each event.
pub(super) struct Story {
    model: &'static str,
    dialect: Dialect,
    history: HistoryBuilder,
    pub(super) waited_ms: u64,
    process: u64,
    node: &'static str,
    is_final: bool,
}

impl Story {
    pub(super) fn new(model: &'static str) -> Self {
        let (dialect, _) = telling(model).unwrap();
        Self {
            model,
            dialect,
            history: HistoryBuilder::new(),
            waited_ms: 0,
            process: 0,
            node: "n0",
            is_final: false,
        }
    }

    fn stamp(&self, event: &mut Event) {
        event.time += self.waited_ms * MS;
        event.node = Some(self.node.into());
        event.via = self.is_final.then(|| "final".into());
    }

    fn request(&mut self, (f, argument): Request, end: EventType, result: Value) {
        let history = std::mem::take(&mut self.history);
        let history = history.invoke(self.process, f, argument).edit(|event| self.stamp(event));
        let history = match end {
            EventType::Ok => history.ok(self.process, result),
            EventType::Fail => history.fail(self.process),
            _ => history.info(self.process),
        };

        self.history = history.edit(|event| self.stamp(event));
        self.process += 1;
    }

    /// A write that finds this state.
    pub(super) fn write(&mut self, write: u64, state: &[u64], end: EventType) {
        self.request(self.dialect.write(write), end, self.dialect.acknowledgement(write, state));
    }

    pub(super) fn read(&mut self, state: &[u64]) {
        self.request(self.dialect.read(), EventType::Ok, self.dialect.result(state));
    }

    /// A marked read of a node, which fails if there is no state.
    fn final_read(&mut self, node: &'static str, state: Option<&[u64]>) {
        self.node = node;
        self.is_final = true;
        let Some(state) = state else {
            return self.request(self.dialect.read(), EventType::Fail, Value::Null);
        };

        self.read(state);
        if self.dialect == Dialect::Log {
            self.request(("poll", json!(state.len())), EventType::Ok, json!([]));
        }
    }

    pub(super) fn evaluate(self, promise: &str) -> Evaluation {
        let options = Options {
            model: Some(self.model.to_owned()),
            promise: Some(promise.to_owned()),
            initial: (self.model == "bank").then(|| json!(INITIAL_BALANCE)),
            ..Options::default()
        };
        evaluated_with(&options, &self.history.events())
    }
}

/// Three writes, each of which a read misses after `lag_ms` and the next one shows. Returns the state.
fn lag(story: &mut Story, lag_ms: u64) -> Vec<u64> {
    let mut state = Vec::new();
    for write in 1..=3 {
        story.write(write, &state, EventType::Ok);
        story.waited_ms += lag_ms;
        if lag_ms > 0 {
            story.read(&state);
        }
        state.push(write);
        story.read(&state);
    }
    state
}

pub(super) const REAL_TIME: [(&str, &str); 10] = [
    ("register", "linearizable"),
    ("multi-register", "linearizable"),
    ("kv", "linearizable"),
    ("counter", "linearizable"),
    ("counter", "bounded"),
    ("set", "linearizable"),
    ("bank", "dynamodb-region"),
    ("bank", "strict-serializable"),
    ("rw-register", "strict-serializable"),
    ("list-append", "strict-serializable"),
];

const EVENTUAL: [(&str, &str); 5] = [
    ("register", "eventual"),
    ("counter", "eventual"),
    ("set", "eventual"),
    ("cart", "eventual"),
    ("log", "append-only"),
];

#[test]
fn a_loss_needs_settled_reads_or_a_delay_well_beyond_the_lag() {
    // The lag, the delay of the two last reads, whether they are marked, and the causes.
    let table = [
        (500, 170, false, "stale-read"),
        (500, 1_400, false, "stale-read"),
        (500, 1_600, false, "lost-write, stale-read"),
        (500, 170, true, "lost-write, stale-read"),
        (3_000, 4_900, false, "stale-read"),
        (3_000, 5_000, false, "lost-write, stale-read"),
        (0, 170, false, "lost-write"),
    ];
    let mut wrong = Vec::new();
    for (model, promise) in REAL_TIME {
        for (lag_ms, delay_ms, is_final, expected) in table {
            let mut story = Story::new(model);
            let state = lag(&mut story, lag_ms);
            story.write(PLANTED + 1, &state, EventType::Ok);
            story.waited_ms += delay_ms;
            story.is_final = is_final;
            story.read(&state);
            story.read(&state);

            let found = outcome(&story.evaluate(promise));
            if found != expected {
                wrong.push(format!("{model} as {promise}, {lag_ms}, {delay_ms}, {is_final}: {found}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn only_settled_reads_prove_the_loss_of_a_write_that_none_has_seen() {
    // The lag, the delay of the two last reads, whether they are marked, and whether they prove a loss.
    let table = [
        (0, 0, false, false),
        (1, 10, false, false),
        (0, 400, false, false),
        (0, 600, false, false),
        (1, 600, false, false),
        (0, 4_900, false, false),
        (0, 5_000, false, true),
        (0, 0, true, true),
    ];
    let mut wrong = Vec::new();
    for (model, promise) in REAL_TIME.into_iter().chain([("set", "eventual")]) {
        for (lag_ms, delay_ms, is_final, is_proven) in table {
            let mut story = Story::new(model);
            let state = lag(&mut story, lag_ms);
            story.write(PLANTED + 1, &state, EventType::Ok);
            story.waited_ms += delay_ms;
            story.is_final = is_final;
            story.read(&state);
            story.read(&state);

            let evaluation = story.evaluate(promise);
            let is_lag = |name: &str| cause(name) == "stale-read";
            let obstacles = obstacles(&evaluation, &is_lag);
            let is_violation = obstacles.iter().any(|obstacle| matches!(obstacle, Obstacle::Finding(_)));
            if obstacles.is_empty() || is_violation != is_proven {
                wrong.push(format!(
                    "{model} as {promise}, {lag_ms}, {delay_ms}, {is_final}: {}",
                    outcome(&evaluation)
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_final_read_proves_a_loss_although_an_ordinary_one_follows_at_once() {
    for (model, promise) in REAL_TIME {
        let mut story = Story::new(model);
        let state = lag(&mut story, 0);
        story.write(PLANTED + 1, &state, EventType::Ok);
        story.final_read("n0", Some(&state));
        story.is_final = false;
        story.read(&state);

        let evaluation = story.evaluate(promise);
        let obstacles = obstacles(&evaluation, &|name| cause(name) == "stale-read");
        assert!(matches!(obstacles[..], [Obstacle::Finding(_), ..]), "{model} as {promise}");
    }
}

#[test]
fn lag_counts_although_its_reads_are_merged_into_one_finding() {
    for (model, promise) in REAL_TIME {
        let mut story = Story::new(model);
        let state: Vec<u64> = (1..=60).filter(|write| write % 5 != 0).collect();

        // A follower is ten writes behind, which is half a second. The leader is read after every fourth write.
        for (done, &write) in state.iter().enumerate() {
            story.write(write, &state[..done], EventType::Ok);
            if done % 4 == 0 {
                story.read(&state[..=done]);
            }
            story.read(&state[..(done + 1).saturating_sub(10)]);
            story.waited_ms += 50;
        }
        story.read(&state[..state.len() - 9]);
        story.read(&state[..state.len() - 9]);

        assert_eq!(outcome(&story.evaluate(promise)), "stale-read", "{model} as {promise}");
    }
}

#[test]
fn reads_that_never_catch_up_show_a_loss_only_when_settled() {
    // A counter's amounts are equal, vary, or tell each increment from the others.
    let equal: Vec<u64> = (1..=36).map(|step| 3 * step).collect();
    let varied: Vec<u64> = (1..=36).collect();
    let distinct: Vec<u64> = (0..36).map(|step| PLANTED + 1 + 2 * step).collect();

    let mut wrong = Vec::new();
    for (model, promise) in REAL_TIME {
        for (amounts, writes) in [("equal", &equal), ("varied", &varied), ("distinct", &distinct)] {
            let state: Vec<u64> = writes.iter().copied().filter(|write| write % 5 != 0).collect();
            for is_settled in [false, true] {
                let mut story = Story::new(model);
                story.read(&[]);
                for (done, &write) in state.iter().enumerate() {
                    story.write(write, &state[..done], EventType::Ok);
                    story.read(&state[..done]);
                    story.read(&state[..done]);
                }
                if is_settled {
                    story.final_read("n0", Some(&state[..state.len() - 1]));
                }

                let evaluation = story.evaluate(promise);
                let found = outcome(&evaluation);
                let is_right = if is_settled { found.contains("lost-") } else { found == "stale-read" };
                if !is_right || evaluation.passes(&["stale-read"]) {
                    wrong.push(format!("{model} as {promise}, {amounts}, settled {is_settled}: {found}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_counter_that_stays_behind_has_lost_an_increment_if_lag_cannot_explain_it() {
    let state: Vec<u64> = (1..=12).map(|step| 3 * step).collect();
    for promise in ["linearizable", "bounded"] {
        for (returns_sums, last_delay_ms, expected) in
            [(false, 0, "stale-read"), (false, 100, "lost-"), (true, 0, "lost-")]
        {
            let mut story = Story::new("counter");
            for (done, &write) in state.iter().enumerate() {
                story.write(write, &state[..done], EventType::Ok);
                if returns_sums && done > 0 {
                    story.history = story.history.edit(|event| event.observed = Some(json!(done - 1).into()));
                }
                story.waited_ms += if done + 1 == state.len() { last_delay_ms } else { 0 };
                story.read(&state[..done]);
            }

            let found = outcome(&story.evaluate(promise));
            assert!(found.starts_with(expected), "{promise}, {returns_sums}, {last_delay_ms}: {found}");
        }
    }
}

#[test]
fn a_counter_may_lag_from_before_its_first_read() {
    let state = [3; 60];
    let mut story = Story::new("counter");
    for done in 1..=state.len() {
        story.write(3, &state[..done - 1], EventType::Ok);
        if done % 5 == 0 {
            story.read(&state[..done - 3]);
        }
    }
    assert_eq!(outcome(&story.evaluate("bounded")), "stale-read");
}

/// How a counter's reads are wrong, from some increment on.
#[derive(Debug, Clone, Copy)]
enum Defect {
    OneBehind,
    LosesOne,
    LosesEveryFourth,
}

#[test]
fn a_counter_has_lost_increments_unless_steady_lag_gives_the_same_reads() {
    let equal: fn(usize) -> u64 = |_| PLANTED;
    let varied: fn(usize) -> u64 = |done| PLANTED * (1 + done as u64 * 7 % 5);
    let doubling: fn(usize) -> u64 = |done| PLANTED << done;
    // The amounts, the defect, and the cause without and with a final read.
    let table = [
        (equal, Defect::OneBehind, ["stale-read", "lost-write"]),
        (varied, Defect::OneBehind, ["stale-read", "lost-write"]),
        (doubling, Defect::OneBehind, ["stale-read", "lost-write"]),
        (equal, Defect::LosesOne, ["stale-read", "lost-write"]),
        (varied, Defect::LosesOne, ["lost-write"; 2]),
        (doubling, Defect::LosesOne, ["lost-write"; 2]),
        (equal, Defect::LosesEveryFourth, ["lost-write"; 2]),
        (varied, Defect::LosesEveryFourth, ["lost-write"; 2]),
        (doubling, Defect::LosesEveryFourth, ["lost-write"; 2]),
    ];

    for (row, (amount, defect, expected)) in table.into_iter().enumerate() {
        for (onset, has_final_read) in [(0, false), (0, true), (5, false), (5, true)] {
            let mut story = Story::new("counter");
            let mut shown = Vec::new();
            for done in 0..40 {
                story.write(amount(done), &shown, EventType::Ok);
                shown.extend(match defect {
                    _ if done < onset => Some(amount(done)),
                    _ if done == onset => None,
                    Defect::OneBehind => Some(amount(done - 1)),
                    Defect::LosesEveryFourth if (done - onset) % 4 == 0 => None,
                    Defect::LosesOne | Defect::LosesEveryFourth => Some(amount(done)),
                });
                story.read(&shown);
            }
            if has_final_read {
                story.final_read("n0", Some(&shown));
            }

            let found = outcome(&story.evaluate("bounded"));
            let expected = expected[usize::from(has_final_read)];
            let is_loss = found.contains("lost-");
            assert_eq!(is_loss, expected == "lost-write", "row {row}, {onset}, {has_final_read}: {found}");
            assert!(is_loss || found == expected, "row {row}, {onset}: {found}");
        }
    }
}

#[test]
fn a_write_that_acted_on_the_older_state_proves_a_loss_within_the_lag() {
    for model in ["cas-register", "kv", "counter", "set", "bank", "list-append"] {
        let mut story = Story::new(model);
        let mut state = lag(&mut story, 500);
        story.write(PLANTED, &state, EventType::Ok);
        story.read(&state);

        let later = 3 * PLANTED + 1;
        if model == "cas-register" {
            story.request(("cas", json!([3, later])), EventType::Ok, json!([3, later]));
        } else {
            story.write(later, &state, EventType::Ok);
        }
        state.push(later);
        story.read(&state);
        story.read(&state);

        let found = outcome(&story.evaluate(telling(model).unwrap().1[0]));
        assert!(found.contains("lost-"), "{model}: {found}");
    }
}

#[test]
fn a_loss_that_lag_explains_still_fits_and_says_why() {
    let mut story = Story::new("register");
    let state = lag(&mut story, 500);
    story.write(PLANTED, &state, EventType::Ok);
    story.waited_ms += 167;
    story.read(&state);
    story.read(&state);

    let evaluation = story.evaluate("linearizable");
    let last =
        evaluation.findings().find(|finding| finding.also_fits.contains(&"lost-write".to_owned())).unwrap();
    let sentence = &last.anomaly.explanation;
    assert!(sentence.contains("only 0.170 s after") && sentence.contains("0.501 s or more"), "{sentence}");
    assert!(!evaluation.passes(&["stale-read"]), "the write may be lost");
    assert!(evaluation.passes(&["stale-read", "lost-write"]) && evaluation.passes(&["nonlinearizable"]));
}

#[test]
fn an_eventual_set_loses_an_unseen_element_only_when_settled() {
    for (delay_ms, expected) in [(170, "no pass"), (1_600, "no pass"), (5_000, "lost-write")] {
        let mut story = Story::new("set");
        let state = lag(&mut story, 500);
        story.write(PLANTED, &state, EventType::Ok);
        story.waited_ms += delay_ms;
        story.read(&state);
        assert_eq!(outcome(&story.evaluate("eventual")), expected, "{delay_ms} ms");
    }
}

/// A write is acknowledged, and a second one times out. After a wait, each node has this many of them, or fails.
fn after_timeout(model: &'static str, wait_ms: u64, nodes: [Option<usize>; 3]) -> Story {
    let state = [1, 2];
    let mut story = Story::new(model);
    story.write(1, &[], EventType::Ok);
    story.write(2, &[1], EventType::Info);

    story.waited_ms += wait_ms;
    for (node, held) in ["n0", "n1", "n2"].into_iter().zip(nodes) {
        story.final_read(node, held.map(|held| &state[..held]));
    }
    story
}

#[test]
fn settled_nodes_must_agree_on_a_write_that_timed_out() {
    let table = [([2, 2, 1], "diverged"), ([2, 1, 2], "diverged"), ([2, 2, 2], "pass"), ([1, 1, 1], "pass")];
    for (model, promise) in EVENTUAL {
        for (nodes, expected) in table {
            let story = after_timeout(model, 5_000, nodes.map(Some));
            assert_eq!(outcome(&story.evaluate(promise)), expected, "{model}: {nodes:?}");
        }
    }
}

#[test]
fn a_write_that_timed_out_may_be_applied_between_final_reads() {
    for (model, promise) in EVENTUAL {
        for wait_ms in [4_900, 600_000] {
            let story = after_timeout(model, wait_ms, [1, 2, 2].map(Some));
            let expected = if model == "log" { "pass" } else { "no pass" };
            assert_eq!(outcome(&story.evaluate(promise)), expected, "{model}, {wait_ms} ms");
        }
    }
}

#[test]
fn one_node_shows_no_convergence_if_the_others_fail() {
    for (model, promise) in EVENTUAL {
        let evaluation = after_timeout(model, 5_000, [None, Some(2), None]).evaluate(promise);
        assert_eq!((outcome(&evaluation).as_str(), evaluation.vacuity()), ("no pass", None), "{model}");

        let evaluation = after_timeout(model, 5_000, [Some(2), Some(2), None]).evaluate(promise);
        assert_eq!(outcome(&evaluation), "pass", "{model}");
    }

    let strong = after_timeout("register", 5_000, [None, Some(2), None]).evaluate("linearizable");
    assert_eq!(outcome(&strong), "pass");
}

#[test]
fn a_failed_read_does_not_undo_the_agreement_of_all_nodes() {
    let mut story = Story::new("counter");
    story.write(1, &[], EventType::Ok);
    story.waited_ms += 4_000;
    for node in ["n0", "n1", "n2"] {
        story.node = node;
        story.read(&[1]);
    }

    story.waited_ms += 2_000;
    story.read(&[1]);
    story.node = "n1";
    story.request(story.dialect.read(), EventType::Fail, Value::Null);
    assert_eq!(outcome(&story.evaluate("eventual")), "pass");
}
