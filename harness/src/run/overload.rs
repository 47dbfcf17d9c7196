//! Classifies the errors of a reachable system: overload (timeouts, 5xx), throttling, or a missing table. They are neither
//! consistency violations nor crashes.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::history::{Event, EventType, Name, Process};
use growler_nemesis::internal::Property;
use growler_workloads::dynamodb::outcome::Seen;
use growler_workloads::neighbours::is_noisy;
use serde_json::Value;

/// A run of endpoints gets a note if more than one operation in this many was rejected.
const NOTED_FROM_ONE_IN: u64 = 20;

/// How often each error occurred, by its name in the history.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Refusals(BTreeMap<String, u64>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    Throttled,
    Overloaded,
    /// A table that the system had created is missing.
    Gone,
    Other,
}

impl Refusals {
    pub(crate) fn note(&mut self, error: &str) {
        *self.0.entry(error.to_owned()).or_default() += 1;
    }

    /// The errors of a history, without those that growler's faults explain.
    pub(crate) fn of(events: &[Event]) -> Self {
        let mut refusals = Self::default();
        let mut faults = Faults::default();
        for event in events {
            let is_explained = faults.explain(event);
            if !matches!((event.process, event.kind), (Process::Client(_), EventType::Fail | EventType::Info))
            {
                continue;
            }
            let name = match event.error.as_deref() {
                Some(Value::String(name)) => Some(name.as_str()),
                Some(Value::Array(parts)) => name_of(parts),
                _ => None,
            };
            // Few faults explain throttling, and the noisy table is meant to be overloaded.
            let is_news =
                |name: &&str| !is_explained || (cause_of(name) == Cause::Throttled && !faults.may_throttle);
            let name = name.filter(is_news).filter(|_| !is_noisy(event.key.as_ref()));
            name.into_iter().for_each(|name| refusals.note(name));
        }
        refusals
    }

    /// Whether more than half of the requests had one of these causes.
    fn are_mostly(&self, causes: &[Cause]) -> bool {
        let matching = self.0.iter().filter(|(error, _)| causes.contains(&cause_of(error)));
        2 * matching.map(|(_, count)| count).sum::<u64>() > self.0.values().sum()
    }

    pub(crate) fn are_throttling(&self) -> bool {
        self.are_mostly(&[Cause::Throttled])
    }

    /// What more than half of the requests met, if anything, as the start of a sentence.
    pub(crate) fn headline(&self) -> &'static str {
        match () {
            () if self.are_throttling() => "the endpoint throttles growler",
            () if self.are_mostly(&[Cause::Throttled, Cause::Overloaded]) => "the endpoint is overloaded",
            () if self.are_mostly(&[Cause::Gone]) => {
                "the endpoint has lost growler's table and its acknowledged writes, or the table was deleted"
            }
            () => "the endpoint stopped serving",
        }
    }

    /// The counts as text, most frequent first.
    pub(crate) fn counts(&self) -> String {
        let mut all: Vec<_> = self.0.iter().collect();
        all.sort_by_key(|(error, count)| (std::cmp::Reverse(**count), *error));
        all.iter().map(|(error, count)| format!("{count} {error}")).collect::<Vec<_>>().join(", ")
    }

    /// A sentence about a system that responds but has lost the table.
    pub(crate) fn of_loss(&self) -> Option<String> {
        self.are_mostly(&[Cause::Gone]).then(|| {
            format!("{}: requests after the last heal ended with {}", self.headline(), self.counts())
        })
    }

    /// A sentence if a load of this many operations overloaded the endpoint.
    pub(crate) fn of_load(&self, operations: u64) -> Option<String> {
        let mut met = self.clone();
        met.0.retain(|error, _| matches!(cause_of(error), Cause::Throttled | Cause::Overloaded));
        let refused: u64 = met.0.values().sum();
        (refused * NOTED_FROM_ONE_IN > operations && refused > 0).then(|| {
            format!(
                "{}: {refused} of {operations} operations ended with {}; fewer clients (--concurrency), a \
                 lower --rate or a longer --timeout may help",
                met.headline(),
                met.counts()
            )
        })
    }
}

/// Follows the faults of a history. One affects a node from its injection until that node serves an operation invoked after the heal.
#[derive(Debug, Default)]
struct Faults<'a> {
    any: bool,
    /// Whether there was a surge, or a request fault, which injects throttling errors.
    may_throttle: bool,
    active: BTreeSet<u64>,
    /// The nodes that have served since the last heal.
    recovered: BTreeSet<Option<&'a Name>>,
    /// The open operations that overlap no fault, by process, and whether their node had recovered at the invocation.
    undisturbed: BTreeMap<u64, bool>,
}

