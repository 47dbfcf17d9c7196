//! Observes whether a cluster has one leader, and chooses the node that a scenario takes for it.
//!
//! Claims tell, if the nodes make any. Otherwise the first scenario tries each node: a guess was wrong if writes go on without
//! that node. Once a whole search has failed there is no other, and "leader" means each node in turn.

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use serde::{Deserialize, Serialize};

use super::roles::Roles;
use super::view::View;

/// Once a leader has been found, a scenario gets this many guesses for each node.
const GUESSES_PER_NODE: usize = 3;

/// A deposed leader may keep its claim through one rest, but hardly through this many.
const DISPUTES_WHEN_SHARED: u32 = 2;

/// What a run has observed of its cluster's leaders.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Topology {
    /// One node leads, or one for each partition that the nodes name.
    OneLeader,
    /// Several nodes claim to lead at once without a fault, as the leaders of shards do.
    SeveralLeaders,
    /// No node claims to lead, and writes went on without each node.
    NoSingleLeader,
}

/// Whether the cluster has one leader, or its topology is not known yet.
#[must_use]
pub fn may_have_one_leader(observed: Option<Topology>) -> bool {
    observed.is_none_or(|topology| topology == Topology::OneLeader)
}

/// What a scenario does about writes that go on without its leader, where no claim shows a successor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Guess {
    /// It ends, and runs again on another node.
    Retried,
    /// It goes on, but has not shown a failover.
    Last,
    /// It goes on, since several nodes lead.
    OneOfSeveral,
    /// It goes on, since no node leads. Only its first fault is held for the time of a failover.
    Leaderless,
}

/// What taking a scenario's leader out did to the writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Writes {
    Stopped,
    WentOn,
}

#[derive(Debug, Default)]
pub(super) struct Leadership {
    /// Whether several nodes claimed one partition before any fault. None before the first scenario.
    is_shared_from_start: Option<bool>,
    has_claims: bool,
    /// How many scenarios in a row began with such claims.
    disputes: u32,
    /// How often writes stopped without the node that was taken for the leader, and how many whole searches have failed.
    interruptions: u32,
    failed_searches: u32,
    /// The wrong guesses of the current search.
    wrong_guesses: usize,
    /// The index of the member that was last taken for the leader.
    turn: Option<usize>,
}

impl Leadership {
    /// None until claims or a search have shown it.
    pub(super) fn topology(&self) -> Option<Topology> {
        if self.is_shared_from_start == Some(true) || self.disputes >= DISPUTES_WHEN_SHARED {
            Some(Topology::SeveralLeaders)
        } else if self.has_claims || self.interruptions > self.failed_searches {
            Some(Topology::OneLeader)
        } else {
            (self.failed_searches > 0).then_some(Topology::NoSingleLeader)
        }
    }

    pub(super) fn lacks_single_leader(&self) -> bool {
        !may_have_one_leader(self.topology())
    }

    /// Whether the last scenario guessed wrongly, and should run again.
    pub(super) fn is_searching(&self) -> bool {
        self.wrong_guesses > 0
    }

    /// The roles of a scenario that begins now. Without time for a search, it gets no second guess.
    ///
    /// In a plan file's scenario (`is_scripted`), the leader is a node that claims to lead, if any does.
    pub(super) fn cast(
        &mut self,
        view: &View,
        has_time: bool,
        is_scripted: bool,
        rng: &mut ChaCha8Rng,
    ) -> (Roles, Guess) {
        let has_claims = !view.led_partitions().is_empty();
        let is_disputed = has_claims && !view.has_undisputed_leaders();
        self.is_shared_from_start.get_or_insert(is_disputed);
        self.has_claims |= has_claims;
        self.disputes = if is_disputed { self.disputes + 1 } else { 0 };

        let nodes = view.members.len();
        let turn = self.next_turn(nodes, rng);
        if self.lacks_single_leader() {
            let roles =
                if is_scripted { Roles::draw(view, turn, rng) } else { Roles::in_turn(view, turn, rng) };
            let is_shared = self.topology() == Some(Topology::SeveralLeaders);
            return (roles, if is_shared { Guess::OneOfSeveral } else { Guess::Leaderless });
        }

        let may_retry = !has_claims && has_time && !self.is_exhausted(nodes);
        (Roles::draw(view, turn, rng), if may_retry { Guess::Retried } else { Guess::Last })
    }

    /// Takes what a scenario has shown, in a cluster of so many nodes.
    pub(super) fn note(&mut self, guess: Guess, writes: Option<Writes>, nodes: usize) {
        match (writes, guess) {
            (Some(Writes::WentOn), Guess::Retried) => return self.wrong_guesses += 1,
            (Some(Writes::WentOn), Guess::Last) => {
                self.failed_searches += u32::from(self.is_exhausted(nodes));
            }
            (Some(Writes::Stopped), Guess::Retried | Guess::Last) => self.interruptions += 1,
            _ => (),
        }
        self.wrong_guesses = 0;
    }

    /// Whether the next guess is the last of its search.
    fn is_exhausted(&self, nodes: usize) -> bool {
        let is_first_search = self.topology().is_none();
        self.wrong_guesses >= if is_first_search { nodes } else { GUESSES_PER_NODE * nodes - 1 }
    }

    /// If each node was wrong in turn, the faults may have moved the leader: a node that returns often starts an election, and
    /// may win it. So the last one is tried again.
    fn next_turn(&mut self, nodes: usize, rng: &mut ChaCha8Rng) -> usize {
        let turn = match self.turn {
            None => 0,
            Some(last) if self.wrong_guesses < nodes => (last + 1) % nodes,
            Some(last) if self.wrong_guesses == nodes => last % nodes,
            Some(_) => rng.random_range(0..nodes),
        };
        *self.turn.insert(turn)
    }
}
