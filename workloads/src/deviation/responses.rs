//! The bodies of DynamoDB's errors and partial batches. All of growler's proxies take them from here.

use serde_json::{Value, json};

const ONGOING: &str = "Transaction is ongoing for the item";

/// One of DynamoDB's errors.
#[must_use]
pub fn error(name: &str, message: &str) -> Value {
    json!({"__type": format!("com.amazonaws.dynamodb.v20120810#{name}"), "message": message})
}

/// A server error, whose status is 500.
#[must_use]
pub(crate) fn internal_error(message: &str) -> Value {
    error("InternalServerError", message)
}

/// A request that was throttled.
#[must_use]
pub fn throttled(message: &str) -> Value {
    error("ThrottlingException", message)
}

/// A single write of an item that a transaction has locked.
#[must_use]
pub fn conflict() -> Value {
    error("TransactionConflictException", ONGOING)
}

/// A transaction that was cancelled for this reason, which `applies` to some of its actions.
#[must_use]
pub fn cancelled(applies: &[bool], reason: &str) -> Value {
    let codes: Vec<_> = applies.iter().map(|&applies| if applies { reason } else { "None" }).collect();
    // Some SDKs offer the reasons only in this message.
    let message = "Transaction cancelled, please refer cancellation reasons for specific reasons";
    let cause = |code: &&str| match *code {
        "None" => json!({"Code": code}),
        "TransactionConflict" => json!({"Code": code, "Message": ONGOING}),
        _ => {
            json!({"Code": code, "Message": "Throughput exceeds the current capacity of your table or index."})
        }
    };
    json!({
        "__type": "com.amazonaws.dynamodb.v20120810#TransactionCanceledException",
        "Message": format!("{message} [{}]", codes.join(", ")),
        "CancellationReasons": codes.iter().map(cause).collect::<Vec<_>>(),
    })
}

/// The keys or the writes in one table's part of a batch.
fn elements(part: &mut Value) -> Option<&mut Vec<Value>> {
    if part.is_array() { part } else { part.get_mut("Keys")? }.as_array_mut()
}

/// Removes the keys or writes that `is_withheld` selects from a batch request, and returns them in the form of
/// `RequestItems`.
pub fn withhold(request: &mut Value, mut is_withheld: impl FnMut(&str, &Value) -> bool) -> Value {
    let mut withheld = json!({});
    let Some(Value::Object(parts)) = request.get_mut("RequestItems") else { return withheld };
    parts.retain(|table, part| {
        let Some(all) = elements(part) else { return true };
        let (removed, kept): (Vec<_>, Vec<_>) =
            all.drain(..).partition(|element| is_withheld(table, element));
        let stays = !kept.is_empty() || removed.is_empty();
        if !removed.is_empty() {
            // A read's projection and consistency go with its keys.
            withheld[table] = part.clone();
            elements(&mut withheld[table]).into_iter().for_each(|list| list.clone_from(&removed));
        }
        elements(part).into_iter().for_each(|list| list.clone_from(&kept));
        stays
    });
    withheld
}

/// Adds what was withheld from a batch to the unprocessed part of its response.
pub fn add_unprocessed(response: &mut Value, mut withheld: Value) {
    let (Some(parts), true) = (withheld.as_object_mut(), response.is_object()) else { return };
    for (table, part) in parts {
        let is_read = !part.is_array();
        if is_read && response["Responses"][table].is_null() {
            response["Responses"][table] = json!([]);
        }
        let unprocessed = &mut response[if is_read { "UnprocessedKeys" } else { "UnprocessedItems" }][table];
        match (elements(unprocessed), elements(part)) {
            (Some(earlier), Some(more)) => earlier.append(more),
            _ => *unprocessed = part.take(),
        }
    }
}
