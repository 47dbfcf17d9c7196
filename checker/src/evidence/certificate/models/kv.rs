//! Verifies linearizability counterexamples of strings, which are empty at first.
//!
//! The *members* (the counterexample's operations) are *strong*: they count as recorded. All others are *weak*: optional, and
//! without their responses.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `put` s, ok or info | the string is s |
//! | `append` s, ok or info | s is its end |
//! | `get`, ok → s | it was s; null is the empty one |
//!
//! The search distinguishes only the values that the members' reads distinguish.
//!
//! A string that is not a prefix of any read stays so under appends, so all such strings are one state. A weak write that is
//! not part of any read is dropped. If the only read is "ab", the states are "", "a", "ab" and "anything else".

use serde_json::Value;

use super::super::search::Exhausted;
use super::super::semantics::Interpretation;
use super::super::symbols::Symbols;
use super::generic;
use crate::evidence::ok_result;
use crate::history::Operation;
use crate::specification::kv::KvOp;
use crate::specification::{Job, Model};

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    _: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<KvOp>> {
    let text = || operation.argument().as_str().map(str::to_owned);
    let full = match operation.f() {
        "put" => KvOp::Put(text()?),
        "append" => KvOp::Append(text()?),
        "get" if !operation.is_eventual() => {
            let seen = ok_result(operation)?.as_str().unwrap_or_default();
            return Some(Interpretation::look(KvOp::Get(seen.to_owned())));
        }
        _ => return None,
    };
    let brings = (symbols.of(operation.argument()), u32::from(matches!(full, KvOp::Put(_))));
    Some(Interpretation::free(full, brings))
}

/// Whether the strong operations have a linearization, with any of the weak ones between them. Deducts its work from the budget
/// `steps`, and fails if that runs out.
pub(in super::super) fn can_be_ordered(
    strong: &[&Job<KvOp>],
    weak: &[&Job<KvOp>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    let read = strong.iter().filter_map(|job| match &job.op {
        KvOp::Get(text) => Some(text.as_str()),
        KvOp::Put(_) | KvOp::Append(_) => None,
    });
    let read = ReadPrefixes(read.collect());
    let is_of_use = |job: &&&Job<KvOp>| match &job.op {
        KvOp::Put(text) => read.0.iter().any(|read| read.starts_with(text.as_str())),
        KvOp::Append(text) | KvOp::Get(text) => read.0.iter().any(|read| read.contains(text.as_str())),
    };
    let weak: Vec<&Job<KvOp>> = weak.iter().filter(is_of_use).copied().collect();
    generic::can_be_ordered(&read, strong, &weak, steps)
}

/// The model of a string, reduced to the prefixes of these reads.
struct ReadPrefixes<'r>(Vec<&'r str>);

impl Model for ReadPrefixes<'_> {
    /// None is any string that is not a prefix of a read.
    type State = Option<String>;
    type Op = KvOp;

    fn initial(&self) -> Option<String> {
        Some(String::new())
    }

    fn step(&self, state: &Option<String>, op: &KvOp) -> impl Iterator<Item = Option<String>> {
        let next = match op {
            KvOp::Get(text) => return state.clone().filter(|now| now == text).map(Some).into_iter(),
            KvOp::Put(text) => Some(text.clone()),
            KvOp::Append(more) => state.as_ref().map(|now| format!("{now}{more}")),
        };
        Some(next.filter(|next| self.0.iter().any(|read| read.starts_with(next.as_str())))).into_iter()
    }

    fn is_read(&self, op: &KvOp) -> bool {
        matches!(op, KvOp::Get(_))
    }

    fn is_worst(&self, state: &Option<String>) -> bool {
        state.is_none()
    }
}
