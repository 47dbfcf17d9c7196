//! Turns the exits, interventions and log alarms of a cluster file's nodes into events for the node log.
//!
//! The *node log* is the run's record of what happened to its nodes. An *intervention* is an action of growler that may end a
//! node's process. A *log alarm* is a logged line that counts as a crash. A *shortage* is a lack of file descriptors or disk
//! space. A *window* is one of the consecutive runs of a *watch* (`growler watch`).

use std::time::{Duration, Instant};

use growler_nemesis::agent::exit_log::RemoteExit;
use growler_nemesis::cluster::Processes;
use growler_nemesis::platform::server_watch;
use growler_plan::NodeName;
use growler_results::files::node_log::last_log_lines;
use growler_results::verdict::node_events::{
    Controller, EndCause, Exit, NodeEvent, ProcessEnd, Setting, Time,
};

use super::OwnCluster;
use super::agents::{Agents, CONFIRMATION_TIME};
use crate::clock::RunClock;
use crate::interrupt::Interrupt;
use crate::spec::Lifecycle;
use crate::target::shortage;

/// A command may explain the end of a container's process, if another appears within five seconds.
const EXPLAINED_WITHIN: Duration = Duration::from_secs(6);

impl OwnCluster {
    pub(in crate::target) fn setting(&self) -> Setting {
        let mut setting = Setting { deadline: self.nodes.file.deadline, ..Setting::default() };
        for (name, node) in &self.nodes.file.nodes {
            let controller = match node.lifecycle {
                Lifecycle::Process(_) => Controller::Local,
                Lifecycle::Agent(_) if self.nodes.file.owns(name) => Controller::Stack,
                Lifecycle::Agent(_) => Controller::Agent,
                Lifecycle::Commands(_) => Controller::Commands,
                Lifecycle::Attached => Controller::External,
            };
            setting.nodes.insert(name.clone(), controller);
        }

        setting.are_watched = match self.nodes.agents.get() {
            Some(agents) => !agents.has_foreign_node(),
            None => setting.nodes.values().any(|controller| *controller == Controller::Local),
        };
        setting
    }

    /// The shortage that kept a node from starting, if any.
    pub(in crate::target) fn start_shortage(&self, clock: RunClock) -> Option<NodeEvent> {
        self.nodes.runner.shortage.event(clock)
    }

    /// Describes the shortage if a disk that holds the nodes' data is full.
    pub(in crate::target) fn disk_shortage(&self) -> Option<String> {
        let docker_root = self.nodes.stack.as_ref().map(|stack| stack.docker_root.as_path());
        shortage::of_room(&self.data).or_else(|| shortage::of_docker_room(docker_root?))
    }

    pub(in crate::target) fn own_exit_time(&self, node: &str) -> Option<Instant> {
        self.nodes.processes.latest_own_exit(node).map(|exit| exit.time)
    }

    /// The last line that a node which is growler's child process logged before `exit`. `None` if there is none.
    pub(in crate::target) fn last_line(&self, exit: &growler_nemesis::process::Exit) -> Option<String> {
        let log = self.nodes.processes.log(&exit.node)?;
        let own = self.nodes.processes.own_exit_until(&exit.node, exit.time)?;
        last_log_lines(&log, own.log_length).pop()
    }

    /// Takes the exits of growler's child processes that growler did not cause, since the last call.
    pub(in crate::target) fn take_local_exits(&self) -> Vec<growler_nemesis::process::Exit> {
        let mut exits = self.nodes.processes.unexpected_exits();
        let taken = std::mem::replace(&mut *self.exits_taken.lock(), exits.len());
        exits.split_off(taken)
    }

    /// Takes the node log's events, except the exits of growler's child processes, for a run or a window of a watch that ends at
    /// `end`. It first waits for any agents (growler processes on the nodes' hosts) to confirm their nodes' exits; `interrupt`
    /// shortens that wait.
    pub(in crate::target) async fn take_events(
        &self,
        clock: RunClock,
        end: Instant,
        interrupt: &Interrupt,
    ) -> Vec<NodeEvent> {
        let exits = match self.nodes.agents.get() {
            Some(agents) => confirmed_exits(agents, end, interrupt).await,
            None => Vec::new(),
        };

        // An exit is reported again in the next window if its node is still down, so keep the interventions that may explain it.
        let interventions = &self.nodes.runner.interventions;
        let mut kept = Vec::new();
        for (node, exit) in &exits {
            kept.extend(interventions.during(node, exit.last_seen, exit.returned.unwrap_or(exit.time())));
        }

        let mut events = interventions.take_events(clock, end, &kept);
        events.extend(exits.into_iter().map(|(node, exit)| remote_exit(node, &exit, clock)));
        for (node, ended) in
            self.nodes.agents.get().into_iter().flat_map(|agents| agents.take_process_ends(end))
        {
            events.push(NodeEvent::ProcessEnd(ProcessEnd {
                node,
                program: ended.program,
                cause: ended.cause.map(end_cause),
                waited_until: clock.now(),
                noticed: clock.time_of(ended.noticed),
                replaced: ended.replaced.map(|time| clock.time_of(time)),
                node_down: ended.node_down.map(|time| clock.time_of(time)),
            }));
        }

        let mut server_ends = self.nodes.servers.take_ends();
        server_ends.extend(self.nodes.agents.get().into_iter().flat_map(Agents::take_server_ends));
        events.extend(
            server_ends.into_iter().map(|(node, time, end)| server_end(node, clock.time_of(time), end)),
        );

        if let Some(stack) = &self.nodes.stack {
            let reason = unless_abandoned(stack.why_agents_are_lost(), end, interrupt).await.flatten();
            events.extend(reason.map(|reason| NodeEvent::AgentsLost { reason }));
        }
        events.extend(self.failed_services(clock, interrupt).await);

        events.extend(self.nodes.disk_faults.take_events(clock));
        for (name, node) in &self.nodes.file.nodes {
            events.extend(self.nodes.disk_faults.take_alarms(name, &node.alarms, clock));
        }
        events
    }

