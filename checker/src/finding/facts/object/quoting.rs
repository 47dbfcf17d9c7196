//! Describes operations with long results for a finding's explanation, so that the quoted part holds what the finding is about.
//!
//! The parameter `matter` lists those elements or substrings.

use serde_json::Value;

use crate::finding::narrator::Narrator;
use crate::finding::op::Op;
use crate::finding::wording::quoted;
use crate::history::payload::CustomCall;
use crate::history::{Operation, Outcome};

/// Characters of a long string that are quoted on each side of the part that matters.
const MARGIN: usize = 24;

/// A clause that says who did what and when in the operation `op`. A long list or string that it returned is shortened around
/// the elements or substrings in `matter`.
pub(in super::super) fn clause(text: &Narrator<'_, '_>, op: Op, matter: &[Value]) -> String {
    let built_in = text.find(op).filter(|operation| CustomCall::of_operation(operation).is_none());
    let Some(operation) = built_in else { return text.clause(op) };
    let describe = |result: &Value| match result {
        Value::Array(list) => Narrator::list(list, matter),
        Value::String(string) if matches!(operation.f(), "get" | "replica-read") => excerpt(string, matter),
        Value::Null => "nothing".to_owned(),
        other => quoted(other),
    };
    let result = operation.result().filter(|_| operation.outcome() == Outcome::Ok);
    match (operation.f(), result, operation.observed()) {
        ("replica-read", Some(result), _) => {
            let node =
                operation.node().map_or_else(|| "a replica".to_owned(), |node| format!("replica {node}"));
            format!("{node} held {} {}", describe(result), text.when(operation))
        }
        ("read" | "get", Some(result), _) if !result.is_null() => {
            text.did(op, &format!("read {}", describe(result)))
        }
        ("drain", Some(result), _) => text.did(op, &format!("drained {}", describe(result))),
        (f @ ("add" | "remove"), Some(_), Some(old)) => {
            let verb = if f == "add" { "added" } else { "removed" };
            text.did(op, &format!("{verb} {} and found {}", quoted(operation.argument()), describe(old)))
        }
        ("acquire" | "release", ..) => lock(text, operation),
        _ => text.clause(op),
    }
}

fn lock(text: &Narrator<'_, '_>, operation: &Operation<'_>) -> String {
    let token = [Some(operation.argument()), operation.result()]
        .into_iter()
        .flatten()
        .rfind(|token| !token.is_null());
    match (operation.outcome(), token) {
        (Outcome::Ok, Some(token)) => {
            text.did(operation.into(), &format!("{}d the lock with token {}", operation.f(), quoted(token)))
        }
        (Outcome::Fail, _) if operation.f() == "acquire" => text.did(operation.into(), "found the lock held"),
        _ => text.clause(operation.into()),
    }
}

/// Quotes a string, shortened around the first and last occurrence of the first substring in `matter` that it contains, or else
/// to its end. `…` marks each cut.
fn excerpt(string: &str, matter: &[Value]) -> String {
    let part = matter.iter().filter_map(Value::as_str).find(|part| string.contains(part));
    let (before, length) = part.map_or((2 * MARGIN, 0), |part| (MARGIN, part.len().min(2 * MARGIN)));
    let around = |start: Option<usize>| {
        let start = start.unwrap_or(string.len());
        let from = string[..start].char_indices().rev().nth(before).map_or(0, |(at, _)| at);
        (from, string[start..].char_indices().nth(length + MARGIN).map_or(string.len(), |(at, _)| start + at))
    };
    let (from, pause) = around(part.and_then(|part| string.find(part)));
    let (resume, to) = around(part.and_then(|part| string.rfind(part)));
    let quote = |from: usize, to: usize| Value::from(&string[from..to]).to_string();
    let shown = if pause < resume {
        format!("{}…{}", quote(from, pause), quote(resume, to))
    } else {
        quote(from, to)
    };
    let mark = |is_cut: bool| if is_cut { "…" } else { "" };
    format!("{}{shown}{}", mark(from > 0), mark(to < string.len()))
}
