//! Everything that growler knows about one kind of anomaly, and the macros that declare it.
//!
//! An *audit* (`growler audit`) runs many tests against a server, and attributes each finding to a defect. A *family* is the
//! anomalies that one file declares.

/// One kind of anomaly. The catalogue, the order of findings, audits, reports and `growler repro` are derived from it.
#[derive(Debug)]
pub struct Descriptor {
    /// Its name in verdicts and on the command line.
    pub name: &'static str,
    /// What happened, in one sentence. The part before the first colon or semicolon is its title.
    pub about: &'static str,
    /// The more general anomaly that this is a case of. It must come earlier in the catalogue.
    pub parent: Option<&'static str>,
    pub severity: Severity,
    /// How an audit finds the defect behind it, and so the guarantee that it breaks.
    pub cause: CauseRule,
    /// Whether a response showed a value after it was replaced. The report then looks for the newer value.
    pub outdated: bool,
    pub script: Script,
    /// What a correct system does instead, for a bug report. With `None`, the report quotes the consistency model.
    pub expected: Option<&'static str>,
}

/// How bad an anomaly is. The mildest sorts first.
///
/// This orders findings, and decides between causes that fit the same responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The data was right, but validation, an error's type or a response's shape differs from DynamoDB's.
    Nonconforming,
    /// A valid request was rejected.
    Rejected,
    /// The system was slow or unavailable, and its responses were right.
    Service,
    /// A response was out of date, and no data is lost.
    Stale,
    /// Responses were wrong or out of order.
    Inconsistent,
    /// Stored data is wrong.
    Corrupt,
    /// Acknowledged data is gone.
    Lost,
}

/// The rule by which an audit infers, from an anomaly, the defect that caused it.
#[derive(Debug, Clone, Copy)]
pub enum CauseRule {
    /// No other defect produces this anomaly.
    Certain(Defect),
    /// A single response is wrong by itself, and its API call identifies the defect.
    Response,
    /// The given defect is the cause, provided that the other API calls involved work correctly.
    Inferred(Defect),
    /// The API calls in the counterexample identify the defect. The given one applies if they are all single-item calls.
    General(Defect),
}

/// The feature or guarantee of a server that is broken. An audit's `Cause` has the same variants, and describes each.
#[derive(Debug, Clone, Copy)]
#[rustfmt::skip]
pub enum Defect {
    Requests,
    LostWrites, Conditions, Atomicity, Cancellation, TransactionConditions, Tokens, Counters, BatchWrites, Expiry,
    TornItems, Isolation, Locks, Reads, Pagination, Convergence, BatchReads, Indexes, Streams, Replication,
    StrongReplication, Restores, StaleImages, ReturnValues,
    // These contradict no guarantee.
    Availability, Responses, Other,
}

/// How a script from `growler repro` provokes an anomaly (by replaying the finding's requests, possibly with extra ones), or
/// why the anomaly has no script.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Script {
    /// It repeats the finding's requests.
    Replay,
    /// As `Replay`, and some rounds delete the item at the cursor between two pages.
    DeleteCursor,
    /// As `Replay`, and each transaction is sent twice with its token.
    RepeatToken,
    /// As `Replay`, after a different transaction with the same token.
    ReuseToken,
    /// There is no script, because the API's documentation permits the anomaly, or the API cannot show it.
    Permitted,
    /// There is no script, for this reason.
    Unsupported(&'static str),
}

/// The descriptors of one file. They come in groups so that a macro can contribute several.
pub(super) type Family = &'static [&'static [Descriptor]];

pub(super) fn members(families: &'static [Family]) -> impl Iterator<Item = &'static Descriptor> {
    families.iter().copied().flatten().copied().flatten()
}

/// Declares a family: a constant and a [`Descriptor`] for each anomaly. Enum variants need no prefix.
///
/// `..ARRAY;` inserts descriptors whose constants are declared elsewhere.
macro_rules! anomalies {
    ($(
        $constant:ident = $name:literal, about: $about:literal, $($field:ident: $value:expr),+;
        $(..$more:expr;)*
    )+) => {
        $(#[doc = concat!("`", $name, "`: ", $about, ".")] pub const $constant: &str = $name;)+

        pub(super) const FAMILY: $crate::anomaly::descriptor::Family = {
            use $crate::anomaly::descriptor::{CauseRule::*, Defect::*, Descriptor, Script::*, Severity::*};
            &[$(&[Descriptor { name: $constant, about: $about, $($field: $value),+ }], $(&$more,)*)+]
        };
    };
}

/// Declares the modules of these families, exports their constants, and lists them in the order of the catalogue.
macro_rules! families {
    ($($family:ident),+ $(,)?) => {
        $(mod $family; pub use $family::*;)+
        pub(super) const FAMILIES: &[$crate::anomaly::descriptor::Family] = &[$($family::FAMILY),+];
    };
}

pub(super) use {anomalies, families};
