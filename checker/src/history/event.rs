//! An invocation or completion, as `docs/reference/interface.md#histories` defines it. `json_line` has its JSON form.
//!
//! `error` is a name, or an array that starts with one. Capitalized names are the server's: a write is `fail` if DynamoDB
//! documents that it was not applied, and `info` otherwise. A read without a response is always `fail`.
//!
//! - `condition-failed`: the condition was false. A write is `fail`.
//! - `unprocessed`: a batch returned it as unprocessed. A write is `fail`.
//! - `cap-reached`, `unsendable`, `connection-refused`, `connect-timeout`, `untrusted-certificate`, `not-connected`,
//!   `connection-closed`: never sent. A write is `fail`.
//! - `used-token`: a different transaction deliberately reused a token, and was correctly rejected. A write is `fail`.
//! - `unsent`: such a transaction was skipped because there was no token to reuse. A write is `fail`.
//! - `connection-lost`, `timeout`, `truncated-answer`, `oversized-answer`, `wrong-checksum`, `garbled-answer`: no
//!   trustworthy response. A write is `info`.
//! - `http-500`, `http-503`, other `http-…`: server failure or unknown error. A write is `info`.
//! - `duplicate-delivery`: a fault duplicated the request. A write is `info`.
//! - `expiry`: the item or lock may expire at any later time. A write is `info`.
//! - `poll-limit`: a stream poll stopped at 4,000 records; the next one continues.
//!
//! `via` says how an operation was sent:
//!
//! - `get`, `query`, `scan`, `batch`, `txn`, `lsi`, `gsi`: the call or index used.
//! - `at-once`, `again`, `later`: when a transaction was resent with its token.
//! - `used-token`: a transaction with another one's token.
//! - `lasting`, `expires-soon`, `renewed`: a `ttl` write with no, a near or an extended expiry.
//! - `checkpoint`: a read that waits for the replicas to converge. Neither it nor an earlier read of its key is final.
//! - `final`: a read that must show the final state of its key.
//!
//! Each fault has two nemesis events, such as `partition` and `heal-partition`, `kill` and `start`, `pause` and `resume`,
//! or `clock` and `reset-clock`. They carry `detail`, `targets` and the plan index `fault`. The first follows the
//! injection, which took `injection_ns`, and lists the fault's `effects`, if any: `moves-clocks` or `destroys-data`.
//! `growler mark` writes `told` and `end-told`, with `text`. If a fault's lease expired, its second event adds
//! `lease_expired_ns`, when growler knew that, and `ended_ns`, when the fault really ended.
//!
//! Under eventual consistency, any model also has the function `replica-read`: the final value and `version` on `node`. A
//! read of a cart merges `siblings` versions.
//!
//! Some histories have further rules: see `model/log.rs`, `dynamodb/global_table/access.rs`, `dynamodb/restore/format.rs`,
//! and `checker/RULES.md` for `api`.
//!
//! The histories of b6563cb may have three more values, all about items that move in a global index: the `error`
//! `not-shown`, and the `via`s `index-if-shown` and `index-if-left`.

use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::payload::is_request;
use super::{CausalContext, Key, LazyValue, Name, Number, Reason, Timestamp, Version};

/// Who an event belongs to: a numbered client process, or the nemesis.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Process {
    /// A logical client process. It has one operation open at a time, and after an `info` completion its
    /// number is never used again.
    Client(u64),
    /// The fault injector: its events are kept and shown, and checkers ignore them.
    Nemesis,
}

/// The top four bits of the number of a process named by a string. The other bits are a hash of the name.
const NAMED: u64 = 0xA;

impl Process {
    /// Whether this is a client that the JSON named with a string, and whose number is still a hash of that name. History readers
    /// later replace the hash with a small number.
    #[must_use]
    pub fn is_named(self) -> bool {
        matches!(self, Self::Client(number) if number >> 60 == NAMED)
    }
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Client(n) => write!(f, "{n}"),
            Self::Nemesis => f.write_str("nemesis"),
        }
    }
}

impl Serialize for Process {
    fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Client(n) => s.serialize_u64(*n),
            Self::Nemesis => s.serialize_str("nemesis"),
        }
    }
}

impl<'de> Deserialize<'de> for Process {
    fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        struct Visitor;
        impl serde::de::Visitor<'_> for Visitor {
            type Value = Process;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a process number or \"nemesis\", or a name")
            }
            fn visit_u64<E: serde::de::Error>(self, n: u64) -> Result<Process, E> {
                Ok(Process::Client(n))
            }
            fn visit_str<E: serde::de::Error>(self, s: &str) -> Result<Process, E> {
                if s == "nemesis" {
                    Ok(Process::Nemesis)
                } else {
                    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(s);
                    Ok(Process::Client(NAMED << 60 | hash >> 4))
                }
            }
        }
        d.deserialize_any(Visitor)
    }
}

/// Whether an event is an invocation or a completion, and the outcome of a completion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum EventType {
    /// The operation begins. The event is recorded before the first byte of the request is sent.
    Invoke,
    /// The operation succeeded, and its result is in `value`.
    Ok,
    /// The operation definitely did not take effect.
    Fail,
    /// The operation is indeterminate: it may have taken effect, or may do so later.
    Info,
}

/// The consistency of a read. Absent means strongly consistent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Consistency {
    /// An eventually consistent read: linearizability checks skip it.
    Eventual,
}

