//! The built-in workloads by name, and the lists and properties that follow from their descriptors.

use std::ops::RangeInclusive;
use std::sync::LazyLock;
use std::time::Duration;

use async_trait::async_trait;
use growler_checker::dynamodb::call::Schema;
use growler_checker::finding::Note;
use growler_checker::history::REPLICA_READ;
use growler_checker::verdict::Check;

use crate::audit::{Cause, Guarantee};
use crate::builtin::WORKLOADS;
use crate::descriptor::{Audited, Binding, Descriptor, PrepareError, TableKind};
use crate::dynamodb::Client;
use crate::set_up::features::FeatureSupport;
use crate::workload::{
    Completion, Deadline, Description, Generator, Invocation, Journal, Options, Service, SetUpError, Shape,
    Workload,
};

/// No workload has this name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("no workload is called {name:?}; there are: {}", names().join(", "))]
pub struct UnknownWorkload {
    /// The name that was asked for.
    pub name: String,
}

/// The descriptor of the built-in workload of this name, if there is one.
#[must_use]
pub fn descriptor(name: &str) -> Option<&'static Descriptor> {
    WORKLOADS.iter().copied().find(|workload| workload.name() == name)
}

/// The tables of a workload. None if it is not built in.
#[must_use]
pub fn table_kind(workload: &Description) -> Option<TableKind> {
    table_kind_of(workload.name)
}

impl TableKind {
    /// Names what lags behind the writes to such a table, and must catch up during the final reads. `None` if nothing does.
    #[must_use]
    pub fn lagging_part(self) -> Option<&'static str> {
        match self {
            Self::Streamed => Some("the stream"),
            Self::Global => Some("the regions"),
            Self::Indexed => Some("global indexes"),
            Self::Generated { has_indexes } => has_indexes.then_some("remaining cases, indexes or streams"),
            Self::Plain { .. } | Self::Expiring | Self::Neighbours | Self::StrongGlobal | Self::Restored => {
                None
            }
        }
    }
}

/// The kind of table of the built-in workload with this name.
#[must_use]
pub fn table_kind_of(name: &str) -> Option<TableKind> {
    descriptor(name).map(|workload| workload.tables)
}

impl Description {
    /// How many regions it runs in. None if it uses one region and no replicas.
    #[must_use]
    pub fn regions(&self) -> Option<RangeInclusive<usize>> {
        use TableKind::{
            Expiring, Generated, Global, Indexed, Neighbours, Plain, Restored, Streamed, StrongGlobal,
        };
        match table_kind(self)? {
            Global => Some(2..=usize::MAX),
            StrongGlobal => Some(3..=3),
            Plain { .. } | Generated { .. } | Indexed | Streamed | Expiring | Neighbours | Restored => None,
        }
    }

    /// Whether the bundled store needs an archive for it.
    #[must_use]
    pub fn needs_archive(&self) -> bool {
        table_kind(self) == Some(TableKind::Restored)
    }

    /// Whether a remote endpoint gets it only on request, because it creates replicas or backups.
    #[must_use]
    pub fn is_opt_in(&self) -> bool {
        self.regions().is_some() || self.needs_archive()
    }

    /// The shortest load that can decide anything. A restore needs writes before and after the tolerated window.
    #[must_use]
    pub fn min_duration(&self, restore_tolerance: Duration) -> Duration {
        if self.needs_archive() {
            restore_tolerance.saturating_mul(2).saturating_add(Duration::from_secs(4))
        } else {
            Duration::ZERO
        }
    }
}

/// What `growler list workloads` shows.
#[must_use]
pub fn workloads() -> &'static [&'static Description] {
    static ALL: LazyLock<Vec<&Description>> =
        LazyLock::new(|| WORKLOADS.iter().map(|workload| &workload.description).collect());
    &ALL
}

/// The workload of this name.
///
/// # Errors
/// When there is none; the message lists the names.
pub fn create(name: &str, shape: &Shape) -> Result<Box<dyn Workload>, UnknownWorkload> {
    create_with(name, shape, &Options::default())
}

/// As [`create`], with options.
///
/// # Errors
/// The same.
pub fn create_with(
    name: &str,
    shape: &Shape,
    options: &Options,
) -> Result<Box<dyn Workload>, UnknownWorkload> {
    Ok(Box::new(DynamoDbWorkload::new(name, shape, options)?))
}

fn names() -> Vec<&'static str> {
    WORKLOADS.iter().map(|workload| workload.name()).collect()
}

/// A built-in workload with its binding to DynamoDB's protocol.
pub struct DynamoDbWorkload {
    descriptor: &'static Descriptor,
    shape: Shape,
    binding: Box<dyn Binding>,
}

impl DynamoDbWorkload {
    /// As [`create_with`].
    pub fn new(name: &str, shape: &Shape, options: &Options) -> Result<Self, UnknownWorkload> {
        let descriptor = descriptor(name).ok_or_else(|| UnknownWorkload { name: name.to_owned() })?;
        Ok(Self { descriptor, shape: shape.clone(), binding: (descriptor.dynamodb)(shape, options) })
    }

