//! How far a table's stream has been read, and the polls that resume it for the next case.
//!
//! An earlier case may have broken the open iterators, as a cancelled transaction does on moto. So each case gets new ones.
//! They must repeat the last record, since iterators that start late would fail whichever case comes next. If they do
//! not, or its shard has closed, the table is replaced.

use growler_checker::api::{Exchange, IteratorType, Outcome, Poll, Text};

/// The polls within which the last record must come again. Empty pages may precede it.
const POLLS_MAX: u32 = 7;

#[derive(Debug, Default)]
pub(super) struct StreamPosition {
    /// Its shard and sequence number.
    last_record: Option<(Text, Text)>,
    phase: Phase,
    polls: u32,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Phase {
    #[default]
    Opening,
    Reading,
    Ended,
}

/// The stream could not be resumed.
pub(super) struct LostPosition;

impl StreamPosition {
    /// A case has used the table.
    pub(super) fn note_use(&mut self) {
        self.phase = Phase::Opening;
        self.polls = 0;
    }

    pub(super) fn note_records(&mut self, exchange: &Exchange<'_>) {
        if let Some((shard, number)) = exchange.record_positions().last() {
            self.last_record = Some((shard.clone(), number.clone()));
        }
    }

    pub(super) fn next_poll(&self, table: &Text) -> Option<Poll> {
        let iterator = match self.phase {
            Phase::Opening if self.last_record.is_some() => Some(IteratorType::AtSequenceNumber),
            Phase::Opening => Some(IteratorType::TrimHorizon),
            Phase::Reading => None,
            Phase::Ended => return None,
        };
        Some(Poll { table: table.clone(), iterator, deadline: None })
    }

    /// Takes the result of its poll. Failures count only after the load: a fault may cause them, and the table's items must
    /// stay for the final reads.
    pub(super) fn complete(&mut self, exchange: &Exchange<'_>) -> Result<(), LostPosition> {
        self.polls += u32::from(exchange.is_finished() || exchange.is_calm);
        let is_rejected =
            matches!(exchange.outcome, Outcome::Response(response) if response.error().is_some());

        if exchange.is_answered() && !is_rejected && self.is_repeated_by(exchange) {
            self.phase = Phase::Ended;
            self.note_records(exchange);
        } else if is_rejected || self.polls >= POLLS_MAX {
            self.phase = Phase::Ended;
            return Err(LostPosition);
        } else if exchange.is_finished() {
            self.phase = Phase::Reading;
        }
        Ok(())
    }

    fn is_repeated_by(&self, exchange: &Exchange<'_>) -> bool {
        let Some((shard, number)) = &self.last_record else { return true };
        exchange.record_positions().any(|position| position == (shard, number))
    }
}
