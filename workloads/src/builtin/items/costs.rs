//! Compares consumed capacity and item collection metrics with DynamoDB's. Both are estimates, so a difference is a note
//! and not a violation.

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::dynamodb::item::Layout;
use serde::{Deserialize, Serialize};

use super::{GET, Items, PUT, write};
use crate::dynamodb::request::{Request, RequestKind};
use crate::dynamodb::{Answer, AttributeValue, Client, Item};
use crate::workload::{Invocation, Journal};

/// A request that returns its consumed capacity.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Metered<R> {
    #[serde(flatten)]
    request: R,
    return_consumed_capacity: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    return_item_collection_metrics: Option<&'static str>,
}

#[derive(Debug, Default, Deserialize)]
struct Bill {
    #[serde(rename = "ConsumedCapacity", default)]
    consumed: Option<Consumed>,
    #[serde(rename = "ItemCollectionMetrics", default)]
    collection: Option<Collection>,
}

#[derive(Debug, Deserialize)]
struct Consumed {
    #[serde(rename = "CapacityUnits", default)]
    units: f64,
}

/// The items with one partition key, in a table with a local index.
#[derive(Debug, Deserialize)]
struct Collection {
    #[serde(rename = "ItemCollectionKey", default)]
    key: Option<Item>,
    /// The lower and upper bound of its size.
    #[serde(rename = "SizeEstimateRangeGB", default)]
    gigabytes: Vec<f64>,
}

impl<R: Request> Request for Metered<R> {
    type Output = Bill;
    const OPERATION: &'static str = R::OPERATION;
    const KIND: RequestKind = R::KIND;
}

/// A small item: a write or a strong read costs one unit, and an eventual read half of one.
const SMALL: i64 = -20_000;

impl Items {
    /// A sentence for each difference from DynamoDB.
    pub(super) async fn odd_costs(&self, client: &Client, journal: &dyn Journal) -> Vec<String> {
        let key = self.mix.keys(self.mix.groups_of(0)).next();
        let op = Invocation { key, ..write(PUT, SMALL.into()) };
        let steps = self.steps(&op);
        let step = &steps[0];
        let put = self.table.put(self.item(step, SMALL));
        let get = |consistent_read| self.table.get(step.key(), consistent_read);
        let mut written = None;
        journal.begin(&op);
        let answer = metered(client, put, Some("SIZE")).await.map(|bill| written = Some(bill));
        journal.end(&answer.map(|()| op.value.clone()).completion(&op));
        let oddities = [
            written.as_ref().and_then(|bill| bill.odd(PUT, 1.0)),
            written.and_then(|bill| {
                odd_collection(bill.collection, self.mix.layout == Layout::Indexed, &step.partition)
            }),
            bill(client, get(true)).await.and_then(|bill| bill.odd(GET, 1.0)),
            bill(client, get(false)).await.and_then(|bill| bill.odd("eventual get", 0.5)),
        ];
        oddities.into_iter().flatten().collect()
    }
}

/// What a request cost. None if it failed.
async fn bill<R: Request>(client: &Client, request: R) -> Option<Bill> {
    metered(client, request, None).await.outcome.into_result().ok()
}

async fn metered<R: Request>(client: &Client, request: R, metrics: Option<&'static str>) -> Answer<Bill> {
    let request =
        Metered { request, return_consumed_capacity: "TOTAL", return_item_collection_metrics: metrics };
    client.send(client.home(), &request).await
}

impl Bill {
    /// A sentence if the server reports a cost other than `units`.
    fn odd(&self, what: &str, units: f64) -> Option<String> {
        let consumed = self.consumed.as_ref()?.units;
        let is_odd = (consumed - units).abs() > f64::EPSILON;
        is_odd.then(|| {
            format!("consumed capacity is not DynamoDB's: a {what} of a small item costs {consumed} units, not {units}")
        })
    }
}

/// A sentence if the server names another collection for a write than that of its partition key, or one where there is none.
fn odd_collection(reported: Option<Collection>, has_local_index: bool, partition: &str) -> Option<String> {
    let why = match (reported, has_local_index) {
        (None, false) => return None,
        (None, true) => "a put into a table with a local index returns no item collection".to_owned(),
        (Some(_), false) => "a table without a local index has item collections".to_owned(),
        (Some(Collection { key, gigabytes }), true) => {
            let expected =
                Item([("pk".to_owned(), AttributeValue::from(partition))].into_iter().collect_tree());
            if key.as_ref() != Some(&expected) {
                "a put returns the item collection of another partition key".to_owned()
            } else if !matches!(gigabytes[..], [from, to] if 0.0 <= from && from <= to) {
                format!("the size estimate {gigabytes:?} GB is no range")
            } else {
                return None;
            }
        }
    };
    Some(format!("item collection metrics are not DynamoDB's: {why}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_write_is_among_the_items_of_its_partition_key() {
        let oddity = |metrics: serde_json::Value, has_local_index| {
            let bill: Bill = serde_json::from_value(json!({"ItemCollectionMetrics": metrics})).unwrap();
            odd_collection(bill.collection, has_local_index, "a")
        };
        let metrics = |key: &str, range: [f64; 2]| json!({"ItemCollectionKey": {"pk": {"S": key}}, "SizeEstimateRangeGB": range});
        assert_eq!(oddity(json!(null), false), None);
        assert_eq!(oddity(metrics("a", [0.0, 1.0]), true), None);
        for (odd, has_local_index, why) in [
            (json!(null), true, "no item collection"),
            (metrics("a", [0.0, 1.0]), false, "without a local index"),
            (metrics("b", [0.0, 1.0]), true, "another partition key"),
            (metrics("a", [2.0, 1.0]), true, "[2.0, 1.0] GB"),
        ] {
            assert!(oddity(odd, has_local_index).unwrap().contains(why), "{why}");
        }
    }
}
