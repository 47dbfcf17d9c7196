//! A node behind an agent, across sessions: reconnects, and remembers each effect until an agent confirms its heal.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::select;
use growler_clock::{Moment, timeout};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::sleep;

use super::companion_log::ProcessEnd;
use super::exit_log::{ExitLog, RemoteExit};
use super::protocol::{
    ConnectError, Effect, Facility, Filter, LogStatus, Request, Response, SETTLED_AGE, Sockets, Status,
};
use super::session::{AgentConfig, Session};
use super::traffic::TrafficReport;
use crate::cluster::lease::LeaseExpiry;
use crate::cluster::{ClockSetting, ProcessState};
use crate::platform::server_watch::ServerEnd;

const FIRST_BACKOFF: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(3);
/// How long one attempt to heal waits for a new session.
const RECONNECT_WAIT: Duration = Duration::from_secs(2);
/// How long a request for the latest status may delay its caller.
const REFRESH_WAIT: Duration = Duration::from_secs(5);
const CONFIRMATION_POLL: Duration = Duration::from_millis(50);

/// A node that an agent controls. Dropping it ends the lease.
pub struct RemoteNode {
    shared: Arc<Shared>,
    reconnecting: AbortHandle,
}

struct Shared {
    config: AgentConfig,
    state: Mutex<State>,
    exits: Arc<Mutex<ExitLog>>,
    reconnected: Notify,
}

struct State {
    /// The latest session, which may have ended.
    session: Arc<Session>,
    /// Why the latest attempt to replace it failed.
    failure: Option<ConnectError>,
    /// The end of the session before it.
    expiry: Option<LeaseExpiry>,
    /// The totals of earlier sessions.
    log: LogStatus,
    /// What may be active.
    effects: BTreeMap<Effect, Origin>,
    /// The state that the latest request verified.
    process: ProcessState,
    /// Whether `start` has succeeded without effect, since this was last taken.
    stayed_down: bool,
    /// Whether this session has stopped the node, and no start has been tried since.
    awaits_start: bool,
    early_ends: BTreeSet<EarlyEnd>,
    /// When an agent last confirmed a change.
    changed: Option<Instant>,
    /// The command of the next start, and whether that runs the other version.
    start: (String, bool),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    LatestSession,
    EarlierSession,
}

/// Why a fault ended before growler healed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EarlyEnd {
    /// The lease was over.
    LostAgent,
    /// Something else started the stopped node.
    Restart,
}

impl RemoteNode {
    /// Starts the agent, and takes the node's lock. Its effects are then those that earlier runs have left.
    pub async fn connect(config: AgentConfig) -> Result<Self, ConnectError> {
        let exits = Arc::new(Mutex::new(ExitLog::new(config.spec.shutdown_timeout)));
        if config.spec.is_owned {
            exits.lock().note_started();
        }
        let session = Session::open(&config, &exits).await?;
        let state = State {
            effects: session.opened.effects.iter().map(|effect| (*effect, Origin::EarlierSession)).collect(),
            session,
            failure: None,
            expiry: None,
            log: LogStatus::default(),
            process: ProcessState::Running,
            stayed_down: false,
            awaits_start: false,
            early_ends: BTreeSet::new(),
            changed: None,
            start: (config.spec.start.clone(), false),
        };

        let shared = Arc::new(Shared { config, state: Mutex::new(state), exits, reconnected: Notify::new() });
        let reconnecting = tokio::spawn(Arc::clone(&shared).stay_connected()).abort_handle();
        Ok(Self { shared, reconnecting })
    }

    /// Ends the lease, and frees the node for the next run.
    pub async fn close(&self) {
        self.reconnecting.abort();
        self.shared.session().close().await;
    }

    /// The latest status, with the counters of all sessions.
    #[must_use]
    pub fn status(&self) -> Status {
        self.shared.state.lock().status()
    }

    /// The last verified state.
    #[must_use]
    pub fn state(&self) -> ProcessState {
        let state = self.shared.state.lock();
        let exits = self.shared.exits.lock();
        // The nemesis gives a dead node up, but one whose host reboots may come back.
        let is_dead = state.session.status().is_down && exits.was_started() && !exits.is_lost();
        if is_dead { ProcessState::Dead } else { state.process }
    }

    /// Asks for the latest status. If the agent is slow or lost, the last one stays.
    pub async fn refresh(&self) {
        let _ = timeout(REFRESH_WAIT, self.call(Request::Look)).await;
    }

