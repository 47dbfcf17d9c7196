//! The model `kv`: one key of a string store, as in Porcupine. It starts empty.
//!
//! | call | `ok` | `info` | `fail` |
//! |---|---|---|---|
//! | `get` | the string was the value; null is the empty one | nothing | nothing |
//! | `put` s | s is the string | s may become the string | nothing |
//! | `append` s | s was added at the end | s may be added | nothing |
//!
//! If the strings that were read identify their writes, `chains` decides without a search. Otherwise the search is simplified:
//!
//! `tighten` omits an optional append that occurs in no string that was read: no read can lie between it and the next put.
//! It also omits an optional put that is a prefix of no string that was read.
//!
//! `narrowed` merges all strings that are a prefix of no string that was read, since no `get` returns them or their
//! extensions. For example, if only "ab" was read, "" and "a" and "ab" stay distinct, while "b" and "ba" are one state.
//!
//! The search for a linearization orders *jobs*: operations with the intervals in which they may take effect. An *optional*
//! one, such as an indeterminate write, need not take effect.

mod chains;

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, READS_AND_WRITES, Shape, Staleness,
    one, replica_read,
};
use crate::history::{Operation, Outcome};
use crate::linearizability::general::{Answer, Job, Limits};
use crate::linearizability::modelled::{Modelled, Names, Said, Translated, Unexplained, Vocabulary};
use crate::provenance::ObjectKind;
use crate::provenance::causes::strings::Texts;
use crate::specification::Model;
pub(crate) use crate::specification::kv::Kv;
pub use crate::specification::kv::KvOp;

/// The most gets in a proof with which each weakened write is compared.
const FEW_GETS: usize = 8;

const PIECE: Shape = Shape { expected: "a string", fits: |_, value| value.is_string() };
const TEXT: Shape = Shape { expected: "a string", fits: |_, value| value.is_null() || value.is_string() };

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "kv",
    kind: ModelKind::Objects,
    about: "one string per key, initially empty: `get`, `put`, `append`",
    functions: &[
        Function { name: "get", access: Access::Read, argument: ANY, result: TEXT },
        Function { name: "put", access: Access::BlindWrite, argument: PIECE, result: ANY },
        Function { name: "append", access: Access::BlindWrite, argument: PIECE, result: ANY },
        replica_read(TEXT),
    ],
    is_inferred: |_| true,
    initial: Initial::Written {
        calls: |value, _| value.is_string().then(|| vec![("put", value.clone())]).ok_or(PIECE.expected),
        values: None,
    },
    validate: |history| Modelled::new(Kv).validate(history),
    promises: &["linearizable"],
    default_promise: "linearizable",
    checks: |_| one(Modelled::new(Kv)),
    replicated: None,
    provenance: Some(ObjectKind::Text),
    staleness: Staleness::Checked,
    final_state: FinalState::Reads(&["get"]),
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

impl Vocabulary for Kv {
    const OBJECT_KIND: Option<ObjectKind> = DESCRIPTOR.provenance;

    fn name(&self) -> &'static str {
        DESCRIPTOR.name
    }

    fn say<'h>(&self, operation: &Operation<'h>, _: &mut Names<'h>) -> Translated<KvOp> {
        let text = |value: &Value| match value {
            Value::String(text) => Ok(text.clone()),
            other => Err(self.shape(operation, "a string", other)),
        };
        let happened = operation.outcome() != Outcome::Fail;
        Ok(match (operation.f(), operation.outcome()) {
            ("put", _) => Some(Said::change(KvOp::Put(text(operation.argument())?))).filter(|_| happened),
            ("append", _) => {
                Some(Said::change(KvOp::Append(text(operation.argument())?))).filter(|_| happened)
            }
            ("get", Outcome::Ok) if !operation.is_eventual() => match operation.result() {
                None => None,
                Some(Value::Null) => Some(Said::look(KvOp::Get(String::new()))),
                Some(value) => Some(Said::look(KvOp::Get(text(value)?))),
            },
            ("get", _) => None,
            _ => return Err(self.unknown(operation)),
        })
    }

    /// Returns a test of whether a weakened write occurs in a string that a `strong` get returned.
    fn can_help(&self, strong: &[&KvOp]) -> impl Fn(&KvOp) -> bool {
        let texts =
            strong.iter().filter_map(|op| if let KvOp::Get(text) = op { Some(text.as_str()) } else { None });
        // Many strings would take longer to test than the writes take to search.
        let texts = Some(Vec::from_iter(texts)).filter(|texts| texts.len() <= FEW_GETS);
        move |op| {
            let is_in = |text: &&str| match op {
                KvOp::Put(piece) => text.starts_with(piece.as_str()),
                KvOp::Append(piece) | KvOp::Get(piece) => text.contains(piece.as_str()),
            };
            texts.as_ref().is_none_or(|texts| texts.iter().any(is_in))
        }
    }

    fn decide(&self, jobs: &[Job<KvOp>], limits: Limits) -> (Option<Answer>, u64) {
        let (answer, steps) = chains::decide(jobs, limits).unzip();
        (answer, steps.unwrap_or_default())
    }

    fn narrowed<'a>(&'a self, jobs: &[Job<KvOp>]) -> impl Model<Op = KvOp> + 'a {
        Readable { gets: gets(jobs) }
    }

    fn unexplained(&self, jobs: &[Job<KvOp>]) -> Option<Unexplained> {
        let mut texts = Texts::default();
        for job in jobs {
            match &job.op {
                KvOp::Put(text) => texts.add(true, text, job.call, false),
                KvOp::Append(text) => texts.add(false, text, job.call, false),
                KvOp::Get(_) => {}
            }
        }
        let gets = jobs.iter().enumerate().filter(|(_, job)| job.must);
        // Find the gets whose string the puts and appends invoked by then cannot explain.
        let odd = gets.filter(|(_, job)| match &job.op {
            KvOp::Get(text) => !texts.explain(text, job.ret),
            KvOp::Put(_) | KvOp::Append(_) => false,
        });
        let (job, get) = odd.min_by_key(|(_, job)| job.ret)?;
        let late = |(index, job): (usize, &Job<KvOp>)| {
            (!matches!(job.op, KvOp::Get(_)) && job.call > get.ret).then_some(index)
        };
        let others = jobs.iter().enumerate().filter_map(late).collect();
        Some(Unexplained { job, others, fault: None })
    }

    fn tighten(&self, jobs: &mut Vec<Job<KvOp>>) {
        if jobs.iter().all(|job| job.must) {
            return;
        }
        let gets = gets(jobs);
        let is_seen = seen_appends(jobs, &gets);
        for (job, is_seen) in jobs.iter_mut().zip(is_seen).filter(|(job, _)| !job.must) {
            let seen = match &job.op {
                KvOp::Put(value) => is_beginning(&gets, value),
                KvOp::Append(_) => is_seen,
                KvOp::Get(_) => true,
            };
            if !seen {
                job.leave_out();
            }
        }
    }
}

