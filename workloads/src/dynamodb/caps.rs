//! Caps: how many requests a run may send, and how many capacity units it may spend.
//!
//! All clients of a run share one [`Caps`]. Before a request is sent, an upper estimate of its cost ([`cost`]) is
//! reserved, and the response's `ConsumedCapacity` then replaces it. The reservation stays spent if the server reports
//! nothing, as for a failed condition, or if the outcome is unknown. A request that only lacks room because of open
//! reservations waits for them. Any other that does not fit is rejected, and [`Caps::reached`] ends the load.
//!
//! The load leaves a part of each cap for the final phase, and both leave what deleting the run's items from an existing
//! table will cost. That clean-up and the canary count towards the units but are never rejected: the first would leave
//! items behind, and the second would report a healthy system as down.
//!
//! A `GetRecords` call counts as one read unit. Heartbeats and recovery probes do not count as requests.

mod cost;

use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::Notify;

use super::mishaps::Mishap;
use super::outcome::{Class, Failure, REPLICATED_WRITE_CONFLICT, Seen, TABLE};
use super::request::{Request, RequestKind};
use cost::{Cost, Inventory, READS, REQUESTS, WRITES};

/// The caps of a run, and what was used of them. The default has none.
#[derive(Debug, Default)]
pub struct Caps {
    /// Data operations that may be sent.
    pub max_requests: Option<u64>,
    /// Write units that may be spent.
    pub max_write_units: Option<u64>,
    /// Read units that may be spent.
    pub max_read_units: Option<u64>,
    /// Reads at the end that are expected.
    final_reads: u64,
    ledger: Mutex<Ledger>,
    settled: Notify,
    reached: OnceLock<CapReached>,
}

#[derive(Debug, Default)]
struct Ledger {
    phase: Phase,
    spent: Cost,
    /// By requests in flight.
    reserved: Cost,
    inventory: Inventory,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Load,
    End,
    CleanUp,
}

/// A cap was reached: nothing more is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the cap of {limit} {what} is reached; raise it, or shorten the run")]
pub struct CapReached {
    /// What is capped.
    pub what: &'static str,
    /// The cap.
    pub limit: u64,
}

/// In the order of a [`Cost`].
const NAMES: [&str; 3] = ["requests", "write units", "read units"];

/// Errors of requests that DynamoDB evaluated, and so bills, although they had no effect.
const BILLED: [&str; 5] = [
    "DuplicateItemException",
    "ConditionalCheckFailedException",
    "TransactionCanceledException",
    "TransactionConflictException",
    REPLICATED_WRITE_CONFLICT,
];

impl Caps {
    /// Caps with nothing used yet.
    #[must_use]
    pub fn new(max_requests: Option<u64>, max_write_units: Option<u64>, max_read_units: Option<u64>) -> Self {
        Self { max_requests, max_write_units, max_read_units, ..Self::default() }
    }

    /// The same, with at least so many reads expected in the final phase. The load leaves between a tenth and a half
    /// of each cap for that phase.
    #[must_use]
    pub fn keeping(self, final_reads: u64) -> Self {
        Self { final_reads, ..self }
    }

    /// The load is over: what was kept for the end may be used.
    pub fn begin_end(&self) {
        self.ledger.lock().phase = Phase::End;
    }

    /// Only the clean-up is left, of which nothing is rejected.
    pub fn begin_clean_up(&self) {
        self.ledger.lock().phase = Phase::CleanUp;
    }

    /// The cap that refused a request, once one did.
    #[must_use]
    pub fn reached(&self) -> Option<CapReached> {
        self.reached.get().copied()
    }

    /// The requests, write units and read units so far, rounded up. Nothing is counted without a cap.
    #[must_use]
    pub fn spent(&self) -> [u64; 3] {
        self.ledger.lock().spent.map(|amount| amount.ceil() as u64)
    }

    /// The largest share that is spent of what the load may use of a cap.
    pub(crate) fn spent_share(&self) -> f64 {
        let ledger = self.ledger.lock();
        let limits = self.limits().into_iter().enumerate();
        limits
            .filter_map(|(at, limit)| Some(ledger.spent[at] / self.open_part(&ledger, at, limit? as f64)))
            .fold(0.0, f64::max)
    }

    fn limits(&self) -> [Option<u64>; 3] {
        [self.max_requests, self.max_write_units, self.max_read_units]
    }

