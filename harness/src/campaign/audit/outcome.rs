//! Reads the results and the findings of an audit's runs.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use growler_checker::anomaly::dynamodb::ATTRIBUTE_NOT_REMOVED;
use growler_checker::api::Feature;
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::{self, BaselineStatus, NoteKind};
use growler_checker::history::History;
use growler_checker::verdict::stats::{Stat, Stats};
use growler_results::baseline::Changes;
use growler_results::files::audit::{Answer, workloads_of};
use growler_results::files::recording::{Reading, Recording};
use growler_results::files::suite::{Row, Run, SuiteFile};
use growler_results::verdict::{Limitation, Verdict};
use growler_results::{Results, RunFolder, TestFile};
use growler_workloads::audit::{Attribution, Evidence, Guarantee, attribute};
use itertools::Itertools;

use super::selection::Selection;
use crate::spec::API;

pub(super) struct Outcome {
    pub(super) guarantee: &'static Guarantee,
    /// The position of its row in the suite. `None` if the suite has none.
    pub(super) row: Option<usize>,
    /// Its run. In a group, that is the part which concerns this workload.
    pub(super) run: Run,
    /// Why it did not run beside the other workloads of its group.
    omission: Option<Limitation>,
    pub(super) results: Option<Results>,
    pub(super) test: Option<TestFile>,
    /// The findings of a violation, or those that the plan or a baseline allowed, each with what attribution needs of it.
    evidence: Vec<(finding::Finding, Evidence)>,
}

pub(super) struct Finding<'a> {
    /// The workload that found it.
    pub(super) workload: &'static str,
    pub(super) name: &'a str,
    pub(super) explanation: &'a str,
    /// For a finding of `api`, the features of the request at fault.
    pub(super) features: Vec<&'static str>,
    pub(super) attribution: Attribution,
    /// For a regression, its attribution among the regressions alone.
    among_regressions: Option<Attribution>,
    /// How it compares with the baseline.
    pub(super) status: Option<BaselineStatus>,
}

impl Finding<'_> {
    /// Whether the baseline keeps it from failing the audit.
    pub(super) fn is_known(&self) -> bool {
        self.status.is_some_and(|status| status != BaselineStatus::New)
    }

    /// The attribution by which the list of causes files it. A regression is listed as a side effect only of another
    /// regression, since the known defects did not have that effect when the baseline was recorded.
    pub(super) fn listing(&self) -> &Attribution {
        self.among_regressions.as_ref().filter(|_| self.attribution.side_effect).unwrap_or(&self.attribution)
    }
}

impl Outcome {
    /// Reads the runs of the selected guarantees, from the suite in `directory`.
    pub(super) fn read_all(suite: &SuiteFile, selection: &Selection, directory: &Path) -> Vec<Self> {
        let mut outcomes = Vec::new();
        for guarantee in selection.guarantees() {
            let rows = suite
                .rows
                .iter()
                .positions(|row| workloads_of(&row.name).any(|one| one == guarantee.workload));
            let rows = Vec::from_iter(rows.map(Some));
            for row in if rows.is_empty() { vec![None] } else { rows } {
                let (run, omission) = (Run::default(), None);
                let mut outcome =
                    Self { guarantee, row, run, omission, results: None, test: None, evidence: Vec::new() };
                // If its files are damaged, the run's verdict stands.
                if let Some(Err(error)) = row.map(|position| outcome.read(&suite.rows[position], directory)) {
                    outcome.run.reasons.insert(0, format!("the files of the run cannot be read: {error}"));
                }
                outcomes.push(outcome);
            }
        }
        outcomes
    }

    fn read(&mut self, row: &Row, directory: &Path) -> anyhow::Result<()> {
        self.run = row.runs.first().cloned().unwrap_or_default();
        let Some(relative) = self.run.run.clone() else { return Ok(()) };
        let name = self.guarantee.workload;
        if row.name == name {
            return self.load(&directory.join(relative));
        }

        let folder = RunFolder::open(&directory.join(&relative))?;
        let all = read_results(folder.path())?;
        if workloads_of(&row.name).next() == Some(name) {
            self.adopt(&all.of_lead());
            return self.load(folder.path());
        }
        if let Some(companion) = all.companions.iter().find(|companion| companion.workload == name) {
            self.adopt(&companion.results);
            let own = folder.of_companion(name)?;
            self.run.run = Some(format!("{relative}/{}", own.path().strip_prefix(folder.path())?.display()));
            return self.load(own.path());
        }

        // Unless it was left out, the run failed before its load, and that verdict stands.
        let mut test: TestFile = folder.read_json(&folder.test_json())?.unwrap_or_default();
        self.run.stats = None;
        if let Some(omission) = test.omitted_workloads.remove(name) {
            let if_lost = all.reasons.iter().find(|reason| reason.workload.as_deref() == Some(name));
            self.run.verdict = Some(if_lost.map_or(Verdict::Usage, |reason| reason.verdict));
            (self.run.also, self.run.reasons) = (Vec::new(), vec![omission.why]);
            self.omission = Some(omission.limitation);
        }
        Ok(())
    }

    /// Replaces what the suite recorded of a whole group with the results of one workload.
    fn adopt(&mut self, results: &Results) {
        (self.run.verdict, self.run.stats) = (Some(results.verdict), Some(results.stats));
        (self.run.also, self.run.reasons) = (results.also.clone(), results.reason_texts());
    }

