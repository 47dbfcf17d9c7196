//! A seeded random number generator: `SplitMix64` (Steele, Lea & Flood 2014).
//!
//! A measurement needs a few thousand well-distributed numbers that are the same on every platform and in every release.
//! With a library, an upgrade could change what a seed produces.

#[derive(Debug, Clone)]
pub(crate) struct Rng {
    state: u64,
}

impl Rng {
    /// The stream for a seed and a name. Streams with different names are independent.
    pub(crate) fn new(seed: u64, name: u64) -> Self {
        let mut rng = Self { state: seed };
        let offset = rng.roll();
        rng.state = offset ^ name.wrapping_mul(0xD6E8_FEB8_6659_FD93);
        rng
    }

    fn roll(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.state;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }

    /// A random number below `limit`, which must not be 0. The bias is less than limit / 2^64.
    pub(crate) fn below(&mut self, limit: u64) -> u64 {
        assert!(limit > 0, "there is no number below 0");
        ((u128::from(self.roll()) * u128::from(limit)) >> 64) as u64
    }

    /// A random index into a list of this length, which must not be 0.
    #[expect(clippy::cast_possible_truncation, reason = "what is below a usize is one")]
    pub(crate) fn index(&mut self, length: usize) -> usize {
        self.below(length as u64) as usize
    }

    pub(crate) fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.index(last + 1));
        }
    }

    /// A stratified sample, in ascending order: one number from each of `count` near-equal ranges below `total`. Returns
    /// all numbers below `total` if there are fewer than `count`.
    #[expect(clippy::cast_possible_truncation, reason = "what is no more than a u64 is one")]
    pub(crate) fn one_of_each_stratum(&mut self, total: u64, count: u64) -> impl Iterator<Item = u64> {
        let count = count.min(total);
        let border = move |i: u64| (u128::from(total) * u128::from(i) / u128::from(count.max(1))) as u64;
        (0..count).map(move |i| border(i) + self.below(border(i + 1) - border(i)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn these_are_the_numbers_of_splitmix64() {
        // The reference implementation's first outputs for the seed 1234567.
        let mut rng = Rng { state: 1_234_567 };
        let rolled = [rng.roll(), rng.roll(), rng.roll()];
        assert_eq!(rolled, [6_457_827_717_110_365_317, 3_203_168_211_198_807_973, 9_817_491_932_198_370_423]);
    }

    #[test]
    fn strata_share_all_numbers_evenly() {
        let draw = |total, count| Rng::new(1, 2).one_of_each_stratum(total, count).collect::<Vec<_>>();
        assert!(draw(0, 3).is_empty());
        assert_eq!(draw(3, 5), [0, 1, 2]);
        let drawn = draw(1_000, 100);
        assert_eq!(drawn.len(), 100);
        assert!(drawn.iter().zip(0..).all(|(number, stratum)| number / 10 == stratum), "{drawn:?}");
        assert!(drawn.iter().any(|number| number % 10 > 4) && drawn.iter().any(|number| number % 10 < 5));
    }

    #[test]
    fn every_order_is_as_likely() {
        let mut rng = Rng::new(3, 4);
        let mut counts = std::collections::BTreeMap::new();
        for _ in 0..6_000 {
            let mut items = [1, 2, 3];
            rng.shuffle(&mut items);
            *counts.entry(items).or_insert(0) += 1;
        }
        assert!(counts.len() == 6 && counts.values().all(|count| (900..1_100).contains(count)), "{counts:?}");
    }

    #[test]
    fn numbers_are_below_their_limit_spread_and_follow_from_seed_and_name() {
        let draw = |seed, name| {
            let mut rng = Rng::new(seed, name);
            (0..6_000).map(|_| rng.below(6)).collect::<Vec<_>>()
        };
        let drawn = draw(1, 2);
        for side in 0..6 {
            let count = drawn.iter().filter(|&&roll| roll == side).count();
            assert!((900..1_100).contains(&count), "{side}: {count}");
        }
        assert_eq!(drawn, draw(1, 2));
        assert_ne!(drawn, draw(1, 3));
        assert_ne!(drawn, draw(2, 2));
    }
}
