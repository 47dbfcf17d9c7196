//! A node behind an agent, across sessions: reconnects, and remembers each effect until an agent confirms its heal.

mod loss;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

use super::deaths::{SHUTDOWN_GRACE, Sighting};
use super::protocol::{
    ConnectError, Counters, Effect, Facility, Filter, LogStatus, Request, Response, Sockets, Status,
};
use super::session::{AgentConfig, Session};
use crate::cluster::lease::LeaseExpiry;
use crate::cluster::{ClockSetting, ProcessState};

const FIRST_BACKOFF: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(3);
/// How long one attempt to heal waits for a new session.
const RECONNECT_WAIT: Duration = Duration::from_secs(2);

/// A node that an agent controls. Dropping it ends the lease.
pub struct RemoteNode {
    shared: Arc<Shared>,
    reconnecting: AbortHandle,
}

struct Shared {
    config: AgentConfig,
    state: Mutex<State>,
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
    counters: Counters,
    log: LogStatus,
    /// What may be active.
    effects: BTreeMap<Effect, Origin>,
    /// The state that the latest request verified.
    process: ProcessState,
    /// Whether this run has started the node. Only then is its death a crash: others may stop their own nodes.
    was_started: bool,
    /// Whether `start` has succeeded without effect, since this was last taken.
    stayed_down: bool,
    /// When it last died under an earlier agent.
    last_death: Option<Instant>,
    /// Whether an earlier agent saw it crash.
    has_crashed: bool,
    /// When it went down with an earlier agent, since this was last taken.
    loss: Option<Instant>,
    /// What the last agent saw, until this one knows the state of the node.
    unconfirmed: Option<Sighting>,
    /// A fault explains a loss in these periods.
    excused: Vec<RangeInclusive<Instant>>,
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

impl RemoteNode {
    /// Starts the agent, and takes the node's lock. Its effects are then those that earlier runs have left.
    pub async fn connect(config: AgentConfig) -> Result<Self, ConnectError> {
        let session = Session::open(&config).await?;
        let state = State {
            effects: session.opened.effects.iter().map(|effect| (*effect, Origin::EarlierSession)).collect(),
            session,
            failure: None,
            expiry: None,
            counters: Counters::new(),
            log: LogStatus::default(),
            process: ProcessState::Running,
            was_started: false,
            last_death: None,
            has_crashed: false,
            loss: None,
            unconfirmed: None,
            excused: Vec::new(),
            stayed_down: false,
            changed: None,
            start: (config.spec.start.clone(), false),
        };

        let shared = Arc::new(Shared { config, state: Mutex::new(state), reconnected: Notify::new() });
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
        if state.is_dead_on_live_host() { ProcessState::Dead } else { state.process }
    }

    /// When a dead node went down. If it was never seen running after its start, this is the end of that start.
    #[must_use]
    pub fn last_death(&self) -> Option<Instant> {
        self.shared.state.lock().last_death()
    }

    /// Whether the agent was lost with its dead node. If the death is recent, it waits to see that.
    pub async fn died_with_agent(&self) -> bool {
        let deaths = self.shared.session().deaths();
        if let Some(death) = deaths.unexplained.filter(|_| !deaths.has_crash()) {
            sleep(SHUTDOWN_GRACE.saturating_sub(death.elapsed())).await;
            let _ = timeout(SHUTDOWN_GRACE, self.call(Request::Look)).await;
        }
        !self.shared.state.lock().has_crashed()
    }

    /// Its exits so far were harmless, like that of a member that has left.
    pub fn forget_exits(&self) {
        let mut state = self.shared.state.lock();
        state.has_crashed = false;
        state.session.forget_unexplained_death();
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
        self.shared.state.lock().was_started
    }

