//! Starts the system and sets the workload up before the load, and tears both down after it.

mod route;

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use growler_checker::finding::Note;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::verdict::Reason;
use growler_results::verdict::node_events::{NodeEvent, Period, ProbeRequest, Time};

use super::Run;
use super::companions::Drivers;
use super::custom::Custom;
use super::driver::{Driver, DynamoDb, External, Prepared, SetUpFailure, Windowed};
use super::load::members;
use super::phases::Scene;
use super::recording::leaders::LeaderSampler;
use super::recording::live_logs::LiveLogs;
use super::recording::log_times::LogTimes;
use super::recording::outside_cpu::CpuSampler;
use super::recording::stalls::Stalls;
use super::recovery::Probes;
use crate::target::{OwnCluster, System, with_advice_to_wait};

impl Run {
    /// Starts, tests and stops the system, and keeps its logs meanwhile.
    pub(crate) async fn with_system(&mut self) {
        let logs = self.folder.path().join("nodes");
        let nodes = self.spec.target.nodes();
        if self.spec.target.cluster().is_none() {
            // The bundled store logs only growler's own text, and must be able to report that its data disk is full.
            let has_logs = self.spec.target.endpoints().is_none();
            let times = has_logs.then(|| LogTimes::start(&logs, &nodes, self.clock));
            self.run_system(logs).await;
            return self.test.notes.extend(times.into_iter().flat_map(LogTimes::stop).map(Note::remark));
        }
        match LiveLogs::create(self.connector.clone()) {
            Ok(live) => {
                let copying = live.copy_to(&logs, &nodes, self.clock);
                self.run_system(live.path()).await;
                self.test.notes.extend(copying.stop().into_iter().map(Note::remark));
            }
            Err(e) => self.reasons.push(Reason::environment(format!("{e:#}"))),
        }
    }

    async fn run_system(&mut self, logs: PathBuf) {
        let is_running = self.spec.target.endpoints().is_some();
        let activity =
            if is_running { "connecting to the endpoint" } else { "starting the system under test" };
        let began = self.begin_phase(PhaseKind::SetUp, activity);
        let system = tokio::select! {
            system = System::start(&self.spec, logs) => system,
            () = self.interrupt.wait(), if self.spec.target.can_abandon_start() => return self.end_phase(PhaseKind::SetUp, began),
        };
        let system = match system {
            Ok(system) => system,
            Err(e) => return self.reasons.push(Reason::environment(format!("{e:#}"))),
        };
        self.use_system(&system, began).await;
        self.test
            .notes
            .extend(system.own_cluster().into_iter().flat_map(OwnCluster::spared).map(Note::remark));
        self.reasons.extend(system.shut_down().await.into_iter().map(Reason::environment));
    }

    /// Runs the workload, from set-up to tear-down, against a system that is up, and records its nodes' leaders, exits and
    /// resource shortages. `began` is the start of the set-up phase, in nanoseconds since the run's start.
    pub(crate) async fn use_system(&mut self, system: &System, began: u64) {
        self.test.system = system.describe();
        self.test.nodes = system.nodes();
        self.node_log.append(NodeEvent::Begin(system.setting()));
        let leaders = LeaderSampler::start(
            system.leader_probes().into_iter().map(|probe| probe.paced_for(&self.spec)).collect(),
            self.folder.path(),
            self.node_log.clone(),
            self.clock,
        );
        let cpu = CpuSampler::start(system, self.clock);
        if let Err(e) = self.with_driver(system, began, cpu.as_ref()).await {
            self.reasons.push(Reason::environment(format!("{e:#}")));
        }
        self.test.outside_cpu = cpu.and_then(CpuSampler::stop);
        self.node_log
            .extend(self.test.outside_cpu.iter().flat_map(|cpu| &cpu.busy).copied().map(NodeEvent::Busy));
        self.test.notes.extend(leaders.stop().await.into_iter().map(Note::remark));
        self.test.notes.extend(
            system.own_cluster().into_iter().flat_map(OwnCluster::take_proof_notes).map(Note::remark),
        );

        // The load has already checked for resource shortages until its end.
        let load_end = PhaseKind::Main.find(&self.test.timings).map_or(0, |phase| phase.end_ns);
        self.node_log.extend(system.shortages(self.clock, Time::from_ns(load_end)));
        self.node_log.extend(system.take_events(self.clock, &self.interrupt).await);
        self.test
            .notes
            .extend(system.own_cluster().into_iter().flat_map(OwnCluster::take_early_ends).map(Note::remark));
        self.test.notes.extend(system.own_cluster().into_iter().flat_map(OwnCluster::take_cgroup_notes));
        if let Some(logs) = system.own_cluster().map(OwnCluster::take_log_health) {
            self.reasons.extend(logs.error.into_iter().map(Reason::environment));
            self.test.notes.extend(logs.notes);
        }
    }

