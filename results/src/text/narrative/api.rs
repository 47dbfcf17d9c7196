//! Formats a counterexample of the check `api` as text, for the HTML report and the bug report.
//!
//! That check compares a server's responses with a model of DynamoDB's API. A `Difference` has the expected and the actual
//! value of one `Aspect`, or part, of a response.

use growler_checker::api::{Aspect, Call, Difference, KeySchema, Projection, Request, Schema, Style};
use growler_checker::finding::Facts;
use growler_checker::finding::facts::api::{ApiFacts, Counterexample, headline};
use serde::Serialize;
use serde_json::Value;

use crate::text::words::{clip, counted, displayed, unquoted};

const LINE_CHARS_MAX: usize = 2_000;
const DIFFERENCES_MAX: usize = 6;

/// The counterexample in a finding's facts, if it has one.
pub(crate) fn counterexample(facts: &Facts) -> Option<&Counterexample> {
    let Facts::Api(ApiFacts::Mismatch { counterexample, .. }) = facts else { return None };
    Some(counterexample)
}

/// A short description of the response to the API call `f`, for an operation of the workloads `api` and `api-concurrent`.
pub(super) fn response(f: &str, response: &Value, chars_max: usize) -> String {
    let length = |list: &Value| list.as_array().map(Vec::len);
    let pages = response["Reads"][0]["Pages"].as_array();
    let shown = ["Item", "Attributes", "Items", "Responses"].iter().find_map(|name| response.get(name));
    let shown = shown.map(|value| clip(&value.to_string(), chars_max));
    match (response["Error"].as_str(), shown, pages, length(&response["Records"])) {
        (Some(error), None, ..) => format!("rejected with {}", clip(error, chars_max)),
        (Some(error), Some(item), ..) => format!("rejected with {} and {item}", clip(error, chars_max)),
        (None, Some(shown), ..) => format!("returned {shown}"),
        (None, None, Some(pages), _) => {
            let items: usize = pages.iter().filter_map(|page| length(&page["Items"])).sum();
            format!("returned {} on {}", counted(items, "item"), counted(pages.len(), "page"))
        }
        (None, None, None, Some(records)) => format!("returned {}", counted(records, "record")),
        _ if f == "GetItem" => "found nothing".to_owned(),
        _ => "ok".to_owned(),
    }
}

