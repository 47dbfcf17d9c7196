//! Measures what a run exercised, and attaches the minimums that it must reach in order not to be vacuous.
//!
//! A kind of fault is not covered if it never took effect, or if no operation was in progress while it was active. A fault
//! that restarts a node or changes the cluster's shape has a lasting effect, so an operation after it is enough.
//!
//! *Contention* is the writes that overlap another write of their key.

use growler_checker::Evaluation;
use growler_checker::finding::{Note, NoteKind};
use growler_plan::Plan;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::verdict::load_coverage::LoadCoverage;
use growler_results::verdict::{Coverage, Exposure, OPEN_MIN, Reason};
use growler_workloads::dynamodb::is_refusal;

use super::Ending;
use crate::run::load::readers;

const LOSS: &str = "the coverage of the run was not measured";

impl Ending {
    /// Measures the coverage from the history, and stores it in the run with its minimums. With read-only clients, it also notes
    /// the nodes that no read reached during their faults. Fails if it did not finish.
    pub(super) async fn measure_coverage(&mut self) -> Result<(), Reason> {
        let loaded = self.loaded;
        let load = self.load_coverage();
        let faults = self.load.plan.clone().filter(|_| self.load.has_readers);
        let backends =
            self.context.spec.target.cluster().map(crate::spec::ClusterFile::backends).unwrap_or_default();
        let step = move || {
            let covered = load.measure(loaded.history, loaded.long());
            let unread = faults
                .map(|faults| readers::unread_nodes(&faults, &load.plan, loaded.operations(), &backends));
            loaded.recording.verify().map(|()| (covered, unread.unwrap_or_default()))
        };

        let (covered, unread) = self.guard.run(LOSS, step).await?;
        self.run.end.coverage = self.with_requirements(covered);
        self.run.test.notes.extend(unread.map(|text| Note::new(NoteKind::NotReached, text)));
        Ok(())
    }

    /// Measures the contention again, without the writes whose recorded outcome an anomaly contradicts, and replaces the stored
    /// figure. Does nothing if there are no such writes.
    pub(super) async fn exclude_findings(&mut self, evaluation: &Evaluation) -> Result<(), Reason> {
        let dropped: Vec<_> =
            evaluation.findings().flat_map(|finding| &finding.anomaly.dropped).cloned().collect();
        let has_writes = self.run.end.coverage.exposure.as_ref().is_some_and(|all| all.acknowledged() > 0);
        if has_writes && !dropped.is_empty() {
            let loaded = self.loaded;
            let load = self.load_coverage();
            let step = move || Ok(load.contention(loaded.operations(), &dropped));
            self.run.end.coverage.exposure = Some(self.guard.run(LOSS, step).await?);
        }
        Ok(())
    }

    /// Reads `plan.json` back, so that the verdict depends on exactly what was stored. Returns an empty plan if the file is
    /// missing or unreadable.
    pub(super) fn stored_plan(&self) -> Plan {
        let folder = &self.run.folder;
        folder.read_json(&folder.plan_json()).ok().flatten().unwrap_or_default()
    }

    fn load_coverage(&self) -> LoadCoverage {
        let timings = &self.run.test.timings;
        LoadCoverage {
            from_ns: PhaseKind::SetUp.find(timings).map_or(u64::MAX, |phase| phase.end_ns),
            plan: self.stored_plan(),
            functions: self.load.functions.clone(),
            faults: self.load.faults.clone(),
            final_reads_ns: PhaseKind::final_reads_ns(timings),
            reads: self.context.spec.custom_model().map(|model| model.reads),
            is_refusal,
            expected: growler_results::history::expected_rejections::ExpectedRejections::of(
                &self.run.test,
                &self.stored_plan(),
            ),
        }
    }

    fn with_requirements(&self, mut covered: Coverage) -> Coverage {
        let spec = &self.context.spec;
        // A run with `--case` has no minimums: its cases only have to finish.
        if spec.options.case.is_some() {
            return Coverage::default();
        }

        if spec.custom_model().is_some() {
            // Contention is measured only for the functions of the built-in models.
            covered.exposure = None;
        } else if spec.workload.name == crate::spec::API {
            // The operations of `api` have no key and never share a table, so they never contend.
            covered.exposure = Some(Exposure::default());
        }
        if let Some(ending) = &mut covered.ending {
            ending.ours = self.load.must_serve_final_reads;
        }
        if spec.has_recorded_cases() {
            covered.never_ok.clear();
        }

        let have_met = covered.exposure.as_ref().is_some_and(|exposure| exposure.open >= OPEN_MIN);
        let can_race = self.load.races && (!self.load.has_rate || have_met);
        Coverage {
            min_ok: self.load.min_ok,
            min_exposure: can_race.then_some(spec.options.min_exposure),
            min_sensitivity: spec.options.min_sensitivity,
            cut: self.load.cut.clone(),
            ..covered
        }
    }
}
