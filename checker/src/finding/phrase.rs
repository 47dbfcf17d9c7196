//! The verb and object of a sentence about an operation, which explanations and reports share.

use serde_json::Value;

use super::action::Action;
use crate::history::Operation;

/// How a sentence quotes what the history holds. An explanation shortens it, and the steps of a proof show all of it.
pub trait Quoting {
    /// A value, with `nothing` for null.
    fn value(&self, value: &Value) -> String;

    /// The name of a function or an account.
    fn name(&self, name: &str) -> String;

    /// The steps of a transaction.
    fn steps(&self, steps: &Value) -> String {
        self.value(steps)
    }
}

/// The words for a request, such as `write`, `wrote` and `5 to k7`.
#[derive(Debug)]
pub struct Phrase {
    /// The verb's infinitive.
    pub verb: &'static str,
    /// Its past tense.
    pub past: &'static str,
    /// What follows the verb. It may be empty.
    pub object: String,
}

impl Phrase {
    /// Words an update, and any other action as a call of the operation's function. The phrase names `key` if one is given.
    #[must_use]
    pub fn of(
        operation: &Operation<'_>,
        action: &Action<'_>,
        key: Option<&str>,
        quoting: &impl Quoting,
    ) -> Self {
        let on = |preposition: &str| key.map(|key| format!("{preposition}{key}")).unwrap_or_default();
        let item = key.unwrap_or("the item");
        let value = |value| quoting.value(value);
        let (verb, past, object) = match *action {
            Action::Write(Value::Null) => ("delete", "deleted", item.to_owned()),
            Action::Write(new) => ("write", "wrote", value(new) + &on(" to ")),
            Action::Cas { required: Value::Null, new: Value::Null } => {
                ("delete", "deleted", format!("{item} if it was absent"))
            }
            Action::Cas { required: Value::Null, new } => {
                ("write", "wrote", format!("{}{} if the item was absent", value(new), on(" to ")))
            }
            Action::Cas { required, new: Value::Null } => {
                ("delete", "deleted", format!("{item} if it was {}", value(required)))
            }
            Action::Cas { required, new } => {
                ("change", "changed", format!("{} to {}{}", value(required), value(new), on(" in ")))
            }
            Action::Add(element) => ("add", "added", value(element) + &on(" to ")),
            Action::Remove(element) => ("remove", "removed", value(element) + &on(" from ")),
            Action::Append(element) => ("append", "appended", value(element) + &on(" to ")),
            Action::Enqueue(element) => ("enqueue", "enqueued", value(element) + &on(" in ")),
            Action::Acquire(_) => ("acquire", "acquired", format!("the lock{}", on(" "))),
            Action::Release(_) => ("release", "released", format!("the lock{}", on(" "))),
            Action::Transfer { amount, from, to } => {
                let [amount, from, to] = [amount, from, to].map(|field| bare(field, quoting));
                (
                    "transfer",
                    "transferred",
                    format!("{amount} from account {from} to account {to}{}", on(" in ")),
                )
            }
            Action::Open { account, balance } => {
                ("open", "opened", format!("account {}{} with {balance}", bare(account, quoting), on(" in ")))
            }
            Action::Transaction(steps) => ("commit", "committed", quoting.steps(steps) + &on(" on ")),
            Action::Custom(call) => return Self::call(operation.f(), call.argument, key, quoting),
            _ => return Self::call(operation.f(), operation.argument(), key, quoting),
        };
        Self { verb, past, object }
    }

    /// Words a call of the function `f`, without saying what it does.
    pub(super) fn call(f: &str, argument: &Value, key: Option<&str>, quoting: &impl Quoting) -> Self {
        let with =
            if argument.is_null() { String::new() } else { format!(" with {}", quoting.value(argument)) };
        let on = key.map(|key| format!(" on {key}")).unwrap_or_default();
        Self { verb: "call", past: "called", object: format!("`{}`{with}{on}", quoting.name(f)) }
    }
}

/// A string without its quotes, and any other value as usual.
fn bare(value: &Value, quoting: &impl Quoting) -> String {
    value.as_str().map_or_else(|| quoting.value(value), |name| quoting.name(name))
}
