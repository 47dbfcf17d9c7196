//! The lines that growler and an external client exchange (`docs/guides/other-systems.md#external-clients`). Whatever
//! a client sends is validated here. A value of the wrong type may be the system's, so it is left to the checks.

use serde_json::{Map, Value, json};

/// The version of the protocol.
pub const VERSION: u64 = 1;

/// The first line to a client. `nodes` are the names and URLs of the nodes that take requests, and `node` is its own.
#[must_use]
pub fn init(
    workload: &str,
    name: &str,
    nodes: &[(String, String)],
    node: &(String, String),
    timeout_ms: u64,
) -> String {
    let all: Map<_, _> = nodes.iter().map(|(name, url)| (name.clone(), json!(url))).collect();
    let (node, endpoint) = node;
    let init = json!({
        "type": "init", "protocol": VERSION, "workload": workload, "name": name,
        "node": node, "endpoint": endpoint, "nodes": all, "timeout_ms": timeout_ms,
    });
    format!("{init}\n")
}

/// Why a client's first line is not accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotReady {
    /// It speaks this other version.
    Version(u64),
    /// The line is no `ready` message.
    Malformed,
}

/// The functions that a client offers in its first line.
///
/// # Errors
/// When the line is not a `ready` message of this version.
pub fn ready(line: &[u8]) -> Result<Vec<String>, NotReady> {
    let ready: Value = serde_json::from_slice(line).map_err(|_| NotReady::Malformed)?;
    match ready["protocol"].as_u64() {
        Some(VERSION) if ready["type"] == "ready" => {
            serde_json::from_value(ready["functions"].clone()).map_err(|_| NotReady::Malformed)
        }
        Some(VERSION) | None => Err(NotReady::Malformed),
        Some(other) => Err(NotReady::Version(other)),
    }
}

/// The type of a function's result.
#[derive(Debug, Clone, Copy)]
pub(super) enum Returns {
    Nothing,
    Anything,
    Integer,
    Members,
    Balances,
    Steps { lists: bool },
    Token,
    Offset,
    Records,
    Id,
}

/// One request to a client.
#[derive(Debug, Clone)]
pub struct Call {
    f: &'static str,
    key: Option<String>,
    value: Value,
    returns: Returns,
    is_final: bool,
    /// Whether checks will see its result. A probe has none, so its result must have the right type.
    is_checked: bool,
}

/// A client's response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// It took effect; with the result, if the function has one.
    Ok(Option<Value>),
    /// It certainly had no effect.
    Fail(String),
    /// Its outcome is unknown.
    Info(String),
}

impl Call {
    pub(super) fn new(f: &'static str, key: Option<String>, value: Value, returns: Returns) -> Self {
        Self { f, key, value, returns, is_final: false, is_checked: false }
    }

    /// The same call, which tells the client whether it is a final read.
    pub(super) fn marked(self, is_final: bool) -> Self {
        Self { is_final, ..self }
    }

    /// The same call, as an operation of the history.
    pub(super) fn checked(self) -> Self {
        Self { is_checked: true, ..self }
    }

    /// The same call, with `prefix` before each key, also those in its argument.
    pub(super) fn prefixed(mut self, prefix: &str) -> Self {
        let keys: Vec<&mut Value> = match (self.f, &mut self.value) {
            ("txn", Value::Array(steps)) => steps.iter_mut().filter_map(|step| step.get_mut(1)).collect(),
            ("balances", Value::Array(accounts)) => accounts.iter_mut().collect(),
            ("transfer", Value::Object(fields)) => fields.values_mut().collect(),
            _ => Vec::new(),
        };
        let texts =
            keys.into_iter().filter_map(|key| if let Value::String(text) = key { Some(text) } else { None });
        texts.chain(&mut self.key).for_each(|key| key.insert_str(0, prefix));
        self
    }

    /// A call without key, argument or result, such as `set-up`.
    #[must_use]
    pub fn bare(f: &'static str) -> Self {
        Self::new(f, None, Value::Null, Returns::Nothing)
    }

    /// A call of a function of the user's own model.
    #[must_use]
    pub fn custom(f: &'static str, key: Option<String>, value: Value) -> Self {
        Self::new(f, key, value, Returns::Anything)
    }

