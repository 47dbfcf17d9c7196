//! The record of one run of the application.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use growler_results::files::app::CommandResult;
use growler_workloads::deviation::{Applied, Effect, Journal, Rule};

use super::test_report::TestReport;

#[derive(Debug, Clone, Default)]
pub(super) struct Run {
    pub(super) result: CommandResult,
    /// The end of the output, with any secrets.
    pub(super) output: String,
    pub(super) journal: Journal,
    pub(super) report: TestReport,
    /// The command's own time.
    pub(super) took: Duration,
}

impl Run {
    pub(super) fn has_failed(&self) -> bool {
        self.result.exit_code != Some(0)
    }

    /// The rules that were applied, in the order of their first hits.
    pub(super) fn rules(&self) -> Vec<Rule> {
        let mut seen = HashSet::new();
        let rules = self.journal.applied.iter().map(|applied| &*applied.hit.rule);
        rules.filter(|&rule| seen.insert(rule)).cloned().collect()
    }

    pub(super) fn hits(&self, rule: &Rule) -> impl Iterator<Item = &Applied> {
        self.journal.applied.iter().filter(move |applied| *applied.hit.rule == *rule)
    }

    /// Without the deviations of other rules.
    pub(super) fn with_only(&self, rules: &[Rule]) -> Self {
        let mut run = self.clone();
        run.journal.applied.retain(|applied| rules.contains(&applied.hit.rule));
        run
    }

    /// Drops the exchanges of all but each rule's first most suspicious deviation, so that many runs can be kept.
    pub(super) fn keep_one_example_of_each_rule(&mut self) {
        let mut examples: HashMap<Arc<Rule>, usize> = HashMap::new();
        let applied = &mut self.journal.applied;
        for at in 0..applied.len() {
            let example = examples.entry(Arc::clone(&applied[at].hit.rule)).or_insert(at);
            if suspicion(&applied[at]) > suspicion(&applied[*example]) {
                applied[std::mem::replace(example, at)].exchanges.clear();
            } else if at != *example {
                applied[at].exchanges.clear();
            }
        }
    }
}

/// How likely a deviation is to have failed its run, from 0.
pub(super) fn suspicion(applied: &Applied) -> u8 {
    let Rule { effect, shape, .. } = &*applied.hit.rule;
    match effect {
        // Nothing is lost if this is ignored.
        Effect::EmptyLastPage => 0,
        Effect::Rollover | Effect::StillCreating | Effect::ExpiredItemsStay | Effect::LastRecords => {
            u8::from(!applied.is_recovered)
        }
        _ if !applied.is_recovered => 2,
        // The SDKs do not retry these, so what looked like a retry may be the next test's request for the same item.
        Effect::Conflict | Effect::CancelledForThrottling => 1,
        _ => u8::from(effect.is_ambiguous() && shape.operation == "UpdateItem"),
    }
}
