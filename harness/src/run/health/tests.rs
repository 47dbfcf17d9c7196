//! Outages on a simulated clock: each cause is reported once, and stray failures never.

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::*;

#[derive(Default)]
struct Events(Mutex<Vec<String>>);

impl Listener for Events {
    fn window_begins(&self, _: u64, _: &std::path::Path) {}
    fn completed(&self, _: &str, _: EventType, _: Duration) {}
    fn violation(&self, _: &str, _: Option<&Key>) {}
    fn marked(&self, _: &Mark) {}
    fn requested(&self, _: Moment, _: bool) {}
    fn serves(&self, _: &str, _: Access, _: bool) {}

    fn outage_begins(&self, outage: &Outage) {
        self.0.lock().push(format!("+{:?}", outage.scope));
    }

    fn outage_ends(&self, outage: &Outage, _: bool) {
        self.0.lock().push(format!("-{:?}", outage.scope));
    }
}

/// The share of requests that fail, by endpoint and kind.
type Failures = fn(usize, Access) -> f64;

const NONE: Failures = |_, _| 0.0;

/// The outages of three endpoints in phases of a minute, with ten requests a second and the probes.
fn outages(seed: u64, phases: &[Failures]) -> String {
    let (events, mut rng) = (Arc::new(Events::default()), ChaCha8Rng::seed_from_u64(seed));
    let health = Health::new(events.clone(), vec![String::new(); 3], Duration::from_secs(3), true);
    let mut now = Moment::now();
    for (failures, step) in phases.iter().flat_map(|phase| (0..600).map(move |step| (phase, step))) {
        now = now + Duration::from_millis(100);
        let used: Vec<_> = (0..3).filter(|node| !health.avoided().contains(node)).collect();
        let mut requests = vec![(used[rng.random_range(0..used.len())], Access::ALL[rng.random_range(0..2)])];
        let all = (0..3).flat_map(|node| Access::ALL.map(|access| (node, access)));
        requests.extend(all.filter(|&(node, access)| step % 5 == 0 && health.needs_probe(node, access)));
        for (node, access) in requests {
            if rng.random_bool(failures(node, access)) {
                health.failed_at(now, node, access, now, "no");
            } else {
                health.served_at(now, node, access);
            }
        }
    }
    events.0.lock().join(" ")
}

#[test]
fn each_cause_is_one_outage() {
    let dead: Failures = |node, _| f64::from(node == 1);
    let cases: [(&[Failures], &str); 6] = [
        (&[NONE, |_, _| 0.1, NONE], ""),
        (&[NONE, dead, NONE], "+Endpoint(1) -Endpoint(1)"),
        (&[NONE, |_, access| f64::from(access == Access::Write), NONE], "+System -System"),
        (&[NONE, |_, _| 0.85, NONE], "+System -System"),
        (&[NONE, |_, _| 1.0, dead, NONE], "+System +Endpoint(1) -System -Endpoint(1)"),
        (&[NONE, dead, |_, _| 1.0, dead], "+Endpoint(1) +System -System"),
    ];
    for seed in 0..20 {
        for (phases, expected) in cases {
            assert_eq!(outages(seed, phases), expected, "seed {seed}");
        }
    }
}

#[test]
fn an_outage_is_total_unless_successes_continue() {
    let is_total = |is_served: fn(usize, usize) -> bool| {
        let (events, start) = (Arc::new(Events::default()), Moment::now());
        let health = Health::new(events, vec![String::new(); 2], Duration::from_secs(3), true);
        for (step, node) in (0..100).flat_map(|step| [(step, 0), (step, 1)]) {
            let now = start + Duration::from_millis(100 * step as u64);
            if is_served(step, node) {
                health.served_at(now, node, Access::Read);
            } else {
                health.failed_at(now, node, Access::Read, now, "no");
            }
        }
        health.state.lock().outages[&Scope::System].is_total
    };
    assert!(is_total(|step, _| step == 3));
    assert!(!is_total(|step, node| node == 1 && step % 5 == 2));
}

#[test]
fn a_window_records_each_outage_with_its_whole_length() {
    let health =
        Health::new(Arc::new(Events::default()), vec!["url".to_owned()], Duration::from_secs(3), true);
    let window = RunClock::start();
    let at = |second| window.zero() + Duration::from_secs(second);
    for second in 0..100 {
        if [10..30, 50..55, 90..100].iter().any(|outage| outage.contains(&second)) {
            health.failed_at(at(second), 0, Access::Write, at(second), "no");
        } else {
            (0..10).for_each(|_| health.served_at(at(second), 0, Access::Write));
        }
    }
    let recorded = |window, until| {
        let outages = health.end_window(window, at(until)).into_iter();
        let second = |ns| ns / 1_000_000_000;
        outages
            .map(|one| format!("{}-{} {}", second(one.start_ns), second(one.end_ns), one.explanation))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        recorded(window, 100),
        [
            "10-30 outage of 20.0 s: at first no write succeeded at url: no",
            "50-55 outage of 5.0 s: at first no write succeeded at url: no",
            "90-100 outage of 10.0 s so far: at first no write succeeded at url: no",
        ]
    );
    let next = "0-100 outage of 110.0 s so far, which began 10.0 s before this window: at first no write succeeded at url: no";
    assert_eq!(recorded(RunClock::since(window.began() + Duration::from_secs(100)), 200), [next]);
}

#[test]
fn a_missing_table_is_not_described_as_a_server_that_is_down() {
    assert!(explained("ResourceNotFoundException: no").starts_with("the server responds, but"));
    assert_eq!(explained("timeout"), "timeout");
}