    /// Lists its processes once those that this run has started are old enough to be missed.
    pub async fn list_settled_processes(&self) {
        if self.was_started() {
            sleep(SETTLED_AGE).await;
        }
        let _ = timeout(REFRESH_WAIT, self.call(Request::ListProcesses)).await;
    }

    /// Waits, without a limit, until an agent has confirmed what became of the node before `end`.
    pub async fn confirm_exits(&self, end: Instant) {
        self.refresh().await;
        while !self.shared.exits.lock().is_complete(end) {
            sleep(CONFIRMATION_POLL).await;
        }
    }

    /// Takes its exits before `end`. The last is repeated while the node is down.
    #[must_use]
    pub fn take_exits(&self, end: Instant) -> Vec<RemoteExit> {
        self.shared.exits.lock().take(end)
    }

    /// The exits before `end` that are certain already, and the ends of its supervised servers. Nothing is taken.
    #[must_use]
    pub fn preview(&self, end: Instant) -> (Vec<RemoteExit>, Vec<(Instant, ServerEnd)>) {
        self.shared.exits.lock().preview(end)
    }

    /// Gives its manager until `deadline` after `end` to replace the processes that were missing then.
    pub async fn await_processes(&self, end: Instant) {
        while self.shared.exits.lock().companions.awaits_any(end)
            && Moment::of(end).elapsed() < self.shared.config.spec.deadline
        {
            sleep(CONFIRMATION_POLL).await;
        }
    }

    /// Takes the ends of its other processes before `end`. One is repeated while its process is missing.
    #[must_use]
    pub fn take_process_ends(&self, end: Instant) -> Vec<ProcessEnd> {
        self.shared.exits.lock().companions.take(end)
    }

    /// The ends of its supervised servers since the last call.
    #[must_use]
    pub fn take_server_ends(&self) -> Vec<(Instant, ServerEnd)> {
        std::mem::take(&mut self.shared.exits.lock().server_ends)
    }

    /// The programs that only its cgroup names, and that have lost a process since the last call.
    #[must_use]
    pub fn take_cgroup_losses(&self) -> BTreeSet<String> {
        self.shared.exits.lock().companions.take_cgroup_losses()
    }

    /// The effects whose heal has not been verified.
    #[must_use]
    pub fn effects(&self) -> Vec<Effect> {
        self.shared.state.lock().effects.keys().copied().collect()
    }

    /// Whether the lease of this effect is over. It must then be healed, and not changed.
    #[must_use]
    pub fn has_expired(&self, effect: Effect) -> bool {
        let state = self.shared.state.lock();
        let origin = state.effects.get(&effect);
        origin.is_some_and(|origin| *origin == Origin::EarlierSession || state.session.end().is_some())
    }

