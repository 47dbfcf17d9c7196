//! What the picture of the replicas draws, and the time without service, computed again from what generated the history.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use growler_checker::history::{Event, EventType, HistoryBuilder, Number, Process};
use growler_results::TestFile;
use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::claims::{between, checked_page, each_between, seconds};
use super::{built, section, support};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
const MS: u64 = 1_000_000;

/// Write `n` goes through the node `writers[n]`, and the replica `r` has it if `has(r, n)`. Then each replica is read.
fn replicated(writers: &[usize], has: impl Fn(usize, usize) -> bool, is_set: bool) -> Vec<Event> {
    let clock = |writes: &[usize]| -> BTreeMap<String, usize> {
        let count = |node| writes.iter().filter(|&&n| writers[n] == node).count();
        (0..3).map(|node| (format!("{}/1", NODES[node]), count(node))).filter(|(_, n)| *n > 0).collect()
    };
    let dot = |n: usize| {
        format!("{}/1:{}", NODES[writers[n]], writers[..=n].iter().filter(|&&w| w == writers[n]).count())
    };
    let through = |history: HistoryBuilder, node: usize, writes: &[usize]| {
        history.edit(|event| {
            event.node = Some(NODES[node].into());
            if !is_set {
                event.extra_mut().version = Some(writes.last().map(|&n| dot(n)).unwrap_or_default().into());
                event.extra_mut().context = Some(json!(clock(writes)).into());
            }
        })
    };

    let mut history = HistoryBuilder::new().on("k");
    for (n, &node) in writers.iter().enumerate() {
        let f = if is_set { "add" } else { "write" };
        history = through(history.invoke(0, f, json!(n)).ok(0, json!(n)), node, &Vec::from_iter(0..=n));
    }
    for (node, name) in NODES.into_iter().enumerate() {
        let held = Vec::from_iter((0..writers.len()).filter(|&n| has(node, n)));
        let value = if is_set { json!(held) } else { json!(held.last()) };
        let asked = history.invoke(9, "replica-read", ()).edit(|event| event.node = Some(name.into()));
        history = through(asked.ok(9, value), node, &held);
    }
    history.events()
}

fn number(text: &str) -> u64 {
    text.replace('\u{202f}', "").parse().unwrap()
}

/// The client, the pause before the request and its latency in ms, and whether it is served.
type Attempt = (usize, u64, u64, bool);

/// The start, end and outcome of each attempt, and their history. The last client is one of a burst.
fn load(attempts: &[Attempt]) -> (Vec<(u64, u64, bool)>, Vec<Event>) {
    let mut free = [1_500_u64; 3];
    let (mut requests, mut events) = (Vec::new(), Vec::<Event>::new());
    for &(client, pause, latency, is_served) in attempts {
        let from = free[client] + pause;
        free[client] = from + latency;
        requests.push((from, free[client], is_served));

        let id = [0, 1, 12][client];
        let mut invoke = Event::new(Process::Client(id), EventType::Invoke, "read", Value::Null);
        (invoke.time, invoke.client, invoke.key) = (from * MS, Number::new(id), Some("k".into()));
        let (kind, error) =
            if is_served { (EventType::Ok, None) } else { (EventType::Fail, Some("timeout".into())) };
        events.extend([invoke.clone(), Event { time: free[client] * MS, kind, error, ..invoke }]);
    }
    events.sort_by_key(|event| event.time);
    events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
    (requests, events)
}

