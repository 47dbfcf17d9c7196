//! What a finding means and what forbids it, in the words of `growler list anomalies` and `growler list promises`.
//!
//! Most checks test the run's consistency model. The others test a rule of every model, an option or AWS's
//! documentation, and their sentence names that source.

use growler_checker::{anomaly, promise};

use crate::files::contents::Contents;
use crate::verdict::figures::{CHECK, GOODPUT};

/// The anomaly's definition in the catalogue. Empty for a name that this version does not know.
pub(super) fn of(kind: &str) -> &'static str {
    anomaly::find(kind).map_or("", |kind| kind.about)
}

/// The rule that forbids the findings of this check.
pub(super) fn forbidden(check: &str, promise: &str) -> String {
    if let Some((_, why)) = OUTSIDE_THE_MODEL.iter().chain(DOCUMENTED).find(|(name, _)| *name == check) {
        return (*why).to_owned();
    }
    if matches!(check, "provenance" | "result-types") {
        return "Every consistency model forbids it: a returned value must have been written before the \
             response, and carry its own version."
            .to_owned();
    }
    match promise::find(promise) {
        Some(promise) => format!("“{}” forbids it: {}.", promise.name, promise.about),
        None => String::new(),
    }
}

/// Whether a check tests the consistency model, rather than an option or a requirement on every system.
pub(super) fn is_of_the_promise(check: &str) -> bool {
    OUTSIDE_THE_MODEL.iter().all(|(name, _)| *name != check)
}

/// Whether the run had the check `api`: each client had its own tables, so it tested responses and not concurrency.
pub(super) fn is_sequential(contents: &Contents<'_>) -> bool {
    contents.results.iter().any(|results| results.checks.contains_key("api"))
}

/// The checks that test no consistency model, and the source of their rules.
const OUTSIDE_THE_MODEL: &[(&str, &str)] = &[
    ("placement", "After healing, every partition must be fully replicated on members, in different zones."),
    (
        "recovery",
        "Under every consistency model, the system must serve requests again within --recovery after all \
         faults are healed.",
    ),
    (
        "crashes",
        "Under every consistency model, a node must not crash and must be able to restart from its own data.",
    ),
    (GOODPUT, "Under every consistency model, goodput must return within --recovery after a surge."),
    (CHECK, "--slo forbids it: the consistency model itself says nothing about performance."),
    ("staleness", "--max-staleness forbids it: the consistency model itself sets no bound."),
    ("availability", "--min-availability forbids it: the consistency model itself sets no minimum."),
];

/// The checks of rules that AWS documents.
const DOCUMENTED: &[(&str, &str)] = &[
    ("api", "DynamoDB's documentation forbids it: with one client, it determines each response."),
    ("responses", "DynamoDB's API Reference forbids it: it documents what each field of a response holds."),
    (
        "pagination",
        "DynamoDB's API Reference forbids it: pages hold each matching item once, in order, within Limit.",
    ),
    (
        "indexes",
        "DynamoDB's Developer Guide forbids it: a strong read of a local index is current, and a global index converges.",
    ),
    (
        "stream",
        "DynamoDB's Developer Guide forbids it: each change appears in the stream exactly once, in order per item.",
    ),
    (
        "restore",
        "The restore's guarantees forbid it: items are as they were at the requested time, within --restore-tolerance, \
         indexes match them, and transactions are whole if the store declares so.",
    ),
    (
        "ttl",
        "DynamoDB's Developer Guide forbids it: an item expires by the time that was last written to it.",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_check_of_every_promise_says_what_forbids_its_findings() {
        for model in growler_checker::model::catalogue() {
            for promise in promise::catalogue() {
                let checks = promise::checks_for(model.name, promise.name).unwrap_or_default();
                for check in checks.iter().map(|check| check.name()).chain(["recovery", "crashes"]) {
                    let why = forbidden(check, promise.name);
                    assert!(why.ends_with('.') && why.contains(": ") | why.contains(", "), "{check}: {why}");
                }
            }
        }
        assert!(
            forbidden("linearizable", "linearizable")
                .starts_with("“linearizable” forbids it: each operation")
        );
        assert_eq!(forbidden("linearizable", "unheard of"), "");
    }
}
