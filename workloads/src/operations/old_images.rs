//! Interprets old images from a server that may not return any.
//!
//! DynamoDB returns none if there was no item. So an absent image means "no item" only after that call has returned one.

use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::Value;

use crate::dynamodb::Item;
use crate::dynamodb::request::WriteOutput;

/// Whether each [`WriteCall`] has returned an old image.
#[derive(Debug, Default)]
pub(crate) struct Replaced([AtomicBool; 3]);

/// The API call of a single-item write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteCall {
    Put,
    Update,
    Delete,
}

impl Replaced {
    /// Whether a PutItem is known to return what it replaced.
    pub(crate) fn is_returned_by_put(&self) -> bool {
        self.0[WriteCall::Put as usize].load(Ordering::Relaxed)
    }

    /// What the history records of a response; `shown` is what an item holds.
    pub(crate) fn observed(
        &self,
        sent: WriteCall,
        written: &WriteOutput,
        shown: impl Fn(&Item) -> Value,
    ) -> Option<Value> {
        let returns = &self.0[sent as usize];
        match &written.attributes {
            Some(item) => {
                returns.store(true, Ordering::Relaxed);
                Some(shown(item))
            }
            None => returns.load(Ordering::Relaxed).then_some(Value::Null),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_means_nothing_before_something_was_returned() {
        let (replaced, silence) = (Replaced::default(), WriteOutput::default());
        let observed = |sent, written: &WriteOutput| replaced.observed(sent, written, |_| Value::from(1));
        assert_eq!(observed(WriteCall::Put, &silence), None);
        assert_eq!(
            observed(WriteCall::Put, &WriteOutput { attributes: Some(Item::default()) }),
            Some(1.into())
        );
        assert_eq!(observed(WriteCall::Put, &silence), Some(Value::Null));
        assert_eq!(observed(WriteCall::Delete, &silence), None);
    }
}
