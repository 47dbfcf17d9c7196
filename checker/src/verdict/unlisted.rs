//! When the findings that a report does not list arose. A baseline needs that to tell a lasting rise from one burst.

use std::collections::BTreeMap;

use crate::finding::{Finding, Origin};

/// The [`Finding::origins`] of the findings that are not listed, by name. No file stores them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnlistedOrigins(BTreeMap<String, OfName>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct OfName {
    origins: Vec<Origin>,
    renamed: u64,
}

impl UnlistedOrigins {
    /// Each name with its origins.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &[Origin])> {
        self.0.iter().map(|(name, of_name)| (name.as_str(), of_name.origins.as_slice()))
    }

    /// How many of the findings that the stats count under `name` are dated under another, because the sample that stands for
    /// them was renamed.
    #[must_use]
    pub fn renamed(&self, name: &str) -> u64 {
        self.0.get(name).map_or(0, |of_name| of_name.renamed)
    }

    fn of(&mut self, name: &str) -> &mut OfName {
        self.0.entry(name.to_owned()).or_default()
    }

    pub(crate) fn add(&mut self, finding: &Finding) {
        self.of(finding.name()).origins.extend(finding.origins());
    }

    /// Takes over the recurrences of a listed finding, which must have its final name.
    pub(crate) fn take_recurrences(&mut self, finding: &mut Finding) {
        if !finding.recurrences.is_empty() {
            self.of(finding.name()).origins.append(&mut finding.recurrences);
        }
    }

    /// Records that a diagnosis has renamed a finding that was counted as `old_name`.
    pub(crate) fn note_renamed(&mut self, old_name: &str, finding: &Finding) {
        self.of(old_name).renamed += finding.stands_for + finding.recurrences.len() as u64;
    }

    pub(crate) fn merge(&mut self, other: Self) {
        for (name, more) in other.0 {
            let of_name = self.0.entry(name).or_default();
            of_name.origins.extend(more.origins);
            of_name.renamed += more.renamed;
        }
    }
}
