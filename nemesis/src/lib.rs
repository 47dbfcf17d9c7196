//! Injects faults into a cluster on a schedule, collects evidence that each took effect, and heals them.
//!
//! ```
//! use growler_nemesis::{Capabilities, Plan, PlanRequest};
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
//! let plan = Plan::random(&request)?;
//! assert!(plan.faults.iter().any(|fault| fault.fault == "kill"));
//! assert_eq!(plan, Plan::random(&request)?);
//! # Ok::<(), growler_nemesis::PlanError>(())
//! ```
//!
//! A [`Plan`] says which faults are active when. It comes from a seed or from a file. A [`Nemesis`] executes it on a
//! [`cluster::Cluster`] and heals every fault, also when it is stopped early. The crate knows the system under test only as
//! named nodes with links, processes, clocks and disks; [`ProxyNetwork`] and [`LocalProcesses`] provide the first two.
//!
//! ```text
//! plan ──► Nemesis ──► Fault ──► Stage ──► Cluster (Processes, Network, Clocks, Disks, Roles)
//!             │           └─► evidence
//!             └─► events, active faults, the plan with its outcomes
//! ```

pub mod agent;
pub mod clock;
pub mod cluster;
mod compat;
#[cfg(target_os = "linux")]
pub mod disk;
pub mod doctor;
mod draw;
pub mod fault;
#[cfg(target_os = "linux")]
pub mod namespace;
pub mod network;
pub mod plan;
pub mod planner;
pub mod platform;
pub mod process;
mod roster;
pub mod run;
pub mod scenario;
pub mod stage;

pub use clock::{ClockPages, MAX_DRIFT_PPM, WallClockReport};
pub use fault::{DEFAULT_FAULTS, FaultKind, faults};
pub use network::{Link, ProxyNetwork};
pub use plan::{Outcome, Plan, PlannedFault, TOLD};
pub use planner::recipes::{Recipe, recipes};
pub use planner::{Capabilities, PlanError, PlanRequest};
#[cfg(target_os = "macos")]
pub use platform::stand_ins::{disk, namespace};
pub use process::{Exit, LocalProcesses, NodeCommand};
pub use roster::{Roster, Standing};
pub use run::{ActiveFault, NOT_REACHED, Nemesis, NemesisReport};
pub use stage::{Capability, FaultId};

#[allow(deprecated)]
pub use compat::FaultDescription;
