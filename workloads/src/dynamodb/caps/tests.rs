//! Estimates, reservations and settlements, without a server.

use futures_util::FutureExt;
use serde_json::json;

use super::*;
use crate::dynamodb::request::GetItem;
use crate::dynamodb::{Pairs, Text};

fn item(number: usize, bytes: usize) -> Value {
    json!({"pk": {"S": "p"}, "sk": {"S": number.to_string()}, "t": {"S": "-".repeat(bytes)}})
}

fn put(number: usize) -> Value {
    json!({"TableName": "t", "Item": item(number, 0)})
}

/// Caps of a run that has created the table `t`.
fn own(caps: Caps) -> Caps {
    caps.ledger.lock().inventory.note_request("CreateTable", &json!({"TableName": "t"}));
    caps
}

/// None if it has to wait.
fn reserve<'a>(caps: &'a Caps, request: &Value) -> Result<Option<Reservation<'a>>, CapReached> {
    let kind = RequestKind::Write;
    let cost = caps.try_reserve("PutItem", kind, request, true, 1.0)?;
    Ok(cost.map(|cost| Reservation { caps: Some(caps), kind, regions: 1.0, held: cost, charge: cost }))
}

#[test]
fn estimates_follow_item_sizes_indexes_and_transactions() {
    let mut inventory = Inventory::default();
    inventory.note_request("CreateTable", &json!({"TableName": "t", "LocalSecondaryIndexes": [{}]}));
    for number in 0..10 {
        inventory.note_request("PutItem", &json!({"TableName": "t", "Item": item(number, 1100)}));
    }
    let key = json!({"pk": {"S": "p"}, "sk": {"S": "0"}});
    let one = json!({"TableName": "t", "Key": key});
    let query = |pk: &str, limit: u32| {
        let values = json!({":pk": {"S": pk}});
        json!({"TableName": "t", "ConsistentRead": true, "Limit": limit, "ExpressionAttributeValues": values})
    };
    let deletes = vec![json!({"DeleteRequest": {"Key": key}}); 3];
    let add_index = json!({"TableName": "t", "GlobalSecondaryIndexUpdates": [{"Create": {}}]});
    for (operation, request, writes, reads) in [
        ("DeleteItem", one.clone(), 6.0, 0.0),
        ("BatchWriteItem", json!({"RequestItems": {"t": deletes}}), 18.0, 0.0),
        (
            "TransactWriteItems",
            json!({"TransactItems": [{"Delete": one}, {"ConditionCheck": one}]}),
            24.0,
            0.0,
        ),
        ("GetItem", one.clone(), 0.0, 0.5),
        ("BatchGetItem", json!({"RequestItems": {"t": {"Keys": [key, key, key]}}}), 0.0, 3.0),
        ("TransactGetItems", json!({"TransactItems": [{"Get": one}, {"Get": one}]}), 0.0, 4.0),
        ("Query", query("p", 500), 0.0, 3.0),
        ("Query", query("p", 4), 0.0, 2.0),
        ("Query", query("empty", 500), 0.0, 1.0),
        ("Scan", json!({"TableName": "t", "Limit": 500}), 0.0, 1.5),
        ("UpdateTable", add_index, 20.0, 0.0),
        ("DeleteTable", json!({"TableName": "t"}), 0.0, 0.0),
    ] {
        assert_eq!(inventory.upper_bound(operation, &request), [0.0, writes, reads], "{operation} {request}");
    }
}

