//! Decisions across the windows of a watch have the error rates that the manual states.

use growler_results::internal::{Decision, SequentialTest};
use growler_results::objective::{Status, WindowCounts};
use growler_results::performance::Metric;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

/// The probabilities of 0 to `samples` slow requests, if each is slow with the probability `share`.
fn binomial(samples: u64, share: f64) -> Vec<f64> {
    let mut chances = vec![(1.0 - share).powi(samples as i32)];
    for slow in 0..samples {
        chances.push(
            chances[slow as usize] * (samples - slow) as f64 / (slow + 1) as f64 * share / (1.0 - share),
        );
    }
    chances
}

#[test]
fn decisions_agree_with_exact_binomial_tails() {
    for (metric, share, samples) in [
        (Metric::P99, 0.01, 300),
        (Metric::P99, 0.01, 3300),
        (Metric::P90, 0.1, 500),
        (Metric::P50, 0.5, 100),
    ] {
        let chances = binomial(samples, share);
        for slow in 0..=samples {
            let counts = WindowCounts::new(samples, slow, slow, samples as f64 * share);
            let at_most: f64 = chances[..=slow as usize].iter().sum();
            let at_least: f64 = chances[slow as usize..].iter().sum();
            let is_right = match SequentialTest::new(metric, metric.min_samples()).add(&counts) {
                Some(Decision::Missed(_)) => at_least < 1e-6,
                Some(Decision::Met(_)) => at_most < if slow == 0 { 0.05 } else { 1e-3 },
                None => at_least > 1e-8 && at_most > 1e-5,
            };
            assert!(is_right, "{metric:?}: {slow} of {samples}: {at_most} {at_least}");
        }
    }
}

/// Adds a window of 300 requests, each slow with the probability `share`, to a test of `p99`.
fn add_window(test: &mut SequentialTest, share: f64, rng: &mut ChaCha8Rng) -> Status {
    let slow = (0..300).filter(|_| rng.random_bool(share)).count() as u64;
    test.add(&WindowCounts::new(300, slow, slow, 3.0));
    test.status()
}

#[test]
fn repeated_looks_neither_alarm_nor_pass_falsely() {
    let (rng, new) = (&mut ChaCha8Rng::seed_from_u64(1), || SequentialTest::new(Metric::P99, 300));
    for share in [0.005, 0.01] {
        let mut test = new();
        assert!((0..3000).all(|_| add_window(&mut test, share, rng) != Status::Missed), "{share}");
        // The long past hides neither a change for the worse, nor the recovery from it.
        assert!((0..3).any(|_| add_window(&mut test, 0.1, rng) == Status::Missed), "{share}");
        assert_eq!(add_window(&mut test, 0.0, rng), Status::Met);
    }
    let mut first_decision = |share| {
        let mut test = new();
        (0..100).map(|_| add_window(&mut test, share, rng)).find(|status| *status != Status::Undecided)
    };
    assert!((0..50).all(|_| first_decision(0.003) == Some(Status::Met)));
    assert!((0..50).all(|_| first_decision(0.04) == Some(Status::Missed)));
    let passed = (0..200).filter(|_| first_decision(0.012) == Some(Status::Met)).count();
    assert!(passed <= 10, "{passed} of 200");
}

#[test]
fn small_windows_add_up_and_an_outage_neither_misses_nor_meets() {
    let mut test = SequentialTest::new(Metric::P99, 300);
    let mut add = |observed, certain| {
        test.add(&WindowCounts::new(100, observed, certain, 1.0));
        test.status()
    };
    let three_good = [Status::Undecided, Status::Undecided, Status::Met];
    assert_eq!([add(0, 0), add(0, 0), add(0, 0)], three_good);
    assert_eq!(add(100, 0), Status::Undecided);
    assert_eq!([add(0, 0), add(0, 0), add(0, 0)], three_good);
    assert_eq!([add(6, 6), add(6, 6), add(6, 6)], [Status::Met, Status::Undecided, Status::Missed]);
}
