//! The scenarios of clusters with disks: crashes at disk calls, and corruption.
//!
//! A crash does not wait for a rare call. Its scenario arms it, and repeats the activity during which a node made that call.

use std::time::Duration;

use growler_plan::site::{CrashPoint, Moment, Site};
use growler_plan::{CRASH_POINT, WAIT_MS};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use serde_json::json;

use super::activity::Activity;
use super::catalogue::{KILL, PAUSE, POWER_LOSS};
use super::crash_sites::CrashSites;
use super::settings::ScenarioSettings;
use super::step::Role::{All, Follower, FormerLeader, Lagging, Leader, Minority};
use super::step::Until::{Failover, Read, Serving, Writes};
use super::step::{Nodes, Role, Scenario, Step};
use crate::draw::pick;
use crate::fault::disk::power_loss::{OR_KILL, TEAR};
use crate::fault::process::crash_point::SPARED_SITES;
use crate::fault::registry::kinds;
use crate::stage::minority;

pub(super) const CORRUPT: &str = kinds::CORRUPT.name;

/// How long a crash waits for a site that recurs.
pub(super) const SITE_WAIT: Duration = Duration::from_secs(3);

/// A periodic call is due if it is expected within this time.
const DUE: Duration = Duration::from_millis(1_500);

/// No crash waits for a call that is expected later than this.
const PERIODIC_WAIT_MAX: Duration = Duration::from_secs(15);

/// The time in which nodes that have just returned must elect a leader, in failovers. They may have to reconnect first.
const SLOW_ELECTION: u32 = 3;

/// A scenario that is drawn anew for each run of it.
#[derive(Debug)]
pub struct DrawnScenario {
    /// Its name.
    pub name: &'static str,
    /// A description for users.
    pub about: &'static str,
    /// Whether it needs growler's disks.
    pub needs_disks: bool,
    /// It needs one of these kinds of fault.
    pub(super) kinds: &'static [&'static str],
}

impl DrawnScenario {
    /// Whether it needs nodes that say what they lead.
    #[must_use]
    pub fn needs_leads(&self) -> bool {
        self.name == CORRUPTION.name
    }

    /// Whether these kinds of fault allow it.
    #[must_use]
    pub fn applies_to(&self, kinds: &[String]) -> bool {
        kinds.iter().any(|kind| self.kinds.contains(&kind.as_str()))
    }
}

const CRASH: DrawnScenario = DrawnScenario {
    name: "crash-at-disk-call",
    about: "crashes one node, or as many as allowed, just before or after a disk call of the load or of a maintenance command",
    needs_disks: true,
    kinds: &[KILL, POWER_LOSS],
};

const TORN_WRITE: DrawnScenario = DrawnScenario {
    name: "torn-write",
    about: "cuts the power within a write of the load that crosses a sector, and keeps only its first sectors",
    needs_disks: true,
    kinds: &[POWER_LOSS],
};

const DOUBLE_CRASH: DrawnScenario = DrawnScenario {
    name: "crash-in-recovery",
    about: "restarts a node, and crashes it at a disk call of its start",
    needs_disks: true,
    kinds: CRASH.kinds,
};

const CRASH_IN_CATCH_UP: DrawnScenario = DrawnScenario {
    name: "crash-in-catch-up",
    about: "keeps a follower out, often through an election, crashes it as it catches up, and takes the old leader away",
    needs_disks: true,
    kinds: CRASH.kinds,
};

const CRASH_IN_ELECTION: DrawnScenario = DrawnScenario {
    name: "crash-in-election",
    about: "takes the leader away, and crashes another node at a disk call of the election",
    needs_disks: true,
    kinds: CRASH.kinds,
};

pub(super) const CORRUPTION: DrawnScenario = DrawnScenario {
    name: "corrupted-node-leads",
    about: "corrupts a node, often after a graceful stop, gives the others time to catch up, and starts an election; needs `leads`",
    needs_disks: true,
    kinds: &[CORRUPT],
};

/// All of them.
pub const DISK_SCENARIOS: &[DrawnScenario] =
    &[CRASH, TORN_WRITE, DOUBLE_CRASH, CRASH_IN_CATCH_UP, CRASH_IN_ELECTION, CORRUPTION];

/// The kind of a crash at a disk call. Many sites get only one crash, and a power loss shows more.
pub(super) fn crash_kind(settings: &ScenarioSettings) -> Option<&'static str> {
    [POWER_LOSS, KILL].into_iter().find(|kind| settings.has_kind(kind))
}

