//! Confirms a check's findings with a verifier that shares no code with it.
//!
//! A finding's *proof* is the operations that show the violation. It is *minimal* if none of them can be left out.
//!
//! A wrong proof is a bug in growler, whatever the system under test did. If the proof shows no violation, its finding
//! is marked as refuted and does not count. If the proof is merely not minimal, or the verifier cannot decide, the
//! violation stands.

use super::{guarded, part};
use crate::anomaly::Anomaly;
use crate::evidence::certificate::CertificateFault;
use crate::evidence::{certificate, dependencies, provenance};
use crate::finding::{Note, NoteKind, Verification};
use crate::history::{Event, History};
use crate::verdict::Report;
use crate::verdict::stats::Stat;

type Verifier = fn(&[Event], &str, &[Anomaly]) -> Vec<Result<(), CertificateFault>>;

/// The name of each check that has a verifier, with that verifier.
const VERIFIERS: [(&str, Verifier); 3] = [
    ("linearizable", certificate::verify_all),
    ("provenance", provenance::verify_all),
    ("isolation", dependencies::verify_all),
];

/// The most wrong proofs that are described individually.
const DESCRIBED: usize = 3;

/// Runs the check's verifier, records its result in each finding and counts the results in the stats. Wrong proofs are added
/// to `defects`. If the verifier panics, every finding is marked as refuted. Returns a note if the check has no verifier, or
/// the verifier could not decide some findings.
pub(super) fn verify(
    check: &str,
    model: &str,
    history: &History<'_>,
    report: &mut Report,
    defects: &mut Vec<String>,
) -> Option<Note> {
    let not_confirmed = |text| Note::new(NoteKind::NotConfirmed, text);
    let Some((_, verify_all)) = VERIFIERS.iter().find(|(name, _)| *name == check) else {
        return Some(not_confirmed(format!("the check {check} has no independent verifier")));
    };
    let claims: Vec<Anomaly> = report.findings.iter().map(|finding| finding.anomaly.clone()).collect();
    let verify = || {
        let part = part::showing(&report.findings, history);
        verify_all(part.as_deref().unwrap_or(history.events()), model, &claims)
    };
    let Some(results) = guarded(defects, "the verifier of certificates", verify) else {
        report.findings.iter_mut().for_each(|finding| finding.verification = Verification::Refuted);
        return None;
    };
    let mut wrong = Vec::new();
    let (mut confirmed, mut undecided) = (0_u64, 0_u64);
    for (finding, result) in report.findings.iter_mut().zip(results) {
        finding.verification = match result {
            Ok(()) => {
                confirmed += 1;
                Verification::Confirmed
            }
            Err(CertificateFault::Undecided { why }) => {
                undecided += 1;
                Verification::Undecided { reason: why.to_owned() }
            }
            Err(fault) => {
                wrong.push(describe(&finding.anomaly, &fault));
                if fault.proves_violation() { Verification::Confirmed } else { Verification::Refuted }
            }
        };
    }
    let counts =
        [(Stat::CERTIFICATES_CONFIRMED.name(), confirmed), (Stat::CERTIFICATES_UNDECIDED.name(), undecided)];
    report.stats.extend(counts.map(|(name, count)| (name.to_owned(), count.into())));
    let more = wrong.len().saturating_sub(DESCRIBED);
    defects.extend(wrong.into_iter().take(DESCRIBED));
    defects.extend((more > 0).then(|| format!("{more} more counterexamples are wrong")));
    let all = claims.len();
    (undecided > 0).then(|| {
        not_confirmed(format!(
            "{undecided} of {all} violations that the check {check} found; each of them says why"
        ))
    })
}

fn describe(anomaly: &Anomaly, fault: &CertificateFault) -> String {
    let key = anomaly.key.as_ref().map(|key| format!(" on key {key}")).unwrap_or_default();
    format!("the {}{key} with the operations {:?}: {fault}", anomaly.kind, anomaly.ops)
}
