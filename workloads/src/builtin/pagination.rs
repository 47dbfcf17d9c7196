//! The workload `scan`: Query and Scan read items in pages while clients put and delete them.
//!
//! Small limits end the pages of the load. Before it, one partition is filled beyond 1 MB, so that the server has to end a
//! page by itself.
//!
//! That takes five items of 300 KB and about 3,000 write units, so it is skipped with `--table` or a cap on units.

use growler_checker::dynamodb::error_class::concerns_access;
use growler_checker::dynamodb::item::LARGE;
use growler_checker::verdict::features::TRIES;

use crate::builtin::items::{GET, Items, Mix, PUT, QUERY, SCAN, UPDATE, read, write};
use crate::descriptor::prelude::*;
use crate::generator::together;
use crate::pages::Options;
use crate::set_up::error::is_rejection;
use crate::set_up::features::{Feature, FeatureSupport, Omission};
use crate::set_up::retry::PAUSE_AFTER_REJECTION;

pub(crate) static SCAN_PAGES: Descriptor = Descriptor {
    name: "scan",
    about: "Paginated Query and Scan beside puts and deletes: no item may be skipped, repeated or out of order",
    stores: &["leader"],
    model: "register",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["PutItem", "DeleteItem", "GetItem", "Query"],
    lags: false,
    scenario: Scenario { functions: &["write", "read"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Pagination(Items::new(&SCAN_PAGES, &MIX, shape))),
        promised: promised::ITEMS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &["Scan", "UpdateItem"],
        cost: |load| Cost {
            per_operation: spending(2.0, 0.82, 0.0, 1.42),
            items: MIX.items_in(load),
            per_item: load.final_read(2.0, 2.0),
            // The items of 300 KB that it writes, reads and deletes before its load.
            probes: spending(16.0, 2930.0, 0.0, 1100.0),
        },
        contribution: Contribution { ok: 4.5, contended: 0.007 },
        footprint: Footprint { disk_bytes: 370, memory_bytes: 1_000, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 6,
            statement: "a strongly consistent Query or Scan returns each matching item exactly once across its pages",
            source: "API Reference, Scan: ConsistentRead",
            causes: &[Cause::Pagination],
        }),
    }),
    external: None,
};

pub(crate) static MIX: Mix =
    Mix { writes: &[(PUT, 8), (UPDATE, 2)], reads: &[(QUERY, 4), (GET, 2), (SCAN, 1)], ..Mix::DEFAULT };

/// Large items: one more than fit on a page.
const LARGE_ITEMS: i64 = 5;

pub(crate) struct Pagination(Items);

impl Pagination {
    /// Writes large items, reads them, and deletes them. Returns why that was not possible.
    async fn probe_large_pages(
        &self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<Option<Omission>, SetUpError> {
        if client.has_caps() || !self.0.table.is_own() {
            let why = "they cost 3,000 write units, so a run with caps or --table skips them";
            return Ok(Some(Omission::Skipped(why.to_owned())));
        }

        let mut written = 0;
        let mut outcome = Ok(());
        while written < LARGE_ITEMS && outcome.is_ok() {
            outcome = try_repeatedly(|| self.write_large_item(client, journal, written)).await;
            written += 1;
        }
        if outcome.is_ok() {
            outcome = self.read_large_items(client, journal).await;
        }
        for item in 0..written {
            self.0.rejection(client, journal, &on_large_item(item, write(PUT, Value::Null))).await?;
        }

        let Err(failures) = outcome else { return Ok(None) };
        let last = failures.last().expect("a request is sent at least once");
        if concerns_access(&last.error) {
            return Err(SetUpError::rejected(client, SCAN_PAGES.name, "large items", "", last));
        }
        let omission = if failures.iter().all(is_rejection) { Omission::Missing } else { Omission::Failed };
        Ok(Some(omission(last.to_string())))
    }

    /// Each attempt writes a new value.
    async fn write_large_item(
        &self,
        client: &Client,
        journal: &dyn Journal,
        item: i64,
    ) -> Result<(), Failure> {
        let value = LARGE - i64::from(self.0.turn());
        self.0.attempt(client, journal, &on_large_item(item, write(PUT, value.into()))).await.map(drop)
    }

    /// Reads them in both directions and by Scan.
    async fn read_large_items(&self, client: &Client, journal: &dyn Journal) -> Result<(), Vec<Failure>> {
        let descending =
            Options { descending: self.0.features.has(Feature::DescendingQuery), ..Options::PLAIN };
        for (via, options) in [(QUERY, Options::PLAIN), (QUERY, descending), (SCAN, Options::PLAIN)] {
            if self.0.reads_by(via) {
                let op = together((0..LARGE_ITEMS).map(|item| on_large_item(item, read(via))).collect());
                try_repeatedly(|| self.record_read(client, journal, &op, options)).await?;
            }
        }
        Ok(())
    }

    async fn record_read(
        &self,
        client: &Client,
        journal: &dyn Journal,
        op: &Invocation,
        options: Options,
    ) -> Result<(), Failure> {
        journal.begin(op);
        let completion = self.0.read(client, client.home(), op, options).await;
        journal.end(&completion);
        completion.error.as_ref().map(Failure::read_back).map_or(Ok(()), Err)
    }
}

fn on_large_item(item: i64, op: Invocation) -> Invocation {
    op.on(format!("large/{item:02}"))
}

/// Sends a request until it succeeds, or returns its failures. Large requests are slow and costly, so unlike other probes
/// they get only a few attempts, and the run goes on without them.
async fn try_repeatedly<F: Future<Output = Result<(), Failure>>>(
    send: impl Fn() -> F,
) -> Result<(), Vec<Failure>> {
    let mut failures = Vec::new();
    while let Err(failure) = send().await {
        failures.push(failure);
        if failures.len() == TRIES {
            return Err(failures);
        }
        tokio::time::sleep(PAUSE_AFTER_REJECTION).await;
    }
    Ok(())
}

#[async_trait]
impl Workload for Pagination {
    fn table(&self) -> &Table {
        &self.0.table
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        self.0.probe_requests(client, journal).await?;
        let omission = self.probe_large_pages(client, journal).await?;
        self.0.features.record_omission(Feature::LargePages, omission);
        Ok(self.0.features.notes())
    }

    fn feature_support(&self) -> FeatureSupport {
        self.0.feature_support()
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        self.0.generator(shape)
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        self.0.invoke(client, node, op).await
    }
}
