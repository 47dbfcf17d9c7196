//! Tells a loss from lag that the end of a history cut short, in every data model.
//!
//! A check calls a write lost if the history ends with reads that miss it. That is weak evidence if other reads lagged for
//! as long, and then recovered. So such a finding keeps its name only in these cases:
//!
//! - The object's last read is settled, or so late that it [takes more lag](QuietPeriods::lag_that_explains) than the stale
//!   reads show.
//! - Its state is no earlier one, as when a write acted on the older state. The check itself decides that: it gets the
//!   object's writes with a single read, which it calls stale if lag can explain it.
//!
//! Otherwise the finding is a `stale-read`, with the same proof. The loss also fits, so allowing only stale reads gives `unknown`.
//!
//! A loss that keeps its name may still rest on reads that came [too soon](QuietPeriods::is_too_soon). A stale read then
//! also fits, with the same result.

use std::cmp::Reverse;

use rustc_hash::{FxHashMap, FxHashSet};

use super::reads::has_strong_response;
use super::{Examine, counter_lag, culprit};
use crate::accounting::accesses::{Object, accessed, each_access};
use crate::anomaly::{LOST_WRITE, STALE_READ};
use crate::collections::index_sort::IndexSort;
use crate::convergence::final_reads::{QuietPeriods, SETTLE, longest_delay_of_lag};
use crate::evaluation::details::Setting;
use crate::finding::class::{is_lag, is_lasting};
use crate::finding::facts::object::ObjectFacts;
use crate::finding::{Facts, Finding, Op, Severity};
use crate::history::{Event, History, Operation, Outcome, Process};
use crate::model::descriptor::{Descriptor, FinalState, Initial};
use crate::provenance::causes::counter::sum;
use crate::verdict::{Report, Validity};

/// The operations that all further checks of one report may take together.
const RECHECKED_MAX: usize = 5_000_000;

/// This many reads of an object are searched for lag that no finding lists.
const PROBED_READS: usize = 64;

pub(in crate::evaluation) const UNDECIDED: &str =
    "the reads end too soon after the last writes to tell lag from a loss: add final reads";

/// A read, and the earliest operation whose effect it is known to lack.
#[derive(Clone, Copy)]
struct Miss<'h> {
    read: Operation<'h>,
    missed: Operation<'h>,
}

/// An operation on an object.
#[derive(Clone, Copy)]
struct Access<'h> {
    operation: Operation<'h>,
    is_write: bool,
}

struct Losses<'a, 'h> {
    history: &'a History<'h>,
    state: FinalState<'static>,
    /// Whether the initial state is known only from the first read, as in a bank.
    needs_first_read: bool,
    /// Whether writes can restore an earlier state by cancelling each other.
    states_recur: bool,
    quiet: QuietPeriods<'h>,
    /// The reads that were certainly only stale, the longest delay first.
    stale_reads: Vec<Miss<'h>>,
    /// Whether a finding counts more stale reads than the one that it cites.
    has_unlisted_reads: bool,
    /// The reads that show the losses. None of them is a witness for another.
    wrong_reads: FxHashSet<u64>,
    /// The accesses to the objects of the missed operations, in order of invocation.
    accesses: FxHashMap<Object<'h>, Vec<Access<'h>>>,
    rechecked: usize,
}

/// Renames the findings whose state may not be permanent, because lag explains it as well.
pub(super) fn name_unproven_losses<'h>(
    history: &History<'h>,
    setting: Setting<'_, 'h>,
    model: &Descriptor,
    report: &mut Report,
    examine: Examine<'_>,
) {
    if !report.findings.iter().any(|finding| is_lasting(finding.name())) {
        return;
    }
    let quiet = QuietPeriods::new(history.events(), SETTLE);
    let findings = &mut report.findings;

    let has_lagging_counter = name_lagging_counters(history, setting, &quiet, findings, examine);
    let has_lagging_reads = name_lagging_reads(history, setting, model, quiet, findings, examine);
    if has_lagging_counter || has_lagging_reads {
        report.unknown.push(UNDECIDED.to_owned());
    }
}

