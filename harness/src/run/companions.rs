//! Sets up the workloads that run beside the lead, and makes a complete run of each when the load has ended.
//!
//! The *lead* is the run's first workload, and the others are its *companions*. A companion has its own directory, driver, history
//! and verdict. The system, the faults, the phases and the node log are the lead's.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Context;
use futures_util::{StreamExt, stream};
use growler_checker::finding::{Note, NoteKind};
use growler_checker::history::Event;
use growler_results::files::test_file::TestFile;
use growler_results::verdict::{Choice, Companion, Limitation, Omission, Reason, RunEnd, Verdict};
use itertools::Itertools;

use super::driver::{Driver, Prepared, SetUpFailure};
use super::record::{LoadRecord, Record};
use super::recording::description;
use super::{Course, Run, Surroundings};
use crate::checking::Pace;
use crate::spec::{TestSpec, rate_shares};
use crate::target::System;

/// What the default workloads leave out of DynamoDB's API.
const REST_OF_API: &str = "indexes, streams, expiry and the rest of the API, which `growler audit` tests";

/// A workload whose set-up has succeeded.
pub(super) struct Lane {
    pub(super) driver: Arc<dyn Driver>,
    /// What was recorded before the load.
    pub(super) before: Vec<Event>,
}

/// The drivers of the companions.
#[derive(Default)]
pub(super) struct Drivers {
    /// Those of `Run::companions`, in the same order.
    pub(super) lanes: Vec<Lane>,
    /// Those whose set-up failed. They may have something to tear down.
    unused: Vec<Arc<dyn Driver>>,
}

impl Run {
    /// Sets up the companions, and divides the rate among those that the system offers. Fails if a named one cannot run, or if
    /// the system fails during a set-up.
    pub(super) async fn set_up_companions(
        &mut self,
        lead: &dyn Driver,
        system: &System,
        drivers: &mut Drivers,
    ) -> Result<(), SetUpFailure> {
        let (mut opened, mut failure) = (Vec::new(), None);
        for spec in self.spec.companions() {
            let name = spec.workload.name;
            let both =
                self.open_companion(spec, lead, system).with_context(|| format!("cannot set up {name}"));
            opened.push(both.map_err(|e| SetUpFailure::Environment(format!("{e:#}")))?);
        }

        let interrupt = &self.interrupt;
        let set_ups = opened.iter_mut().map(|(_, driver)| async {
            tokio::select! {
                biased;
                () = interrupt.wait() => None,
                prepared = driver.set_up() => Some(prepared),
            }
        });
        let outcomes: Vec<_> = stream::iter(set_ups).buffered(self.set_ups_at_once()).collect().await;

        for ((mut run, driver), outcome) in opened.into_iter().zip(outcomes) {
            let driver: Arc<dyn Driver> = Arc::from(driver);
            match outcome {
                Some(Ok(Prepared { before, notes, features, .. })) => {
                    run.test.notes.extend(notes);
                    run.test.features = features;
                    run.driver = Some(driver.clone());
                    drivers.lanes.push(Lane { driver, before });
                    self.companions.push(run);
                    continue;
                }
                Some(Err(why)) => failure = failure.or(self.omit(&run.spec, why).err()),
                None => (),
            }
            drivers.unused.push(driver);
            run.discard();
        }
        self.divide_rate();
        failure.map_or(Ok(()), Err)
    }

    /// The user's `set-up` and `tear-down` need not expect to run beside each other.
    fn set_ups_at_once(&self) -> usize {
        if self.spec.client.is_some() { 1 } else { self.spec.workloads.companions.len().max(1) }
    }

    fn open_companion(
        &self,
        spec: TestSpec,
        lead: &dyn Driver,
        system: &System,
    ) -> anyhow::Result<(Self, Box<dyn Driver>)> {
        let folder = self.folder.of_companion(spec.workload.name)?;
        std::fs::create_dir_all(folder.path())?;
        let test = description::test_file(&spec, self.test.timings.started.parse()?);
        let shared = Surroundings {
            connector: self.connector.clone(),
            clock: self.clock,
            interrupt: self.interrupt.clone(),
            progress: self.progress.clone(),
            node_log: self.node_log.clone(),
        };
        let mut run = Self::new(spec, test, folder, shared)?;
        run.folder.write_json(&run.folder.test_json(), &run.test)?;
        let driver = lead.companion(&mut run, system)?;
        driver.avoid(&super::load::members::absent(&system.roster(), &system.nodes()));
        Ok((run, driver))
    }

    /// Records that a default companion does not run, because of a limitation of the system. Any other failure is returned.
    fn omit(&mut self, spec: &TestSpec, failure: SetUpFailure) -> Result<(), SetUpFailure> {
        let name = spec.workload.name;
        let is_named = spec.workloads.chosen == Some(Choice::Named);
        let advice =
            if self.spec.workloads.is_default { "; choose other workloads with --workload" } else { "" };
        let (limitation, why) = match failure {
            SetUpFailure::Limited(limitation, why) if !is_named => (limitation, why),
            SetUpFailure::Environment(why) => {
                return Err(SetUpFailure::Environment(format!("{name}: {why}{advice}")));
            }
            SetUpFailure::Usage(why) | SetUpFailure::Limited(_, why) => {
                return Err(SetUpFailure::Usage(why + advice));
            }
        };
        let is_in_baseline =
            spec.baseline.as_ref().is_some_and(growler_results::baseline::Gate::has_workload);
        self.test.omitted_workloads.insert(name.to_owned(), Omission { limitation, why, is_in_baseline });
        Ok(())
    }

