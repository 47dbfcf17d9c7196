//! The checks of global tables and of restores, against brute-force oracles and on a history for each anomaly.

mod regions;
mod regions_oracle;
mod restores;
mod restores_oracle;

use std::collections::BTreeSet;

use growler_checker::accounting::account;
use growler_checker::finding::Finding;
use growler_checker::history::{Event, History};
use growler_checker::verdict::{Budget, Report};
use growler_checker::{anomaly, checks_for, default_promise};

use crate::support::{Anomalies, CheckEvents};

fn check(model: &str, events: &[Event]) -> Report {
    let history = History::new(events).unwrap();
    let check = checks_for(model, default_promise(model)).unwrap().remove(0);
    let mut result = check.report(events, &Budget::default());
    account(check.name(), model, &history, &mut result);
    assert!(result.anomalies().iter().all(|found| anomaly::find(&found.kind).is_some()));
    result
}

/// The names of the anomalies, sorted and separated by spaces.
fn names(result: &Report) -> String {
    let names: BTreeSet<_> = result.findings.iter().map(Finding::name).collect();
    Vec::from_iter(names).join(" ")
}

/// Whether `accepts` holds for some sequence that extends `chosen` by distinct numbers below `count`, each of which `may_follow`.
fn any_sequence(
    chosen: &mut Vec<usize>,
    count: usize,
    may_follow: &impl Fn(&[usize], usize) -> bool,
    accepts: &mut impl FnMut(&[usize]) -> bool,
) -> bool {
    accepts(chosen)
        || (0..count).any(|next| {
            if chosen.contains(&next) || !may_follow(chosen, next) {
                return false;
            }
            chosen.push(next);
            let found = any_sequence(chosen, count, may_follow, accepts);
            chosen.pop();
            found
        })
}
