//! Builds the findings of direct anomalies, cycles and losses, with the names that [`causes`] gives their evidence.
//!
//! A cycle keeps Adya's name, which says what level it violates, and lists its causes in `also_fits`.
//!
//! This is the last stage of the isolation check. A *level* is an isolation level. A *direct anomaly* is one that needs no
//! cycle, such as an aborted read. A *loss* is a write that disappeared for good. `Evidence` holds the observations from
//! which a cause, such as lag or a lost write, is chosen.

use super::attribution::{Symptom, Traces};
use super::proof::Prover;
use crate::anomaly::{Anomaly, LOST_WRITE, NONSERIALIZABLE};
use crate::finding::cause::{Cause, Evidence, MissedWrite, Persistence, Repetition, causes};
use crate::finding::facts::isolation::{IsolationFacts, Loss};
use crate::finding::{Finding, Op};
use crate::transactions::analysis::Cycles;
use crate::transactions::cycles::search::Step;
use crate::transactions::direct_anomalies::DirectAnomaly;
use crate::transactions::graph::Relation;
use crate::transactions::losses::Missing;
use crate::transactions::phenomena::Level;
use crate::transactions::subhistory::CycleCase;

/// The evidence about a violation in which a read misses some writes. `is_old_state` says that the read shows a state that once
/// existed, and `is_gone` that one of those writes disappeared for good.
fn evidence_of_miss(is_old_state: bool, is_gone: bool) -> Evidence {
    Evidence {
        is_old_state,
        persistence: if is_gone { Persistence::Unknown } else { Persistence::Temporary },
        missed: Some(MissedWrite::Update),
        failed_write_fits: false,
        repetition: None,
    }
}

/// The evidence about a list that holds an element twice. `persists` says that the duplicate is permanent.
fn evidence_of_duplicate(persists: bool) -> Evidence {
    Evidence {
        is_old_state: false,
        persistence: if persists { Persistence::Permanent } else { Persistence::Temporary },
        missed: None,
        failed_write_fits: false,
        repetition: Some(Repetition::Likely),
    }
}

/// The names of all causes that fit `evidence`, the main one first. Empty if no cause explains it.
fn fitting_names(evidence: Evidence) -> Vec<String> {
    let causes = causes(evidence);
    std::iter::once(causes.main)
        .chain(causes.also_fits)
        .filter(|&cause| cause != Cause::Unexplained)
        .map(|cause| cause.name().to_owned())
        .collect()
}

/// Renames a finding after the main cause that fits `evidence`, if there is one, and lists the other causes in `also_fits`.
/// `--allow` still matches the previous name.
fn name_after(finding: &mut Finding, evidence: Evidence) {
    if let [main, others @ ..] = &fitting_names(evidence)[..] {
        finding.specialise(main);
        finding.also_fits =
            others.iter().filter(|name| !finding.general_names.contains(name)).cloned().collect();
    }
}

pub(super) fn direct_finding(prover: Prover<'_>, traces: &Traces, direct: DirectAnomaly) -> Finding {
    let parsed = prover.parsed;
    let facts = prover.facts(direct);
    let mut finding =
        Finding::new(direct.kind(), None, prover.indexes(direct.transactions(parsed)), facts.clone());

    if let IsolationFacts::RepeatedElement { write, persists, .. } = facts {
        name_after(&mut finding, evidence_of_duplicate(persists));
        return finding.with_context(write.op.index());
    }
    let is_gone = direct.victims(parsed).iter().any(|&write| traces.is_missing(parsed, write));
    Finding { also_fits: fitting_names(evidence_of_miss(false, is_gone)), ..finding }
}

pub(super) fn cycle_finding(prover: Prover<'_>, traces: &Traces, found: &Cycles) -> Finding {
    let parsed = prover.parsed;
    let steps = &found.cases[0].steps;
    let missed: Vec<u32> = steps.iter().flat_map(|step| step.missed_writes(parsed)).collect();
    let gone: Vec<u32> = missed.iter().copied().filter(|&write| traces.is_missing(parsed, write)).collect();
    let unseen = gone.iter().chain(&missed).copied().find(|&write| traces.is_unseen(parsed, write));

    let (anomaly, facts) = cycle(prover, found, &found.cases, unseen);
    let is_late_read = is_one_late_read(steps);
    let also_fits = fitting_names(evidence_of_miss(is_late_read, !gone.is_empty()));
    let absence = traces.longest_lag.filter(|_| is_late_read);
    Finding { count: found.count(), also_fits, absence, ..Finding::of(anomaly, facts) }
}