/// For each job, whether it is an optional append whose text is non-empty and occurs in one of `gets`, the sorted strings that
/// were read.
fn seen_appends(jobs: &[Job<KvOp>], gets: &[String]) -> Vec<bool> {
    fn piece(job: &Job<KvOp>) -> Option<&[u8]> {
        if let (KvOp::Append(more), false) = (&job.op, job.must) { Some(more.as_bytes()) } else { None }
    }
    let mut pieces: FxHashMap<&[u8], bool> =
        jobs.iter().filter_map(piece).map(|more| (more, false)).collect();
    let lengths: BTreeSet<usize> =
        pieces.keys().map(|more| more.len()).filter(|&length| length > 0).collect();
    let mut before: &[u8] = &[];
    for get in gets.iter().map(String::as_bytes) {
        // The strings are sorted, and what two have in common need be scanned only once.
        let common = get.iter().zip(before).take_while(|(one, other)| one == other).count();
        for &length in &lengths {
            for window in get[common.saturating_sub(length - 1)..].windows(length) {
                pieces.get_mut(window).into_iter().for_each(|is_seen| *is_seen = true);
            }
        }
        before = get;
    }
    jobs.iter().map(|job| piece(job).is_some_and(|more| pieces[more])).collect()
}

/// The distinct strings that were read, sorted.
fn gets(jobs: &[Job<KvOp>]) -> Vec<String> {
    let read = |job: &Job<KvOp>| match &job.op {
        KvOp::Get(value) => Some(value.clone()),
        KvOp::Put(_) | KvOp::Append(_) => None,
    };
    let mut gets: Vec<String> = jobs.iter().filter_map(read).collect();
    gets.sort_unstable();
    gets.dedup();
    gets
}

/// Whether `value` is a prefix of one of the sorted `gets`.
fn is_beginning(gets: &[String], value: &str) -> bool {
    // Strings with this prefix sort at it or directly after it.
    let at = gets.partition_point(|get| get.as_str() < value);
    gets.get(at).is_some_and(|get| get.starts_with(value))
}

/// A string model that distinguishes only the prefixes of strings that were read.
struct Readable {
    gets: Vec<String>,
}

impl Model for Readable {
    /// `None` stands for all strings that are not a prefix of any string that was read.
    type State = Option<String>;
    type Op = KvOp;

    fn initial(&self) -> Option<String> {
        Some(String::new())
    }

    fn step(&self, state: &Option<String>, op: &KvOp) -> impl Iterator<Item = Option<String>> {
        let next: Option<Option<String>> = match (op, state) {
            (KvOp::Put(value), _) => Some(Some(value.clone())),
            (_, Some(value)) => Kv.step(value, op).next().map(Some),
            (KvOp::Append(_), None) => Some(None),
            (KvOp::Get(_), None) => None,
        };
        let seen = |value: &String| is_beginning(&self.gets, value);
        next.map(|value| value.filter(seen)).into_iter()
    }

    fn is_read(&self, op: &KvOp) -> bool {
        Kv.is_read(op)
    }

    fn bytes(&self, state: &Option<String>) -> usize {
        size_of::<Option<String>>() + state.as_ref().map_or(0, String::capacity)
    }
}
