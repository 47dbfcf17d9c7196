//! Changes to bytes that a parser may not expect.

use rand::rngs::ChaCha8Rng;
use rand::{Rng, RngExt};

/// The most times that a piece is repeated: deep enough to overflow any stack.
const MOST_TIMES: usize = 20_000;

/// Changes bytes in one to four places, all of them from `fixed` on.
pub(super) fn mutate(rng: &mut ChaCha8Rng, bytes: &mut Vec<u8>, fixed: usize) {
    for _ in 0..rng.random_range(1..=4) {
        if bytes.len() <= fixed {
            return;
        }
        let at = rng.random_range(fixed..bytes.len());
        let to = at + rng.random_range(1..=8).min(bytes.len() - at);
        match rng.random_range(0..6) {
            0 => bytes[at] = rng.random(),
            1 => bytes[at] ^= 1 << rng.random_range(0..8),
            2 => bytes.truncate(at),
            3 => drop(bytes.drain(at..to)),
            4 => {
                let mut strange = vec![0; to - at];
                rng.fill_bytes(&mut strange);
                bytes.splice(at..at, strange);
            }
            // Mostly a few times; what nests, nests deep then.
            _ => {
                let times = if rng.random_ratio(1, 8) { rng.random_range(0..MOST_TIMES) } else { 3 };
                let piece = bytes[at..to].repeat(times);
                bytes.splice(at..at, piece);
            }
        }
    }
}
