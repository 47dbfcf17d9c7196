//! Workloads: the operations that growler sends to a system under test, and the checks of their histories.
//!
//! ```
//! use std::time::Duration;
//!
//! use growler_workloads::external::ExternalWorkload;
//! use growler_workloads::tables::Tables;
//! use growler_workloads::workload::{Context, Mode, Next, Popularity, Shape};
//!
//! let shape = Shape {
//!     keys: 4,
//!     popularity: Popularity::Uniform,
//!     ops_per_key: 100,
//!     concurrency: 1,
//!     seed: 7,
//!     tables: Tables::own("example-"),
//!     mode: Mode::Strong,
//!     terms: Default::default(),
//!     convergence: Duration::ZERO,
//!     distrusts_images: false,
//!     clocks_jump: false,
//! };
//! let counter = ExternalWorkload::new("counter", &shape).unwrap();
//! let next = counter.generator().next(&Context { time: Duration::ZERO, client: 0, nodes: 1 });
//! assert!(matches!(next, Next::Op(op) if op.f == "add" || op.f == "read"));
//! assert!(!counter.checks("linearizable").is_empty());
//! ```
//!
//! A [`workload::Generator`] chooses operations, from the parts in [`generator`], and a [`workload::Executor`] sends them.
//! [`create`] binds a built-in workload to the [`dynamodb`] client, and [`external`] to a client of any other protocol.

#[doc(hidden)]
pub mod audit;
mod builtin;
mod case_plan;
mod compat;
mod descriptor;
mod deviation;
pub mod dynamodb;
pub mod external;
pub mod generator;
mod observer;
mod operations;
mod pages;
#[doc(hidden)]
pub mod permissions;
#[doc(hidden)]
pub mod probe;
#[doc(hidden)]
pub mod promises;
mod race_source;
mod registry;
mod relay;
mod set_up;
mod shared_table;
pub mod tables;
pub mod workload;

pub use registry::{UnknownWorkload, create, create_with, workloads};
#[doc(hidden)]
pub use {builtin::register::neighbours, observer::Observer, shared_table::SharedTable};

/// What growler's other crates need. It may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::builtin::WORKLOADS;
    pub use crate::builtin::api::{
        LOCAL_SESSIONS, REMOTE_SESSIONS, case_requests, is_case, is_hazard, sweep_ids, sweep_operations,
        with_cases,
    };
    pub use crate::case_plan::{CasePlan, Extent};
    pub use crate::descriptor::cost::{Contribution, Cost, Footprint, Load, Spending, spending};
    pub use crate::descriptor::{Descriptor, TableKind, Unrecorded};
    pub use crate::deviation::{
        Applied, CallRecord, DeviationProxy, Effect, Exchange, Fields, Filter, Hit, Journal, Kind, Matcher,
        Names, Outline, Policy, Precedent, ProxyOptions, RollOver, Rule, Shape, Survey, Target, Values, load,
        responses,
    };
    pub use crate::dynamodb::auth::profile::configured_endpoints;
    pub use crate::dynamodb::fault_proxy::{FaultProxy, Upstream};
    pub use crate::dynamodb::transport::aws_host::is_aws_host;
    pub use crate::external::optional::{DELETE, generator_for_client};
    pub use crate::generator::stale_finals::StaleFinals;
    pub use crate::generator::written_once::keys_written_once;
    pub use crate::probe::single_node::create_canary_at;
    pub use crate::race_source::RaceSource;
    pub use crate::registry::{DynamoDbWorkload, descriptor, table_kind, table_kind_of};
    pub use crate::set_up::error::PrepareError;
    pub use crate::workload::shape::with_races;
}
