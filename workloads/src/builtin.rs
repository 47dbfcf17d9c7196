//! The built-in workloads, one module for each workload or family of workloads.
//!
//! To follow a generated request, read `api/sweep.rs` or `api/random.rs`, `generator/schedule.rs`, `generator/job.rs`,
//! `api/wire.rs`, `cases/ledger.rs`, `api/database.rs`.
//!
//! To follow a failing case, read `cases/record.rs`, `cases/grouping.rs`, `api/shrinker.rs`, `model/api/cases.rs`.

pub mod api;
mod append;
pub(crate) mod bank;
mod cart;
mod counter;
mod global_table;
mod indexes;
mod items;
mod leased_mutex;
mod log;
mod mutex;
mod pagination;
mod queue;
pub(crate) mod register;
mod restore;
mod set;
mod stream;
mod ttl;
mod unique_ids;

use crate::descriptor::Descriptor;

/// Every workload with a binding to DynamoDB, in the order in which they are listed.
pub(crate) const WORKLOADS: &[&Descriptor] = &[
    &register::REGISTER,
    &register::CAS_REGISTER,
    &items::UPSERT,
    &counter::COUNTER,
    &items::ITEM,
    &pagination::SCAN_PAGES,
    &items::BATCHES,
    &indexes::INDEX,
    &set::SET,
    &cart::CART,
    &register::SESSION,
    &register::LWW,
    &bank::BANK,
    &append::LIST_APPEND,
    &append::RING,
    &items::RW_REGISTER,
    &items::LONG_FORK,
    &items::CANCEL,
    &mutex::MUTEX,
    &ttl::TTL,
    &stream::STREAM,
    &register::neighbours::NOISY_NEIGHBOUR,
    &global_table::GLOBAL_TABLE,
    &register::strong::GLOBAL_TABLE_STRONG,
    &restore::RESTORE,
    &api::API,
    &api::API_CONCURRENT,
];

/// The workloads that only an external client can serve.
pub(crate) const EXTERNAL_ONLY: &[&Descriptor] =
    &[&leased_mutex::MUTEX, &queue::QUEUE, &queue::UNORDERED_QUEUE, &log::LOG, &unique_ids::UNIQUE_IDS];