    /// [`Workload::set_up`] with a typed error.
    pub async fn prepare(&mut self, client: &Client) -> Result<(), PrepareError> {
        self.binding.set_up(client).await
    }

    /// [`Workload::probe`] with a typed error and typed notes.
    pub async fn probe_features(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<Vec<Note>, PrepareError> {
        self.binding.probe(client, journal).await
    }

    /// Whether the server has each optional feature that was probed.
    #[must_use]
    pub fn feature_support(&self) -> FeatureSupport {
        self.binding.feature_support()
    }
}

#[async_trait]
impl Workload for DynamoDbWorkload {
    fn description(&self) -> &'static Description {
        &self.descriptor.description
    }

    fn schema(&self) -> Option<Schema> {
        let table = self.binding.table();
        table.layout.map(|layout| table.schema(layout))
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.prepare(client).await.map_err(PrepareError::released)
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<String>, SetUpError> {
        let notes = self.probe_features(client, journal).await.map_err(PrepareError::released)?;
        Ok(notes.iter().map(Note::to_string).collect())
    }

    fn generator(&self) -> Box<dyn Generator> {
        self.generator_until(Deadline::bound(self.shape.convergence))
    }

    fn generator_until(&self, deadline: Deadline) -> Box<dyn Generator> {
        self.binding.generator(&self.shape, deadline)
    }

    async fn invoke(&self, client: &Client, op: &Invocation) -> Completion {
        self.binding.invoke(client, op.node.unwrap_or(client.home()), op).await
    }

    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        self.descriptor.scenario.checks(self.description(), &self.shape, promise)
    }

    fn functions(&self) -> Vec<&str> {
        let replica_read = self.binding.reads_replicas().then_some(REPLICA_READ);
        self.descriptor.scenario.functions.iter().copied().chain(replica_read).collect()
    }

    fn services(&self) -> &'static [Service] {
        self.binding.services()
    }

    fn races(&self) -> bool {
        self.descriptor.scenario.races
    }

    fn may_repeat(&self, f: &str) -> bool {
        self.binding.may_repeat(f)
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.binding.tear_down(client).await
    }
}

/// Every guarantee, in the order of the report.
pub const GUARANTEES: &[Guarantee] = &guarantees::<{ count_guarantees() }>();

const fn count_guarantees() -> usize {
    let (mut count, mut rest) = (0, WORKLOADS);
    while let [workload, others @ ..] = rest {
        count += workload.audit.is_some() as usize;
        rest = others;
    }
    count
}

const fn guarantees<const N: usize>() -> [Guarantee; N] {
    let mut rows = [const { Guarantee { workload: "", statement: "", source: "", causes: &[] } }; N];
    let mut rest = WORKLOADS;
    while let [workload, others @ ..] = rest {
        if let Some(Audited { position, statement, source, causes }) = workload.audit {
            assert!(rows[position].workload.is_empty(), "two guarantees have the same position");
            rows[position] = Guarantee { workload: workload.description.name, statement, source, causes };
        }
        rest = others;
    }
    rows
}

impl Guarantee {
    /// The description of its workload.
    #[must_use]
    pub fn description(&self) -> Option<&'static Description> {
        descriptor(self.workload).map(|workload| &workload.description)
    }

    /// The guarantee that this cause breaks wherever it is found.
    pub(crate) fn broken_by(cause: Cause) -> Option<&'static str> {
        GUARANTEES.iter().find(|row| row.causes.contains(&cause)).map(|row| row.workload)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::tables::Tables;
    use crate::workload::{Mode, Popularity};
    use growler_checker::promise::Terms;

    /// A small load.
    pub(crate) fn shape() -> Shape {
        Shape {
            keys: 4,
            popularity: Popularity::Uniform,
            ops_per_key: 100,
            concurrency: 4,
            seed: 1,
            tables: Tables::own("t-"),
            mode: Mode::Strong,
            terms: Terms::default(),
            convergence: Duration::from_secs(10),
            distrusts_images: false,
            clocks_jump: false,
        }
    }

    #[test]
    fn every_name_in_the_list_makes_the_workload_that_it_describes() {
        for description in workloads() {
            assert_eq!(create(description.name, &shape()).unwrap().description(), *description);
        }
    }

    #[test]
    fn every_listed_promise_is_checked_and_no_other() {
        for description in workloads() {
            let workload = create(description.name, &shape()).unwrap();
            for promise in growler_checker::promise::catalogue() {
                let listed = description.promises.contains(&promise.name);
                assert_eq!(!workload.checks(promise.name).is_empty(), listed, "{}", promise.name);
            }
        }
    }

    #[test]
    fn every_descriptor_says_what_each_of_its_targets_always_promises() {
        for workload in WORKLOADS {
            for store in workload.description.stores.iter().copied().map(Some).chain([None]) {
                let has_row = workload.promised.iter().any(|row| row.store == store && row.when.is_empty());
                assert!(has_row, "{} on {store:?}", workload.name());
            }
        }
    }

    #[test]
    fn a_workload_that_is_not_built_in_needs_no_special_tables() {
        let own = Description { name: "own", ..workloads()[0].clone() };
        assert!(descriptor(own.name).is_none() && !own.is_opt_in());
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
