//! The workload `global-table`: registers in an eventually consistent global table, written in several regions at once.
//!
//! Each operation records its region in `via`. [`generator`] makes the load, and [`agreement`] the final reads.

mod agreement;
mod generator;

use async_trait::async_trait;
use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::verdict::Check;
use serde_json::Value;

use crate::builtin::register::Registers;
use crate::dynamodb::{Answer, Client, Failure, Outcome};
use crate::generator::{Regions, invocation};
use crate::tables::Replicated;
use crate::workload::{
    Completion, Deadline, Description, Generator, Invocation, Options, SetUpError, Shape, Workload,
};
use generator::GlobalGenerator;

pub(crate) static GLOBAL_TABLE: Description = Description {
    name: "global-table",
    about: "Short-lived registers in a global table: some written by one region, the others by all at once",
    stores: &["leader"],
    model: "global-table",
    promises: &["dynamodb-global"],
    needs: &[
        "CreateTable",
        "DescribeTable",
        "UpdateTable",
        "DeleteTable",
        "GetItem",
        "PutItem",
        "DeleteItem",
    ],
    lags: false,
};

pub(crate) struct GlobalTable {
    registers: Registers,
    shape: Shape,
    regions: Regions,
}

impl GlobalTable {
    pub(crate) fn new(shape: &Shape, options: &Options) -> Self {
        let registers = Registers::blind(&GLOBAL_TABLE, shape);
        Self { registers, shape: shape.clone(), regions: Regions::new(&options.regions) }
    }
}

#[async_trait]
impl Workload for GlobalTable {
    fn description(&self) -> &'static Description {
        &GLOBAL_TABLE
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        if client.regions().len() < 2 {
            let why = "it needs at least two regions: give --endpoint REGION=URL for each";
            return Err(SetUpError::untestable(client, GLOBAL_TABLE.name, why));
        }
        self.registers.table().create_global(client, Replicated::Eventually).await
    }

    fn generator(&self) -> Box<dyn Generator> {
        self.generator_until(Deadline::bound(self.shape.convergence))
    }

    fn generator_until(&self, deadline: Deadline) -> Box<dyn Generator> {
        Box::new(GlobalGenerator::new(&self.shape, self.regions.clone(), deadline))
    }

    async fn invoke(&self, client: &Client, op: &Invocation) -> Completion {
        let node = op.node.unwrap_or(client.home());
        let region = client.regions().iter().find(|region| region.nodes.contains(&node));
        // The checker would blame the region that the history names.
        if region.map(|region| region.name.as_str()) != op.via.as_deref() {
            let failure = Failure::new("unsendable", "its node is in another region");
            return Answer::from(Outcome::<Value>::Fail(failure)).completion(op);
        }
        if op.f != FINAL_READ {
            return self.registers.invoke(client, op).await;
        }
        // A final read is strongly consistent even while it is marked as one that may be late.
        let read = Invocation { key: op.key.clone(), node: op.node, ..invocation("read", Value::Null) };
        self.registers.invoke(client, &read).await
    }

    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        GLOBAL_TABLE.checks(promise, &self.shape.terms)
    }

    fn functions(&self) -> Vec<&str> {
        vec!["read", "write", FINAL_READ]
    }

    /// Its races are between regions, within the replication lag, and need not overlap in time.
    fn races(&self) -> bool {
        false
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.registers.tear_down(client).await
    }
}
