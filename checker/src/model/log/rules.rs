//! The rules of an append-only log, and the name of each violation.
//!
//! A *record* is a value at an offset. A *poll* reads records from a requested offset on, and *misses* one that it should have
//! returned. A node *finally holds* the records that its *final* polls, which read the log's final state, show.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use super::final_polls::FinalPolls;
use super::misses::{first_unread, passed_over};
use super::records::{Log, Poll, end};
use crate::anomaly::{
    ABORTED_READ, CONFLICTING_OFFSETS, DIVERGED, DUPLICATE_RECORD, FUTURE_READ, LOST_RECORD, PHANTOM_VALUE,
    REORDERED_RECORD, REWOUND_POLL, SKIPPED_RECORD,
};
use crate::collections::index_sort::IndexSort;
use crate::convergence::final_reads::QuietPeriods;
use crate::finding::cause::{Cause, Evidence, MissedWrite, Persistence, causes};
use crate::finding::facts::log::{LogFacts, Miss, Sighting};
use crate::finding::{Finding, Op};
use crate::history::Outcome;
use crate::verdict::collector::Findings;

pub(super) fn check<'h>(
    log: &Log<'h>,
    finals: &FinalPolls<'_, 'h>,
    quiet: &QuietPeriods<'_>,
    findings: &mut Findings,
) {
    let mut rules = Rules { log, finals, misses: passed_over(log), findings };
    rules.values_were_appended();
    rules.polls_are_in_order();
    rules.values_have_one_offset();
    let is_shared = rules.offsets_have_one_value();
    let is_lost = rules.nothing_is_lost(quiet);
    rules.nodes_agree(quiet);
    rules.nothing_is_skipped(&is_lost, &is_shared);
    rules.appends_go_to_the_end(&is_lost);
}

struct Rules<'l, 'h> {
    log: &'l Log<'h>,
    finals: &'l FinalPolls<'l, 'h>,
    /// For each record, the latest polls that spanned its offset and did not return it.
    misses: Vec<Vec<&'l Poll<'h>>>,
    findings: &'l mut Findings,
}

/// Describes, for a finding, a poll that lacks the record at `offset`: the offset that it read from, and the lowest record at
/// or above `offset` that it returned instead.
fn miss(log: &Log<'_>, poll: &Poll<'_>, offset: u64) -> Miss {
    let offset_of = |record: &usize| log.records[*record].offset;
    let next =
        poll.records.iter().copied().filter(|record| offset_of(record) >= offset).min_by_key(offset_of);
    Miss {
        poll: poll.op.into(),
        from: poll.from.or_else(|| Some(log.span(poll)?.0)).unwrap_or(0),
        instead: next.map(|record| log.sighting(record, poll.op)),
    }
}

