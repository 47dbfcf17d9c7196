//! The catalogue of anomalies. A check may report only the names listed here.
//!
//! Names are public interface: users pass them to `--expect` and `--allow`, and scripts read them from `results.json`. A
//! name may have a parent, which also matches it: `--expect nonlinearizable` is satisfied by a `stale-read`.

pub mod descriptor;
pub mod dynamodb;
mod expected;
mod instance;

use std::sync::LazyLock;

use descriptor::{Descriptor, Severity, families, members};
pub use instance::{Anomaly, Dependency, DependencyKind, Dropped, Facet, Precedence};
use serde::Serialize;

families!(linearizability, grants, service, bank, eventual, isolation, log);

/// One kind of anomaly, as `growler list anomalies` shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct AnomalyKind {
    /// Its name in verdicts and on the command line.
    pub name: &'static str,
    /// What happened, in one sentence.
    pub about: &'static str,
    /// The more general anomaly that this is a case of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent: Option<&'static str>,
}

impl AnomalyKind {
    /// Its definition, up to the first colon or semicolon.
    #[must_use]
    pub fn title(&self) -> &'static str {
        self.about.split([':', ';']).next().unwrap_or_default()
    }
}

impl Descriptor {
    fn all() -> impl Iterator<Item = &'static Self> {
        members(FAMILIES).chain(members(dynamodb::FAMILIES))
    }

    /// The descriptor of the anomaly with this name. `None` for a name that is not in the catalogue, as a stored run may have.
    #[must_use]
    pub fn of(name: &str) -> Option<&'static Self> {
        Self::all().find(|anomaly| anomaly.name == name)
    }
}

impl Severity {
    /// The severity of the anomaly with this name. An unknown one is `Inconsistent`.
    #[must_use]
    pub fn of(name: &str) -> Self {
        Descriptor::of(name).map_or(Self::Inconsistent, |anomaly| anomaly.severity)
    }
}

/// Every anomaly that a check may report, parents before their children.
#[must_use]
pub fn catalogue() -> &'static [AnomalyKind] {
    static ALL: LazyLock<Vec<AnomalyKind>> = LazyLock::new(|| {
        Descriptor::all()
            .map(|&Descriptor { name, about, parent, .. }| AnomalyKind { name, about, parent })
            .collect()
    });
    &ALL
}

/// The catalogue's entry of this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static AnomalyKind> {
    catalogue().iter().find(|kind| kind.name == name)
}

/// Whether the name `named` matches the anomaly `found`: it is the same, or a more general one.
///
/// ```
/// use growler_checker::anomaly::admits;
/// assert!(admits("nonlinearizable", "stale-read"));
/// assert!(!admits("stale-read", "nonlinearizable"));
/// ```
#[must_use]
pub fn admits(named: &str, found: &str) -> bool {
    std::iter::successors(Some(found), |name| find(name)?.parent).any(|name| name == named)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_parent_is_listed_before_its_children_and_names_are_unique() {
        for (at, kind) in catalogue().iter().enumerate() {
            let before = &catalogue()[..at];
            assert!(before.iter().all(|other| other.name != kind.name), "{} is listed twice", kind.name);
            if let Some(parent) = kind.parent {
                assert!(before.iter().any(|other| other.name == parent), "{} has no parent", kind.name);
            }
        }
    }

    #[test]
    fn an_unknown_name_is_neither_mild_nor_a_loss() {
        let severities = [STALE_READ, "unlisted", dynamodb::LOST_INCREMENT].map(Severity::of);
        assert_eq!(severities, [Severity::Stale, Severity::Inconsistent, Severity::Lost]);
    }

    #[test]
    fn a_name_admits_itself_and_its_cases_only() {
        assert!(admits("not-recovered", "not-recovered"));
        assert!(admits("wrong-total", "torn-read"));
        assert!(!admits("nonlinearizable", "wrong-total"));
        assert!(
            !admits("nonserializable", "lost-stream-record") && !admits("stale-read", "stale-index-entry")
        );
        assert!(!admits("stale-read", "page-out-of-order") && !admits("stale-image", "early-expiry"));
        assert!(admits("unlisted", "unlisted"), "a name always admits itself");
    }
}
