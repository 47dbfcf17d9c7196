//! Scenarios: sequences of faults that name nodes by role, and whose steps end on observations.
//!
//! ```text
//! observations ──► Scheduler ──► commands
//!                    ├─ Agenda: which scenario is next (catalogue, crashes at disk calls, compositions, or a plan file)
//!                    └─ Execution: the steps of one scenario (roles, conditions, deadlines)
//! ```
//!
//! Nothing here has a clock, a task or I/O: the commands are a function of the seed, the observations and their times.
//! `run::scenarios` connects the scheduler to a cluster.
//!
//! # In a plan file
//!
//! Faults that are left after the last step are healed. A step has these fields:
//!
//! - `inject`: a kind of fault, with its optional `detail`. Without one, `clock` goes back by 30 s, and a `partition` cuts
//!   `nodes` off from the others, and `all` from each other.
//! - `heal`: a kind: heals the oldest such fault, or the oldest on `nodes`.
//! - `nodes`: a role, or a list of names.
//! - `until`, `deadline`: the condition to wait for, and the longest wait.
//! - `hold`: how long to wait after that.
//!
//! The roles are:
//!
//! - `leader`, `former-leader`: the one that leads now, and the one that led when the scenario began.
//! - `follower`, `followers`: one or all of those that neither lead nor are *out*: dead, paused or isolated.
//! - `lagging`: the first `leader` or `follower` that the scenario hit, or the node of its first crash point, or else any
//!   follower.
//! - `minority`: the largest minority of those that are neither out nor `lagging`; it has the leader only if another node
//!   is out.
//! - `all`: every node.
//!
//! The conditions are:
//!
//! | `until` | holds when |
//! |---|---|
//! | `failover` | a node that is not out leads, and a new write is acknowledged |
//! | `first-commit` | writes resume, even before `leads` shows it. Isolated nodes get many writes meanwhile |
//! | `writes` | the nodes that are not out have acknowledged three new writes |
//! | `many-writes` | they have acknowledged 1,000, or as many as fit before the deadline, by default 5 s at most |
//! | `serving` | the step's nodes, or else all that are not out, serve requests |
//! | `read` | the recent witness keys have been read |
//!
//! To strike a site, give a `kill` or a `power-loss` a `crash_point`. Its `moment` is `before` or `after`, and its `path`
//! is a file below `{{ data }}`, or one from `sites` in the `plan.json` of a default run. After `wait_ms` it strikes by the
//! clock.
//!
//! ```json
//! {"inject": "power-loss",
//!  "detail": {"crash_point": {"moment": "before", "call": "sync", "path": "wal/*.log"}, "wait_ms": 5000}}
//! ```

mod agenda;
pub(crate) mod catalogue;
mod composition;
mod condition;
pub(crate) mod crash_sites;
pub(crate) mod disk_scenarios;
mod execution;
mod failover_time;
mod leader_search;
pub(crate) mod messages;
pub(crate) mod omission;
mod roles;
pub(crate) mod scheduler;
pub(crate) mod settings;
pub(crate) mod step;
pub(crate) mod stored_plan;
#[cfg(test)]
mod tests;
mod view;
