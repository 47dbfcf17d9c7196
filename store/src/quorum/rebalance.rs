//! Membership changes: storing and gossiping the roster, and moving rows to their new replicas.
//!
//! A new node takes an equal share of the replicas from the most loaded nodes; nothing else moves. Each key's replicas are
//! in different zones where there are enough. While a partition moves, requests need a quorum of both its old and its new
//! owners. A move waits for every member, so it pauses during a network partition and while a node is down.
//!
//! - A node that is removed hands over its rows and hints, then disappears from the map. At least `n` nodes must remain.
//! - A node that starts with an empty directory replaces the earlier node of its name, and is refilled. Without `--join`, a
//!   founder that reaches no peer keeps its place, and serves reads before anti-entropy has refilled it.
//! - A majority removes a node that is down for `replace-after`, or for 10 s while leaving, if `n` nodes remain and each of
//!   its partitions has another replica that is up. Nodes that are still joining do not outvote the others. Of two equal
//!   halves, only the one with the first name in sort order may remove the other. So the first of two nodes is replaced by
//!   adding a node and running `growler store remove`.
//! - If such a node returns, it hands over its rows and hints. It needs an empty directory to become a member again. No
//!   tombstones are collected while it may return. `growler store remove` ends that, and its data is rejected from then on.
//!
//! Removal during a network partition has two risks. A node that is removed for good while it is cut off never hands over
//! its rows, so writes that only such nodes acknowledged are lost. And if the majority is removed by name from the
//! minority's side, both sides continue as separate clusters.

pub(crate) mod reconciler;
pub(crate) mod topology;
pub(crate) mod transfer;
