//! Opens the banks of coming epochs.
//!
//! An `open` is never retried: an earlier attempt could take effect later, and undo transfers. So a bank is abandoned unless
//! all its openings succeed. Few do during a fault. Therefore some banks are opened in advance, and only by clients whose
//! last operation succeeded. If errors go on, the banks get fewer accounts, until their openings succeed again.

use std::collections::{BTreeSet, VecDeque};

use super::accounts::{Accounts, Bank, OPEN, bank_of};
use crate::generator::prelude::*;

/// The open banks that wait for their epoch.
pub(super) const SPARE_BANKS: usize = 4;

/// The fewest accounts to which errors reduce a bank.
const SMALLEST: usize = 4;

/// After so many abandoned banks in a row, no new one is expected soon.
const FAILURES_MAX: usize = 16;

/// The bank that is being opened.
#[derive(Clone)]
struct Attempt {
    bank: Bank,
    sent: usize,
    acknowledged: usize,
}

#[derive(Clone)]
pub(super) struct Openings {
    pub(super) accounts: Accounts,
    /// How many banks have been begun.
    count: usize,
    /// The size of the next one.
    size: usize,
    /// The banks that were abandoned since the last open one.
    failures: usize,
    attempt: Option<Attempt>,
    spare: VecDeque<Bank>,
    /// The banks that are open, in order.
    opened: Vec<Bank>,
    /// The clients whose last operation succeeded.
    served: BTreeSet<u64>,
}

impl Openings {
    pub(super) fn new(accounts: Accounts) -> Self {
        let (spare, opened, served) = Default::default();
        Self {
            accounts,
            count: 0,
            size: accounts.per_bank,
            failures: 0,
            attempt: None,
            spare,
            opened,
            served,
        }
    }

    /// The next opening. None if there are enough spare banks, or all openings of one are in progress.
    pub(super) fn next(&mut self) -> Option<Invocation> {
        if self.spare.len() >= SPARE_BANKS {
            return None;
        }

        if self.attempt.is_none() {
            self.attempt = Some(Attempt {
                bank: Bank { number: self.count, size: self.size },
                sent: 0,
                acknowledged: 0,
            });
            self.count += 1;
        }
        let attempt = self.attempt.as_mut().filter(|attempt| attempt.sent < attempt.bank.size)?;
        attempt.sent += 1;
        Some(self.accounts.opening(attempt.bank.number, attempt.sent - 1))
    }

    pub(super) fn keep_failing(&self) -> bool {
        self.failures >= FAILURES_MAX
    }

    pub(super) fn was_served(&self, client: u64) -> bool {
        self.served.contains(&client)
    }

    pub(super) fn update(&mut self, event: &Event) {
        let Some(client) = event.session().filter(|_| event.kind != EventType::Invoke) else { return };
        if event.kind == EventType::Ok {
            self.served.insert(client);
        } else {
            self.served.remove(&client);
        }

        if event.f == OPEN {
            self.complete(bank_of(event.key.as_ref()), event.kind);
        }
    }

    /// Takes the outcome of an opening.
    pub(super) fn complete(&mut self, bank: usize, outcome: EventType) {
        let Some(mut attempt) = self.attempt.take_if(|attempt| attempt.bank.number == bank) else { return };
        if outcome != EventType::Ok {
            self.failures += 1;
            self.size = (self.size / 2).max(SMALLEST).min(self.accounts.per_bank);
            return;
        }

        attempt.acknowledged += 1;
        if attempt.acknowledged < attempt.bank.size {
            self.attempt = Some(attempt);
            return;
        }
        self.failures = 0;
        self.spare.push_back(attempt.bank);
        self.opened.push(attempt.bank);
        self.size = (2 * self.size).min(self.accounts.per_bank);
    }

    /// An open bank that has had no epoch.
    pub(super) fn take_spare(&mut self) -> Option<Bank> {
        self.spare.pop_front()
    }

    pub(super) fn opened(&self) -> &[Bank] {
        &self.opened
    }

    /// The open bank with this number.
    pub(super) fn find(&self, number: usize) -> Option<Bank> {
        let index = self.opened.binary_search_by_key(&number, |bank| bank.number).ok()?;
        Some(self.opened[index])
    }
}
