//! The search against a seeded, flaky oracle with a virtual clock.

use growler_plan::FaultEntry;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::*;

const SECOND: u64 = 1_000_000_000;
const LIMITS: Limits = Limits { budget: Duration::from_secs(100_000), tries: 4, repeat: 10, parallel: 1 };

struct Fake {
    /// The probability that a candidate reproduces.
    rate: fn(&Candidate) -> f64,
    rng: ChaCha8Rng,
    elapsed: Duration,
    /// Batches before Ctrl-C.
    patience: u32,
    /// The runs since the measurement began.
    fresh: Option<Tally>,
}

impl Oracle for Fake {
    fn run(&mut self, candidate: &Candidate, count: u32) -> Option<u32> {
        self.patience = self.patience.checked_sub(1)?;
        self.elapsed += candidate.time;
        let hits = (0..count).map(|_| u32::from(self.rng.random_bool((self.rate)(candidate)))).sum();
        self.fresh = self.fresh.map(|t| Tally { reproduced: t.reproduced + hits, runs: t.runs + count });
        Some(hits)
    }
    fn decided(&mut self, _: &Candidate, _: Tally, _: bool) {}
    fn elapsed(&self) -> Duration {
        self.elapsed
    }
    fn cost(&self, candidate: &Candidate) -> Duration {
        candidate.time
    }
    fn measuring(&mut self, _: &Candidate) {
        self.fresh = Some(Tally::default());
    }
}

fn fake(seed: u64, rate: fn(&Candidate) -> f64) -> Fake {
    Fake {
        rate,
        rng: ChaCha8Rng::seed_from_u64(seed),
        elapsed: Duration::ZERO,
        patience: u32::MAX,
        fresh: None,
    }
}

fn original() -> Candidate {
    with_faults(28)
}

/// So many faults, named from `0`, in overlapping pairs, one pair every four seconds.
fn with_faults(count: u64) -> Candidate {
    let fault = |n: u64| {
        let start = (1 + n / 2 * 4) * SECOND + n % 2 * SECOND / 2;
        FaultEntry {
            fault: n.to_string(),
            planned: Some([start, start + 2 * SECOND]),
            ..FaultEntry::default()
        }
    };
    Candidate {
        faults: (0..count).map(fault).collect(),
        scenarios: Vec::new(),
        time: Duration::from_secs(2 * count + 4),
        clients: 24,
        keys: 32,
    }
}

fn names(candidate: &Candidate) -> Vec<&str> {
    candidate.faults.iter().map(|fault| &*fault.fault).collect()
}

fn needs(candidate: &Candidate, faults: &[&str]) -> f64 {
    f64::from(faults.iter().all(|name| names(candidate).contains(name)) && candidate.clients >= 3)
}

#[test]
fn a_flaky_failure_shrinks_to_its_two_distant_faults() {
    let mut exact = 0;
    for seed in 0..50 {
        let mut oracle = fake(seed, |candidate| 0.8 * needs(candidate, &["5", "20"]));
        let limits = Limits { parallel: 1 + u32::from(seed % 2 == 0), ..LIMITS };
        let shrunk = shrink(&original(), &[43 * SECOND], limits, &mut oracle);
        let best = shrunk.best.unwrap();
        assert!(needs(&best, &["5", "20"]) > 0.0, "seed {seed}: {best:?}");
        assert_eq!((Some(shrunk.fresh), shrunk.fresh.runs), (oracle.fresh, 10));
        exact += u32::from(names(&best) == ["5", "20"] && best.time.as_secs() <= 10);
    }
    assert!(exact >= 43, "{exact} of 50");
}

#[test]
fn ten_times_the_faults_take_at_most_three_times_the_runs() {
    let [usual, larger] = [30, 300].map(|count| {
        let mut original = with_faults(count);
        let [early, late] = [count / 5, count * 3 / 4].map(|at| usize::try_from(at).unwrap());
        original.faults[early].fault = "early".to_owned();
        original.faults[late].fault = "late".to_owned();
        let mut oracle = fake(1, |candidate| needs(candidate, &["early", "late"]));
        let shrunk = shrink(&original, &[original.faults[late].due()[1]], LIMITS, &mut oracle);
        assert_eq!((names(&shrunk.best.unwrap()), shrunk.stop), (vec!["early", "late"], Stop::Finished));
        u32::MAX - oracle.patience
    });
    assert!(larger <= 3 * usual, "{usual} and {larger} runs");
}

