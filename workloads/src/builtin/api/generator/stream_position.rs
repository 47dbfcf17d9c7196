//! How far a table's stream has been read, and the polls that resume it for the next case.
//!
//! An earlier case may have broken the open iterators, as a cancelled transaction does on moto. So each case gets new ones.
//! They must repeat the last record, since iterators that start late would fail whichever case comes next. If they do
//! not, or its shard has closed, the table is replaced.

use growler_checker::internal::api::{Exchange, IteratorType, Outcome, Poll, Text};

/// The polls within which the last record must come again. Empty pages may precede it.
const POLLS_MAX: u32 = 7;

#[derive(Debug, Default)]
pub(super) struct StreamPosition {
    /// Its shard and sequence number.
    last_record: Option<(Text, Text)>,
    is_used: bool,
    phase: Phase,
    polls: u32,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Phase {
    #[default]
    Opening,
    Reading,
    Resumed,
    Lost,
}

/// Whether a request got a response, and a poll got one from every shard.
pub(super) fn is_finished(exchange: &Exchange<'_>) -> bool {
    matches!(exchange.outcome, Outcome::Response(response) if !response.unfinished)
}

impl StreamPosition {
    /// A case has used the table.
    pub(super) fn note_use(&mut self) {
        self.phase = Phase::Opening;
        self.polls = 0;
        self.is_used = true;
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
            Phase::Resumed | Phase::Lost => return None,
        };
        Some(Poll { table: table.clone(), iterator, deadline: None })
    }

    /// Takes the result of its poll. Failures count only after the load: a fault may cause them, and the table's items must
    /// stay for the final reads.
    pub(super) fn complete(&mut self, exchange: &Exchange<'_>) {
        self.polls += u32::from(is_finished(exchange) || exchange.is_calm);
        let is_repeated =
            self.last_record.as_ref().is_none_or(|last| exchange.record_positions().contains(last));

        self.phase = match exchange.outcome {
            Outcome::Response(response) if response.error().is_some() => self.given_up(),
            Outcome::Response(_) if is_repeated => Phase::Resumed,
            _ if self.polls >= POLLS_MAX => self.given_up(),
            _ if is_finished(exchange) => Phase::Reading,
            _ => self.phase,
        };
        if self.phase == Phase::Resumed {
            self.note_records(exchange);
        }
    }

    /// A new table would do no better than an unused one, so there the case reports what is wrong.
    fn given_up(&self) -> Phase {
        if self.is_used { Phase::Lost } else { Phase::Resumed }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use growler_checker::internal::api::{Call, Role};
    use serde_json::json;

    use super::*;

    /// An empty page, a rejection, an unfinished poll, a record's number or an error.
    fn outcome_of(word: &str) -> Outcome {
        let body = match word {
            "-" => json!({}),
            "rejected" => json!({"Error": "ValidationException"}),
            "part" => json!({"Records": [{"Shard": "other", "SequenceNumber": "1"}], "Unfinished": true}),
            "1" | "2" => json!({"Records": [{"Shard": "s", "SequenceNumber": word}]}),
            _ => return Outcome::Failed,
        };
        Outcome::Response(serde_json::from_value(body).unwrap())
    }

    /// Returns the iterators of the polls with these results. Those with a `!` come during a fault.
    fn resume(position: &mut StreamPosition, results: &str) -> Vec<IteratorType> {
        let mut iterators = Vec::new();
        for word in results.split_whitespace() {
            let poll = position.next_poll(&"t".into()).unwrap();
            iterators.extend(poll.iterator);

            let request = &Arc::new(Call::Poll(poll).into());
            let is_calm = !word.ends_with('!');
            let word = word.trim_end_matches('!');
            let outcome = &outcome_of(word);
            let error = matches!(outcome, Outcome::Failed).then_some(word);
            position.complete(&Exchange { op: 0, request, role: &Role::Upkeep, outcome, error, is_calm });
        }
        iterators
    }

    #[test]
    fn a_case_gets_new_iterators_that_repeat_the_last_record() {
        for (results, opened, phase) in [
            ("1", 1, Phase::Resumed),
            ("- - - 1", 1, Phase::Resumed),
            ("timeout part 1", 3, Phase::Resumed),
            ("rejected", 1, Phase::Lost),
            ("2 - - - - - -", 1, Phase::Lost),
            (&"timeout ".repeat(7), 7, Phase::Lost),
            (&"http-500 ".repeat(7), 7, Phase::Lost),
            (&"timeout! http-500! ThrottlingException! part! ".repeat(7), 28, Phase::Opening),
        ] {
            let mut position = StreamPosition::default();
            assert_eq!(resume(&mut position, "-"), [IteratorType::TrimHorizon]);
            assert_eq!(position.phase, Phase::Resumed);

            position.note_use();
            assert_eq!(resume(&mut position, "1"), [IteratorType::TrimHorizon]);

            position.note_use();
            let iterators = resume(&mut position, results);
            assert_eq!(iterators, vec![IteratorType::AtSequenceNumber; opened], "{results}");
            assert_eq!(position.phase, phase, "{results}");
        }
    }

    #[test]
    fn an_unreadable_stream_is_lost_only_if_a_case_may_have_broken_it() {
        for results in ["rejected", &"timeout ".repeat(7)] {
            let mut position = StreamPosition::default();
            resume(&mut position, results);
            assert_eq!(position.phase, Phase::Resumed, "{results}");

            position.note_use();
            resume(&mut position, results);
            assert!(position.is_lost(), "{results}");
        }
    }
}
