//! The verdict on the nodes' outages, as `test.json` stores it, and the check `recovery` that is derived from it.
//!
//! A *miss* is a probe, a request that tests whether a node serves, that was not served in time. It has a *doubt* if a busy
//! machine may explain it.

use growler_checker::Evaluation;
use growler_checker::anomaly::{DIVERGED, NOT_RECOVERED, UNAVAILABLE};
use growler_checker::finding::facts::eventual::EventualFacts;
use growler_checker::finding::facts::run::RunFacts;
use growler_checker::finding::{Facts, Finding, Note};
use growler_checker::verdict::{Anomaly, Validity};
use serde::{Deserialize, Serialize};

use super::busy_time::BusyTime;
use super::errors::{ErrorCounts, RequestError};
use super::node_events::{Occasion, ProbeRequest, destination};
use super::{Ending, RecoveryMiss, RunEnd, Verdict, WHOLE};
use crate::text::words::seconds;

const HIDDEN_REPLICAS: &str = "the cluster's `endpoint` may hide a replica that differs; give each node its own instead, or add \
                               `leader-only = \"requests\"` if it leads only to the leader";

/// The missed probes that count against the system, and the circumstances that may excuse findings in its history.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceVerdict {
    /// The missed probes. Those without a `doubt` come first.
    pub(super) misses: Vec<Miss>,
    /// A clause that says how much CPU other processes took, if the machine was ever busy.
    pub(super) busy: Option<String>,
    pub(crate) lacks_final_reads: bool,
    pub(super) has_hidden_replicas: bool,
    pub(crate) has_busy_final_reads: bool,
    /// The time from which a fault that growler failed to heal may have been active.
    pub(crate) unhealed_ns: Option<u64>,
    /// What the machine ran out of.
    pub(super) shortage: Option<String>,
    /// The restarts of processes that may have been crashes, and that nothing explains.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) unknown_restarts: Vec<String>,
    /// Set if the run did not store the errors of its probes. A busy machine then excuses any error.
    #[serde(skip)]
    excuses_any_error: bool,
}

/// A probe that was not served in time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Miss {
    /// None for the cluster as a whole.
    pub(super) node: Option<String>,
    pub(super) request: ProbeRequest,
    pub(super) occasion: Occasion,
    pub(super) began_ns: u64,
    pub(super) allowed_ns: u64,
    pub(super) served_ns: Option<u64>,
    pub(super) error: Option<RequestError>,
    pub(super) doubt: Option<Doubt>,
}

/// Why a failure on a busy machine is undecided instead of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Doubt {
    /// It had errors that are not retryable, so slowness may or may not be the cause.
    LastingErrors,
    /// It had only timeouts and retryable errors.
    Slowness,
}

impl Doubt {
    /// The doubt about a failure on a busy machine, whose most frequent error was `error`. `None` if that shows missing data,
    /// which load never explains.
    pub(super) fn of(error: Option<&RequestError>, are_retryable: bool) -> Option<Self> {
        let doubt = if are_retryable { Self::Slowness } else { Self::LastingErrors };
        (!error.is_some_and(RequestError::shows_missing_data)).then_some(doubt)
    }

    fn verdict(self) -> Verdict {
        match self {
            Self::LastingErrors => Verdict::Unknown,
            Self::Slowness => Verdict::Vacuous,
        }
    }
}

/// The result of the check `recovery`.
#[derive(Debug, Default)]
pub(crate) struct RecoveryCheck {
    pub(crate) findings: Vec<Finding>,
    /// The verdict and reason, if a busy machine leaves a failure undecided.
    pub(crate) undecided: Option<(Verdict, String)>,
}

impl ServiceVerdict {
    /// Reconstructs the verdict for a run that stored only its missed recoveries, without their errors.
    pub(crate) fn of_misses(end: &RunEnd, busy: &BusyTime) -> Self {
        let mut service = Self { busy: busy.describe(), excuses_any_error: true, ..Self::default() };
        for miss in &end.not_recovered {
            let allowed = miss.healed_ns..miss.healed_ns.saturating_add(miss.allowed_ns);
            service.misses.push(Miss {
                node: Some(miss.node.clone()),
                request: ProbeRequest::Item { kind: miss.asked.clone(), partition: miss.partition.clone() },
                occasion: Occasion::Heal,
                began_ns: miss.healed_ns,
                allowed_ns: miss.allowed_ns,
                served_ns: miss.recovered_ns,
                error: None,
                doubt: busy.explains(&allowed, miss.recovered_ns).then_some(Doubt::Slowness),
            });
        }
        service
    }