/// Renames all findings of each counter that only lags. Returns whether there is one.
fn name_lagging_counters<'h>(
    history: &History<'h>,
    setting: Setting<'_, 'h>,
    quiet: &QuietPeriods<'h>,
    findings: &mut [Finding],
    examine: Examine<'_>,
) -> bool {
    let mut examined = Vec::new();
    let mut has_renamed = false;
    for at in 0..findings.len() {
        let loss = findings[at].name().to_owned();
        let key = findings[at].anomaly.key.clone();
        if !is_lasting(&loss) || counter_difference(&findings[at]).is_none() || examined.contains(&key) {
            continue;
        }
        examined.push(key.clone());

        let [Some(read), _] = culprit(&findings[at], setting) else { continue };
        let Some(diagnosis) = counter_lag::explain_by_lag(history, quiet, &read, examine) else { continue };
        for finding in findings.iter_mut().filter(|finding| finding.anomaly.key == key && !is_lag(finding)) {
            name_as_stale(finding, loss.clone(), diagnosis.clone());
        }
        has_renamed = true;
    }
    has_renamed
}

/// Renames the losses that are within the lag of the stale reads. Returns whether there is one.
fn name_lagging_reads<'h>(
    history: &History<'h>,
    setting: Setting<'_, 'h>,
    model: &Descriptor,
    quiet: QuietPeriods<'h>,
    findings: &mut [Finding],
    examine: Examine<'_>,
) -> bool {
    let lasting = findings.iter().enumerate().filter(|(_, finding)| is_lasting(finding.name()));
    let misses: Vec<_> =
        lasting.filter_map(|(at, finding)| Some((at, Miss::of(finding, setting)?))).collect();
    let shows_lag = findings.iter().any(is_lag);
    if !misses.iter().any(|(_, miss)| shows_lag || miss.is_too_soon(&quiet)) {
        return false;
    }

    let mut stale_reads: Vec<_> =
        findings.iter().filter_map(|finding| recovered_miss(finding, setting)).collect();
    stale_reads.index_sort_by_key(|miss| Reverse(miss.delay_ns()));

    let mut losses = Losses {
        history,
        state: model.final_state,
        needs_first_read: matches!(model.initial, Initial::Snapshot(_)) && setting.initial.is_none(),
        states_recur: matches!(model.initial, Initial::Snapshot(_)),
        quiet,
        stale_reads,
        has_unlisted_reads: findings.iter().any(|finding| is_lag(finding) && finding.count > 1),
        wrong_reads: misses.iter().map(|(_, miss)| miss.read.index).collect(),
        accesses: accesses_to_missed(history, model.final_state, &misses),
        rechecked: 0,
    };

    let mut has_renamed = false;
    for (at, miss) in misses {
        let finding = &mut findings[at];
        if let Some(diagnosis) = losses.explain_by_lag(finding, miss, examine) {
            name_as_stale(finding, finding.name().to_owned(), diagnosis);
            has_renamed = true;
        } else if losses.ends_too_soon(finding, miss, examine) {
            finding.also_fits.push(STALE_READ.to_owned());
        }
    }
    has_renamed
}

/// Whether a reason for `unknown` is the doubt between lag and a loss.
pub(in crate::evaluation) fn is_doubt(why: &str) -> bool {
    why == UNDECIDED
}

/// Whether a reason for `unknown` is only the doubt between lag and a loss, and the user accepts the loss too.
pub(in crate::evaluation) fn is_accepted_doubt(
    why: &str,
    report: &Report,
    accepts: &dyn Fn(&str) -> bool,
) -> bool {
    let is_renamed =
        |finding: &&Finding| matches!(finding.diagnosis, Facts::Object(ObjectFacts::MissedWithinLag { .. }));
    let mut losses: Vec<&str> =
        report.findings.iter().filter(is_renamed).map(|finding| &*finding.also_fits[0]).collect();
    // A report lists only the first few stale reads.
    if losses.is_empty() {
        losses.push(LOST_WRITE);
    }
    is_doubt(why) && losses.into_iter().all(accepts)
}

fn name_as_stale(finding: &mut Finding, loss: String, diagnosis: ObjectFacts) {
    STALE_READ.clone_into(&mut finding.anomaly.kind);
    finding.also_fits.retain(|fitting| fitting != STALE_READ && *fitting != loss);
    finding.also_fits.insert(0, loss);
    finding.general_names.retain(|general| !is_lasting(general));
    finding.diagnosis = Facts::Object(diagnosis);
}

