//! Reads a Query or a Scan to its end, page by page.
//!
//! Each page is read at its own moment, so the result is no snapshot. A server that always has another page is abandoned
//! after more items than any workload writes ([`MOST`]), or after the time of [`PATIENCE`] requests.

use futures_util::future::join_all;
use growler_clock::Moment;
use serde::Serialize;

use crate::dynamodb::request::{InPages, Query, QueryOutput, Scan, request};
use crate::dynamodb::{Answer, Client, Item, Outcome, Pairs, Text, exchange};
use crate::set_up::features::{Feature, Features};

/// Items and pages together. A global index has some four thousand items at most.
const MOST: usize = 5000;

/// How many times the deadline of one request all pages may take.
const PATIENCE: u32 = 10;

/// The most pages of a read whose limit is the smallest.
const SMALL_PAGES: usize = 64;

/// The attributes of a projected read.
const PROJECTION: &str = "pk, sk, v, m";

/// The items of each page, in order.
pub(crate) type Pages = Vec<Vec<Item>>;

/// How a Query or Scan is made.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Options {
    pub(crate) limit: u32,
    pub(crate) descending: bool,
    pub(crate) projection: Option<&'static str>,
    pub(crate) segments: u32,
    pub(crate) filtered: bool,
}

impl Options {
    /// No optional feature, and a limit that no partition reaches.
    pub(crate) const PLAIN: Self =
        Self { limit: 500, descending: false, projection: None, segments: 1, filtered: false };

    /// The options of the `turn`th read. The periods are coprime, so every combination comes up.
    pub(crate) fn vary(turn: u32, features: &Features) -> Self {
        let periods = [(Feature::DescendingQuery, 3), (Feature::Projection, 5), (Feature::ScanFilter, 4)];
        let due = periods
            .into_iter()
            .filter(|(feature, period)| turn.is_multiple_of(*period) && features.has(*feature));
        let segments = if features.has(Feature::ParallelScan) { 1 + turn % 3 } else { 1 };
        due.fold(Self { limit: 1 + turn % 7, segments, ..Self::PLAIN }, |options, (feature, _)| {
            options.with(feature)
        })
    }

    /// With pages large enough for a read of so many items.
    pub(crate) fn for_items(self, items: usize) -> Self {
        let factor = u32::try_from(items.div_ceil(SMALL_PAGES)).unwrap_or(u32::MAX).max(1);
        Self { limit: self.limit.saturating_mul(factor), ..self }
    }

    pub(crate) fn with(self, feature: Feature) -> Self {
        match feature {
            Feature::DescendingQuery => Self { descending: true, ..self },
            Feature::Projection => Self { projection: Some(PROJECTION), ..self },
            Feature::ParallelScan => Self { segments: 2, ..self },
            Feature::ScanFilter | Feature::IndexRange => Self { filtered: true, ..self },
            _ => self,
        }
    }
}

type Values<'a> = Pairs<'a, Text<'a>>;

/// A Query with a ProjectionExpression.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Projected<'a> {
    #[serde(flatten)]
    query: Query<'a, Values<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    projection_expression: Option<&'static str>,
}

request!(Projected as Query, Read, QueryOutput);

impl InPages for Projected<'_> {
    fn go_on_after(&mut self, last: Item) {
        self.query.go_on_after(last);
    }
}

pub(crate) async fn query(
    client: &Client,
    node: usize,
    query: Query<'_, Values<'_>>,
    options: Options,
) -> Answer<Pages> {
    let query =
        Query { limit: options.limit, scan_index_forward: options.descending.then_some(false), ..query };
    paginate(client, node, Projected { query, projection_expression: options.projection }).await
}

/// Reads all segments concurrently. The filter of `scan` applies only if the options say so.
pub(crate) async fn scan(
    client: &Client,
    node: usize,
    scan: Scan<'_, Values<'_>>,
    options: Options,
) -> Answer<Pages> {
    let total_segments = Some(options.segments).filter(|segments| *segments > 1);
    let segments = (0..options.segments).map(|segment| {
        let scan = Scan {
            filter_expression: scan.filter_expression.filter(|_| options.filtered),
            expression_attribute_values: scan.expression_attribute_values.filter(|_| options.filtered),
            projection_expression: options.projection,
            limit: options.limit,
            segment: total_segments.map(|_| segment),
            total_segments,
            ..scan.clone()
        };
        paginate(client, node, scan)
    });
    concatenate(join_all(segments).await)
}

/// The pages of all parts of one read, or the first failure.
pub(crate) fn concatenate(parts: Vec<Answer<Pages>>) -> Answer<Pages> {
    let mut all = Vec::new();
    for part in parts {
        match part.outcome {
            Outcome::Ok(pages) => all.extend(pages),
            _ => return part,
        }
    }
    Outcome::Ok(all).into()
}

/// The items of all pages.
pub(crate) async fn whole(client: &Client, node: usize, request: impl InPages) -> Answer<Vec<Item>> {
    paginate(client, node, request).await.map(|pages| pages.into_iter().flatten().collect())
}

/// Requests each page once, from one node. The first failure ends the read. Pages carry no versions.
async fn paginate(client: &Client, node: usize, mut request: impl InPages) -> Answer<Pages> {
    let (mut pages, mut items) = (Vec::new(), 0);
    let began = Moment::now();
    loop {
        let Answer { outcome, partition, .. } = client.send(node, &request).await;
        let ended = |outcome| Answer { outcome, partition, versioning: None };
        let page = match outcome {
            Outcome::Ok(page) => page,
            failed => return ended(failed.map(|_| Vec::new())),
        };
        items += page.items.len();
        pages.push(page.items);
        if items + pages.len() > MOST || began.elapsed() > client.timeout() * PATIENCE || exchange::is_full()
        {
            let why = format!("pagination did not end after {items} items on {} pages", pages.len());
            return ended(Outcome::garbled(true, why));
        }
        match page.last_evaluated_key {
            Some(last) => request.go_on_after(last),
            None => return ended(Outcome::Ok(pages)),
        }
    }
}
