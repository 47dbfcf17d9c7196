//! The sites of the nodes' disks: during which activities each is used, and how often a crash has struck there.
//!
//! A site's path has `*` for numbers and random parts, and a rename has its new name. Up to 512 sites are learned as the
//! nodes run.
//!
//! A *site* is a kind of call (`create`, `write`, `sync`, `rename`, `unlink` or `truncate`) and its path below
//! `{{ data }}`. Writes through `mmap` have no site.
//!
//! To follow a crash at a disk call, read this module (which site), `process/crash_point.rs` (the wait), `disk/shared.rs`
//! and `cluster/trap.rs` (the hold), `stage/crashes.rs` (the kill).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_plan::CrashAim;
use growler_plan::site::{DiskCall, Site};
use serde::{Deserialize, Serialize};

use super::activity::Activity;

/// With fewer uses in calm times, those may only be the late calls of an election or a catch-up.
const STEADY_USES: u32 = 10;

/// The most crashes that interrupt one catch-up.
const CATCH_UP_CRASHES_MAX: usize = 6;

/// What a run did at one site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SiteTally {
    /// The site.
    #[serde(flatten)]
    pub site: Site,
    /// Whether a node used it after the load had begun.
    pub under_load: bool,
    /// Whether a node was seen to use it before that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub before_load: bool,
    /// How many crashes struck there.
    pub strikes: u32,
    /// How often it was expected, and a crash came by the clock instead.
    pub not_reached: u32,
}

#[derive(Debug, Default)]
struct Record {
    under_load: bool,
    before_load: bool,
    last_use: Duration,
    /// The activities during which it is expected. A crash that waits for it in vain removes one, until its next such use.
    activities: BTreeSet<Activity>,
    /// How often it was seen while no node returned, and none was elected.
    calm_uses: u32,
    strikes: u32,
    misses: u32,
    misses_in_a_row: usize,
}

impl Record {
    /// Whether a crash has struck there, or a scenario without a long lag is expected to provoke the call.
    fn is_covered(&self) -> bool {
        self.strikes > 0 || self.activities.iter().any(|activity| *activity < Activity::LongCatchUp)
    }
}

#[derive(Debug, Default)]
pub(super) struct CrashSites {
    records: BTreeMap<Site, Record>,
    /// The sites that a node used after a long lag, from the first new one on, in order. With each, whether it was new then.
    /// A site that was seen before is still new if crashes have only waited for it in vain.
    long_catch_up: Vec<(Site, bool)>,
}

impl CrashSites {
    /// Returns whether this is the site's first use under load.
    pub(super) fn note_use(&mut self, site: &Site, activity: Activity, at: Duration) -> bool {
        let record = self.records.entry(site.clone()).or_default();
        let is_first_use = !record.under_load;
        let is_new = !record.is_covered();
        record.last_use = at;
        record.under_load |= activity != Activity::FirstStart;
        record.before_load |= activity == Activity::FirstStart;

        record.activities.insert(activity);
        record.calm_uses = record.calm_uses.saturating_add(activity.is_calm().into());

        let is_next_step = is_new || !self.long_catch_up.is_empty();
        if activity == Activity::LongCatchUp
            && is_next_step
            && self.long_catch_up.iter().all(|(known, _)| known != site)
        {
            self.long_catch_up.push((site.clone(), is_new));
        }
        is_first_use && record.under_load
    }

    /// Counts a crash that was injected now. Its scenario has repeated the activity `provocation`, if any.
    pub(super) fn note_crash(&mut self, crash: &CrashAim, provocation: Option<Activity>, now: Duration) {
        let aimed_at = crash.point.site();
        let record = self.records.entry(aimed_at.clone()).or_default();
        if crash.reached_by.is_some() {
            record.strikes += 1;
            record.misses_in_a_row = 0;
            return;
        }
        record.misses += 1;
        record.misses_in_a_row += 1;

        // One event uses many sites. If it has not happened, each of them would cost another wait in vain.
        let Some(activity) = provocation else { return };
        let wait_began = now.saturating_sub(crash.wait.unwrap_or(now));
        for (site, record) in &mut self.records {
            if *site == aimed_at || record.last_use < wait_began {
                record.activities.remove(&activity);
            }
        }
    }

