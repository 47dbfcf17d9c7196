//! The workload `global-table-strong`: `cas-register` in a strongly consistent global table, from three regions at once.

use growler_checker::history::Event;

use super::{Pattern, Registers, conditional_cost};
use crate::descriptor::prelude::*;
use crate::generator::Regions;
use crate::set_up::features::FeatureSupport;
use crate::tables::Replicated;
use crate::workload::{Context, Next, Witness};

pub(crate) static GLOBAL_TABLE_STRONG: Descriptor = Descriptor {
    name: "global-table-strong",
    about: "Registers with compare-and-set in a strongly consistent global table over three regions",
    stores: &["leader"],
    model: "cas-register",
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
    scenario: Scenario { functions: &["read", "write", "cas"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| {
            let registers = Registers::new(GLOBAL_TABLE_STRONG.name, Pattern::Conditional, shape);
            Box::new(StrongRegisters { registers, regions: Regions::new(&shape.regions) })
        },
        promised: &[
            promised::leader(
                "linearizable",
                "a majority of the regions orders every write and strong read of an item",
            ),
            promised::endpoint(
                "linearizable",
                "with multi-region strong consistency, strong reads and conditions see the latest write anywhere",
            ),
        ],
        tables: TableKind::StrongGlobal,
        actions: Replicated::ACTIONS,
        cost: conditional_cost,
        contribution: Contribution { ok: 0.33, contended: 0.14 },
        // As measured for `cas-register`.
        footprint: Footprint { disk_bytes: 330, memory_bytes: 800, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 19,
            statement: "with multi-region strong consistency, an item is linearizable across regions",
            source: Audited::GLOBAL_TABLES,
            causes: &[Cause::StrongReplication],
        }),
    }),
    external: None,
};

pub(crate) struct StrongRegisters {
    registers: Registers,
    regions: Regions,
}

#[async_trait]
impl Workload for StrongRegisters {
    fn table(&self) -> &Table {
        &self.registers.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        if client.regions().len() != 3 {
            let why = "it needs three regions: give --endpoint REGION=URL for each";
            return Err(SetUpError::untestable(client, GLOBAL_TABLE_STRONG.name, why));
        }
        self.registers.table.create_global(client, Replicated::Strongly).await
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        self.registers.probe(client, journal).await
    }

    fn feature_support(&self) -> FeatureSupport {
        self.registers.feature_support()
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(Spread { inner: self.registers.generator(shape), regions: self.regions.clone() })
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        self.registers.invoke(client, node, op).await
    }

    fn may_repeat(&self, f: &str) -> bool {
        self.registers.may_repeat(f)
    }
}

/// Sends each worker's operations to its region, so that even three workers use all three.
struct Spread {
    inner: Box<dyn Generator>,
    regions: Regions,
}

impl Spread {
    fn at_home(&self, mut next: Next, context: &Context) -> Next {
        if let Next::Op(op) = &mut next {
            op.node.get_or_insert(self.regions.home(context.client).1);
        }
        next
    }
}

impl Generator for Spread {
    fn next(&mut self, context: &Context) -> Next {
        let next = self.inner.next(context);
        self.at_home(next, context)
    }

    fn next_write(&mut self, context: &Context) -> Next {
        let next = self.inner.next_write(context);
        self.at_home(next, context)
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

    fn witness(&mut self) -> Option<Witness> {
        self.inner.witness()
    }

    fn finish(&mut self) {
        self.inner.finish();
    }
}