/// Walks through the main phase of `support::run` one millisecond at a time.
fn interruptions(requests: &[(u64, u64, bool)], pause: &std::ops::Range<u64>) -> Vec<(u64, u64)> {
    let mut found = Vec::new();
    let mut since: Option<u64> = None;
    let is_break = |now: &u64| {
        [2_000, 26_000].contains(now)
            || pause.contains(now)
            || *now == pause.end
            || requests.iter().any(|&(_, to, is_served)| is_served && to == *now)
    };
    let breaks = Vec::from_iter((2_000..=26_000).filter(is_break));
    for now in 2_000..26_000_u64 {
        let at = breaks.partition_point(|&time| time <= now);
        let (before, after) = (breaks[at - 1], breaks[at]);
        let waits = |&(from, to, _): &(u64, u64, bool)| {
            (from..to).contains(&now) && (from >= before || to <= after || after == 26_000)
        };
        if !pause.contains(&now) && requests.iter().any(waits) {
            since = since.or(Some(now));
        }
        if now + 1 == after {
            found.extend(since.take().map(|since| (since, after)).filter(|(since, _)| after - since >= 500));
        }
    }
    found
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_picture_of_the_replicas_draws_what_each_lacks(
        writers in vec(0..3_usize, 2..40),
        behind in (0..100_usize, 0..100_usize, any::<bool>()),
        is_set in any::<bool>(),
    ) {
        // n1 has every write. n2 misses at least the last, and n3 the same ones or others.
        let second = behind.0 % writers.len();
        let received = [writers.len(), second, if behind.2 { second } else { behind.1 % (writers.len() + 1) }];
        let events = replicated(&writers, |node, n| n < received[node], is_set);
        let page = checked_page(events, if is_set { "set" } else { "register" }, "eventual", &json!([]));
        let finding = between(&page, "<b>diverged</b> on k", "</article>");

        // Write `n` is the event `2n`, and an event takes a millisecond.
        let lacked = Vec::from_iter((0..writers.len()).filter(|&n| received.iter().any(|&has| has <= n)));
        let mut tall: Vec<usize> = Vec::new();
        for mark in each_between(between(finding, "<svg", "</svg>"), "<g class=\"mark ", "</g>") {
            let index = number(between(mark, "(index ", ")"));
            prop_assert_eq!(between(mark, "<title>", ":"), seconds(index + 1));
            prop_assert_eq!(mark.starts_with("ok missing"), mark.contains("height=\"18"));
            tall.extend(mark.starts_with("ok missing").then_some(index as usize / 2));
        }
        tall.sort_unstable();
        prop_assert_eq!(&tall, &lacked);

        let mut rows = BTreeMap::new();
        for row in each_between(finding, "class=\"lacks\">", "</tr>") {
            let nodes = row.split_once('<').unwrap().0;
            rows.insert(number(between(row, "#op-", "\"")) as usize / 2, NODES.map(|node| nodes.contains(node)));
        }
        rows.retain(|_, lacks| lacks.contains(&true));
        prop_assert_eq!(rows, lacked.iter().map(|&n| (n, received.map(|has| has <= n))).collect::<BTreeMap<_, _>>());
        for fold in each_between(finding, "<summary>and ", "</details>") {
            prop_assert_eq!(number(fold.split_once(' ').unwrap().0), fold.matches("class=\"lacks\"").count() as u64);
        }

        let replica = |index: &str| number(index) as usize / 2 - writers.len();
        let named = replica(between(finding, "data-wrong=\"", "\"").split(' ').next().unwrap());
        let rings = each_between(finding, "replica-read replica-wrong\"", "</circle>");
        let marked: BTreeSet<_> = rings.map(|ring| replica(between(ring, "(index ", ")"))).collect();
        prop_assert_eq!(marked, (0..3).filter(|&node| received[node] == received[named]).collect::<BTreeSet<_>>());
    }

    #[test]
    fn the_time_without_service_and_the_throughput_are_those_of_the_history(
        attempts in vec((0..3_usize, 1..1_500_u64, 1..1_200_u64, any::<bool>()), 1..60),
        (paused, length) in (2_000..24_000_u64, 1..2_000_u64),
    ) {
        let out = tempfile::tempdir().unwrap();
        let run = support::run(out.path(), 12, false);
        let (requests, events) = load(&attempts);
        support::write_history(&run, &events);
        fs::remove_file(run.results_json()).unwrap();
        let mut test: TestFile = run.read_json(&run.test_json()).unwrap().unwrap();
        test.timings.pauses = vec![[paused * MS, (paused + length) * MS]];
        run.write_json(&run.test_json(), &test).unwrap();
        let page = built(&run);

        let periods = interruptions(&requests, &(paused..paused + length));
        let lengths = periods.iter().map(|(from, to)| to - from);
        let (total, load) = (seconds(lengths.clone().sum()), seconds(24_000 - length));
        let headline = format!("<b>{total}</b> <span>without service</span> <small>of {load} of load: ");
        let note = between(&page, &headline, "</small>");
        prop_assert!(lengths.max().is_none_or(|ms| note.ends_with(&seconds(ms))), "{note}");
        prop_assert_eq!(note.split(' ').next().unwrap().parse::<usize>().unwrap_or(0), periods.len());

        // The only pause that took effect lasts from 10.201 s to 12.303 s.
        let in_pause = periods.iter().filter(|&&(from, to)| from <= 12_303 && to > 10_201);
        let row = between(section(&page, "interruptions"), "pause</th><td class=\"number\">", "<");
        prop_assert_eq!(row, seconds(in_pause.map(|&(from, to)| to - from.max(10_201)).sum()));

        let served = requests.iter().filter(|&&(_, to, is_served)| is_served && (2_000..26_000).contains(&to));
        let row = between(section(&page, "performance"), ">all <small class=\"scope\">overall", "</tr>");
        let cells = Vec::from_iter(each_between(row, "<td class=\"number\">", "<"));
        prop_assert_eq!(number(cells[cells.len() - 3]), served.count() as u64);
        let time: f64 = cells[cells.len() - 2].trim_end_matches(" s").parse().unwrap();
        prop_assert!((time - (24_000 - length) as f64 / 1e3).abs() <= 0.051, "{row}");
    }
}
