//! A clue is a claim about the history. These tests generate histories whose wrong responses are known, and recompute each count and
//! time that the summary states.

use std::collections::BTreeMap;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::support::{code, run, stdout};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
const KEYS: u64 = 8;

/// All times are in milliseconds. An operation takes one, and none overlap.
const LENGTH: u64 = 24_000;
const STEP: u64 = 25;

/// For so long after a fault, a response of its node is "just after" it.
const SOON: u64 = 1_000;

struct Fault {
    kind: &'static str,
    node: &'static str,
    from: u64,
    to: u64,
}

struct Response {
    node: &'static str,
    at: u64,
    is_wrong: bool,
}

struct Story {
    faults: Vec<Fault>,
    responses: Vec<Response>,
    events: BTreeMap<u64, Value>,
}

impl Story {
    /// Registers whose nodes lag during their faults, just after them, or both. The seed decides which nodes do.
    fn generate(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut story = Self { faults: Vec::new(), responses: Vec::new(), events: BTreeMap::new() };
        story.add_faults(&mut rng);

        let (during, after) = [(0.8, 0.0), (0.0, 0.8), (0.8, 0.3), (0.1, 0.8)][rng.random_range(0..4)];
        let culprits = &NODES[..rng.random_range(1..=3)];
        // Either each wrong response misses another write, and is a finding, or a few findings explain many.
        let writes_often = rng.random_bool(0.5);
        let mut values = [0_u64; KEYS as usize];
        for at in (0..LENGTH).step_by(STEP as usize) {
            let (key, node) = (at / STEP % KEYS, NODES[rng.random_range(0..3)]);
            let value = &mut values[key as usize];
            let is_quiet_end = at > LENGTH - 1_500;
            if *value < 2 || (writes_often && rng.random_bool(0.15) && !is_quiet_end) {
                *value += 1;
                story.add_operation(at, node, ("write", key, *value), false);
                continue;
            }
            let own = || story.faults.iter().filter(|fault| fault.node == node && culprits.contains(&node));
            let chance = match at + 1 {
                end if own().any(|fault| (fault.from..fault.to).contains(&end)) => during,
                end if own().any(|fault| (fault.to..fault.to + 400).contains(&end)) => after,
                _ => 0.0,
            };
            let is_wrong = rng.random_bool(chance);
            let shown = *value - u64::from(is_wrong);
            story.add_operation(at, node, ("read", key, shown), is_wrong);
            if is_wrong {
                // A right read follows, so that only the lag explains the wrong one.
                story.add_operation(at + 10, node, ("read", key, *value), false);
            }
            if is_wrong && writes_often {
                *value += 1;
                story.add_operation(at + 15, node, ("write", key, *value), false);
            }
        }
        story
    }

    fn add_faults(&mut self, rng: &mut ChaCha8Rng) {
        // Faults begin and end between operations.
        let mut from = 3_005;
        while from < LENGTH - 6_000 {
            let (kind, node) =
                (["partition", "pause"][rng.random_range(0..2)], NODES[rng.random_range(0..3)]);
            let to = from + STEP * rng.random_range(10..60);
            let value = json!({"fault": self.faults.len(), "targets": [node]});
            for (at, f) in [(from, kind.to_owned()), (to, format!("heal-{kind}"))] {
                let event = json!({"time": at * 1_000_000, "process": "nemesis", "type": "info", "f": f, "value": value});
                self.events.insert(at, event);
            }
            self.faults.push(Fault { kind, node, from, to });
            from = to + STEP * rng.random_range(10..120);
        }
    }

    fn add_operation(
        &mut self,
        at: u64,
        node: &'static str,
        (f, key, value): (&str, u64, u64),
        is_wrong: bool,
    ) {
        for (at, kind) in [(at, "invoke"), (at + 1, "ok")] {
            let value = Some(value).filter(|_| (kind, f) != ("invoke", "read"));
            let event = json!({"time": at * 1_000_000, "process": 0, "type": kind, "f": f, "key": key, "value": value, "node": node});
            self.events.insert(at, event);
        }
        self.responses.push(Response { node, at: at + 1, is_wrong });
    }

    fn summary(&self) -> String {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("history.jsonl");
        std::fs::write(&file, Vec::from_iter(self.events.values().map(Value::to_string)).join("\n")).unwrap();
        let output = run(&["check", "-v", file.to_str().unwrap()]);
        assert_eq!(code(output.status), i32::from(self.responses.iter().any(|one| one.is_wrong)));
        Vec::from_iter(stdout(&output).split_whitespace()).join(" ")
    }

