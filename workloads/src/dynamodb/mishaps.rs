//! Requests that go wrong on their way, where a test of faults wants that: what gateways, load balancers and broken connections do between
//! a client and its node, done in the client, so that it works with any endpoint, signatures and TLS included.
//!
//! Whatever happens here, the history stays true: what may have been carried out, or may still be, is never told as *fail*. So a copy is
//! sent here only of what may arrive twice by DynamoDB's own word (a read, and a transaction, which has a token), and an answer that does
//! not say that such a transaction took place says nothing, since its copy may still do it. The copy of a write without a token is an
//! operation more: whoever writes the history asks for it with [`Mishaps::doubles`], and sends it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use tokio::sync::watch;

use super::request::RequestKind;

/// What the message of an error begins with that growler has made itself.
pub const MADE: &str = "growler's fault: ";

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mishap {
    /// It is carried out, and the answer is lost.
    AnswerLost,
    /// A write whose client has been told that the connection broke arrives nonetheless, later.
    Late,
    /// A copy arrives as well, later.
    Twice,
    /// It never arrives, and the client hears of an internal error.
    Error,
    /// It never arrives, and the client hears that there is too much to do.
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

/// Which requests something happens to.
#[derive(Debug, Clone)]
pub struct Rule {
    /// Those to the nodes with these indexes.
    pub nodes: Vec<usize>,
    /// What happens, in turn; what may not happen to a request is passed over.
    pub mishaps: Vec<Mishap>,
    /// To one in so many.
    pub every: u64,
    /// How much later something arrives that is late.
    pub delay: Duration,
}

impl Rule {
    /// What it does to a request, which is the one with this number.
    fn next(&self, turn: u64, node: usize, kind: RequestKind) -> Option<Mishap> {
        let every = self.every.max(1);
        if !self.nodes.contains(&node) || !turn.is_multiple_of(every) {
            return None;
        }
        let first = (turn / every % self.mishaps.len().max(1) as u64) as usize;
        self.mishaps[first..].iter().chain(&self.mishaps).copied().find(|mishap| mishap.may_meet(kind))
    }
}

/// What goes wrong now with the requests of a run, and what did. At first nothing does.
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
    /// From now on requests go wrong like this. The first rule that means a request decides.
    pub fn set(&self, rules: Vec<Rule>) {
        *self.rules.write() = rules;
    }

    /// Waits until nothing is on its way any more that was late: each arrives, or is given up, within its delay and the deadline of a call.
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

    /// Something is on its way until [`Mishaps::arrives`].
    pub(crate) fn departs(&self) {
        self.on_their_way.send_modify(|count| *count += 1);
    }

    /// See [`Mishaps::departs`].
    pub(crate) fn arrives(&self) {
        self.on_their_way.send_modify(|count| *count -= 1);
    }
}
