//! The *case* that a finding's reproduction script replays: a table, its initial items, and the finding's requests in *steps*.
//!
//! The requests of one step overlapped in time. An *exchange* is one recorded request with its response.

use std::collections::BTreeSet;

use growler_checker::anomaly::descriptor::{Descriptor, Script};
use growler_checker::anomaly::dynamodb::{ITEM_NOT_CREATED, WRONG_CURSOR};
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::dynamodb::{global_table, restore};
use growler_checker::verdict::Anomaly;
use serde_json::{Value, json};

use super::initial_items;
use super::request::Request;
use crate::files::exchanges::items::ItemKey;
use crate::files::exchanges::{Exchange, FindingExchanges, Role};
use crate::files::test_file::TestFile;

/// The most requests that a script replays. It needs a thread for each, and searches their possible orders.
const REQUESTS_MAX: usize = 16;

/// How a script decides whether it has seen the anomaly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Oracle {
    Items,
    Pages,
    GlobalIndex,
    Stream,
    Ttl,
    Creation,
}

#[derive(Debug)]
pub(super) struct ReproCase {
    pub(super) oracle: Oracle,
    /// The parameters of `CreateTable`.
    pub(super) table: Value,
    pub(super) items: Vec<Value>,
    /// Requests that change the table once it holds the items.
    pub(super) set_up: Vec<Value>,
    /// The requests of one step overlapped in time.
    pub(super) steps: Vec<Vec<Value>>,
    /// Whether some rounds delete the item at `LastEvaluatedKey` between two pages.
    pub(super) delete_cursor: bool,
    /// Whether a `LastEvaluatedKey` without the index key counts as the anomaly.
    pub(super) exact_cursor: bool,
}

impl ReproCase {
    /// Derives the case from a finding's exchanges and those of the run's `set_up`. The error says why there can be no
    /// script.
    pub(super) fn derive(
        anomaly: &Anomaly,
        finding: &FindingExchanges,
        set_up: &[Exchange],
        test: &TestFile,
    ) -> Result<Self, &'static str> {
        // Reject the findings that a script cannot reproduce.
        if test.options.get("store").is_some_and(|store| store == "quorum") {
            return Err(
                "the quorum store's guarantees depend on versions and replicas that boto3 cannot see",
            );
        }
        if test.workload == "api-concurrent" {
            return Err("scripts that race know only the items and expressions of the other workloads");
        }
        if finding.check == restore::NAME || test.workload.starts_with(global_table::NAME) {
            return Err("scripts use one table in one region, and cannot replicate or restore it");
        }
        let script = Descriptor::of(&anomaly.kind).map_or(Script::Replay, |kind| kind.script);
        match script {
            Script::Permitted => return Err(PERMITTED),
            Script::Unsupported(reason) => return Err(reason),
            Script::Replay | Script::DeleteCursor | Script::RepeatToken | Script::ReuseToken => {}
        }
        if !finding.exchanges.iter().any(|exchange| exchange.role == Role::Proof) {
            return Err("the exchanges of the finding's operations were not kept");
        }
        // Collect the reads and writes of items, in the order in which they were sent.
        let key = anomaly.key.as_ref().map(ToString::to_string);
        let mut requests: Vec<_> = finding.exchanges.iter().filter_map(Request::parse).collect();
        if requests.iter().any(|request| request.is_in_other_dialect() && !request.is_nearby()) {
            return Err("scripts that race know only expressions, not PartiQL or legacy parameters");
        }
        requests.retain(|request| request.is_about_items() && !request.is_in_other_dialect());
        requests.index_sort_by_key(|request| request.exchange.sent_ns);
        let name = requests.iter().find_map(Request::table).ok_or(NO_REQUESTS)?.to_owned();
        // A script must touch no table but the one that it creates.
        requests.retain(|request| request.table() == Some(&name));
        // Recover the table's definition, and the later changes to it that these requests depend on.
        let mut set_up: Vec<_> = set_up.iter().filter_map(Request::parse).collect();
        set_up.retain(|request| request.table() == Some(&name));
        let table = definition(&set_up).ok_or("the table's definition was not recorded")?;
        set_up.retain(|change| is_needed(change, &requests));

