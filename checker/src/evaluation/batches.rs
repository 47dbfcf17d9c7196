//! Evaluates a history that is not in memory (`docs/guides/checking-a-history.md#long-histories`).
//!
//! An event's *footprint* estimates the memory that checking it takes. The *ledger* holds the results so far.
//!
//! Checks that treat keys independently get batches of whole [groups of keys](crate::history::key_groups), and their
//! reports are merged. The other checks get the whole history. If the history or a single group does not fit in memory,
//! only a prefix is checked. A prefix can show a violation, but never that the history is valid. An isolation level
//! that [does not compose](crate::transactions::composition) is checked both ways: a batch can show a violation, but
//! only the whole history can pass.
//!
//! Each check's descriptor in `accounting/checks.rs` says whether it takes batches, and whether a prefix can refute it. A
//! history with index reads is not divided. The results differ from those of a history in memory:
//!
//! - Percentiles may be 0.05 % too high, and 2 % in charts. Contention and the number of sessions may be too low.
//! - `isolation` may list a level with session order as `undecided`, and count related cycles separately.
//! - Sensitivity is measured on the largest batch, if all checks take batches.
//! - A malformed operation may give `unknown` and its index, instead of a usage error. Only a file of JSON Lines gives
//!   its line.
//! - Each batch has the whole search budget. Beyond 2,000 findings, a check lists only new kinds, and counts the rest.
//! - The report's charts and tables cover all operations, but its timeline holds only the beginning and those near
//!   findings. It omits diagrams that need more.

mod across_keys;
mod divisibility;
pub mod growing;
mod merge;
mod prefix;
mod sample;
mod stats;
mod survey;
mod tally;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

pub use divisibility::Divisibility;
use merge::Sum;
pub use sample::Sample;
use tally::Tally;

use super::responses::Responses;
use super::{Evaluation, Finished, Plan, Progress};
use crate::accounting::accesses::load_end_ns;
use crate::accounting::checks::is_per_key;
use crate::accounting::impossible_values;
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;
use crate::finding::{Note, NoteKind};
use crate::history::{Event, History, Key};
use crate::model::descriptor_of;
use crate::transactions::composition;
use crate::verdict::{Budget, Check, Report, Validity};

/// A part of a history that is checked at once: some whole groups of keys. No operation spans two groups.
#[derive(Debug, Clone)]
pub struct Batch {
    /// The range of the hashes that identify its groups.
    pub hashes: RangeInclusive<u32>,
    /// The footprint of its events.
    pub bytes: u64,
}

/// The size of a stored history, and how much of it may be in memory.
///
/// Sizes in bytes are sums of footprints. An event's footprint estimates the memory that checking it takes.
#[derive(Debug, Clone, Copy, Default)]
pub struct Extent {
    /// The number of operations in the history.
    pub operations: u64,
    /// Its footprint.
    pub bytes: u64,
    /// Whether the stored history is only a prefix, because the rest could not be read.
    pub is_cut: bool,
    /// The intended footprint of a batch.
    pub batch_bytes: u64,
    /// The largest footprint that fits in memory.
    pub room_bytes: u64,
}

/// Access to a history that is too long to keep in memory.
///
/// Loaded events must be in order, and include those of the nemesis. Errors are messages for the user.
pub trait Storage {
    /// The size of the history, and the memory limits.
    fn extent(&self) -> Extent;

    /// Divides the history into batches. A batch exceeds `Extent::batch_bytes` only if it is a single group.
    fn batches(&self) -> Result<&[Batch], String>;

    /// Loads the longest prefix of `batch` that fits in `bytes`. Without a batch, loads a prefix of the whole history.
    fn load(&self, batch: Option<&Batch>, bytes: u64) -> Result<Vec<Event>, String>;

    /// Loads all events of the groups that contain these keys. `None` if the events exceed `bytes`.
    fn load_keys(&self, keys: &[Option<Key>], bytes: u64) -> Result<Option<Vec<Event>>, String>;

