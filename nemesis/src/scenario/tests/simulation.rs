//! A cluster that elects the node with the newest log, or needs no leader, on a virtual clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_plan::site::{CrashPoint, DiskCall, Site};
use growler_plan::{Change, FaultEntry, NodeName};

use crate::draw::{Capabilities, PlanRequest};
use crate::fault::outage::Outage;
use crate::fault::properties::Property;
use crate::scenario::activity::Activity;
use crate::scenario::crash_sites::SiteTally;
use crate::scenario::goals::record::GoalRecord;
use crate::scenario::messages::{Command, LoadMix, LoadState, Observation, Served, nanoseconds};
use crate::scenario::omission::Omission;
use crate::scenario::scheduler::{ScenarioReport, Scheduler};
use crate::scenario::settings::ScenarioSettings;
use crate::scenario::step::Scenario;
use crate::scenario::topology::Topology;

pub(super) const TICK: Duration = Duration::from_millis(20);
pub(super) const SECOND: Duration = Duration::from_secs(1);

/// How many times as many writes a load of only writes has.
const WRITES_ONLY_FACTOR: usize = 4;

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
    /// Whether every node takes writes alone. If the nodes report leaders, each claims to be one.
    pub(super) is_leaderless: bool,
    /// The sites that the nodes use, and when. A node uses those of one activity in this order.
    pub(super) sites: Vec<(Site, Activity)>,
    /// How long a checkpoint pauses the load.
    pub(super) repair: Duration,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Outcome {
    pub(super) scenarios: Vec<Scenario>,
    pub(super) goals: Vec<GoalRecord>,
    pub(super) omissions: Vec<Omission>,
    pub(super) topology: Option<Topology>,
    pub(super) longest_lag: u64,
    /// With the times of their injections and heals.
    pub(super) faults: Vec<FaultEntry>,
    /// The winner of each election, by its time.
    pub(super) leaders: BTreeMap<u64, NodeName>,
    pub(super) sites: Vec<SiteTally>,
    pub(super) most_out: usize,
    /// When each checkpoint began.
    pub(super) checkpoints: Vec<Duration>,
    pub(super) end: Duration,
}

#[derive(Default)]
struct Cluster {
    now: Duration,
    active: BTreeMap<usize, FaultEntry>,
    leader: Option<NodeName>,
    election_began: Duration,
    /// When each node last took part in a commit.
    logs: BTreeMap<NodeName, Duration>,
    has_only_writes: bool,
    /// The nodes that were out under a load of only writes, and have not caught up.
    far_behind: BTreeSet<NodeName>,
    /// What each node that has returned does next, and when.
    returns: BTreeMap<NodeName, (Activity, Duration)>,
    is_maintained: bool,
    flooded: u64,
    left: Vec<NodeName>,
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
            has_named_kinds: true,
            optional_kinds: Vec::new(),
            reports_leaders: true,
            spares: 0,
            has_maintenance: false,
            can_delay_links: true,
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
            is_leaderless: false,
            sites: Vec::new(),
            repair: Duration::ZERO,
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
        for node in
            self.settings.request.nodes.iter().filter(|_| self.is_leaderless && self.settings.reports_leaders)
        {
            cluster
                .observations
                .push(Observation::Leads { node: node.clone(), partitions: vec![String::new()] });
        }

        while !scheduler.is_done() {
            cluster.now += TICK;
            self.serve(&mut cluster);
            self.use_disks(&mut cluster);
            self.list_members(&mut cluster);
            if let Some(began) = healed.take_if(|_| cluster.active.is_empty() && cluster.leader.is_some()) {
                cluster.observations.push(Observation::Probed {
                    began,
                    has_recovered: self.recovers,
                    unserving: Vec::new(),
                });
            }
            let checkpoints = &cluster.outcome.checkpoints;
            cluster.observations.push(Observation::Load(LoadState {
                lacks_minimums: cluster.now < self.minimums_met_at,
                is_at_checkpoint: checkpoints.last().is_some_and(|began| cluster.now < *began + self.repair),
                paused: checkpoints.iter().map(|began| self.repair.min(cluster.now - *began)).sum(),
                has_witnesses: true,
                unanswered_writes: cluster.flooded,
                can_empty: true,
                has_done_mix: true,
                ..LoadState::default()
            }));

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
        let ScenarioReport { scenarios, goals, omissions, sites, topology, longest_lag, .. } =
            scheduler.finish();
        Outcome {
            scenarios,
            goals,
            omissions,
            sites,
            topology,
            longest_lag,
            end: cluster.now,
            ..cluster.outcome
        }
    }