    /// All misses, with or without a doubt, converted to the entries of `not_recovered` in [`RunEnd`].
    #[must_use]
    pub fn not_recovered(&self) -> Vec<RecoveryMiss> {
        self.misses.iter().map(Miss::recovery_miss).collect()
    }

    /// The verdict for a workload that ran beside the one whose probes these are. Only that one reports the nodes' failures.
    #[must_use]
    pub fn for_companion(&self, skipped_final_reads: bool) -> Self {
        Self {
            misses: Vec::new(),
            unknown_restarts: Vec::new(),
            lacks_final_reads: self.lacks_final_reads || skipped_final_reads,
            ..self.clone()
        }
    }

    /// What the machine ran out of, if anything.
    #[must_use]
    pub fn shortage(&self) -> Option<&str> {
        self.shortage.as_deref()
    }

    /// Inserts a miss in order of doubt. Reports match findings with misses by position, so the doubtful misses, which may
    /// produce no finding, go last.
    pub(super) fn add_miss(&mut self, miss: Miss) {
        let position = self.misses.partition_point(|known| known.doubt <= miss.doubt);
        self.misses.insert(position, miss);
    }

    /// Classifies a failure on a busy machine by its most frequent `error`: `Slowness` if that is retryable or absent, or if the
    /// run stored no errors. `None` if the busy machine cannot explain it.
    pub(crate) fn doubt(&self, error: Option<&RequestError>) -> Option<Doubt> {
        let error = error.filter(|_| !self.excuses_any_error);
        Doubt::of(error, error.is_none_or(|error| error.is_retryable))
    }

    /// Removes the doubt from the misses for which `is_confirmed` holds, and returns whether any had one.
    pub(super) fn confirm(&mut self, is_confirmed: impl Fn(&Miss) -> bool) -> bool {
        let mut has_changed = false;
        for mut miss in std::mem::take(&mut self.misses) {
            has_changed |= is_confirmed(&miss) && miss.doubt.take().is_some();
            self.add_miss(miss);
        }
        has_changed
    }

    /// Runs the check `recovery` on the missed probes and the final reads, whose errors are `errors`. If `not-recovered` is
    /// permitted, doubtful failures count as findings too, so that a busy machine cannot spoil a pass.
    pub(crate) fn recovery(&self, end: &RunEnd, errors: &ErrorCounts, is_permitted: bool) -> RecoveryCheck {
        let mut failures: Vec<_> = self.misses.iter().map(|miss| (miss.finding(), miss.doubt)).collect();
        if let Some(ending) = end.final_reads().filter(|ending| ending.is_not_recovered()) {
            let error = errors.most_frequent();
            let doubt = self.doubt(error.as_ref()).filter(|_| self.has_busy_final_reads);
            failures.extend(failed_final_reads(ending, error.as_ref()).map(|finding| (finding, doubt)));
        }

        let (certain, doubted): (Vec<_>, Vec<_>) =
            failures.into_iter().partition(|(_, doubt)| is_permitted || doubt.is_none());
        let gravest = doubted.into_iter().min_by_key(|(_, doubt)| *doubt);
        let undecided = gravest.and_then(|(finding, doubt)| {
            let busy = self.busy.as_deref().unwrap_or("the machine was busy");
            Some((doubt?.verdict(), format!("{}; but {busy}", finding.anomaly.explanation)))
        });
        RecoveryCheck { findings: certain.into_iter().map(|(finding, _)| finding).collect(), undecided }
    }