fn is_certainly_lag(finding: &Finding) -> bool {
    is_lag(finding) && !finding.also_fits.iter().any(|name| is_lasting(name))
}

/// The read that a finding cites, if it was certainly only stale, and it is known since when.
fn recovered_miss<'h>(finding: &Finding, setting: Setting<'_, 'h>) -> Option<Miss<'h>> {
    let miss = is_certainly_lag(finding).then(|| Miss::of(finding, setting))??;
    (miss.missed.outcome() == Outcome::Ok).then_some(miss)
}

fn accesses_to_missed<'h>(
    history: &History<'h>,
    state: FinalState<'_>,
    misses: &[(usize, Miss<'h>)],
) -> FxHashMap<Object<'h>, Vec<Access<'h>>> {
    let objects = misses.iter().flat_map(|(_, miss)| accessed(state, &miss.missed));
    let mut accesses: FxHashMap<_, _> = objects.map(|object| (object, Vec::new())).collect();

    for &operation in history.operations() {
        each_access(state, &operation, |object, is_write| {
            if let Some(all) = accesses.get_mut(&object) {
                all.push(Access { operation, is_write });
            }
        });
    }
    accesses
}

impl<'h> Miss<'h> {
    fn of(finding: &Finding, setting: Setting<'_, 'h>) -> Option<Self> {
        let [read, contradicted] = culprit(finding, setting);
        let read = read?;

        let increment = counter_difference(finding).and_then(|difference| {
            counter_lag::oldest_missed_increment(&read, difference, setting.operations)
        });
        Some(Self { read, missed: increment.or(contradicted)? })
    }

    /// When the missed operation had taken effect. An indeterminate one may have at once.
    fn since_ns(&self) -> u64 {
        let acknowledged_ns = self.missed.end_ns().filter(|_| self.missed.outcome() == Outcome::Ok);
        acknowledged_ns.unwrap_or(self.missed.start_ns())
    }

    fn delay_ns(&self) -> u64 {
        self.read.start_ns().saturating_sub(self.since_ns())
    }

    fn is_too_soon(&self, quiet: &QuietPeriods<'_>) -> bool {
        quiet.is_too_soon(&self.read, self.since_ns())
    }
}

/// What a counter's sum lacks to reach its bound. Its finding does not say which increment that is.
fn counter_difference(finding: &Finding) -> Option<i128> {
    let Facts::Object(ObjectFacts::CounterOutOfBounds { observed, bound, .. }) = &finding.facts else {
        return None;
    };
    Some(sum(bound)? - sum(observed)?)
}

impl Access<'_> {
    fn is_read(&self) -> bool {
        !self.is_write && has_strong_response(&self.operation)
    }
}

