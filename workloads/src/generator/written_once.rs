//! Keys that are written once and never deleted, for a store that may order writes by any rule.
//!
//! Such a store may keep any one write of a key, so without versions a missing write may always have been superseded. The
//! only write of a key cannot have been. These keys are spread over the whole run, so that every fault meets some.
//!
//! Each needs final reads through every node. The interval between them therefore grows with the age of the load, and their
//! number grows only with its logarithm: at most about 650 in 30 s, 1,900 in an hour and 2,700 in a day.
//!
//! Unless the run has a cap, each partition adds up to 64 on its isolated side, where a write's only copy may be a hint.

use std::time::Duration;

use growler_checker::history::Key;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;

/// At most one operation in so many writes such a key, which keeps their final reads within what a cap reserves.
const SPACING: u32 = 40;

/// The interval between two keys is this part of the load's age, and at least [`INTERVAL_MIN`].
const AGE_DIVISOR: u32 = 250;
const INTERVAL_MIN: Duration = Duration::from_millis(25);

/// The most keys that are written to the isolated side of one partition. Each interval between them is longer than the last by
/// [`ISOLATED_STEP`], so that they span about ten seconds.
const ISOLATED_MAX: u32 = 64;
const ISOLATED_STEP: Duration = Duration::from_millis(5);

/// About how many such keys a load of this size has, at most.
#[must_use]
pub fn keys_written_once(operations: f64, seconds: f64) -> f64 {
    let divisor = f64::from(AGE_DIVISOR);
    // The number if the interval never grew.
    let steady = (seconds / INTERVAL_MIN.as_secs_f64()).min(operations / f64::from(SPACING));
    if steady <= divisor { steady } else { divisor * (1.0 + (steady / divisor).ln()) }
}

/// The keys so far, and when the next is due.
#[derive(Debug, Default)]
pub(crate) struct WrittenOnce {
    began: Option<Duration>,
    due: Duration,
    operations_since: u32,
    /// The oldest first.
    keys: Vec<Key>,
    /// The nodes that a partition has isolated, how many keys they got, and when their next is due.
    isolated: Vec<usize>,
    isolated_keys: u32,
    isolated_due: Duration,
}

impl WrittenOnce {
    /// Counts an operation at this time of the run, and returns whether it should write a new key.
    pub(crate) fn take_turn(&mut self, now: Duration) -> bool {
        let began = *self.began.get_or_insert(now);
        self.operations_since = self.operations_since.saturating_add(1);
        if self.operations_since < SPACING || now < self.due {
            return false;
        }

        let age = now.saturating_sub(began);
        self.due = now + (age / AGE_DIVISOR).max(INTERVAL_MIN);
        self.operations_since = 0;
        true
    }

    /// Takes the nodes that are isolated from now on.
    pub(crate) fn follow(&mut self, isolated: &[usize]) {
        if self.isolated != isolated {
            (self.isolated, self.isolated_keys) = (isolated.to_vec(), 0);
        }
    }

    /// The isolated node that should get a new key at this time of the run, if any.
    pub(crate) fn take_isolated_turn(&mut self, now: Duration) -> Option<usize> {
        if self.isolated.is_empty() || self.isolated_keys >= ISOLATED_MAX || now < self.isolated_due {
            return None;
        }
        self.isolated_keys += 1;
        self.isolated_due = now + ISOLATED_STEP * self.isolated_keys;
        Some(self.isolated[self.isolated_keys as usize % self.isolated.len()])
    }

    pub(crate) fn add(&mut self, key: Key) {
        self.keys.push(key);
    }

    /// A key to read. Each doubling of the age is equally likely, so that reads test a bound on staleness of any length.
    pub(crate) fn pick(&self, rng: &mut ChaCha8Rng) -> Option<&Key> {
        let doublings = self.keys.len().checked_ilog2()?;
        let least_age = 1 << rng.random_range(0..=doublings);
        let age = rng.random_range(least_age..(2 * least_age).min(self.keys.len() + 1));
        self.keys.get(self.keys.len() - age)
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn reads_reach_the_newest_and_the_oldest_keys() {
        let mut keys = WrittenOnce::default();
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        assert_eq!(keys.pick(&mut rng), None);

        (0..100).for_each(|number| keys.add(format!("k{number}").into()));
        let picked: Vec<String> = (0..7_000).map(|_| keys.pick(&mut rng).unwrap().to_string()).collect();
        let count = |name: &str| picked.iter().filter(|key| *key == name).count();
        assert!((900..1_100).contains(&count("k99")) && count("k0") > 10);
    }

    #[test]
    fn keys_are_written_until_the_end_and_stay_below_the_estimate() {
        for (seconds, rate) in [(5, 100), (30, 10_000), (3_600, 200), (86_400, 10)] {
            let mut keys = WrittenOnce::default();
            let times = (0..seconds * rate).map(|step| Duration::from_secs(step) / rate as u32);
            let written: Vec<_> = times.filter(|&now| keys.take_turn(now)).collect();

            let estimate = keys_written_once((seconds * rate) as f64, seconds as f64);
            let share = written.len() as f64 / estimate;
            assert!(
                (0.6..=1.01).contains(&share) && estimate < 2_700.0,
                "{seconds} s: {share} of {estimate}"
            );
            assert!(written[written.len() - 1] > Duration::from_secs(seconds) * 9 / 10, "{seconds} s");
        }
    }
}
