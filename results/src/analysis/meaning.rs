//! What a finding means and what forbids it, in the words of `growler list anomalies` and `growler list promises`.
//!
//! Most checks test the run's consistency model. The others test a rule of every model, an option or AWS's
//! documentation, and their sentence names that source.

use growler_checker::accounting::checks::RuleSource;
use growler_checker::model::descriptor::ModelKind;
use growler_checker::{anomaly, promise};

use crate::files::contents::Contents;

/// The anomaly's definition in the catalogue. Empty for a name that this version does not know.
pub(crate) fn of(kind: &str) -> &'static str {
    anomaly::find(kind).map_or("", |kind| kind.about)
}

/// The definition of the anomaly `kind`, up to its first colon or semicolon. Empty for an unknown name.
pub(crate) fn title(kind: &str) -> &'static str {
    anomaly::find(kind).map_or("", |kind| kind.title())
}

/// A sentence that states the rule which the findings of `check` violate. `promise` is the name of the run's consistency model.
/// Empty if the rule is that model, and this version does not know it.
pub(crate) fn forbidden(check: &str, promise: &str) -> String {
    match RuleSource::of(check) {
        RuleSource::Documentation(sentence) | RuleSource::Requirement(sentence) => sentence.to_owned(),
        RuleSource::EveryPromise => "Every consistency model forbids it: a returned value must have been \
             written before the response, and carry its own version."
            .to_owned(),
        RuleSource::Promise => match promise::find(promise) {
            Some(promise) => format!("“{}” forbids it: {}.", promise.name, promise.about),
            None => String::new(),
        },
    }
}

/// Whether a check tests a consistency model or AWS's documented behaviour, rather than an option or a requirement on every
/// system.
pub(crate) fn is_of_the_promise(check: &str) -> bool {
    !matches!(RuleSource::of(check), RuleSource::Requirement(_))
}

/// Whether the run's data model is the sequential API test, in which each client has its own tables and nothing is concurrent.
pub(crate) fn is_sequential(contents: &Contents<'_>) -> bool {
    contents.model().map(ModelKind::of) == Some(ModelKind::SequentialApi)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::figures::{CHECK, GOODPUT};

    #[test]
    fn the_checks_of_performance_test_no_promise() {
        assert!(!is_of_the_promise(CHECK) && !is_of_the_promise(GOODPUT));
    }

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
