//! What the nodes' own traffic shows about each link that a partition cuts, on any kind of network.
//!
//! `evidence.links` in `plan.json` has a state for each pair of nodes:
//!
//! | state | meaning |
//! |---|---|
//! | `confirmed` | the cut stopped traffic between the two nodes |
//! | `unseen` | it stopped none: they were silent, like two followers, or took another route, such as a relay |
//! | `bypassed` | their agents saw a TCP connection between them from an address that was not cut |

use std::collections::{BTreeMap, BTreeSet};

use growler_plan::{CLIENTS, Grudge, NodeName, Plan};
use serde::{Deserialize, Serialize};

use crate::cluster::Network;
use crate::network::grudge::directions;
use crate::stage::Stage;

/// The two nodes of a link, in the order of their names.
pub type NodePair = [NodeName; 2];

/// As [`Network::counters`].
type Counters = BTreeMap<String, BTreeMap<String, u64>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum LinkState {
    /// The cut stopped the nodes' traffic.
    Confirmed,
    /// It stopped none: the nodes were silent, or took another route.
    Unseen,
    /// The nodes had a connection that the cut did not cover.
    Bypassed,
}

/// The evidence `links` of a partition: by the first node of each pair, and then the second.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct LinkStates(BTreeMap<NodeName, BTreeMap<NodeName, LinkState>>);

impl LinkStates {
    pub(crate) fn has(&self, state: LinkState) -> bool {
        !self.with(state).is_empty()
    }

    fn with(&self, state: LinkState) -> Vec<NodePair> {
        let mut pairs = Vec::new();
        for (first, links) in &self.0 {
            let matching = links.iter().filter(|(_, found)| **found == state);
            pairs.extend(matching.map(|(second, _)| [first.clone(), second.clone()]));
        }
        pairs
    }
}

/// The counters of a partition's links, at its start and at the latest poll.
#[derive(Debug, Default)]
pub(crate) struct CutLinks {
    grudge: Grudge,
    before: Counters,
    latest: Counters,
}

impl CutLinks {
    pub(crate) fn from_now(stage: &Stage, grudge: &Grudge) -> Self {
        Self { grudge: grudge.clone(), before: read(stage), latest: Counters::new() }
    }

    pub(crate) fn look(&mut self, stage: &Stage) {
        self.latest = read(stage);
    }

    pub(crate) fn states(&self) -> LinkStates {
        let mut states = LinkStates::default();
        for (from, to) in directions(&self.grudge).filter(|(from, to)| *from != CLIENTS && *to != CLIENTS) {
            states
                .0
                .entry(from.min(to).clone())
                .or_default()
                .insert(from.max(to).clone(), self.state(from, to));
        }
        states
    }

    /// At least the direction from `from` to `to` is cut.
    fn state(&self, from: &str, to: &str) -> LinkState {
        let both = [format!("{from}->{to}"), format!("{to}->{from}")];
        let is_mutual = self.grudge.get(from).is_some_and(|senders| senders.contains(to));
        let cut = if is_mutual { &both[..] } else { &both[..1] };

        // Nodes only try to connect if they were just restarted or cut off, or use a connection for each message.
        // On a link that nothing has ever crossed, that proves nothing.
        let was_connected = [
            "bytes_dropped",
            "bytes_delayed",
            "packets_forwarded",
            "packets_lost",
            "connections_reset",
            "connections_closed",
        ]
        .iter()
        .any(|name| sum(&self.before, &both, name) > 0);

        if self.has_grown(cut, "bypasses") {
            LinkState::Bypassed
        } else if self.has_grown(cut, "bytes_dropped")
            || (was_connected && self.has_grown(&both, "connects_held"))
        {
            LinkState::Confirmed
        } else {
            LinkState::Unseen
        }
    }

    fn has_grown(&self, directions: &[String], name: &str) -> bool {
        sum(&self.latest, directions, name) > sum(&self.before, directions, name)
    }
}

fn read(stage: &Stage) -> Counters {
    stage.cluster().network().map(Network::counters).unwrap_or_default()
}

fn sum(counters: &Counters, directions: &[String], name: &str) -> u64 {
    directions.iter().filter_map(|direction| counters.get(direction)?.get(name)).sum()
}

/// The links whose cuts may have had no effect.
#[derive(Debug, Default)]
pub struct LinkDoubts {
    /// No partition has stopped the nodes' traffic on these.
    pub unseen: BTreeSet<NodePair>,
    /// The nodes stayed connected during a cut of these.
    pub bypassed: BTreeSet<NodePair>,
}

impl LinkDoubts {
    /// Those of an executed plan.
    #[must_use]
    pub fn of(plan: &Plan) -> Self {
        let mut doubts = Self::default();
        let mut seen = BTreeSet::new();
        for states in
            plan.faults.iter().filter_map(|fault| LinkStates::deserialize(&fault.evidence["links"]).ok())
        {
            doubts.unseen.extend(states.with(LinkState::Unseen));
            doubts.bypassed.extend(states.with(LinkState::Bypassed));
            seen.extend(states.with(LinkState::Confirmed));
        }

        doubts.unseen.retain(|pair| !seen.contains(pair) && !doubts.bypassed.contains(pair));
        doubts
    }
}

#[cfg(test)]
mod tests {
    use super::LinkState::{Bypassed, Confirmed, Unseen};
    use super::*;

    fn counters(events: &str) -> Counters {
        let mut all = Counters::new();
        for (direction, name) in events.split(' ').filter_map(|event| event.split_once(':')) {
            *all.entry(direction.to_owned()).or_default().entry(name.to_owned()).or_default() += 1;
        }
        all
    }

    #[test]
    fn only_its_own_traffic_confirms_a_link() {
        for (before, during, expected) in [
            ("", "a->b:bytes_dropped", Confirmed),
            ("", "c->b:bytes_dropped clients->b:bytes_dropped", Unseen),
            ("", "b->a:bytes_dropped", Unseen),
            ("a->b:bytes_dropped", "", Unseen),
            ("b->a:packets_forwarded", "", Unseen),
            ("a->b:connections_reset", "b->a:connects_held", Confirmed),
            ("a->b:connections_closed", "a->b:connects_held", Confirmed),
            ("c->b:connections_reset", "a->b:connects_held", Unseen),
            ("", "a->b:bytes_dropped a->b:bypasses", Bypassed),
        ] {
            let grudge = [("b".to_owned(), ["a", "c", CLIENTS].map(str::to_owned).into())].into();
            let links = CutLinks {
                grudge,
                before: counters(before),
                latest: counters(&format!("{before} {during}")),
            };
            assert_eq!(links.states().0["a"]["b"], expected, "{before}, then {during}");
        }
    }
}
