//! The facts of observed values that no write explains. Those of counters are in [`super::object`].
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. These
//! come from the check `provenance`.

use serde_json::Value;

use super::object::quoting;
use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{capitalised, named, quoted, shown};

facts! {
    enum ProvenanceFacts {
        /// No operation had written the value.
        NoWrite { observation: Observation },
        /// Only a failed operation had written the value.
        FailedWrite { observation: Observation, write: Op },
        /// The value's first write was invoked after the response.
        LaterWrite { observation: Observation, write: Op },
        /// No put followed by appends gives the string.
        NoWritesOfString { read: Op },
        /// The value has a type that the model's state cannot have. `expected` describes the possible values.
        WrongType { read: Op, observed: Value, expected: String },
        /// No write of the value has the version.
        ForeignVersion { observed: Versioned },
        /// One version has two values, or one write two versions.
        ConflictingVersions { earlier: Versioned, observed: Versioned },
    }

    /// A value, `observed`, in the response of `read`. `register` is set if a transaction read it from that register.
    struct Observation { read: Op, role: Role, register: Option<Value>, observed: Value }

    /// Which part of a response holds a value.
    choice Role { Value, Element, Substring, OldImage, Condition, Token }

    /// A value that a read returned, with its version or timestamp.
    struct Versioned { read: Op, value: Value, version: Value }
}

impl Observation {
    fn clause(&self, text: &Narrator<'_, '_>) -> String {
        let value = shown(Some(&self.observed));
        match (self.role, &self.register) {
            (Role::Token, _) => text.did(self.read, &format!("released the lock with token {value}")),
            (_, Some(register)) => text.did(self.read, &format!("read {value} from register {register}")),
            _ => quoting::clause(text, self.read, std::slice::from_ref(&self.observed)),
        }
    }

    /// The words that complete "no operation had …", such as `written 5` or `enqueued 5`.
    fn produced(&self, text: &Narrator<'_, '_>) -> String {
        let is_queue = text.find(self.read).is_some_and(|read| matches!(read.f(), "dequeue" | "drain"));
        let is_set = text.find(self.read).is_some_and(|write| matches!(write.f(), "add" | "remove"));
        let verb = match self.role {
            Role::Element if is_queue => "enqueued",
            Role::Element => "added",
            Role::OldImage if is_set => "added",
            Role::Token => "acquired token",
            Role::Value | Role::Substring | Role::OldImage | Role::Condition => "written",
        };
        let register = self.register.as_ref().map(|register| format!(" to register {register}"));
        format!("{verb} {}{}", quoted(&self.observed), register.unwrap_or_default())
    }
}

impl Versioned {
    fn clause(&self, text: &Narrator<'_, '_>) -> String {
        format!("{} with version {}", quoting::clause(text, self.read, &[]), self.version)
    }
}

impl ProvenanceFacts {
    /// Makes the facts cite `other`, another read of the same value. Rules about types and versions stay unchanged.
    pub(crate) fn replace_read(&mut self, other: Op) {
        if let Self::NoWrite { observation: Observation { read, .. } }
        | Self::FailedWrite { observation: Observation { read, .. }, .. }
        | Self::LaterWrite { observation: Observation { read, .. }, .. }
        | Self::NoWritesOfString { read } = self
        {
            *read = other;
        }
    }

    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        capitalised(&match self {
            Self::NoWrite { observation } => {
                format!("{}, but no operation had {}.", observation.clause(text), observation.produced(text))
            }
            Self::FailedWrite { observation, write } => format!(
                "{}, yet {}. A failed operation must have no effect, and no other operation had {}.",
                text.clause(*write),
                observation.clause(text),
                observation.produced(text)
            ),
            Self::LaterWrite { observation, write } => format!(
                "{}, before any operation had {}. Only afterwards, {}.",
                observation.clause(text),
                observation.produced(text),
                text.clause(*write)
            ),
            Self::NoWritesOfString { read } => format!(
                "{}, but that string cannot be built from the puts and appends invoked by then.",
                quoting::clause(text, *read, &[])
            ),
            Self::WrongType { read, observed, expected } => {
                let f = text.find(*read).map_or("read", |operation| operation.f());
                let response = text.did(*read, &format!("got {} from `{f}`", quoted(observed)));
                let key =
                    anomaly.key.as_ref().map_or_else(String::new, |key| format!("on {}, ", named(Some(key))));
                format!("{key}{response}, but the result must be {expected}.")
            }
            Self::ForeignVersion { observed } if observed.value.is_null() => {
                format!("{}, but that version belongs to a write, not to a delete.", observed.clause(text))
            }
            Self::ForeignVersion { observed } => {
                format!("{}, but no write of that value has that version.", observed.clause(text))
            }
            Self::ConflictingVersions { earlier, observed } => format!(
                "{}, but {}. Each version has one value, and each write has one version.",
                earlier.clause(text),
                observed.clause(text)
            ),
        })
    }
}
