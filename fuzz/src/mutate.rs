//! The targets without libFuzzer: files that are right, changed at random, for as many seconds as the first argument
//! says (60), and only the target that the second names, if there is one. It sees no coverage, and finds what a few
//! changes can show; it runs on a stable toolchain.
//!
//! What ends it, ends with a panic. The bytes that did it are then in the file whose name was printed first.

use std::time::{Duration, Instant};

use growler_fuzz::TARGETS;

/// What is put in: the beginnings and ends of everything, and numbers at their bounds.
const BITS: [&str; 26] = [
    "[",
    "]",
    "{",
    "}",
    "(",
    ")",
    "\"",
    "\\",
    "\\u",
    ":",
    ",",
    ";",
    "#",
    "#_",
    "\n",
    " ",
    "\0",
    "é",
    "-",
    "0x",
    "1e",
    "null",
    "9223372036854775807",
    "18446744073709551615",
    "18446744073709551616",
    "\u{feff}",
];

/// Marsaglia's xorshift: enough to choose places by.
struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 >> 11).unwrap_or(0) % end.max(1)
    }
}

/// One change: something put in, taken out, overwritten as binary numbers are, or said twice.
fn change(bytes: &mut Vec<u8>, random: &mut Random) {
    let (from, bit) = (random.below(bytes.len() + 1), BITS[random.below(BITS.len())].as_bytes());
    let to = (from + random.below(12)).min(bytes.len());
    match random.below(6) {
        0 => drop(bytes.splice(from..from, bit.iter().copied())),
        1 => drop(bytes.splice(from..to, bit.iter().copied())),
        2 => drop(bytes.drain(from..to)),
        3 => bytes[from..to].fill(0xff),
        4 => bytes[from..to].fill_with(|| u8::try_from(random.below(12)).unwrap_or(0)),
        _ => {
            let again = bytes[from..to].repeat(1 + random.below(300));
            drop(bytes.splice(from..from, again));
        }
    }
}

fn main() {
    let seconds = std::env::args().nth(1).and_then(|seconds| seconds.parse().ok()).unwrap_or(60);
    let only = std::env::args().nth(2);
    let targets: Vec<_> =
        TARGETS.iter().filter(|(name, ..)| only.as_ref().is_none_or(|only| only == name)).collect();
    assert!(!targets.is_empty(), "no target has this name");
    let last = std::env::temp_dir().join(format!("growler-fuzz-{}", std::process::id()));
    println!("the last input is kept in {}", last.display());
    let (end, mut random) = (Instant::now() + Duration::from_secs(seconds), Random(0x9e37_79b9_7f4a_7c15));
    let mut tried = vec![0_u64; targets.len()];
    while Instant::now() < end {
        for ((name, read, files), tried) in targets.iter().zip(&mut tried) {
            let mut bytes = files[random.below(files.len())].as_bytes().to_vec();
            (0..=random.below(6)).for_each(|_| change(&mut bytes, &mut random));
            if *name != "suite" {
                bytes.insert(0, u8::try_from(random.below(256)).unwrap_or(0));
            }
            std::fs::write(&last, &bytes).expect("the last input can be kept");
            let began = Instant::now();
            read(&bytes);
            assert!(began.elapsed() < Duration::from_secs(20), "{name} took {:?}", began.elapsed());
            *tried += 1;
        }
    }
    let _ = std::fs::remove_file(last);
    println!(
        "{}",
        targets
            .iter()
            .zip(tried)
            .map(|((name, ..), n)| format!("{name}: {n}"))
            .collect::<Vec<_>>()
            .join(", ")
    );
}
