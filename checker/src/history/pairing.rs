//! Pairing: from the events of a history to its operations.
//!
//! An *operation* is an invocation with its completion. It is *open* until the completion arrives.
//!
//! Pairing never guesses. It rejects a history in which a process has two open operations, continues after an `info`, or
//! completes something other than it invoked.

use std::collections::HashMap;

use rustc_hash::FxHashMap;

use super::payload::{TRANSACTION, contradicts, is_request};
use super::{Event, EventType, Key, Operation, Outcome, Process};

/// Why a sequence of events is not a history. Every message names the event by its `index`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PairError {
    /// A process invoked while its last operation was open.
    #[error(
        "event {index}: process {process} invokes again while the operation it invoked at event {open} is \
         still open; complete that one first, or use one process per concurrent operation"
    )]
    StillOpen {
        /// The second invocation.
        index: u64,
        /// The process.
        process: u64,
        /// The invocation that is still open.
        open: u64,
    },
    /// A completion without an invocation.
    #[error(
        "event {index}: process {process} completes `{f}`, but has no operation open; every completion \
         needs an earlier `invoke` by the same process"
    )]
    NotOpen {
        /// The completion.
        index: u64,
        /// The process.
        process: u64,
        /// The function that it names.
        f: String,
    },
    /// A process was used again after an `info`.
    #[error(
        "event {index}: process {process} is reused after its `info` at event {retired}; an indeterminate \
         operation may still take effect, so continue with a new process number"
    )]
    Retired {
        /// The event that must not be there.
        index: u64,
        /// The process.
        process: u64,
        /// The `info` that retired the process.
        retired: u64,
    },
    /// A completion does not match the open operation.
    #[error(
        "event {index}: process {process} completes {completed}, but the operation it has open since event \
         {open} is {invoked}"
    )]
    Mismatch {
        /// The completion.
        index: u64,
        /// The process.
        process: u64,
        /// The invocation that is open.
        open: u64,
        /// What the completion names.
        completed: String,
        /// What was invoked.
        invoked: String,
    },
    /// An `ok` has a different value than its invocation.
    #[error(
        "event {index}: the `{f}` that process {process} invoked at event {open} with {invoked} is ok \
         with {completed}: the value that was sent is ambiguous; give both events the same value, or omit \
         one"
    )]
    Contradiction {
        /// The completion.
        index: u64,
        /// The process.
        process: u64,
        /// The invocation.
        open: u64,
        /// The function.
        f: String,
        /// What it was invoked with.
        invoked: String,
        /// The completion's value.
        completed: String,
    },
    /// An indeterminate operation has no argument, in a history that records arguments in completions.
    #[error(
        "event {index}: the value with which process {process} invoked `{f}` is unknown: this history \
         records the values of `{f}` in completions (as in event {said}), and this operation has no ok; \
         put values into invocations"
    )]
    Unsaid {
        /// The invocation.
        index: u64,
        /// The process.
        process: u64,
        /// The function.
        f: String,
        /// An `ok` that has the argument that its invocation lacks.
        said: u64,
    },
}

/// The state of a process.
enum Slot {
    /// It has an open operation, at this position in the list of operations.
    Open(usize),
    /// Its last operation ended with `ok` or `fail`.
    Idle,
    /// Its last operation ended with `info`, at the event with this index.
    Retired(u64),
}

/// The state of every process: a vector for small process numbers, a map for the rest.
struct Slots {
    near: Vec<Slot>,
    far: FxHashMap<u64, Slot>,
    /// Process numbers below this go in `near`.
    most: usize,
}

impl Slots {
    fn of(&mut self, process: u64) -> &mut Slot {
        match usize::try_from(process) {
            Ok(index) if index < self.most => {
                if index >= self.near.len() {
                    self.near.resize_with(index + 1, || Slot::Idle);
                }
                &mut self.near[index]
            }
            _ => self.far.entry(process).or_insert(Slot::Idle),
        }
    }
}

/// Pairs invocations with completions, in the order of the invocations. The nemesis' events are skipped. An
/// invocation without a completion becomes an open operation. If the events' indexes do not increase, each operation's
/// `index` is the position of its invocation instead.
///
/// # Errors
///
/// A [`PairError`] for the first event that cannot belong to a history.
pub fn pair(events: &[Event]) -> Result<Vec<Operation<'_>>, PairError> {
    // Nearly every history has increasing indexes, so assume that and verify it while pairing.
    if let (Ok(operations), true) = pair_by(events, |_, event| event.index) {
        return Ok(operations);
    }
    if has_usable_indexes(events) {
        pair_by(events, |_, event| event.index).0
    } else {
        pair_by(events, |position, _| position as u64).0
    }
}

/// Whether the events' `index` fields increase, except that a completion may share that of the invocation just before it. If so,
/// operations are identified by these indexes, and otherwise by their positions.
pub(crate) fn has_usable_indexes(events: &[Event]) -> bool {
    events.is_sorted_by(is_numbered_before)
}

