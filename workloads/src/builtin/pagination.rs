//! The workload `scan`: Query and Scan read items in pages while clients put and delete them.
//!
//! Small limits end the pages of the load. Before it, one partition is filled beyond 1 MB, so that the server has to end a
//! page by itself.

use growler_checker::dynamodb::item::LARGE;

use crate::builtin::items::{GET, Items, Mix, PUT, QUERY, SCAN, UPDATE, read, write};
use crate::descriptor::prelude::*;
use crate::generator::together;
use crate::pages::Options;
use crate::set_up::error::concerns_access;
use crate::set_up::features::{Feature, FeatureSupport};

pub(crate) static SCAN_PAGES: Descriptor = Descriptor {
    description: Description {
        name: "scan",
        about: "Paginated Query and Scan beside puts and deletes: no item may be skipped, repeated or out of order",
        stores: &["leader"],
        model: "register",
        promises: &["linearizable", "dynamodb-region"],
        needs: table_and!["PutItem", "DeleteItem", "GetItem", "Query"],
        lags: false,
    },
    scenario: Scenario { functions: &["write", "read"], races: true, checks: model_checks },
    promised: promised::ITEMS,
    dynamodb: |shape, _| Box::new(Pagination(Items::new(&SCAN_PAGES.description, &MIX, shape))),
    tables: TableKind::Plain { carries_keys: false },
    actions: &["Scan", "UpdateItem"],
    cost: |load| Cost {
        per_operation: spending(2.0, 0.82, 0.0, 1.42),
        items: 32.0,
        per_item: load.final_read(2.0, 2.0),
        // The items of 300 KB that it writes, reads and deletes before its load.
        probes: spending(16.0, 2930.0, 0.0, 1100.0),
    },
    contribution: Contribution { ok: 4.5, contended: 0.007 },
    footprint: Footprint { disk_bytes: 370, memory_bytes: 1_000, has_checks_across_keys: true },
    audit: Some(Audited {
        position: 6,
        statement: "a strongly consistent Query or Scan returns each matching item exactly once across its pages",
        source: "API Reference, Scan: ConsistentRead",
        causes: &[Cause::Pagination],
    }),
    external: None,
};

pub(crate) static MIX: Mix =
    Mix { writes: &[(PUT, 8), (UPDATE, 2)], reads: &[(QUERY, 4), (GET, 2), (SCAN, 1)], ..Mix::DEFAULT };

/// Large items: one more than fit on a page.
const LARGE_ITEMS: i64 = 5;

pub(crate) struct Pagination(Items);

impl Pagination {
    /// Writes large items, reads them in both directions and by Scan, and deletes them. Returns why that was not possible.
    async fn read_large_pages(
        &self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<Option<String>, PrepareError> {
        let items = &self.0;
        if client.has_caps() || !items.table.is_own() {
            return Ok(Some(
                "they cost 3,000 write units, so a run with caps or --table skips them".to_owned(),
            ));
        }
        let on = |item: i64, op: Invocation| op.on(format!("large/{item:02}"));
        let (mut written, mut failure) = (0, None);
        while written < LARGE_ITEMS && failure.is_none() {
            let put = on(written, write(PUT, (LARGE - written).into()));
            failure = items.attempt(client, journal, &put).await.err();
            written += 1;
        }
        let descending =
            Options { descending: items.features.has(Feature::DescendingQuery), ..Options::PLAIN };
        for (via, options) in [(QUERY, Options::PLAIN), (QUERY, descending), (SCAN, Options::PLAIN)] {
            if failure.is_none() && items.reads_by(via) {
                let op = together((0..LARGE_ITEMS).map(|item| on(item, read(via))).collect());
                journal.begin(&op);
                let completion = items.read(client, client.home(), &op, options).await;
                journal.end(&completion);
                failure = completion.error.as_ref().map(Failure::read_back);
            }
        }
        for item in 0..written {
            items.rejection(client, journal, &on(item, write(PUT, Value::Null))).await?;
        }
        match failure {
            Some(failure) if concerns_access(&failure) => {
                Err(PrepareError::rejected(client, SCAN_PAGES.name(), "large items", "", &failure))
            }
            other => Ok(other.map(|failure| failure.to_string())),
        }
    }
}

#[async_trait]
impl Binding for Pagination {
    fn table(&self) -> &Table {
        &self.0.table
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, PrepareError> {
        self.0.probe_requests(client, journal).await?;
        let obstacle = self.read_large_pages(client, journal).await?;
        self.0.features.record(Feature::LargePages, obstacle);
        Ok(self.0.features.notes())
    }

    fn feature_support(&self) -> FeatureSupport {
        self.0.feature_support()
    }

    fn generator(&self, shape: &Shape, deadline: Deadline) -> Box<dyn Generator> {
        self.0.generator(shape, deadline)
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        self.0.invoke(client, node, op).await
    }
}