    /// Whether a response was served as these words say, such as `by n1, just after it resumed`.
    fn fits(&self, response: &Response, words: &str) -> bool {
        let kind = if words.contains("partition") { "partition" } else { "pause" };
        let of_kind = || self.faults.iter().filter(|fault| fault.kind == kind);
        let own = || of_kind().filter(|fault| fault.node == response.node);
        let is_active = |fault: &Fault| (fault.from..fault.to).contains(&response.at);
        let has_timing = if words.contains("just after") {
            own().any(|fault| (fault.to..fault.to + SOON).contains(&response.at)) && !own().any(is_active)
        } else if words.contains("during its") {
            own().any(is_active)
        } else {
            !words.contains("during a") || of_kind().any(is_active)
        };
        has_timing && NODES.iter().all(|node| !words.contains(node) || *node == response.node)
    }

    /// Checks `60 of 80 wrong responses were served by n3, during its partition, but only 4 % of all responses`.
    fn check_common_traits(&self, summary: &str) -> bool {
        let subjects = [" wrong responses were served ", " findings cite a response that was served "];
        let Some((before, rest)) = subjects.iter().find_map(|subject| summary.split_once(subject)) else {
            return false;
        };
        let (words, rest) = rest.split_once(", but only ").unwrap();
        let (percent, _) = rest.split_once(" % of all responses").unwrap();

        let wrong = Vec::from_iter(self.responses.iter().filter(|response| response.is_wrong));
        let (all, fitting) = (wrong.len(), wrong.iter().filter(|one| self.fits(one, words)).count());
        let counts = if fitting == all { format!(" all {all}") } else { format!(" {fitting} of {all}") };
        assert!(before.ends_with(&counts), "expected{counts}: {summary}");

        let share = self.responses.iter().filter(|one| self.fits(one, words)).count() as f64;
        let share = 100.0 * share / self.responses.len() as f64;
        assert_eq!(
            percent,
            if share < 1.0 { "under 1".to_owned() } else { format!("{share:.0}") },
            "{summary}"
        );
        true
    }

    /// Checks each `pause n1 3.005 to 4.255 s` after `times:`, and that the context names no fault that did not happen.
    fn check_faults(&self, summary: &str) -> usize {
        let words = Vec::from_iter(summary.split(' ').map(|word| word.trim_end_matches([',', ';'])));
        let mut periods = 0;
        for window in words.windows(5).filter(|window| NODES.contains(&window[1])) {
            let [kind @ ("partition" | "pause"), node, from, to_word, to] = *window else { continue };
            let mut named = self.faults.iter().filter(|fault| (fault.kind, fault.node) == (kind, node));
            let seconds = |ms: u64| format!("{}.{:03}", ms / 1_000, ms % 1_000);
            let is_period = to_word == "to";
            let is_true =
                |fault: &Fault| !is_period || [from, to] == [seconds(fault.from), seconds(fault.to)];
            assert!(named.any(is_true), "{window:?}: {summary}");
            periods += usize::from(is_period);
        }
        periods
    }

    /// Checks that the operation which the first finding marks is a wrong one, and the faults that its context says were active.
    fn check_first_finding(&self, summary: &str) {
        let Some((rows, rest)) = summary.split_once('←') else { return };
        let words = Vec::from_iter(rows.split(' '));
        let mut times = words
            .windows(2)
            .filter(|pair| pair[1] == "s")
            .filter_map(|pair| pair[0].replace('.', "").parse::<u64>().ok());
        let (first, marked) = (times.next().unwrap(), times.next_back().unwrap());
        assert!(self.responses.iter().any(|one| one.at == marked + 1 && one.is_wrong), "{summary}");

        let context = rest.split_once("context: during ").map_or("", |(_, context)| context);
        let is_first = rest.find("context:") == rest.find("context: during ");
        if let ([kind, node, ..], true) = (&Vec::from_iter(context.split([' ', ',', ';']))[..], is_first) {
            let mut named = self.faults.iter().filter(|fault| (fault.kind, fault.node) == (kind, node));
            assert!(named.any(|fault| fault.from <= marked && first <= fault.to), "{summary}");
        }
    }
}

#[test]
fn every_count_and_time_of_a_summary_is_true() {
    let (mut with_traits, mut periods) = (0, 0);
    for seed in 0..60 {
        let story = Story::generate(seed);
        let summary = story.summary();
        assert!(summary.contains(&format!("operations: {0} ({0} ok", story.responses.len())), "{summary}");
        with_traits += usize::from(story.check_common_traits(&summary));
        periods += story.check_faults(&summary);
        story.check_first_finding(&summary);
    }
    assert!(
        with_traits >= 20 && periods >= 20,
        "only {with_traits} common traits and {periods} periods were stated"
    );
}
