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
pub(crate) mod catalogue;
mod composition;
mod condition;
pub(crate) mod crash_sites;
pub(crate) mod disk_scenarios;
mod execution;
mod failover_time;
pub(crate) mod goals;
pub(crate) mod lag;
pub(crate) mod messages;
pub(crate) mod omission;
mod roles;
pub(crate) mod scheduler;
pub(crate) mod settings;
pub(crate) mod step;
pub(crate) mod stored_plan;
#[cfg(test)]
mod tests;
pub(crate) mod topology;
mod view;
