//! The windows of a watch: consecutive runs against one system that stays up.
//!
//! A window goes through the phases of any run, up to its tear-down. A child process then checks it ([`checking`]), so
//! that no history accumulates in the memory of the watch's own process.

mod avoided;
mod checking;

use std::sync::Arc;
use std::time::Duration;

use growler_checker::finding::Note;
use growler_clock::Moment;
use growler_nemesis::fault::properties::Property;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::verdict::Reason;
use growler_results::verdict::node_events::Time;

pub(crate) use checking::{Unchecked, check_window};

use super::Run;
use super::driver::Tenancy;
use super::health::{Access, Health, Listener};
use super::progress::Progress;
use super::recording::live_logs::{Copying, LiveLogs};
use crate::clock::RunClock;
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::spec::TestSpec;
use crate::target::{Connector, System};
use crate::terminal::warning;

/// If an endpoint has served nothing for this long, growler tests whether the endpoints still accept connections.
const IDLE: Duration = Duration::from_secs(2);

/// How long the end of a window waits to learn whether its last failures are an outage.
const DECISION_WAIT: Duration = Duration::from_secs(10);

/// A system that is up, and what its windows share.
pub(crate) struct Session {
    spec: TestSpec,
    system: System,
    connector: Arc<Connector>,
    tenancy: Arc<Tenancy>,
    interrupt: Interrupt,
    /// Each window moves the new lines into its own directory. `None` for endpoints, which have no logs.
    logs: Option<LiveLogs>,
}

impl Session {
    /// Starts the system. [`super::prepare`] must have been called. Faults that add or remove nodes are a usage error.
    /// `carried_keys` is the most keys carried over between windows. Failures that last `outage_after` are an outage, and
    /// `listener` is notified of such events.
    pub(crate) async fn start(
        spec: &TestSpec,
        carried_keys: usize,
        outage_after: Duration,
        listener: Arc<dyn Listener>,
        interrupt: Interrupt,
    ) -> Result<Self, CommandError> {
        if Property::ChangesMembers.holds_for_any(&spec.faults.kinds) {
            let why = "a watch cannot add or remove nodes: use `growler test` for `membership` and `replace`";
            return Err(anyhow::anyhow!(why)).usage();
        }
        let access = spec.target.access().cloned().unwrap_or_default();
        let connector = Arc::new(Connector::new(&access).await.usage()?);
        let has_logs = spec.target.endpoints().is_none();
        let logs =
            has_logs.then(|| LiveLogs::create(Some(Arc::clone(&connector)))).transpose().environment()?;
        // If the system does not start, there is no window to keep the logs that say why.
        let kept = spec.out.join(format!(".watch-{}", std::process::id()));
        logs.iter().for_each(|logs| logs.announce(&kept));
        let system = System::start(spec, logs.as_ref().map(LiveLogs::path).unwrap_or_default()).await;
        if let Some(logs) = logs.as_ref().filter(|_| system.is_err()) {
            logs.copy_to(&kept, &[], RunClock::start()).stop().iter().for_each(|note| warning(note));
        }
        let system = system.environment()?;
        let urls = system.watched_endpoints(spec);
        let health = Health::new(listener, urls, outage_after, system.is_foreign());
        let tenancy = match Tenancy::new(spec, &system, &connector, carried_keys, health) {
            Ok(tenancy) => Arc::new(tenancy),
            Err(e) => {
                system.shut_down().await;
                return Err(e).environment();
            }
        };
        Ok(Self { spec: spec.clone(), system, connector, tenancy, interrupt, logs })
    }

    /// Runs window `number`, counted from 1, without checking it. It first retries the heals that failed in earlier windows. If a
    /// fault still remains, this window injects none.
    pub(crate) async fn window(&self, number: u64, mut spec: TestSpec) -> Result<Unchecked, CommandError> {
        let unhealed = match self.system.own_cluster() {
            Some(cluster) => cluster.heal_again().await,
            None => Vec::new(),
        };
        // Inject no further faults while one of an earlier window is still unhealed.
        if !unhealed.is_empty() {
            spec.faults.kinds.clear();
            spec.faults.plan = None;
            spec.faults.recipe = None;
            spec.faults.scenarios = None;
        }

        self.tenancy.prober.follow_rate(spec.load.rate);
        let connector = Some(Arc::clone(&self.connector));
        let mut run = Run::begin(spec, connector, self.interrupt.clone(), Progress::silent())?;
        run.window = Some((number, Arc::clone(&self.tenancy)));
        run.test.window = Some(number);
        if !unhealed.is_empty() {
            run.log_failed_heal(None, Time::default(), unhealed);
        }
        let listener = Arc::clone(&self.tenancy.health.listener);
        listener.window_begins(number, run.folder.path());
        self.tenancy.annotations.listen(run.folder.path(), move |mark| listener.marked(mark));
        run.write_test();

        let nodes = self.system.nodes();
        let kept = run.folder.path().join("nodes");
        let copying = self.logs.as_ref().map(|logs| logs.copy_to(&kept, &nodes, run.clock));
        let began = run.begin_phase(PhaseKind::SetUp, "");
        run.use_system(&self.system, began).await;
        run.test.notes.extend(copying.into_iter().flat_map(Copying::stop).map(Note::remark));
        let (health, ended) = (&self.tenancy.health, Moment::now());
        // Wait to see if the last failures become an outage. Under faults, or after a violation, that cannot change the verdict.
        let matters = self.spec.faults.kinds.is_empty() && run.course.alarm.is_none();
        while matters
            && health.is_undecided()
            && ended.elapsed() < DECISION_WAIT
            && !self.interrupt.requested()
        {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        run.test.outages = health.end_window(run.clock, Moment::now());
        let had_outage = !run.test.outages.is_empty();
        run.reasons
            .splice(0..0, run.test.outages.iter().map(|outage| Reason::environment(&outage.explanation)));
        Ok(Unchecked::of(run, had_outage))
    }

    /// Follows the health of the endpoints, in and between windows, until the future is dropped.
    pub(crate) async fn follow_health(&self) {
        tokio::join!(self.tenancy.keep_probing(), self.try_connections());
    }

    /// While some endpoint is idle, tries to connect to the endpoints, and reports to `Health` those that cannot be reached. That
    /// finds a dead one even if the load is slow or paused, without spending requests. It never returns.
    async fn try_connections(&self) {
        let (health, nodes) = (&self.tenancy.health, self.system.nodes());
        loop {
            tokio::time::sleep(IDLE).await;
            if !health.has_idle_endpoint(IDLE) {
                continue;
            }
            let (sent, gone) = (Moment::now(), self.system.gone().await);
            let route = self.system.route(&self.spec);
            for node in
                (0..nodes.len()).filter(|&node| gone.contains(&nodes[node]) && route.entry(node) == node)
            {
                Access::ALL
                    .into_iter()
                    .for_each(|access| health.failed(node, access, sent, "cannot connect"));
            }
        }
    }

    /// The numbers of health probes served since the last call, as `[reads, writes]`. Spending caps do not limit probes.
    pub(crate) fn take_probes(&self) -> [u64; 2] {
        self.tenancy.prober.take_served()
    }

    /// Removes the tables and stops the system. Returns notes on the data left behind, and the errors of the shutdown.
    pub(crate) async fn end(self) -> (Vec<String>, Vec<String>) {
        self.tenancy.annotations.close();
        let tables = Vec::from_iter(self.tenancy.vacate(&self.spec, &self.interrupt).await);
        let troubles = self.system.shut_down().await;
        (tables, troubles)
    }
}
