//! What growler does to the system under test: workloads, their generators, and the DynamoDB client.
//!
//! A [`workload::Workload`] is what the driver runs; [`create`] makes one by name. Workloads share the
//! pure parts in [`generator`], and send their requests through [`dynamodb`]. [`promises`] says what a system
//! is held to, and [`probe`] shows when it serves again. [`external`] has the workloads of clients in other languages.

mod append;
pub mod audit;
mod bank;
mod cart;
mod counter;
mod deprecated;
pub mod dynamodb;
mod expiry;
pub mod external;
mod features;
pub mod generator;
mod global_table;
mod indexes;
mod items;
mod mutex;
mod observer;
mod options;
mod pages;
mod pagination;
mod patience;
pub mod permissions;
pub mod probe;
pub mod promises;
mod register;
mod registry;
mod replaced;
mod replicas;
mod request_tokens;
mod restore;
mod set;
mod set_up;
mod shared_table;
mod stream;
pub mod tables;
mod ttl;
pub mod workload;

pub use observer::Observer;
pub use register::neighbours;
pub use registry::{UnknownWorkload, create, create_with, workloads};
pub use shared_table::SharedTable;