/// One event of a history.
///
/// `observed: None` means that the server reported no previous value; null means that it reported an absent item. A history
/// has millions of events, so repeated text is interned and rare fields are in [`Extra`]. The field order is fixed so that
/// the fields every check reads share few cache lines.
#[repr(C)]
#[derive(Debug, Clone, PartialEq)]
pub struct Event {
    /// Position in the history, from 0. Readers fill it in where a history has none.
    pub index: u64,
    /// The process that issued it.
    pub process: Process,
    /// Invocation or kind of completion; in JSON, `type`.
    pub kind: EventType,
    /// Set for eventually consistent reads.
    pub consistency: Option<Consistency>,
    /// The operation's function, such as `read`, `write` or `cas`.
    pub f: Name,
    /// The key, for per-key workloads.
    pub key: Option<Key>,
    /// The argument; in a completion, the result.
    pub value: LazyValue,
    /// Rare fields; see [`Event::extra`]. None if all are absent.
    pub extra: Option<Box<Extra>>,
    /// The value just before the operation, if the server reported it.
    pub observed: Option<Box<Value>>,
    /// Nanoseconds since the run began, for durations and display only: real time is the order of events.
    pub time: u64,
    /// The client's session, which continues after an `info` completion, unlike `process`. If `None`, the process is the session.
    pub client: Option<Number>,
    /// Why a completion is not `ok`.
    pub error: Option<Reason>,
    /// The access path: `get`, `query`, `scan`, `gsi`, `batch`, `txn`.
    pub via: Option<Name>,
    /// The node that the request was sent to.
    pub node: Option<Name>,
    /// The partition that responded, if the server reported it. Availability is counted per partition.
    pub partition: Option<Name>,
    /// On an invocation of an open-loop load: when it was due, in nanoseconds since the run began. Latency
    /// counts from here.
    pub intended: Option<Number>,
}

/// Rare fields of an event: idempotency tokens and the store's version metadata. The metadata comes first because every
/// check reads it.
#[repr(C)]
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Extra {
    /// The version that the store returned.
    pub version: Option<Version>,
    /// The store's own timestamp.
    pub timestamp: Option<Timestamp>,
    /// The idempotency token.
    pub token: Option<String>,
    /// The number of this attempt among those with the same `token`.
    pub attempt: Option<u64>,
    /// The causal context: on a completion what the store returned, on an invocation what the operation was
    /// sent with.
    pub context: Option<CausalContext>,
    /// On a completion: the causal context that the operation was sent with, where it became known only after
    /// the invocation, since the operation began with a read of its own.
    pub sent: Option<CausalContext>,
    /// The number of concurrent versions, if the store reported several.
    pub siblings: Option<u64>,
    /// The store's region.
    pub region: Option<Name>,
    /// On an invocation: the operation was not sent in this run, but repeats an earlier write.
    pub carried: Option<Box<CarriedWrite>>,
}

/// When a write that an earlier window of a watch made was acknowledged. The times of the events that repeat it say nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CarriedWrite {
    /// The number of that window.
    pub window: u64,
    /// The date and time, for display: `2026-11-21 03:04:05.678 UTC`.
    pub acknowledged: String,
    /// The time from then until the events that repeat it, in nanoseconds.
    pub age_ns: u64,
}

impl Extra {
    /// No field set, as in most events.
    pub const NOTHING: Self = Self {
        token: None,
        attempt: None,
        version: None,
        context: None,
        sent: None,
        timestamp: None,
        siblings: None,
        region: None,
        carried: None,
    };
}

static NOTHING: Extra = Extra::NOTHING;

impl Event {
    /// An event with the given process, type, function and value, and nothing else.
    #[must_use]
    pub fn new(process: Process, kind: EventType, f: impl Into<Name>, value: Value) -> Self {
        Self {
            index: 0,
            time: 0,
            process,
            client: None,
            kind,
            f: f.into(),
            key: None,
            value: value.into(),
            observed: None,
            error: None,
            consistency: None,
            via: None,
            node: None,
            partition: None,
            intended: None,
            extra: None,
        }
    }

    /// The same event in less memory: a request or response of the model `api` is kept as JSON text, not as a parsed
    /// value.
    pub(crate) fn compacted(self) -> Self {
        let text = is_request(&self.f).then(|| serde_json::value::to_raw_value(&self.value).ok()).flatten();
        Self {
            value: text.filter(|text| text.get().starts_with('{')).map_or(self.value, LazyValue::text),
            ..self
        }
    }

    /// The rare fields.
    #[must_use]
    pub fn extra(&self) -> &Extra {
        self.extra.as_deref().unwrap_or(&NOTHING)
    }

    /// The rare fields, allocated if necessary.
    pub fn extra_mut(&mut self) -> &mut Extra {
        self.extra.get_or_insert_default()
    }

    /// The error's name: the string itself, or the first element of a list.
    #[must_use]
    pub fn error_name(&self) -> Option<&str> {
        match self.error.as_deref()? {
            Value::String(name) => Some(name),
            Value::Array(words) => words.first().and_then(Value::as_str),
            _ => None,
        }
    }

    /// The session of this event: its `client`, else its process number. None for the nemesis.
    #[must_use]
    pub fn session(&self) -> Option<u64> {
        match (self.client, self.process) {
            (Some(client), _) => Some(client.get()),
            (None, Process::Client(p)) => Some(p),
            (None, Process::Nemesis) => None,
        }
    }
}
