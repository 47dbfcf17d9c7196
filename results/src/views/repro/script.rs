//! Renders the standalone Python script that reproduces a finding: its *case* (the tables and requests to replay), followed by
//! the Python modules that it needs. Recorded text appears only inside string literals.
//!
//! # Findings of `api`
//!
//! The script creates the tables of the counterexample under new names, sends exactly its requests, prints them with
//! their responses, and deletes the tables. It exits with 1 if the part of the last response that was wrong is not one of
//! the expected values, and prints both. It exits with 2 if an earlier write that must succeed fails, or an invalid one
//! is accepted. boto3's validation is off, and numbers and binary values are sent as they are written in `CASE`.
//!
//! | request | what the script adds |
//! |---|---|
//! | Query, Scan, SELECT | It follows all pages and segments. |
//! | a batch | It sends unprocessed members again. |
//! | a read of a global index | It scans the index until that matches the table, for up to `--settle`. The bug counts as reproduced if the read is then wrong 12 times in a row. An index that is still wrong after `--settle` reproduces `wrong-index-entry`. |
//! | GetRecords | It reads all shards until the records of the writes have arrived, and compares each item's records with them. |
//!
//! If one client did not reproduce the finding during the run, the bug report says so, and the script will probably not
//! either. There is no script for `api-concurrent`, or if AWS does not document a result that the script would wait for.
//!
//! # Other findings
//!
//! A script creates a table like the run's, writes the items that the finding started from, repeats up to 16 of the
//! finding's requests in rounds, and deletes the table. SDK retries are off. The requests are in `CASE`, at the top of
//! the file.
//!
//! A race does not show every time, so the rounds vary. Every third is sequential, and the others send concurrently what
//! overlapped in the run. Some rounds send several copies of each racing request, leave out nearby writes, or go through
//! the requests twice. Reads are strongly consistent except on a global index.
//!
//! Any timeout or HTTP 5xx is an error, because a write with an unknown outcome could take effect in a later round. A
//! stream may lag four times as long as `--settle`.
//!
//! A script computes the correct responses from the requests that it sends, never from the recorded responses. On a
//! server with several bugs, it may therefore report a different violation by the same requests. It accepts the
//! nonstandard responses that growler accepts, such as a table without a status, an empty item for none, or a server that
//! returns no old images.
//!
//! | findings about | the script exits with 1 if |
//! |---|---|
//! | conditions, return values, lost writes and increments, torn items, batches, transactions, tokens | no order of the requests, consistent with real time on each item, explains all responses and the final items |
//! | Query, Scan, local indexes | a page has the wrong limit, count, order or cursor, or an item is missing, repeated or outdated. Items that are written during an index read are exempt. For skipped and repeated items, some rounds delete the item at `LastEvaluatedKey`, after one of the first three pages. |
//! | `item-not-created` | an update that works on an existing item leaves an absent one absent |
//! | global indexes | an entry is wrong for `--settle`, a later write to the same partition reaches the index, and the entry stays wrong for `--settle` again. AWS gives no bound on the lag, so this check assumes one. |
//! | streams | a later write's record has arrived, and no order of the item's writes explains the records before it |
//! | TTL | an item changes, or disappears more than a second before its time by both the local clock and the server's `Date` header |
//!
//! There is no script for findings without exchanges, crashes, missed recovery deadlines, stream metadata or the quorum
//! store. Nor is there one for behaviour that DynamoDB permits, such as session anomalies and `vanished-index-entry`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use growler_checker::verdict::Anomaly;
use serde_json::{Value, json};

use super::case::{Oracle, ReproCase};
use crate::files::exchanges::body::split_padding;
use crate::text::redaction::known::masked;
use crate::text::words::clip;

