//! The linearizability findings of one object: all are counted, and the first few of each anomaly name are listed with a proof
//! (a counterexample).
//!
//! An *exclusion* (`Dropped`) removes a wrong observation from the history, so that the check can continue. A *part* is one
//! element or register of a response.

use std::collections::BTreeMap;

use crate::finding::{Finding, Origin};
use crate::verdict::{Dropped, Report};

/// The number of an object's findings of one name after which further ones that follow directly are only counted.
const LISTED: u64 = 10;

/// The number of an object's findings by name, listed or not, and the reasons why parts of it were not checked.
#[derive(Debug, Default)]
pub(super) struct Tally {
    totals: BTreeMap<String, u64>,
    /// Why some responses were not checked.
    pub(super) unchecked: Vec<String>,
}

impl Tally {
    pub(super) fn has(&self, name: &str) -> bool {
        self.totals.contains_key(name)
    }

    pub(super) fn add_to(self, report: &mut Report) {
        for (name, count) in self.totals {
            let total = report.stats.entry(name).or_default();
            *total = (total.as_u64().unwrap_or(0) + count).into();
        }
        report.unknown.extend(self.unchecked);
    }
}

#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) findings: Vec<Finding>,
    pub(super) tally: Tally,
    /// What unlisted findings excluded since the last listed one.
    unlisted: Vec<Dropped>,
}

impl Listing {
    /// Whether the last listed finding has this name. The exclusions of unlisted findings are appended to that finding,
    /// and its name determines what they mean. So only findings of the same name may go unlisted.
    pub(super) fn ends_with(&self, name: &str) -> bool {
        self.findings.last().is_some_and(|last| last.name() == name)
    }

    /// Whether the next finding of this name should only be counted, not listed.
    pub(super) fn is_full(&self, name: &str) -> bool {
        self.ends_with(name) && self.tally.totals.get(name).is_some_and(|&total| total >= LISTED)
    }

    pub(super) fn list(&mut self, finding: Finding) {
        // The verifier needs the unlisted exclusions only for a later proof.
        if let Some(last) = self.findings.last_mut() {
            last.anomaly.dropped.append(&mut self.unlisted);
        }
        self.count(finding.name(), None, Vec::new());
        self.findings.push(finding);
    }

    /// Counts a finding. One with an `origin` is not listed, and the last listed one stands for it.
    pub(super) fn count(&mut self, name: &str, origin: Option<Origin>, dropped: Vec<Dropped>) {
        *self.tally.totals.entry(name.to_owned()).or_default() += 1;
        self.findings.last_mut().into_iter().for_each(|last| last.recurrences.extend(origin));
        self.unlisted.extend(dropped);
    }

    /// Adds an exclusion that is not a new finding to the last finding, whether that is listed or only counted.
    pub(super) fn absorb(&mut self, dropped: Dropped) {
        match self.findings.last_mut().filter(|_| self.unlisted.is_empty()) {
            Some(last) => last.anomaly.dropped.push(dropped),
            None => self.unlisted.push(dropped),
        }
    }

    /// Records the exclusion of one more wrong response with the same cause as the last finding, and raises that finding's
    /// `count` if it is listed.
    pub(super) fn recurs(&mut self, dropped: Dropped) {
        if let Some(last) = self.findings.last_mut().filter(|_| self.unlisted.is_empty()) {
            last.count += 1;
        }
        self.absorb(dropped);
    }

    /// Merges `dropped` into the last finding, if that is listed, is called `name`, and excludes only other parts of the same
    /// response. Returns true if it did, and the caller must then not record a new finding.
    pub(super) fn extends(&mut self, name: &str, dropped: &Dropped) -> bool {
        let is_last = self.ends_with(name) && self.unlisted.is_empty() && !dropped.about.is_empty();
        let Some([last]) = self.findings.last_mut().map(|last| last.anomaly.dropped.as_mut_slice()) else {
            return false;
        };
        let is_same =
            is_last && last.op == dropped.op && last.facet == dropped.facet && !last.about.is_empty();
        last.about.extend(dropped.about.iter().filter(|_| is_same).cloned());
        is_same
    }
}