    /// Reserves the cost of a request, and makes its `body` ask for the consumed capacity. The canary's requests are
    /// not `capped`.
    pub(crate) async fn reserve<R: Request>(
        &self,
        body: &mut Bytes,
        capped: bool,
        mishap: Option<(Mishap, Duration)>,
    ) -> Result<Reservation<'_>, CapReached> {
        let mut reservation = Reservation {
            caps: None,
            kind: R::KIND,
            regions: 1.0,
            held: Cost::default(),
            charge: Cost::default(),
        };
        if self.limits() == [None; 3] {
            return Ok(reservation);
        }
        let request: Value = serde_json::from_slice(body).unwrap_or_default();
        reservation.regions = self.ledger.lock().inventory.regions(&request);
        let copies = if matches!(mishap, Some((Mishap::Twice, _))) { 2.0 } else { 1.0 };
        loop {
            // Created first, so that no settlement is missed.
            let settled = self.settled.notified();
            if let Some(cost) = self.try_reserve(R::OPERATION, R::KIND, &request, capped, copies)? {
                (reservation.caps, reservation.held, reservation.charge) = (Some(self), cost, cost);
                break;
            }
            settled.await;
        }
        if self.max_write_units.or(self.max_read_units).is_some() && cost::is_metered(R::OPERATION) {
            ask_for_capacity(&request, body);
        }
        Ok(reservation)
    }

    /// The reserved cost, or none if open reservations are in the way.
    fn try_reserve(
        &self,
        operation: &str,
        kind: RequestKind,
        request: &Value,
        capped: bool,
        copies: f64,
    ) -> Result<Option<Cost>, CapReached> {
        let mut ledger = self.ledger.lock();
        let mut cost = ledger.inventory.upper_bound(operation, request);
        cost[REQUESTS] = f64::from(capped && kind != RequestKind::Control);
        if capped && ledger.phase != Phase::CleanUp && cost != Cost::default() {
            let clean_up = ledger.inventory.clean_up_after(request);
            let mut must_wait = false;
            for (at, limit) in self.limits().into_iter().enumerate() {
                let Some(limit) = limit else { continue };
                let needed = copies * cost[at];
                // A read of a new key adds a delete to the clean-up.
                if needed == 0.0 && clean_up[at] == ledger.inventory.clean_up_after(&Value::Null)[at] {
                    continue;
                }
                let room = self.open_part(&ledger, at, limit as f64 - clean_up[at]) - ledger.spent[at];
                if needed > room {
                    return Err(*self.reached.get_or_init(|| CapReached { what: NAMES[at], limit }));
                }
                must_wait |= needed > room - ledger.reserved[at];
            }
            if must_wait {
                return Ok(None);
            }
        }
        ledger.inventory.note_request(operation, request);
        for (at, amount) in cost.into_iter().enumerate() {
            ledger.reserved[at] += amount;
            // Nobody reads the response to a copy.
            ledger.spent[at] += (copies - 1.0) * amount;
        }
        Ok(Some(cost))
    }

    /// How much of a limit may be used in this phase.
    fn open_part(&self, ledger: &Ledger, at: usize, limit: f64) -> f64 {
        if ledger.phase != Phase::Load {
            return limit;
        }
        let reads = if at == WRITES { 0.0 } else { self.final_reads as f64 };
        // One request can read many items, so only the units follow them closely.
        let for_items =
            ledger.inventory.final_phase()[at].min(limit / if at == REQUESTS { 4.0 } else { 2.0 });
        limit - reads.min(limit / 4.0).max(for_items).max(limit / 10.0).floor()
    }
}

/// Adds `ReturnConsumedCapacity` to a body, which is a JSON object with at least one member.
fn ask_for_capacity(request: &Value, body: &mut Bytes) {
    let lacks_it = |members: &serde_json::Map<String, Value>| {
        !members.is_empty() && !members.contains_key("ReturnConsumedCapacity")
    };
    if request.as_object().is_some_and(lacks_it) {
        *body = [&body[..body.len() - 1], &br#","ReturnConsumedCapacity":"TOTAL"}"#[..]].concat().into();
    }
}

/// The cost of a request in flight. Dropping it without a settlement spends all of it.
#[derive(Debug)]
pub(crate) struct Reservation<'a> {
    /// None if the run has no caps.
    caps: Option<&'a Caps>,
    kind: RequestKind,
    /// A write is billed in each region of its table, and its response reports only one.
    regions: f64,
    held: Cost,
    charge: Cost,
}

impl Reservation<'_> {
    /// Replaces the estimate with what the outcome shows.
    pub(crate) fn settle(mut self, failure: Option<&Failure>, response: Option<&Value>) {
        let Some(caps) = self.caps else { return };
        let units = match (failure, response) {
            (Some(failure), _) => is_free(failure).then_some([0.0; 2]),
            (None, Some(response)) => {
                caps.ledger.lock().inventory.note_description(&response["Table"]);
                cost::consumed(response, self.kind.only_reads())
            }
            (None, None) => None,
        };
        if let Some([writes, reads]) = units {
            (self.charge[WRITES], self.charge[READS]) = (writes * self.regions, reads);
        }
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        let Some(caps) = self.caps else { return };
        let mut ledger = caps.ledger.lock();
        for at in [REQUESTS, WRITES, READS] {
            ledger.reserved[at] -= self.held[at];
            ledger.spent[at] += self.charge[at];
        }
        drop(ledger);
        caps.settled.notify_waiters();
    }
}

/// Whether a request was certainly not evaluated: it was not sent, or it was throttled or invalid.
fn is_free(failure: &Failure) -> bool {
    TABLE.iter().any(|row| {
        let is_billed = matches!(row.seen, Seen::Service(name) if BILLED.contains(&name));
        row.error == failure.error && row.class == Class::Fail && !is_billed
    })
}

#[cfg(test)]
mod tests;
