//! Request faults: what gateways, load balancers and broken connections do to a request. The client injects them, so they
//! work with any endpoint, including signatures and TLS.
//!
//! The history stays true: a request that may be applied is never recorded as *fail*. So only idempotent requests are
//! duplicated here: reads, and transactions, which have a token. Unless a duplicated transaction succeeds it is
//! indeterminate, since its copy may still commit. The copy of any other write is a further operation: the worker asks
//! [`Mishaps::doubles`], and sends it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use tokio::sync::watch;

use super::request::RequestKind;

/// The prefix of the message of an injected error.
pub(crate) const MADE: &str = "growler's fault: ";

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mishap {
    /// It is applied, and the response is lost.
    AnswerLost,
    /// The client sees a broken connection, and the write arrives later.
    Late,
    /// A copy arrives as well, later.
    Twice,
    /// It is not sent, and the client sees an internal error.
    Error,
    /// It is not sent, and the client is throttled.
    Throttled,
}

impl Mishap {
    const ALL: [Self; 5] = [Self::AnswerLost, Self::Late, Self::Twice, Self::Error, Self::Throttled];

    /// Whether it may happen to a request of this kind.
    fn may_meet(self, kind: RequestKind) -> bool {
        match (self, kind) {
            (_, RequestKind::Control) => false,
            (Self::Late, _) => !kind.only_reads(),
            (Self::Twice, _) => kind != RequestKind::Write,
            _ => true,
        }
    }
}

/// Which requests get a fault.
#[derive(Debug, Clone)]
pub struct Rule {
    /// Those to the nodes with these indexes.
    pub nodes: Vec<usize>,
    /// The faults, in turn. One that does not apply to a request is skipped.
    pub mishaps: Vec<Mishap>,
    /// One request in so many gets a fault.
    pub every: u64,
    /// The delay of a late request or a copy.
    pub delay: Duration,
}

impl Rule {
    /// The fault of the `turn`th request.
    fn next(&self, turn: u64, node: usize, kind: RequestKind) -> Option<Mishap> {
        let every = self.every.max(1);
        if !self.nodes.contains(&node) || !turn.is_multiple_of(every) {
            return None;
        }
        let first = (turn / every % self.mishaps.len().max(1) as u64) as usize;
        self.mishaps[first..].iter().chain(&self.mishaps).copied().find(|mishap| mishap.may_meet(kind))
    }
}

/// The active request faults of a run, initially none, and counts of those injected.
#[derive(Debug, Default)]
pub struct Mishaps {
    rules: RwLock<Vec<Rule>>,
    requests: AtomicU64,
    /// Writes without a token, of which a copy could be sent.
    writes: AtomicU64,
    met: [AtomicU64; Mishap::ALL.len()],
    on_their_way: watch::Sender<usize>,
}

impl Mishaps {
    /// Replaces the rules. The first that matches a request decides.
    pub fn set(&self, rules: Vec<Rule>) {
        *self.rules.write() = rules;
    }

    /// Waits until no delayed request is in flight. Each ends within its delay plus the request timeout.
    pub async fn have_arrived(&self) {
        let _ = self.on_their_way.subscribe().wait_for(|count| *count == 0).await;
    }

    /// Requests so far to which this happened.
    #[must_use]
    pub fn met(&self, mishap: Mishap) -> u64 {
        self.met[mishap as usize].load(Ordering::Relaxed)
    }

    /// Whether a write without a token that this node has just answered is to arrive there once more.
    pub(crate) fn doubles(&self, node: usize) -> bool {
        let rules = self.rules.read();
        let doubling = |rule: &&Rule| rule.nodes.contains(&node) && rule.mishaps.contains(&Mishap::Twice);
        let Some(rule) = rules.iter().find(doubling) else { return false };
        let is_met = self.writes.fetch_add(1, Ordering::Relaxed).is_multiple_of(rule.every.max(1));
        self.met[Mishap::Twice as usize].fetch_add(is_met.into(), Ordering::Relaxed);
        is_met
    }

    /// What happens to the next request to this node, and how late it is.
    pub(crate) fn next(&self, node: usize, kind: RequestKind) -> Option<(Mishap, Duration)> {
        let rules = self.rules.read();
        if rules.is_empty() {
            return None;
        }
        let turn = self.requests.fetch_add(1, Ordering::Relaxed);
        let (mishap, delay) =
            rules.iter().find_map(|rule| Some((rule.next(turn, node, kind)?, rule.delay)))?;
        self.met[mishap as usize].fetch_add(1, Ordering::Relaxed);
        Some((mishap, delay))
    }

    /// A delayed request is in flight until [`Mishaps::arrives`].
    pub(crate) fn departs(&self) {
        self.on_their_way.send_modify(|count| *count += 1);
    }

    pub(crate) fn arrives(&self) {
        self.on_their_way.send_modify(|count| *count -= 1);
    }
}
