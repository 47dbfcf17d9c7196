//! The scenarios that let a follower fall so far behind that it needs a snapshot.

use std::time::Duration;

use growler_plan::site::{CrashPoint, Moment};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;

use super::activity::Activity;
use super::catalogue::{KILL, PARTITION, PAUSE, POWER_LOSS, make_lagging_lead};
use super::disk_scenarios::{Crashes, DrawnScenario};
use super::omission::Obstacle;
use super::settings::ScenarioSettings;
use super::step::Role::{Follower, Lagging, Leader};
use super::step::Until::{LongLag, Serving, Writes};
use super::step::{Scenario, Step};

pub(super) const LONG_LAG: DrawnScenario = DrawnScenario {
    name: "long-lag",
    about: "keeps a follower out for 12,000 writes, sometimes through an election, lets it catch up, and makes it lead",
    needs_disks: false,
    kinds: &[PARTITION, PAUSE, KILL, POWER_LOSS],
};

pub(super) const CRASHES_AFTER_LONG_LAG: DrawnScenario = DrawnScenario {
    name: "crashes-after-long-lag",
    about: "repeats the lag, and crashes the follower at each step of its catch-up",
    needs_disks: true,
    kinds: &[KILL, POWER_LOSS],
};

/// The time for the scenario that is under way when a lag becomes due, and for the catch-up.
const LAG_MARGIN: Duration = Duration::from_secs(15);

const QUICK_LAG: Duration = Duration::from_secs(45);

/// Both of them.
pub const LAG_SCENARIOS: &[DrawnScenario] = &[LONG_LAG, CRASHES_AFTER_LONG_LAG];

impl ScenarioSettings {
    /// A long lag takes at most a third of the run's limit.
    pub(super) fn longest_lag(&self) -> Duration {
        self.limit() / 3
    }

    /// The time to keep for the first long lag, and perhaps for its repetition. A slow load would leave too little for the other
    /// goals, so only a quick lag is sure to be repeated.
    pub(super) fn time_of_lags(&self, is_repeated: bool) -> Duration {
        let repetition = self.longest_lag().min(QUICK_LAG) + LAG_MARGIN;
        self.longest_lag() + if is_repeated { repetition } else { Duration::ZERO }
    }

    /// Whether only the time of lags of this length is left. A short run needs that time for its other goals.
    pub(super) fn is_lag_due(&self, now: Duration, length: Duration) -> bool {
        self.is_long() && self.time_left(now) <= length + LAG_MARGIN
    }

    pub(super) fn time_left(&self, now: Duration) -> Duration {
        Duration::from_nanos(self.request.window[1]).saturating_sub(now)
    }

    /// Why the run has no long lag, if it has none.
    #[must_use]
    pub fn obstacle_to_long_lag(&self) -> Option<Obstacle> {
        if self.is_external {
            Some(Obstacle::External)
        } else if self.is_brief {
            Some(Obstacle::BriefRun)
        } else if self.request.nodes.len() < 2 {
            Some(Obstacle::Nodes(2))
        } else {
            self.outage().is_none().then_some(Obstacle::Kind(PARTITION))
        }
    }
}

pub(super) fn long_lag(crashes: &Crashes<'_>, rng: &mut ChaCha8Rng) -> Option<Scenario> {
    let outage = crashes.settings.outage()?;
    let can_elect = crashes.has_leader && crashes.expects_failover && crashes.nodes >= 3;

    let mut steps = fall_behind(crashes.settings, outage);
    if can_elect && crashes.settings.allows_all_out() && rng.random_bool(0.5) {
        let back = Step::heal(outage).on(Leader).until(Writes).within(crashes.settings.recovery);
        steps.extend([Step::inject(outage, Leader).hold(crashes.failover), back]);
    }
    steps.push(catch_up(Step::heal(outage), crashes));
    if can_elect && outage == PARTITION {
        steps.extend(make_lagging_lead(None));
    }
    Some(Scenario::new(LONG_LAG.name, steps))
}

/// Each crash comes before its call, and so before the catch-up is complete. The node then begins it again, and gets one call
/// further. So one lag serves all the sites.
pub(super) fn crashes_after_long_lag(crashes: &Crashes<'_>, rng: &mut ChaCha8Rng) -> Option<Scenario> {
    let outage = crashes.settings.outage()?;
    let mut steps = fall_behind(crashes.settings, outage);
    let mut heal = Step::heal(outage);

    for site in crashes.sites.steps_of_long_catch_up() {
        let point = CrashPoint { moment: Moment::Before, ..site.point(0) };
        let crash = crashes.step(&point, Activity::LongCatchUp, rng)?.on(Lagging);
        let restart = Step::heal(crash.inject.as_ref()?);
        steps.extend([std::mem::replace(&mut heal, restart), crash]);
    }
    steps.push(catch_up(heal, crashes));
    Some(Scenario::new(CRASHES_AFTER_LONG_LAG.name, steps))
}

/// A cluster that needs the follower for its writes ends the scenario at its first step. Maintenance may discard the log.
fn fall_behind(settings: &ScenarioSettings, outage: &str) -> Vec<Step> {
    // The step records its deadline, so that a replay of another length lags as long.
    let lag = Step::wait(LongLag).within(settings.longest_lag()).maintaining(settings.has_maintenance);
    vec![Step::inject(outage, Follower).until(Writes), lag]
}

/// A node may serve before it has caught up, so it gets the time of a failover too.
fn catch_up(heal: Step, crashes: &Crashes<'_>) -> Step {
    heal.until(Serving).within(crashes.settings.recovery).hold(crashes.failover)
}