/// Whether a cycle looks like one stale read: it has exactly one anti-dependency, and an edge of session or real-time order.
fn is_one_late_read(steps: &[Step]) -> bool {
    let mut relations = steps.iter().map(|step| step.label.relation());
    let misses = relations.clone().filter(|relation| matches!(relation, Relation::Anti | Relation::Update));
    misses.count() == 1
        && relations
            .any(|relation| matches!(relation, Relation::Session | Relation::Item | Relation::RealTime))
}

fn cycle(
    prover: Prover<'_>,
    found: &Cycles,
    cases: &[CycleCase],
    unseen: Option<u32>,
) -> (Anomaly, IsolationFacts) {
    let (anomaly, cycle) = prover.cycle(found.name, cases);
    let facts = IsolationFacts::DependencyCycle { cycle, unseen: unseen.map(|write| prover.write(write)) };
    (Anomaly { irreducible: found.is_minimal, ..anomaly }, facts)
}

/// Builds the finding for a lost write. A level that forbids stale reads is violated by the loss itself. For any other
/// level, the proof also includes the `symptom`, a violation that follows from the loss.
pub(super) fn loss_finding(
    prover: Prover<'_>,
    level: &Level,
    missing: &Missing,
    symptom: Option<&Symptom<'_>>,
) -> Finding {
    let loss = Loss {
        write: prover.write(missing.write),
        last_seen: missing.last_seen.map(|read| prover.read_at(read)),
        read: prover.read_at(missing.read),
        older: missing.older.map(|write| prover.write(write)),
        successor: missing.successor.map(|write| prover.write(write)),
        later_reads: missing.later_reads,
    };

    let (mut proof, contradiction) = match symptom.filter(|_| !level.forbids_stale_reads()) {
        None => (Anomaly::claim(LOST_WRITE, &[]), None),
        Some(Symptom::DirectAnomaly(direct)) => {
            let ops = prover.indexes(direct.transactions(prover.parsed));
            (Anomaly::claim(direct.kind(), &ops), Some(prover.facts(*direct)))
        }
        Some(Symptom::Cycle(found, cases)) => {
            let (proof, facts) = cycle(prover, found, cases, None);
            (proof, Some(facts))
        }
    };
    let older_seen = missing.older_seen.map(|read| prover.read_at(read));
    let reads = loss.last_seen.iter().chain(&older_seen).chain([&loss.read]).map(|read| read.op);
    let writes = loss.older.iter().chain(&loss.successor).chain([&loss.write]).map(|write| write.op);
    proof.ops.extend(reads.chain(writes).filter_map(Op::index));
    proof.ops.sort_unstable();
    proof.ops.dedup();
    LOST_WRITE.clone_into(&mut proof.kind);

    let general = symptom.and_then(|symptom| general_name(level, symptom));
    let general_names = general.into_iter().chain([NONSERIALIZABLE]).map(str::to_owned).collect();
    let cause = Some(loss.write.op);
    let count = if loss.write.is_append { loss.later_reads as u64 } else { 1 };
    let facts =
        IsolationFacts::LostWrite { loss: Box::new(loss), contradiction: contradiction.map(Box::new) };

    let mut finding =
        Finding { general_names, cause, count, absence: missing.absence, ..Finding::of(proof, facts) };
    name_after(&mut finding, missing.evidence);
    finding
}

/// The symptom's name, if allowing it with `--allow` should also allow the loss. `None` for a cycle, and for a lost
/// update under a real-time level, because those names also cover mere stale reads.
fn general_name(level: &Level, symptom: &Symptom<'_>) -> Option<&'static str> {
    match symptom {
        Symptom::DirectAnomaly(DirectAnomaly::LostUpdate { .. }) if level.forbids_stale_reads() => None,
        Symptom::DirectAnomaly(direct) => Some(direct.kind()),
        Symptom::Cycle(..) => None,
    }
}
