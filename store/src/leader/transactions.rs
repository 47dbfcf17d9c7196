//! The coordination of transactions across partitions: two-phase commit, reads and recovery.
//!
//! # Correctness
//!
//! Items are linearizable. The partition's log orders all changes to an item, and a strong read sees every entry committed
//! before it began. A transaction is acknowledged only after its last write is applied.
//!
//! Transactions are serializable, also with single-item operations. Between its last Prepare and its Decide, a transaction
//! locks all its items, including those it only checks; that is its serialization point. Conflicting transactions and single
//! writes fall before or after those locks. A read transaction serializes between its two rounds. Nothing waits for a lock,
//! so there are no deadlocks. If the coordinator fails, its locks outlast the timeout only while the home has no majority.
//!
//! They are not strictly serializable. Between Decide and Settle, consecutive single reads can see the home's new value and
//! then a guest's old one. DynamoDB allows this too.
//!
//! DynamoDB orders transactions by timestamps (Idziorek et al., USENIX ATC 2023), which lets it accept some writes to
//! prepared items but needs a rule for future timestamps. Locks make this store independent of clocks, and clients must
//! handle conflicts anyway.
//!
//! `store/tests/transactions_model.rs` explores every interleaving of two transactions, two partitions and one crash.
//! `store/tests/clusters/leader_transactions.rs` kills the coordinator after each step.
//!
//! In the code, the *home* is the primary participant, a *guest* is a secondary one, and a *hold* is a lock.

pub(crate) mod coordinator;
pub(crate) mod reader;
pub(crate) mod resolution;