    /// The new alarms, and the ends of the processes that growler created, apart from its children. Nothing is taken.
    pub(in crate::target) fn preview_failures(&self, clock: RunClock) -> Vec<NodeEvent> {
        let mut events = Vec::new();
        let mut server_ends = self.nodes.servers.ends();
        let settled = Instant::now().checked_sub(EXPLAINED_WITHIN).filter(|_| self.nodes.file.is_ours());
        for ((node, remote), settled) in
            self.nodes.agents.get().into_iter().flat_map(Agents::remotes).zip(settled.into_iter().cycle())
        {
            let (exits, ends) = remote.preview(settled);
            events.extend(exits.iter().map(|exit| remote_exit(node.clone(), exit, clock)));
            server_ends.extend(
                ends.into_iter()
                    .filter(|(time, _)| *time < settled)
                    .map(|(time, end)| (node.clone(), time, end)),
            );
        }
        events.extend(
            server_ends.into_iter().map(|(node, time, end)| server_end(node, clock.time_of(time), end)),
        );
        for (name, node) in &self.nodes.file.nodes {
            events.extend(self.nodes.disk_faults.preview_alarms(name, &node.alarms, clock));
        }
        events
    }

    pub(in crate::target) fn preview_interventions(&self, clock: RunClock) -> Vec<NodeEvent> {
        [self.nodes.runner.interventions.events(clock), self.nodes.disk_faults.preview_faults(clock)].concat()
    }

    /// Events for the services of a stack that are not nodes, and have failed. Empty without a stack.
    pub(crate) async fn failed_services(&self, clock: RunClock, interrupt: &Interrupt) -> Vec<NodeEvent> {
        let Some(stack) = &self.nodes.stack else { return Vec::new() };
        let failures = stack.failed_services(&self.nodes.file, clock);
        unless_abandoned(failures, Instant::now(), interrupt).await.unwrap_or_default()
    }
}

async fn confirmed_exits(
    agents: &Agents,
    end: Instant,
    interrupt: &Interrupt,
) -> Vec<(NodeName, RemoteExit)> {
    unless_abandoned(agents.confirm_exits(end), end, interrupt).await;
    agents.take_exits(end)
}

/// Awaits `inquiry`. After an interruption, gives up once `CONFIRMATION_TIME` has passed since `began`.
async fn unless_abandoned<T>(
    inquiry: impl Future<Output = T>,
    began: Instant,
    interrupt: &Interrupt,
) -> Option<T> {
    let interrupted = async {
        interrupt.wait().await;
        tokio::time::sleep(CONFIRMATION_TIME.saturating_sub(began.elapsed())).await;
    };
    tokio::select! {
        result = inquiry => Some(result),
        () = interrupted => None,
    }
}

fn server_end(node: NodeName, at: Time, end: server_watch::ServerEnd) -> NodeEvent {
    NodeEvent::ServerEnd { node, at, program: end.program, cause: end_cause(end.cause) }
}

fn end_cause(cause: server_watch::EndCause) -> EndCause {
    match cause {
        server_watch::EndCause::Crash(signal) => EndCause::Crash(signal),
        server_watch::EndCause::Failure(status) => EndCause::Failure(status),
        server_watch::EndCause::Killed(signal) => EndCause::Killed(signal),
        server_watch::EndCause::Exit => EndCause::Exit,
        server_watch::EndCause::Unknown => EndCause::Unknown,
        server_watch::EndCause::Brief => EndCause::Brief,
    }
}

fn remote_exit(node: NodeName, exit: &RemoteExit, clock: RunClock) -> NodeEvent {
    NodeEvent::Exit(Exit {
        node,
        kind: exit.kind,
        status: None,
        last_line: None,
        last_seen: clock.time_of(exit.last_seen),
        noticed: clock.time_of(exit.noticed),
        returned: exit.returned.map(|returned| clock.time_of(returned)),
    })
}
