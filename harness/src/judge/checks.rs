//! Runs the checks of a history, and does not take their word for it.
//!
//! `growler test` and `growler check` both come through here, so that both keep the same rules:
//!
//! - A violation of linearizability or of isolation, or a value out of nowhere, counts when its certificate has passed the
//!   verifier, which shares no code with what found it ([`growler_checker::evidence`]). A certificate that is wrong is a defect
//!   of growler, whatever the system under test did. If it proves nothing, no violation is made of its
//!   anomaly; if it proves too much with too many operations, the violation stands beside the defect. Where
//!   the verifier cannot decide, the violation stands, for the verifier is a second opinion; but its sentence says that it
//!   is not confirmed, and why.
//! - Only these three checks have a verifier. What another one found is told to be unconfirmed, once a check.
//! - Every check accounts for every operation ([`growler_checker::accounting`]).
//! - A check that panics, or a verifier that does, is a defect of growler too. The other checks still run.
//!
//! Nothing here decides the verdict: [`growler_results::verdict::judge`] does.

mod awaited;

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::Instant;

use growler_checker::accounting::account;
use growler_checker::dynamodb::diagnosis::diagnose;
use growler_checker::evidence::certificate::CertificateFault;
use growler_checker::evidence::{certificate, dependencies, provenance};
use growler_checker::history::{Event, History};
use growler_checker::verdict::{Anomaly, Budget, Check, CheckResult};
use growler_results::verdict::Judgement;
use tracing::info;

pub(crate) use awaited::Checks;

/// What judges the certificates of the anomalies that a check found in a history of a model.
type Verifier = fn(&[Event], &str, &[Anomaly]) -> Vec<Result<(), CertificateFault>>;

/// The check of linearizability, which a monitor may anticipate.
pub(crate) const LINEARIZABLE: &str = "linearizable";

/// The checks whose certificates can be verified, and by what.
const VERIFIED: [(&str, Verifier); 3] = [
    (LINEARIZABLE, certificate::verify_all),
    ("provenance", provenance::verify_all),
    ("isolation", dependencies::verify_all),
];

/// So many wrong certificates are told one by one.
const TOLD: usize = 3;

/// What the checks answered, and what is wrong with that.
#[derive(Debug, Default)]
pub(crate) struct Checked {
    /// The answers by name.
    pub(crate) checks: BTreeMap<String, CheckResult>,
    /// Anomalies that are not proven, by check and place.
    pub(crate) unproven: BTreeMap<String, BTreeSet<usize>>,
    /// Defects of growler, as sentences.
    pub(crate) defects: Vec<String>,
    /// What could not be verified, as sentences.
    pub(crate) warnings: Vec<String>,
}

impl Checked {
    /// A check that was not answered, and why.
    pub(crate) fn unanswered(name: &str, why: &str) -> Self {
        Self { checks: [(name.to_owned(), CheckResult::undecided(why))].into(), ..Self::default() }
    }

    /// Adds what other checks answered.
    pub(crate) fn add(&mut self, other: Self) {
        self.checks.extend(other.checks);
        self.unproven.extend(other.unproven);
        self.defects.extend(other.defects);
        self.warnings.extend(other.warnings);
    }

    /// Hands everything that bears on the verdict over to the judgement.
    pub(crate) fn hand_over(self, judgement: &mut Judgement) {
        judgement.checks = self.checks;
        judgement.unproven = self.unproven;
        judgement.internal.extend(self.defects);
        judgement.notes.extend(self.warnings);
    }
}

