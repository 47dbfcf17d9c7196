//! Runs the maintenance commands throughout the main phase, whatever faults are active, and logs how each run ended.
//!
//! A *maintenance command* is one under `[maintenance.NAME]` in a cluster file. It runs repeatedly, to age the system as long use
//! would. A *scenario* is a short sequence of faults that waits for the cluster's reactions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use growler_checker::finding::{Note, NoteKind};
use growler_nemesis::cluster::{Cluster, ProcessState};
use growler_nemesis::roster::Roster;
use growler_plan::NodeName;
use growler_results::verdict::node_events::{NodeEvent, Period, Time};
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use tokio::sync::Notify;
use tokio::task::JoinSet;

use crate::clock::RunClock;
use crate::run::Run;
use crate::run::recording::node_log::NodeLog;
use crate::spec::{Maintenance, TestSpec};
use crate::target::{Maintainer, System};

/// Lets scenarios see and start the maintenance commands.
#[derive(Debug, Default)]
pub(in crate::run) struct MaintenanceControl {
    running: AtomicUsize,
    due: Notify,
}

impl MaintenanceControl {
    pub(super) fn is_running(&self) -> bool {
        self.running.load(Ordering::Relaxed) > 0
    }

    /// Makes each command that is waiting between two runs start at once.
    pub(super) fn start_now(&self) {
        self.due.notify_waiters();
    }
}

/// One maintenance command, and what is needed to run it repeatedly.
struct Routine {
    name: String,
    command: Maintenance,
    maintainer: Maintainer,
    control: Arc<MaintenanceControl>,
    cluster: Arc<dyn Cluster>,
    roster: Roster,
    log: NodeLog,
    clock: RunClock,
    rng: ChaCha8Rng,
}

/// One run of a command. It is logged when it is dropped, because even a cancelled command may have restarted a process.
struct Attempt<'a> {
    routine: &'a Routine,
    node: &'a str,
    from: Time,
    error: Option<String>,
}

impl<'a> Attempt<'a> {
    fn begin(routine: &'a Routine, node: &'a str) -> Self {
        routine.control.running.fetch_add(1, Ordering::Relaxed);
        Self { routine, node, from: routine.clock.now(), error: Some(unfinished(&routine.name)) }
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        let Routine { name, control, log, clock, .. } = self.routine;
        control.running.fetch_sub(1, Ordering::Relaxed);

        let period = Period { from: self.from, until: Some(clock.now()) };
        let node = self.node.to_owned();
        log.append(NodeEvent::Maintenance { name: name.clone(), node, period, error: self.error.take() });
    }
}

fn unfinished(name: &str) -> String {
    format!("{name}: it did not finish")
}

impl Run {
    /// Starts a task for each maintenance command, which runs it repeatedly on a random running member. Dropping the tasks ends
    /// the commands. There are none without a cluster file.
    pub(in crate::run) fn start_maintenance(
        &self,
        system: &System,
        roster: &Roster,
        control: &Arc<MaintenanceControl>,
    ) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        let Some(cluster) = system.own_cluster() else { return tasks };

        let mut seeds = ChaCha8Rng::seed_from_u64(self.spec.seeds.stream("maintenance"));
        for (name, command) in self.spec.faults.maintenance.clone() {
            let routine = Routine {
                name,
                command,
                maintainer: cluster.maintainer(),
                control: Arc::clone(control),
                cluster: cluster.cluster(),
                roster: roster.clone(),
                log: self.node_log.clone(),
                clock: self.clock,
                rng: ChaCha8Rng::seed_from_u64(seeds.random()),
            };
            tasks.spawn(routine.repeat());
        }
        tasks
    }
}

impl Routine {
    async fn repeat(mut self) {
        loop {
            if let Some(node) = self.running_members().choose(&mut self.rng).cloned() {
                let mut attempt = Attempt::begin(&self, &node);
                attempt.error = self.maintainer.run(&self.name, &self.command.run, &node).await.err();
            }
            let pause = self.command.pause().mul_f64(self.rng.random_range(0.5..1.5));
            let _ = tokio::time::timeout(pause, self.control.due.notified()).await;
        }
    }

    /// The serving members, without those whose process is known to be paused or dead. A command for a paused node would wait
    /// until the heal, and meanwhile the other nodes would get no maintenance.
    fn running_members(&self) -> Vec<NodeName> {
        let mut members = self.roster.serving();
        if let Some(processes) = self.cluster.processes() {
            members.retain(|node| processes.state(node) == ProcessState::Running);
        }
        members
    }
}

/// How often each of the run's maintenance commands succeeded, by name, according to `log`.
pub(super) fn successes(spec: &TestSpec, log: &[NodeEvent]) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for name in spec.faults.maintenance.keys() {
        let successes = errors(name, log).filter(Option::is_none);
        counts.insert(name.clone(), successes.count() as u64);
    }
    counts
}

/// The longest error, in bytes, that the summary shows. A longer one goes into a note that only `-v` shows.
const ERROR_SHOWN_MAX: usize = 250;

/// Notes on the commands that never succeeded, each with its first error. Other failures are not reported, since a fault may
/// have been active.
pub(super) fn notes(spec: &TestSpec, log: &[NodeEvent]) -> Vec<Note> {
    let mut notes = Vec::new();
    for (name, _) in successes(spec, log).iter().filter(|(_, count)| **count == 0) {
        let error = errors(name, log).flatten().next().cloned();
        let why = error.unwrap_or_else(|| unfinished(name));
        if why.len() <= ERROR_SHOWN_MAX {
            notes.push(Note::remark(format!("a maintenance command never succeeded: {why}")));
        } else {
            notes.push(Note::remark(format!(
                "a maintenance command never succeeded: {name}; -v shows its error"
            )));
            notes.push(Note::new(NoteKind::Detail, why));
        }
    }
    notes
}

/// One item for each logged run of the command with this name: its error, or `None` if it succeeded.
fn errors<'a>(command: &'a str, log: &'a [NodeEvent]) -> impl Iterator<Item = Option<&'a String>> {
    log.iter().filter_map(move |event| match event {
        NodeEvent::Maintenance { name, error, .. } if name == command => Some(error.as_ref()),
        _ => None,
    })
}
