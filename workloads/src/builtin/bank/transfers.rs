//! Generates transfers and totals: half transfers, and a quarter totals of each kind.
//!
//! Every other transfer is between the same two accounts, so that transactions conflict. A transaction cannot read accounts
//! during a transfer, so busy periods alternate with quiet ones, in which transfers are sent one at a time with pauses. At
//! the end the total is read twice, with a pause: if both are wrong, the error is permanent.
//!
//! Each epoch is a bank. Transfers cannot be told apart, so it ends after only a few indeterminate ones. A session
//! level cannot be checked across banks, so it gets a single one.

use std::time::Duration;

use growler_checker::invariants::transfers::serial::orders_only_sessions;

use super::accounts::{Accounts, Bank, bank_of, key};
use super::openings::Openings;
use super::{BY_QUERY, BY_TRANSACTION};
use crate::generator::prelude::*;
use crate::generator::{Epochs, FinalReads, Life};

pub(super) const LIFE: Life = Life { operations: 4_000, indeterminate: 4 };

const ENDLESS: Life = Life { operations: u64::MAX, indeterminate: u32::MAX };

/// While there is a bank for transfers, one operation in so many may open an account of a spare one.
pub(super) const OPENING: u32 = 16;

/// A burst reads so many of the banks that had transfers last.
const BURST_BANKS: usize = 3;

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
    accounts: Accounts,
    openings: Openings,
    /// None until the first bank is open.
    banks: Option<Epochs<Bank>>,
    has_one_bank: bool,
    written: Recent<Bank>,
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
    pub(super) fn new(openings: Openings, seed: u64) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            accounts: openings.accounts,
            openings,
            banks: None,
            has_one_bank: false,
            written: Recent::default(),
            open: 0,
            began: Duration::ZERO,
            rests_until: Duration::ZERO,
            final_reads: None,
            last_count: None,
        }
    }

    /// For a run that is checked against this consistency model, if that is known.
    pub(super) fn against(self, promise: Option<&str>) -> Self {
        Self { has_one_bank: promise.is_some_and(orders_only_sessions), ..self }
    }

    /// Whether a transfer may begin now.
    fn is_open(&self, now: Duration) -> bool {
        let is_busy = (now.as_millis() / HOUR.as_millis()).is_multiple_of(3);
        is_busy || (self.open == 0 && now >= self.rests_until)
    }

    /// The bank of the next operation, and whether it takes transfers.
    fn next_bank(&mut self) -> Option<(Bank, bool)> {
        if self.banks.as_ref().is_none_or(Epochs::wants_another)
            && let Some(bank) = self.openings.take_spare()
        {
            match &mut self.banks {
                Some(banks) => banks.begin(bank),
                None => self.banks = Some(Epochs::new(if self.has_one_bank { ENDLESS } else { LIFE }, bank)),
            }
        }

        let banks = self.banks.as_mut()?;
        let is_live = banks.advance();
        Some((*banks.current(), is_live))
    }

    fn operation(&mut self, context: &Context) -> Option<Invocation> {
        let Some((bank, is_live)) = self.next_bank() else { return self.openings.next() };

        let may_open = !self.has_one_bank && (!is_live || self.rng.random_ratio(1, OPENING));
        if may_open
            && self.openings.was_served(context.client)
            && let Some(opening) = self.openings.next()
        {
            return Some(opening);
        }

        // Transfers in a bank that is over prove little, which sensitivity shows. But no transfers would prove nothing.
        let takes_transfers = is_live || self.openings.keep_failing();
        Some(match self.rng.random_range(0..4) {
            0 | 1 if takes_transfers && self.is_open(context.time) => self.transfer(bank),
            0 | 2 => total(bank, BY_TRANSACTION),
            _ => total(bank, BY_QUERY),
        })
    }

    fn transfer(&mut self, bank: Bank) -> Invocation {
        let among = if self.rng.random() { 2 } else { bank.size };
        let from = self.rng.random_range(0..among);
        let to = (from + self.rng.random_range(1..among)) % among;
        let amount = self.rng.random_range(1..=MOST);
        let [from, to] = [from, to].map(|index| self.accounts.name(bank.number, index));
        invocation("transfer", json!({"from": from, "to": to, "amount": amount})).on(key(bank.number))
    }

    fn update_transfers(&mut self, event: &Event) {
        let now = Duration::from_nanos(event.time);
        if event.kind == EventType::Invoke {
            (self.open, self.began) = (self.open + 1, now);
            return;
        }
        self.open = self.open.saturating_sub(1);
        self.rests_until = now + (2 * now.saturating_sub(self.began)).min(LONGEST);

        let Some(bank) = self.openings.find(bank_of(event.key.as_ref())) else { return };
        match (event.kind, &mut self.banks) {
            (EventType::Ok, _) => self.written.note(&bank),
            (EventType::Info, Some(banks)) => banks.count_indeterminate(|live| *live == bank),
            _ => {}
        }
    }

    /// Totals of every bank, in each of these ways.
    fn totals(&self, ways: &[&str]) -> FinalReads {
        let banks = self.openings.opened().iter();
        FinalReads::new(banks.flat_map(|bank| ways.iter().map(|via| total(*bank, via))).collect())
    }
}