    /// Visits the history in consecutive chunks. An operation belongs to the chunk in which it completes, or to the
    /// last chunk if it never does.
    fn scan(&self, visit: &mut dyn FnMut(&History<'_>)) -> Result<(), String>;
}

/// Callbacks through which a caller limits the evaluation of a stored history, and receives its results.
pub trait Observer: Send {
    /// The budget for the next check, given the default `usual`, or `None` to stop the evaluation.
    fn allow(&mut self, usual: Budget) -> Option<Budget>;

    /// Receives the results so far, each time they change.
    fn advanced(&mut self, standing: Standing);
}

/// A snapshot of the evaluation of a stored history: the results so far, and how far each unfinished check has got.
#[derive(Debug, Clone)]
pub struct Standing {
    evaluation: Evaluation,
    /// The checks that have not seen the whole history, each with the number of operations that it has seen.
    unfinished: BTreeMap<&'static str, u64>,
    extent: Extent,
}

impl Standing {
    /// The state before any check has run.
    #[must_use]
    pub fn new(plan: &Plan, extent: Extent) -> Self {
        let mut evaluation = plan.begin();
        evaluation.responses = evaluation.responses.without_counts();
        let unfinished = evaluation.planned.iter().map(|&check| (check, 0)).collect_tree();
        Self { evaluation, unfinished, extent }
    }

    /// Describes for the user how far the most advanced unfinished check has got.
    #[must_use]
    pub fn progress(&self) -> String {
        match self.unfinished.values().max() {
            Some(&checked) => self.describe(checked),
            None => "combining the findings of all keys".to_owned(),
        }
    }

    fn describe(&self, checked: u64) -> String {
        if self.extent.is_cut {
            return format!("only {checked} operations were checked");
        }
        if checked == self.extent.operations {
            return format!("the {checked} operations were checked only in groups");
        }
        format!("{checked} of {} operations were checked", self.extent.operations)
    }

    /// The evaluation so far. Each unfinished check becomes unknown unless it is invalid, and gives as the reason how far it got
    /// and `why` it stopped.
    #[must_use]
    pub fn conclude(mut self, why: &str) -> Evaluation {
        for (&check, &checked) in &self.unfinished {
            let reason = format!("{}: {why}", self.describe(checked));
            let report = self.evaluation.reports.entry(check.to_owned()).or_insert_with(Report::valid);
            report.valid = report.valid.max(Validity::Unknown);
            report.unchecked = None;
            report.stats.remove(composition::ALLOWED);
            report.unknown.insert(0, reason);
        }
        self.evaluation
    }
}

/// Runs the checks of `plan` on the history in `storage`, in batches where possible. `sample` is the small excerpt of the history
/// ([`Sample`]) for which the plan was made. The last [`Standing`] that `observer` gets is the result.
///
/// # Errors
/// If the storage fails, or the observer stops it.
pub fn evaluate_stored(
    mut plan: Plan,
    sample: &History<'_>,
    storage: &dyn Storage,
    observer: &mut dyn Observer,
) -> Result<(), String> {
    let extent = storage.extent();
    plan.load_end_ns = Some(load_end_ns(descriptor_of(&plan.model).final_state, sample.operations()));
    let model = plan.model.clone();
    let per_key = |check: &dyn Check| is_per_key(check, &model);
    let divisibility = Divisibility::of(&plan.checks, &model, Some(sample.events()));
    let divisibility = divisibility.for_verdict(&model, &plan.promise);
    let is_divisible = divisibility == Divisibility::Full;
    let provisional = divisibility::check_across_groups(&model, &plan.promise);

    let start = Standing::new(&plan, extent);
    let ledger = Ledger {
        start,
        sample,
        observer,
        sums: BTreeMap::new(),
        current: BTreeMap::new(),
        provisional: None,
    };
    let mut run = Run { plan, storage, ledger, tally: Tally::default() };
    // Do not divide if no check takes batches, or if some check needs the whole history and that fits easily.
    if divisibility == Divisibility::Indivisible || (!is_divisible && fits_easily(extent.bytes, extent)) {
        return run.check(None, &|_| true);
    }

    let mut batches = match storage.batches() {
        Ok(batches) => batches.to_vec(),
        Err(why) => {
            run.ledger
                .start
                .evaluation
                .remarks
                .push(Note::remark(format!("the history was not divided: {why}")));
            return run.check(None, &|_| true);
        }
    };
    if provisional.is_some() && batches.len() == 1 {
        return run.check(None, &|_| true);
    }

    survey::inform_checks(&mut run.plan, storage)?;
    // A huge group may exhaust the time or the memory, so it comes last.
    batches.index_sort_by_key(|batch| batch.bytes.max(extent.batch_bytes));
    run.ledger.provisional = provisional;
    for batch in &batches {
        run.check(Some(batch), &per_key)?;
    }
    across_keys::revise(&mut run)?;
    run.ledger.publish();

    // Finally, run the checks that need the whole history.
    match run.ledger.provisional.take() {
        Some(again) => run.check_across_groups(again, &|check| !per_key(check) || check.name() == again),
        None if is_divisible => Ok(()),
        None => run.check(None, &|check| !per_key(check)),
    }
}

/// Whether events with the footprint `bytes` fit in memory even if the estimate is far too low: they take at most one batch or
/// a quarter of the room.
fn fits_easily(bytes: u64, extent: Extent) -> bool {
    bytes <= extent.batch_bytes.max(extent.room_bytes / 4)
}

type Selection<'s> = &'s dyn Fn(&dyn Check) -> bool;

struct Run<'a, 'h> {
    plan: Plan,
    storage: &'a dyn Storage,
    ledger: Ledger<'a, 'h>,
    /// Counts over the batches that were checked completely. Kept only for registers.
    tally: Tally,
}

impl Run<'_, '_> {
    /// Runs the `selected` checks on `batch`, or on the whole history if it is `None`, and adds the results to the ledger.
    /// If the events do not fit in memory, only a prefix is checked. Fails if the observer stops the evaluation.
    fn check(&mut self, batch: Option<&Batch>, selected: Selection<'_>) -> Result<(), String> {
        let extent = self.storage.extent();
        let bytes = batch.map_or(extent.bytes, |batch| batch.bytes);
        // If memory may be tight, check a short prefix first. Its findings survive if the longer attempt runs out.
        let trial = (!fits_easily(bytes, extent)).then_some(extent.room_bytes / 8);
        let most = if bytes <= extent.room_bytes { bytes } else { extent.room_bytes / 2 };

        for limit in trial.into_iter().chain([most]) {
            self.ledger.observer.allow(self.plan.budget).ok_or("it was stopped")?;
            let events = self.storage.load(batch, limit)?;
            self.plan.is_of_prefix = limit < bytes || extent.is_cut;
            if self.plan.is_of_prefix {
                prefix::check(self, events, selected)?;
                continue;
            }

            let history = self.prepare(&events)?;
            let responses = &mut self.ledger.start.evaluation.responses;
            match batch {
                Some(_) => responses.add(&self.plan.model, &self.plan.responses),
                None => responses.clone_from(&self.plan.responses),
            }
            self.examine(&history, history.operations().len(), selected);
            if batch.is_some() && matches!(self.plan.model.as_str(), "register" | "cas-register") {
                self.tally.add(history.operations());
            }
        }

        merge::add_all(&mut self.ledger.sums, std::mem::take(&mut self.ledger.current));
        Ok(())
    }

    /// Runs the `selected` checks on the whole history, as far as it fits. For `check`, which batches alone cannot pass, the new
    /// result replaces that of the batches. Leaves a remark if that check could not see everything.
    fn check_across_groups(&mut self, check: &'static str, selected: Selection<'_>) -> Result<(), String> {
        // Publish the reason for the missing verdict first, because the check may run out of memory.
        let why = Note::remark(format!(
            "each group of connected keys was checked by itself, but {} also orders a client's transactions across \
             groups, so only the whole history can pass",
            self.plan.promise
        ));
        self.ledger.start.evaluation.remarks.push(why.clone());
        self.ledger.current.extend(self.ledger.sums.remove_entry(check));
        self.ledger.publish();

        self.check(None, selected)?;

        if self.ledger.sums.get(check).is_some_and(|sum| !sum.has_gaps) {
            self.ledger.start.evaluation.remarks.retain(|remark| *remark != why);
            self.ledger.publish();
        }
        Ok(())
    }

    fn prepare<'e>(&mut self, events: &'e [Event]) -> Result<History<'e>, String> {
        let history = History::new(events).map_err(|error| error.to_string())?;
        self.plan.turn_to(&history).map_err(|error| error.to_string())?;
        Ok(history)
    }

