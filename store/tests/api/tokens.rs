//! Transactions that are repeated with their token.

use serde_json::json;

use crate::api::server::{item, with_table};

#[tokio::test]
async fn a_repeated_transaction_consumes_read_capacity() {
    let (server, value) = (with_table().await, "x".repeat(5000));
    let put = json!([{"Put": {"TableName": "tab", "Item": item("k", 1, &value)}}]);
    let insert = json!([{"Statement": "INSERT INTO tab VALUE {'pk': 'k', 'sk': 2, 'v': ?}", "Parameters": [{"S": value}]}]);
    for (operation, field, parts) in
        [("TransactWriteItems", "TransactItems", put), ("ExecuteTransaction", "TransactStatements", insert)]
    {
        let request =
            json!({field: parts, "ClientRequestToken": operation, "ReturnConsumedCapacity": "TOTAL"});
        for (kind, units) in [("WriteCapacityUnits", 10.0), ("ReadCapacityUnits", 4.0)] {
            let consumed = server.ok(operation, request.clone()).await["ConsumedCapacity"].take();
            assert_eq!(
                consumed,
                json!([{"TableName": "tab", "CapacityUnits": units, kind: units}]),
                "{operation}"
            );
        }
    }
}