/// Whether the indexes of two adjacent events are in order. A completion may share that of its invocation, as it does after
/// [`with_invocations`](super::with_invocations).
fn is_numbered_before(one: &Event, next: &Event) -> bool {
    let is_pair = || one.kind == EventType::Invoke && next.kind != one.kind && one.process == next.process;
    one.index < next.index || one.index == next.index && is_pair()
}

/// Pairs events into operations. `index` gives an event's number from its position and the event itself. The flag says whether
/// these numbers strictly increased, up to the event at which pairing stopped.
fn pair_by(
    events: &[Event],
    index: impl Fn(usize, &Event) -> u64,
) -> (Result<Vec<Operation<'_>>, PairError>, bool) {
    let mut operations: Vec<Operation<'_>> = Vec::with_capacity(events.len() / 2 + 1);
    let mut processes = Slots { near: Vec::new(), far: HashMap::default(), most: events.len() };
    let (mut last, mut increasing) = (None, true);
    // The index and function of the first `ok` that supplies an argument which its invocation lacked.
    let mut said = None;
    for (position, event) in events.iter().enumerate() {
        let index = index(position, event);
        increasing &= last < Some(index);
        last = Some(index);
        let Process::Client(process) = event.process else { continue };
        let slot = processes.of(process);
        match step(&mut operations, slot, event, position, index, process) {
            Ok(late) => said = said.or_else(|| late.then(|| (index, event.f.clone()))),
            Err(error) => return (Err(error), increasing),
        }
    }
    // This function's arguments are recorded in completions, so an indeterminate call without one cannot be checked.
    if let Some((said, f)) = said {
        let unsaid = |op: &&Operation<'_>| {
            op.outcome() == Outcome::Info && op.invocation.f == f && op.lazy_argument().is_null()
        };
        if let Some(op) = operations.iter().find(unsaid) {
            let Process::Client(process) = op.invocation.process else { return (Ok(operations), increasing) };
            return (Err(PairError::Unsaid { index: op.index, process, f: f.to_string(), said }), increasing);
        }
    }
    (Ok(operations), increasing)
}

/// Applies one event of `process`, whose state is `slot`: an invocation is appended to `operations`, and a completion ends the
/// open operation. `position` is the event's position in the history, and `index` the number by which errors name it. Returns
/// true if the event is an `ok` that supplies an argument which its invocation lacked.
fn step<'h>(
    operations: &mut Vec<Operation<'h>>,
    slot: &mut Slot,
    event: &'h Event,
    position: usize,
    index: u64,
    process: u64,
) -> Result<bool, PairError> {
    match (&*slot, event.kind) {
        (&Slot::Retired(retired), _) => Err(PairError::Retired { index, process, retired }),
        (&Slot::Open(open), EventType::Invoke) => {
            Err(PairError::StillOpen { index, process, open: operations[open].index })
        }
        (Slot::Idle, EventType::Invoke) => {
            *slot = Slot::Open(operations.len());
            operations.push(Operation {
                index,
                call: position,
                ret: None,
                invocation: event,
                completion: None,
            });
            Ok(false)
        }
        (Slot::Idle, _) => Err(PairError::NotOpen { index, process, f: event.f.to_string() }),
        (&Slot::Open(open), kind) => {
            let operation = &mut operations[open];
            same_call(operation, event, index, process)?;
            same_value(operation, event, index, process)?;
            operation.ret = Some(position);
            operation.completion = Some(event);
            *slot = if kind == EventType::Info { Slot::Retired(index) } else { Slot::Idle };
            Ok(operation.argument_came_late())
        }
    }
}

/// Rejects a completion whose function or key differs from the open operation's. The completion may omit the key.
fn same_call(open: &Operation<'_>, event: &Event, index: u64, process: u64) -> Result<(), PairError> {
    let same_key = event.key.is_none() || event.key.as_ref() == open.key();
    if event.f == open.invocation.f && same_key {
        return Ok(());
    }
    let describe = |f: &str, key: Option<&Key>| match key {
        Some(key) => format!("`{f}` of key {key}"),
        None => format!("`{f}`"),
    };
    Err(PairError::Mismatch {
        index,
        process,
        open: open.index,
        completed: describe(&event.f, event.key.as_ref()),
        invoked: describe(open.f(), open.key()),
    })
}

