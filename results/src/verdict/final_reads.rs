//! The coverage of a run's final reads, as `test.json` stores it. The checker's `FinalCoverage` decides whether it suffices.
//!
//! If too many final reads failed on a system that growler itself healed, the system counts as not recovered.

use growler_checker::accounting::final_coverage::FinalCoverage;
use growler_checker::history::Operation;
use serde::{Deserialize, Serialize};

/// The coverage of the final reads, over the keys that were written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Ending {
    /// The number of keys with a successful or indeterminate write.
    pub keys: u64,
    /// The number of those keys whose final reads all failed.
    pub unanswered: u64,
    /// The number of those keys for which no final read was attempted.
    pub unasked: u64,
    /// The first key that is counted in `unanswered` or `unasked`. Null if there is none.
    pub first: Option<String>,
    /// Whether growler runs and heals the system, and gave it time to respond. Many failed final reads then mean that the system
    /// did not recover.
    pub ours: bool,
}

impl Ending {
    /// Counts the written keys in `operations`, and those that lack a successful final read. The final reads began at `from_ns`.
    /// `ours` says that growler runs and heals the system.
    #[must_use]
    pub fn of(operations: &[Operation<'_>], from_ns: u64, ours: bool) -> Self {
        Self::stored(FinalCoverage::of_run(operations, from_ns, None), ours)
    }

    pub(super) fn stored(coverage: FinalCoverage, ours: bool) -> Self {
        let FinalCoverage { keys, failed, not_attempted, example, .. } = coverage;
        Self { keys, unanswered: failed, unasked: not_attempted, first: example, ours }
    }

    pub(crate) fn coverage(&self) -> FinalCoverage {
        FinalCoverage {
            has_skipped_node: false,
            keys: self.keys,
            failed: self.unanswered,
            not_attempted: self.unasked,
            example: self.first.clone(),
            is_required: true,
        }
    }

    /// Whether the system counts as not recovered: growler healed it, and still too many final reads failed.
    pub(crate) fn is_not_recovered(&self) -> bool {
        self.ours && self.coverage().has_many_failures()
    }

    /// A sentence that says how many written keys lack a successful final read, and why. `None` if all have one.
    pub(super) fn sentence(&self) -> Option<String> {
        self.first.is_some().then(|| self.coverage().to_string())
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::dynamodb::global_table::FINAL_READ;
    use growler_checker::history::{Event, EventType, Process, REPLICA_READ, pair};
    use serde_json::Value;

    use super::*;

    /// An operation of this key, invoked at this time, with this outcome.
    fn operation(key: &str, f: &str, time: u64, outcome: EventType) -> [Event; 2] {
        let event = |kind, time| Event {
            time,
            key: Some(key.into()),
            ..Event::new(Process::Client(time * 2), kind, f, Value::Null)
        };
        let invoke = event(EventType::Invoke, time);
        [invoke.clone(), Event { kind: outcome, time: time + 1, ..invoke }]
    }

    #[test]
    fn a_key_is_judged_to_the_end_when_a_read_that_began_then_was_answered() {
        use EventType::{Fail, Info, Ok};
        let history: Vec<Event> = [
            operation("answered", "write", 1, Ok),
            operation("replica", "write", 2, Info),
            operation("refused", "write", 3, Ok),
            operation("unasked", "write", 4, Ok),
            operation("never-written", "write", 5, Fail),
            operation("unasked", "read", 6, Ok),
            operation("answered", "read", 100, Fail),
            operation("answered", FINAL_READ, 110, Ok),
            operation("answered", "read", 120, Info),
            operation("replica", REPLICA_READ, 130, Ok),
            operation("refused", "read", 140, Fail),
            operation("refused", "read", 150, Info),
        ]
        .into_iter()
        .flatten()
        .collect();
        let ending = Ending::of(&pair(&history).unwrap(), 100, true);
        let first = Some("refused".to_owned());
        assert_eq!(ending, Ending { keys: 4, unanswered: 1, unasked: 1, first, ours: true });
        assert!(ending.coverage().prevents_a_pass() && ending.is_not_recovered());
        assert!(!Ending { ours: false, ..ending }.is_not_recovered());
    }

    #[test]
    fn one_key_in_twenty_is_reported_and_no_more() {
        let ending = |keys, unanswered, unasked| Ending {
            keys,
            unanswered,
            unasked,
            first: (unanswered + unasked > 0).then(|| "k7".to_owned()),
            ours: true,
        };
        assert_eq!(ending(40, 0, 0).sentence(), None);
        assert!(
            !ending(40, 1, 1).coverage().prevents_a_pass()
                && ending(40, 1, 2).coverage().prevents_a_pass()
                && ending(0, 0, 0).sentence().is_none()
        );
        assert!(!ending(40, 1, 2).is_not_recovered(), "who was not asked is not to blame");
        assert!(ending(40, 3, 0).is_not_recovered());
        let sentence = ending(40, 1, 0).sentence().unwrap();
        assert_eq!(
            sentence,
            "no final read of 1 of 40 keys that were written succeeded (including k7): the final state of \
             these keys is unchecked"
        );
    }
}
