//! The record that a run leaves when its load ends. The verdict depends only on it, the history and the options.
//!
//! The *node log* is the run's record of what happened to its nodes. A *window* is one of the consecutive runs of a *watch*
//! (`growler watch`).

use std::ops::Range;
use std::time::Duration;

use growler_checker::finding::{Note, NoteKind};
use growler_nemesis::scenario::scheduler::ScenarioReport;
use growler_nemesis::scenario::stored_plan::StoredPlan;
use growler_plan::{FaultOutcome, Plan};
use growler_results::files::node_records::recoveries;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::files::test_file::TestFile;
use growler_results::text::visible::without_secrets;
use growler_results::verdict::node_events::Time;
use growler_results::verdict::nodes::{NodeVerdict, judge_nodes};
use growler_results::verdict::{Cut, Reason, RunEnd, Verdict};
use serde::{Deserialize, Serialize};

use super::fail_fast::Alarm;
use super::faults::disruptions::FaultRecord;
use super::load::readers;
use super::recording::stops;
use super::{Run, power_losses, reach};
use crate::clock::nanoseconds;
use crate::interrupt::Interrupt;
use crate::spec::{ClusterFile, TestSpec, missing_crash_points};
use crate::target::OwnCluster;

const NO_CRASH: &str = "the run was stopped for a crash that its whole node log does not show. This is a bug in growler, not in \
                        the system under test: please report it with the run's directory";

/// All that a run's verdict needs besides the history and the options. A watch serializes it for the child process that checks
/// the window, so serde must not skip any field.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Record {
    /// The content of `test.json`, with the notes but without `end`.
    pub(super) test: TestFile,
    /// How the run ended. Its coverage is filled in later, from the history.
    pub(super) end: RunEnd,
    pub(super) load: LoadRecord,
}

/// What the checks need to know about a run's load: the requirements that the history's coverage is measured against, which in
/// a watch may differ from the options, the faults, and how the load ended.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LoadRecord {
    /// The functions that must succeed.
    pub(super) functions: Vec<String>,
    /// The kinds of fault that must take effect.
    pub(super) faults: Vec<String>,
    /// What the nemesis did.
    pub(super) plan: Option<Plan>,
    /// When the workers sent only writes, in nanoseconds.
    pub(super) long_lags: Vec<Range<u64>>,
    /// When all nodes were first down at once.
    pub(super) first_full_restart_ns: Option<u64>,
    pub(super) min_ok: u64,
    /// Whether clients contended for keys on purpose.
    pub(super) races: bool,
    pub(super) has_rate: bool,
    /// Whether each node had a read-only client of its own.
    pub(super) has_readers: bool,
    /// Whether only the system can be to blame for final reads that fail.
    pub(super) must_serve_final_reads: bool,
    pub(super) cut: Option<Cut>,
    /// The violation that the online monitor saw.
    pub(super) alarm: Option<Alarm>,
    pub(super) elapsed: Duration,
}

impl Run {
    /// Finishes the history file, and writes `plan.json` if the nemesis ran. Returns false if either failed, and notes that as
    /// an environment error.
    pub(super) fn close_files(&mut self) -> bool {
        let mut errors = Vec::from_iter(self.recorder.finish().err().map(|e| e.to_string()));
        if let Some(Plan { seed, faults }) = self.course.plan.clone() {
            let ScenarioReport { scenarios, sites, goals, topology, .. } = self.course.scenarios.clone();
            let plan = &StoredPlan { seed, faults, scenarios, sites, goals, topology };
            errors
                .extend(self.folder.write_json(&self.folder.plan_json(), plan).err().map(|e| e.to_string()));
        }

        let is_whole = errors.is_empty();
        self.reasons.extend(errors.into_iter().map(Reason::environment));
        is_whole
    }

    /// Builds the run's record from `self.test`, which it leaves empty, its reasons, and an evaluation of the node log. It also
    /// stops a custom workload's process for proposing arguments.
    pub(super) fn take_record(&mut self) -> Record {
        self.reasons.extend(crate::panics::seen().into_iter().map(Reason::internal));
        self.reasons.extend(
            self.custom.as_ref().and_then(|custom| custom.finish()).into_iter().map(Reason::environment),
        );
        self.test.notes.extend(self.node_log.note().into_iter().map(Note::remark));
        self.test.notes.extend(stops::note(self.clock));

        self.note_disruptions();

        let nodes = self.node_log.read(judge_nodes);
        let is_explained =
            !nodes.crashes.is_empty() || nodes.exited_under_skew.is_some() || !nodes.environment.is_empty();
        if self.course.has_lost_node && !is_explained {
            self.reasons.push(Reason::internal(NO_CRASH.to_owned()));
        }
        self.note_void_kinds();
        let had_time = self.test.timings.stopped_early.is_none();
        let load = LoadRecord {
            must_serve_final_reads: nodes.must_serve_final_reads && self.spec.client.is_none() && had_time,
            ..self.load_record(self.course.alarm.as_ref())
        };
        let end = self.end(&nodes);
        if let Some(plan) = &self.course.plan {
            self.test.notes.extend(self.node_log.read(|log| power_losses::before_outage(plan, log, &nodes)));
        }

        let untested = self.untested_notes();
        let mut test = std::mem::take(&mut self.test);
        test.timings.recoveries = self.node_log.read(recoveries);
        test.service = Some(nodes.service);
        test.notes.sort_by_key(|note| note.kind == NoteKind::Remark);
        test.notes.extend(nodes.notes);
        test.notes.extend(closing_notes(self.course.plan.as_ref(), &self.spec));
        test.notes.extend(untested.into_iter().filter(|_| PhaseKind::Main.find(&test.timings).is_some()));
        Record { test, end, load }
    }

