//! How far a table's stream has been read, and the polls that resume it for the next case.
//!
//! An earlier case may have broken the open iterators, as a cancelled transaction does on moto. So each case gets new ones.
//! They must repeat the last record, since iterators that start late would fail whichever case comes next.

use growler_checker::internal::api::{Exchange, IteratorType, Poll, Text};

/// The polls within which the last record must come again. Empty pages may precede it. A job ends after eight failed
/// requests, so this is fewer.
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
    Drained,
    Lost,
}

impl StreamPosition {
    /// A case has used the table.
    pub(super) fn note_use(&mut self) {
        self.phase = Phase::Opening;
        self.polls = 0;
    }

    pub(super) fn note_records(&mut self, exchange: &Exchange<'_>) {
        if let Some(last) = exchange.record_positions().pop() {
            self.last_record = Some(last);
        }
    }

    pub(super) fn is_lost(&self) -> bool {
        self.phase == Phase::Lost
    }

    pub(super) fn next_poll(&self, table: &Text) -> Option<Poll> {
        let iterator = match self.phase {
            Phase::Opening if self.last_record.is_some() => Some(IteratorType::AtSequenceNumber),
            Phase::Opening => Some(IteratorType::TrimHorizon),
            Phase::Reading => None,
            Phase::Drained | Phase::Lost => return None,
        };
        Some(Poll { table: table.clone(), iterator, deadline: None })
    }

    /// Takes the result of its poll. Throttling and a refused connection say nothing about the stream.
    pub(super) fn complete(&mut self, exchange: &Exchange<'_>) {
        let is_answered = exchange.is_answered();
        self.polls +=
            u32::from(is_answered || exchange.has_server_error() || exchange.error == Some("timeout"));
        let is_exhausted = self.polls >= POLLS_MAX;

        self.phase = match &self.last_record {
            // A new table would do no better, so the case reports what is wrong.
            None if is_answered || is_exhausted => Phase::Drained,
            Some(last) if exchange.record_positions().contains(last) => Phase::Drained,
            _ if is_exhausted => Phase::Lost,
            _ if is_answered => Phase::Reading,
            _ => self.phase,
        };
        if self.phase == Phase::Drained {
            self.note_records(exchange);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use growler_checker::internal::api::{Call, Outcome, Role};
    use serde_json::json;

    use super::*;

    /// Each word is the result of a poll: a record's number, `-` for an empty page, or an error. Returns the iterators.
    fn resume(position: &mut StreamPosition, results: &str) -> Vec<IteratorType> {
        position.note_use();
        let mut iterators = Vec::new();
        for word in results.split_whitespace() {
            let poll = position.next_poll(&"t".into()).unwrap();
            iterators.extend(poll.iterator);

            let record = (word != "-").then(|| json!({"Shard": "s", "SequenceNumber": word}));
            let response = serde_json::from_value(json!({"Records": Vec::from_iter(record)})).unwrap();
            let error = Some(word).filter(|word| word.len() > 1);
            let outcome = &if error.is_some() { Outcome::Failed } else { Outcome::Response(response) };
            let request = &Arc::new(Call::Poll(poll).into());
            position.complete(&Exchange {
                op: 0,
                request,
                role: &Role::Upkeep,
                outcome,
                error,
                is_calm: false,
            });
        }
        iterators
    }

    #[test]
    fn a_case_gets_new_iterators_that_repeat_the_last_record() {
        for (results, opened, phase) in [
            ("1", 1, Phase::Drained),
            ("- - - 1", 1, Phase::Drained),
            ("timeout 1", 2, Phase::Drained),
            (&"2 ".repeat(POLLS_MAX as usize), 1, Phase::Lost),
            (&"timeout ".repeat(POLLS_MAX as usize), POLLS_MAX as usize, Phase::Lost),
            (&"ThrottlingException ".repeat(20), 20, Phase::Opening),
        ] {
            let mut position = StreamPosition::default();
            assert_eq!(resume(&mut position, "1"), [IteratorType::TrimHorizon]);
            assert_eq!(
                resume(&mut position, results),
                vec![IteratorType::AtSequenceNumber; opened],
                "{results}"
            );
            assert_eq!(position.phase, phase, "{results}");
        }
    }

    #[test]
    fn a_stream_that_never_gave_a_record_is_not_lost() {
        for results in ["-", &"http-500 ".repeat(POLLS_MAX as usize)] {
            let mut position = StreamPosition::default();
            resume(&mut position, results);
            assert_eq!(position.phase, Phase::Drained, "{results}");
        }
    }
}
