//! Opens the banks of coming epochs.
//!
//! An `open` is never retried: an earlier attempt could take effect later, and undo transfers. So a bank is abandoned unless
//! all its openings succeed. Few do during a fault. Therefore some banks are opened in advance, and only by clients whose
//! last operation succeeded.

use std::collections::{BTreeSet, VecDeque};

use super::accounts::{Accounts, OPEN, bank_of};
use crate::generator::prelude::*;

/// The open banks that wait for their epoch.
pub(super) const SPARE_BANKS: usize = 4;

/// The bank that is being opened.
#[derive(Clone)]
struct Attempt {
    bank: usize,
    sent: usize,
    acknowledged: usize,
}

#[derive(Clone)]
pub(super) struct Openings {
    pub(super) accounts: Accounts,
    /// How many banks have been begun.
    count: usize,
    attempt: Option<Attempt>,
    spare: VecDeque<usize>,
    /// The banks that may have an account.
    written: BTreeSet<usize>,
    /// The clients whose last operation succeeded.
    served: BTreeSet<u64>,
}

impl Openings {
    pub(super) fn new(accounts: Accounts) -> Self {
        let (spare, written, served) = Default::default();
        Self { accounts, count: 0, attempt: None, spare, written, served }
    }

    /// The next opening. None if there are enough spare banks, or all openings of one are in progress.
    pub(super) fn next(&mut self) -> Option<Invocation> {
        if self.spare.len() >= SPARE_BANKS {
            return None;
        }

        if self.attempt.is_none() {
            self.attempt = Some(Attempt { bank: self.count, sent: 0, acknowledged: 0 });
            self.count += 1;
        }
        let attempt = self.attempt.as_mut().filter(|attempt| attempt.sent < self.accounts.per_bank)?;
        attempt.sent += 1;
        Some(self.accounts.opening(attempt.bank, attempt.sent - 1))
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
        if outcome != EventType::Fail {
            self.written.insert(bank);
        }
        let Some(mut attempt) = self.attempt.take_if(|attempt| attempt.bank == bank) else { return };
        if outcome != EventType::Ok {
            return;
        }

        attempt.acknowledged += 1;
        if attempt.acknowledged == self.accounts.per_bank {
            self.spare.push_back(bank);
        } else {
            self.attempt = Some(attempt);
        }
    }

    /// An open bank that has had no epoch.
    pub(super) fn take_spare(&mut self) -> Option<usize> {
        self.spare.pop_front()
    }

    /// The banks that may have an account, now or once an opening in progress is applied.
    pub(super) fn written(&self) -> BTreeSet<usize> {
        let mut written = self.written.clone();
        written.extend(self.attempt.as_ref().map(|attempt| attempt.bank));
        written
    }
}
