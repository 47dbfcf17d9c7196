//! Names each finding about a write that reads missed after its [`fate`]: a stale read, a loss, or possibly either.
//!
//! A read is *settled* if the test marked it as final, or it began long enough after the writes and faults for replicas to
//! converge. A finding's `also_fits` lists the other anomalies that would explain it.
//!
//! This waits until a check has all its findings, because the stale reads of one key show how far those of another may lag.

use super::details::Setting;
use super::final_state::operation;
use crate::anomaly::{LOST_WRITE, STALE_READ};
use crate::convergence::final_reads::{QuietPeriods, SETTLE};
use crate::finding::absence::{Absence, Course, Delay, Fate, fate};
use crate::finding::class::{is_lag, is_lasting};
use crate::finding::facts::object::ObjectFacts;
use crate::finding::{Finding, Op};
use crate::history::History;
use crate::promise::requires_current_reads;

/// Removes each finding's `Absence`, the record of a write that reads missed. If it fits both a stale read and a loss, the
/// finding gets one as its name and the other in `also_fits`. Nothing is renamed if the consistency model lets reads lag.
pub(super) fn name_by_fate<'h>(history: &History<'h>, setting: Setting<'_, 'h>, findings: &mut [Finding]) {
    let absences: Vec<Option<Absence>> = findings.iter_mut().map(|finding| finding.absence.take()).collect();
    // If reads are allowed to lag, a check reports a loss only on stronger evidence than a write that stays missing.
    if !requires_current_reads(setting.model, setting.promise) || absences.iter().all(Option::is_none) {
        return;
    }

    let quiet = QuietPeriods::new(history.events(), SETTLE);
    let recovered = absences.iter().flatten().filter(|absence| absence.course == Course::Recovered);
    let known_lag_ns = recovered.filter_map(|absence| absence.lag_ns).max();

    for (finding, absence) in findings.iter_mut().zip(absences) {
        let Some(absence) = absence.filter(|absence| absence.course != Course::Recovered) else { continue };
        let Some(delay) = delay_of(&absence, &quiet, setting) else { continue };
        let lag_ns = known_lag_ns.max(absence.lag_ns);
        let (missed, read) = (Op::Index(absence.missed), Op::Index(absence.last_read));

        match fate(absence.course, delay, lag_ns) {
            Fate::Stale | Fate::Lost => {}
            Fate::Either { is_within_lag: false } if is_lasting(finding.name()) && !is_lag(finding) => {
                finding.also_fits.push(STALE_READ.to_owned());
            }
            Fate::Either { .. } => {
                let (loss, lag_ns) = (Some(name_after_lag(finding)), lag_ns.unwrap_or(0));
                let delay_ns = delay.since_write_ns;
                finding.diagnosis =
                    ObjectFacts::MissedWithinLag { missed, read, delay_ns, lag_ns, loss }.into();
            }
            Fate::CutOff => {
                let loss = name_after_lag(finding);
                finding.diagnosis = ObjectFacts::MissedUnderFault { missed, read, loss }.into();
            }
        }
    }
}

/// How long after a write a read still missed it. That read is the last one marked as final if it is settled, and otherwise the
/// last that missed the write. `None` if the read is not in the history.
fn delay_of(absence: &Absence, quiet: &QuietPeriods<'_>, setting: Setting<'_, '_>) -> Option<Delay> {
    let delay = |read: u64| {
        let read = operation(setting, read)?;
        let mut delay = quiet.delay(&read, absence.since_ns);
        delay.may_be_cut_off &=
            !operation(setting, absence.missed).is_some_and(|write| quiet.is_undisturbed(&write, &read));
        Some(delay)
    };
    let of_marked_read = absence.last_marked_read.and_then(delay).filter(|delay| delay.is_settled);
    of_marked_read.or_else(|| delay(absence.last_read))
}

/// Renames a finding to `stale-read`. Returns the name of the loss, which it also puts first in `also_fits`.
fn name_after_lag(finding: &mut Finding) -> String {
    let name = std::mem::replace(&mut finding.anomaly.kind, STALE_READ.to_owned());
    // The finding may have only a general name, as when no single lost increment explains a counter's value.
    let lasting = [&name].into_iter().chain(&finding.also_fits).find(|name| is_lasting(name));
    let loss = lasting.map_or(LOST_WRITE, String::as_str).to_owned();
    finding.also_fits.retain(|fitting| fitting != STALE_READ && *fitting != loss);
    finding.also_fits.insert(0, loss.clone());
    finding.general_names.retain(|general| !is_lasting(general));
    loss
}