    /// Its key and its argument.
    #[must_use]
    pub fn arguments(&self) -> (Option<String>, Value) {
        (self.key.clone(), self.value.clone())
    }

    /// The name of its function.
    #[must_use]
    pub fn function(&self) -> &'static str {
        self.f
    }

    /// The line to send.
    #[must_use]
    pub fn line(&self, id: u64) -> String {
        let mut request = json!({"id": id, "f": self.f, "key": self.key, "value": self.value});
        if self.is_final {
            request["final"] = true.into();
        }
        format!("{request}\n")
    }

    /// Reads the response to the line with this id.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn reply(&self, id: u64, line: &[u8]) -> Result<Reply, String> {
        let mut reply: Map<String, Value> = serde_json::from_slice(line).map_err(|_| "not a JSON object")?;
        if reply.get("id").and_then(Value::as_u64) != Some(id) {
            return Err(format!("expected the id {id}"));
        }
        let error = match reply.remove("error") {
            Some(Value::String(text)) => text,
            None | Some(Value::Null) => String::new(),
            Some(other) => other.to_string(),
        };
        let value = reply.remove("value");
        match reply.get("type").and_then(Value::as_str) {
            Some("ok") => self.result(value).map(Reply::Ok),
            Some("fail") => Ok(Reply::Fail(error)),
            Some("info") => Ok(Reply::Info(error)),
            _ => Err("expected the type ok, fail or info".to_owned()),
        }
    }

    /// A result as the history records it.
    pub fn result(&self, value: Option<Value>) -> Result<Option<Value>, String> {
        self.typed_result(value.as_ref()).or_else(|why| {
            value.filter(|value| self.is_checked && self.can_record(value)).map(Some).ok_or(why)
        })
    }

    /// Whether a history can hold this result of the wrong type, so that a check reports it.
    fn can_record(&self, value: &Value) -> bool {
        match self.returns {
            Returns::Token => !value.is_null(),
            // Any other value is an ID, so this one is missing or was rounded.
            Returns::Id => false,
            Returns::Steps { .. } => steps(&self.value, value, |read| Some(read.clone())).is_some(),
            _ => true,
        }
    }

    fn typed_result(&self, value: Option<&Value>) -> Result<Option<Value>, String> {
        let (result, expected) = match self.returns {
            Returns::Nothing => return Ok(None),
            Returns::Anything => return Ok(value.cloned()),
            Returns::Integer => (value.and_then(integer), "an integer or null"),
            Returns::Members => (value.and_then(members), "a list of integers"),
            Returns::Token => (
                value.cloned().filter(is_token),
                "an integer fencing token, or a string that names this grant",
            ),
            Returns::Offset => (
                value.filter(|value| is_offset(value) || value.is_null()).cloned(),
                "a non-negative integer or null",
            ),
            Returns::Records => (value.cloned().and_then(records), "a list of [offset, integer] pairs"),
            Returns::Id => (
                value.filter(|id| !id.is_null() && is_exact(id)).cloned(),
                "an ID: not null, and with no numbers but 64-bit integers",
            ),
            Returns::Balances => {
                (value.and_then(|value| balances(&self.value, value)), "an integer or null for each account")
            }
            Returns::Steps { lists } => (
                value.and_then(|value| steps(&self.value, value, if lists { list } else { integer })),
                "the same steps, with the reads filled in",
            ),
        };
        result.map(Some).ok_or_else(|| format!("the value of `{}` must be {expected}", self.f))
    }
}

fn integer(value: &Value) -> Option<Value> {
    (value.is_i64() || value.is_null()).then(|| value.clone())
}

/// Null is the empty list.
fn integers(value: &Value) -> Option<Vec<i64>> {
    if value.is_null() { Some(Vec::new()) } else { value.as_array()?.iter().map(Value::as_i64).collect() }
}

fn members(value: &Value) -> Option<Value> {
    let mut members = integers(value)?;
    members.sort_unstable();
    Some(members.into())
}

