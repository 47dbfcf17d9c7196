//! The rule for the final state, under consistency models that promise real-time order.
//!
//! Their checks refute a wrong final read like any other, and may call it stale. But the system had settled, so the state
//! is permanent. This step only changes names: it runs for a history that is already invalid.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::details::{Setting, details_of};
use crate::accounting::accesses::{Object, each_access, load_end_ns, writes};
use crate::anomaly::{self, DIVERGED, PHANTOM_VALUE, STALE_READ};
use crate::convergence::final_reads::{QuietPeriods, SETTLE, Timing};
use crate::finding::cause::name_in_final_state;
use crate::finding::facts::isolation::IsolationFacts;
use crate::finding::facts::object::ObjectFacts;
use crate::finding::{Facts, Finding, Op};
use crate::history::{Event, History, Operation, Outcome, elements};
use crate::model::built_in;
use crate::model::descriptor::FinalState;
use crate::promise::{constrains_final_state, reads_may_lag};
use crate::provenance::ObjectKind;
use crate::verdict::Report;

/// The index of each settled final read, with that of another one that disagrees with it.
type FinalReads = BTreeMap<u64, Option<u64>>;

/// Renames the findings that call a settled final read stale. `examine` runs the report's check on another history.
pub(super) fn name_stale_final_reads(
    history: &History<'_>,
    setting: Setting<'_, '_>,
    report: &mut Report,
    examine: &mut dyn FnMut(&History<'_>) -> Report,
) {
    let Some(state) = compared_state(setting) else { return };
    if !report.findings.iter().any(may_be_lag) {
        return;
    }
    let finals = final_reads(history, state, setting.model);
    if finals.is_empty() {
        return;
    }

    for finding in &mut report.findings {
        rename(finding, &finals, setting);
    }

    // A check that meets many stale reads stops telling them apart, so the final ones are checked again by themselves.
    let events = without_other_reads(history, state, &finals);
    let Ok(mut rest) = History::new(&events) else { return };
    rest.initial_process = history.initial_process;
    let again = examine(&rest);
    if report.unknown.is_empty() {
        report.unknown = again.unknown;
    }
    for mut finding in again.findings {
        let is_final = rename(&mut finding, &finals, setting).is_some();
        if is_final && !report.findings.iter().any(|known| explains(known, &finding)) {
            report.findings.push(finding);
        }
    }
}

/// Whether a finding of the whole history accounts for a wrong final state. It had more evidence of the cause.
fn explains(known: &Finding, of_final_reads: &Finding) -> bool {
    let changes_state = !may_be_lag(known) && known.name() != PHANTOM_VALUE;
    let is_alike = (known.name() == DIVERGED) == (of_final_reads.name() == DIVERGED);
    known.anomaly.key == of_final_reads.anomaly.key && changes_state && is_alike
}

/// How the model's final state is read, if this rule applies to it.
fn compared_state(setting: Setting<'_, '_>) -> Option<FinalState<'static>> {
    let state = built_in(setting.model)?.final_state;
    let is_real_time =
        constrains_final_state(setting.model, setting.promise) && !reads_may_lag(setting.promise);
    (is_real_time && matches!(state, FinalState::Reads(_) | FinalState::Transactions)).then_some(state)
}

/// Transactions name a stale read after the cycle that it closes.
fn may_be_lag(finding: &Finding) -> bool {
    let is_cycle = matches!(finding.facts, Facts::Isolation(IsolationFacts::DependencyCycle { .. }));
    finding.name() == STALE_READ || (is_cycle && finding.diagnosis.is_unstated())
}

