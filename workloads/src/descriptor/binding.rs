//! The binding of a built-in workload to DynamoDB's protocol.

use async_trait::async_trait;
use growler_checker::finding::Note;

use crate::dynamodb::Client;
use crate::set_up::error::PrepareError;
use crate::set_up::features::FeatureSupport;
use crate::tables::Table;
use crate::workload::{Completion, Deadline, Generator, Invocation, Journal, Service, SetUpError, Shape};

/// Sends a workload's operations as DynamoDB's requests. The methods are those of [`crate::workload::Workload`], with typed
/// errors and notes. The rest of that trait follows from the table and the descriptor.
#[async_trait]
pub(crate) trait Binding: Send + Sync {
    /// The table that the history is about.
    fn table(&self) -> &Table;

    async fn set_up(&mut self, client: &Client) -> Result<(), PrepareError> {
        self.table().create(client).await
    }

    async fn probe(&mut self, _client: &Client, _journal: &dyn Journal) -> Result<Vec<Note>, PrepareError> {
        Ok(Vec::new())
    }

    /// What the set-up and the probes found out about optional features.
    fn feature_support(&self) -> FeatureSupport {
        FeatureSupport::new()
    }

    fn generator(&self, shape: &Shape, deadline: Deadline) -> Box<dyn Generator>;

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion;

    /// Whether the set-up found that replicas can be read one by one, so that such a read must succeed too.
    fn reads_replicas(&self) -> bool {
        false
    }

    fn services(&self) -> &'static [Service] {
        &[Service::Write, Service::StrongRead]
    }

    fn may_repeat(&self, _f: &str) -> bool {
        false
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.table().delete(client).await
    }
}

/// The journal of operations that no check judges.
pub struct Unrecorded;

impl Journal for Unrecorded {
    fn begin(&self, _op: &Invocation) {}

    fn end(&self, _completion: &Completion) {}
}
