//! Generates transfers and totals: half transfers, and a quarter totals of each kind.
//!
//! Every other transfer is between the same two accounts, so that transactions conflict. A transaction cannot read accounts
//! during a transfer, so busy periods alternate with quiet ones, in which transfers are sent one at a time with pauses. At
//! the end the total is read twice, with a pause: if both are wrong, the error is permanent.

use std::time::Duration;

use super::{BY_QUERY, BY_TRANSACTION};
use crate::generator::FinalReads;
use crate::generator::prelude::*;

/// The largest amount of one transfer.
const MOST: i64 = 5;

/// The pause between the two final totals. The check requires a second.
const PAUSE: Duration = Duration::from_millis(1_100);

/// The length of a period. Every third one is busy, beginning with the first.
const HOUR: Duration = Duration::from_millis(500);

/// The longest pause after a transfer in a quiet period. A pause is twice the transfer's latency.
const LONGEST: Duration = Duration::from_millis(500);

pub(super) struct BankGenerator {
    rng: ChaCha8Rng,
    accounts: Vec<String>,
    /// How many transfers are open.
    open: usize,
    /// When the last one began, and when the pause after it ends.
    began: Duration,
    rests_until: Duration,
    final_reads: Option<FinalReads>,
    /// When the last count begins, once the first one is over.
    last_count: Option<Duration>,
}

impl BankGenerator {
    /// For at least two accounts.
    pub(super) fn new(accounts: Vec<String>, seed: u64) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            accounts,
            open: 0,
            began: Duration::ZERO,
            rests_until: Duration::ZERO,
            final_reads: None,
            last_count: None,
        }
    }

    /// Whether a transfer may begin now.
    fn is_open(&self, now: Duration) -> bool {
        let is_busy = (now.as_millis() / HOUR.as_millis()).is_multiple_of(3);
        is_busy || (self.open == 0 && now >= self.rests_until)
    }

    fn transfer(&mut self) -> Invocation {
        let among = if self.rng.random() { 2 } else { self.accounts.len() };
        let from = self.rng.random_range(0..among);
        let to = (from + self.rng.random_range(1..among)) % among;
        let amount = self.rng.random_range(1..=MOST);
        invocation(
            "transfer",
            json!({"from": self.accounts[from], "to": self.accounts[to], "amount": amount}),
        )
    }
}

fn total(via: &str) -> Invocation {
    invocation("read", Value::Null).by(via)
}

impl Generator for BankGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if let Some(reads) = &mut self.final_reads {
            if let Some(pause) = self.last_count.and_then(|begins| begins.checked_sub(context.time))
                && !pause.is_zero()
            {
                return Next::Wait(pause);
            }
            let next = reads.next(context);
            if !matches!(next, Next::Done) || self.last_count.is_some() {
                return next;
            }
            self.last_count = Some(context.time + PAUSE);
            *reads = FinalReads::new(vec![total(BY_TRANSACTION)]);
            return Next::Wait(PAUSE);
        }
        Next::Op(match self.rng.random_range(0..4) {
            0 | 1 if self.is_open(context.time) => self.transfer(),
            0 | 2 => total(BY_TRANSACTION),
            _ => total(BY_QUERY),
        })
    }

    fn update(&mut self, event: &Event) {
        let now = Duration::from_nanos(event.time);
        match event.kind {
            _ if event.f != "transfer" => {}
            EventType::Invoke => (self.open, self.began) = (self.open + 1, now),
            _ => {
                self.open = self.open.saturating_sub(1);
                self.rests_until = now + (2 * now.saturating_sub(self.began)).min(LONGEST);
            }
        }
        if let Some(reads) = &mut self.final_reads {
            reads.update(event);
        }
    }

    fn burst(&mut self, _seed: u64) -> Option<Invocation> {
        Some(total(BY_TRANSACTION))
    }

    fn finish(&mut self) {
        if self.final_reads.is_none() {
            self.final_reads = Some(FinalReads::new(vec![total(BY_TRANSACTION), total(BY_QUERY)]));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use growler_checker::history::{Number, Process};

    fn operations(seed: u64) -> Vec<Invocation> {
        let accounts = (0..3).map(|n| format!("a{n}")).collect();
        let mut generator = BankGenerator::new(accounts, seed);
        let context = Context { time: Duration::ZERO, client: 0, nodes: 2 };
        let mut next = || match generator.next(&context) {
            Next::Op(op) => op,
            other => panic!("{other:?}"),
        };
        (0..400).map(|_| next()).collect()
    }

    #[test]
    fn the_same_seed_gives_the_same_operations() {
        assert_eq!(operations(1), operations(1));
        assert_ne!(operations(1), operations(2));
    }

    #[test]
    fn the_money_is_counted_twice_in_the_end() {
        let mut generator = BankGenerator::new(vec!["a".to_owned(), "b".to_owned()], 1);
        generator.finish();
        let mut time = Duration::ZERO;
        let mut counted = Vec::new();
        loop {
            let context = Context { time, client: 0, nodes: 2 };
            match generator.next(&context) {
                Next::Op(op) => {
                    counted.push((time >= PAUSE, op.via));
                    let mut event = Event::new(Process::Client(0), EventType::Invoke, op.f, Value::Null);
                    event.client = Number::new(0);
                    generator.update(&event);
                    event.kind = EventType::Ok;
                    generator.update(&event);
                }
                Next::Wait(pause) => time += pause,
                Next::Done => break,
            }
        }
        let by = |late, via: &str| {
            counted.iter().filter(|(was_late, by)| *was_late == late && by.as_deref() == Some(via)).count()
        };
        assert_eq!((by(false, BY_TRANSACTION), by(true, BY_TRANSACTION)), (2, 2), "{counted:?}");
    }

    #[test]
    fn in_quiet_hours_transfers_do_not_meet() {
        let mut generator = BankGenerator::new((0..3).map(|n| format!("a{n}")).collect(), 1);
        let transfers = |generator: &mut BankGenerator, time| {
            let context = Context { time, client: 0, nodes: 1 };
            let next = (0..50).map(|_| generator.next(&context));
            next.filter(|next| matches!(next, Next::Op(op) if op.f == "transfer")).count()
        };
        let event = |kind, time: Duration| Event {
            time: time.as_nanos() as u64,
            ..Event::new(Process::Client(0), kind, "transfer", Value::Null)
        };
        let quiet = HOUR + Duration::from_millis(10);
        assert!(transfers(&mut generator, quiet) > 0);
        generator.update(&event(EventType::Invoke, quiet));
        assert_eq!(transfers(&mut generator, quiet), 0, "one is open");
        assert!(transfers(&mut generator, 3 * HOUR) > 0, "that does not matter in a busy hour");
        let end = quiet + Duration::from_millis(20);
        generator.update(&event(EventType::Ok, end));
        assert_eq!(transfers(&mut generator, end + Duration::from_millis(39)), 0, "there is a pause");
        assert!(transfers(&mut generator, end + Duration::from_millis(40)) > 0);
    }

    #[test]
    fn money_never_moves_to_where_it_came_from() {
        let operations = operations(3);
        let transfers: Vec<_> = operations.iter().filter(|op| op.f == "transfer").collect();
        assert!(transfers.len() > 150);
        assert!(transfers.iter().all(|op| op.value["from"] != op.value["to"]));
        for via in [BY_TRANSACTION, BY_QUERY] {
            assert!(operations.iter().filter(|op| op.via.as_deref() == Some(via)).count() > 50);
        }
    }
}