    /// Whether it has a session now.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.shared.session().end().is_none()
    }

    /// The latest end of a lease.
    #[must_use]
    pub fn expiry(&self) -> Option<LeaseExpiry> {
        let state = self.shared.state.lock();
        state.session.end().map(|end| LeaseExpiry::new(end.at, None)).or(state.expiry)
    }

    /// When an agent last confirmed an injection or a heal. None while an expired effect awaits that.
    #[must_use]
    pub fn last_change(&self) -> Option<Instant> {
        let is_unconfirmed = self.effects().into_iter().any(|effect| self.has_expired(effect));
        self.shared.state.lock().changed.filter(|_| !is_unconfirmed)
    }

    /// Whether this run has started the node.
    #[must_use]
    pub fn was_started(&self) -> bool {
        self.shared.exits.lock().was_started()
    }

    /// Whether `start` has succeeded without effect since the last call.
    #[must_use]
    pub fn take_stayed_down(&self) -> bool {
        std::mem::take(&mut self.shared.state.lock().stayed_down)
    }

    /// Why faults have ended early since the last call.
    #[must_use]
    pub fn take_early_ends(&self) -> BTreeSet<EarlyEnd> {
        std::mem::take(&mut self.shared.state.lock().early_ends)
    }

    /// Asks whether the node is down. An error means that its state is unknown.
    pub async fn is_down(&self) -> Result<bool, String> {
        self.call(Request::Look).await?;
        Ok(self.status().is_down)
    }

    /// The error says what the host lacks, with the remedy.
    pub async fn check(&self, facility: Facility) -> Result<(), String> {
        self.call(Request::Check(facility)).await.map(drop)
    }

    /// Stops the node, until [`Effect::Down`] is healed. Returns whether a graceful stop needed SIGKILL, if that is known.
    pub async fn stop(&self, is_graceful: bool, restart: String) -> Result<Option<bool>, String> {
        // A process that has just returned must be seen before it is stopped.
        if self.status().pid().is_none() {
            self.refresh().await;
        }
        let response =
            self.inject(Effect::Down, Request::Stop { is_graceful, restart: Some(restart) }).await?;

        let mut state = self.shared.state.lock();
        let Response::Stopped { was_killed } = response else {
            state.effects.remove(&Effect::Down);
            return Err("it was already down".to_owned());
        };
        state.process = ProcessState::Dead;
        state.awaits_start = true;
        state.effects.remove(&Effect::Paused);
        state.effects.remove(&Effect::Upgraded);
        Ok(was_killed)
    }

    /// Stops the node for good: gracefully, if it has a command for that.
    pub async fn remove(&self) -> Result<(), String> {
        self.await_session().await;
        let is_graceful = self.shared.config.spec.shutdown.is_some();
        self.call(Request::Stop { is_graceful, restart: None }).await.map(drop)
    }

    /// The node has left its cluster: the end of the lease must not restart it.
    pub fn retire(&self) {
        let mut state = self.shared.state.lock();
        state.effects.remove(&Effect::Down);
        drop(state.session.send(Request::Retire));
    }

    /// Sets the command of the next start.
    pub fn select_start(&self, command: String, is_upgrade: bool) {
        self.shared.state.lock().start = (command, is_upgrade);
    }

    /// Starts the node, unless it runs. If it crashes at once, this succeeds and its state is dead.
    pub async fn start(&self) -> Result<(), String> {
        let (command, is_upgrade) = self.shared.state.lock().start.clone();
        let is_first_attempt = std::mem::take(&mut self.shared.state.lock().awaits_start);
        let is_heal = self.effects().contains(&Effect::Down);
        let request = Request::Start { command, is_upgrade, is_heal };
        self.shared.exits.lock().note_start_request();
        let response = if is_upgrade {
            self.inject(Effect::Upgraded, request).await?
        } else {
            self.call(request).await?
        };

        let mut state = self.shared.state.lock();
        state.stayed_down |= response == Response::StayedDown;
        if is_first_attempt && response == Response::Unchanged {
            state.early_ends.insert(EarlyEnd::Restart);
        }
        if response.into_started()? {
            self.shared.exits.lock().note_started();
        }
        if state.process == ProcessState::Dead {
            state.process = ProcessState::Running;
        }
        Ok(())
    }

    /// Pauses the node, until [`Effect::Paused`] is healed.
    pub async fn pause(&self) -> Result<(), String> {
        self.inject(Effect::Paused, Request::Pause).await?;
        self.shared.state.lock().process = ProcessState::Stopped;
        Ok(())
    }

    /// Replaces what the node drops, until [`Effect::Filtered`] is healed.
    pub async fn filter(&self, filter: Filter) -> Result<(), String> {
        self.inject(Effect::Filtered, Request::Filter(filter)).await.map(drop)
    }

    /// Begins or ends the reports of its traffic. A lost agent only costs evidence.
    pub fn trace(&self, is_on: bool) {
        drop(self.shared.session().send(Request::Trace(is_on)));
    }

    /// Asks for a report of its traffic at once. The future ends when that has arrived, and may be dropped.
    pub fn report_traffic(&self) -> impl Future<Output = ()> {
        let session = self.shared.session();
        let response = session.send(Request::ReportTraffic);
        async move { _ = select(response, pin!(session.ended())).await }
    }

    /// The reports since the last call.
    #[must_use]
    pub fn take_traffic(&self) -> Vec<TrafficReport> {
        std::mem::take(&mut self.shared.session().traffic.lock())
    }

    /// Sets the node's clock, until [`Effect::Skewed`] is healed.
    pub async fn skew(&self, setting: ClockSetting) -> Result<(), String> {
        self.inject(Effect::Skewed, Request::Skew(setting)).await.map(drop)
    }

    /// How far the node's clock is from its host's.
    pub async fn clock_offset_ns(&self) -> Result<i64, String> {
        match self.call(Request::ReadClock).await? {
            Response::Clock { offset_ns } => Ok(offset_ns),
            other => Err(format!("the agent responded with {other:?}")),
        }
    }

    /// The sockets of the processes that `pid` names.
    pub async fn sockets(&self) -> Result<Sockets, String> {
        match self.call(Request::ListSockets).await? {
            Response::Sockets(sockets) => Ok(sockets),
            other => Err(format!("the agent responded with {other:?}")),
        }
    }

    /// Tries once to heal an effect, and forgets it if the agent confirms that.
    pub async fn heal(&self, effect: Effect) -> Result<(), String> {
        self.await_session().await;
        match effect {
            // Whatever the journal says: a reboot may have erased it.
            Effect::Down => self.start().await?,
            Effect::Upgraded => {
                self.shared.exits.lock().note_start_request();
                self.call(Request::Heal(effect)).await?;
            }
            _ => _ = self.call(Request::Heal(effect)).await?,
        }

        let mut state = self.shared.state.lock();
        state.effects.remove(&effect);
        state.changed = Some(Instant::now());
        if effect == Effect::Paused && state.process == ProcessState::Stopped {
            state.process = ProcessState::Running;
        }
        Ok(())
    }

    async fn await_session(&self) {
        let reconnected = self.shared.reconnected.notified();
        if self.shared.session().end().is_some() {
            let _ = timeout(RECONNECT_WAIT, reconnected).await;
        }
    }

    async fn call(&self, request: Request) -> Result<Response, String> {
        let session = self.shared.state.lock().live_session()?;
        session.call(request).await
    }

    /// Notes the effect first: a request may be applied although its response is lost.
    async fn inject(&self, effect: Effect, request: Request) -> Result<Response, String> {
        let session = {
            let mut state = self.shared.state.lock();
            let session = state.live_session()?;
            state.effects.insert(effect, Origin::LatestSession);
            session
        };

        let response = session.call(request).await?;
        self.shared.state.lock().changed = Some(Instant::now());
        Ok(response)
    }
}

