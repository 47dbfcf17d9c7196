//! A cluster that elects the node with the newest log, on a virtual clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::NodeName;
use crate::cluster::site::{CrashPoint, Site};
use crate::draw::{Capabilities, PlanRequest};
use crate::fault::outage::Outage;
use crate::plan::PlannedFault;
use crate::scenario::crash_sites::{Activity, SiteTally};
use crate::scenario::messages::{Command, LoadState, Observation, Served, nanoseconds};
use crate::scenario::omission::Omission;
use crate::scenario::scheduler::Scheduler;
use crate::scenario::settings::{Leaders, ScenarioSettings};
use crate::scenario::step::Scenario;

pub(super) const TICK: Duration = Duration::from_millis(20);
pub(super) const SECOND: Duration = Duration::from_secs(1);

pub(super) struct Simulation {
    pub(super) settings: ScenarioSettings,
    /// None: only the first node ever leads.
    pub(super) election: Option<Duration>,
    /// A kind of fault that never takes effect.
    pub(super) void_kind: &'static str,
    pub(super) minimums_met_at: Duration,
    pub(super) stopped_at: Duration,
    pub(super) recovers: bool,
    /// Whether a node that returns takes the lead.
    pub(super) usurps: bool,
    /// The sites that the nodes use, and when.
    pub(super) sites: Vec<(Site, Activity)>,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Outcome {
    pub(super) scenarios: Vec<Scenario>,
    pub(super) omissions: Vec<Omission>,
    /// With the times of their injections and heals.
    pub(super) faults: Vec<PlannedFault>,
    /// The winner of each election, by its time.
    pub(super) leaders: BTreeMap<u64, NodeName>,
    pub(super) sites: Vec<SiteTally>,
    pub(super) most_out: usize,
    pub(super) end: Duration,
}

#[derive(Default)]
struct Cluster {
    now: Duration,
    active: BTreeMap<usize, PlannedFault>,
    leader: Option<NodeName>,
    election_began: Duration,
    /// When each node last took part in a commit.
    logs: BTreeMap<NodeName, Duration>,
    observations: Vec<Observation>,
    outcome: Outcome,
}

impl Simulation {
    /// The default test of a cluster file with `leads`.
    pub(super) fn new(nodes: usize, seed: u64) -> Self {
        let request = PlanRequest {
            seed,
            kinds: ["partition", "kill", "pause"].map(str::to_owned).into(),
            nodes: (1..=nodes).map(|number| format!("n{number}")).collect(),
            window: [0, nanoseconds(300 * SECOND)],
            min_window_ns: nanoseconds(9 * SECOND / 2),
            cover: 0.4,
            can: Capabilities { roles: true, peer_links: true, most_away: nodes },
            custom: Vec::new(),
            zones: Vec::new(),
        };
        let settings = ScenarioSettings {
            request,
            script: None,
            load_start: TICK,
            earliest_end: Some(30 * SECOND),
            is_brief: false,
            leaders: Leaders::Reported,
            failover: 3 * SECOND,
            learns_failover: true,
            is_external: false,
            start_deadline: 30 * SECOND,
            recovery: 10 * SECOND,
        };
        Self {
            settings,
            election: Some(SECOND),
            void_kind: "",
            minimums_met_at: Duration::ZERO,
            stopped_at: 400 * SECOND,
            recovers: true,
            usurps: false,
            sites: Vec::new(),
        }
    }

    pub(super) fn with_time(mut self, time: Duration) -> Self {
        self.settings.request.window[1] = nanoseconds(time);
        self.settings.earliest_end = None;
        self
    }

    pub(super) fn with_kinds(mut self, kinds: &str) -> Self {
        self.settings.request.kinds = kinds.split(',').map(str::to_owned).collect();
        self
    }

    pub(super) fn run(&self) -> Outcome {
        let mut scheduler = Scheduler::new(self.settings.clone());
        let mut cluster = Cluster::default();
        let mut healed = None;
        self.set_leader(&mut cluster, Some("n1".to_owned()));

        while !scheduler.is_done() {
            cluster.now += TICK;
            self.serve(&mut cluster);
            self.use_disks(&mut cluster, healed.is_some());
            if let Some(began) = healed.take_if(|_| cluster.active.is_empty() && cluster.leader.is_some()) {
                cluster.observations.push(Observation::Probed {
                    began,
                    has_recovered: self.recovers,
                    unserving: Vec::new(),
                });
            }
            let lacks_minimums = cluster.now < self.minimums_met_at;
            cluster
                .observations
                .push(Observation::Load(LoadState { lacks_minimums, ..LoadState::default() }));

            for observation in cluster.observations.drain(..) {
                scheduler.observe(observation, cluster.now);
            }
            for command in scheduler.decide(cluster.now, cluster.now >= self.stopped_at) {
                if let Command::Heal(_) = command {
                    healed = Some(cluster.now);
                }
                self.carry_out(&mut cluster, command);
            }
        }

        assert!(cluster.active.is_empty(), "{:?} was not healed", cluster.active);
        let sites = scheduler.sites();
        let (scenarios, omissions) = scheduler.finish();
        Outcome { scenarios, omissions, sites, end: cluster.now, ..cluster.outcome }
    }