/// Draws crashes at disk calls.
pub(super) struct Crashes<'a> {
    pub(super) settings: &'a ScenarioSettings,
    pub(super) sites: &'a CrashSites,
    pub(super) nodes: usize,
    /// The time of a failover.
    pub(super) failover: Duration,
    pub(super) expects_failover: bool,
    pub(super) has_leader: bool,
    /// How long a crash waits for a site that recurs.
    pub(super) wait: Duration,
    pub(super) now: Duration,
}

impl Crashes<'_> {
    /// Whether a scenario can repeat this activity, and a node is then expected to use the site.
    pub(super) fn can_provoke(&self, site: &Site, activity: Activity) -> bool {
        let has_outage = self.outage().is_some() && self.nodes >= 2;
        let is_repeatable = match activity {
            Activity::Service => self.time_to_use(site) <= PERIODIC_WAIT_MAX,
            Activity::Maintenance | Activity::Start => true,
            Activity::CatchUp => has_outage,
            Activity::Election => {
                has_outage && self.has_leader && self.expects_failover && self.settings.allows_all_out()
            }
            Activity::LongCatchUp | Activity::FirstStart => false,
        };
        is_repeatable && self.sites.is_expected(site, activity)
    }

    /// Whether a crash would hardly have to wait for this call of the load.
    pub(super) fn is_due(&self, site: &Site) -> bool {
        self.time_to_use(site) <= DUE
    }

    fn time_to_use(&self, site: &Site) -> Duration {
        self.sites.next_use(site, self.now).map_or(Duration::MAX, |(time, _)| time)
    }

    /// The scenario that tears a write of the load. Only some of them cross a sector, so it waits longer.
    pub(super) fn tear(&self, site: &Site, rng: &mut ChaCha8Rng) -> Option<Scenario> {
        let point = CrashPoint { moment: Moment::Within, ..site.point(0) };
        let crash = Crashes { wait: 2 * self.wait, ..*self }.step(&point, Activity::Service, rng)?;
        Some(Scenario::new(TORN_WRITE.name, vec![crash]))
    }

    /// The scenario of a crash at this site during this activity, after so many `tries` of which some were `reached`.
    pub(super) fn at(
        &self,
        (site, activity): (&Site, Activity),
        [tries, reached]: [u32; 2],
        rng: &mut ChaCha8Rng,
    ) -> Option<Scenario> {
        let point = point(site, activity, reached);
        let mut crash = self.step(&point, activity, rng)?;
        crash.detail[SPARED_SITES] = json!(self.sites.spared());

        let (scenario, steps) = match activity {
            Activity::Start => (DOUBLE_CRASH, self.in_start(crash, rng)?),
            Activity::CatchUp => (CRASH_IN_CATCH_UP, self.in_catch_up(crash, tries.is_multiple_of(2))?),
            Activity::Election => (CRASH_IN_ELECTION, self.in_election(crash)?),
            Activity::Maintenance => (CRASH, vec![Step::default().maintaining(true), crash]),
            _ => {
                // The periodic call that is due may be another node's.
                let is_rare = self.sites.next_use(site, self.now).is_some_and(|(_, period)| period > DUE);
                let role = self.role(rng).filter(|role| *role == All || !is_rare);
                (CRASH, vec![Step { nodes: role.map(Nodes::Role), ..crash }])
            }
        };
        Some(Scenario::new(scenario.name, steps))
    }

    /// A crash of the first node that reaches this point during this activity.
    pub(super) fn step(&self, point: &CrashPoint, activity: Activity, rng: &mut ChaCha8Rng) -> Option<Step> {
        let kind = crash_kind(self.settings)?;
        let wait = match activity {
            Activity::Service => {
                let next = self.sites.next_use(&point.site(), self.now);
                self.wait.max(
                    next.map_or(Duration::ZERO, |(time, period)| time + period / 4).min(PERIODIC_WAIT_MAX),
                )
            }
            Activity::Maintenance => self.wait,
            // A node that returns may wait for its old connections to time out first.
            Activity::CatchUp | Activity::LongCatchUp => 2 * self.failover + self.wait,
            _ => self.failover + self.wait,
        };

        let mut detail = json!({ CRASH_POINT: point, WAIT_MS: wait.as_millis() as u64, "pick": pick(rng) });
        let must_tear = point.follows_unsynced_call() || point.moment == Moment::Within;
        if kind == POWER_LOSS && (must_tear || rng.random_bool(0.25)) {
            detail[TEAR] = json!(rng.random::<u32>());
        }
        if kind == POWER_LOSS && self.settings.has_kind(KILL) {
            detail[OR_KILL] = json!(true);
        }
        Some(Step { inject: Some(kind.to_owned()), detail, ..Step::default() })
    }

    fn in_start(&self, crash: Step, rng: &mut ChaCha8Rng) -> Option<Vec<Step>> {
        let kind = crash.inject.clone()?;
        let first = self.role(rng).unwrap_or(Leader);
        let again = if first == All { All } else { Lagging };
        let first = if first == Minority { Leader } else { first };
        Some(vec![Step::inject(&kind, first), Step::heal(&kind), crash.on(again)])
    }

    /// A node that recorded a new term before its entries would win the last election without them. For that, the third node
    /// must miss the term: it is out while the other two elect.
    fn in_catch_up(&self, crash: Step, with_election: bool) -> Option<Vec<Step>> {
        let outage = self.outage()?;
        let kind = crash.inject.clone()?;
        let can_elect =
            self.has_leader && self.expects_failover && self.settings.allows_all_out() && self.nodes >= 3;
        let with_election = with_election && can_elect && self.nodes == 3;

        let away = Step::inject(outage, Follower);
        let mut steps = match with_election {
            true => vec![away.until(Writes), Step::inject(outage, Follower).hold(self.failover)],
            false => vec![away.hold(self.failover)],
        };
        steps.extend([Step::heal(outage), crash.on(Lagging)]);
        if can_elect {
            steps.extend([Step::inject(outage, FormerLeader), Step::heal(&kind).on(Lagging)]);
            steps.extend(with_election.then(|| Step::heal(outage)));
            steps.extend([Step::wait(Failover).within(SLOW_ELECTION * self.failover), Step::wait(Read)]);
        }
        Some(steps)
    }

    fn in_election(&self, crash: Step) -> Option<Vec<Step>> {
        // A leader that goes on running might make the call first.
        let outage = if self.settings.has_kind(PAUSE) { PAUSE } else { self.outage()? };
        let restart =
            Step::heal(crash.inject.as_ref()?).until(Failover).within(SLOW_ELECTION * self.failover);
        Some(vec![Step::inject(outage, Leader), crash, restart, Step::wait(Read)])
    }

    /// A fault that keeps a node away and alive. A heal could not tell a kill from the crash.
    fn outage(&self) -> Option<&'static str> {
        self.settings.outage().filter(|kind| !CRASH.kinds.contains(kind))
    }

    /// None stands for the first node that reaches the point. Under a light load, that is mostly the leader.
    fn role(&self, rng: &mut ChaCha8Rng) -> Option<Role> {
        let allows_minority = (2..=self.settings.request.can.most_away).contains(&minority(self.nodes));
        match rng.random_range(0..6) {
            _ if self.nodes == 1 => None,
            // Replication would hide what a single node loses.
            0..2 if self.settings.allows_all_out() => Some(All),
            0..2 if allows_minority => Some(Minority),
            2 => Some(Follower),
            _ => None,
        }
    }
}