        // Choose how the script detects the anomaly, which decides the requests and initial items that it needs.
        let oracle = match anomaly.kind == ITEM_NOT_CREATED {
            true => Oracle::Creation,
            false => oracle(finding, &table, &set_up, &requests),
        };
        if matches!(oracle, Oracle::Stream | Oracle::Ttl) {
            keep_one_item(&mut requests, key.as_deref())?;
        }
        let items = match oracle {
            Oracle::Ttl | Oracle::Creation => Vec::new(),
            _ => initial_items::estimate(&requests, &table, key.as_deref()),
        };
        let mut steps = steps(replayed(requests, &table), test, oracle);
        complete_token_pair(&mut steps, script, &table);
        let set_up =
            set_up.iter().map(|change| json!({"api": change.api(), "params": change.params})).collect();
        let (delete_cursor, exact_cursor) = (script == Script::DeleteCursor, anomaly.kind == WRONG_CURSOR);
        Ok(Self { oracle, table, items, set_up, steps, delete_cursor, exact_cursor })
    }
}

const PERMITTED: &str =
    "DynamoDB's documentation does not rule this out, so a script could accuse a correct server";
const NO_REQUESTS: &str = "the finding has no request that a script can repeat";

/// The `CreateTable` parameters for the script's table, from the run's set-up requests. A run with `--table` recorded
/// only a `DescribeTable`, so they are built from its key schema, with string keys. `None` if neither was recorded.
fn definition(set_up: &[Request<'_>]) -> Option<Value> {
    let find = |api| set_up.iter().find(|request| request.api() == api);
    if let Some(create) = find("CreateTable") {
        return Some(create.params.clone());
    }
    let describe = find("DescribeTable")?;
    let key = describe.response["Table"]["KeySchema"].as_array()?;
    let attribute = |part: &Value| json!({"AttributeName": part["AttributeName"], "AttributeType": "S"});
    Some(json!({
        "TableName": describe.table(),
        "KeySchema": key,
        "AttributeDefinitions": key.iter().map(attribute).collect::<Value>(),
        "BillingMode": "PAY_PER_REQUEST",
    }))
}

/// Whether the script must repeat a set-up request: one that configures TTL, or adds an index that `requests` read.
fn is_needed(change: &Request<'_>, requests: &[Request<'_>]) -> bool {
    let added = &change.params["GlobalSecondaryIndexUpdates"][0]["Create"]["IndexName"];
    let is_read = requests.iter().any(|request| request.params.get("IndexName") == Some(added));
    change.api() == "UpdateTimeToLive" || (change.api() == "UpdateTable" && is_read)
}

fn reads_global_index(request: &Request<'_>, table: &Value) -> bool {
    let mut local = table["LocalSecondaryIndexes"].as_array().into_iter().flatten();
    request.params.get("IndexName").is_some_and(|name| local.all(|index| index["IndexName"] != *name))
}