#[test]
fn a_good_guess_avoids_long_runs() {
    let mut oracle = fake(1, |candidate| {
        assert!(candidate.time.as_secs() < 10);
        needs(candidate, &["21"])
    });
    let shrunk = shrink(&original(), &[43 * SECOND], LIMITS, &mut oracle);
    assert_eq!(shrunk.best.unwrap().describe(), "1 fault (21), 2s, 3 clients, 1 key");
    assert_eq!(shrunk.stop, Stop::Finished);
}

#[test]
fn a_failure_may_need_no_fault_or_a_late_one() {
    let best = shrink(&original(), &[], LIMITS, &mut fake(1, |_| 1.0)).best.unwrap();
    assert_eq!(best.describe(), "0 faults, 1s, 1 client, 1 key");
    let late =
        |c: &Candidate| f64::from(c.faults.iter().any(|f| f.fault == "20" && f.due()[0] > 41 * SECOND - 1));
    let best = shrink(&original(), &[39 * SECOND], LIMITS, &mut fake(1, late)).best.unwrap();
    assert_eq!((names(&best), best.time.as_secs()), (vec!["20"], 47));
}

#[test]
fn a_run_that_does_not_reproduce_has_no_result() {
    let shrunk = shrink(&original(), &[43 * SECOND], LIMITS, &mut fake(1, |_| 0.0));
    assert_eq!((shrunk.best, shrunk.stop), (None, Stop::Finished));
}

#[test]
fn the_budget_holds_and_leaves_time_to_measure() {
    let mut oracle = fake(1, |candidate| needs(candidate, &["21"]));
    let limits = Limits { budget: Duration::from_secs(60), ..LIMITS };
    let shrunk = shrink(&original(), &[43 * SECOND], limits, &mut oracle);
    assert!(oracle.elapsed <= limits.budget && shrunk.fresh.runs >= 3, "{shrunk:?}");
    assert_eq!(shrunk.stop, Stop::Budget);
}

#[test]
fn an_interruption_keeps_the_best_so_far() {
    let mut oracle = Fake { patience: 3, ..fake(1, |candidate| needs(candidate, &["21"])) };
    let shrunk = shrink(&original(), &[43 * SECOND], LIMITS, &mut oracle);
    assert_eq!((shrunk.stop, shrunk.fresh.runs), (Stop::Interrupted, 0));
    assert_eq!(names(&shrunk.best.unwrap()), ["20", "21"]);
}

#[test]
fn the_interval_is_wilsons() {
    let [low, high] = Tally { reproduced: 8, runs: 10 }.interval();
    assert!((low - 0.4902).abs() < 1e-3 && (high - 0.9433).abs() < 1e-3, "{low} to {high}");
}

/// Twenty scenarios of four seconds.
fn with_scenarios() -> Candidate {
    let scenario = |n: u64| growler_nemesis::scenario::step::Scenario {
        name: n.to_string(),
        actual: Some([4 * n * SECOND, (4 * n + 3) * SECOND]),
        ..Default::default()
    };
    Candidate { faults: Vec::new(), scenarios: (0..20).map(scenario).collect(), ..original() }
}

fn runs_of(candidate: &Candidate, name: &str) -> u16 {
    candidate.scenarios.iter().filter(|one| one.name == name).map(|one| one.repeat.unwrap_or(1)).sum()
}

fn shrunk_scenarios(rate: fn(&Candidate) -> f64) -> String {
    shrink(&with_scenarios(), &[30 * SECOND], LIMITS, &mut fake(1, rate)).best.unwrap().describe()
}

#[test]
fn scenarios_shrink_to_those_that_are_needed_and_an_unreliable_one_is_repeated() {
    assert!(shrunk_scenarios(|one| f64::from(runs_of(one, "7") > 0)).starts_with("1 scenario (7),"));
    assert!(shrunk_scenarios(|one| f64::from(runs_of(one, "7") > 1)).starts_with("1 scenario (7 × 4),"));
    assert!(
        shrunk_scenarios(|one| f64::from(runs_of(one, "2") * runs_of(one, "7") > 0))
            .starts_with("2 scenarios (2, 7),")
    );
}
