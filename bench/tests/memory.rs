//! The kernel counts memory per process, so this test must not share its process with another.

use std::io;

use growler_bench::memory::{forget_peak, resident};

/// The kernel counts pages a batch at a time.
const SLACK_BYTES: u64 = 8 << 20;

#[test]
fn a_peak_is_seen_and_forgotten() -> io::Result<()> {
    forget_peak()?;
    let before = resident()?;
    let block = std::hint::black_box(vec![1_u8; 64 << 20]);
    let during = resident()?;
    let high = before.now + block.len() as u64 - SLACK_BYTES;
    assert!(during.peak > high, "{before:?} {during:?}");
    drop(block);
    assert!(resident()?.peak > high);
    forget_peak()?;
    assert!(resident()?.peak < high);
    Ok(())
}
