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

use growler_plan::site::{DiskCall, Site};
use growler_plan::{CrashAim, NodeName};
use serde::{Deserialize, Serialize};

use super::activity::Activity;
use super::rhythm::Rhythm;

/// The most crashes that interrupt one catch-up.
const CATCH_UP_CRASHES_MAX: usize = 8;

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
    rhythms: BTreeMap<NodeName, Rhythm>,
    /// Its uses under the load alone, by any node.
    in_service: Rhythm,
    strikes: u32,
    misses: u32,
}

impl Record {
    /// Whether a crash has struck there, or a scenario without a long lag is expected to provoke the call.
    fn is_covered(&self) -> bool {
        let mut provoking = self.activities.iter().filter(|activity| **activity < Activity::LongCatchUp);
        self.strikes > 0 || provoking.any(|activity| self.is_expected(*activity))
    }

    /// Under the load alone, only a call that recurs is expected. Any other may be a late one of an election or a catch-up.
    fn is_expected(&self, activity: Activity) -> bool {
        let recurs = || {
            self.in_service.period().is_some()
                && self.rhythms.values().any(|rhythm| rhythm.period().is_some())
        };
        self.activities.contains(&activity) && (activity != Activity::Service || recurs())
    }
}

#[derive(Debug, Default)]
pub(super) struct CrashSites {
    records: BTreeMap<Site, Record>,
    /// The sites that a node used after a long lag, in order. With each, whether it was new then.
    /// A site that was seen before is still new if crashes have only waited for it in vain.
    long_catch_up: Vec<(Site, bool)>,
}

impl CrashSites {
    pub(super) fn note_use(&mut self, site: &Site, node: &NodeName, activity: Activity, at: Duration) {
        let record = self.records.entry(site.clone()).or_default();
        let is_new = !record.is_covered();
        record.last_use = at;
        record.under_load |= activity != Activity::FirstStart;
        record.before_load |= activity == Activity::FirstStart;

        record.activities.insert(activity);
        if activity != Activity::FirstStart {
            record.rhythms.entry(node.clone()).or_default().note(at);
        }
        if activity == Activity::Service {
            record.in_service.note(at);
        }

        if activity == Activity::LongCatchUp && self.long_catch_up.iter().all(|(known, _)| known != site) {
            self.long_catch_up.push((site.clone(), is_new));
        }
    }

    /// Counts a crash that was injected now. Its scenario has repeated the activity `provocation`, if any.
    pub(super) fn note_crash(&mut self, crash: &CrashAim, provocation: Option<Activity>, now: Duration) {
        let aimed_at = crash.point.site();
        let record = self.records.entry(aimed_at.clone()).or_default();
        if crash.reached_by.is_some() {
            record.strikes += 1;
            return;
        }
        record.misses += 1;

        // One event uses many sites. If it has not happened, each of them would cost another wait in vain.
        let Some(activity) = provocation else { return };
        let wait_began = now.saturating_sub(crash.wait.unwrap_or(now));
        for (site, record) in &mut self.records {
            if *site == aimed_at || record.last_use < wait_began {
                record.activities.remove(&activity);
            }
        }
    }

    pub(super) fn is_expected(&self, site: &Site, activity: Activity) -> bool {
        self.records.get(site).is_some_and(|record| record.is_expected(activity))
    }

    /// Whether it was seen during another activity than this one, after the load had begun.
    pub(super) fn has_other_activity(&self, site: &Site, than: Activity) -> bool {
        let mut activities = self.records.get(site).into_iter().flat_map(|record| &record.activities);
        activities.any(|activity| ![than, Activity::FirstStart].contains(activity))
    }

    /// The time until some node is expected to use it under the load alone, and that node's period.
    pub(super) fn next_use(&self, site: &Site, now: Duration) -> Option<(Duration, Duration)> {
        let rhythms = self.records.get(site)?.rhythms.values();
        rhythms.filter_map(|rhythm| rhythm.time_to_next(now).zip(rhythm.period())).min()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    pub(super) fn strikes(&self, site: &Site) -> u32 {
        self.records.get(site).map_or(0, |record| record.strikes)
    }

    /// The sites that a crash must not take in passing: they have had one, or will get one in their turn. That leaves those that
    /// are new, or too rare to wait for.
    pub(super) fn spared(&self) -> Vec<&Site> {
        self.records.iter().filter(|(_, record)| record.is_covered()).map(|(site, _)| site).collect()
    }

    /// Where to interrupt the catch-up after a long lag, in order.
    ///
    /// Known sites are among them, since a call may mean something else there. Of those, writes and syncs are too frequent to
    /// mark a step. If there are too many steps, those before the first new site go first.
    pub(super) fn steps_of_long_catch_up(&self) -> Vec<&Site> {
        let marks_step = |site: &Site, is_new: bool| match site.call {
            DiskCall::Write => false,
            DiskCall::Sync => is_new,
            _ => is_new || !self.is_of_maintenance(site),
        };
        let steps =
            Vec::from_iter(self.long_catch_up.iter().filter(|(site, is_new)| marks_step(site, *is_new)));
        let first_new = steps.iter().position(|(_, is_new)| *is_new).unwrap_or(0);
        let first = first_new.min(steps.len().saturating_sub(CATCH_UP_CRASHES_MAX));
        steps[first..].iter().map(|(site, _)| site).take(CATCH_UP_CRASHES_MAX).collect()
    }

    /// Whether the catch-up after a long lag used a site that nothing else reaches.
    pub(super) fn has_new_step(&self) -> bool {
        self.long_catch_up.iter().any(|(_, is_new)| *is_new)
    }

    /// Whether only a maintenance command uses it, which may have run during a long catch-up.
    fn is_of_maintenance(&self, site: &Site) -> bool {
        let activities = self.records.get(site).into_iter().flat_map(|record| &record.activities);
        activities.filter(|one| **one != Activity::LongCatchUp).eq([&Activity::Maintenance])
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
    fn a_site_that_was_seen_before_the_long_lag_is_new_only_if_nothing_else_reaches_it() {
        let site = Site::new(DiskCall::Rename, "snapshot");
        let second = Duration::from_secs(1);
        for (has_struck, needs_lag) in [(None, false), (Some(true), false), (Some(false), true)] {
            let mut sites = CrashSites::default();
            sites.note_use(&site, &"n1".to_owned(), Activity::Election, second);
            if let Some(has_struck) = has_struck {
                let crash = CrashAim {
                    point: site.point(0),
                    reached_by: has_struck.then(|| "n1".to_owned()),
                    wait: Some(second),
                };
                sites.note_crash(&crash, Some(Activity::Election), 10 * second);
            }

            sites.note_use(&site, &"n1".to_owned(), Activity::LongCatchUp, 60 * second);
            assert_eq!(sites.steps_of_long_catch_up(), [&site]);
            assert_eq!(sites.has_new_step(), needs_lag, "{has_struck:?}");
        }
    }
}
