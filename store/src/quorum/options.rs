//! The settings of the quorum mode, and a request's overrides of them.
//!
//! The node defines their names, defaults and limits, and validates them.

use std::time::Duration;

use crate::api::backend::{Ask, BackendError, Consistency};

/// Validated settings of the quorum mode: `1 <= r <= n`, `1 <= w <= n`, and `n` is at most the number of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// How many nodes have each key.
    pub n: u32,
    /// How many of them a read waits for by default.
    pub r: u32,
    /// How many nodes must have a write before it is acknowledged.
    pub w: u32,
    /// What happens when an owner of a key cannot be reached.
    pub quorum: Quorum,
    /// What becomes of concurrent writes.
    pub resolve: Resolve,
    /// Whether a stand-in keeps a hint and hands the write over later.
    pub hints: bool,
    /// Whether a read repairs the stale replicas that it finds.
    pub read_repair: bool,
    /// Whether replicas compare themselves in the background.
    pub anti_entropy: bool,
    /// How many equal parts the ring has.
    pub partitions: u32,
    /// How long a hint is kept for a node that does not come back.
    pub hint_expiry: Duration,
    /// How long a coordinator waits for the others.
    pub request_timeout: Duration,
    /// How often a node compares its rows with another's.
    pub anti_entropy_every: Duration,
    /// The failure detector's gossip interval.
    pub gossip_every: Duration,
    /// How long a node that does not answer is suspected before it counts as down.
    pub suspect_for: Duration,
    /// How often a node looks for tombstones that nobody needs any more.
    pub tombstones_every: Duration,
    /// How long a node may be down before other nodes take over its replicas.
    pub replace_after: Duration,
}

impl Options {
    /// A request's R and W. Fails if one is not between 1 and N.
    pub(crate) fn quorum(&self, ask: &Ask) -> Result<(usize, usize), BackendError> {
        let (n, r, w) = (self.n, ask.r.unwrap_or(self.r), ask.w.unwrap_or(self.w));
        for (name, value) in [("r", r), ("w", w)] {
            if value < 1 || value > n {
                let what = format!(
                    "The header x-growler-quorum cannot be `{name}={value}`: there are n={n} copies of each item"
                );
                return Err(BackendError::Validation(what));
            }
        }
        Ok((r as usize, w as usize))
    }

    /// How many nodes a strong read asks: so many that one of them has every acknowledged write.
    pub(crate) fn strong(&self) -> usize {
        self.r.max((self.n + 1).saturating_sub(self.w)) as usize
    }

    /// How many nodes a read waits for.
    pub(crate) fn readers(&self, consistency: Consistency, ask: &Ask) -> Result<usize, BackendError> {
        let (r, _) = self.quorum(ask)?;
        Ok(if consistency == Consistency::Strong { r.max(self.strong()) } else { r })
    }

    /// How long a coordinator waits for an owner before it also uses a stand-in.
    pub(crate) fn impatience(&self) -> Duration {
        self.request_timeout / 3
    }

    /// The longest time until every connected node sees a stopped one as down: a round of probes (one node every two gossip
    /// intervals), the suspicion time, and five intervals to spread the result.
    #[must_use]
    pub(crate) fn detection_bound(&self, nodes: usize) -> Duration {
        let nodes = u32::try_from(nodes).unwrap_or(u32::MAX);
        self.suspect_for + self.gossip_every.saturating_mul(2).saturating_mul(nodes) + self.gossip_every * 5
    }
}

/// What becomes of concurrent writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolve {
    /// All are kept as siblings until a client reconciles them.
    Siblings,
    /// The one with the greatest timestamp stays.
    Lww,
}

/// What a coordinator does when an owner of a key cannot be reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quorum {
    /// The next node on the ring is its fallback.
    Sloppy,
    /// Only owners count.
    Strict,
}
