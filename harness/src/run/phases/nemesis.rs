//! Starts a run's nemesis, and decides when a main phase without `--time` is over.
//!
//! A *scenario* is a short sequence of faults that waits for the cluster's reactions. The `Host` is the scenarios' view of the
//! run. A write is *contended* if it overlaps another write of its key.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use growler_checker::history::{Event, EventType, Process};
use growler_nemesis::cluster::NemesisEvent;
use growler_nemesis::run::scenarios::run_scenarios;
use growler_nemesis::run::{Nemesis, NemesisReport};
use growler_nemesis::scenario::scheduler::ScenarioReport;
use growler_plan::Plan;
use growler_results::verdict::node_events::{NodeEvent, Round};
use tokio::task::JoinHandle;

use super::{EndReason, LOOK_EVERY, Scene};
use crate::run::Run;
use crate::run::control::Control;
use crate::run::faults::host::Host;
use crate::run::load::Load;
use crate::run::load::minimums::Minimums;
use crate::run::load::surge::Overtime;
use crate::run::recording::marks::Marks;
use crate::spec::{ClusterFile, Scenarios};
use crate::target::OwnCluster;

pub(super) type NemesisTask = JoinHandle<(NemesisReport, ScenarioReport)>;

impl Run {
    /// Spawns the nemesis, which also runs the scenarios if there is a `host`. The main phase is planned to begin at
    /// `main_start`. `next_index` is the next free index in the fault plan, to which the scenarios add their faults.
    pub(super) fn spawn_nemesis(
        &self,
        nemesis: Nemesis,
        host: Option<Host>,
        next_index: Arc<AtomicUsize>,
        main_start: Duration,
        control: &Control,
    ) -> NemesisTask {
        let stop = control.faults_end();
        let Some(host) = host else {
            return tokio::spawn(async move { (nemesis.run(stop).await, ScenarioReport::default()) });
        };
        let settings = self.spec.scenario_settings(main_start);
        tokio::spawn(run_scenarios(nemesis, settings, Box::new(host), next_index, stop))
    }

    /// The numbers of successes and contended writes that a run without `--time` must reach before it ends. With `--time`, there
    /// are no minimums.
    pub(super) fn minimums(&self, scene: &Scene<'_>) -> Minimums {
        let spec = &self.spec;
        let races = spec.load.concurrency > 1 && scene.driver.races() && spec.custom_model().is_none();
        match spec.load.longest.filter(|_| !spec.is_companion()) {
            Some(_) => Minimums::new(spec.min_ok(), races.then_some(spec.options.min_exposure)),
            None => Minimums::default(),
        }
    }

    /// Lets the load run until `planned_end`. Without `--time`, it runs until the nemesis has finished and the minimums are met,
    /// or its longest allowed time is up. A workload of test cases runs until they are done. Returns `Break` if the run is cut
    /// short, as by an interruption. The time for which checkpoints pause the load does not count.
    pub(super) async fn until_main_end(
        &mut self,
        planned_end: Duration,
        overtime: Option<Overtime>,
        nemesis: &NemesisTask,
        scene: &Scene<'_>,
        load: &Load,
        control: &Control,
    ) -> ControlFlow<EndReason> {
        if self.spec.ends_with_cases() {
            return self.until(Duration::MAX, scene, load, control).await;
        }
        if let Some(mut overtime) = overtime {
            loop {
                let flow = self.until(self.clock.elapsed() + LOOK_EVERY, scene, load, control).await;
                let served = load.counters.ok.load(Ordering::Relaxed);
                if self.is_cut(flow, load) || !overtime.continues(self.clock.elapsed(), served) {
                    return flow;
                }
            }
        }
        let Some(longest) = self.spec.load.longest else {
            loop {
                // During a pause the end recedes as fast as the clock advances, so each step must take some time.
                let end = planned_end + load.paused();
                let flow = self.until(end.max(self.clock.elapsed() + LOOK_EVERY), scene, load, control).await;
                if self.is_cut(flow, load) || end >= planned_end + load.paused() {
                    return flow;
                }
            }
        };
        let latest = planned_end + longest - self.spec.load.time;
        // Scripted scenarios may end the phase before its planned end, unless the workload paces restores by that time.
        let earliest = if self.spec.faults.script().is_some() && !self.spec.workload.needs_archive() {
            Duration::ZERO
        } else {
            planned_end
        };

        loop {
            let flow = self.until(self.clock.elapsed() + LOOK_EVERY, scene, load, control).await;
            let now = self.clock.elapsed();
            // The built-in scenarios themselves continue until the minimums are met, or cannot be.
            let is_decided = matches!(self.spec.faults.scenarios, Some(Scenarios::BuiltIn));
            let is_enough =
                now >= earliest && nemesis.is_finished() && (is_decided || !load.lacks_minimums());
            if self.is_cut(flow, load) || is_enough || now >= latest + load.paused() {
                return flow;
            }
        }
    }