/// Not null: workers share client processes and change sessions, so only a token tells which grant a release ends.
fn is_token(value: &Value) -> bool {
    value.is_i64() || value.is_u64() || value.is_string()
}

fn is_offset(value: &Value) -> bool {
    value.as_i64().is_some_and(|offset| offset >= 0)
}

/// Null is the empty list. The order and range of the offsets are for the checker to judge.
fn records(value: Value) -> Option<Value> {
    if value.is_null() {
        return Some(json!([]));
    }
    let is_record = |record: &Value| match record.as_array().map(Vec::as_slice) {
        Some([offset, value]) => is_offset(offset) && value.is_i64(),
        _ => false,
    };
    value.as_array()?.iter().all(is_record).then_some(value)
}

/// Whether parsing has rounded no number. Rounding could make two different IDs equal.
fn is_exact(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().all(is_exact),
        Value::Object(fields) => fields.values().all(is_exact),
        Value::Number(_) => value.is_i64() || value.is_u64(),
        Value::Null | Value::Bool(_) | Value::String(_) => true,
    }
}

fn balances(accounts: &Value, value: &Value) -> Option<Value> {
    let accounts = accounts.as_array()?;
    let is_valid = |(name, balance): (&String, &Value)| {
        integer(balance).is_some() && accounts.iter().any(|account| account == name)
    };
    value.as_object()?.iter().all(is_valid).then(|| value.clone())
}

fn list(value: &Value) -> Option<Value> {
    integers(value).map(Value::from)
}

fn steps(sent: &Value, value: &Value, result: fn(&Value) -> Option<Value>) -> Option<Value> {
    let (sent, returned) = (sent.as_array()?, value.as_array()?);
    let step = |(sent, returned): (&Value, &Value)| match returned.as_array()?.as_slice() {
        [f, key, read] if sent[0] == "r" && *f == sent[0] && *key == sent[1] => {
            Some(json!([f, key, result(read)?]))
        }
        _ => (sent == returned).then(|| sent.clone()),
    };
    (sent.len() == returned.len()).then(|| sent.iter().zip(returned).map(step).collect())?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn result(returns: Returns, argument: Value, value: &str) -> Option<Value> {
        let line = format!("{{\"id\":7,\"type\":\"ok\",\"value\":{value}}}\r\n");
        match Call::new("f", None, argument, returns).reply(7, line.as_bytes()) {
            Ok(Reply::Ok(result)) => result,
            _ => None,
        }
    }

    #[test]
    fn a_result_has_the_type_of_its_function() {
        for wrong in ["\"1\"", "1.5", "true", "[1]", "9223372036854775808"] {
            assert_eq!(result(Returns::Integer, Value::Null, wrong), None, "{wrong}");
        }
        assert_eq!(result(Returns::Integer, Value::Null, "null"), Some(Value::Null));
        assert_eq!(result(Returns::Members, Value::Null, "[2,1,2]"), Some(json!([1, 2, 2])));
        assert_eq!(result(Returns::Members, Value::Null, "[\"1\"]"), None);
        assert_eq!(result(Returns::Balances, json!(["a"]), r#"{"a":null}"#), Some(json!({"a": null})));
        assert_eq!(result(Returns::Balances, json!(["a"]), r#"{"b":1}"#), None);
        let read = Call::new("read", None, Value::Null, Returns::Integer);
        assert!(read.reply(7, br#"{"id":7,"type":"ok"}"#).is_err(), "a missing value is not null");
    }

    #[test]
    fn a_transaction_comes_back_with_only_its_reads_changed() {
        let sent = json!([["append", "a", 1], ["r", "b", null]]);
        let lists = |value| result(Returns::Steps { lists: true }, sent.clone(), value);
        assert_eq!(lists(r#"[["append","a",1],["r","b",null]]"#), Some(json!([sent[0], ["r", "b", []]])));
        for wrong in [
            r#"[["append","a",1]]"#,
            r#"[["append","a",2],["r","b",[]]]"#,
            r#"[["append","a",1],["r","a",[]]]"#,
            r#"[["append","a",1],["r","b",3]]"#,
        ] {
            assert_eq!(lists(wrong), None, "{wrong}");
        }
    }
}
