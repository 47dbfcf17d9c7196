//! Injects faults into a cluster on a schedule, collects evidence that each took effect, and heals them.
//!
//! ```
//! use growler_nemesis::planner::{Capabilities, PlanRequest};
//!
//! const SECOND: u64 = 1_000_000_000;
//! let request = PlanRequest {
//!     seed: 7,
//!     kinds: vec!["partition".into(), "kill".into()],
//!     nodes: vec!["n1".into(), "n2".into(), "n3".into()],
//!     window: [0, 60 * SECOND],
//!     min_window_ns: 2 * SECOND,
//!     cover: 0.4,
//!     can: Capabilities { roles: false, peer_links: true, most_away: 1 },
//!     custom: Vec::new(),
//!     zones: Vec::new(),
//! };
//! let plan = request.random_plan()?;
//! assert!(plan.faults.iter().any(|fault| fault.fault == "kill"));
//! assert_eq!(plan, request.random_plan()?);
//! # Ok::<(), growler_nemesis::planner::PlanError>(())
//! ```
//!
//! A [`Plan`](growler_plan::Plan) says which faults are active when. It comes from a seed or from a file. A
//! [`run::Nemesis`] executes it on a [`cluster::Cluster`] and heals every fault, also when it is stopped early. The crate knows the
//! system under test only as named nodes with links, processes, clocks and disks; [`network::proxy`] and [`process`] provide the
//! first two.
//!
//! ```text
//! plan ──► Nemesis ──► Fault ──► Stage ──► Cluster (Processes, Network, Clocks, Disks, Roles)
//!             │           └─► evidence
//!             └─► events, active faults, the plan with its outcomes
//! ```

pub mod agent;
pub mod clock;
pub mod cluster;
#[cfg(target_os = "linux")]
pub mod disk;
pub mod doctor;
mod draw;
pub mod fault;
#[cfg(target_os = "linux")]
pub mod namespace;
pub mod network;
pub mod planner;
pub mod platform;
pub mod process;
pub mod roster;
pub mod run;
pub mod scenario;
pub mod stage;

#[cfg(target_os = "macos")]
pub use platform::stand_ins::{disk, namespace};