    fn examine(&mut self, history: &History<'_>, operations: usize, selected: Selection<'_>) {
        let mut relay =
            Relay { plan: &self.plan, ledger: &mut self.ledger, history, operations: operations as u64 };
        // The other checks do not see impossible values, so none may finish before those are reported.
        let is_first = |check: &dyn Check| check.name() == impossible_values::CHECK;
        if self.plan.checks.iter().any(|check| is_first(&**check)) {
            self.plan.run_selected(history, &|check| selected(check) && is_first(check), &mut relay);
        }
        self.plan.run_selected(history, &|check| selected(check) && !is_first(check), &mut relay);
    }
}

/// Each check's results so far, and the observer to which they are published.
struct Ledger<'a, 'h> {
    /// Everything but the checks' reports.
    start: Standing,
    sample: &'a History<'h>,
    observer: &'a mut dyn Observer,
    /// Each check's merged result on the finished batches.
    sums: BTreeMap<&'static str, Sum>,
    /// Each check's result on the current batch. A result on a longer prefix of that batch replaces it.
    current: BTreeMap<&'static str, Sum>,
    /// The check that must also see the whole history before it can pass. Set only while batches are checked.
    provisional: Option<&'static str>,
}

impl Ledger<'_, '_> {
    /// Merges all results so far, and sends them to the observer.
    fn publish(&mut self) {
        let mut sums = self.sums.clone();
        merge::add_all(&mut sums, self.current.clone());
        let mut standing = self.start.clone();
        let mut sums = Vec::from_iter(sums);
        sums.index_sort_by_key(|(check, _)| {
            standing.evaluation.planned.iter().take_while(|name| *name != check).count()
        });

        for (check, sum) in sums {
            let has_seen_all = !sum.has_gaps && sum.operations == standing.extent.operations;
            // The check of impossible values is added at the first batch that has one, so its count of operations may
            // be too low. It runs first, so it is never behind the other checks.
            if has_seen_all || check == impossible_values::CHECK {
                standing.unfinished.remove(check);
            } else {
                standing.unfinished.insert(check, sum.operations);
            }
            let outcome = sum.finish(check, &standing.evaluation.model, self.sample);
            standing.evaluation.finished(check, outcome);
        }
        if !standing.unfinished.is_empty() {
            standing.evaluation.responses = Responses::without_counts(&standing.evaluation.responses);
        }
        self.observer.advanced(standing);
    }
}

