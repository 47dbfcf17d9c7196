//! Numbers the processes that a JSON history names with strings, as the EDN reader does.

use std::collections::HashMap;

use growler_checker::history::Process;

use crate::history::ReadHistory;

/// Numbers the processes that a JSON history names with strings, as the collector does for EDN. The parser has left a hash
/// of each name, and they get the numbers after the highest one in use.
pub(super) fn number(mut history: ReadHistory) -> ReadHistory {
    if !history.events.iter().any(|event| event.process.is_named()) {
        return history;
    }
    let after = |process| match process {
        Process::Client(number) if !process.is_named() => number.checked_add(1),
        _ => None,
    };
    let first = history.events.iter().filter_map(|event| after(event.process)).max().unwrap_or(0);
    let mut numbers = HashMap::new();
    for event in history.events.iter_mut().filter(|event| event.process.is_named()) {
        let next = first.wrapping_add(numbers.len() as u64);
        event.process = Process::Client(*numbers.entry(event.process).or_insert(next));
    }
    history
        .warnings
        .push(format!("processes with names were numbered from {first}, in the order of their first events"));
    history
}