/// The text of a counterexample: the tables, the requests, and the expected and actual response to the last request.
#[derive(Debug, Serialize)]
pub(crate) struct ApiStory {
    pub(crate) headline: String,
    /// Whether exactly these requests were sent to the server and reproduced the difference.
    pub(crate) reproduced: bool,
    /// The definition of each table, as a line for the table and one for each index and stream.
    pub(crate) tables: Vec<Vec<String>>,
    pub(crate) requests: Vec<RequestText>,
    /// The part of the last response that is wrong.
    pub(crate) subject: String,
    /// The lines of each value that would be correct.
    pub(crate) expected: Vec<Vec<Line>>,
    pub(crate) actual: Vec<Line>,
    /// Where the actual value differs from the first expected one.
    pub(crate) differences: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct RequestText {
    pub(crate) operation: &'static str,
    /// The request's JSON body. A poll of a stream has none.
    pub(crate) body: Option<String>,
    /// What the client does besides sending the body once, such as following all pages.
    pub(crate) note: Option<String>,
}

/// One line of an expected or actual value: an attribute, an item or the whole value.
#[derive(Debug, Serialize)]
pub(crate) struct Line {
    pub(crate) text: String,
    pub(crate) differs: bool,
}

impl ApiStory {
    pub(crate) fn of(facts: &Facts) -> Option<Self> {
        let Facts::Api(ApiFacts::Mismatch { kind, features, reproduced, counterexample }) = facts else {
            return None;
        };
        let Counterexample { tables, requests, difference, .. } = counterexample;
        let actual = lines(difference.aspect, &difference.actual);
        let bound = if difference.aspect == Aspect::PageSize { "at most " } else { "" };
        let expected = difference.expected.iter().map(|value| {
            lines(difference.aspect, value).into_iter().map(|line| format!("{bound}{line}")).collect()
        });
        let expected: Vec<Vec<String>> = expected.collect();
        Some(Self {
            headline: headline(*kind, *features),
            reproduced: *reproduced,
            tables: tables.iter().map(definition).collect(),
            requests: requests.iter().map(|request| RequestText::of(request)).collect(),
            subject: subject(difference),
            actual: marked(&actual, expected.first().map_or(&[], Vec::as_slice), difference.aspect),
            expected: expected.iter().map(|lines| marked(lines, &actual, difference.aspect)).collect(),
            differences: differences(difference),
        })
    }
}

impl RequestText {
    fn of(request: &Request) -> Self {
        let note = match &request.call {
            _ if request.style == Style::Arn => Some("With the table's ARN in place of its name".to_owned()),
            Call::Poll(poll) => Some(format!(
                "All shards of the stream of {}, until the records have arrived{}",
                line(&poll.table),
                poll.iterator
                    .map(|kind| format!(", with new iterators of the type {}", word(kind)))
                    .unwrap_or_default()
            )),
            Call::ProbeStream(probe) => Some(format!("GetRecords {}", probe.question.describe())),
            Call::Search(search) => Some(format!(
                "All pages{}{}",
                if search.segments.is_some() { " of all segments" } else { "" },
                if search.rounds > 0 { ", after waiting for the index" } else { "" }
            )),
            _ => None,
        };
        let body = request.body();
        Self { operation: request.operation(), body: (!body.is_null()).then(|| body.to_string()), note }
    }
}

fn line(text: &str) -> String {
    displayed(text, LINE_CHARS_MAX)
}

/// DynamoDB's name for an enum variant, such as `KEYS_ONLY`.
fn word(constant: impl Serialize) -> String {
    unquoted(&serde_json::to_value(constant).unwrap_or_default())
}

fn definition(schema: &Schema) -> Vec<String> {
    let key = |key: &KeySchema| {
        let partition = key.partition_attributes().map(|part| (part, "partition"));
        let parts = partition.chain(key.sort_attributes().map(|part| (part, "sort")));
        let parts = parts.map(|(part, role)| format!("{role} key {} ({})", part.name, part.kind.name()));
        parts.collect::<Vec<_>>().join(", ")
    };
    let indexes = schema.indexes.iter().map(|index| {
        let projection = match &index.projection {
            Projection::Include(names) => format!("INCLUDE {}", names.join(", ")),
            other => word(other),
        };
        let scope = if index.is_global { "global" } else { "local" };
        format!("{scope} index {}: {}; projection {projection}", index.name, key(&index.key))
    });
    let stream = schema.stream.map(|view| format!("stream: {}", word(view)));
    let all = [format!("{}: {}", schema.name, key(&schema.key))].into_iter().chain(indexes).chain(stream);
    all.map(|text| line(&text)).collect()
}

/// The part of a response that a difference is about, as a noun phrase.
pub(crate) fn subject(difference: &Difference) -> String {
    let whole = match difference.aspect {
        Aspect::Items if difference.member.is_some() => "the items from the table",
        Aspect::Outcome => "the outcome",
        Aspect::Item => "the returned item",
        Aspect::Attributes => "the returned attributes",
        Aspect::Items => "the items of all pages",
        Aspect::Order => "the order of the items",
        Aspect::Count => "the total Count of all pages",
        Aspect::ScannedCount => "the total ScannedCount of all pages",
        Aspect::PageSize => "the size of the largest page",
        Aspect::Members => "the number of results",
        Aspect::Index => "the entries of the index",
        Aspect::Record => "the item's next stream record",
        Aspect::EmptyMaps => "the number of empty maps",
        Aspect::EmptyImage => "the presence of an empty image",
        Aspect::Cursor => "the presence of a LastEvaluatedKey at Limit",
        Aspect::RepeatedPage => "the repetition of a page and its cursor",
        Aspect::SharedEventId => "the presence of two records with one eventID",
        Aspect::OldRecords => "the presence of earlier records in a stream that was enabled again",
        Aspect::Reasons => "the presence of a failed member in CancellationReasons",
    };
    whole.to_owned() + &difference.member.map(|at| format!(" of member {}", at + 1)).unwrap_or_default()
}

/// Formats a value as a line for each item of a list, or each attribute of an item. Null and empty values give the line `none`.
/// For `Aspect::Order`, the value is a list of groups of tied items, which are flattened.
fn lines(aspect: Aspect, value: &Value) -> Vec<String> {
    let lines: Vec<String> = match value {
        Value::Null => Vec::new(),
        Value::Array(ties) if aspect == Aspect::Order => {
            ties.iter().filter_map(Value::as_array).flatten().map(Value::to_string).collect()
        }
        Value::Array(items) => items.iter().map(Value::to_string).collect(),
        Value::Object(members) => members.iter().map(|(name, value)| format!("{name}: {value}")).collect(),
        other => vec![unquoted(other)],
    };
    if lines.is_empty() { vec!["none".to_owned()] } else { lines }
}

/// Marks the lines that `others` lacks, counting duplicates. If the aspect is the order, marks the lines that differ
/// from the one at the same position in `others`.
fn marked(lines: &[String], others: &[String], aspect: Aspect) -> Vec<Line> {
    let count = |lines: &[String], text: &String| lines.iter().filter(|one| *one == text).count();
    let mark = |(at, text): (usize, &String)| Line {
        text: line(text),
        differs: match aspect {
            Aspect::Order => others.get(at) != Some(text),
            _ => count(&lines[..at], text) >= count(others, text),
        },
    };
    lines.iter().enumerate().map(mark).collect()
}

fn differences(difference: &Difference) -> Vec<String> {
    let mut found = Vec::new();
    match (difference.expected.as_slice(), &difference.actual) {
        ([expected @ Value::Object(_)], actual @ Value::Object(_)) => {
            compare("", Some(expected), Some(actual), &mut found);
        }
        ([Value::Array(expected)], Value::Array(actual)) if difference.aspect != Aspect::Order => {
            let (missing, extra) = (without(expected, actual), without(actual, expected));
            if let ([expected], [actual]) = (missing.as_slice(), extra.as_slice()) {
                compare("", Some(expected), Some(actual), &mut found);
            } else {
                found.extend(missing.iter().map(|item| format!("missing: {item}")));
                found.extend(extra.iter().map(|item| format!("unexpected: {item}")));
            }
        }
        _ => {}
    }
    let more = found.len().saturating_sub(DIFFERENCES_MAX);
    let listed = found.iter().take(DIFFERENCES_MAX).map(|text| line(text));
    listed.chain((more > 0).then(|| format!("and {more} more"))).collect()
}

/// The `items` that remain after each of `others` has cancelled one equal item.
fn without<'v>(items: &'v [Value], others: &[Value]) -> Vec<&'v Value> {
    let count = |items: &[Value], item: &Value| items.iter().filter(|one| *one == item).count();
    let left =
        items.iter().enumerate().filter(|(at, item)| count(&items[..*at], item) >= count(others, item));
    left.map(|(_, item)| item).collect()
}

