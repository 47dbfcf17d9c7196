//! The workload `global-table`: registers in an eventually consistent global table, written in several regions at once.
//!
//! Each operation records its region in `via`. [`generator`] makes the load, and [`agreement`] the final reads.
//!
//! A client stays in its region under faults. Faults that do not hit a whole region choose among the nodes of all
//! regions. `membership` is rejected, because regions cannot add nodes.

mod agreement;
mod generator;

use growler_checker::dynamodb::global_table::FINAL_READ;

use crate::builtin::register::Registers;
use crate::descriptor::prelude::*;
use crate::generator::{Regions, invocation};
use crate::tables::Replicated;
use generator::GlobalGenerator;

pub(crate) static GLOBAL_TABLE: Descriptor = Descriptor {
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
    scenario: Scenario { functions: &["read", "write", FINAL_READ], races: false, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| {
            let registers = Registers::blind(GLOBAL_TABLE.name, shape);
            Box::new(GlobalTable { registers, regions: Regions::new(&shape.regions) })
        },
        promised: &[
            promised::leader("dynamodb-global", "regions replicate asynchronously, and the last writer wins"),
            promised::endpoint(
                "dynamodb-global",
                "the replicas of a DynamoDB global table converge, and the last writer wins",
            ),
        ],
        tables: TableKind::Global,
        actions: Replicated::ACTIONS,
        cost: |load| {
            let final_reads = spending(load.regions, 0.0, 0.0, load.regions);
            Cost::new(spending(1.0, 0.6 * load.regions, 0.0, 0.4), load.pool(8.0), final_reads)
        },
        contribution: Contribution { ok: 1.0, contended: 0.0 },
        footprint: Footprint { disk_bytes: 330, memory_bytes: 500, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 18,
            statement: "the regions of a global table converge, and lose a write only to a conflicting one",
            source: Audited::GLOBAL_TABLES,
            causes: &[Cause::Replication],
        }),
    }),
    external: None,
};

pub(crate) struct GlobalTable {
    registers: Registers,
    regions: Regions,
}

#[async_trait]
impl Workload for GlobalTable {
    fn table(&self) -> &Table {
        self.registers.table()
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        if client.regions().len() < 2 {
            let why = "it needs at least two regions: give --endpoint REGION=URL for each";
            return Err(SetUpError::untestable(client, GLOBAL_TABLE.name, why));
        }
        self.registers.table().create_global(client, Replicated::Eventually).await
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(GlobalGenerator::new(shape, self.regions.clone(), shape.catch_up))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let region = client.regions().iter().find(|region| region.nodes.contains(&node));
        // The checker would blame the region that the history names.
        if region.map(|region| region.name.as_str()) != op.via.as_deref() {
            let failure = Failure::new("unsendable", "its node is in another region");
            return Answer::from(Outcome::<Value>::Fail(failure)).completion(op);
        }
        if op.f != FINAL_READ {
            return self.registers.invoke(client, node, op).await;
        }
        // A final read is strongly consistent even while it is marked as one that may be late.
        let read = Invocation { key: op.key.clone(), ..invocation("read", Value::Null) };
        self.registers.invoke(client, node, &read).await
    }
}