    fn load(&mut self, run: &Path) -> anyhow::Result<()> {
        // Without its description, the run's verdict and findings still stand.
        let folder = RunFolder::open(run)?;
        self.test = folder.read_json(&folder.test_json()).ok().flatten();

        let results: &Results = self.results.insert(read_results(run)?.of_lead());
        let is_violation = self.run.verdict == Some(Verdict::Violation);
        let mut found: Vec<_> = results.findings_of_all_checks().cloned().collect();
        found.retain(|finding| {
            is_violation || finding.passes_baseline() || finding.name() == ATTRIBUTE_NOT_REMOVED
        });
        if is_violation || !found.is_empty() {
            let recording = Recording::read(run, Reading::default())?;
            let events = recording.around(results).map_err(anyhow::Error::msg)?;
            let history = History::new(&events)?;
            let describe = |finding| {
                let evidence = Evidence::of(self.guarantee, &finding, history.operations());
                (finding, evidence)
            };
            self.evidence = found.into_iter().map(describe).collect();
        }
        Ok(())
    }

    /// What the run's faults caused, such as failovers. None without faults.
    pub(super) fn provoked(&self) -> Option<String> {
        Some(self.test.as_ref()?.disruptions.as_ref()?.describe()).filter(|words| !words.is_empty())
    }

    /// The run's note on the races that did not take place, if it has one.
    pub(super) fn missing_races(&self) -> Option<String> {
        let mut notes = self.results.iter().flat_map(|results| &results.notes);
        notes.find(|note| note.kind == NoteKind::MissingRaces).map(ToString::to_string)
    }

    /// How the run differs from its baseline, if it had one.
    pub(super) fn changes(&self) -> Option<&Changes> {
        self.results.as_ref()?.baseline.as_ref()
    }

    /// The limitation that kept the run from starting its load, if any.
    pub(super) fn limitation(&self) -> Option<Limitation> {
        self.omission.or_else(|| limitation(self.results.as_ref()?))
    }

    /// The number of checked requests for each feature of the API. Empty unless the check `api` ran.
    pub(super) fn features(&self) -> BTreeMap<String, u64> {
        let stats =
            self.results.as_ref().and_then(|results| results.checks.get(API)?.stats.value(Stat::FEATURES));
        let Some(counts) = stats else { return BTreeMap::new() };
        let count = |name: &str| (name.to_owned(), counts[name].as_u64().unwrap_or_default());
        Feature::ALL.iter().map(|feature| count(feature.name())).collect_tree()
    }

    /// The numbers of cases, by outcome. Empty unless the check `api` ran.
    pub(super) fn cases(&self) -> BTreeMap<String, u64> {
        let stats =
            self.results.as_ref().and_then(|results| results.checks.get(API)?.stats.value(Stat::CASES));
        let counts = stats.and_then(serde_json::Value::as_object).into_iter().flatten();
        counts.filter_map(|(name, count)| Some((name.clone(), count.as_u64()?))).collect_tree()
    }

    /// What the server does not offer. Empty for other workloads than `api`.
    pub(super) fn missing_features(&self) -> Vec<String> {
        let results = self.results.iter().filter(|_| self.guarantee.workload == API);
        let features = results.flat_map(|results| &results.observed.features);
        features.filter(|(_, is_offered)| !**is_offered).map(|(name, _)| name.clone()).collect()
    }

    /// How the run counts, given the findings of all runs.
    pub(super) fn verdict(&self, findings: &[Finding<'_>]) -> Verdict {
        let workload = self.guarantee.workload;
        let is_concerned = |finding: &Finding<'_>| {
            finding.workload == workload || finding.attribution.breaks.contains(&workload)
        };
        if findings.iter().any(|finding| !finding.is_known() && is_concerned(finding)) {
            return Verdict::Violation;
        }
        if self.run.verdict != Some(Verdict::Usage) || self.limitation().is_none() {
            return self.run.verdict.unwrap_or(Verdict::Interrupted);
        }
        // No limitation of the system excuses these.
        let unexcused = [Verdict::Internal, Verdict::Interrupted, Verdict::Environment];
        unexcused.into_iter().find(|verdict| self.run.also.contains(verdict)).unwrap_or(Verdict::Pass)
    }
}

fn read_results(run: &Path) -> anyhow::Result<Results> {
    let folder = RunFolder::open(run)?;
    folder.read_json(&folder.results_json())?.context("it has no results.json")
}

fn limitation(results: &Results) -> Option<Limitation> {
    results.limitation.filter(|_| results.verdict == Verdict::Usage)
}

/// What the progress lines call a run that a limitation kept from starting its load.
pub(super) fn label(results: &Results) -> Option<&'static str> {
    limitation(results).map(|limitation| match limitation {
        Limitation::NotOffered => Answer::NotOffered.words(),
        Limitation::Untestable => Answer::NotShown.words(),
    })
}

pub(super) fn findings(outcomes: &[Outcome]) -> Vec<Finding<'_>> {
    let all = outcomes.iter().flat_map(|outcome| outcome.evidence.iter().map(move |one| (outcome, one)));
    let evidence: Vec<_> = all.clone().map(|(_, (_, evidence))| evidence.clone()).collect();
    let is_new = |finding: &finding::Finding| finding.baseline == Some(BaselineStatus::New);
    let regressions = all.clone().filter(|(_, (finding, _))| is_new(finding));
    let regressions: Vec<_> = regressions.map(|(_, (_, evidence))| evidence.clone()).collect();
    let mut among_regressions = attribute(&regressions).into_iter();
    all.zip(attribute(&evidence))
        .map(|((outcome, (finding, evidence)), attribution)| Finding {
            workload: outcome.guarantee.workload,
            name: finding.name(),
            explanation: &finding.anomaly.explanation,
            features: evidence.request_features(),
            attribution,
            among_regressions: if is_new(finding) { among_regressions.next() } else { None },
            status: finding.baseline,
        })
        .collect()
}