    fn carry_out(&self, cluster: &mut Cluster, command: Command) {
        match command {
            Command::Inject(number, mut fault) => {
                self.crash_at_point(&mut fault, cluster);
                match fault.facts().change {
                    Some(Change::Leave) => cluster.left.extend(fault.targets.clone()),
                    Some(_) => cluster.left.retain(|node| !fault.targets.contains(node)),
                    None => (),
                }
                cluster.observations.push(Observation::injected(number, &fault));
                cluster.active.insert(number, *fault);
            }
            Command::Heal(number) => {
                let mut fault = cluster.active.remove(&number).unwrap();
                cluster
                    .observations
                    .push(Observation::Ended { fault: number, took_effect: fault.fault != self.void_kind });
                fault.planned = Some([fault.due()[0], nanoseconds(cluster.now)]);
                for node in fault.targets.iter().filter(|_| Outage::of(&fault).is_some()) {
                    let activity = match Property::Kills.holds_for(&fault.fault) {
                        _ if cluster.far_behind.contains(node) => Activity::LongCatchUp,
                        true => Activity::Start,
                        false => Activity::CatchUp,
                    };
                    cluster.returns.insert(node.clone(), (activity, cluster.now + 5 * TICK));
                }
                if self.usurps {
                    self.set_leader(cluster, fault.targets.first().cloned());
                }
                cluster.outcome.faults.push(fault);
            }
            Command::Mix(mix) => cluster.has_only_writes = mix == LoadMix::OnlyWrites,
            Command::Maintain => cluster.is_maintained = true,
            Command::Flood => cluster.flooded = 400,
            Command::Checkpoint => cluster.outcome.checkpoints.push(cluster.now),
            Command::Witness(_) | Command::Announce(_) => (),
        }
    }

    /// The cluster keeps three members.
    fn list_members(&self, cluster: &mut Cluster) {
        let mut members = self.settings.request.nodes.clone();
        members.retain(|node| !cluster.left.contains(node));

        let leaves = members.iter().filter(|_| members.len() > 3).map(|node| (Change::Leave, node.clone()));
        let rejoins = cluster.left.iter().map(|node| (Change::Rejoin, node.clone()));
        cluster.observations.push(Observation::PossibleChanges(leaves.chain(rejoins).collect()));
        cluster.observations.push(Observation::Members(members));
    }

    fn use_disks(&self, cluster: &mut Cluster) {
        let nodes = &self.settings.request.nodes;
        let mut doings = Vec::from_iter(nodes.iter().map(|node| (node.clone(), Activity::Service)));
        doings.push((nodes[0].clone(), Activity::FirstStart));
        if std::mem::take(&mut cluster.is_maintained) || cluster.now == SECOND / 5 {
            cluster.observations.push(Observation::Maintaining);
            doings.push((nodes[0].clone(), Activity::Maintenance));
        }
        if cluster.leader.is_none() && cluster.now == cluster.election_began + TICK {
            doings.extend(nodes.iter().map(|node| (node.clone(), Activity::Election)));
        }
        for (node, (activity, _)) in cluster.returns.extract_if(.., |_, (_, due)| *due <= cluster.now) {
            cluster.far_behind.remove(&node);
            doings.push((node, activity));
        }

        for (node, doing) in doings {
            let at = if doing == Activity::FirstStart { Duration::ZERO } else { cluster.now };
            for (site, _) in self.sites.iter().filter(|(_, activity)| *activity == doing) {
                cluster.observations.push(Observation::DiskCall {
                    site: site.clone(),
                    node: node.clone(),
                    at,
                    can_be_torn: site.call == DiskCall::Write && site.path == "log",
                });
            }
        }
    }

    /// A crash reaches its site only during one of the site's activities, and never one whose path is `rare`.
    fn crash_at_point(&self, fault: &mut FaultEntry, cluster: &mut Cluster) {
        let Ok(point) = serde_json::from_value::<CrashPoint>(fault.detail["crash_point"].clone()) else {
            return;
        };
        if fault.targets.is_empty() {
            fault.targets.extend(self.settings.request.nodes.last().cloned());
        }
        let returning = cluster.returns.remove(&fault.targets[0]).map(|(activity, _)| activity);
        let is_under_way = |activity: Activity| match activity {
            Activity::Service => true,
            Activity::Maintenance => cluster.is_maintained,
            Activity::Election => !cluster.active.is_empty(),
            _ => returning == Some(activity),
        };
        let is_reached =
            self.sites.iter().any(|(site, activity)| *site == point.site() && is_under_way(*activity));

        fault.detail.as_object_mut().unwrap().remove("spared_sites");
        if is_reached && point.path != "rare" {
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

        if cluster.has_only_writes {
            cluster.far_behind.extend(out.iter().cloned());
        }

        let has_lost_leader = cluster.leader.as_ref().is_some_and(|leader| out.contains(leader));
        if !self.is_leaderless && (2 * present.len() <= nodes.len() || has_lost_leader) {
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
                let writes = if cluster.has_only_writes { WRITES_ONLY_FACTOR } else { 1 };
                cluster.observations.extend(vec![Observation::Served(served); writes]);
            }
        } else if cluster.now >= cluster.election_began + self.election.unwrap_or_default() {
            let candidates = present.into_iter().filter(|node| self.election.is_some() || *node == "n1");
            self.set_leader(cluster, candidates.max_by_key(|node| cluster.logs.get(*node)).cloned());
        }
    }

    fn set_leader(&self, cluster: &mut Cluster, leader: Option<NodeName>) {
        let former = std::mem::replace(&mut cluster.leader, leader.clone());
        cluster.outcome.leaders.extend(leader.clone().map(|node| (nanoseconds(cluster.now), node)));
        if self.settings.reports_leaders && !self.is_leaderless {
            cluster
                .observations
                .extend(former.map(|node| Observation::Leads { node, partitions: Vec::new() }));
            cluster
                .observations
                .extend(leader.map(|node| Observation::Leads { node, partitions: vec![String::new()] }));
        }
    }
}