    /// The activities during which this site is expected, in the order of preference.
    pub(super) fn activities(&self, site: &Site) -> Vec<Activity> {
        let Some(record) = self.records.get(site) else { return Vec::new() };
        let mut activities = Vec::from_iter(record.activities.iter().copied());
        if record.calm_uses < STEADY_USES {
            activities.sort_by_key(|activity| activity.is_calm());
        }
        activities
    }

    /// How many crashes have waited for this site in vain since its last strike.
    pub(super) fn misses_in_a_row(&self, site: &Site) -> usize {
        self.records.get(site).map_or(0, |record| record.misses_in_a_row)
    }

    pub(super) fn strikes(&self, site: &Site) -> u32 {
        self.records.get(site).map_or(0, |record| record.strikes)
    }

    /// The sites that a crash must not take in passing: they have had one, or will get one in their turn. That leaves those that
    /// are new, or too rare to wait for.
    pub(super) fn spared(&self) -> Vec<&Site> {
        self.records.iter().filter(|(_, record)| record.is_covered()).map(|(site, _)| site).collect()
    }

    /// Where to interrupt the catch-up after a long lag, in order. Empty if it used no new site.
    ///
    /// Known sites that follow a new one are among them, since a call may mean something else there. Of those, writes and syncs
    /// are too frequent to mark a step of the catch-up.
    pub(super) fn steps_of_long_catch_up(&self) -> Vec<&Site> {
        let marks_step = |site: &Site, is_new: bool| match site.call {
            DiskCall::Write => false,
            DiskCall::Sync => is_new,
            _ => is_new || !self.is_of_maintenance(site),
        };
        let steps = self.long_catch_up.iter().filter(|(site, is_new)| marks_step(site, *is_new));
        steps.map(|(site, _)| site).take(CATCH_UP_CRASHES_MAX).collect()
    }

    /// Whether only a maintenance command uses it, which may have run during a long catch-up.
    fn is_of_maintenance(&self, site: &Site) -> bool {
        let others = BTreeSet::from_iter(
            self.activities(site).into_iter().filter(|one| *one != Activity::LongCatchUp),
        );
        others == BTreeSet::from([Activity::Maintenance])
    }

    pub(super) fn tallies(&self) -> Vec<SiteTally> {
        let mut tallies = Vec::new();
        for (site, &Record { under_load, before_load, strikes, misses, .. }) in &self.records {
            tallies.push(SiteTally {
                site: site.clone(),
                under_load,
                before_load,
                strikes,
                not_reached: misses,
            });
        }
        tallies
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Etcd sends a snapshot after a short lag too, if its leader has just restarted.
    #[test]
    fn a_site_that_was_seen_before_the_long_lag_needs_it_only_if_nothing_else_reaches_it() {
        let site = Site::new(DiskCall::Rename, "snapshot");
        let second = Duration::from_secs(1);
        for (has_struck, needs_lag) in [(None, false), (Some(true), false), (Some(false), true)] {
            let mut sites = CrashSites::default();
            sites.note_use(&site, Activity::Election, second);
            if let Some(has_struck) = has_struck {
                let crash = CrashAim {
                    point: site.point(0),
                    reached_by: has_struck.then(|| "n1".to_owned()),
                    wait: Some(second),
                };
                sites.note_crash(&crash, Some(Activity::Election), 10 * second);
            }

            assert!(!sites.note_use(&site, Activity::LongCatchUp, 60 * second));
            assert_eq!(sites.steps_of_long_catch_up() == [&site], needs_lag, "{has_struck:?}");
        }
    }
}
