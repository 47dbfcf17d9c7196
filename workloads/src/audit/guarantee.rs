//! One of DynamoDB's guarantees. Each workload's descriptor states the one that it tests.

use super::cause::Cause;

/// One row of an audit.
#[derive(Debug)]
pub struct Guarantee {
    /// The workload that tests it, whose name also identifies it.
    pub workload: &'static str,
    /// What is guaranteed.
    pub statement: &'static str,
    /// The page of AWS's documentation.
    pub source: &'static str,
    /// What contradicts it. The first guarantee that lists a cause is the general one; later ones are special cases, which
    /// only their own workload can break.
    pub(crate) causes: &'static [Cause],
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::GUARANTEES;

    #[test]
    fn the_docs_list_every_guarantee_and_cause() {
        let page = include_str!("../../../docs/guides/audits.md").to_lowercase();
        for Guarantee { workload, statement, source, .. } in GUARANTEES {
            assert!(page.contains(&format!("| `{workload}` | {}.", statement.to_lowercase())), "{statement}");
            assert!(page.contains(&source.to_lowercase()), "{source}");
        }
        let page = include_str!("../../../docs/guides/audits.md");
        for cause in Cause::ALL {
            assert!(page.contains(&format!("`{}`", cause.name())), "{cause:?}");
        }
    }
}
