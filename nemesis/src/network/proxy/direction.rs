//! The faults and counters of one direction between two parties. All their connections share it, whichever party opened them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::cluster::Flaw;

/// The state of one direction. It is read on the hot path, so only a flaw takes a lock.
#[derive(Debug, Default)]
pub(super) struct Direction {
    cut: AtomicBool,
    delay_ms: AtomicU64,
    /// The position in [`FLAWS`] counting from 1, or 0 for none.
    flaw: AtomicU8,
    changed: Notify,
    pub(super) bytes_dropped: AtomicU64,
    pub(super) bytes_delayed: AtomicU64,
    pub(super) connects_held: AtomicU64,
    /// The connections that both sides ended in an orderly way.
    pub(super) connections_closed: AtomicU64,
    pub(super) connections_reset: AtomicU64,
    pub(super) flaws: AtomicU64,
    /// Messages while there was a flaw.
    messages: AtomicU64,
    /// When all trickling bytes will have passed.
    busy_until: Mutex<Option<Instant>>,
}

const FLAWS: [Flaw; 5] = [Flaw::Reset, Flaw::HalfOpen, Flaw::Drip, Flaw::Stall, Flaw::SlowClose];

/// One message in this many breaks its connection.
const BREAKS: u64 = 40;

/// The bytes per second that all connections share under [`Flaw::Drip`].
const DRIPS: u32 = 256 * 1024;

impl Direction {
    /// Whether bytes are dropped. Sequentially consistent; see `Pump::lose`.
    pub(super) fn is_cut(&self) -> bool {
        self.cut.load(Ordering::SeqCst)
    }

    pub(super) fn set_cut(&self, cut: bool) {
        if self.cut.swap(cut, Ordering::SeqCst) != cut {
            self.changed.notify_waiters();
        }
    }

    pub(super) fn delay(&self) -> Duration {
        Duration::from_millis(self.delay_ms.load(Ordering::Relaxed))
    }

    pub(super) fn set_delay_ms(&self, delay_ms: u64) {
        self.delay_ms.store(delay_ms, Ordering::Relaxed);
    }

    pub(super) fn set_flaw(&self, flaw: Option<Flaw>) {
        let number = flaw.and_then(|flaw| (1..).zip(FLAWS).find(|(_, known)| *known == flaw));
        self.flaw.store(number.map_or(0, |(number, _)| number), Ordering::SeqCst);
        self.changed.notify_waiters();
    }

    /// Whether this flaw is active.
    pub(super) fn has(&self, flaw: Flaw) -> bool {
        self.in_force() == Some(flaw)
    }

    fn in_force(&self) -> Option<Flaw> {
        FLAWS.get(usize::from(self.flaw.load(Ordering::SeqCst)).checked_sub(1)?).copied()
    }

    /// The flaw that affects the next message, if any.
    pub(super) fn flaw(&self) -> Option<Flaw> {
        let flaw = self.in_force()?;
        let is_met =
            flaw == Flaw::Drip || self.messages.fetch_add(1, Ordering::Relaxed) % BREAKS == BREAKS / 2;
        is_met.then(|| {
            count(&self.flaws, 1);
            flaw
        })
    }

    /// Waits until the trickle rate allows this many bytes.
    pub(super) async fn turn(&self, bytes: usize) {
        let takes = Duration::from_secs(bytes as u64) / DRIPS;
        let turn = {
            let (mut busy_until, now) = (self.busy_until.lock(), Instant::now());
            let turn = busy_until.unwrap_or(now).max(now) + takes;
            *busy_until = Some(turn);
            turn
        };
        tokio::time::sleep_until(turn).await;
    }

    /// Waits until the direction is cut (`true`) or healed (`false`).
    pub(super) async fn until(&self, cut: bool) {
        loop {
            let changed = self.changed.notified();
            if self.is_cut() == cut {
                return;
            }
            changed.await;
        }
    }

    pub(super) fn counters(&self) -> BTreeMap<String, u64> {
        [
            ("bytes_dropped", &self.bytes_dropped),
            ("bytes_delayed", &self.bytes_delayed),
            ("connects_held", &self.connects_held),
            ("connections_closed", &self.connections_closed),
            ("connections_reset", &self.connections_reset),
            ("flaws", &self.flaws),
        ]
        .into_iter()
        .map(|(name, counter)| (name.to_owned(), counter.load(Ordering::Relaxed)))
        .collect()
    }
}

/// Adds to a counter.
pub(super) fn count(counter: &AtomicU64, n: usize) {
    counter.fetch_add(n as u64, Ordering::Relaxed);
}