/// Appends to `found` a sentence for each innermost value that differs, with its document path, such as `a.b[2]`.
fn compare(path: &str, expected: Option<&Value>, actual: Option<&Value>, found: &mut Vec<String>) {
    let (expected, actual) = match (expected, actual) {
        _ if expected == actual => return,
        (Some(expected), Some(actual)) => (expected, actual),
        (Some(expected), None) => return found.push(format!("{path} is missing; expected {expected}")),
        (None, actual) => {
            return found.extend(actual.map(|value| format!("{path} is {value}; expected none")));
        }
    };
    if let (Some(expected), Some(actual)) = (expected["L"].as_array(), actual["L"].as_array()) {
        for at in 0..expected.len().max(actual.len()) {
            compare(&format!("{path}[{at}]"), expected.get(at), actual.get(at), found);
        }
        return;
    }
    // A nested map is wrapped as `{"M": ...}`, but an item or an image of a stream record is not.
    let is_item = ["", "Keys", "OldImage", "NewImage"].contains(&path);
    let [ours, theirs] =
        [expected, actual].map(|value| (if is_item { value } else { &value["M"] }).as_object());
    let Some((ours, theirs)) = ours.zip(theirs) else {
        return found.push(format!("{path} is {actual}; expected {expected}"));
    };
    for name in ours.keys().chain(theirs.keys().filter(|name| !ours.contains_key(*name))) {
        let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
        compare(&path, ours.get(name), theirs.get(name), found);
    }
}
