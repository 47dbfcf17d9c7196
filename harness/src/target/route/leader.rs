//! Finds and follows the leader of a cluster with `leader-only`.
//!
//! The leader is the node that most recently began to acknowledge probe writes. Nothing else is reliable: a deposed leader
//! may still claim to lead and even accept writes, a follower may serve some of the load's operations, and errors are not
//! interpreted.
//!
//! Each follower gets a probe write every 200 ms, and the leader one a second. These use their own keys, and are not in the
//! history. Clients with sessions also read at the leader, until the final reads. A watch reports only the leader's outages
//! as they happen, and probes the followers at the end of each window.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::{join_all, select_all};
use growler_clock::timeout;
use growler_workloads::dynamodb::Client;
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::spec::LeaderOnly;

/// The pause between two probes of a node. It bounds how late clients learn of a new leader.
const PROBE_INTERVAL: Duration = Duration::from_millis(200);

/// The longer pause for an undisputed leader, whose probes succeed and so leave data behind.
const LEADER_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Leader {
    pub(crate) only: LeaderOnly,
    pub(crate) nodes: Vec<String>,
    /// How long a set-up waits for a leader.
    pub(crate) patience: Duration,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The current leader. While no node acknowledges writes, it is the last one that did.
    current: usize,
    /// The nodes whose last probe succeeded, in the order in which they began to.
    writable: Vec<usize>,
    clients: Vec<Weak<Client>>,
}

impl Leader {
    pub(crate) fn new(only: LeaderOnly, nodes: Vec<String>, patience: Duration) -> Self {
        Self { only, nodes, patience, state: Mutex::default() }
    }

    pub(crate) fn current(&self) -> usize {
        self.state.lock().current
    }

    pub(crate) fn is_known(&self) -> bool {
        !self.state.lock().writable.is_empty()
    }

    /// Makes this client avoid all nodes but the leader, now and after each change of leader. It is for the clients of set-up,
    /// tear-down and probes.
    pub(crate) fn steer(&self, client: &Arc<Client>) {
        let mut state = self.state.lock();
        state.clients.retain(|client| client.strong_count() > 0);
        state.clients.push(Arc::downgrade(client));
        client.avoid(&self.all_but(state.current));
    }

    fn all_but(&self, node: usize) -> Vec<usize> {
        (0..self.nodes.len()).filter(|other| *other != node).collect()
    }

    /// Records whether the node at index `node` acknowledged a probe write, updates the leader, and points the clients registered
    /// with `steer` at it.
    pub(crate) fn note(&self, node: usize, is_acknowledged: bool) {
        let mut state = self.state.lock();
        if !is_acknowledged {
            state.writable.retain(|other| *other != node);
        } else if !state.writable.contains(&node) {
            state.writable.push(node);
        }

        state.current = state.writable.last().copied().unwrap_or(state.current);
        for client in state.clients.iter().filter_map(Weak::upgrade) {
            client.avoid(&self.all_but(state.current));
        }
    }

    /// Probes the nodes at the indexes `members` with `write` until one acknowledges it, and records the outcomes, which updates
    /// the leader. Fails after `within`, with each node's last error.
    pub(crate) async fn find<F: Future<Output = Result<(), String>>>(
        &self,
        members: &[usize],
        within: Duration,
        write: impl Fn(usize) -> F,
    ) -> Result<(), String> {
        let errors = &Mutex::new(BTreeMap::new());
        let write = &write;
        let searches = members.iter().map(|&node| {
            Box::pin(async move {
                while let Err(error) = write(node).await {
                    self.note(node, false);
                    errors.lock().insert(node, error);
                    sleep(PROBE_INTERVAL).await;
                }
                self.note(node, true);
            })
        });

        match timeout(within, select_all(searches)).await {
            Ok(_) => Ok(()),
            Err(_) => Err(self.describe_search(members, &errors.lock())),
        }
    }

    pub(crate) fn describe_search(&self, members: &[usize], errors: &BTreeMap<usize, String>) -> String {
        let mut clauses = Vec::new();
        for node in members {
            clauses.push(format!(
                "{}: {}",
                self.nodes[*node],
                errors.get(node).map_or("no response", String::as_str)
            ));
        }
        format!("found no leader ({})", clauses.join("; "))
    }

    /// Keeps the leader up to date by probing every node, until the future is dropped. `write` sends a probe write to the node at
    /// the given index, and returns whether it was acknowledged.
    pub(crate) async fn follow<F: Future<Output = bool>>(&self, write: impl Fn(usize) -> F) -> Infallible {
        join_all((0..self.nodes.len()).map(|node| self.keep_probing(node, &write))).await[0]
    }

    async fn keep_probing<F: Future<Output = bool>>(
        &self,
        node: usize,
        write: &impl Fn(usize) -> F,
    ) -> Infallible {
        loop {
            self.note(node, write(node).await);

            let is_undisputed = self.state.lock().writable == [node];
            sleep(if is_undisputed { LEADER_INTERVAL } else { PROBE_INTERVAL }).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leader() -> Leader {
        Leader::new(LeaderOnly::Requests, ["a", "b", "c"].map(str::to_owned).into(), Duration::ZERO)
    }

    #[test]
    fn the_leader_is_the_node_that_last_began_to_acknowledge_writes() {
        let cases = [
            ("elected", "-0 +1 -2", 1),
            ("no successor yet", "+1 -1 -0 -2", 1),
            ("the old one hangs", "+1 +2", 2),
            ("the old one still accepts writes", "+1 +2 +1", 2),
            ("a late acknowledgement", "+1 -1 +2 +1 -1", 2),
            ("elected again", "+1 +2 -1 +1", 1),
        ];

        for (case, probes, expected) in cases {
            let leader = leader();
            for probe in probes.split(' ') {
                leader.note(probe[1..].parse().unwrap(), probe.starts_with('+'));
            }
            assert_eq!(leader.current(), expected, "{case}");
        }
    }

    #[tokio::test]
    async fn a_search_passes_a_silent_node_and_quotes_the_others() {
        async fn write(node: usize) -> Result<(), String> {
            match node {
                0 => std::future::pending().await,
                1 => Err("read-only".to_owned()),
                _ => Ok(()),
            }
        }

        let leader = leader();
        let error = leader.find(&[0, 1], Duration::ZERO, write).await.unwrap_err();
        assert_eq!(error, "found no leader (a: no response; b: read-only)");

        leader.find(&[0, 1, 2], Duration::from_secs(60), write).await.unwrap();
        assert_eq!(leader.current(), 2);
    }
}
