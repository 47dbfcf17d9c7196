//! The sites of the nodes' disks, and how often each has been tried.
//!
//! A crash aims at the least-tried site that recurs. It also strikes at any rare or new site that has had no crash, since
//! waiting for one of those would take too long.
//!
//! A site's path has `*` for numbers and random parts, and a rename has its new name. Up to 512 sites are learned as the
//! nodes run.
//!
//! A *site* is a kind of call (`create`, `write`, `sync`, `rename`, `unlink` or `truncate`) and its path below
//! `{{ data }}`. Writes through `mmap` have no site.
//!
//! To follow a crash at a disk call, read this module (which site), `process/crash_point.rs` (the wait), `disk/shared.rs`
//! and `cluster/trap.rs` (the hold), `stage/crashes.rs` (the kill).

use std::collections::BTreeMap;
use std::time::Duration;

use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::cluster::site::{CrashPoint, DiskCall, Site};
use crate::fault::process::crash_point::{WAIT_MS, crash_site, has_struck};

/// What the cluster was doing when it used a site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Activity {
    /// Before the load, when no fault can strike.
    FirstStart,
    Service,
    Recovery,
}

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
    /// Whether it is expected in service, and in a recovery. A whole wait without it ends that, until its next use.
    in_service: bool,
    in_recovery: bool,
    strikes: u32,
    misses: u32,
}

impl Record {
    fn tries(&self) -> u32 {
        self.strikes + self.misses
    }

    fn recurs_in(&self, activity: Activity) -> bool {
        if activity == Activity::Recovery { self.in_recovery } else { self.in_service }
    }
}

#[derive(Debug, Default)]
pub(super) struct CrashSites(BTreeMap<Site, Record>);

impl CrashSites {
    pub(super) fn note_use(&mut self, site: Site, activity: Activity, at: Duration) {
        let record = self.0.entry(site).or_default();
        record.last_use = at;
        record.under_load |= activity != Activity::FirstStart;
        record.before_load |= activity == Activity::FirstStart;
        record.in_service |= activity == Activity::Service;
        record.in_recovery |= activity == Activity::Recovery;
    }

    /// Counts an injected fault, if this detail has a crash point.
    pub(super) fn note_fault(&mut self, detail: &Value, activity: Activity, now: Duration) {
        let Some(aim) = crash_site(detail) else { return };
        let record = self.0.entry(aim.clone()).or_default();
        if has_struck(detail) {
            record.strikes += 1;
            return;
        }

        // A single event, such as an election, uses many sites. Each would cost another wait.
        let waited = Duration::from_millis(detail[WAIT_MS].as_u64().unwrap_or(u64::MAX));
        for (site, record) in &mut self.0 {
            let was_idle = record.last_use < now.saturating_sub(waited);
            record.misses += u32::from(*site == aim || (was_idle && record.recurs_in(activity)));
            record.in_service &= !was_idle;
            record.in_recovery &= !was_idle || activity != Activity::Recovery;
        }
    }

    /// The point for the next crash during this activity.
    pub(super) fn least_tried(&self, activity: Activity, rng: &mut ChaCha8Rng) -> Option<CrashPoint> {
        let mut sites = Vec::from_iter(self.0.iter().filter(|(_, record)| record.recurs_in(activity)));
        let first = sites.iter().map(|(site, record)| rank(site, record, activity)).min()?;
        sites.retain(|(site, record)| rank(site, record, activity) == first);

        let (site, record) = sites.choose(rng)?;
        Some(site.point(record.strikes))
    }

    /// The sites that a crash must not take in passing: they have had one, or will get one in their turn.
    pub(super) fn spared(&self) -> Vec<&Site> {
        let spared = self.0.iter().filter(|(_, record)| record.strikes > 0 || record.in_service);
        spared.map(|(site, _)| site).collect()
    }

    /// Whether only a crash during a recovery can reach the least-tried site.
    pub(super) fn is_recovery_due(&self) -> bool {
        let service = self.fewest_tries(Activity::Service).unwrap_or(u32::MAX);
        self.fewest_tries(Activity::Recovery).is_some_and(|recovery| recovery < service)
    }

    pub(super) fn has_untried(&self) -> bool {
        [Activity::Service, Activity::Recovery]
            .into_iter()
            .any(|activity| self.fewest_tries(activity) == Some(0))
    }

    fn fewest_tries(&self, activity: Activity) -> Option<u32> {
        self.0.values().filter(|record| record.recurs_in(activity)).map(Record::tries).min()
    }

    pub(super) fn tallies(&self) -> Vec<SiteTally> {
        let mut tallies = Vec::new();
        for (site, &Record { under_load, before_load, strikes, misses, .. }) in &self.0 {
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

/// The lowest comes first. A recovery is best spent on a site that no other crash can reach.
fn rank(site: &Site, record: &Record, activity: Activity) -> (u32, bool, DiskCall) {
    (record.tries(), activity == Activity::Recovery && record.in_service, site.call)
}
