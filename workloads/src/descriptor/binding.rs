//! The binding of a built-in workload to DynamoDB's protocol.

use async_trait::async_trait;
use growler_checker::dynamodb::call::Schema;
use growler_checker::finding::Note;

use crate::dynamodb::Client;
use crate::set_up::error::PrepareError;
use crate::workload::{Completion, Deadline, Generator, Invocation, Journal, Service, SetUpError};

/// Sends a workload's operations as DynamoDB's requests. Each method is that of [`crate::workload::Workload`], with typed
/// errors and notes. The rest of that trait comes from the workload's descriptor.
#[async_trait]
pub(crate) trait Binding: Send + Sync {
    fn schema(&self) -> Option<Schema> {
        None
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), PrepareError>;

    async fn probe(&mut self, _client: &Client, _journal: &dyn Journal) -> Result<Vec<Note>, PrepareError> {
        Ok(Vec::new())
    }

    fn generator(&self, deadline: Deadline) -> Box<dyn Generator>;

    async fn invoke(&self, client: &Client, op: &Invocation) -> Completion;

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

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError>;
}

/// The journal of operations that no check judges.
pub struct Unrecorded;

impl Journal for Unrecorded {
    fn begin(&self, _op: &Invocation) {}

    fn end(&self, _completion: &Completion) {}
}