/// Summarizes how long a record stayed missing, so that `causes` can decide whether it is lost. The absence is temporary if
/// `is_held` (some node finally holds the record), permanent if a final poll missed it, and otherwise rated by the number of
/// `misses`, the polls that lacked it after it was last seen.
fn evidence(is_held: bool, misses: &[&Poll<'_>]) -> Evidence {
    let persistence = if is_held {
        Persistence::Temporary
    } else if misses.iter().any(|poll| poll.op.is_marked_final()) {
        Persistence::Permanent
    } else {
        Persistence::without_recovery(misses.len(), false)
    };

    // A miss always shows an old state, since the record's offset was once empty. In a log, that kind of lag is
    // reported as `skipped-record`.
    Evidence {
        is_old_state: true,
        persistence,
        missed: Some(MissedWrite::Update),
        failed_write_fits: false,
        repetition: None,
    }
}

/// A finding whose proof is every operation that its facts mention.
fn finding(log: &Log<'_>, name: &str, facts: LogFacts) -> Finding {
    let mut ops = Vec::new();
    let mut cited = Finding::new(name, log.key, Vec::new(), facts);
    cited.each_cited(&mut |op: &mut Op| ops.extend(op.index()));
    Finding::new(name, log.key, ops, cited.facts)
}

impl Rules<'_, '_> {
    /// Adds a finding of the anomaly `name` about this log. `facts` builds its details.
    fn report(&mut self, name: &str, facts: impl FnOnce() -> LogFacts) {
        self.findings.add_with(name, || finding(self.log, name, facts()));
    }

    fn values_were_appended(&mut self) {
        let log = self.log;
        for value in &log.values {
            let Some((poll, record)) = value.first_poll else { continue };
            let record = || log.sighting(record, poll);
            match (value.append, value.failed.filter(|failed| failed.call < end(poll))) {
                (Some(append), _) if append.call < end(poll) => {}
                (_, Some(failed)) => self.report(ABORTED_READ, || LogFacts::FailedAppendPolled {
                    append: failed.into(),
                    record: record(),
                }),
                (Some(append), None) => self.report(FUTURE_READ, || LogFacts::PolledBeforeAppend {
                    record: record(),
                    append: append.into(),
                }),
                (None, None) => self.report(PHANTOM_VALUE, || LogFacts::NeverAppended { record: record() }),
            }
        }
    }

    /// Reports each poll that returns a record below the requested offset, a record twice, or decreasing offsets. Each of
    /// the three is reported at most once for a poll.
    fn polls_are_in_order(&mut self) {
        let log = self.log;
        // For each value, the last poll that returned it, and as which record.
        let mut returned = vec![(usize::MAX, 0); log.values.len()];
        for (at, poll) in log.polls.iter().enumerate() {
            let seen = |record| log.sighting(record, poll.op);
            let offset = |record: usize| log.records[record].offset;
            if let Some(from) = poll.from
                && let Some(&record) = poll.records.iter().find(|&&record| offset(record) < from)
            {
                self.report(REWOUND_POLL, || LogFacts::Rewound { record: seen(record), from });
            }
            let (mut previous, mut repeated, mut decreasing) = (None, None, None);
            for &record in &poll.records {
                if std::mem::replace(&mut returned[log.records[record].value], (at, record)) == (at, record) {
                    repeated.get_or_insert(record);
                } else if let Some(first) =
                    previous.replace(record).filter(|&first| offset(first) > offset(record))
                {
                    decreasing.get_or_insert((first, record));
                }
            }
            if let Some(record) = repeated {
                self.report(DUPLICATE_RECORD, || LogFacts::Duplicated {
                    first: seen(record),
                    second: seen(record),
                });
            }
            if let Some((first, second)) = decreasing {
                self.report(REORDERED_RECORD, || LogFacts::DecreasingOffsets {
                    first: seen(first),
                    second: seen(second),
                });
            }
        }
    }

    /// Reports each value that was seen at two offsets: as moved if a poll lacks it at one of them, and otherwise as duplicated.
    fn values_have_one_offset(&mut self) {
        let log = self.log;
        for (other, record) in log.records.iter().enumerate() {
            let Some(one) = log.values[record.value].record.filter(|&one| one != other) else { continue };
            let orders = [(one, other), (other, one)].into_iter();
            let mut missed =
                orders.filter_map(|(first, second)| Some((first, second, *self.misses[first].first()?)));
            match missed.next() {
                Some((first, second, poll)) => self.report(CONFLICTING_OFFSETS, || LogFacts::Moved {
                    first: log.first_sighting(first),
                    second: log.first_sighting(second),
                    missed_by: miss(log, poll, log.records[first].offset),
                }),
                None => self.report(DUPLICATE_RECORD, || LogFacts::Duplicated {
                    first: log.first_sighting(one),
                    second: log.first_sighting(other),
                }),
            }
        }
    }

    /// Reports each offset with several values. Returns, for each record, whether another record has the same offset.
    fn offsets_have_one_value(&mut self) -> Vec<bool> {
        let log = self.log;
        let mut is_shared = vec![false; log.records.len()];
        let mut by_offset: Vec<(u64, usize)> =
            log.records.iter().map(|record| record.offset).zip(0..).collect();
        by_offset.sort_unstable();
        for group in by_offset.chunk_by(|one, other| one.0 == other.0) {
            let &[(_, first), (_, second), ..] = group else { continue };
            group.iter().for_each(|&(_, record)| is_shared[record] = true);
            self.report(CONFLICTING_OFFSETS, || LogFacts::SharedOffset {
                first: log.first_sighting(first),
                second: log.first_sighting(second),
            });
        }
        is_shared
    }

    /// Reports `lost-record` for each value that a response showed, that no node finally holds, and that a final poll or enough
    /// other later polls missed. Ignores polls during a fault. Returns, by the index of each value, whether it is lost.
    fn nothing_is_lost(&mut self, quiet: &QuietPeriods<'_>) -> Vec<bool> {
        let log = self.log;
        let mut is_held = vec![false; log.values.len()];
        for (record, holder) in log.records.iter().zip(&self.finals.holders) {
            is_held[record.value] |= holder.is_some();
        }

        // A value that was acknowledged without an offset, and never polled, can only be at an offset that no poll
        // spanned. Assume the lowest such offset.
        let unread = first_unread(log, log.polls.iter());
        let sightings = LazyCell::new(|| {
            BTreeMap::from_iter(
                log.records.iter().map(|one| ((one.offset, end(one.first_seen)), one.first_seen)),
            )
        });
        let mut is_lost = vec![false; log.values.len()];
        for (id, value) in log.values.iter().enumerate() {
            let Some((seen, seen_at)) = value.last_seen else { continue };
            let record = seen_at.map_or(value.record, |offset| log.record_at(id, offset));
            let offset = record.map_or(unread, |record| log.records[record].offset);
            let passed = record.map_or(&[][..], |record| &self.misses[record]);
            let mut later: Vec<_> = passed.iter().copied().chain(self.finals.denying(offset)).rev().collect();
            later.retain(|poll| poll.op.call > end(seen) && quiet.known_fault_during(poll.op).is_none());
            if later.is_empty() || causes(evidence(is_held[id], &later)).main != Cause::LostWrite {
                continue;
            }

            // One final poll is proof enough.
            if let Some(&last) = later.iter().find(|poll| poll.op.is_marked_final()) {
                later = vec![last];
            }
            is_lost[id] = true;
            let facts = |first_miss| LogFacts::Lost {
                record: Sighting { op: seen.into(), offset: seen_at, value: value.value.clone() },
                missed_by: later.iter().map(|poll| miss(log, poll, offset)).collect(),
                first_miss,
            };
            self.findings.add_with(LOST_RECORD, || {
                // The first miss only dates the loss, so it is no part of the proof.
                let mut others = sightings.range((offset, end(seen) + 1)..=(offset, usize::MAX));
                let first_miss = record.and(others.next()).map(|(_, other)| (*other).into());
                Finding { facts: facts(first_miss).into(), ..finding(log, LOST_RECORD, facts(None)) }
            });
        }
        is_lost
    }

    /// Reports `diverged` for each node whose log ends before a record that some node finally holds, and that must have been
    /// appended before the final polls.
    fn nodes_agree(&mut self, quiet: &QuietPeriods<'_>) {
        let Self { log, finals, .. } = *self;

        let held =
            finals.holders.iter().enumerate().filter_map(|(record, holder)| Some((record, (*holder)?)));
        let mut held: Vec<_> = held.collect();
        held.index_sort_by_key(|&(record, _)| log.records[record].offset);

        for poll in &finals.node_ends {
            let first_missing =
                held.partition_point(|&(record, _)| Some(log.records[record].offset) < poll.from);
            let due = held[first_missing..].iter().find(|&&(record, _)| self.is_due(record, poll, quiet));
            let Some(&(record, holder)) = due else { continue };
            self.report(DIVERGED, || LogFacts::Diverged {
                record: log.sighting(record, holder.op),
                missed_by: miss(log, poll, log.records[record].offset),
            });
        }
    }

    /// Whether the record of index `record` must have been appended before the final `poll` began, so that the poll's node
    /// should hold it. That is so if a response showed it before the first final poll, or if its append is indeterminate but
    /// can no longer have been in flight.
    fn is_due(&self, record: usize, poll: &Poll<'_>, quiet: &QuietPeriods<'_>) -> bool {
        let Some(first) = self.finals.first else { return false };
        let record = &self.log.records[record];

        let timed_out =
            self.log.values[record.value].append.filter(|append| append.outcome() == Outcome::Info);
        let shown = end(self.log.first_shown_by(record));
        shown < first.call
            || timed_out.is_some_and(|append| !quiet.is_open(append, first, shown < poll.op.call))
    }

    /// Reports each record that a poll skipped, unless another finding explains the miss: its value is lost (`is_lost`, by
    /// value) or has several offsets, or another record has its offset (`is_shared`, by record). Ignores polls that completed
    /// before the append began.
    fn nothing_is_skipped(&mut self, is_lost: &[bool], is_shared: &[bool]) {
        let log = self.log;
        for (id, record) in log.records.iter().enumerate() {
            let value = &log.values[record.value];
            if is_lost[record.value] || is_shared[id] || value.has_several_offsets {
                continue;
            }
            // A poll that ended before the append began shows a reordering instead.
            let could_see = |poll: &&&Poll<'_>| value.append.is_none_or(|append| append.call < end(poll.op));
            if let Some(&poll) = self.misses[id].iter().find(could_see) {
                self.report(SKIPPED_RECORD, || LogFacts::Skipped {
                    record: log.first_sighting(id),
                    missed_by: miss(log, poll, record.offset),
                });
            }
        }
    }

    /// Reports each append that got a lower offset than a record which was seen before the append began.
    ///
    /// Lost records (`is_lost`, by value) do not count as such earlier records: a log that lost its tail gives their offsets to
    /// later appends, which are not out of order.
    fn appends_go_to_the_end(&mut self, is_lost: &[bool]) {
        let log = self.log;
        let kept = log.records.iter().enumerate().filter(|(_, record)| !is_lost[record.value]);
        let mut highest: Vec<(usize, usize)> =
            kept.map(|(id, record)| (end(log.first_shown_by(record)), id)).collect();
        highest.sort_unstable();
        // Turn the list into a running maximum: each entry gets the record with the highest offset seen by then.
        for at in 1..highest.len() {
            if log.records[highest[at - 1].1].offset > log.records[highest[at].1].offset {
                highest[at].1 = highest[at - 1].1;
            }
        }
        for (id, record) in log.records.iter().enumerate() {
            let Some(append) = log.values[record.value].append else { continue };
            let before = &highest[..highest.partition_point(|&(seen, _)| seen < append.call)];
            if let Some(&(_, earlier)) =
                before.last().filter(|(_, top)| log.records[*top].offset > record.offset)
            {
                self.report(REORDERED_RECORD, || {
                    let (mut earlier, shown_by) =
                        (log.first_sighting(earlier), log.first_shown_by(&log.records[earlier]));
                    let placed = (earlier.op != Op::from(shown_by)).then(|| earlier.clone());
                    if placed.is_some() {
                        (earlier.op, earlier.offset) = (shown_by.into(), None);
                    }
                    LogFacts::InsertedBefore {
                        earlier,
                        placed,
                        append: append.into(),
                        later: log.first_sighting(id),
                    }
                });
            }
        }
    }
}
