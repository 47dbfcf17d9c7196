//! The explanations of findings about eventual consistency. Each function words the rules that `EventualFacts::explain` passes to
//! it.
//!
//! A `Rule` is the rule that a finding breaks, with the operations and values concerned. A `State` is what one operation wrote or
//! read. A *cart* is a set that is stored as one value.

use super::phrases::Phrases;
use super::{Basis, CausalLink, CausalStep, EventualFacts as Rule, SetState, State, Timestamp};
use crate::finding::wording::{seconds, shown};

const MUST_CONVERGE: &str = "Once writes have stopped and faults are healed, all replicas must agree.";

impl Phrases<'_, '_, '_> {
    /// The explanation for a rule about an item's final state, deletes or timestamps. Panics for any other rule.
    pub(super) fn about_item(&self, rule: &Rule) -> String {
        match rule {
            Rule::Diverged { first, second, .. } => format!(
                "two final reads disagree: {}, but {}. {}{MUST_CONVERGE}",
                self.state(first),
                self.state(second),
                self.missed(rule)
            ),
            Rule::SetsDiverged { first, second, .. } => {
                let text = self.about(first.missing.iter().chain(&second.missing).cloned().collect());
                let read = |set: &SetState| {
                    let missing: Vec<String> =
                        set.missing.iter().map(|element| shown(Some(element))).collect();
                    let (read, listed) = (text.state(&set.read), missing.join(", "));
                    match set.missing_count - missing.len() {
                        _ if missing.is_empty() => read,
                        0 => format!("{read}, which lacks {listed}"),
                        more => format!("{read}, which lacks {listed} and {more} more"),
                    }
                };
                let (first, second, missed) = (read(first), read(second), self.missed(rule));
                format!("two final reads disagree: {first}, but {second}. {missed}{MUST_CONVERGE}")
            }
            _ if let Some(sentence) = self.about_settled_value(rule) => sentence,
            Rule::LostWrite { write, observed, predecessor: Some(predecessor), .. } => format!(
                "{}, but the last final reads do not reflect that: {}. Earlier, {}. The session guarantees put the later \
                 write after that one, so it is lost.",
                self.state(write),
                self.state(observed),
                self.clause(*predecessor)
            ),
            Rule::LostWrite { write, observed, .. } => format!(
                "{}, but the last final reads do not reflect that: {}. No other write can have replaced it, so it is lost.",
                self.state(write),
                self.state(observed)
            ),
            Rule::Resurrected { write, delete, observed, basis, .. } => {
                let (delete, read) = (self.clause(*delete), self.state(observed));
                let deleted = match *write {
                    Some(op) => {
                        let write =
                            self.state(&State { op, value: observed.value.clone(), versions: Vec::new() });
                        format!("{write}, and {delete}, which removed that value")
                    }
                    None => delete,
                };
                let back =
                    if write.is_some() { "the value" } else { "a version that the delete had removed" };
                match basis {
                    Basis::Context => format!(
                        "{deleted}. Yet {back} is back: {read}, in a response whose causal context includes the delete."
                    ),
                    Basis::FinalReads => {
                        format!("{deleted}. Yet {back} is back in every final read: {read}.")
                    }
                }
            }
            Rule::LowerTimestampWon { write, expected_timestamp, observed, observed_timestamp, basis } => {
                let timestamp = |stamp: &Timestamp| format!("timestamp {} of {}", stamp.ns, stamp.node);
                let lower = observed_timestamp
                    .as_ref()
                    .map_or_else(String::new, |stamp| format!(" with the lower {}", timestamp(stamp)));
                let why = match basis {
                    Basis::Context => "in a response whose causal context includes that write",
                    Basis::FinalReads => "and no final read has a higher timestamp",
                };
                format!(
                    "{} with {}, but {}{lower}, {why}. Last-writer-wins must keep the highest timestamp.",
                    self.clause(write.op),
                    timestamp(expected_timestamp),
                    self.clause(observed.op)
                )
            }
            _ => unreachable!("`explain` passes no other rule"),
        }
    }

    /// `None` unless the proof rests on a value that had settled.
    fn about_settled_value(&self, rule: &Rule) -> Option<String> {
        let (Rule::LostWrite {
            write: State { op: later, .. },
            observed,
            predecessor: Some(write),
            settled: Some(settled),
            ..
        }
        | Rule::Resurrected {
            delete: later, observed, write: Some(write), settled: Some(settled), ..
        }) = rule
        else {
            return None;
        };
        let [write, settled, later] = [*write, *settled, *later];
        Some(format!(
            "{}, and every node had returned that value when {}. Later, {}. Yet every final read shows the old value: {}. \
             Every kind of clock orders a write after a value that has settled, provided that the nodes include its replicas.",
            self.clause(write),
            self.clause(settled),
            self.clause(later),
            self.state(observed)
        ))
    }

    /// A sentence that names the write that only one of two disagreeing final reads reflects, and a space. Empty if unknown.
    fn missed(&self, rule: &Rule) -> String {
        let sentence = |write| format!("Only one of them reflects that {}. ", self.clause(write));
        rule.missed_write().map(sentence).unwrap_or_default()
    }

    pub(super) fn about_siblings(&self, rule: &Rule) -> String {
        match rule {
            Rule::VersionReused { first, second, version } => format!(
                "{} and {}, and both were given version {version}. Replicas cannot tell them apart, so they cannot \
                 keep both.",
                self.clause(*first),
                self.clause(*second)
            ),
            Rule::SiblingLost { write, observed } => format!(
                "{}, but {}, in a response whose causal context includes that write. Nothing in the response can have \
                 replaced the write, so it should have been a sibling.",
                self.state(write),
                self.state(observed)
            ),
            Rule::FalseConflict { write, replaced, observed } => format!(
                "{}, which replaced version {replaced}, but {}. Only concurrent writes may be siblings.",
                self.state(write),
                self.state(observed)
            ),
            Rule::UnresolvedSiblings { conflict, write, replaced, observed } => format!(
                "{}, and then {}, which reconciled version {replaced} with a sibling. Yet a final read still has that \
                 version: {}.",
                self.state(conflict),
                self.state(write),
                self.state(observed)
            ),
            _ => unreachable!("`explain` passes no other rule"),
        }
    }

    /// The explanation for a rule about one element of a set or cart. Panics for any other rule.
    pub(super) fn about_element(&self, rule: &Rule) -> String {
        match *rule {
            Rule::LostElement { add, last_seen, read, .. } => {
                let seen = last_seen
                    .map_or_else(String::new, |seen| format!(". It was there when {}", self.clause(seen)));
                let (add, read) = (self.clause(add), self.clause(read));
                format!("{add}, and nobody removed it{seen}, but the last read lacks it: {read}.")
            }
            Rule::ElementDiverged { add, last_seen, read, .. } => format!(
                "{}, and nobody removed it. One final read has it and another lacks it: {}, but {}. {MUST_CONVERGE}",
                self.clause(add),
                self.clause(last_seen),
                self.clause(read)
            ),
            Rule::ElementNotInFinalReads { add, read, .. } => format!(
                "{}, and nobody removed it, but the last final reads lack it: {}.",
                self.clause(add),
                self.clause(read)
            ),
            Rule::ElementDropped { add, read, .. } => format!(
                "{}, but {}, which lacks it. The response's causal context includes the add, and nobody had removed \
                 the element.",
                self.clause(add),
                self.clause(read)
            ),
            Rule::StaleElement { add, read, behind_ms, .. } => format!(
                "{}, but {}, which lacks it. That read began {behind_ms} ms after the element was known to be present. \
                 A later read has it, so it is not lost.",
                self.clause(add),
                self.clause(read)
            ),
            Rule::ElementResurrected { add, remove, absent, read, .. } => {
                let gone = absent
                    .map_or_else(String::new, |read| format!(" It was gone when {}.", self.clause(read)));
                format!(
                    "{}, and then {}.{gone} Nobody added it again, yet it is back in every final read: {}.",
                    self.clause(add),
                    self.clause(remove),
                    self.clause(read)
                )
            }
            Rule::UnexpectedElement { ref element, add, read } => {
                format!("{}, but {}.", self.clause(read), self.unwritten(&shown(Some(element)), "added", add))
            }
            Rule::DuplicateElement { ref element, read } => format!(
                "{}, which has {} more than once. A set holds each element once.",
                self.clause(read),
                shown(Some(element))
            ),
            _ => unreachable!("`explain` passes no other rule"),
        }
    }

    /// The explanation for a rule about session guarantees, causality, unwritten values, staleness or availability. Panics for
    /// any other rule.
    pub(super) fn about_clients(&self, rule: &Rule) -> String {
        match rule {
            Rule::OwnOperationMissed { earlier, missing, observed } => {
                let rule = match (self.is_read(earlier.op), self.is_read(observed.op)) {
                    (false, true) => "A client must see its own writes",
                    (true, true) => "A client's reads must not go back in time",
                    (false, false) => "A client's writes must apply in the order in which it made them",
                    (true, false) => "A client's writes must follow what it has read",
                };
                let lacks = self.lacks(earlier, missing.as_deref(), observed);
                format!("{}, and then {}, {lacks}. {rule}.", self.state(earlier), self.state(observed))
            }
            Rule::PredecessorMissed { earlier, write, sighting, missing, observed } => {
                let seen = if sighting.op == observed.op {
                    format!("{}, which includes the latter but", self.state(observed))
                } else {
                    format!(
                        "{}, which includes the latter, and then {},",
                        self.state(sighting),
                        self.state(observed)
                    )
                };
                let lacks = self.lacks(earlier, missing.as_deref(), observed);
                let lacks =
                    if sighting.op == observed.op { lacks.trim_start_matches("which ") } else { &lacks };
                let verb = if self.is_read(earlier.op) { "read" } else { "written" };
                format!(
                    "{}, and then {}. Then {seen} {lacks}. A client that sees a write must also see what the writer had \
                     {verb} before.",
                    self.state(earlier),
                    self.state(write)
                )
            }
            Rule::CauseMissed { steps } => format!(
                "{}. Each of these operations causally precedes the next, but the last does not reflect what the first {}.",
                self.chain(steps),
                if steps.first().is_some_and(|first| self.is_read(first.state.op)) {
                    "read"
                } else {
                    "wrote"
                }
            ),
            Rule::CausalCycle { steps } => format!(
                "{}. Each of these operations precedes the next, but the store orders the last version before the first, \
                 which makes a cycle.",
                self.chain(steps)
            ),
            Rule::UnwrittenValue { write, observed } => {
                let value = shown(observed.value.as_ref());
                format!("{}, but {}.", self.state(observed), self.unwritten(&value, "wrote", *write))
            }
            Rule::TooStale { write, observed, behind_ns, versions_behind, bound_ns } => format!(
                "{}, but {}, which is {versions_behind} {} behind. That read began {} after the write was acknowledged, \
                 and the bound is {}.",
                self.state(write),
                self.state(observed),
                if *versions_behind == 1 { "version" } else { "versions" },
                duration(*behind_ns),
                duration(*bound_ns)
            ),
            Rule::Unavailable { side, partition_ns, requests, served, required, writes_only } => format!(
                "during the partition that began at {}, the side {side} served {served} of {requests} {} ({:.1} %), below \
                 the required {:.1} %.",
                seconds(*partition_ns),
                if *writes_only { "writes" } else { "operations" },
                100.0 * *served as f64 / *requests as f64,
                100.0 * required
            ),
            _ => unreachable!("`explain` passes no other rule"),
        }
    }

    /// A relative clause on how the response `observed` falls short of an `earlier` write or read, such as
    /// `which is older than the first write`. `missing` is the version that it lacks, if known.
    fn lacks(&self, earlier: &State, missing: Option<&str>, observed: &State) -> String {
        let what = if self.is_read(earlier.op) { "what the first read returned" } else { "the first write" };
        match missing {
            Some(version) => format!("which does not include version {version}"),
            None if self.is_read(observed.op) => format!("which is older than {what}"),
            None => format!("which the store ordered before {what}"),
        }
    }

    /// Describes a causal chain: a clause for each operation, joined by words that say how it follows the one before.
    fn chain(&self, steps: &[CausalStep]) -> String {
        let step = |step: &CausalStep| {
            let link = match step.link {
                None => "",
                Some(CausalLink::Session) => "; then ",
                Some(CausalLink::Read) => "; seeing that, ",
                Some(CausalLink::Version) => "; replacing that, ",
            };
            format!("{link}{}", self.state(&step.state))
        };
        steps.iter().map(step).collect()
    }
}

/// Formats a duration in milliseconds below 10 s (`3.000 ms`), and otherwise in seconds (`12.500 s`).
fn duration(ns: u64) -> String {
    let milliseconds = ns / 1_000_000;
    if milliseconds < 10_000 { format!("{milliseconds}.{:03} ms", ns / 1_000 % 1_000) } else { seconds(ns) }
}