/// The `Progress` receiver that enters the checks' results for one batch or prefix into the ledger.
struct Relay<'r, 'a, 'h, 'e> {
    plan: &'r Plan,
    ledger: &'r mut Ledger<'a, 'h>,
    history: &'r History<'e>,
    operations: u64,
}

impl Relay<'_, '_, '_, '_> {
    /// Records and publishes a check's outcome on the current events, unless an earlier one with violations says more. An outcome
    /// on a prefix is first reduced to what a prefix can prove, or discarded. `operations` is the number that the check has seen,
    /// or `None` while it is still running.
    fn enter(&mut self, check: &'static str, mut outcome: Finished, operations: Option<u64>) {
        if self.plan.is_of_prefix && !prefix::qualify(self.plan, check, &mut outcome) {
            let text = format!(
                "the findings of {check} on a prefix were discarded: it read a value that it did not write"
            );
            merge::add_new(&mut self.ledger.start.evaluation.remarks, vec![Note::remark(text)]);
            return self.ledger.publish();
        }
        let mut sum = Sum::of(check, &self.plan.model, self.history, outcome);
        sum.operations = operations.unwrap_or(0);
        sum.has_gaps =
            self.plan.is_of_prefix || operations.is_none() || self.ledger.provisional == Some(check);

        if !self.ledger.current.get(check).is_some_and(|earlier| outweighs(earlier, &sum)) {
            self.ledger.current.insert(check, sum);
            self.ledger.publish();
        }
    }
}

/// Whether to keep the `earlier` result of a batch: it has violations, and the `later` one is undecided or saw fewer
/// operations.
fn outweighs(earlier: &Sum, later: &Sum) -> bool {
    let is_refuted = earlier.operations > 0 && earlier.outcome.report.valid == Validity::Invalid;

    is_refuted && (later.outcome.report.valid == Validity::Unknown || later.operations < earlier.operations)
}

impl Progress for Relay<'_, '_, '_, '_> {
    fn budget(&mut self, _check: &'static str, usual: Budget) -> Option<Budget> {
        self.ledger.observer.allow(usual)
    }

    fn refuted(&mut self, check: &'static str, report: &dyn Fn() -> Report) {
        let note =
            Note::new(NoteKind::NotConfirmed, format!("the last violations that the check {check} found"));
        self.enter(check, Finished { remarks: vec![note], ..report().into() }, None);
    }

    fn found(&mut self, check: &'static str, report: &dyn Fn() -> Report) {
        self.refuted(check, report);
    }

    fn finished(&mut self, check: &'static str, outcome: Finished) {
        self.enter(check, outcome, Some(self.operations));
    }
}
