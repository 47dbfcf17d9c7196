//! Decisions across the windows of a watch have the error rates that the manual states.

use growler_results::analysis::objective::sequential::{Decision, SequentialTest};
use growler_results::analysis::objective::{Status, WindowCounts};
use growler_results::analysis::performance::Metric;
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
#[ignore = "long"]
fn repeated_looks_neither_alarm_nor_pass_falsely() {
    let (rng, new) = (&mut ChaCha8Rng::seed_from_u64(1), || SequentialTest::new(Metric::P99, 300));
    for share in [0.005, 0.01] {
        let mut test = new();
        assert!((0..3000).all(|_| add_window(&mut test, share, rng) != Status::Missed), "{share}");
        // The long past hides neither a change for the worse, nor the recovery from it.
        assert!((0..3).any(|_| add_window(&mut test, 0.1, rng) == Status::Missed), "{share}");
        // One clean window, which a system beyond the limit has at times, resolves no alarm.
        let clean = [(); 3].map(|()| add_window(&mut test, 0.0, rng));
        assert_eq!(clean, [Status::Missed, Status::Missed, Status::Met]);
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

#[test]
fn neither_good_nor_bad_stretches_hide_the_other_kind() {
    let add = |test: &mut SequentialTest, samples, slow| {
        test.add(&WindowCounts::new(samples, slow, slow, samples as f64 / 100.0));
        test.status()
    };
    // Every other window meets the objective, but 1.3 % of all requests are slow.
    let mut test = SequentialTest::new(Metric::P99, 300);
    let statuses: Vec<_> = (0..40).map(|nth| add(&mut test, 1400, 37 * (nth % 2))).collect();
    assert!(statuses.contains(&Status::Missed), "{statuses:?}");

    let mut test = SequentialTest::new(Metric::P99, 300);
    assert_eq!(add(&mut test, 300, 300), Status::Missed);
    assert!((0..1000).all(|_| add(&mut test, 300, 3) == Status::Missed));
    assert_eq!((1..).find(|_| add(&mut test, 300, 0) == Status::Met), Some(5));
}

#[test]
fn a_throughput_is_decided_by_its_count() {
    let status = |served, certain| {
        let (mut test, counts) =
            (SequentialTest::new(Metric::Throughput, 20), WindowCounts::new(600, served, certain, 300.0));
        (0..20).for_each(|_| drop(test.add(&counts)));
        (test.status(), test.is_excused(&counts))
    };
    assert_eq!(status(330, 330), (Status::Met, false));
    assert_eq!(status(299, 299), (Status::Undecided, false));
    assert_eq!(status(270, 270), (Status::Missed, false));
    assert_eq!(status(0, 300), (Status::Undecided, true));
}
