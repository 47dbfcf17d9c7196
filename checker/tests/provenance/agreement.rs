//! The check against the statement of its rule, and what judges its certificates against both.

use std::collections::BTreeMap;

use growler_checker::evidence::provenance::verify_all;
use growler_checker::history::{Event, History};
use growler_checker::model::catalogue as models;
use growler_checker::promise::{catalogue as promises, checks_for};
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Anomaly, Budget, Check, Report, Validity};
use growler_checker::{anomaly, model};

use super::random;
use super::statement::{Found, provenance};
use crate::oracle_scale::{is_full_sample, sample};
use crate::support::{Anomalies, CheckEvents};

/// Histories of each model and promise.
fn histories() -> u64 {
    sample(200)
}

fn show(events: &[Event]) -> String {
    events.iter().map(|event| serde_json::to_string(event).expect("JSON") + "\n").collect()
}

/// The models that compute each value from the requests. `tests/api.rs` has their oracle.
const COMPUTED: [&str; 2] = ["api", "api-concurrent"];

/// Every pair that can be checked, with the check.
fn pairs() -> Vec<(&'static str, &'static str, Box<dyn Check>)> {
    let mut pairs = Vec::new();
    for model in models().iter().filter(|model| !COMPUTED.contains(&model.name)) {
        for promise in promises() {
            let Ok(checks) = checks_for(model.name, promise.name) else { continue };
            // Who judges transactions looks at their values, too, and is compared with an oracle of his own.
            if checks.iter().any(|check| {
                ["isolation", "stream", "global-table", "restore", "log", "leases", "unique-ids"]
                    .contains(&check.name())
            }) {
                continue;
            }
            let mut own: Vec<_> = checks.into_iter().filter(|check| check.name() == "provenance").collect();
            assert_eq!(own.len(), 1, "{} as {}", model.name, promise.name);
            pairs.push((model.name, promise.name, own.remove(0)));
        }
    }
    pairs
}

#[test]
fn every_model_and_promise_agrees_with_the_statement() {
    let mut names: BTreeMap<&str, u64> = BTreeMap::new();
    let mut checked = 0;
    for (number, (model, promise, check)) in pairs().into_iter().enumerate() {
        let mut violations = 0;
        for seed in 0..histories() {
            let events = random::history(model, seed * 100 + number as u64);
            let name = || format!("{model} as {promise}, seed {seed}\n{}", show(&events));
            let result = check.report(&events, &Budget::default());
            let expected = provenance(&events, model);
            for (kind, _) in &expected {
                *names.entry(kind).or_default() += 1;
            }
            let report = check.check(
                &History::new(&events).expect("a history"),
                &Budget::default(),
                &Interim::default(),
            );
            responses(model, &report, expected.clone(), &format!("{expected:?}\n{report:#?}\n{}", name()));
            assert_eq!(result.valid == Validity::Invalid, !expected.is_empty(), "{}", name());
            assert_ne!(result.valid, Validity::Unknown, "{:?}\n{}", result.unknown, name());
            violations += u64::from(!expected.is_empty());
            certificates(model, &events, &result.anomalies(), &expected, &name());
            checked += 1;
        }
        let share = violations as f64 / histories() as f64;
        let least = if model == "mutex" || model == "bank" { 0.05 } else { 0.2 };
        if is_full_sample() {
            assert!(
                (least..0.999).contains(&share),
                "{model} as {promise}: {share} of the histories are violations"
            );
        }
    }
    assert!(!names.is_empty());
    if is_full_sample() {
        assert_eq!(names.len(), 5, "{names:?}");
    }
    eprintln!("{checked} histories, findings: {names:?}");
}

/// Each finding is about a wrong response, and together they count all of them. A counter's and a bank's are named after
/// their increments and transfers, which the statement does not know.
fn responses(model: &str, report: &Report, mut expected: Found, label: &str) {
    let is_sum = matches!(model, "counter" | "bank");
    expected.sort_unstable();
    let all = expected.len() as u64;
    expected.dedup();
    for finding in &report.findings {
        let is_expected = |(name, ops): &(&str, Vec<u64>)| {
            *ops == finding.anomaly.ops && (is_sum || *name == finding.name())
        };
        assert!(expected.iter().any(is_expected), "{finding:?}: {label}");
    }
    let is_listed = |name: &str| report.stats.get(name).is_none_or(|total| total.as_u64() <= Some(10));
    if model == "bank" || !report.findings.iter().all(|finding| is_listed(finding.name())) {
        return;
    }
    // A response with several wrong values counts once for each of their causes.
    let counted: u64 = report.findings.iter().map(|finding| finding.count).sum();
    assert!((expected.len() as u64..=all).contains(&counted), "{counted} responses: {label}");
    let is_found = |name: &str| is_sum || report.findings.iter().any(|finding| finding.name() == name);
    assert!(expected.iter().all(|(name, _)| is_found(name)), "{label}");
}

/// Every certificate is confirmed, and the same claim of any other operation is not.
fn certificates(model: &str, events: &[Event], anomalies: &[Anomaly], expected: &Found, name: &str) {
    for (found, verified) in anomalies.iter().zip(verify_all(events, model, anomalies)) {
        assert_eq!(verified, Ok(()), "{found:?}\n{name}");
        assert!(anomaly::find(&found.kind).is_some() && found.explanation.ends_with('.'), "{found:?}");
    }
    if model == "bank" || expected.len() > 9 {
        return;
    }
    let calls = events.iter().filter(|event| event.kind == growler_checker::history::EventType::Invoke);
    for call in calls {
        for kind in ["phantom-value", "wrong-version"] {
            let is_version = |kind: &str| kind == "wrong-version";
            let told = expected
                .iter()
                .any(|(name, ops)| *ops == [call.index] && is_version(name) == is_version(kind));
            if !told {
                let claim = Anomaly { key: call.key.clone(), ..Anomaly::claim(kind, &[call.index]) };
                // What nobody brought at all stands beside no version of a write of it either.
                let is_bare = is_version(kind) && expected.iter().any(|(_, ops)| *ops == [call.index]);
                let verified = verify_all(events, model, &[claim]);
                assert!(is_bare || verified[0].is_err(), "{kind} {}: confirmed\n{name}", call.index);
            }
        }
    }
}

#[test]
fn every_model_that_can_be_checked_is_among_them() {
    let with_own_oracle = [
        "list-append",
        "rw-register",
        "stream",
        "global-table",
        "restore",
        "log",
        "leased-mutex",
        "unique-ids",
    ];
    let others = model::catalogue().iter().filter(|model| !with_own_oracle.contains(&model.name));
    for model in others.filter(|model| model.checked && !COMPUTED.contains(&model.name)) {
        assert!(pairs().iter().any(|(name, ..)| *name == model.name), "{}", model.name);
    }
}
