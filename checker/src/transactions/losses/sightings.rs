//! Tracks when each write was last seen, and which reads began after that. A *sighting* of a write is a read by another
//! transaction that returned it.
//!
//! The isolation check uses this to find writes that *disappeared*: a read missed them, and no later read returned them. An
//! *abbreviated* read returns only a list's length and its last elements. Events are positions in the history.

use crate::finding::absence::Absence;
use crate::finding::cause::{Cause, Evidence, MissedWrite, Persistence, causes};
use crate::history::Outcome;
use crate::transactions::observations::ParsedHistory;

/// A write that disappeared. Numbers are indexes into the reads and writes of a [`ParsedHistory`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Missing {
    pub(crate) write: u32,
    /// The last read that returned it.
    pub(crate) last_seen: Option<u32>,
    /// The latest start of a read that included it, possibly among the omitted elements of an abbreviated list.
    pub(crate) intact: u32,
    /// The event after which no read had it.
    pub(crate) since: u32,
    /// A read that began after that, and missed it.
    pub(crate) read: u32,
    /// The write of the value that `read` found in a register, if it had taken effect before this one began.
    pub(crate) older: Option<u32>,
    /// If the write `older` is indeterminate, the read which proves that it took effect.
    pub(crate) older_seen: Option<u32>,
    /// A later write that superseded it: one that replaced the older value of a register, or a later append in the list that
    /// `read` returned.
    pub(crate) successor: Option<u32>,
    /// The number of reads of the key that began after `since`, or 1 if only `read` is known to have missed the write.
    pub(crate) later_reads: usize,
    pub(crate) evidence: Evidence,
    /// The record for its finding, if it counts as lost.
    pub(crate) absence: Option<Absence>,
    /// Whether it disappeared with a lost write that its transaction made or depends on.
    pub(crate) is_dependent: bool,
}

impl Missing {
    /// Whether the write counts as lost: its transaction did not fail, and lag does not explain its absence.
    pub(crate) fn is_lost(&self) -> bool {
        self.evidence.missed.is_some() && causes(self.evidence).main != Cause::Lag
    }
}

/// A summary of when other transactions' reads returned one write.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sighting {
    /// The last event at which one of them may have returned it.
    pub(super) until: Option<u32>,
    /// The latest start of one of them.
    pub(super) began: u32,
    /// The acknowledged read that completed first.
    pub(super) first: Option<u32>,
    /// The acknowledged read that completed last, and the write's position in that list.
    pub(super) last: Option<(u32, u32)>,
}

pub(super) struct Sightings(Vec<Sighting>);

impl Sightings {
    pub(super) fn new(parsed: &ParsedHistory<'_>) -> Self {
        let mut sightings = vec![Sighting::default(); parsed.writes.len()];
        let ordinary = parsed.reads.iter().zip((0..).map(Some));
        for (read, at) in ordinary.chain(parsed.odd.iter().map(|read| (read, None))) {
            let began = parsed.began(read.by);
            let end = parsed.acknowledged(read.by);
            for (write, position) in parsed.returned(read) {
                let sighting = &mut sightings[write as usize];
                sighting.until = sighting.until.max(end.or(Some(began)));
                sighting.began = sighting.began.max(began);

                let Some(at) = at.filter(|_| end.is_some()) else { continue };
                if sighting.first.is_none_or(|first| end < read_end(parsed, first)) {
                    sighting.first = Some(at);
                }
                if sighting.last.is_none_or(|(last, _)| end > read_end(parsed, last)) {
                    sighting.last = Some((at, position));
                }
            }
        }
        Self(sightings)
    }

    pub(super) fn of(&self, write: u32) -> Sighting {
        self.0[write as usize]
    }

    /// Extends the time during which `write` was seen: a read from event `began` to `ended` included it among the omitted
    /// elements of an abbreviated list. A write that no read returned stays unseen.
    pub(super) fn prolong(&mut self, write: u32, began: u32, ended: u32) {
        let sighting = &mut self.0[write as usize];
        sighting.until = sighting.until.map(|until| until.max(ended));
        sighting.began = sighting.began.max(began);
    }

    /// The initial record for a write that `read` missed, with no evidence yet on whether the write stays missing.
    pub(super) fn missed_by(&self, parsed: &ParsedHistory<'_>, write: u32, read: u32) -> Missing {
        let sighting = self.of(write);
        let has_failed = parsed.operation(parsed.writes[write as usize].by).outcome() == Outcome::Fail;
        Missing {
            write,
            last_seen: sighting.last.map(|(read, _)| read),
            intact: sighting.began,
            since: write_start(parsed, write).max(sighting.until.unwrap_or(0)),
            read,
            older: None,
            older_seen: None,
            successor: None,
            later_reads: 1,
            evidence: Evidence {
                is_old_state: true,
                persistence: Persistence::Unknown,
                missed: (!has_failed).then_some(MissedWrite::Update),
                failed_write_fits: false,
                repetition: None,
            },
            absence: None,
            is_dependent: false,
        }
    }

    /// Returns the initial record of `write` as missed by the first of `reads` that began after it was last known to exist, and
    /// all such reads. `reads` are the acknowledged reads of its key, in invocation order. `None` if there is no such read, or
    /// if neither an acknowledgement nor an acknowledged read shows that the write existed.
    pub(super) fn first_miss<'r>(
        &self,
        parsed: &ParsedHistory<'_>,
        write: u32,
        reads: &'r [u32],
    ) -> Option<(Missing, &'r [u32])> {
        let sighting = self.of(write);
        let known = match sighting.last {
            Some(_) => write_start(parsed, write),
            None => parsed.acknowledged(parsed.writes[write as usize].by)?,
        };
        let since = known.max(sighting.until.unwrap_or(0));

        let later = reads_after(parsed, reads, since);
        let missing = self.missed_by(parsed, write, *later.first()?);
        Some((Missing { since, later_reads: later.len(), ..missing }, later))
    }

    /// Whether `read` was acknowledged, and `write` and all reads of it began before that, so that a crash may lie between
    /// them.
    pub(super) fn may_precede(&self, parsed: &ParsedHistory<'_>, write: u32, read: u32) -> bool {
        read_end(parsed, read) > Some(write_start(parsed, write).max(self.of(write).began))
    }
}

pub(super) fn write_start(parsed: &ParsedHistory<'_>, write: u32) -> u32 {
    parsed.began(parsed.writes[write as usize].by)
}

pub(super) fn read_start(parsed: &ParsedHistory<'_>, read: u32) -> u32 {
    parsed.began(parsed.reads[read as usize].by)
}

pub(super) fn read_end(parsed: &ParsedHistory<'_>, read: u32) -> Option<u32> {
    parsed.acknowledged(parsed.reads[read as usize].by)
}

/// Those of `reads`, which must be in invocation order, that began after `event`.
pub(super) fn reads_after<'r>(parsed: &ParsedHistory<'_>, reads: &'r [u32], event: u32) -> &'r [u32] {
    &reads[reads.partition_point(|&read| read_start(parsed, read) <= event)..]
}

/// The number of transactions that issued these reads of one key, capped at `Persistence::RESPONSES`, the number of misses
/// that shows a loss.
pub(super) fn responses(parsed: &ParsedHistory<'_>, reads: &[u32]) -> usize {
    let by_transaction =
        reads.chunk_by(|&one, &next| parsed.reads[one as usize].by == parsed.reads[next as usize].by);
    by_transaction.take(Persistence::RESPONSES).count()
}