    /// Records the optional kinds of fault that were tried, and never took effect.
    fn note_void_kinds(&mut self) {
        let Some(plan) = &self.course.plan else { return };
        for kind in self.spec.optional_kinds() {
            let mut tried = plan.faults.iter().filter(|fault| fault.fault == kind && fault.actual.is_some());
            if tried.clone().all(|fault| fault.outcome != Some(FaultOutcome::Installed))
                && let Some(why) = tried.next_back().and_then(|fault| fault.reason.clone())
            {
                self.test.left_out.insert(kind, why);
            }
        }
    }

    fn note_disruptions(&mut self) {
        let Some((plan, main)) = self.course.plan.as_ref().zip(PhaseKind::Main.find(&self.test.timings))
        else {
            return;
        };
        let main_start = Time::from_ns(main.start_ns);
        let is_cut_short =
            self.course.alarm.is_some() || self.course.has_lost_node || self.course.interrupted.is_some();
        self.node_log.read(|log| {
            let record = FaultRecord {
                spec: &self.spec,
                plan,
                scenarios: &self.course.scenarios,
                log,
                main_start,
                is_cut_short,
            };
            self.test.disruptions = record.disruptions();
            self.course.first_full_restart_ns = record.full_restarts().first().copied();
            self.test.notes.extend(record.notes());
        });
    }

    fn end(&self, nodes: &NodeVerdict) -> RunEnd {
        let mut reasons = Vec::new();
        for mut reason in
            self.reasons.iter().cloned().chain(nodes.environment.iter().map(Reason::environment))
        {
            // Only an external client's endpoint may hold a password, and messages about the target quote it.
            if self.spec.client.is_some() && reason.verdict == Verdict::Environment {
                reason.text = without_secrets(&reason.text);
            }
            if !reasons.contains(&reason) {
                reasons.push(reason);
            }
        }
        reasons
            .extend(self.course.interrupted.as_ref().map(|phase| interrupted_during(phase, &self.interrupt)));

        RunEnd {
            not_recovered: nodes.service.not_recovered(),
            crashed: nodes.crashes.clone(),
            reasons,
            ..RunEnd::default()
        }
    }

    /// `alarm` is that of any workload of the run.
    pub(super) fn load_record(&self, alarm: Option<&Alarm>) -> LoadRecord {
        let spec = &self.spec;
        LoadRecord {
            functions: self.driver.iter().flat_map(|driver| driver.functions()).map(str::to_owned).collect(),
            faults: spec.required_kinds(),
            plan: self.course.plan.clone(),
            long_lags: self.course.long_lags.clone(),
            first_full_restart_ns: self.course.first_full_restart_ns,
            min_ok: spec.min_ok(),
            races: spec.load.concurrency > 1 && self.driver.as_ref().is_some_and(|driver| driver.races()),
            has_rate: spec.load.rate.is_some(),
            has_readers: readers::clients(spec) > 0 && !spec.target.hides_nodes(),
            must_serve_final_reads: false,
            cut: self.cut(),
            alarm: alarm.filter(|alarm| alarm.is_of(spec)).cloned(),
            elapsed: self.clock.elapsed(),
        }
    }

    /// Which spending cap ended the load, and after how much of the planned time. `None` if none did.
    fn cut(&self) -> Option<Cut> {
        let cap = self.course.cap?;
        let timings = &self.test.timings;
        let began = PhaseKind::WarmUp.find(timings)?.start_ns;
        Some(Cut {
            by: format!("the cap of {} {}", cap.limit, cap.what),
            after_ns: timings.stopped_early.as_ref()?.at_ns.saturating_sub(began),
            planned_ns: nanoseconds(self.spec.load.time),
        })
    }
}

/// The notes that follow from the options and the faults.
fn closing_notes(plan: Option<&Plan>, spec: &TestSpec) -> Vec<Note> {
    let mut all =
        Vec::from_iter(untested(spec).into_iter().map(|text| Note::new(NoteKind::NotReached, text)));
    all.extend(assumptions(spec).into_iter().map(Note::remark));
    all.extend(plan.and_then(power_losses::note));
    all.extend(plan.into_iter().filter(|_| spec.target.cluster().is_some()).flat_map(OwnCluster::link_notes));
    all
}

pub(super) fn interrupted_during(phase: &str, interrupt: &Interrupt) -> Reason {
    let why = interrupt.why().map(|why| format!(": {why}")).unwrap_or_default();
    Reason::new(Verdict::Interrupted, format!("interrupted during {phase}{why}"))
}

/// Notes on what the user may believe that the run tested, although it did not: crash points, scenarios, and network faults
/// between nodes.
fn untested(spec: &TestSpec) -> Vec<String> {
    let mut notes = Vec::from_iter(missing_crash_points(spec));
    notes.extend(spec.faults.why_timed.clone());
    if let Some(remedy) = spec.faults.kinds.iter().find_map(|kind| reach::lacks_peer_links(spec, kind)) {
        notes.push(format!("network faults affected only client links: {remedy}"));
    }
    notes
}

/// Notes on assumptions that may explain a finding: where gateways lead, and that a built-in model replaced the program's own.
fn assumptions(spec: &TestSpec) -> Vec<String> {
    let mut notes = Vec::new();
    if !spec.faults.kinds.is_empty() && spec.target.cluster().is_some_and(ClusterFile::has_gateways) {
        notes.push(
            "growler assumed that each gateway leads to the process on its node's `listen-port`".to_owned(),
        );
    }
    if let Some(model) =
        spec.linked().and_then(|linked| linked.model.as_ref()).filter(|_| spec.custom_model().is_none())
    {
        let (own, chosen) = (model.description.name, spec.workload.name);
        notes.push(format!(
            "the program's model {own} was not used: the workload {chosen} has a built-in one"
        ));
    }
    notes
}
