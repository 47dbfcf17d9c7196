//! Scenarios: sequences of faults that name nodes by role, and whose steps end on observations.
//!
//! ```text
//! observations ──► Scheduler ──► commands
//!                    ├─ Goals: what the run should reach, what it has reached, and which scenario is next
//!                    ├─ Leadership: whether the cluster has one leader, and which node is taken for it
//!                    └─ Execution: the steps of one scenario (roles, conditions, deadlines)
//! ```
//!
//! Nothing here has a clock, a task or I/O: the commands are a function of the seed, the observations and their times.
//! `run::scenarios` connects the scheduler to a cluster.

mod activity;
pub mod catalogue;
pub mod combination;
mod composition;
mod condition;
pub mod crash_sites;
pub mod disk_scenarios;
mod execution;
mod failover_time;
mod goals;
pub mod lag;
pub mod messages;
pub mod omission;
mod rhythm;
mod roles;
pub mod scheduler;
pub mod settings;
pub mod states;
pub mod step;
pub mod stored_plan;
#[cfg(test)]
mod tests;
pub mod topology;
mod view;
