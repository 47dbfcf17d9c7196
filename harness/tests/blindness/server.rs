//! A correct server for every simulated workload. It serves one request at a time.

use std::collections::BTreeMap;

use growler_checker::dynamodb::item::index_key;
use growler_workloads::workload::Invocation;
use serde_json::{Value, json};

/// The result of an operation, or None if its condition is false.
pub(super) type Response = Option<Value>;

#[derive(Clone)]
pub(super) struct Server {
    workload: &'static str,
    model: &'static str,
    objects: BTreeMap<String, Value>,
    /// The records of the stream, and how many were delivered.
    records: Vec<Value>,
    delivered: usize,
}

fn name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

impl Server {
    pub(super) fn new(workload: &'static str, model: &'static str) -> Self {
        Self { workload, model, objects: BTreeMap::new(), records: Vec::new(), delivered: 0 }
    }

    /// If the first operation of a request fails, so do the others.
    pub(super) fn serve(&mut self, request: &[&Invocation]) -> Vec<Response> {
        let Some(first) = self.apply(request[0]) else { return vec![None; request.len()] };
        let others = request[1..].iter().map(|op| self.apply(op));
        std::iter::once(Some(first)).chain(others).collect()
    }

    fn apply(&mut self, op: &Invocation) -> Response {
        let key = op.key.as_ref().map(ToString::to_string).unwrap_or_default();
        let argument = &op.value;
        match (self.model, op.f.as_str()) {
            (_, "txn") => return self.transact(argument.as_array()?),
            (_, "index-status") => return Some("ACTIVE".into()),
            (_, "index-read") => return Some(self.read_index(argument)),
            ("stream", "poll") => return Some(self.poll()),
            ("log", "poll") => return Some(self.poll_log(&key, argument.as_u64()?)),
            (_, "read" | "final-read" | "replica-read") => return Some(self.object(&key).clone()),
            (_, "write") => self.write(&key, argument),
            (_, "cas") if *self.object(&key) == argument[0] => self.write(&key, &argument[1]),
            (_, "cas") => return None,
            ("counter", "add") => {
                *self.object(&key) = (self.object(&key).as_i64()? + argument.as_i64()?).into();
            }
            ("log", "append") => {
                self.list(&key).push(argument.clone());
                return Some(json!([self.list(&key).len() - 1, argument]));
            }
            (_, "add" | "enqueue") => self.list(&key).push(argument.clone()),
            (_, "remove") => self.list(&key).retain(|element| element != argument),
            (_, "dequeue") if self.list(&key).is_empty() => return Some(Value::Null),
            (_, "dequeue") => return Some(self.list(&key).remove(0)),
            (_, "open") => self.object(&key)[name(&argument["account"])] = argument["balance"].clone(),
            (_, "transfer") => self.transfer(&key, argument)?,
            (model, f) => panic!("the server lacks `{f}` of the model {model}"),
        }
        Some(argument.clone())
    }

    fn object(&mut self, key: &str) -> &mut Value {
        let initial = match self.model {
            "counter" => json!(0),
            "bank" => json!({}),
            "set" | "cart" | "queue" | "unordered-queue" | "log" | "list-append" => json!([]),
            _ => Value::Null,
        };
        self.objects.entry(key.to_owned()).or_insert(initial)
    }

    fn list(&mut self, key: &str) -> &mut Vec<Value> {
        self.object(key).as_array_mut().unwrap()
    }

    fn write(&mut self, key: &str, new: &Value) {
        let old = std::mem::replace(self.object(key), new.clone());
        let event = match (old.is_null(), new.is_null()) {
            (true, _) => "INSERT",
            (false, false) => "MODIFY",
            (false, true) => "REMOVE",
        };
        if self.model == "stream" {
            let number = (self.records.len() + 1).to_string();
            self.records.push(
                json!({"shard": "s", "sequence": number, "id": number, "event": event, "key": key, "old": old, "new": new}),
            );
        }
    }

    fn poll(&mut self) -> Value {
        let first = std::mem::replace(&mut self.delivered, self.records.len());
        self.records[first..].into()
    }

    fn poll_log(&mut self, key: &str, offset: u64) -> Value {
        let records = self.list(key).iter().enumerate().skip(offset as usize).take(50);
        records.map(|(offset, value)| json!([offset, value])).collect()
    }

    fn transfer(&mut self, bank: &str, transfer: &Value) -> Option<()> {
        let amount = transfer["amount"].as_i64()?;
        let [from, to] = ["from", "to"].map(|side| name(&transfer[side]));
        let balances = self.object(bank);
        let left = balances[&from].as_i64()?.checked_sub(amount).filter(|left| *left >= 0)?;
        balances[&to] = (balances[&to].as_i64()? + amount).into();
        balances[&from] = left.into();
        Some(())
    }

    /// A read that is invoked with a value is a condition.
    fn transact(&mut self, steps: &[Value]) -> Response {
        for condition in steps.iter().filter(|step| step[0] == "r" && !step[2].is_null()) {
            if self.step(condition) != *condition {
                return None;
            }
        }
        Some(steps.iter().map(|step| self.step(step)).collect())
    }

    fn step(&mut self, step: &Value) -> Value {
        let key = name(&step[1]);
        match step[0].as_str().unwrap() {
            "w" => self.write(&key, &step[2]),
            "append" => self.list(&key).push(step[2].clone()),
            _ if self.workload == "ring" && !self.list(&key).is_empty() => {
                let list = self.list(&key);
                return json!(["r", step[1], {"length": list.len(), "last": list[list.len().saturating_sub(8)..]}]);
            }
            _ => return json!(["r", step[1], self.object(&key)]),
        }
        step.clone()
    }

    fn read_index(&self, partitions: &Value) -> Value {
        let partitions = partitions.as_array().unwrap();
        let mut entries = Vec::new();
        for (key, value) in &self.objects {
            let partition = key.split('/').next().unwrap();
            let is_covered = partitions.is_empty() || partitions.iter().any(|wanted| wanted == partition);
            if is_covered && value.as_i64().is_some_and(|value| index_key(key, value).is_some()) {
                entries.push(json!([key, value]));
            }
        }
        json!([entries])
    }
}