impl Drop for RemoteNode {
    fn drop(&mut self) {
        self.reconnecting.abort();
        self.shared.session().abandon("the run is over");
    }
}

impl Shared {
    fn session(&self) -> Arc<Session> {
        Arc::clone(&self.state.lock().session)
    }

    fn note_lost_agent(&self) {
        let mut state = self.state.lock();
        if state.effects.values().any(|origin| *origin == Origin::LatestSession) {
            state.early_ends.insert(EarlyEnd::LostAgent);
        }

        let mut exits = self.exits.lock();
        exits.note_lost_agent();
        if state.effects.contains_key(&Effect::Upgraded) {
            // The host now rolls the node back, which also starts one that has crashed.
            exits.note_start_request();
        }
    }

    async fn stay_connected(self: Arc<Self>) {
        loop {
            let reason = self.session().ended().await;
            self.note_lost_agent();
            tracing::warn!("lost the agent of {}: {reason}; reconnecting", self.config.spec.name);

            let mut backoff = FIRST_BACKOFF;
            let session = loop {
                sleep(backoff).await;
                backoff = (backoff * 2).min(BACKOFF_MAX);
                match Session::open(&self.config, &self.exits).await {
                    Ok(session) => break session,
                    Err(e) => self.state.lock().failure = Some(e),
                }
            };

            self.state.lock().replace_session(session);
            self.reconnected.notify_waiters();
        }
    }
}

impl State {
    fn live_session(&self) -> Result<Arc<Session>, String> {
        let Some(end) = self.session.end() else { return Ok(Arc::clone(&self.session)) };
        Err(format!("the agent was lost: {}", self.failure.as_ref().map_or(end.reason, ToString::to_string)))
    }

    fn status(&self) -> Status {
        let mut status = self.session.status();
        status.log.interruptions += self.log.interruptions;
        status.log.failures += self.log.failures;
        status
    }

    fn replace_session(&mut self, session: Arc<Session>) {
        let opened = &session.opened;
        let healed_ago = opened.healed_ago.filter(|_| opened.effects.is_empty());
        let healed = healed_ago.and_then(|ago| Instant::now().checked_sub(ago));
        self.expiry = self.session.end().map(|end| LeaseExpiry::new(end.at, healed));

        let effects = self.effects.keys().chain(&opened.effects);
        self.effects = effects.map(|effect| (*effect, Origin::EarlierSession)).collect();
        self.log = self.status().log;
        self.log.interruptions += 1;
        self.awaits_start = false;
        self.failure = None;
        self.session = session;
    }
}
