//! The workload `scan`: Query and Scan read items in pages while clients put and delete them.
//!
//! Small limits end the pages of the load. Before it, one partition is filled beyond 1 MB, so that the server has to end a
//! page by itself.

use async_trait::async_trait;
use growler_checker::dynamodb::call::Schema;
use growler_checker::dynamodb::item::LARGE;
use growler_checker::finding::Note;
use growler_checker::verdict::Check;
use serde_json::Value;

use crate::builtin::items::{GET, Habits, Items, PUT, QUERY, SCAN, UPDATE, read, write};
use crate::dynamodb::{Client, Failure};
use crate::generator::together;
use crate::pages::Options;
use crate::set_up::error::concerns_access;
use crate::set_up::features::Feature;
use crate::workload::{Completion, Description, Generator, Invocation, Journal, SetUpError, Shape, Workload};

/// `growler list workloads`: pagination.
pub(crate) static SCAN_PAGES: Habits = Habits {
    description: Description {
        name: "scan",
        about: "Paginated Query and Scan beside puts and deletes: no item may be skipped, repeated or out of order",
        needs: &["CreateTable", "DescribeTable", "DeleteTable", "PutItem", "DeleteItem", "GetItem", "Query"],
        ..Habits::DEFAULT.description
    },
    writes: &[(PUT, 8), (UPDATE, 2)],
    reads: &[(QUERY, 4), (GET, 2), (SCAN, 1)],
    ..Habits::DEFAULT
};

/// Large items: one more than fit on a page.
const LARGE_ITEMS: i64 = 5;

pub(crate) struct Pagination(Items);

impl Pagination {
    pub(crate) fn new(shape: &Shape) -> Self {
        Self(Items::new(&SCAN_PAGES, shape))
    }

    /// Writes large items, reads them in both directions and by Scan, and deletes them. Returns why that was not possible.
    async fn read_large_pages(
        &self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<Option<String>, SetUpError> {
        let items = &self.0;
        if client.has_caps() || !items.table.is_own() {
            return Ok(Some(
                "they cost 3,000 write units, so a run with caps or --table skips them".to_owned(),
            ));
        }
        let on =
            |item: i64, op: Invocation| Invocation { key: Some(format!("large/{item:02}").into()), ..op };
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
                let completion = items.read(client, &op, options).await;
                journal.end(&completion);
                failure = completion.error.as_ref().map(Failure::read_back);
            }
        }
        for item in 0..written {
            items.rejection(client, journal, &on(item, write(PUT, Value::Null))).await?;
        }
        match failure {
            Some(failure) if concerns_access(&failure) => {
                Err(SetUpError::rejected(client, self.description().name, "large items", "", &failure))
            }
            other => Ok(other.map(|failure| failure.to_string())),
        }
    }
}

#[async_trait]
impl Workload for Pagination {
    fn description(&self) -> &'static Description {
        self.0.description()
    }

    fn schema(&self) -> Option<Schema> {
        self.0.schema()
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.0.set_up(client).await
    }

    async fn probe_features(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<Vec<Note>, SetUpError> {
        self.0.probe_requests(client, journal).await?;
        let obstacle = self.read_large_pages(client, journal).await?;
        self.0.features.leave_out(Feature::LargePages, obstacle);
        Ok(self.0.features.notes())
    }

    fn generator(&self) -> Box<dyn Generator> {
        self.0.generator()
    }

    async fn invoke(&self, client: &Client, op: &Invocation) -> Completion {
        self.0.invoke(client, op).await
    }

    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        self.0.checks(promise)
    }

    fn functions(&self) -> Vec<&str> {
        self.0.functions()
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.0.tear_down(client).await
    }
}