    fn carry_out(&self, cluster: &mut Cluster, command: Command) {
        match command {
            Command::Inject(number, mut fault) => {
                self.crash_at_point(&mut fault);
                cluster.observations.push(Observation::injected(number, &fault));
                cluster.active.insert(number, *fault);
            }
            Command::Heal(number) => {
                let mut fault = cluster.active.remove(&number).unwrap();
                cluster
                    .observations
                    .push(Observation::Ended { fault: number, took_effect: fault.fault != self.void_kind });
                fault.planned[1] = nanoseconds(cluster.now);
                if self.usurps {
                    self.set_leader(cluster, fault.targets.first().cloned());
                }
                cluster.outcome.faults.push(fault);
            }
            Command::Witness(_) | Command::Announce(_) => (),
        }
    }

    fn use_disks(&self, cluster: &mut Cluster, is_recovering: bool) {
        for (site, activity) in self.sites.clone() {
            let at = match activity {
                Activity::FirstStart => Duration::ZERO,
                Activity::Recovery if !is_recovering => continue,
                _ => cluster.now,
            };
            cluster.observations.push(Observation::DiskCall { site, at });
        }
    }

    /// A site whose path is `rare` is never reached.
    fn crash_at_point(&self, fault: &mut PlannedFault) {
        let Ok(point) = serde_json::from_value::<CrashPoint>(fault.detail["crash_point"].clone()) else {
            return;
        };
        if fault.targets.is_empty() {
            fault.targets.extend(self.settings.request.nodes.last().cloned());
        }
        fault.detail.as_object_mut().unwrap().remove("spared_sites");
        if point.path != "rare" {
            fault.detail["reached_by"] = fault.targets[0].clone().into();
            fault.detail.as_object_mut().unwrap().remove("wait_ms");
            if fault.detail["or_kill"] == true && point.follows_unsynced_call() {
                fault.fault = "kill".to_owned();
                fault.detail.as_object_mut().unwrap().remove("tear");
            }
        }
        fault.detail.as_object_mut().unwrap().remove("or_kill");
    }

    fn serve(&self, cluster: &mut Cluster) {
        let nodes = &self.settings.request.nodes;
        let outages = cluster.active.values().filter(|fault| Outage::of(fault).is_some());
        let out: BTreeSet<_> = outages.flat_map(|fault| fault.targets.clone()).collect();
        let present: Vec<_> = nodes.iter().filter(|node| !out.contains(*node)).collect();
        cluster.outcome.most_out = cluster.outcome.most_out.max(out.len());

        if 2 * present.len() <= nodes.len()
            || cluster.leader.as_ref().is_some_and(|leader| out.contains(leader))
        {
            self.set_leader(cluster, None);
            cluster.election_began = cluster.now;
        } else if cluster.leader.is_some() {
            for node in present {
                cluster.logs.insert(node.clone(), cluster.now);
                let served = Served {
                    node: Some(node.clone()),
                    partition: None,
                    is_write: true,
                    invoked: cluster.now,
                };
                cluster.observations.push(Observation::Served(served));
            }
        } else if cluster.now >= cluster.election_began + self.election.unwrap_or_default() {
            let candidates = present.into_iter().filter(|node| self.election.is_some() || *node == "n1");
            self.set_leader(cluster, candidates.max_by_key(|node| cluster.logs.get(*node)).cloned());
        }
    }

    fn set_leader(&self, cluster: &mut Cluster, leader: Option<NodeName>) {
        let former = std::mem::replace(&mut cluster.leader, leader.clone());
        cluster.outcome.leaders.extend(leader.clone().map(|node| (nanoseconds(cluster.now), node)));
        if self.settings.leaders == Leaders::Reported {
            cluster
                .observations
                .extend(former.map(|node| Observation::Leads { node, partitions: Vec::new() }));
            cluster
                .observations
                .extend(leader.map(|node| Observation::Leads { node, partitions: vec![String::new()] }));
        }
    }
}
