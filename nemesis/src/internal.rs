//! What growler's other crates need beyond the public API. It may change in any release.

pub use crate::agent::companion_log::ProcessEnd;
pub use crate::agent::exit_log::{ExitKind, RemoteExit};
pub use crate::agent::plans::{fit_to_agents, split_links};
pub use crate::agent::protocol::{
    Cgroup, ConnectError, Effect, Facility, Filter, LogStatus, Loss, NodeSpec, PeerRule, Sockets, Status,
};
pub use crate::agent::remote_node::{EarlyEnd, RemoteNode};
pub use crate::agent::session::AgentConfig;
pub use crate::agent::traffic::{OwnTraffic, TrafficReport};
#[cfg(target_os = "linux")]
pub use crate::agent::{server::serve_agent, watchdog::watch_agent};
pub use crate::cluster::file_patterns::FilePatterns;
pub use crate::cluster::lease::{LeaseExpiry, NodeLeases};
pub use crate::cluster::site::{DiskCall, Site, mask_paths_with};
pub use crate::cluster::trap::{CrashPoints, SiteUse, Trap};
pub use crate::cluster::undone::Undone;
pub use crate::fault::disk::power_loss::discarded_anything;
pub use crate::fault::facts::{CrashAim, FaultFacts};
pub use crate::fault::kind::TrialSite;
pub use crate::fault::membership::Change;
pub use crate::fault::network::cut_links::{LinkDoubts, NodePair};
pub use crate::fault::process::crash_point::CRASH_POINT;
pub use crate::fault::properties::{Property, with_implied};
pub use crate::fault::registry::detail_fields;
pub use crate::network::proxy::upstream::{Upstream, bind_proxies};
pub use crate::platform::descendants;
pub use crate::platform::mark::Mark;
pub use crate::platform::proc_stat::ProcStat;
pub use crate::platform::server_watch::{EndCause, ServerEnd, ServerWatch, find_server};
#[cfg(target_os = "macos")]
pub use crate::platform::stand_ins::{serve_agent, watch_agent};
pub use crate::process::kept_log::{keep_logs_in, kept_log};
pub use crate::process::listeners::expect_listeners;
pub use crate::process::own_exits::{latest_own_exit, own_exit_until, undisturbed_pid};
pub use crate::process::slot::OwnExit;
pub use crate::process::start_sparing_restarts;
pub use crate::run::log_trigger::check_log_trigger;
pub use crate::run::scenarios::{ScenarioHost, run_scenarios};
pub use crate::scenario::catalogue::replicas::REPLICA_SCENARIOS;
pub use crate::scenario::catalogue::{BuiltInScenario, DISK_ERROR_SCENARIOS, SCENARIOS, built_in_scenarios};
pub use crate::scenario::crash_sites::SiteTally;
pub use crate::scenario::disk_scenarios::{DISK_SCENARIOS, DrawnScenario};
pub use crate::scenario::goals::record::{GoalKind, GoalRecord};
pub use crate::scenario::lag::LAG_SCENARIOS;
pub use crate::scenario::messages::{
    LoadMix, LoadState, Observation, ScenarioProgress, Served, WitnessOrder,
};
pub use crate::scenario::omission::{Obstacle, Omission};
pub use crate::scenario::scheduler::ScenarioReport;
pub use crate::scenario::settings::ScenarioSettings;
pub use crate::scenario::step::{Nodes, Role, SCENARIO, Scenario, ScenarioOutcome, Step, Until};
pub use crate::scenario::stored_plan::StoredPlan;
pub use crate::scenario::topology::{Topology, may_have_one_leader};