impl<'a> Faults<'a> {
    /// Takes the next event. True if it completes an operation that a fault affected.
    fn explain(&mut self, event: &'a Event) -> bool {
        let Process::Client(process) = event.process else {
            if let Some(fault) = event.value.get("fault").and_then(Value::as_u64) {
                // The first event of a fault is its injection, and the second its heal.
                if !self.active.remove(&fault) {
                    self.active.insert(fault);
                }
                self.any = true;
                self.may_throttle |= Property::Throttles.holds_for(event.f.as_str());
                self.recovered.clear();
                self.undisturbed.clear();
            }
            return false;
        };
        let node = event.node.as_ref();
        if event.kind == EventType::Invoke {
            if self.active.is_empty() {
                self.undisturbed.insert(process, !self.any || self.recovered.contains(&node));
            }
            return false;
        }
        let had_recovered = self.undisturbed.remove(&process);
        if had_recovered.is_some() && event.kind == EventType::Ok {
            self.recovered.insert(node);
        }
        had_recovered != Some(true)
    }
}

/// An error's name, or for a throttled transaction its cancellation reason.
fn name_of(error: &[Value]) -> Option<&str> {
    let mut parts = error.iter().filter_map(Value::as_str);
    let name = parts.next()?;
    let throttled = parts.find(|reason| cause_of(reason) == Cause::Throttled);
    Some(throttled.filter(|_| name == "TransactionCanceledException").unwrap_or(name))
}

fn cause_of(error: &str) -> Cause {
    let slow = [Seen::Timeout, Seen::ConnectTimeout].map(|seen| seen.row().error);
    match error {
        "ProvisionedThroughputExceededException"
        | "ThrottlingException"
        | "RequestLimitExceeded"
        | "ProvisionedThroughputExceeded"
        | "ThrottlingError"
        | "http-429" => Cause::Throttled,
        "ResourceNotFoundException" => Cause::Gone,
        _ if slow.contains(&error) || error.starts_with("http-5") => Cause::Overloaded,
        _ => Cause::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusals(counts: &[(&str, u64)]) -> Refusals {
        Refusals(counts.iter().map(|(error, count)| ((*error).to_owned(), *count)).collect())
    }

    #[test]
    fn the_headline_is_what_most_requests_met() {
        for (counts, headline) in [
            (
                &[("timeout", 6), ("http-503", 3), ("AccessDeniedException", 8)][..],
                "the endpoint is overloaded",
            ),
            (&[("ThrottlingException", 9), ("timeout", 3)], "the endpoint throttles growler"),
            (&[("http-503", 3), ("RequestLimitExceeded", 3)], "the endpoint is overloaded"),
            (&[("AccessDeniedException", 5), ("timeout", 5)], "the endpoint stopped serving"),
            (&[], "the endpoint stopped serving"),
            (
                &[("ResourceNotFoundException", 9), ("timeout", 3)],
                "the endpoint has lost growler's table and its acknowledged writes, or the table was deleted",
            ),
        ] {
            assert_eq!(refusals(counts).headline(), headline, "{counts:?}");
        }
        let counts = refusals(&[("http-500", 2), ("timeout", 7)]).counts();
        assert_eq!(counts, "7 timeout, 2 http-500");
        assert_eq!(refusals(&[("http-500", 2), ("timeout", 7)]).of_loss(), None);
        let lost = refusals(&[("ResourceNotFoundException", 9), ("timeout", 3)]).of_loss().unwrap();
        assert!(
            lost.starts_with("the endpoint has lost growler's table") && lost.ends_with("3 timeout"),
            "{lost}"
        );
    }

    #[test]
    fn timeouts_count_only_before_a_fault_and_after_the_recovery_from_it() {
        let event = |process, kind, error: Option<&str>| Event {
            error: error.map(|error| Value::from(error).into()),
            ..Event::new(Process::Client(process), kind, "write", Value::Null)
        };
        let invoke = |process| event(process, EventType::Invoke, None);
        let end = |process, error| event(process, EventType::Info, Some(error));
        let nemesis = |f| Event::new(Process::Nemesis, EventType::Info, f, serde_json::json!({ "fault": 0 }));
        let history = [
            vec![invoke(0), end(0, "timeout"), invoke(1)],
            vec![nemesis("pause"), end(1, "http-500"), invoke(2), invoke(3), end(3, "http-429")],
            vec![nemesis("resume"), end(2, "http-500"), invoke(4), end(4, "http-500")],
            vec![invoke(5), event(5, EventType::Ok, None), invoke(5), end(5, "timeout")],
        ];
        assert_eq!(Refusals::of(&history.concat()).counts(), "2 timeout, 1 http-429");
        let injected = [nemesis("request"), invoke(0), end(0, "ThrottlingException"), nemesis("end-request")];
        assert_eq!(Refusals::of(&injected).counts(), "");
    }

    #[test]
    fn a_load_is_told_of_from_a_twentieth_on_and_failed_conditions_are_answers() {
        let met = refusals(&[("timeout", 4), ("http-503", 2), ("condition-failed", 500)]);
        let told = met.of_load(100).unwrap();
        assert!(
            told.starts_with("the endpoint is overloaded: 6 of 100 operations ended with 4 timeout, 2 http"),
            "{told}"
        );
        assert_eq!(met.of_load(120), None);
        assert_eq!(Refusals::default().of_load(0), None);
    }
}
