//! Counts the disruptions that a run's faults caused: changes of leader, and restarts of all nodes.
//!
//! A failover is a change of the leader that the `leads` probe reports. With several partitions, the partition with the most
//! failovers gives the count. A full restart is a time at which all nodes were down at once.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::text::words::counted;
use crate::verdict::node_events::{NodeEvent, Time};

/// Counts of the disruptions that faults caused in the cluster after the warm-up.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Disruptions {
    /// The number of leader changes, in the partition that had the most. Null if no partition has a single known leader.
    pub failovers: Option<u64>,
    /// The minimum number of failovers that the run requires: `--min-failovers`.
    pub min_failovers: u64,
    /// The number of times that all nodes were down at once.
    pub full_restarts: u64,
    /// The number of fault scenarios that took effect.
    pub scenarios: u64,
    /// The number of kills and power losses that were triggered at a disk call.
    pub crash_points: u64,
    /// Whether the plan requested crash points, so that the run must reach at least one.
    pub needs_crash_point: bool,
    /// The number of disk sites at which a crash was triggered. A disk site is one kind of disk call on similar paths.
    pub sites_struck: u64,
    /// The number of disk sites that the nodes used under load. Only a run with scenarios counts sites.
    pub sites_seen: u64,
    /// The largest number of writes that were acknowledged while one fault of a scenario kept a node out of service.
    pub longest_lag: u64,
    /// The number of times that each maintenance command succeeded, by name. Absent if there are none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub maintenance: BTreeMap<String, u64>,
}

impl Disruptions {
    /// A summary such as `9 failovers, 2 full restarts, in 14 scenarios, with up to 316 writes while a node was out`. Empty
    /// if the faults caused none of these.
    #[must_use]
    pub fn describe(&self) -> String {
        let mut parts = Vec::from_iter(self.failovers.map(|count| counted(count, "failover")));
        if self.full_restarts > 0 {
            parts.push(counted(self.full_restarts, "full restart"));
        }
        parts.extend(self.describe_crashes());
        if self.scenarios > 0 {
            let scenarios = counted(self.scenarios, "scenario");
            parts.push(if parts.is_empty() { scenarios } else { format!("in {scenarios}") });
        }
        if self.longest_lag > 0 {
            // The node may hold no data, so it need not have lagged.
            parts.push(format!("with up to {} while a node was out", counted(self.longest_lag, "write")));
        }
        parts.join(", ")
    }

    /// Adds another run's failovers, full restarts, scenarios and crash points, and keeps the larger `longest_lag`. The other
    /// fields are unchanged.
    pub(crate) fn add(&mut self, other: &Self) {
        self.failovers = [self.failovers, other.failovers].into_iter().flatten().reduce(u64::saturating_add);
        self.full_restarts = self.full_restarts.saturating_add(other.full_restarts);
        self.scenarios = self.scenarios.saturating_add(other.scenarios);
        self.crash_points = self.crash_points.saturating_add(other.crash_points);
        self.longest_lag = self.longest_lag.max(other.longest_lag);
    }

    fn describe_crashes(&self) -> Option<String> {
        let crashes = if self.crash_points == 1 {
            "1 crash".to_owned()
        } else {
            format!("{} crashes", self.crash_points)
        };
        if self.sites_seen > 0 {
            return Some(format!(
                "{crashes} at {} of {}",
                self.sites_struck,
                counted(self.sites_seen, "disk site")
            ));
        }
        (self.crash_points > 0).then(|| format!("{crashes} at a disk call"))
    }

    /// Lists how often each maintenance command succeeded: `compact × 12, defragment × 9`. Empty if none did.
    pub(crate) fn describe_maintenance(&self) -> String {
        let counts = self.maintenance.iter().map(|(name, count)| format!("{name} × {count}"));
        Vec::from_iter(counts).join(", ")
    }

    /// A message if the run reached none of its planned crash points, or had fewer failovers than `--min-failovers` requires.
    pub(crate) fn shortfall(&self) -> Option<String> {
        if self.needs_crash_point && self.crash_points == 0 {
            return Some("no crash point of the plan was reached".to_owned());
        }

        let seen = self.failovers.map_or("no single leader".to_owned(), |seen| counted(seen, "failover"));
        let required = self.min_failovers;
        (self.failovers.unwrap_or(0) < required)
            .then(|| format!("the run saw {seen}, and --min-failovers requires {required}"))
    }
}

/// Counts failovers incrementally in a run's list of node events, which may still grow.
#[derive(Debug, Default)]
pub struct FailoverCount {
    since: Time,
    partitions: BTreeMap<String, Succession>,
    events: usize,
}

