//! The bundled store: a real replicated store that speaks DynamoDB's protocol, made to be tested.
//!
//! ```text
//! client ─► api (requests, validation, errors) ─► Backend ─► leader (partitions, routing, reads)
//!             └ partiql, expression, item                     │            └ peer (links between nodes)
//!                                                             └ engine (write-ahead log, tables)
//!                                      everything below stands on world (clock, disk, network, tasks)
//! ```
//!
//! [`node`] runs one process of it, and [`member`] is what each style is to a node. [`bugs`] is the catalogue of
//! planted bugs: off by default, each at the place where the real bug would be.
//!
//! The store knows nothing of the harness, and shares no code with the client that tests it. Its core takes
//! its world as parameters and never asks the host for time, randomness, files or connections by itself.

// A request's future nests the router's within openraft's.
#![recursion_limit = "256"]

pub mod admin;
pub mod api;
pub mod bugs;
mod cells;
pub mod deployment;
mod deprecated;
pub mod engine;
pub mod expression;
pub mod item;
pub mod leader;
pub mod member;
pub mod migration;
pub mod mutation;
pub mod node;
pub mod partiql;
pub mod peer;
pub mod quorum;
pub mod record;
pub mod world;