#[test]
fn a_settlement_replaces_the_estimate_only_with_what_is_known() {
    let reports = |capacity: Value| (None, json!({ "ConsumedCapacity": capacity }));
    let fails = |error: &str| (Some(Failure::new(error, "")), Value::Null);
    for ((failure, response), spent) in [
        (reports(json!({"CapacityUnits": 7})), 7.0),
        (reports(json!([{"CapacityUnits": 0.25}, {"CapacityUnits": 0.25}])), 0.5),
        (reports(json!({"CapacityUnits": -5})), 1.0),
        (reports(json!({"CapacityUnits": "many"})), 1.0),
        ((None, json!({})), 1.0),
        (fails("condition-failed"), 1.0),
        (fails("TransactionCanceledException"), 1.0),
        (fails("timeout"), 1.0),
        (fails("http-500"), 1.0),
        (fails("ThrottlingException"), 0.0),
        (fails("connection-refused"), 0.0),
    ] {
        let caps = own(Caps::new(None, Some(100), None));
        reserve(&caps, &put(0)).unwrap().unwrap().settle(failure.as_ref(), Some(&response));
        let ledger = caps.ledger.lock();
        assert_eq!((ledger.spent, ledger.reserved), ([1.0, spent, 0.0], [0.0; 3]), "{failure:?} {response}");
    }
}

#[test]
fn a_request_waits_for_open_reservations_and_is_rejected_once_they_are_spent() {
    let caps = own(Caps::new(None, None, Some(1)));
    let get = |consistent_read| {
        let request = GetItem { table_name: "t", key: Pairs(&[("pk", Text("p"))]), consistent_read };
        Bytes::from(serde_json::to_vec(&request).unwrap())
    };
    let [mut strong, mut second, mut third] = [get(true), get(false), get(true)];
    let first = caps.reserve::<GetItem<'_, ()>>(&mut strong, true, None).now_or_never().unwrap().unwrap();
    assert_eq!(serde_json::from_slice::<Value>(&strong).unwrap()["ReturnConsumedCapacity"], "TOTAL");
    let mut waiting = Box::pin(caps.reserve::<GetItem<'_, ()>>(&mut second, true, None));
    assert!(waiting.as_mut().now_or_never().is_none());
    first.settle(None, Some(&json!({"ConsumedCapacity": {"CapacityUnits": 0.5}})));
    drop(waiting.now_or_never().unwrap().unwrap());
    assert_eq!(caps.reached(), None);
    let rejected = caps.reserve::<GetItem<'_, ()>>(&mut third, true, None).now_or_never().unwrap();
    assert_eq!(rejected.err(), Some(CapReached { what: "read units", limit: 1 }));
    assert_eq!(caps.reached().map(|cap| cap.limit), Some(1));
    let canary = caps.reserve::<GetItem<'_, ()>>(&mut third, false, None).now_or_never().unwrap();
    drop(canary.unwrap());
    assert_eq!(caps.ledger.lock().spent, [2.0, 0.0, 2.0], "the canary counts, but not as a request");
}

#[test]
fn a_part_of_a_cap_is_kept_for_the_final_phase() {
    let taken = |caps: &Caps| (0..).take_while(|_| reserve(caps, &put(0)).is_ok()).count();
    for (expected, before) in [(0, 90), (15, 85), (1_000, 75)] {
        let caps = own(Caps::new(Some(100), None, None).keeping(expected));
        assert_eq!(taken(&caps), before, "{expected} reads expected");
        caps.begin_end();
        assert_eq!(taken(&caps), 100 - before, "the rest");
    }
}

#[test]
fn the_load_leaves_the_units_to_read_every_item_that_it_wrote() {
    let caps = own(Caps::new(None, None, Some(100)));
    (0..40).for_each(|number| drop(reserve(&caps, &put(number))));
    assert_eq!(caps.open_part(&caps.ledger.lock(), READS, 100.0), 60.0);
}

#[test]
fn deleting_items_from_an_existing_table_fits_the_cap_and_is_never_rejected() {
    let caps = Caps::new(None, Some(100), None);
    caps.begin_end();
    assert_eq!((0..).take_while(|number| reserve(&caps, &put(*number)).is_ok()).count(), 50);
    caps.begin_clean_up();
    assert!((0..60).all(|number| reserve(&caps, &put(number)).is_ok()));
}

#[test]
fn without_caps_a_request_is_sent_as_it_is() {
    let (caps, sent) = (Caps::default(), Bytes::from_static(br#"{"TableName":"t"}"#));
    let mut body = sent.clone();
    assert!(caps.reserve::<GetItem<'_, ()>>(&mut body, true, None).now_or_never().unwrap().is_ok());
    assert_eq!(body, sent);
}
