//! What growler does to the system under test: workloads, their generators, and the DynamoDB client.
//!
//! A [`workload::Workload`] is what the driver runs; [`create`] makes one by name. Workloads share the
//! pure parts in [`generator`], and send their requests through [`dynamodb`]. [`promises`] says what a system
//! is held to, and [`probe`] shows when it serves again. [`external`] has the workloads of clients in other languages.

pub mod audit;
mod builtin;
mod deprecated;
pub mod dynamodb;
pub mod external;
pub mod generator;
mod observer;
mod operations;
mod options;
mod pages;
pub mod permissions;
pub mod probe;
pub mod promises;
mod registry;
mod set_up;
mod shared_table;
pub mod tables;
pub mod workload;

pub use builtin::register::neighbours;
pub use observer::Observer;
pub use registry::{UnknownWorkload, create, create_with, workloads};
pub use shared_table::SharedTable;