fn oracle(
    finding: &FindingExchanges,
    table: &Value,
    set_up: &[Request<'_>],
    requests: &[Request<'_>],
) -> Oracle {
    if set_up.iter().any(|change| change.api() == "UpdateTimeToLive") {
        Oracle::Ttl
    } else if finding.check == "stream"
        || finding.exchanges.iter().any(|exchange| exchange.api == "GetRecords")
    {
        Oracle::Stream
    } else if requests.iter().any(|request| reads_global_index(request, table)) {
        Oracle::GlobalIndex
    } else if requests.iter().any(Request::is_paged) {
        Oracle::Pages
    } else {
        Oracle::Items
    }
}

/// Keeps only the single-item requests about one written item: that of `key` if it was written, or else the first. Fails if
/// there is no single-item write.
fn keep_one_item(requests: &mut Vec<Request<'_>>, key: Option<&str>) -> Result<(), &'static str> {
    let item = |request: &Request<'_>| ItemKey::of(request.params.get("Key").or(request.params.get("Item"))?);
    let written = requests.iter().filter(|request| request.is_write()).filter_map(item);
    let chosen = written.min_by_key(|item| !key.is_some_and(|key| item.is(key))).ok_or(NO_REQUESTS)?;
    requests.retain(|request| item(request).as_ref() == Some(&chosen));
    Ok(())
}

/// The requests as the script sends them, in order of time, each with the nanoseconds at which it was sent and its
/// response received. Only the `REQUESTS_MAX` most relevant are kept. The script follows cursors and segments itself, so
/// the pages of a read become one request. Reads become strongly consistent except on a global index, because an
/// eventually consistent read may return any older value.
fn replayed<'a>(mut requests: Vec<Request<'a>>, table: &Value) -> Vec<(Request<'a>, [u64; 2])> {
    let mut merged: Vec<(Request<'a>, [u64; 2])> = Vec::new();
    requests.index_sort_by_key(|request| (request.exchange.role, request.exchange.secondary));
    for mut request in requests {
        if matches!(request.api(), "GetItem" | "Query" | "Scan") && !reads_global_index(&request, table) {
            request.params["ConsistentRead"] = true.into();
        }
        let batch = request.params.get_mut("RequestItems").and_then(Value::as_object_mut);
        for keys in batch.into_iter().flat_map(|tables| tables.values_mut()).filter(|keys| keys.is_object()) {
            keys["ConsistentRead"] = true.into();
        }
        if let Some(params) = request.params.as_object_mut() {
            params.remove("ExclusiveStartKey");
            params.entry("Segment").and_modify(|segment| *segment = 0.into());
        }
        let Exchange { op, sent_ns, received_ns, .. } = *request.exchange;
        let same_read = |other: &Request<'_>| {
            other.is_paged() && other.exchange.op == op && other.params == request.params
        };
        match merged.iter_mut().find(|(other, _)| same_read(other)) {
            Some((_, span)) => *span = [span[0].min(sent_ns), span[1].max(received_ns)],
            None => merged.push((request, [sent_ns, received_ns])),
        }
    }
    merged.truncate(REQUESTS_MAX);
    merged.index_sort_by_key(|(_, span)| *span);
    merged
}

/// Turns requests, each with the times at which it was sent and completed, into the script's steps. Requests that
/// overlapped in time share a step. Each entry names its node by index. For `Oracle::Ttl` it also has its Unix time, and
/// otherwise a write that is only context for the finding is marked `optional`.
fn steps(requests: Vec<(Request<'_>, [u64; 2])>, test: &TestFile, oracle: Oracle) -> Vec<Vec<Value>> {
    let started_ms = test.timings.started.parse().map_or(0, jiff::Timestamp::as_millisecond);
    let (mut steps, mut busy_until) = (Vec::<Vec<Value>>::new(), 0);
    for (request, [sent_ns, received_ns]) in requests {
        let node = test.nodes.iter().position(|node| *node == request.exchange.node).unwrap_or(0);
        let mut entry = json!({"api": request.api(), "node": node, "params": request.params});
        if oracle == Oracle::Ttl {
            entry["time"] = ((started_ms as f64 + (sent_ns / 1_000_000) as f64) / 1e3).into();
        } else if request.is_nearby() {
            entry["optional"] = true.into();
        }
        match steps.last_mut() {
            Some(step) if sent_ns < busy_until => step.push(entry),
            _ => steps.push(vec![entry]),
        }
        busy_until = busy_until.max(received_ns);
    }
    steps
}

/// Adds the missing use of each transaction's `ClientRequestToken`, unless a token already occurs twice.
/// `Script::RepeatToken` appends a copy of the transaction, `Script::ReuseToken` prepends a different one with the same
/// token, and other scripts add nothing. A finding may hold only one use, if the first was long before or the second was
/// a duplicate that a fault delivered.
fn complete_token_pair(steps: &mut Vec<Vec<Value>>, script: Script, table: &Value) {
    let own = steps.iter().flatten().filter(|entry| entry.get("optional").is_none());
    let uses: Vec<Value> = own.filter(|entry| entry["api"] == "TransactWriteItems").cloned().collect();
    let tokens: BTreeSet<_> =
        uses.iter().map(|entry| entry["params"]["ClientRequestToken"].as_str()).collect_tree();
    if tokens.len() < uses.len() {
        return;
    }
    for mut entry in uses {
        if script == Script::RepeatToken {
            steps.push(vec![entry]);
        } else if script == Script::ReuseToken {
            let names = table["KeySchema"].as_array().into_iter().flatten();
            let names = names.filter_map(|part| part["AttributeName"].as_str());
            let item: Value = names.map(|name| (name, json!({"S": "first-use"}))).collect();
            entry["params"]["TransactItems"] =
                json!([{"Put": {"TableName": table["TableName"], "Item": item}}]);
            steps.insert(0, vec![entry]);
        }
    }
}
