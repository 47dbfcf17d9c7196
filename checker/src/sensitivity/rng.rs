//! The random choices of a measurement, which are the same for one seed on every platform.

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

/// The random stream for a seed and a name. Streams with different names are independent.
pub(crate) fn random_stream(seed: u64, name: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(name);
    rng
}

/// A stratified sample, in ascending order: one number from each of `count` near-equal ranges below `total`. Returns all
/// numbers below `total` if there are fewer than `count`.
#[expect(clippy::cast_possible_truncation, reason = "what is no more than a u64 is one")]
pub(crate) fn one_of_each_stratum(rng: &mut ChaCha8Rng, total: u64, count: u64) -> impl Iterator<Item = u64> {
    let count = count.min(total);
    let border = move |i: u64| (u128::from(total) * u128::from(i) / u128::from(count.max(1))) as u64;
    (0..count).map(move |i| rng.random_range(border(i)..border(i + 1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draw(seed: u64, name: u64, total: u64, count: u64) -> Vec<u64> {
        one_of_each_stratum(&mut random_stream(seed, name), total, count).collect()
    }

    #[test]
    fn strata_share_all_numbers_evenly() {
        assert!(draw(1, 2, 0, 3).is_empty());
        assert_eq!(draw(1, 2, 3, 5), [0, 1, 2]);
        let drawn = draw(1, 2, 1_000, 100);
        assert_eq!(drawn.len(), 100);
        assert!(drawn.iter().zip(0..).all(|(number, stratum)| number / 10 == stratum), "{drawn:?}");
        assert!(drawn.iter().any(|number| number % 10 > 4) && drawn.iter().any(|number| number % 10 < 5));
    }

    #[test]
    fn numbers_follow_from_seed_and_name() {
        let drawn = draw(1, 2, 1_000, 100);
        assert_eq!(drawn, draw(1, 2, 1_000, 100));
        assert_ne!(drawn, draw(1, 3, 1_000, 100));
        assert_ne!(drawn, draw(2, 2, 1_000, 100));
    }
}
