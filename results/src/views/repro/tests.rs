//! Tests of deriving cases from exchanges. `harness/tests/runs/repro.rs` runs the scripts.

use growler_checker::anomaly::descriptor::Descriptor;
use growler_checker::anomaly::{self, dynamodb};
use growler_checker::verdict::Anomaly;
use serde_json::{Value, json};

use super::case::{Oracle, ReproCase};
use super::script;
use crate::files::exchanges::{Exchange, FindingExchanges};
use crate::files::test_file::TestFile;

fn exchange(api: &str, [sent_ns, received_ns]: [u64; 2], request: &Value, response: &Value) -> Exchange {
    let (request, response) = (request.to_string(), Some(response.to_string()));
    Exchange { api: api.to_owned(), sent_ns, received_ns, request, response, ..Exchange::default() }
}

fn derive(kind: &str, exchanges: Vec<Exchange>) -> Result<ReproCase, &'static str> {
    let table = json!({"TableName": "ours", "LocalSecondaryIndexes": [{"IndexName": "lsi"}]});
    let set_up = [exchange("CreateTable", [0, 0], &table, &json!({}))];
    let finding = FindingExchanges { exchanges, ..FindingExchanges::default() };
    ReproCase::derive(&Anomaly::claim(kind, &[1]), &finding, &set_up, &TestFile::default())
}

fn item(value: &str) -> Value {
    json!({"pk": {"S": "k"}, "v": {"S": value}})
}

#[test]
fn requests_that_overlapped_race_from_the_state_that_they_required() {
    let cas = |span, new| {
        let request = json!({"TableName": "ours", "Item": item(new), "ConditionExpression": "v = :old",
                             "ExpressionAttributeValues": {":old": {"S": "a"}}});
        exchange("PutItem", span, &request, &json!({}))
    };
    let case = derive("lost-update", vec![cas([7, 8], "d"), cas([1, 5], "b"), cas([4, 6], "c")]).unwrap();
    assert_eq!(case.steps.iter().map(Vec::len).collect::<Vec<_>>(), [2, 1]);
    assert_eq!((case.oracle, case.items), (Oracle::Items, vec![item("a")]));
}

#[test]
fn the_pages_of_a_read_become_one_request_that_is_strong_where_it_can_be() {
    for (index, oracle, strong) in [("lsi", Oracle::Pages, true), ("gsi", Oracle::GlobalIndex, false)] {
        let page = |span, after| {
            let request = json!({"TableName": "ours", "IndexName": index, "ConsistentRead": false, "ExclusiveStartKey": after});
            exchange("Scan", span, &request, &json!({}))
        };
        let case =
            derive("stale-index-entry", vec![page([1, 2], item("a")), page([3, 4], item("b"))]).unwrap();
        let params = json!({"TableName": "ours", "IndexName": index, "ConsistentRead": strong});
        assert_eq!(
            (case.oracle, json!(case.steps)),
            (oracle, json!([[{"api": "Scan", "node": 0, "params": params}]]))
        );
    }
}

#[test]
fn a_script_touches_only_its_own_table_and_quotes_all_recorded_text() {
    let hostile = "\"\"\"\nimport os\\\u{202e}😀⟨500×-⟩";
    let put = |table| json!({"TableName": table, "Item": item(hostile)});
    let both = json!({"TransactItems": [{"Put": put("ours")}, {"Put": put("theirs")}]});
    let calls = [
        ("PutItem", put("ours")),
        ("PutItem", put("theirs")),
        ("TransactWriteItems", both),
        ("DeleteTable", put("ours")),
    ];
    let case =
        derive("lost-write", calls.map(|(api, request)| exchange(api, [1, 2], &request, &json!({}))).into())
            .unwrap();
    assert_eq!(case.steps.concat().len(), 1);
    let text = script::render(
        &case,
        &Anomaly { explanation: hostile.to_owned(), ..Anomaly::claim(hostile, &[]) },
        1,
    );
    assert!(text.is_ascii() && !text.contains("\"ours\"") && !text.contains("\nimport os\\"), "{text}");
    assert!(text.contains(r#"{"S": "\"\"\"\u000aimport os\\\u202e\U0001f600" + "-" * 500}"#), "{text}");
}

#[test]
fn what_dynamodb_permits_gets_no_script() {
    let read = exchange("GetItem", [1, 2], &json!({"TableName": "ours"}), &json!({}));
    for kind in [dynamodb::VANISHED_INDEX_ENTRY, anomaly::MONOTONIC_READS_VIOLATED] {
        assert!(derive(kind, vec![read.clone()]).unwrap_err().contains("does not rule this out"));
    }
    assert!(derive("stale-read", Vec::new()).unwrap_err().contains("were not kept"));
}

#[test]
fn every_dynamodb_anomaly_has_an_expected_behaviour() {
    let all = anomaly::catalogue();
    for kind in all.iter().filter(|kind| dynamodb::is_specific(kind.name)) {
        let is_family = all.iter().any(|other| other.parent == Some(kind.name));
        assert!(is_family || Descriptor::of(kind.name).unwrap().expected.is_some(), "{}", kind.name);
    }
}

#[test]
fn garbled_items_are_not_written_to_the_table() {
    let garbled = [
        json!({"pk": {"S": "a"}, "sk": {"S": "not in the key schema"}}),
        json!({"pk": {"S": "b"}, "v": {"SS": ["2", "1"]}}),
        json!({"pk": {"S": "c"}, "v": {"L": [7]}}),
        item("a"),
    ];
    let scan = exchange("Scan", [1, 2], &json!({"TableName": "ours"}), &json!({"Items": garbled}));
    assert_eq!(derive("wrong-attributes", vec![scan]).unwrap().items, [item("a")]);
}
