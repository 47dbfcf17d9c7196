//! Checks histories that have only completions. They give each process's order, but no real-time order.
//!
//! A consistency model that needs real time is replaced by a weaker one that does not. A violation of the weaker one
//! also violates the original, but a pass proves nothing about it.

use growler_checker::transactions::{LEVELS, Level, Within, find};
use growler_checker::verdict::{Report, Validity};
use serde_json::Value;

pub(super) const NOTE: &str =
    "the history has no invocations: each process's order was used, and no real-time order";

/// The strongest consistency model that `promise` implies and that needs no real time. A name that is not an isolation level
/// is returned unchanged.
pub(super) fn without_real_time(promise: &str) -> &str {
    let Some(level) = find(promise) else { return promise };
    let within = match level.within {
        Within::RealTime => Within::Sessions,
        Within::Items => Within::Nothing,
        Within::Sessions | Within::Nothing => return promise,
    };
    let is_it = |other: &&Level| (other.forbids, other.within) == (level.forbids, within);
    LEVELS.iter().find(is_it).map_or("read-uncommitted", |level| level.name)
}

/// Converts the result of checking [`without_real_time`] into the result for `promise`: a pass becomes unknown if the model was
/// weakened. In the statistics, models that need real time and are not refuted without it become `undecided`.
pub(super) fn restate(result: &mut Report, promise: &str) {
    let checked = without_real_time(promise);
    if checked != promise {
        result.valid = result.valid.max(Validity::Unknown);
        result.unknown.push(format!(
            "`{promise}` needs real time, which a history without invocations lacks, so only `{checked}` \
             was checked; record invocations, or pass --promise {checked}"
        ));
    }
    // Rebuild the lists of allowed and refuted models, which the check computed as if the order of lines were real time.
    let Some(allowed) = result.stats.remove("allowed") else { return };
    let refuted = result.stats.remove("refuted").unwrap_or_default();
    let has =
        |names: &Value, name: &str| names.as_array().is_some_and(|all| all.iter().any(|one| one == name));
    let mut lists = [("refuted", Vec::new()), ("allowed", Vec::new()), ("undecided", Vec::new())];
    for &Level { name, .. } in LEVELS {
        let list = match without_real_time(name) {
            weaker if has(&refuted, weaker) => 0,
            weaker if weaker == name && has(&allowed, name) => 1,
            _ => 2,
        };
        lists[list].1.push(name);
    }
    result.stats.extend(lists.map(|(list, names)| (list.to_owned(), names.into())));
}