/// Runs a check on a history of this model, which is kept in `file`.
fn run_check(check: &dyn Check, model: &str, history: &History<'_>, file: &Path) -> Checked {
    let mut checked = Checked::default();
    let name = check.name();
    let began = Instant::now();
    let answer = catch_unwind(AssertUnwindSafe(|| {
        let mut result = check.judge(history, &Budget::default());
        account(name, model, history, &mut result);
        result
    }));
    let mut result = answer.unwrap_or_else(|panic| {
        let why = panic_message(&*panic);
        checked.defects.push(defect(&format!("the check {name} panicked ({why})"), file));
        CheckResult::undecided("it did not finish")
    });
    info!("{name}: checked in {:.1?}", began.elapsed());
    let verifier = VERIFIED.iter().find(|(verified, _)| *verified == name);
    if let Some((_, verify_all)) = verifier.filter(|_| !result.anomalies.is_empty()) {
        let began = Instant::now();
        checked.verify(name, &mut result, |anomalies| verify_all(history.events(), model, anomalies), file);
        info!("{name}: certificates verified in {:.1?}", began.elapsed());
    } else if !result.anomalies.is_empty() {
        checked.warnings.push(format!("not confirmed: the check {name} has no independent verifier"));
    }
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| diagnose(history, &mut result))) {
        let why = panic_message(&*panic);
        checked
            .defects
            .push(defect(&format!("naming the findings of the check {name} panicked ({why})"), file));
    }
    checked.checks.insert(name.to_owned(), result);
    checked
}

impl Checked {
    /// Verifies the certificates of one check.
    fn verify(
        &mut self,
        name: &str,
        result: &mut CheckResult,
        verify_all: impl Fn(&[Anomaly]) -> Vec<Result<(), CertificateFault>>,
        file: &Path,
    ) {
        let anomalies = &mut result.anomalies;
        let answers = match catch_unwind(AssertUnwindSafe(|| verify_all(anomalies))) {
            Ok(answers) => answers,
            Err(panic) => {
                let why = panic_message(&*panic);
                self.defects.push(defect(&format!("the verifier of certificates panicked ({why})"), file));
                self.unproven.insert(name.to_owned(), (0..anomalies.len()).collect());
                return;
            }
        };
        let mut wrong = Vec::new();
        let (mut confirmed, mut open) = (0_u64, 0_u64);
        for (at, (anomaly, answer)) in anomalies.iter_mut().zip(answers).enumerate() {
            match answer {
                Ok(()) => confirmed += 1,
                Err(CertificateFault::Undecided { why }) => {
                    open += 1;
                    anomaly.explanation.push_str(&format!(" This is not confirmed: {why}."));
                }
                Err(fault) => {
                    if !fault.proves_violation() {
                        self.unproven.entry(name.to_owned()).or_default().insert(at);
                    }
                    wrong.push(describe(anomaly, &fault));
                }
            }
        }
        if open > 0 {
            let all = anomalies.len();
            self.warnings.push(format!(
                "not confirmed: {open} of {all} violations that the check {name} found; each of them says why"
            ));
        }
        let counts = [("certificates_confirmed", confirmed), ("certificates_undecided", open)];
        result.stats.extend(counts.map(|(name, count)| (name.to_owned(), count.into())));
        let more = wrong.len().saturating_sub(TOLD);
        self.defects.extend(wrong.iter().take(TOLD).map(|what| defect(what, file)));
        if more > 0 {
            self.defects.push(format!("and so are {more} more certificates"));
        }
    }
}

/// Which anomaly it is, and what is wrong with its certificate.
fn describe(anomaly: &Anomaly, fault: &CertificateFault) -> String {
    let key = anomaly.key.as_ref().map(|key| format!(" on key {key}")).unwrap_or_default();
    let ops: Vec<String> = anomaly.ops.iter().map(u64::to_string).collect();
    format!("the {}{key} with the operations [{}]: {fault}", anomaly.kind, ops.join(", "))
}

/// A sentence that says what to do about a defect.
fn defect(what: &str, file: &Path) -> String {
    format!(
        "{what}. This is a bug in growler, not in the system under test: please report it with the \
         history, which is kept in {}",
        file.display()
    )
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("without a message")
}

#[cfg(test)]
mod tests;