impl<'h> Losses<'_, 'h> {
    /// How lag explains a finding, if it does. Marks the finding if a limit leaves that open.
    fn explain_by_lag(
        &mut self,
        finding: &mut Finding,
        miss: Miss<'h>,
        examine: Examine<'_>,
    ) -> Option<ObjectFacts> {
        let last_read = self.last_read(miss)?;
        let needed_ns = self.quiet.lag_that_explains(&last_read, miss.since_ns())?;

        let listed_ns = self.listed_lag_ns(miss);
        if listed_ns < needed_ns && !self.has_unlisted_lag(miss, needed_ns, examine) {
            let is_loss = Severity::of(finding.name()) == Severity::Lost;
            return is_loss.then(|| self.explain_by_head_start(miss, listed_ns, examine))?;
        }
        if self.rechecked > RECHECKED_MAX {
            finding.undiagnosed = true;
            return None;
        }

        self.are_earlier_states(finding, miss, &last_read, examine).then(|| ObjectFacts::MissedWithinLag {
            missed: Op::from(&miss.missed),
            read: Op::from(&miss.read),
            delay_ns: Miss { read: last_read, ..miss }.delay_ns(),
            lag_ns: listed_ns.max(needed_ns),
        })
    }

    /// Whether the reads end so soon after an operation that they may just not have seen it yet.
    fn ends_too_soon(&mut self, finding: &Finding, miss: Miss<'h>, examine: Examine<'_>) -> bool {
        let Some(last_read) = self.last_read(miss) else { return false };
        let is_too_soon = |read: Operation<'h>| Miss { read, ..miss }.is_too_soon(&self.quiet);
        self.rechecked <= RECHECKED_MAX
            && self.later_reads(miss).all(is_too_soon)
            && !self.was_seen(miss, examine)
            && self.are_earlier_states(finding, miss, &last_read, examine)
    }

    /// Whether the first read after the operation showed it.
    fn was_seen(&mut self, miss: Miss<'h>, examine: Examine<'_>) -> bool {
        let Some(first) = self.later_reads(miss).min_by_key(|read| read.call) else { return false };

        let part = self.part(miss, &FxHashSet::from_iter([first.index]));
        let events = self.events(miss, &part, |_| None);
        self.examine(&events, examine).is_some_and(|report| report.valid == Validity::Valid)
    }

    /// Transfers can cancel each other, so a check may blame an old one for reads that lack only the latest. Lag explains
    /// that if the loss is gone once every read begins earlier, by as much as is taken for lag.
    fn explain_by_head_start(
        &mut self,
        miss: Miss<'h>,
        lag_ns: u64,
        examine: Examine<'_>,
    ) -> Option<ObjectFacts> {
        if !self.states_recur || lag_ns == 0 || self.rechecked > RECHECKED_MAX {
            return None;
        }

        let objects = accessed(self.state, &miss.missed);
        let accesses = objects.iter().flat_map(|object| &self.accesses[object]);
        let reads: FxHashSet<u64> =
            accesses.filter(|access| access.is_read()).map(|access| access.operation.index).collect();

        let head_start_ns = longest_delay_of_lag(lag_ns) + 1;
        let part = self.part(miss, &reads);
        let events = self.events(miss, &part, |operation| {
            (reads.contains(&operation.index) && !operation.is_marked_final()).then_some(head_start_ns)
        });
        let report = self.examine(&events, examine)?;

        let is_explained = report.unknown.is_empty() && report.findings.iter().all(is_certainly_lag);
        is_explained.then(|| ObjectFacts::MissedWithinLag {
            missed: Op::from(&miss.missed),
            read: Op::from(&miss.read),
            delay_ns: miss.delay_ns(),
            lag_ns,
        })
    }

    /// The longest lag that a finding lists. A read that may lack the missed operation too is no independent evidence.
    fn listed_lag_ns(&self, miss: Miss<'h>) -> u64 {
        let objects = accessed(self.state, &miss.missed);
        let is_independent = |read: &Operation<'h>| {
            Some(read.call) < miss.missed.ret
                || !accessed(self.state, read).iter().any(|object| objects.contains(object))
        };
        self.stale_reads.iter().find(|stale| is_independent(&stale.read)).map_or(0, Miss::delay_ns)
    }

    /// Whether one of the last reads before the missed operation lagged this far: it is stale even if it began that much earlier.
    fn has_unlisted_lag(&mut self, miss: Miss<'h>, lag_ns: u64, examine: Examine<'_>) -> bool {
        if !self.has_unlisted_reads || self.rechecked > RECHECKED_MAX {
            return false;
        }

        let mut probes = FxHashSet::default();
        for object in accessed(self.state, &miss.missed) {
            let accesses = &self.accesses[&object];
            let opened_ns = accesses[0].operation.end_ns().unwrap_or(0).saturating_add(lag_ns);
            let reads =
                accesses.iter().rev().filter(|access| access.is_read()).map(|access| access.operation);
            let earlier =
                reads.filter(|read| Some(read.call) < miss.missed.ret && read.start_ns() > opened_ns);
            probes.extend(earlier.take(PROBED_READS).map(|read| read.index));
        }

        let part = self.part(miss, &probes);
        let events =
            self.events(miss, &part, |operation| probes.contains(&operation.index).then_some(lag_ns));
        self.examine(&events, examine).is_some_and(|report| report.findings.iter().any(is_certainly_lag))
    }

    /// The accesses to each object on which the read can have missed the operation.
    fn shared_accesses(&self, miss: Miss<'h>) -> impl Iterator<Item = &[Access<'h>]> {
        let of_read = accessed(self.state, &miss.read);
        let mut shared = accessed(self.state, &miss.missed);
        shared.retain(|object| of_read.contains(object));
        shared.into_iter().map(|object| &self.accesses[&object][..])
    }

    fn last_read(&self, miss: Miss<'h>) -> Option<Operation<'h>> {
        let last_reads = self.shared_accesses(miss).filter_map(|all| all.iter().rfind(|one| one.is_read()));
        last_reads.map(|access| access.operation).max_by_key(|read| read.call)
    }

    /// The reads that began after the operation, the last of each object first.
    fn later_reads(&self, miss: Miss<'h>) -> impl Iterator<Item = Operation<'h>> {
        let since = miss.missed.ret.unwrap_or(miss.missed.call);
        let later = self
            .shared_accesses(miss)
            .flat_map(move |all| all.iter().rev().take_while(move |one| one.operation.call > since));
        later.filter(|access| access.is_read()).map(|access| access.operation)
    }

    /// Whether the check calls the finding's read stale if no other confirms it, and finds nothing worse in the last read.
    fn are_earlier_states(
        &mut self,
        finding: &Finding,
        miss: Miss<'h>,
        last_read: &Operation<'h>,
        examine: Examine<'_>,
    ) -> bool {
        let mut witnesses = finding.anomaly.ops.clone();
        witnesses.retain(|index| !self.wrong_reads.contains(index));

        let mut recheck = |read: &Operation<'h>| {
            let kept = witnesses.iter().copied().chain([read.index]).collect();
            let part = self.part(miss, &kept);
            self.examine(&self.events(miss, &part, |_| None), examine)
                .filter(|report| report.findings.iter().all(is_lag))
        };

        recheck(&miss.read).is_some_and(|report| report.valid == Validity::Invalid)
            && recheck(last_read)
                .is_some_and(|report| report.valid != Validity::Unknown && report.unknown.is_empty())
    }

    /// The operations on the objects of the missed one, without the reads that are not `kept`.
    fn part(&mut self, miss: Miss<'h>, kept: &FxHashSet<u64>) -> Vec<Operation<'h>> {
        let mut part = Vec::new();
        for object in accessed(self.state, &miss.missed) {
            let accesses = &self.accesses[&object];
            let first_read = accesses.iter().find(|access| access.is_read()).map(|access| access.operation);
            part.extend(first_read.filter(|read| self.needs_first_read && read.ret < Some(miss.missed.call)));

            let wanted = accesses.iter().filter(|one| !one.is_read() || kept.contains(&one.operation.index));
            part.extend(wanted.map(|access| access.operation));
            self.rechecked += accesses.len();
        }

        part.index_sort_by_key(|operation| operation.call);
        part.dedup_by_key(|operation| operation.call);
        part
    }

    /// The events of a part. An operation with a `head_start_ns` begins that much earlier, in a process of its own.
    fn events(
        &self,
        miss: Miss<'h>,
        part: &[Operation<'h>],
        head_start_ns: impl Fn(&Operation<'h>) -> Option<u64>,
    ) -> Vec<Event> {
        let objects = accessed(self.state, &miss.missed);
        let all = self.history.events();

        let mut placed = Vec::new();
        for operation in part {
            let positions = std::iter::once(operation.call).chain(operation.ret);
            let mut own: Vec<_> = positions.map(|at| (at, with_steps_on(&objects, &all[at]))).collect();
            if let Some(head_start_ns) = head_start_ns(operation) {
                let start_ns = operation.start_ns().saturating_sub(head_start_ns);
                own[0].0 = all[..operation.call].partition_point(|event| event.time <= start_ns);
                own[0].1.time = start_ns;
                for (_, event) in &mut own {
                    event.process = Process::Client(u64::MAX - operation.index);
                    event.client = None;
                }
            }
            placed.extend(own);
        }

        placed.index_sort_by_key(|(position, event)| (*position, event.time));
        placed.into_iter().zip(0..).map(|((_, event), index)| Event { index, ..event }).collect()
    }

    fn examine(&self, events: &[Event], examine: Examine<'_>) -> Option<Report> {
        let mut part = History::new(events).ok()?;
        part.initial_process = self.history.initial_process;
        Some(examine(&part))
    }
}

/// An event without the steps of its transaction on other objects.
fn with_steps_on(objects: &[Object<'_>], event: &Event) -> Event {
    let mut event = event.clone();
    let is_transaction = objects.iter().any(|(_, part)| part.is_some());
    if is_transaction && let Some(steps) = event.value.as_array_mut() {
        steps.retain(|step| objects.iter().any(|(_, part)| part.as_ref() == Some(&step[1])));
    }
    event
}
