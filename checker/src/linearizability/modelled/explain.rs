//! Puts a counterexample into words.

use serde_json::Value;

use super::super::classify::NOT_SHOWN_NECESSARY;
use super::super::minimise::Core;
use super::{Entry, Fault, Object, Weak};
use crate::anomaly::NONLINEARIZABLE;
use crate::history::{self, Operation};
use crate::verdict::Anomaly;
use crate::wording::{capitalised, clipped, listed, when, who};

/// An explanation describes no more operations than this: the last ones.
const MOST_DESCRIBED: usize = 20;

impl<O> Object<'_, O> {
    /// The finding that a certificate proves. What is wrong may be known.
    pub(super) fn anomaly(&self, certificate: &Core, fault: Option<Fault>) -> Anomaly {
        let entries = || certificate.members.iter().map(|&at| &self.entries[at]);
        let members = || entries().map(|entry| &self.ops[entry.op]);
        let timed = self.ops.iter().any(|operation| operation.invocation.time > 0);
        let told =
            |entry: &Entry<O>| told(&self.ops[entry.op], matches!(entry.said.weak, Weak::Nothing), timed);
        let omitted = certificate.members.len().saturating_sub(MOST_DESCRIBED);
        let earlier = (omitted > 0).then(|| format!("{omitted} earlier operations"));
        let told: Vec<String> = earlier.into_iter().chain(entries().skip(omitted).map(told)).collect();
        let all = listed(&told);
        let mut explanation = match fault {
            Some(fault) => format!("{}: {all}.", fault.why),
            None if told.len() == 1 => {
                format!("{}, which no order of the operations explains.", capitalised(&all))
            }
            None => format!("These operations cannot be linearized: {all}."),
        };
        if !certificate.irreducible {
            explanation.push_str(NOT_SHOWN_NECESSARY);
        }
        Anomaly {
            kind: fault.map_or(NONLINEARIZABLE, |fault| fault.kind).to_owned(),
            key: self.key.cloned(),
            ops: members().map(|operation| operation.index).collect(),
            context: Vec::new(),
            explanation,
            cycle: Vec::new(),
            irreducible: certificate.irreducible,
            dropped: Vec::new(),
            dependencies: Vec::new(),
        }
    }
}

/// What an operation did, who did it and when. Of one that only looked, what it saw is told even if that is
/// nothing.
pub(super) fn told(operation: &Operation<'_>, looked: bool, timed: bool) -> String {
    let argument = match operation.argument() {
        Value::Null => String::new(),
        argument => format!(" of {argument}"),
    };
    let answer = match (operation.outcome(), operation.result()) {
        (history::Outcome::Info, _) => " was indeterminate".to_owned(),
        (history::Outcome::Fail, _) => " was rejected by its condition".to_owned(),
        (_, Some(result)) if looked || result != operation.argument() => {
            format!(" returned {}", clipped(&result.to_string()))
        }
        (_, _) => " succeeded".to_owned(),
    };
    let found = match operation.observed() {
        Some(observed) => format!(", having found {observed},"),
        None => String::new(),
    };
    let (who, f) = (who(operation), operation.f());
    format!("{who}'s `{f}`{argument}{answer}{found} {}", when(operation, timed))
}