const RUNTIME: &str = include_str!("python/runtime.py");
const ROUNDS: &str = include_str!("python/rounds.py");
const MODEL: &str = include_str!("python/model.py");
const ORDERING: &str = include_str!("python/ordering.py");
const ITEMS: &str = include_str!("python/items.py");
const PAGES: &str = include_str!("python/pages.py");
const GLOBAL_INDEX: &str = include_str!("python/global_index.py");
const STREAM: &str = include_str!("python/stream.py");
const TTL: &str = include_str!("python/ttl.py");
const CREATION: &str = include_str!("python/creation.py");
const ASPECTS: &str = include_str!("python/aspects.py");
const RECORDS: &str = include_str!("python/records.py");
const SEQUENCE: &str = include_str!("python/sequence.py");

/// Imports of these modules are dropped. The script contains the local modules' code, and has its own `__future__`
/// import.
const LOCAL_MODULES: [&str; 9] =
    ["__future__", "runtime", "rounds", "model", "ordering", "items", "pages", "aspects", "records"];
const LINE_CHARS_MAX: usize = 160;

pub(super) fn render(case: &ReproCase, anomaly: &Anomaly, number: usize) -> String {
    let (check, modules): (_, &[&str]) = match case.oracle {
        Oracle::Items => ("check_items", &[ORDERING, ITEMS]),
        Oracle::Pages => ("check_pages", &[ORDERING, ITEMS, PAGES]),
        Oracle::GlobalIndex => ("check_global_index", &[ORDERING, ITEMS, PAGES, GLOBAL_INDEX]),
        Oracle::Stream => ("check_stream", &[STREAM]),
        Oracle::Ttl => ("check_ttl", &[TTL]),
        Oracle::Creation => ("check_creation", &[CREATION]),
    };
    let mut fields = vec![
        ("table", case.table.clone()),
        ("items", json!(case.items)),
        ("set_up", json!(case.set_up)),
        ("steps", json!(case.steps)),
    ];
    fields.extend((case.oracle == Oracle::Pages).then(|| ("delete_cursor", json!(case.delete_cursor))));
    let reads_pages = modules.contains(&PAGES);
    fields.extend(reads_pages.then(|| ("exact_cursor", json!(case.exact_cursor))));
    let script = Script {
        table: Some(case.table["TableName"].as_str().unwrap_or_default()),
        purpose: "Creates a table, repeats the requests in CASE with retries off, and deletes the table.",
        legend: r#"Each round starts from "items" and sends "steps" in order. The requests of one step are concurrent."#,
        modules: &[&[RUNTIME, ROUNDS, MODEL][..], modules].concat(),
        main: &format!("main(CASE, {check})"),
    };
    script.render(anomaly, number, &fields)
}

/// Renders the script for a finding of the check `api`. `fields` are the entries of its `CASE`.
pub(super) fn render_sequence(fields: &[(&str, Value)], anomaly: &Anomaly, number: usize) -> String {
    let script = Script {
        table: None,
        purpose: "Creates the tables in CASE, sends its requests in order, checks the last response, and deletes the tables.",
        legend: r#"In the response to the last request, "subject" must be one of "expected". Growler got "found"."#,
        modules: &[RUNTIME, ASPECTS, RECORDS, SEQUENCE],
        main: "main(CASE)",
    };
    script.render(anomaly, number, fields)
}

struct Script<'a> {
    /// The recorded name of the table that the script calls `TABLE`.
    table: Option<&'a str>,
    purpose: &'a str,
    /// The comment on `CASE`.
    legend: &'a str,
    modules: &'a [&'a str],
    main: &'a str,
}

impl Script<'_> {
    fn render(&self, anomaly: &Anomaly, number: usize, fields: &[(&str, Value)]) -> String {
        let Self { table, purpose, legend, modules, main } = *self;
        let mut imports = BTreeSet::new();
        let code: String = modules.iter().map(|module| inline(module, &mut imports)).collect();
        let (plain, from): (Vec<_>, Vec<_>) =
            imports.into_iter().partition(|line| line.starts_with("import "));
        let imports = [plain, from].concat().join("\n");
        let printer = Printer { table };
        let finding = ("finding", json!(format!("{}: {}", anomaly.kind, clip(&anomaly.explanation, 1_000))));
        let fields = std::iter::once(&finding).chain(fields);
        let fields: String =
            fields.map(|(name, value)| format!("    \"{name}\": {},\n", printer.literal(value, 1))).collect();
        let table = table.map_or("", |_| "TABLE = \"repro-\" + uuid.uuid4().hex[:12]\n\n");
        format!(
            r#"#!/usr/bin/env python3
"""Reproduces an anomaly that growler found. Needs Python 3.10 or newer and boto3.

    python3 finding-{number}.py http://127.0.0.1:8000

{purpose}
Exits with 1 if it observes the anomaly, 0 if it does not, and 2 on any error.
"""

from __future__ import annotations

{imports}

{table}# {legend}
CASE: dict[str, Any] = {{
{fields}}}
{code}

if __name__ == "__main__":
    sys.exit({main})
"#
        )
    }
}