    /// Makes the check `convergence` undecided if the endpoint may hide replicas. Reads that agree prove nothing if all may have
    /// come from one replica. It does nothing if the check already found divergence, and an invalid result stays invalid.
    pub(crate) fn doubt_convergence(&self, evaluation: &mut Evaluation) {
        let Some(report) = evaluation.reports.get_mut("convergence") else { return };
        if !self.has_hidden_replicas || report.findings.iter().any(|finding| finding.name() == DIVERGED) {
            return;
        }

        report.unknown.push(HIDDEN_REPLICAS.to_owned());
        if report.valid == Validity::Valid {
            report.valid = Validity::Unknown;
        }
    }

    /// Removes the `unavailable` and `diverged` findings that a fault which growler failed to heal can explain. A check that has
    /// no findings left becomes undecided, and any other that lost some gains a note.
    pub(crate) fn excuse_history(&self, evaluation: &mut Evaluation) {
        let Some(since_ns) = self.unhealed_ns else { return };
        for report in evaluation.reports.values_mut() {
            let Some(first) = report.findings.iter().find(|finding| needs_heal(finding, since_ns)) else {
                continue;
            };
            let why = format!("a fault that was not healed may explain {}", first.name());

            report.findings.retain(|finding| !needs_heal(finding, since_ns));
            report.unlisted.retain(|finding| !needs_heal(finding, since_ns));
            report.stats.retain(|name, _| name != UNAVAILABLE && name != DIVERGED);

            if report.findings.is_empty() {
                report.valid = Validity::Unknown;
                report.unknown.push(why);
            } else {
                report.notes.push(Note::remark(why));
            }
        }
    }
}

/// Whether a fault that stayed active from `since_ns` on can explain a finding: `diverged`, or `unavailable` unless its network
/// partition began before then.
fn needs_heal(finding: &Finding, since_ns: u64) -> bool {
    match &finding.facts {
        Facts::Eventual(EventualFacts::Unavailable { partition_ns, .. }) => *partition_ns >= since_ns,
        _ => [UNAVAILABLE, DIVERGED].contains(&finding.name()),
    }
}

impl Miss {
    fn recovery_miss(&self) -> RecoveryMiss {
        RecoveryMiss {
            healed_ns: self.began_ns,
            allowed_ns: self.allowed_ns,
            node: destination(self.node.as_deref()).to_owned(),
            partition: self.request.partition().to_owned(),
            asked: self.request.name().to_owned(),
            recovered_ns: self.served_ns,
        }
    }

    fn finding(&self) -> Finding {
        let RecoveryMiss { healed_ns, allowed_ns, node, partition, asked, recovered_ns } =
            self.recovery_miss();
        let partition = Some(partition).filter(|partition| partition != WHOLE);

        let who = partition.as_ref().map_or(node.clone(), |name| format!("partition {name}, via {node},"));
        let served = match self.request {
            ProbeRequest::Health | ProbeRequest::Liveness => "passed",
            ProbeRequest::Item { .. } if asked == "write" => "acknowledged",
            ProbeRequest::Item { .. } => "served",
        };
        let outcome = match recovered_ns {
            Some(at) => format!("{served} its first {asked} only {}", seconds(at.saturating_sub(healed_ns))),
            None => format!("{served} no {asked} within {}", seconds(allowed_ns)),
        };
        let occasion = match self.occasion {
            Occasion::Heal => "the heal",
            Occasion::EndOfLoad => "the end of the load",
            Occasion::SecondWait => "the start of a second wait",
        };

        let sentence = format!("{who} {outcome} after {occasion} at {}", seconds(healed_ns));
        let facts =
            RunFacts::LateRecovery { node, partition, request: asked, healed_ns, allowed_ns, recovered_ns };
        not_recovered(facts, sentence, self.error.as_ref())
    }
}

fn failed_final_reads(ending: &Ending, error: Option<&RequestError>) -> Option<Finding> {
    let Ending { keys, unanswered: failed, unasked: not_attempted, first: example, .. } = ending.clone();
    let facts = RunFacts::FinalReadsFailed { keys, failed, not_attempted, example };
    Some(not_recovered(facts, ending.sentence()?, error))
}

fn not_recovered(facts: RunFacts, mut explanation: String, error: Option<&RequestError>) -> Finding {
    explanation.extend(error.map(|error| format!("; {}", error.quotation())));
    Finding::of(Anomaly { explanation, ..Anomaly::claim(NOT_RECOVERED, &[]) }, facts)
}
