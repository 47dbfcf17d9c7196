//! A replicated store that speaks DynamoDB's protocol, with planted bugs that growler must find.
//!
//! ```
//! use growler_store::node::{self, NodeConfig, Style};
//! use growler_store::peer::Secret;
//!
//! let directory = tempfile::tempdir()?;
//! let config = NodeConfig {
//!     name: "n1".into(),
//!     style: Style::Leader,
//!     data_dir: directory.path().into(),
//!     client_listen: "127.0.0.1:0".parse()?,
//!     peer_listen: "127.0.0.1:0".parse()?,
//!     peers: Default::default(),
//!     addresses: Default::default(),
//!     place: Default::default(),
//!     secret: Secret::random(),
//!     settings: Default::default(),
//!     clock_page: None,
//!     volatile_disk: false,
//!     bugs: vec!["stale-leader-read".into()],
//!     seed: 1,
//! };
//! // The node serves until this future is ready: here, at once.
//! let shutdown = async {};
//! tokio::runtime::Runtime::new()?.block_on(node::run(config, shutdown))?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! ```text
//! client ─► api (requests, validation, errors) ─► Backend ─► leader (partitions, routing, reads)
//!             └ partiql, expression, item                     │            └ peer (links between nodes)
//!                                                             └ engine (write-ahead log, tables)
//!                                      everything below stands on world (clock, disk, network, tasks)
//! ```
//!
//! [`node`] runs one node, and [`member`] is the interface of both replication modes. [`bugs`] lists the planted bugs, which are
//! off by default. [`api`] serves the protocol over any [`api::backend::Backend`].
//!
//! The store shares no code with the client that tests it. It takes time, randomness, files and connections only from its
//! [`world`], so a whole cluster can run in a simulation.

// A request's future nests the router's within openraft's.
#![recursion_limit = "256"]

pub mod admin;
pub mod api;
pub mod bugs;
pub mod cells;
mod compile_time;
pub mod engine;
pub mod expression;
mod hash;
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