/// The point of a site's next crash during this activity, after so many. A catch-up or an election is slow to repeat, so its first
/// crash must leave a new state: it comes after the call.
fn point(site: &Site, activity: Activity, strikes: u32) -> CrashPoint {
    let point = site.point(strikes);
    match (activity, strikes) {
        (Activity::CatchUp | Activity::Election, 0) => CrashPoint { moment: Moment::After, ..point },
        (Activity::CatchUp | Activity::Election, 1) => CrashPoint { moment: Moment::Before, ..point },
        _ => point,
    }
}

/// Whether a fault can start an election, and something would show that a damaged node has caused an outage by leading.
pub(super) fn can_elect_corrupted(settings: &ScenarioSettings) -> bool {
    settings.has_kind(CORRUPT) && settings.outage().is_some() && settings.reports_leaders
}

/// A damaged node shows its files only when it leads. No node is made to lag, since the only intact copy of a write could
/// then be outvoted. Growler cannot see a node's log, so one that serves gets the time of a failover to catch up.
pub(super) fn corruption(
    mut corrupt: Step,
    settings: &ScenarioSettings,
    rng: &mut ChaCha8Rng,
) -> Option<Scenario> {
    corrupt.detail["graceful"] = json!(rng.random_bool(0.7));
    let steps = vec![
        corrupt,
        Step::heal(CORRUPT).until(Writes),
        Step::wait(Serving).hold(settings.failover),
        Step::inject(settings.outage()?, Leader).until(Failover),
        Step::wait(Read),
    ];
    Some(Scenario::new(CORRUPTION.name, steps))
}