    /// Whether the load has ended before its time.
    fn is_cut(&self, flow: ControlFlow<EndReason>, load: &Load) -> bool {
        flow.is_break() || self.test.timings.stopped_early.is_some() || load.is_exhausted()
    }

    /// Why the load should end now, if continuing would test nothing more: a fault could not be healed, or, with `--fail-fast`
    /// and scenarios but no `--allow`, the cluster missed two recovery deadlines in a row.
    pub(super) fn dead_end(&self, scene: &Scene<'_>) -> Option<&'static str> {
        if scene.system.own_cluster().is_some_and(OwnCluster::has_given_up) {
            return Some("a fault could not be healed");
        }

        // Without `--time`, the scenarios end such a run by themselves.
        let spec = &self.spec;
        let may_stop =
            spec.options.fail_fast && spec.faults.scenarios.is_some() && spec.options.allow.is_empty();
        (may_stop && self.node_log.read(stays_down)).then_some("the cluster missed two recoveries in a row")
    }

    pub(super) fn new_nemesis(&self, plan: Plan, scene: &Scene<'_>, loads: Vec<Arc<Load>>) -> Nemesis {
        let (log, clock) = (self.node_log.clone(), self.clock);
        // Where crashes are allowed, an exit under skew is one of them.
        let logs_skew = self.spec.target.cluster().is_some_and(ClusterFile::may_exit_under_skew)
            && !self.allows_crashes();
        let was_skewed = parking_lot::Mutex::new(false);
        let sink = move |event: NemesisEvent| {
            let mut was_skewed = was_skewed.lock();
            let event = Event::new(Process::Nemesis, EventType::Info, event.f, event.value);
            loads.iter().for_each(|load| load.record_fault(event.clone()));
            let is_active = logs_skew && loads[0].is_skewed();
            if std::mem::replace(&mut *was_skewed, is_active) != is_active {
                log.append(NodeEvent::UnpromisedSkew { at: clock.now(), is_active });
            }
        };
        let cluster = scene.driver.with_faults(scene.system.cluster());
        Nemesis::with_roster(
            plan,
            cluster,
            scene.probes.roster.clone(),
            self.clock.as_function(),
            Arc::new(sink),
        )
    }

    /// Stops listening for `growler mark`, and inserts the annotations that it received into the executed plan, as faults.
    pub(super) fn note_marks(&mut self, marks: std::io::Result<Marks>) {
        match marks {
            Ok(marks) => {
                let annotations = marks.end();
                if let Some(plan) = &mut self.course.plan {
                    for (index, mark) in annotations {
                        plan.faults.insert(index.min(plan.faults.len()), mark);
                    }
                }
            }
            // This is no warning: some file systems do not support sockets, and few runs are annotated.
            Err(e) => tracing::info!("`growler mark` cannot reach this run: {e}"),
        }
    }
}

fn stays_down(log: &[NodeEvent]) -> bool {
    let mut rounds = log.iter().rev().filter_map(|event| match event {
        NodeEvent::Probes(round) => Some(round),
        _ => None,
    });
    rounds.next().is_some_and(Round::has_missed) && rounds.next().is_some_and(Round::has_missed)
}