/// Rejects an `ok` whose value contradicts that of its invocation. A null value on either side, and the response to a DynamoDB
/// request, always pass.
fn same_value(open: &Operation<'_>, event: &Event, index: u64, process: u64) -> Result<(), PairError> {
    if event.kind != EventType::Ok {
        return Ok(());
    }
    let invoked = &open.invocation.value;
    let contradicts = match (invoked.steps(), event.value.steps()) {
        (Some(invoked), Some(completed)) if event.f == TRANSACTION => invoked.contradict(completed),
        // A response does not repeat its request. Passing these values on would unpack them.
        _ if invoked.is_null() || event.value.is_null() || is_request(&event.f) => false,
        _ => contradicts(&event.f, invoked, &event.value),
    };
    if !contradicts {
        return Ok(());
    }
    Err(PairError::Contradiction {
        index,
        process,
        open: open.index,
        f: event.f.to_string(),
        invoked: invoked.to_string(),
        completed: event.value.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::HistoryBuilder;

    #[test]
    fn pairs_overlapping_operations_and_leaves_open_ones_indeterminate() {
        let events = HistoryBuilder::new().invoke(0, "write", 1).invoke(1, "read", ()).ok(0, 1).events();
        let operations = pair(&events).unwrap();
        assert_eq!(operations.len(), 2);
        assert_eq!((operations[0].call, operations[0].ret), (0, Some(2)));
        assert_eq!(operations[0].outcome(), Outcome::Ok);
        assert_eq!(operations[1].outcome(), Outcome::Info);
    }

    #[test]
    fn skips_the_nemesis_and_accepts_events_without_index_time_or_client() {
        let lines = [
            r#"{"process":"nemesis","type":"info","f":"partition","value":null}"#,
            r#"{"process":7,"type":"invoke","f":"read","value":null}"#,
            r#"{"process":7,"type":"ok","f":"read","value":3,"surprise":1}"#,
        ];
        let events: Vec<Event> = lines.iter().map(|line| serde_json::from_str(line).unwrap()).collect();
        let operations = pair(&events).unwrap();
        assert_eq!(operations.len(), 1);
        assert_eq!(operations[0].index, 1, "positions stand in for missing indexes");
        assert_eq!(operations[0].session(), Some(7));
    }

    #[test]
    fn refuses_a_second_invocation_of_a_busy_process() {
        let events = HistoryBuilder::new().invoke(0, "read", ()).ok(0, 1).invoke(0, "read", ()).events();
        let mut again = events.clone();
        again.push(Event { index: 3, ..events[2].clone() });
        assert_eq!(pair(&again).unwrap_err(), PairError::StillOpen { index: 3, process: 0, open: 2 });
    }

    #[test]
    fn refuses_a_process_that_comes_back_after_info() {
        let mut events = HistoryBuilder::new().invoke(4, "write", 1).info(4).events();
        events.push(Event { index: 9, kind: EventType::Invoke, ..events[0].clone() });
        assert_eq!(pair(&events).unwrap_err(), PairError::Retired { index: 9, process: 4, retired: 1 });
    }

    #[test]
    fn refuses_a_completion_of_nothing_and_of_something_else() {
        let events = HistoryBuilder::new().invoke(0, "read", ()).ok(0, 1).events();
        assert!(matches!(pair(&events[1..]), Err(PairError::NotOpen { index: 1, process: 0, .. })));
        let mut other = events.clone();
        other[1].f = "write".into();
        let error = pair(&other).unwrap_err().to_string();
        assert!(
            error.contains("event 1") && error.contains("`write`") && error.contains("`read`"),
            "{error}"
        );
        let mut elsewhere = events;
        elsewhere[0].key = Some("a".into());
        elsewhere[1].key = Some("b".into());
        assert!(matches!(pair(&elsewhere), Err(PairError::Mismatch { .. })));
    }

    #[test]
    fn errors_name_positions_where_indexes_do_not_increase_to_the_end() {
        let mut events = HistoryBuilder::new().read(0, 1).invoke(0, "read", ()).events();
        events.push(Event { index: 7, ..events[2].clone() });
        assert!(matches!(pair(&events), Err(PairError::StillOpen { index: 7, open: 2, .. })));
        // The same error, but now a later index decreases.
        events.push(Event { index: 5, ..events[3].clone() });
        assert!(matches!(pair(&events), Err(PairError::StillOpen { index: 3, open: 2, .. })));
    }

    #[test]
    fn refuses_an_ok_that_says_another_value_and_lets_info_and_fail_say_anything() {
        let write = |kind: EventType, value: &str| {
            let events = HistoryBuilder::new().invoke(0, "write", 1).ok(0, 1).events();
            let completed = Event { kind, value: value.into(), ..events[1].clone() };
            pair(&[events[0].clone(), completed]).map(|operations| operations.len())
        };
        assert!(matches!(write(EventType::Ok, "2"), Err(PairError::Contradiction { index: 1, open: 0, .. })));
        assert_eq!(write(EventType::Info, "timed-out"), Ok(1));
        assert_eq!(write(EventType::Fail, "2"), Ok(1));
    }

    #[test]
    fn where_the_invocation_has_no_value_that_of_the_ok_counts() {
        let late = HistoryBuilder::new().invoke(0, "write", ()).ok(0, 5).read(0, 5);
        let events = late.clone().events();
        let operations = pair(&events).unwrap();
        assert_eq!((operations[0].argument(), operations[1].argument()), (&5.into(), &().into()));
        // A delete is acknowledged without a value, so its argument stays null.
        let events = HistoryBuilder::new().write(0, ()).events();
        assert!(pair(&events).unwrap()[0].argument().is_null());
        // In such a history, a write without an ok has an unknown value. It need not be a delete.
        let events = late.invoke(1, "write", ()).events();
        assert!(matches!(pair(&events), Err(PairError::Unsaid { index: 4, process: 1, said: 1, .. })));
    }
}