/// Returns a module's code for inclusion in the script, with its docstring turned into a comment. Its imports are moved
/// to `imports`, one name per line.
fn inline(module: &str, imports: &mut BTreeSet<String>) -> String {
    let (docstring, rest) = module.trim_start_matches('"').split_once("\"\"\"").unwrap_or(("", module));
    let mut code = Vec::new();
    for line in rest.lines() {
        match line.strip_prefix("from ").and_then(|line| line.split_once(" import ")) {
            Some((source, _)) if LOCAL_MODULES.contains(&source) => {}
            Some((source, names)) => {
                imports.extend(names.split(", ").map(|name| format!("from {source} import {name}")));
            }
            None if line.starts_with("import ") => drop(imports.insert(line.to_owned())),
            None => code.push(line),
        }
    }
    let comment: Vec<_> = docstring.lines().map(|line| format!("# {line}").trim_end().to_owned()).collect();
    format!("\n\n# {}\n{}\n\n{}\n", "-".repeat(100), comment.join("\n"), code.join("\n").trim())
}

/// A formatter of JSON as Python literals. It replaces the string `table`, the recorded table's name, with the variable
/// `TABLE`.
struct Printer<'a> {
    table: Option<&'a str>,
}

impl Printer<'_> {
    fn literal(&self, value: &Value, depth: usize) -> String {
        let inner = |value| self.literal(value, depth + 1);
        let (open, close, parts): (_, _, Vec<_>) = match value {
            Value::Null => return "None".to_owned(),
            Value::Bool(true) => return "True".to_owned(),
            Value::Bool(false) => return "False".to_owned(),
            Value::Number(number) => return number.to_string(),
            Value::String(text) => return self.string(text),
            Value::Array(elements) => ('[', ']', elements.iter().map(inner).collect()),
            Value::Object(fields) => (
                '{',
                '}',
                fields
                    .iter()
                    .map(|(name, value)| format!("{}: {}", self.string(name), inner(value)))
                    .collect(),
            ),
        };
        let (line, indent) = (parts.join(", "), "    ".repeat(depth));
        if indent.len() + line.len() <= LINE_CHARS_MAX && !line.contains('\n') {
            return format!("{open}{line}{close}");
        }
        let lines: String = parts.iter().map(|part| format!("{indent}    {part},\n")).collect();
        format!("{open}\n{lines}{indent}{close}")
    }

    fn string(&self, text: &str) -> String {
        match split_padding(text) {
            _ if Some(text) == self.table => "TABLE".to_owned(),
            Some((before, pad, count, "")) => format!("{} + {} * {count}", quoted(before), quoted(pad)),
            Some((before, pad, count, after)) => {
                format!("{} + {} * {count} + {}", quoted(before), quoted(pad), quoted(after))
            }
            None => quoted(text),
        }
    }
}

/// Formats `text` as a Python string literal in printable ASCII, with known secrets masked.
fn quoted(text: &str) -> String {
    let mut literal = String::from('"');
    for c in masked(text).chars() {
        let _ = match c {
            '"' | '\\' => write!(literal, "\\{c}"),
            ' '..='~' => write!(literal, "{c}"),
            '\0'..='\u{ffff}' => write!(literal, "\\u{:04x}", u32::from(c)),
            _ => write!(literal, "\\U{:08x}", u32::from(c)),
        };
    }
    literal + "\""
}
