//! An executor that abandons its requests, so that a node which cannot commit them gathers many.

use std::time::Duration;

use async_trait::async_trait;
use growler_checker::history::EventType;
use growler_workloads::external::unsuccessful;
use growler_workloads::workload::{Completion, Executor, Invocation};

/// Long enough for a request to arrive on this machine.
pub(super) const PATIENCE: Duration = Duration::from_millis(20);

pub(super) struct Impatient(pub(super) Box<dyn Executor>);

#[async_trait]
impl Executor for Impatient {
    fn home(&self) -> usize {
        self.0.home()
    }

    async fn invoke(&self, op: &Invocation) -> Completion {
        let completion = tokio::time::timeout(PATIENCE, self.0.invoke(op)).await;
        completion.unwrap_or_else(|_| unsuccessful(op, EventType::Info, "timeout", ""))
    }

    fn arrives_again(&self, op: &Invocation) -> bool {
        self.0.arrives_again(op)
    }
}
