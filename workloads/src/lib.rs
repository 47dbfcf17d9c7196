//! Workloads: the operations that growler sends to a system under test, and the checks of their histories.
//!
//! ```
//! use std::time::Duration;
//!
//! use growler_workloads::external::ExternalWorkload;
//! use growler_workloads::workload::{Context, Next, Shape};
//!
//! let shape = Shape { seed: 7, ..Shape::default() };
//! let counter = ExternalWorkload::new("counter", &shape).unwrap();
//! let next = counter.generator(&[]).next(&Context { time: Duration::ZERO, client: 0, nodes: 1 });
//! assert!(matches!(next, Next::Op(op) if op.f == "add" || op.f == "read"));
//! assert!(!counter.checks("linearizable").is_empty());
//! ```
//!
//! A [`workload::Generator`] chooses operations, from the parts in [`generator`], and a [`workload::Executor`] sends them.
//! [`create`] binds a built-in workload to the [`dynamodb`] client, and [`external`] to a client of any other protocol.

pub mod audit;
pub mod builtin;
pub mod case_plan;
pub mod descriptor;
pub mod deviation;
pub mod dynamodb;
pub mod external;
pub mod generator;
mod observer;
mod operations;
mod pages;
pub mod permissions;
pub mod probe;
pub mod promises;
pub mod race_source;
mod registry;
mod relay;
pub mod set_up;
mod shared_table;
pub mod tables;
pub mod workload;

pub use builtin::register::neighbours;
pub use observer::Observer;
pub use registry::{GUARANTEES, UnknownWorkload, create, find, workloads};
pub use shared_table::SharedTable;
