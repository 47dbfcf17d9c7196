//! A simulated bank: each operation takes effect at one moment while it is open, unless it is indeterminate or lost.

use growler_checker::history::{Event, EventType, Process};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

/// Enough that no account is overdrawn.
pub(crate) const INITIAL: i64 = 100_000;

#[derive(Clone, Copy)]
pub(crate) struct Simulation {
    pub(crate) operations: usize,
    pub(crate) clients: usize,
    pub(crate) accounts: usize,
    pub(crate) largest: i64,
    /// The fraction of transfers that are indeterminate, and of those that never take effect or do so late.
    pub(crate) indeterminate: f64,
    pub(crate) dropped: f64,
    pub(crate) late: f64,
    /// The fraction of reads that show each account at a moment of its own.
    pub(crate) queries: f64,
    /// How many acknowledged transfers have no effect, at even distances.
    pub(crate) lost: usize,
}

impl Simulation {
    pub(crate) fn history(self, seed: u64) -> Vec<Event> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (mut held, mut events) = (vec![INITIAL; self.accounts], Vec::new());
        // Each client's completion, and how many of its steps remain.
        let mut open: Vec<Option<(Event, usize)>> = vec![None; self.clients];
        let (mut delayed, mut invoked, mut lost) = (Vec::new(), 0, 0);
        let apply = |held: &mut [i64], transfer: &Value| {
            let [from, to, amount] =
                ["from", "to", "amount"].map(|name| transfer[name].as_i64().expect("a number"));
            held[from as usize] -= amount;
            held[to as usize] += amount;
        };
        while invoked < self.operations || open.iter().any(Option::is_some) {
            if !delayed.is_empty() && rng.random_ratio(1, 10 * self.clients as u32) {
                apply(&mut held, &delayed.swap_remove(rng.random_range(0..delayed.len())));
            }
            let client = rng.random_range(0..self.clients);
            open[client] = match open[client].take() {
                None if invoked == self.operations => None,
                None => {
                    let event = self.invocation(invoked as u64, &mut rng);
                    invoked += 1;
                    events.push(event.clone());
                    let steps = if event.via.is_some() { 2 } else { 1 };
                    Some((Event { kind: EventType::Ok, ..event }, steps))
                }
                Some((event, 0)) => {
                    events.push(event);
                    None
                }
                Some((mut event, steps)) => {
                    if event.f == "read" {
                        let stride = if event.via.is_some() { 2 } else { 1 };
                        for account in (steps - 1..self.accounts).step_by(stride) {
                            event.value[account.to_string()] = held[account].into();
                        }
                    } else if rng.random_bool(self.indeterminate) {
                        event.kind = EventType::Info;
                        match rng.random::<f64>() {
                            luck if luck < self.dropped => {}
                            luck if luck < self.dropped + self.late => delayed.push(event.value.to_value()),
                            _ => apply(&mut held, &event.value),
                        }
                    } else if lost < self.lost && invoked * (self.lost + 1) > (lost + 1) * self.operations {
                        lost += 1;
                    } else {
                        apply(&mut held, &event.value);
                    }
                    Some((event, steps - 1))
                }
            };
        }
        events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
        events
    }

    fn invocation(self, process: u64, rng: &mut ChaCha8Rng) -> Event {
        let event = |f, value| Event::new(Process::Client(process), EventType::Invoke, f, value);
        if rng.random_bool(0.5) {
            return Event {
                via: rng.random_bool(self.queries).then(|| "query".into()),
                ..event("read", Value::Null)
            };
        }
        let from = rng.random_range(0..self.accounts);
        let to = (from + rng.random_range(1..self.accounts)) % self.accounts;
        event("transfer", json!({"from": from, "to": to, "amount": rng.random_range(1..=self.largest)}))
    }
}