/// The leadership of one partition: who claims it, its current and previous leaders, and its failovers so far.
#[derive(Debug, Default)]
struct Succession {
    claimants: Vec<String>,
    current: Option<String>,
    previous: Option<String>,
    /// The previous leader claims leadership again. It may only have resumed from a pause, so this counts as a failover only once
    /// the current leader drops its claim.
    is_contested: bool,
    /// Several nodes claimed the partition before any fault, so they lead different shards, and no failovers are counted.
    is_shared: bool,
    failovers: u64,
}

impl FailoverCount {
    /// Creates a counter that ignores the changes of leader before `since`.
    #[must_use]
    pub fn since(since: Time) -> Self {
        Self { since, ..Self::default() }
    }

    /// Returns the number of failovers in `log`, which must extend the log of the previous call. `None` if no partition has a
    /// single leader.
    pub fn of(&mut self, log: &[NodeEvent]) -> Option<u64> {
        for event in &log[std::mem::replace(&mut self.events, log.len())..] {
            let NodeEvent::Leads { node, at, partitions } = event else { continue };
            for partition in partitions {
                self.partitions.entry(partition.clone()).or_default();
            }
            for (partition, succession) in &mut self.partitions {
                let has_changed = succession.note(node, partitions.contains(partition));
                if *at < self.since {
                    succession.is_shared = succession.claimants.len() > 1;
                } else {
                    succession.failovers += u64::from(has_changed);
                }
            }
        }
        let single = self.partitions.values().filter(|succession| !succession.is_shared);
        single.map(|succession| succession.failovers).max().or(self.partitions.is_empty().then_some(0))
    }
}

impl Succession {
    /// Records whether `node` now claims leadership, and returns whether that completes a failover. The first election is none.
    fn note(&mut self, node: &String, claims: bool) -> bool {
        let is_new = claims && !self.claimants.contains(node);
        self.claimants.retain(|other| other != node);
        self.claimants.extend(claims.then(|| node.clone()));

        let successor = if self.previous.as_ref() == Some(node) {
            self.is_contested = claims && (is_new || self.is_contested);
            None
        } else {
            Some(node.clone()).filter(|_| is_new && self.current.as_ref() != Some(node))
        };
        let has_given_way = self.current.as_ref().is_some_and(|current| !self.claimants.contains(current));
        let returned = self.previous.clone().filter(|_| self.is_contested && has_given_way);

        let Some(successor) = successor.or(returned) else { return false };
        self.previous = self.current.replace(successor);
        self.is_contested = false;
        self.previous.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts the failovers in a list of claims, where `+a` begins a claim of node `a` and `-a` ends it.
    fn failovers(claims: &str, since: i64) -> Option<u64> {
        let log = claims.split(' ').zip(0..).map(|(claim, at)| NodeEvent::Leads {
            node: claim[1..].to_owned(),
            at: Time(at),
            partitions: if claim.starts_with('+') {
                vec!["p0".to_owned(), "p1".to_owned()]
            } else {
                Vec::new()
            },
        });
        FailoverCount::since(Time(since)).of(&Vec::from_iter(log))
    }

    #[test]
    fn a_summary_names_only_what_happened() {
        assert_eq!(Disruptions::default().describe(), "");
        let mut disruptions = Disruptions { scenarios: 4, longest_lag: 7, ..Disruptions::default() };
        assert_eq!(disruptions.describe(), "4 scenarios, with up to 7 writes while a node was out");
        disruptions.full_restarts = 1;
        assert!(disruptions.describe().starts_with("1 full restart, in 4 scenarios"));
    }

    #[test]
    fn only_a_change_of_the_leading_node_is_a_failover() {
        for (claims, expected, story) in [
            ("+a", 0, "the first election"),
            ("+a -a +a", 0, "a restart"),
            ("+a -a +b", 1, "a kill"),
            ("+a +b -a", 1, "an isolation"),
            ("+a +b", 1, "a lasting split"),
            ("+a -a +b +a -a", 1, "a paused leader wakes up"),
            ("+a +b -b -a +c", 2, "an isolated leader outlasts its successor"),
            ("+a -a +b -b +a", 2, "there and back"),
            ("+a -a +b +a -b", 2, "the successor is isolated"),
        ] {
            assert_eq!(failovers(claims, 0), Some(expected), "{story}");
        }
        assert_eq!(failovers("+a -a +b -b +c", 3), Some(1), "one in the set-up");
        assert_eq!(failovers("+a +b +c -a +a", 3), None, "three shards");
    }
}
