//! The last two values that a generator has seen of each object.
//!
//! Half of the conditions use the last value. The others use the one before and must fail, which exposes a server that
//! ignores conditions.

use std::collections::BTreeMap;

use rand::{Rng, RngExt};
use serde_json::Value;

/// One check in so many asks for what was replaced.
const OUTDATED: u32 = 2;

#[derive(Debug, Default)]
pub(crate) struct Seen<K>(BTreeMap<K, [Value; 2]>);

impl<K: Ord> Seen<K> {
    pub(crate) fn note(&mut self, object: K, value: &Value) {
        let [last, before] = self.0.entry(object).or_default();
        if last != value {
            *before = std::mem::replace(last, value.clone());
        }
    }

    /// What was seen last; null if nothing was.
    pub(crate) fn last(&self, object: &K) -> Value {
        self.0.get(object).map(|[last, _]| last.clone()).unwrap_or_default()
    }

    /// The value for a condition. Null if nothing was seen.
    pub(crate) fn to_check(&self, object: &K, rng: &mut impl Rng) -> Value {
        match self.0.get(object) {
            Some([_, before]) if !before.is_null() && rng.random_ratio(1, OUTDATED) => before.clone(),
            _ => self.last(object),
        }
    }

    pub(crate) fn forget(&mut self, object: &K) {
        self.0.remove(object);
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::ChaCha8Rng;

    use super::*;

    #[test]
    fn some_checks_ask_for_what_was_replaced() {
        let (mut seen, mut rng) = (Seen::default(), ChaCha8Rng::seed_from_u64(1));
        assert_eq!(seen.to_check(&"x", &mut rng), Value::Null);
        [1, 2, 2].into_iter().for_each(|value| seen.note("x", &value.into()));
        let outdated = (0..400).filter(|_| seen.to_check(&"x", &mut rng) == 1).count();
        assert!((150..250).contains(&outdated) && seen.last(&"x") == 2, "{outdated}");
    }
}
