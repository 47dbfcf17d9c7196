//! The sentence about one step of a story: who asked for what, and with which outcome.

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::action::Action;
use growler_checker::finding::phrase::{Phrase, Quoting};
use growler_checker::history::{Event, Operation, Outcome};
use serde_json::Value;

use super::{api, restored, total};
use crate::text::words::{clip, counted_up, duration};

/// Describes operations, with a limit on the length of values.
#[derive(Clone, Copy)]
pub(super) struct Sentences {
    /// Each value and name is truncated to this length.
    pub(super) chars_max: usize,
}

impl Sentences {
    pub(super) fn of(self, op: &Operation<'_>) -> String {
        let action = Action::of(op);
        if let Some(write) = op.carried() {
            let (request, time) = (self.request(op, &action), self.name(&write.acknowledged));
            return format!("window {} {request}: acknowledged at {time}", write.window);
        }
        let who = op.invocation.session().map_or_else(|| "someone".to_owned(), |s| format!("client {s}"));
        let through = op.node().map(|n| format!(" through {n}")).unwrap_or_default();
        let region = op.invocation.extra().region.as_ref().map(|r| format!(" in {r}")).unwrap_or_default();
        format!("{who} {}{through}{region}: {}", self.request(op, &action), self.completion(op, &action))
    }

    /// Describes what the operation requested: `wrote 17 to k7`, or `tried to write 17 to k7` unless it succeeded.
    fn request(self, op: &Operation<'_>, action: &Action<'_>) -> String {
        let Phrase { verb, past, object } = self.phrase(op, action);
        // A call was made, whatever came of it.
        let is_done = op.outcome() == Outcome::Ok || matches!(action, Action::Custom(_) | Action::Request(_));
        let words = if is_done { format!("{past} {object}") } else { format!("tried to {verb} {object}") };
        words.trim_end().to_owned()
    }

    /// The words of the explanations for an update. A read has its own, since its result comes later in the sentence.
    fn phrase(self, op: &Operation<'_>, action: &Action<'_>) -> Phrase {
        let key = op.key().map(|key| self.name(&key.to_string()));
        let on = |preposition: &str| key.as_ref().map(|k| format!("{preposition}{k}")).unwrap_or_default();
        let shared = || Phrase::of(op, action, key.as_deref(), &self);
        let (verb, past, object) = match action {
            Action::Request(request) => ("send", "sent", self.name(&request.summary())),
            Action::Read => ("read", "read", on("")),
            Action::ReadReplica => ("read", "read", format!("the replica{}", on(" of "))),
            Action::ReadIndex => ("read", "read", format!("index{}", on(" "))),
            Action::Dequeue => ("dequeue", "dequeued", on("from ")),
            Action::Drain => ("drain", "drained", on("")),
            Action::PollLog(from) => ("poll", "polled", format!("{} from offset {from}", on(""))),
            Action::PollStream => ("poll", "polled", "the stream".to_owned()),
            Action::Backup(id) => ("take", "took", format!("backup {}", self.value(id))),
            Action::Restore(request) if let Some(source) = restored(request) => {
                ("restore", "restored", source)
            }
            // A reader of the proof needs the lease or the token.
            Action::Acquire(terms) | Action::Release(terms) if !terms.is_null() => {
                let Phrase { verb, past, object } = shared();
                let lease = terms["lease_ms"].as_u64().map(|ms| format!("for {ms} ms"));
                let terms = lease.unwrap_or_else(|| format!("with {}", self.value(terms)));
                (verb, past, format!("{object} {terms}"))
            }
            _ => return shared(),
        };
        Phrase { verb, past, object }
    }

    /// Describes the operation's outcome, with its latency and any result or error: `ok after 3.1 ms`.
    fn completion(self, op: &Operation<'_>, action: &Action<'_>) -> String {
        let Some(end) = op.completion else {
            return "no response, so it may have been applied".to_owned();
        };
        // A history without times has only zeros.
        let after = op
            .end_ns()
            .filter(|ns| *ns > 0)
            .map(|ns| format!(" after {}", duration(ns - op.start_ns())))
            .unwrap_or_default();
        let error = end.error_name().map(|name| format!(" ({})", self.name(name))).unwrap_or_default();
        match op.outcome() {
            Outcome::Ok => {
                let balances = total_read(op, action, end).map(|_| format!(": {}", self.value(&end.value)));
                let replaced = op.observed().map(|old| format!(", replacing {}", self.value(old)));
                let result = self.result(op, action, end);
                format!("{result}{after}{}{}", replaced.unwrap_or_default(), balances.unwrap_or_default())
            }
            Outcome::Fail if op.condition_failed() => match op.observed() {
                Some(value) => format!("rejected{after}, because the value was {}", self.value(value)),
                None => format!("rejected{after}, because the condition was false"),
            },
            Outcome::Fail => format!("failed{error}{after}: definitely not applied"),
            Outcome::Info => format!("indeterminate{error}{after}: it may or may not have been applied"),
        }
    }

    fn result(self, op: &Operation<'_>, action: &Action<'_>, end: &Event) -> String {
        let value: &Value = &end.value;
        match action {
            Action::Custom(call) if let Some(result) = call.result => {
                format!("returned {}", self.value(result))
            }
            Action::Request(_) => api::response(op.f(), value, self.chars_max),
            _ if let Some(total) = total_read(op, action, end) => format!("found a total of {total}"),
            Action::Read | Action::ReadReplica | Action::Dequeue | Action::Drain | Action::PollLog(_) => {
                format!("found {}", self.value(value))
            }
            Action::Restore(_) => format!("{} items", length(&value[0]["items"])),
            Action::PollStream => format!("{} records", length(value)),
            Action::ReadIndex => {
                let pages = value.as_array().into_iter().flatten();
                format!("{} entries", pages.map(length).sum::<usize>())
            }
            // The request is already shown with the steps that came back.
            Action::Transaction(steps) if *steps == value => "ok".to_owned(),
            _ if value.is_null() || value == op.argument() => "ok".to_owned(),
            _ => format!("ok, {},", self.value(value)),
        }
    }
}

impl Quoting for Sentences {
    /// A value as JSON, with spaces at which a list can wrap. Balances are listed in the natural order of their accounts.
    fn value(&self, value: &Value) -> String {
        let text = match value {
            Value::Null => "nothing".to_owned(),
            Value::Array(items) => {
                format!("[{}]", items.iter().map(Value::to_string).collect::<Vec<_>>().join(", "))
            }
            Value::Object(balances) if total(value).is_some() => {
                let mut balances: Vec<_> = balances.iter().collect();
                balances.index_sort_by(|(a, _), (b, _)| counted_up(a).cmp(&counted_up(b)));
                balances
                    .into_iter()
                    .map(|(name, n)| format!("{name}:\u{a0}{n}"))
                    .collect::<Vec<_>>()
                    .join(", ")
            }
            other => other.to_string(),
        };
        clip(&text, self.chars_max)
    }

    fn name(&self, name: &str) -> String {
        clip(name, self.chars_max)
    }
}

fn length(list: &Value) -> usize {
    list.as_array().map_or(0, Vec::len)
}

/// The sum of the balances that a read of all accounts returned. `None` for a read with a key, whose value is the
/// attributes of one item.
fn total_read(op: &Operation<'_>, action: &Action<'_>, end: &Event) -> Option<i128> {
    total(&end.value).filter(|_| action.is_read() && op.key().is_none())
}
