//! The built-in workloads by name, and the guarantees that their descriptors state.

use crate::audit::{Cause, Guarantee};
use crate::builtin::WORKLOADS;
use crate::descriptor::{Audited, Descriptor, DynamoDb};
use crate::workload::{Shape, Workload};

/// No workload has this name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("no workload is called {name:?}; there are: {}", names().join(", "))]
pub struct UnknownWorkload {
    /// The name that was asked for.
    pub name: String,
}

/// The workloads with a binding to DynamoDB, in the order of `growler list workloads`.
#[must_use]
pub fn workloads() -> &'static [&'static Descriptor] {
    WORKLOADS
}

/// The one of [`workloads`] that has this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Descriptor> {
    WORKLOADS.iter().copied().find(|workload| workload.name == name)
}

/// The workload of this name, for one run.
///
/// # Errors
/// When there is none; the message lists the names.
pub fn create(name: &str, shape: &Shape) -> Result<Box<dyn Workload>, UnknownWorkload> {
    let workload = find(name).and_then(|descriptor| descriptor.create(shape));
    workload.ok_or_else(|| UnknownWorkload { name: name.to_owned() })
}

fn names() -> Vec<&'static str> {
    WORKLOADS.iter().map(|workload| workload.name).collect()
}

/// Every guarantee, in the order of the report.
pub const GUARANTEES: &[Guarantee] = &guarantees::<{ count_guarantees() }>();

const fn count_guarantees() -> usize {
    let (mut count, mut rest) = (0, WORKLOADS);
    while let [workload, others @ ..] = rest {
        count += matches!(workload.dynamodb, Some(DynamoDb { audit: Some(_), .. })) as usize;
        rest = others;
    }
    count
}

const fn guarantees<const N: usize>() -> [Guarantee; N] {
    let mut rows = [const { Guarantee { workload: "", statement: "", source: "", causes: &[] } }; N];
    let mut rest = WORKLOADS;
    while let [workload, others @ ..] = rest {
        if let Some(DynamoDb { audit: Some(audit), .. }) = workload.dynamodb {
            let Audited { position, statement, source, causes } = audit;
            assert!(rows[position].workload.is_empty(), "two guarantees have the same position");
            rows[position] = Guarantee { workload: workload.name, statement, source, causes };
        }
        rest = others;
    }
    rows
}

impl Guarantee {
    /// The descriptor of its workload.
    #[must_use]
    pub fn descriptor(&self) -> Option<&'static Descriptor> {
        find(self.workload)
    }

    /// The guarantee that this cause breaks wherever it is found.
    pub(crate) fn broken_by(cause: Cause) -> Option<&'static str> {
        GUARANTEES.iter().find(|row| row.causes.contains(&cause)).map(|row| row.workload)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::time::Duration;

    use super::*;
    use crate::tables::Tables;

    /// A small load.
    pub(crate) fn shape() -> Shape {
        Shape { tables: Tables::own("t-"), ..Shape::default() }
    }

    #[test]
    fn every_name_in_the_list_is_unique_and_makes_a_workload() {
        for descriptor in workloads() {
            assert!(std::ptr::eq(find(descriptor.name).unwrap(), *descriptor), "{}", descriptor.name);
            assert!(create(descriptor.name, &shape()).is_ok(), "{}", descriptor.name);
        }
    }

    #[test]
    fn every_listed_promise_is_checked_and_no_other() {
        for descriptor in workloads() {
            for promise in growler_checker::promise::catalogue() {
                let listed = descriptor.promises.contains(&promise.name);
                assert_eq!(!descriptor.checks(&shape(), promise.name).is_empty(), listed, "{}", promise.name);
            }
        }
    }

    #[test]
    fn every_descriptor_says_what_each_of_its_targets_always_promises() {
        for workload in WORKLOADS {
            let promised = workload.dynamodb.unwrap().promised;
            for store in workload.stores.iter().copied().map(Some).chain([None]) {
                let has_row = promised.iter().any(|row| row.store == store && row.when.is_empty());
                assert!(has_row, "{} on {store:?}", workload.name);
            }
        }
    }

    #[test]
    fn a_workload_that_is_not_built_in_needs_no_special_tables() {
        let own = Descriptor { name: "own", ..Descriptor::EMPTY };
        assert!(own.create(&shape()).is_none() && !own.is_opt_in());
        assert_eq!(own.min_duration(Duration::from_secs(1)), Duration::ZERO);
    }

    #[test]
    fn an_unknown_name_is_answered_with_the_known_ones() {
        let message = create("registers", &shape()).err().unwrap().to_string();
        assert!(
            message.contains("\"registers\"")
                && message.contains(
                    "register, cas-register, upsert, counter, item, scan, batch, index, set, cart, session"
                ),
            "{message}"
        );
    }
}
