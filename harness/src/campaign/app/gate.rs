//! What `--allow` and `--baseline` accept.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use growler_results::files::baseline_file::{BaselineFile, KnownFinding};
use growler_workloads::deviation::{Kind, Rule, Shape, Survey};

use super::allowance::{Allowance, is_allowed};
use super::run::Run;
use super::test_report::{Test, TestName, TestReport};

/// A kind of deviation on a shape. It has at most one finding.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct DeviationCase {
    pub(super) kind: &'static str,
    pub(super) shape: Arc<Shape>,
}

impl DeviationCase {
    pub(super) fn of(rule: &Rule) -> Self {
        Self { kind: rule.effect.kind().name, shape: Arc::clone(&rule.shape) }
    }

    /// None if its kind is from a later release.
    pub(super) fn read(known: &KnownFinding) -> Option<Self> {
        let shape = Shape {
            operation: known.operation.clone(),
            tables: known.tables.clone(),
            detail: known.shape.clone(),
        };
        Some(Self { kind: Kind::find(&known.kind)?.name, shape: Arc::new(shape) })
    }
}

/// Whether a rule has an effect of the other's kind, on the same calls.
pub(super) fn is_variant(rule: &Rule, other: &Rule) -> bool {
    DeviationCase::of(rule) == DeviationCase::of(other)
        && (other.filter.is_none() || rule.filter == other.filter)
}

/// What a rule's failure would mean. Rules are tried in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    New,
    /// The baseline lists the tests that fail, so another one is new.
    KnownByTests,
    Known,
    /// It is reported, and does not fail the test.
    Accepted,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Gate {
    pub(super) allowed: Vec<Allowance>,
    /// The tests that each known case fails. If there is none, any may.
    pub(super) known: BTreeMap<DeviationCase, BTreeSet<String>>,
    /// The tests that the baseline sets aside.
    pub(super) set_aside: BTreeSet<String>,
    /// The exit codes that those gave their commands.
    pub(super) exit_codes: BTreeSet<i32>,
    /// The tests that known findings may keep from running. None if the baseline does not say.
    pub(super) not_run: Option<BTreeSet<String>>,
    /// The full names of the tests in a clean run.
    pub(super) full_names: BTreeSet<String>,
    pub(super) is_update: bool,
    pub(super) has_junit: bool,
}

impl Gate {
    pub(crate) fn new(
        allowed: Vec<Allowance>,
        baseline: &BaselineFile,
        is_update: bool,
        has_junit: bool,
    ) -> Self {
        let set_aside = baseline.app_set_aside.clone();
        let mut gate =
            Self { allowed, known: BTreeMap::new(), set_aside, is_update, has_junit, ..Self::default() };
        gate.exit_codes.clone_from(&baseline.app_exit_codes);
        gate.not_run.clone_from(&baseline.app_not_run);
        for finding in &baseline.app {
            let Some(case) = DeviationCase::read(finding) else { continue };
            gate.known.entry(case).or_default().extend(finding.tests.iter().filter(|_| has_junit).cloned());
        }
        gate
    }

    /// Which names are random depends on the whole suite. So a known shape that did not occur stands for those like it.
    pub(super) fn adapted(&self, survey: &Survey, clean: &TestReport) -> Self {
        let full_names = clean.names().into_iter().map(|name| name.full.clone()).collect();
        let mut gate = Self { full_names, ..self.clone() };
        for (case, tests) in self.known.iter().filter(|(case, _)| !survey.calls.contains_key(&case.shape)) {
            for shape in survey.calls.keys().filter(|shape| shape.resembles(&case.shape)) {
                let alike = DeviationCase { kind: case.kind, shape: Arc::clone(shape) };
                gate.known.remove(case);
                gate.known.entry(alike).or_default().extend(tests.iter().cloned());
            }
        }
        gate
    }

    /// Whether failing tests may account for the exit code of a clean run. Most runners exit with 1, or with their number.
    /// Only an update accepts another code, which may be that of an aborted suite or a later step.
    pub(super) fn accepts_exit_code(&self, run: &Run) -> bool {
        let Some(code) = run.result.exit_code else { return false };
        let is_usual = code == 1 || usize::try_from(code) == Ok(run.report.failed.len());
        is_usual || self.is_update || self.set_aside.is_empty() || self.exit_codes.contains(&code)
    }

    pub(super) fn allows(&self, rule: &Rule) -> bool {
        is_allowed(&self.allowed, rule)
    }

    pub(super) fn standing(&self, rule: &Rule) -> Standing {
        match self.known.get(&DeviationCase::of(rule)) {
            _ if self.allows(rule) => Standing::Accepted,
            None => Standing::New,
            Some(_) if self.is_update => Standing::Accepted,
            Some(tests) if tests.is_empty() => Standing::Known,
            Some(_) => Standing::KnownByTests,
        }
    }

    /// Whether the baseline lets this rule fail this test. Where it lists tests, a failure that names none is new.
    pub(super) fn lists(&self, rule: &Rule, test: &Test) -> bool {
        let Some(tests) = self.known.get(&DeviationCase::of(rule)) else { return false };
        tests.is_empty() || test.name().is_some_and(|name| self.is_listed(name, tests))
    }

    /// Whether the baseline lets any rule fail this test.
    pub(super) fn lists_anywhere(&self, name: &TestName) -> bool {
        self.known.values().any(|tests| tests.is_empty() || self.is_listed(name, tests))
    }

    /// A baseline may list a test without its suites. That name counts unless it is the full name of another test.
    pub(super) fn is_listed(&self, name: &TestName, listed: &BTreeSet<String>) -> bool {
        listed.contains(&name.full)
            || (listed.contains(&name.short) && !self.full_names.contains(&name.short))
    }
}
