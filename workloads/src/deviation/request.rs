//! An application's request, and the actions in it.

use std::collections::BTreeSet;
use std::time::Instant;

use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, CONTENT_LENGTH, EXPECT, TRANSFER_ENCODING};
use http::{HeaderValue, Request};
use serde_json::Value;

const TARGET: &str = "x-amz-target";
const API: &str = "DynamoDB_20120810";

/// An item has at most 400 KB, so a page with this `Limit` or less never ends early.
const ITEMS_IN_A_MEGABYTE: u64 = 3;

/// What a request does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Call {
    Get,
    Write,
    BatchGet,
    BatchWrite,
    TransactGet,
    TransactWrite,
    /// A Query or a Scan.
    Search,
    Statement,
    TableChange,
    /// Any other request about tables, such as `DescribeTable` or `TagResource`.
    TableMetadata,
    Streams,
    Other,
}

#[derive(Debug, Clone)]
pub(super) struct ApiRequest {
    pub(super) http: Request<Bytes>,
    pub(super) operation: String,
    pub(super) call: Call,
    /// An object, or null if the request is not understood.
    pub(super) body: Value,
    pub(super) arrived: Instant,
}

/// What a request does to one item, or a search.
pub(super) struct Action<'r> {
    pub(super) table: &'r str,
    /// Such as `Put`. Empty if the request has only one action.
    pub(super) verb: &'r str,
    /// Its expressions and other parameters.
    pub(super) parameters: &'r Value,
    /// The item or its key. Null for a search.
    pub(super) item: &'r Value,
}

impl ApiRequest {
    pub(super) fn new(mut http: Request<Bytes>) -> Self {
        // The proxy has read the whole body, may change it, and must be able to read the response.
        for header in [CONTENT_LENGTH, TRANSFER_ENCODING, EXPECT, ACCEPT_ENCODING] {
            http.headers_mut().remove(header);
        }
        let target = http.headers().get(TARGET).and_then(|target| target.to_str().ok());
        let (api, operation) = target.and_then(|target| target.split_once('.')).unwrap_or_default();
        let body = serde_json::from_slice(http.body()).ok().filter(Value::is_object).unwrap_or_default();
        let call = match operation {
            _ if api.starts_with("DynamoDBStreams") => Call::Streams,
            // The SDKs send it by themselves.
            "DescribeEndpoints" => Call::Other,
            _ if api != API || body.is_null() => Call::Other,
            "GetItem" => Call::Get,
            "PutItem" | "UpdateItem" | "DeleteItem" => Call::Write,
            "BatchGetItem" => Call::BatchGet,
            "BatchWriteItem" => Call::BatchWrite,
            "TransactGetItems" => Call::TransactGet,
            "TransactWriteItems" => Call::TransactWrite,
            "Query" | "Scan" => Call::Search,
            "ExecuteStatement" | "BatchExecuteStatement" | "ExecuteTransaction" => Call::Statement,
            "CreateTable" | "UpdateTable" | "DeleteTable" | "UpdateTimeToLive" => Call::TableChange,
            _ => Call::TableMetadata,
        };
        Self { operation: operation.to_owned(), call, body, http, arrived: Instant::now() }
    }

    /// Another request with this one's headers. The bundled store does not verify signatures.
    pub(super) fn with(&self, operation: &str, body: &Value) -> Self {
        let mut http = self.http.clone();
        *http.body_mut() = body.to_string().into();
        if let Ok(target) = HeaderValue::from_str(&format!("{API}.{operation}")) {
            http.headers_mut().insert(TARGET, target);
        }
        Self::new(http)
    }

    /// This request with one member changed.
    pub(super) fn setting(&self, member: &str, value: Value) -> Self {
        let mut body = self.body.as_object().cloned().unwrap_or_default();
        body.insert(member.to_owned(), value);

        let mut http = self.http.clone();
        *http.body_mut() = Value::from(body).to_string().into();
        Self::new(http)
    }

    /// Whether it reads or writes items, other than by PartiQL.
    pub(super) fn is_for_items(&self) -> bool {
        self.is_write() || matches!(self.call, Call::Get | Call::BatchGet | Call::TransactGet | Call::Search)
    }

    pub(super) fn is_for_tables(&self) -> bool {
        matches!(self.call, Call::TableChange | Call::TableMetadata)
    }

    /// Whether its page may end before its `Limit`.
    pub(super) fn may_reach_a_megabyte(&self) -> bool {
        self.body["Limit"].as_u64().is_none_or(|limit| limit > ITEMS_IN_A_MEGABYTE)
    }

    /// The texts of its PartiQL statements.
    pub(super) fn statements(&self) -> impl Iterator<Item = &str> {
        let lists =
            ["Statements", "TransactStatements"].into_iter().flat_map(|name| elements(&self.body[name]));
        lists.chain([&self.body]).filter_map(|one| one["Statement"].as_str())
    }

