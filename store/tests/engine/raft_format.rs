//! Pins the bytes of the openraft types that are in stored logs, positions and snapshots.
//!
//! openraft promises no stable encoding. If an upgrade fails these tests, stored data would no longer open: store types of
//! our own that keep these bytes. All numbers in a sample differ, so that reordered fields show.

use std::collections::BTreeSet;
use std::fmt::Debug;

use growler_store::leader::protocol::command::Command;
use growler_store::leader::protocol::types::{Entry, LogId, NodeId, SnapshotMeta, StoredMembership, Vote};
use openraft::impls::leader_id_adv::LeaderId;
use openraft::{EmptyNode, EntryPayload, Membership};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The term, the leader, and the index as a varint.
const LOG_ID: &[u8] = &[7, 9, 0xac, 0x02];
/// Two sets of voters, and then all nodes. Each list begins with its length.
const MEMBERSHIP: &[u8] = &[2, 2, 11, 12, 1, 13, 4, 11, 12, 13, 14];

fn log_id() -> LogId {
    LogId::new(LeaderId { term: 7, node_id: 9 }, 300)
}

/// A joint configuration with a learner.
fn membership() -> Membership<NodeId, EmptyNode> {
    Membership::new_with_defaults(vec![BTreeSet::from([11, 12]), BTreeSet::from([13])], [14])
}

#[track_caller]
fn assert_stored_as<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T, parts: &[&[u8]]) {
    let bytes = parts.concat();
    assert_eq!(postcard::to_stdvec(value).as_ref(), Ok(&bytes));
    assert_eq!(postcard::from_bytes::<T>(&bytes).as_ref(), Ok(value));
}

#[test]
fn log_ids_and_votes_keep_their_bytes() {
    assert_stored_as(&log_id(), &[LOG_ID]);
    assert_stored_as(&Vote::new(7, 9), &[&[7, 9, 0]]);
    assert_stored_as(&Vote::new_committed(7, 9), &[&[7, 9, 1]]);
}

#[test]
fn each_kind_of_entry_keeps_its_bytes() {
    let entry = |payload| Entry { log_id: log_id(), payload };
    assert_stored_as(&entry(EntryPayload::Blank), &[LOG_ID, &[0]]);
    assert_stored_as(&entry(EntryPayload::Normal(Command::DropTable { table: 5 })), &[LOG_ID, &[1, 2, 5]]);
    assert_stored_as(&entry(EntryPayload::Membership(membership())), &[LOG_ID, &[2], MEMBERSHIP]);
}

#[test]
fn memberships_and_snapshot_metadata_keep_their_bytes() {
    let stored = StoredMembership::new(Some(log_id()), membership());
    assert_stored_as(&stored, &[&[1], LOG_ID, MEMBERSHIP]);

    let meta = SnapshotMeta { last_log_id: None, last_membership: stored };
    // It ends with an empty id, which openraft keeps from its earlier layout.
    assert_stored_as(&meta, &[&[0, 1], LOG_ID, MEMBERSHIP, &[0]]);
}
