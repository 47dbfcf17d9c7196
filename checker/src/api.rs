//! A reference model of DynamoDB's data plane (`docs/guides/generated-requests.md`).
//!
//! A history records each [`Request`] in structured form, so the model needs no parser; [`wire`] gives the JSON that is
//! sent. A [`Database`] follows one client's requests, and compares each response with what [`validation`] and
//! [`evaluation`] predict. For example, after `Put {l: [a, b, c]}` and `REMOVE l[0], l[1]` it expects `{l: [c]}`. A read of
//! `{l: [b]}` is a [`Mismatch`], which cites the update.
//!
//! The model asserts only what AWS documents or public test suites recorded. Elsewhere it accepts any response, and learns
//! the result from the next Scan. It shares no code with the store, and imports nothing from this crate.
//!
//! `checker/RULES.md` lists the rules with their sources, and the format of histories.

mod cases;
mod database;
mod evaluation;
mod excerpts;
mod expression;
mod feature;
mod limits;
mod mismatch;
mod number;
mod read;
mod request;
mod response;
mod role;
mod search;
mod stream;
mod style;
mod support;
mod table;
mod validation;
mod value;
mod wire;
mod write;

pub(crate) use cases::group_by_features;
pub use cases::{
    CaseRecord, Ending, Exchange, Failure, FailureRecord, FailureSignature, Group, Irregularity, Ledger,
    OriginalStep, RULES_REVISION, RuleChange, Source, Standing, StepResult, group_cases, is_newer_case,
    step_list,
};
pub use database::{Database, Verdict};
pub use excerpts::Excerpts;
pub use expression::{Action, Comparator, Condition, Operand, Path, Segment};
pub use feature::{Feature, Features};
pub use mismatch::{Aspect, Difference, Kind, Mismatch};
pub use request::{
    Attribute, Call, Change, Deadline, Flaw, Get, Index, IteratorType, KeySchema, Mistake, Poll, Projection,
    Recorded, Request, ReturnValues, Schema, Search, Select, StreamProbe, StreamQuestion, Style, Syntax,
    Trial, ViewType, Write,
};
pub use response::{Outcome, Response};
pub use role::{Attempt, GENERATED, Manifest, Purpose, RANDOM, Role};
pub use search::CONFIRMATIONS;
pub use stream::{ExpectedRecord, Record};
pub use support::Support;
pub use table::Table;
pub use validation::Invalid;
pub use value::{AttributeValue, Binary, Item, Text, Type};
pub use wire::result_summary;
pub use write::{Transition, transition};