    /// Whether `start` has succeeded without effect since the last call.
    #[must_use]
    pub fn take_stayed_down(&self) -> bool {
        std::mem::take(&mut self.shared.state.lock().stayed_down)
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
        let response =
            self.inject(Effect::Down, Request::Stop { is_graceful, restart: Some(restart) }).await?;

        let mut state = self.shared.state.lock();
        let Response::Stopped { was_killed } = response else {
            state.effects.remove(&Effect::Down);
            return Err("it was already down".to_owned());
        };
        state.process = ProcessState::Dead;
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
        let request = Request::Start { command, is_upgrade };
        let response = if is_upgrade {
            self.inject(Effect::Upgraded, request).await?
        } else {
            self.call(request).await?
        };

        let mut state = self.shared.state.lock();
        state.stayed_down |= response == Response::StayedDown;
        state.was_started |= response.into_started()?;
        state.session.note_start();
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
            Effect::Upgraded => self.roll_back().await?,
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

    /// The agent stops the node for this, so a failure may leave an outage to be healed.
    async fn roll_back(&self) -> Result<(), String> {
        let was_running = self.status().pid.is_some();
        let response = self.call(Request::Heal(Effect::Upgraded)).await;
        if response.is_err() && was_running && self.status().pid.is_none() {
            self.select_start(self.shared.config.spec.start.clone(), false);
            self.shared.state.lock().effects.insert(Effect::Down, Origin::LatestSession);
        }
        response?;

        // After such a failure, the agent has nothing left to roll back.
        let is_upgrade = self.shared.state.lock().start.1;
        if !is_upgrade && self.effects().contains(&Effect::Down) {
            self.start().await?;
            self.shared.state.lock().effects.remove(&Effect::Down);
        } else if was_running {
            self.shared.session().note_start();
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

    async fn stay_connected(self: Arc<Self>) {
        loop {
            let reason = self.session().ended().await;
            tracing::warn!("lost the agent of {}: {reason}; reconnecting", self.config.spec.name);

            let mut backoff = FIRST_BACKOFF;
            let session = loop {
                sleep(backoff).await;
                backoff = (backoff * 2).min(BACKOFF_MAX);
                match Session::open(&self.config).await {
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
        for (peer, counters) in &self.counters {
            for (name, count) in counters {
                *status.counters.entry(peer.clone()).or_default().entry(name.clone()).or_default() += count;
            }
        }
        status
    }

    fn last_death(&self) -> Option<Instant> {
        self.session.deaths().last.or(self.last_death)
    }

    /// Whether a node that this run has started is down, and its agent was not lost with it.
    fn is_dead_on_live_host(&self) -> bool {
        let is_host_up = self.session.end().is_none() || self.has_outlived_node();
        self.was_started && self.session.status().is_down && is_host_up
    }

    /// Whether the node does not run, and the agent that saw it die went on reporting.
    fn has_outlived_node(&self) -> bool {
        let deaths = self.session.deaths();
        let is_outlived =
            if deaths.last.is_some() { deaths.has_outlived(deaths.last) } else { self.has_crashed };
        is_outlived && self.session.status().pid.is_none()
    }

    fn has_crashed(&self) -> bool {
        self.has_crashed || self.session.deaths().has_crash()
    }

    fn replace_session(&mut self, session: Arc<Session>) {
        let opened = &session.opened;
        let healed_ago = opened.healed_ago.filter(|_| opened.effects.is_empty());
        let healed = healed_ago.and_then(|ago| Instant::now().checked_sub(ago));
        self.expiry = self.session.end().map(|end| LeaseExpiry::new(end.at, healed));

        let effects = self.effects.keys().chain(&opened.effects);
        self.effects = effects.map(|effect| (*effect, Origin::EarlierSession)).collect();
        let totals = self.status();
        self.counters = totals.counters;
        self.log = totals.log;
        self.log.interruptions += 1;
        self.failure = None;
        self.last_death = self.last_death();
        self.has_crashed = self.has_crashed();
        // The host may have been rebooted.
        self.was_started &= self.has_outlived_node() || !opened.status.is_down;
        self.detect_loss();
        self.unconfirmed = self.unconfirmed.or(self.last_sighting());
        self.session = session;
        self.detect_loss();
    }
}
