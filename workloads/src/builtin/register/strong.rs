//! The workload `global-table-strong`: `cas-register` in a strongly consistent global table, from three regions at once.

use async_trait::async_trait;
use growler_checker::dynamodb::call::Schema;
use growler_checker::finding::Note;
use growler_checker::history::Event;
use growler_checker::verdict::Check;

use super::{CAS_REGISTER, Registers};
use crate::dynamodb::Client;
use crate::generator::Regions;
use crate::tables::Replicated;
use crate::workload::{
    Completion, Context, Description, Generator, Invocation, Journal, Next, Options, SetUpError, Shape,
    Workload,
};

pub(crate) static GLOBAL_TABLE_STRONG: Description = Description {
    name: "global-table-strong",
    about: "Registers with compare-and-set in a strongly consistent global table over three regions",
    stores: &["leader"],
    model: CAS_REGISTER.model,
    promises: &["linearizable"],
    needs: &[
        "CreateTable",
        "DescribeTable",
        "UpdateTable",
        "DeleteTable",
        "GetItem",
        "PutItem",
        "DeleteItem",
        "UpdateItem",
    ],
    lags: false,
};

pub(crate) struct StrongRegisters {
    registers: Registers,
    regions: Regions,
}

impl StrongRegisters {
    pub(crate) fn new(shape: &Shape, options: &Options) -> Self {
        Self {
            registers: Registers::new(&GLOBAL_TABLE_STRONG, shape),
            regions: Regions::new(&options.regions),
        }
    }
}

#[async_trait]
impl Workload for StrongRegisters {
    fn description(&self) -> &'static Description {
        &GLOBAL_TABLE_STRONG
    }

    fn schema(&self) -> Option<Schema> {
        self.registers.schema()
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        if client.regions().len() != 3 {
            let why = "it needs three regions: give --endpoint REGION=URL for each";
            return Err(SetUpError::untestable(client, GLOBAL_TABLE_STRONG.name, why));
        }
        self.registers.table.create_global(client, Replicated::Strongly).await
    }

    async fn probe_features(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<Vec<Note>, SetUpError> {
        self.registers.probe_features(client, journal).await
    }

    fn generator(&self) -> Box<dyn Generator> {
        Box::new(Spread { inner: self.registers.generator(), regions: self.regions.clone() })
    }

    async fn invoke(&self, client: &Client, op: &Invocation) -> Completion {
        self.registers.invoke(client, op).await
    }

    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        self.registers.checks(promise)
    }

    fn functions(&self) -> Vec<&str> {
        self.registers.functions()
    }

    fn may_repeat(&self, f: &str) -> bool {
        self.registers.may_repeat(f)
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.registers.tear_down(client).await
    }
}

/// Sends each worker's operations to its region, so that even three workers use all three.
struct Spread {
    inner: Box<dyn Generator>,
    regions: Regions,
}

impl Generator for Spread {
    fn next(&mut self, context: &Context) -> Next {
        let mut next = self.inner.next(context);
        if let Next::Op(op) = &mut next {
            op.node.get_or_insert(self.regions.home(context.client).1);
        }
        next
    }

    fn update(&mut self, event: &Event) {
        self.inner.update(event);
    }

    fn outage_begins(&mut self) {
        self.inner.outage_begins();
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        self.inner.burst(seed)
    }

    fn finish(&mut self) {
        self.inner.finish();
    }
}
