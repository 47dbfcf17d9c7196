//! The scenarios of clusters with disks: crashes at disk calls, and corruption.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use serde_json::json;

use super::catalogue::{KILL, PARTITION, PAUSE, POWER_LOSS};
use super::crash_sites::{Activity, CrashSites};
use super::settings::{Leaders, ScenarioSettings};
use super::step::{Nodes, Role, Scenario, Step, Until};
use crate::draw::pick;
use crate::fault::disk::power_loss::{OR_KILL, TEAR};
use crate::fault::process::crash_point::{CRASH_POINT, SPARED_SITES, WAIT_MS};
use crate::fault::registry::kinds;
use crate::stage::minority;

pub(super) const CORRUPT: &str = kinds::CORRUPT.name;

/// How long a crash waits for a site that recurs.
pub(super) const SITE_WAIT: Duration = Duration::from_secs(3);

/// A scenario that is drawn anew for each run of it.
#[derive(Debug)]
pub struct DiskScenario {
    /// Its name.
    pub name: &'static str,
    /// A description for users.
    pub about: &'static str,
    /// It needs one of these kinds of fault.
    kinds: &'static [&'static str],
}

impl DiskScenario {
    /// Whether these kinds of fault allow it.
    #[must_use]
    pub fn applies_to(&self, kinds: &[String]) -> bool {
        kinds.iter().any(|kind| self.kinds.contains(&kind.as_str()))
    }
}

const CRASH: DiskScenario = DiskScenario {
    name: "crash-at-disk-call",
    about: "crashes one node, or as many as allowed, just before or after the least-tried disk call",
    kinds: &[KILL, POWER_LOSS],
};

const DOUBLE_CRASH: DiskScenario = DiskScenario {
    name: "crash-in-recovery",
    about: "does the same, and strikes again at a disk call of the recovery",
    kinds: CRASH.kinds,
};

const CORRUPTION: DiskScenario = DiskScenario {
    name: "corrupted-node-leads",
    about: "corrupts a node, often after a graceful stop, gives the others time to catch up, and starts an election; needs `leads`",
    kinds: &[CORRUPT],
};

/// All of them.
pub const DISK_SCENARIOS: &[DiskScenario] = &[CRASH, DOUBLE_CRASH, CORRUPTION];

pub(super) fn can_crash(settings: &ScenarioSettings) -> bool {
    CRASH.applies_to(&settings.request.kinds)
}

/// Draws crashes at the least-tried sites.
pub(super) struct Crashes<'a> {
    pub(super) settings: &'a ScenarioSettings,
    pub(super) sites: &'a CrashSites,
    /// Those of `kill` and `power-loss` that it may use.
    pub(super) kinds: &'a [String],
    /// How long one waits for its site.
    pub(super) wait: Duration,
}

impl Crashes<'_> {
    /// None without such a kind, or if no site is known to recur in service.
    pub(super) fn single(&self, rng: &mut ChaCha8Rng) -> Option<Scenario> {
        let role = self.role(rng);
        let step = Step { nodes: role.map(Nodes::Role), ..self.step(Activity::Service, rng)? };
        Some(Scenario::new(CRASH.name, vec![step]))
    }

    /// None without such a kind, or if no site is known to recur in a recovery.
    pub(super) fn double(&self, rng: &mut ChaCha8Rng) -> Option<Scenario> {
        let second = self.step(Activity::Recovery, rng)?;
        let role = self.role(rng);
        let first = match self.step(Activity::Service, rng) {
            Some(step) => Step { nodes: role.map(Nodes::Role), ..step },
            None => Step::inject(second.inject.as_ref()?, Role::Leader),
        };

        let heal = Step { heal: first.inject.clone(), ..Step::default() };
        let again = if first.nodes == Some(Nodes::Role(Role::All)) { Role::All } else { Role::Lagging };
        Some(Scenario::new(DOUBLE_CRASH.name, vec![first, heal, second.on(again)]))
    }

    /// None stands for the first node that reaches the point. Under a light load, that is mostly the leader.
    fn role(&self, rng: &mut ChaCha8Rng) -> Option<Role> {
        let request = &self.settings.request;
        let allows_minority = (2..=request.can.most_away).contains(&minority(request.nodes.len()));
        match rng.random_range(0..6) {
            _ if request.nodes.len() == 1 => None,
            // Replication would hide what a single node loses.
            0..2 if self.settings.allows_all_out() => Some(Role::All),
            0..2 if allows_minority => Some(Role::Minority),
            2 => Some(Role::Follower),
            _ => None,
        }
    }

    fn step(&self, activity: Activity, rng: &mut ChaCha8Rng) -> Option<Step> {
        let point = self.sites.least_tried(activity, rng)?;
        let allows = |kind: &str| self.kinds.iter().any(|allowed| allowed == kind);
        // Many sites get only one crash, and a power loss shows more.
        let kind = [POWER_LOSS, KILL].into_iter().find(|kind| allows(kind))?;

        let start = if activity == Activity::Recovery { self.settings.failover } else { Duration::ZERO };
        let mut detail = json!({
            CRASH_POINT: point,
            SPARED_SITES: self.sites.spared(),
            WAIT_MS: (start + self.wait).as_millis() as u64,
            "pick": pick(rng),
        });
        if kind == POWER_LOSS && (point.follows_unsynced_call() || rng.random_bool(0.25)) {
            detail[TEAR] = json!(rng.random::<u32>());
        }
        if kind == POWER_LOSS && allows(KILL) {
            detail[OR_KILL] = json!(true);
        }
        Some(Step { inject: Some(kind.to_owned()), detail, ..Step::default() })
    }
}

/// A damaged node shows its files only when it leads. No node is made to lag, since the only intact copy of a write could
/// then be outvoted. Growler cannot see a node's log, so one that serves gets the time of a failover to catch up.
///
/// None if no fault can start an election, or if nothing would show that the damaged node has caused an outage by leading.
pub(super) fn corruption(
    mut corrupt: Step,
    settings: &ScenarioSettings,
    rng: &mut ChaCha8Rng,
) -> Option<Scenario> {
    let mut kinds = [PARTITION, PAUSE, KILL].into_iter().filter(|kind| settings.has_kind(kind));
    let outage = kinds.find(|kind| *kind != PARTITION || settings.request.can.peer_links)?;
    if settings.leaders != Leaders::Reported {
        return None;
    }

    corrupt.detail["graceful"] = json!(rng.random_bool(0.7));
    let steps = vec![
        corrupt,
        Step::heal(CORRUPT).until(Until::Writes),
        Step::wait(Until::Serving).hold(settings.failover),
        Step::inject(outage, Role::Leader).until(Until::Failover),
        Step::wait(Until::Read),
    ];
    Some(Scenario::new(CORRUPTION.name, steps))
}