/// Renames a finding if its stale response is a final read, and returns that read.
fn rename(finding: &mut Finding, finals: &FinalReads, setting: Setting<'_, '_>) -> Option<u64> {
    if !may_be_lag(finding) {
        return None;
    }
    let details = details_of(&finding.check, &finding.anomaly, Some(finding), setting, false);
    let read = details.wrong?;
    let other = *finals.get(&read)?;

    let name = name_in_final_state(other.is_some(), &finding.also_fits).to_owned();
    finding.general_names = most_general(finding.name()).into_iter().map(str::to_owned).collect();
    finding.also_fits.retain(|fitting| *fitting != name && fitting != STALE_READ);
    finding.anomaly.kind = name;
    finding.diagnosis = Facts::Object(ObjectFacts::StaleFinalRead {
        read: Op::Index(read),
        missed: details.contradicts.map(Op::Index),
        other: other.map(Op::Index),
    });
    *finding = finding.clone().with_context(other);
    Some(read)
}

fn most_general(name: &str) -> Option<&'static str> {
    let parent = anomaly::find(name)?.parent?;
    most_general(parent).or(Some(parent))
}

#[derive(Default)]
struct Accesses<'o, 'h> {
    reads: Vec<&'o Operation<'h>>,
    writes: Vec<&'o Operation<'h>>,
}

fn final_reads(history: &History<'_>, state: FinalState<'_>, model: &str) -> FinalReads {
    let quiet = QuietPeriods::new(history.events(), SETTLE);
    let load_end_ns = load_end_ns(state, history.operations());
    let is_set = built_in(model).is_some_and(|model| model.provenance == Some(ObjectKind::Elements));

    let mut objects: FxHashMap<Object<'_>, Accesses<'_, '_>> = FxHashMap::default();
    for operation in history.operations().iter().filter(|operation| operation.outcome() != Outcome::Fail) {
        let is_late = operation.is_marked_final() || quiet.is_settled(operation, load_end_ns);
        let may_be_final = is_late && is_strong_read(state, operation);
        each_access(state, operation, |object, is_write| {
            if is_write {
                objects.entry(object).or_default().writes.push(operation);
            } else if may_be_final {
                objects.entry(object).or_default().reads.push(operation);
            }
        });
    }

    let mut finals = FinalReads::new();
    for ((_, part), accesses) in objects {
        let last = quiet.final_reads_among(accesses.reads, &accesses.writes);
        if last.timing != Timing::Settled {
            continue;
        }
        for read in &last.reads {
            let other = last.reads.iter().find(|other| !agree(read, other, part.as_ref(), is_set));
            let known = finals.entry(read.index).or_default();
            *known = other.map(|other| other.index).max(*known);
        }
    }
    finals
}

/// The read that sets up an initial state is none.
fn is_strong_read(state: FinalState<'_>, operation: &Operation<'_>) -> bool {
    let is_ignored = operation.is_eventual() || operation.is_replica_read() || operation.is_initial();
    operation.outcome() == Outcome::Ok && !is_ignored && !writes(state, operation)
}

fn agree(one: &Operation<'_>, other: &Operation<'_>, part: Option<&Value>, is_set: bool) -> bool {
    let (Some(one), Some(other)) = (shown(one, part), shown(other, part)) else { return true };
    if is_set {
        FxHashSet::from_iter(elements(one)) == FxHashSet::from_iter(elements(other))
    } else {
        one == other
    }
}

/// What a read returned for its object, or for one register or list of a transaction.
fn shown<'h>(read: &Operation<'h>, part: Option<&Value>) -> Option<&'h Value> {
    let result = read.result()?;
    let Some(part) = part else { return Some(result) };
    elements(result).iter().find(|step| step[1] == *part)?.get(2)
}

fn without_other_reads(history: &History<'_>, state: FinalState<'_>, finals: &FinalReads) -> Vec<Event> {
    let mut is_kept = vec![true; history.events().len()];
    // A bank takes its initial balances from a read that precedes all transfers.
    let load = history.operations().iter().skip_while(|operation| !writes(state, operation));
    for read in load.filter(|read| is_strong_read(state, read) && !finals.contains_key(&read.index)) {
        for position in std::iter::once(read.call).chain(read.ret) {
            is_kept[position] = false;
        }
    }

    let events = history.events().iter().zip(is_kept);
    events.filter(|(_, is_kept)| *is_kept).map(|(event, _)| event.clone()).collect()
}