fn total(bank: Bank, via: &str) -> Invocation {
    invocation("read", Value::Null).on(key(bank.number)).by(via)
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
            self.final_reads = Some(self.totals(&[BY_TRANSACTION]));
            return Next::Wait(PAUSE);
        }
        self.operation(context).map_or(Next::Wait(IDLE), Next::Op)
    }

    fn update(&mut self, event: &Event) {
        self.openings.update(event);
        if event.f == "transfer" {
            self.update_transfers(event);
        }
        if let Some(reads) = &mut self.final_reads {
            reads.update(event);
        }
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        let latest: Vec<_> = self.written.starting_at(0).take(BURST_BANKS).collect();
        let bank = latest.get(seed as usize % latest.len().max(1)).copied();
        Some(total(*bank.or(self.banks.as_ref().map(Epochs::current))?, BY_TRANSACTION))
    }

    fn finish(&mut self) {
        if self.final_reads.is_none() {
            self.final_reads = Some(self.totals(&[BY_TRANSACTION, BY_QUERY]));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use growler_checker::history::{Number, Process};

    /// A generator whose first bank is open.
    fn generator(per_bank: usize, seed: u64) -> BankGenerator {
        let mut openings = Openings::new(Accounts { per_bank });
        for _ in 0..per_bank {
            openings.next();
            openings.complete(0, EventType::Ok);
        }
        BankGenerator::new(openings, seed)
    }

    /// Sends operations one at a time. `outcome` decides how each ends.
    fn run(
        generator: &mut BankGenerator,
        count: usize,
        mut outcome: impl FnMut(&Invocation) -> EventType,
    ) -> Vec<Invocation> {
        let mut sent = Vec::new();
        for _ in 0..count {
            let Next::Op(op) = generator.next(&Context { time: Duration::ZERO, client: 0, nodes: 1 }) else {
                break;
            };
            for kind in [EventType::Invoke, outcome(&op)] {
                let event = Event::new(Process::Client(0), kind, op.f.clone(), op.value.clone());
                generator.update(&Event { key: op.key.clone(), ..event });
            }
            sent.push(op);
        }
        sent
    }

    fn count(ops: &[Invocation], f: &str, bank: usize) -> usize {
        ops.iter().filter(|op| op.f == f && op.key == Some(key(bank))).count()
    }

    #[test]
    fn a_bank_takes_no_more_transfers_after_a_few_indeterminate_ones() {
        let outcome = |op: &Invocation| if op.f == "transfer" { EventType::Info } else { EventType::Ok };
        let ops = run(&mut generator(3, 1), 400, outcome);
        for bank in 0..10 {
            assert_eq!(count(&ops, "transfer", bank), LIFE.indeterminate as usize, "{bank}");
        }
    }

    #[test]
    fn a_bank_is_abandoned_unless_all_its_openings_succeed_and_none_is_repeated() {
        let mut generator = BankGenerator::new(Openings::new(Accounts { per_bank: 3 }), 1);
        let outcome = |op: &Invocation| match op.value["account"].as_str() {
            Some("a1") => EventType::Info,
            Some("a3") => EventType::Fail,
            _ => EventType::Ok,
        };
        let ops = run(&mut generator, 100, outcome);
        let opened: Vec<_> = ops.iter().filter_map(|op| op.value["account"].as_str()).collect();
        assert_eq!(opened[..6], ["a0", "a1", "a3", "a6", "a7", "a8"]);
        assert_eq!([0, 1, 2].map(|bank| count(&ops, "transfer", bank) > 0), [false, false, true]);

        generator.finish();
        let final_reads = run(&mut generator, 100, |_| EventType::Ok);
        assert_eq!([0, 1, 2].map(|bank| count(&final_reads, "read", bank)), [0, 0, 2]);
    }

    #[test]
    fn transfers_go_on_while_one_write_in_six_times_out() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let outcome = |op: &Invocation| {
            if op.f != "read" && rng.random_ratio(1, 6) { EventType::Info } else { EventType::Ok }
        };
        let ops = run(&mut generator(25, 1), 4_000, outcome);
        let transfers = ops.iter().filter(|op| op.f == "transfer").count();
        assert!(transfers > 1_000, "{transfers}");
    }

    #[test]
    fn transfers_go_on_if_no_account_can_be_opened() {
        let outcome = |op: &Invocation| match op.f.as_str() {
            "open" => EventType::Fail,
            _ => EventType::Ok,
        };
        let ops = run(&mut generator(3, 1), 2 * LIFE.operations as usize, outcome);
        assert!(count(&ops[ops.len() - 100..], "transfer", 0) > 10);
    }

    #[test]
    fn a_session_level_gets_one_bank() {
        let mut generator = generator(3, 1).against(Some("strong-session-serializable"));
        let ops =
            run(&mut generator, 5_000, |op| if op.f == "read" { EventType::Ok } else { EventType::Info });
        assert!(ops.iter().all(|op| op.key == Some(key(0))));
    }

    fn operations(seed: u64) -> Vec<Invocation> {
        let mut generator = generator(3, seed);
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
        let mut generator = generator(2, 1);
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
        let mut generator = generator(3, 1);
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