    async fn with_driver(
        &mut self,
        system: &System,
        began: u64,
        cpu: Option<&CpuSampler>,
    ) -> anyhow::Result<()> {
        if !self.start_custom(system).await? {
            self.end_phase(PhaseKind::SetUp, began);
            return Ok(());
        }
        let mut driver = self.new_driver(system)?;
        let roster = system.roster();
        driver.avoid(&members::absent(&roster, &system.nodes()));
        let prepared = tokio::select! {
            prepared = self.set_up_along_route(&mut *driver, system, &roster) => Some(prepared),
            () = self.interrupt.wait() => None,
        };
        let driver: Arc<dyn Driver> = Arc::from(driver);
        self.driver = Some(driver.clone());
        let mut others = Drivers::default();
        let prepared = match prepared {
            Some(Ok(prepared)) => {
                Some(self.set_up_companions(&*driver, system, &mut others).await.map(|()| prepared))
            }
            failed => failed,
        };
        match prepared {
            Some(Err(SetUpFailure::Usage(why))) => self.reasons.push(Reason::usage(why)),
            Some(Err(SetUpFailure::Limited(limitation, why))) => {
                self.test.limitation = Some(limitation);
                self.reasons.push(Reason::usage(why));
            }
            Some(Err(SetUpFailure::Environment(why))) => {
                let why = self.with_advice_if_gone(system, why).await;
                self.reasons.push(Reason::environment(why));
            }
            Some(Ok(Prepared { keys, services, before, notes, features })) if !self.interrupt.requested() => {
                let health = self.health_checks(system, &driver, &roster, services).await;
                self.end_phase(PhaseKind::SetUp, began);
                self.test.notes.extend(notes);
                self.test.features = features;
                let probes = Probes {
                    driver: Arc::clone(&driver),
                    keys,
                    services,
                    nodes: system.nodes(),
                    route: system.route(&self.spec),
                    health,
                    stalls: Stalls::default(),
                    roster: roster.clone(),
                    disk_faults: system.disk_faults(),
                    direct_urls: system.direct_urls(),
                    clock: self.clock,
                    deadline: self.spec.recovery,
                    catch_up_time: Arc::default(),
                    log: self.node_log.clone(),
                    cpu: cpu.map(CpuSampler::gauge),
                };
                let scene = Scene {
                    system,
                    driver: &driver,
                    probes: &probes,
                    before: &before,
                    companions: &others.lanes,
                };
                if let Err(e) = self.load_along_route(&scene).await {
                    self.reasons.push(Reason::environment(format!("{e:#}")));
                }
                self.note_client_trouble(&*driver);
            }
            Some(Ok(_)) | None => self.end_phase(PhaseKind::SetUp, began),
        }
        self.tear_down(&*driver, &others, &members::absent(&roster, &system.nodes())).await;
        Ok(())
    }

    /// Undoes the set-up of all workloads, without requests to the `absent` nodes.
    async fn tear_down(&mut self, lead: &dyn Driver, others: &Drivers, absent: &[usize]) {
        let detail = if self.spec.client.is_some() { "stopping clients" } else { "removing tables" };
        let began = self.begin_phase(PhaseKind::TearDown, detail);
        // The lead is last, because its heartbeat protects all tables of the run from `growler clean`.
        self.tear_down_companions(others, absent).await;
        lead.avoid(absent);
        self.test.notes.extend(lead.tear_down().await);
        self.course.spent = lead.spent();
        self.end_phase(PhaseKind::TearDown, began);
    }

    /// Returns the error message `why`, with the advice to wait if an endpoint that the user gave refuses connections. In
    /// `growler watch`, only the first window gets the advice.
    async fn with_advice_if_gone(&self, system: &System, why: String) -> String {
        let is_start = self.window.as_ref().is_none_or(|(number, _)| *number <= 1);
        match self.spec.target.endpoints() {
            Some(given) if is_start && !system.gone().await.is_empty() => with_advice_to_wait(why, given),
            _ => why,
        }
    }

    /// Starts the programs of `--workload custom`, if the run uses it, and adopts their functions. False if the run
    /// cannot continue.
    async fn start_custom(&mut self, system: &System) -> anyhow::Result<bool> {
        if self.spec.options.model_command.is_none() {
            return Ok(true);
        }
        let mut nodes: Vec<_> = system.endpoints().into_iter().map(|node| (node.name, node.url)).collect();
        nodes.retain(|(node, _)| !system.backends().contains(node));
        let spec = self.spec.clone();
        let started = tokio::select! {
            started = tokio::task::spawn_blocking(move || Custom::start(&spec, &nodes)) => started?,
            () = self.interrupt.wait() => return Ok(false),
        };
        match started {
            Ok((custom, model)) => {
                self.spec.workload = model.description;
                (self.custom, self.spec.external_model) = (Some(custom), Some(model));
            }
            Err(SetUpFailure::Usage(why) | SetUpFailure::Limited(_, why)) => {
                self.reasons.push(Reason::usage(why));
            }
            Err(SetUpFailure::Environment(why)) => {
                self.reasons.push(Reason::environment(why));
            }
        }
        Ok(self.custom.is_some())
    }

    fn new_driver(&mut self, system: &System) -> anyhow::Result<Box<dyn Driver>> {
        if let Some(client) = &self.spec.client {
            return Ok(Box::new(External::new(self, system, client)?));
        }
        let connector = self.connector.clone().context("the run has no AWS settings")?;
        if let Some((number, tenancy)) = self.window.clone() {
            return Ok(Box::new(Windowed::new(self, system, &connector, tenancy, number)?));
        }
        Ok(Box::new(DynamoDb::new(self, system, &connector)?))
    }

    /// Records failures of the run's own clients, so that the system is not blamed for the probes that these made it miss.
    fn note_client_trouble(&mut self, driver: &dyn Driver) {
        self.reasons.extend(driver.lapse().into_iter().map(Reason::environment));

        for round in self.node_log.missed_rounds() {
            // Health probes log such failures themselves.
            let requests = round.missed().filter(|probe| matches!(probe.request, ProbeRequest::Item { .. }));
            let mut nodes: Vec<_> = requests.map(|probe| probe.node.clone()).collect();
            nodes.dedup();
            for node in nodes {
                let Some(reason) = driver.hindrance(node.as_deref(), &round) else { continue };
                let period = Period { from: round.began, until: Some(round.deadline) };
                self.node_log.append(NodeEvent::ClientFailure { node, period, reason });
            }
        }
    }
}