    /// Removes the directory of a companion that does not run, and its parent if that is then empty.
    fn discard(self) {
        let _ = self.recorder.finish();
        let _ = std::fs::remove_dir_all(self.folder.path());
        let _ = self.folder.path().parent().map(std::fs::remove_dir);
    }

    fn divide_rate(&mut self) {
        let [of_lead, of_others] = rate_shares(self.companions.len());
        for run in &mut self.companions {
            run.spec.load.rate = self.spec.load.rate.map(|rate| rate * of_others);
        }
        self.spec.load.rate = self.spec.load.rate.map(|rate| rate * of_lead);

        self.test.other_workloads = self.companions.iter().map(|run| run.test.workload.clone()).collect();
        let running = &self.test.other_workloads;
        self.spec.workloads.companions.retain(|one| running.iter().any(|name| name == one.workload.name));
        if !running.is_empty() {
            self.write_test();
        }
    }

    /// Undoes the set-up of all companions.
    pub(super) async fn tear_down_companions(&mut self, drivers: &Drivers, absent: &[usize]) {
        let all = drivers.lanes.iter().map(|lane| &lane.driver).chain(&drivers.unused);
        let tear_downs = all.map(|driver| {
            driver.avoid(absent);
            driver.tear_down()
        });
        let mut notes: Vec<_> = stream::iter(tear_downs).buffered(self.set_ups_at_once()).collect().await;
        let of_unused = notes.split_off(drivers.lanes.len()).into_iter().flatten();
        self.test.notes.extend(of_unused.filter(|note| note.kind == NoteKind::LeftBehind));
        self.companions.iter_mut().zip(notes).for_each(|(run, notes)| run.test.notes.extend(notes));
    }

    /// What a run with the default workloads did not test: a note, and a detail with the cause for each workload.
    pub(super) fn untested_notes(&self) -> Vec<Note> {
        let omitted = &self.test.omitted_workloads;
        let is_rejected = |name: &String| !self.spec.workloads.omitted.contains_key(name);
        let offerer = if self.spec.client.is_some() { "client" } else { "server" };
        let cause = |(name, omission): (&String, &Omission)| match omission.limitation {
            Limitation::NotOffered => format!("which the {offerer} does not offer"),
            Limitation::Untestable if is_rejected(name) => "which cannot be tested here".to_owned(),
            Limitation::Untestable => "which this target or these options rule out".to_owned(),
        };
        let mut by_cause: BTreeMap<String, Vec<&String>> = BTreeMap::new();
        omitted.iter().for_each(|entry| by_cause.entry(cause(entry)).or_default().push(entry.0));

        let mut parts =
            Vec::from_iter(by_cause.iter().map(|(why, names)| format!("{}, {why}", names.iter().join(", "))));
        if self.spec.workloads.is_default {
            let of_client = "the other workloads of `growler list workloads`";
            parts.push(if self.spec.client.is_some() { of_client } else { REST_OF_API }.to_owned());
        }
        let details = omitted.iter().map(|(name, omission)| format!("{name} did not run: {}", omission.why));
        let note = (!parts.is_empty()).then(|| Note::new(NoteKind::NotTested, parts.join("; ")));
        note.into_iter().chain(details.map(|text| Note::new(NoteKind::Detail, text))).collect()
    }

    /// Starts the time for the checks of all workloads. `None` without companions.
    pub(super) fn shared_pace(&self, lead: &Record) -> Option<Pace> {
        let pace = Pace::after(lead.load.elapsed).for_workloads(1 + self.companions.len());
        (!self.companions.is_empty()).then(|| pace.limited_to(self.spec.options.check_time))
    }

    /// Checks each companion and writes its report. `lead` is the record of this run.
    pub(super) async fn finish_companions(&mut self, lead: &Record, pace: Option<Pace>) -> Vec<Companion> {
        let mut finished = Vec::new();
        for mut run in std::mem::take(&mut self.companions) {
            let record = run.record_beside(lead, &self.course);
            finished.extend(run.check_and_report(record, Vec::new(), pace).await.as_companion);
        }
        finished
    }

    /// Closes the files of a companion, and builds its record.
    fn record_beside(&mut self, lead: &Record, course: &Course) -> Record {
        (self.course.plan, self.course.scenarios) = (course.plan.clone(), course.scenarios.clone());
        self.close_files();

        let skipped_final_reads = course.trusts_only_strong_reads && !self.has_strong_final_reads();
        let own = std::mem::take(&mut self.test);
        let mut timings = lead.test.timings.clone();
        timings.pauses = own.timings.pauses.clone();
        let test = TestFile {
            timings,
            system: lead.test.system.clone(),
            nodes: lead.test.nodes.clone(),
            disruptions: lead.test.disruptions.clone(),
            heal_failed: lead.test.heal_failed,
            outside_cpu: lead.test.outside_cpu.clone(),
            service: lead.test.service.as_ref().map(|service| service.for_companion(skipped_final_reads)),
            ..own
        };

        let is_shared = |reason: &&Reason| reason.verdict != Verdict::Violation;
        let mut reasons = Vec::from_iter(lead.end.reasons.iter().filter(is_shared).cloned());
        reasons.append(&mut self.reasons);
        let load = LoadRecord {
            faults: Vec::new(),
            first_full_restart_ns: None,
            must_serve_final_reads: lead.load.must_serve_final_reads && !skipped_final_reads,
            cut: lead.load.cut.clone(),
            ..self.load_record(course.alarm.as_ref())
        };
        Record { test, end: RunEnd { reasons, ..RunEnd::default() }, load }
    }
}