    /// Its tables, also those that only a statement or an ARN names.
    pub(super) fn named_tables(&self) -> BTreeSet<String> {
        let arns = ["StreamArn", "ResourceArn"].into_iter().filter_map(|name| self.body[name].as_str());
        let of_arns = arns.filter_map(|arn| table_name(arn).split('/').next());
        let of_statements = self.statements().filter_map(table_of_statement);

        let mut tables = self.tables();
        tables.extend(of_arns.chain(of_statements).map(str::to_owned));
        tables
    }

    pub(super) fn is_creation(&self) -> bool {
        self.call == Call::TableChange && self.operation == "CreateTable"
    }

    /// Such as `Put`, `PutItem` or `PutRequest`.
    pub(super) fn verb<'a>(&'a self, action: &Action<'a>) -> &'a str {
        if action.verb.is_empty() { &self.operation } else { action.verb }
    }

    /// Whether an action replaces or deletes its item, whatever that holds.
    pub(super) fn resets(&self, action: &Action<'_>) -> bool {
        ["Put", "Delete"].iter().any(|verb| self.verb(action).starts_with(verb))
            && ["ConditionExpression", "Expected"].iter().all(|name| action.parameters[name].is_null())
    }

    pub(super) fn is_write(&self) -> bool {
        matches!(self.call, Call::Write | Call::BatchWrite | Call::TransactWrite)
    }

    pub(super) fn is_transaction(&self) -> bool {
        matches!(self.call, Call::TransactGet | Call::TransactWrite)
    }

    /// Whether it is a read of which no part is strongly consistent.
    pub(super) fn is_eventual(&self) -> bool {
        matches!(self.call, Call::Get | Call::BatchGet | Call::Search)
            && self.actions().iter().all(|action| action.parameters["ConsistentRead"] != true)
    }

    /// What the SDKs give to a call and to all its retries.
    pub(super) fn invocation(&self) -> Option<&HeaderValue> {
        self.http.headers().get("amz-sdk-invocation-id")
    }

    pub(super) fn table(&self) -> &str {
        table_of(&self.body)
    }

    pub(super) fn tables(&self) -> BTreeSet<String> {
        let tables = self.actions().into_iter().map(|action| action.table).chain([self.table()]);
        tables.filter(|table| !table.is_empty()).map(str::to_owned).collect()
    }

    pub(super) fn actions(&self) -> Vec<Action<'_>> {
        fn action<'r>(table: &'r str, verb: &'r str, parameters: &'r Value) -> Action<'r> {
            Action { table, verb, parameters, item: parameters.get("Key").unwrap_or(&parameters["Item"]) }
        }
        let parts = members(&self.body["RequestItems"]).map(|(table, part)| (table_name(table), part));
        match self.call {
            Call::BatchGet => parts
                .flat_map(|(table, parameters)| {
                    elements(&parameters["Keys"]).iter().map(move |item| Action {
                        table,
                        verb: "Get",
                        parameters,
                        item,
                    })
                })
                .collect(),
            Call::BatchWrite => parts
                .flat_map(|(table, writes)| {
                    elements(writes)
                        .iter()
                        .flat_map(members)
                        .map(move |(verb, write)| action(table, verb, write))
                })
                .collect(),
            Call::TransactGet | Call::TransactWrite => {
                let all = elements(&self.body["TransactItems"]).iter().flat_map(members);
                all.map(|(verb, parameters)| action(table_of(parameters), verb, parameters)).collect()
            }
            Call::Get | Call::Write | Call::Search => vec![action(self.table(), "", &self.body)],
            Call::Statement | Call::TableChange | Call::TableMetadata | Call::Streams | Call::Other => {
                Vec::new()
            }
        }
    }
}

fn table_of(parameters: &Value) -> &str {
    table_name(parameters["TableName"].as_str().unwrap_or_default())
}

/// The name after the first `FROM`, `INTO` or `UPDATE`, without an index.
fn table_of_statement(statement: &str) -> Option<&str> {
    let is_keyword =
        |word: &&str| ["FROM", "INTO", "UPDATE"].iter().any(|keyword| word.eq_ignore_ascii_case(keyword));
    let name = statement.split_whitespace().skip_while(|word| !is_keyword(word)).nth(1)?;
    match name.strip_prefix('"') {
        Some(quoted) => quoted.split('"').next(),
        None => name.split(['.', ';', ')']).next(),
    }
}

/// A request may name a table by its ARN.
pub(super) fn table_name(name: &str) -> &str {
    name.rsplit_once(":table/").map_or(name, |(_, name)| name)
}

/// The elements of a list; none if it is absent.
pub(super) fn elements(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// The members of an object; none if it is absent.
pub(super) fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}
