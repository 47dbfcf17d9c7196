//! The evidence of a finding in a history: a row for each operation, with its time, client, node, call and outcome.

use growler_checker::finding::action::Action;
use growler_checker::finding::citations::cited_operations;
use growler_checker::finding::facts::register::RegisterFacts;
use growler_checker::finding::wording::who;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::{Operation, Outcome};
use growler_checker::verdict::Anomaly;
use serde_json::Value;

use crate::analysis::finding_context::missed_write;
use crate::files::contents::Contents;
use crate::text::narrative::label::{Label, brief, is_of_bank};
use crate::text::narrative::returned;
use crate::text::words::{clipped, counted, seconds};

/// The most operations shown. The wrong response, and the operation that it contradicts, are always among them.
const ROWS_MAX: usize = 6;

pub(super) struct Excerpt {
    pub(super) rows: Vec<Vec<String>>,
    /// Whether it has the whole proof.
    pub(super) is_complete: bool,
}

/// The operations that decide a finding, by their indexes.
struct Roles {
    /// The responses at which the contradiction shows.
    wrong: Vec<u64>,
    /// The operation that those responses contradict.
    contradicted: Option<u64>,
    /// The write that one of two diverged replicas missed.
    missed: Option<u64>,
    /// The operations that the finding's explanation names, such as the delete before a resurrection.
    cited: Vec<u64>,
}

impl Roles {
    fn of(contents: &Contents<'_>, finding: &Finding) -> Self {
        let details = contents.details(finding, false);
        let mut wrong = Vec::from_iter(details.wrong);
        // A second wrong response is what distinguishes a lost write from a stale read.
        if let Facts::Register(RegisterFacts::RolledBack { again, .. }) = &finding.facts {
            wrong.extend(again.index());
        }
        let missed = missed_write(contents, &finding.facts).map(|write| write.index);
        let cited = cited_operations(finding);
        Self { wrong, contradicted: details.contradicts, missed, cited }
    }
}

/// A row for each of at most `ROWS_MAX` operations of a finding, and one that counts the rest of its proof. `None`
/// if the history has no operation of the proof.
pub(super) fn excerpt(contents: &Contents<'_>, finding: &Finding) -> Option<Excerpt> {
    let anomaly = &finding.anomaly;
    if contents.proof(anomaly).is_empty() {
        return None;
    }
    let roles = Roles::of(contents, finding);
    let shown = selected(contents, anomaly, &roles);

    let is_of_bank = is_of_bank(anomaly, &finding.facts);
    let mut rows = Vec::new();
    for op in &shown {
        let call = Label { with_key: needs_key(op, anomaly), is_of_bank }.of(op);
        let mut cells = vec![start(op, contents.has_times()), who(op), location(op), call];
        let notes: Vec<_> = outcome(op).into_iter().chain(remark(op, &shown, &roles)).collect();
        cells.push(notes.join("  "));
        rows.push(cells);
    }

    let is_shown = |index: &&u64| shown.iter().any(|op| op.invocation.index == **index);
    let omitted = anomaly.ops.len() - anomaly.ops.iter().filter(is_shown).count();
    if omitted > 0 {
        let more = format!("and {}", counted(omitted, "more operation"));
        rows.push(vec!["…".to_owned(), String::new(), String::new(), more]);
    }
    Some(Excerpt { rows, is_complete: omitted == 0 })
}

/// At most `ROWS_MAX` operations to show, in the order of their invocations. Those in `roles` take priority, then the latest of
/// the proof, then the writes that the chosen reads saw.
fn selected<'h>(contents: &Contents<'h>, anomaly: &Anomaly, roles: &Roles) -> Vec<&'h Operation<'h>> {
    let decisive = roles
        .wrong
        .iter()
        .copied()
        .chain(roles.contradicted)
        .chain(roles.missed)
        .chain(roles.cited.iter().copied());
    let decisive = decisive.filter_map(|index| contents.operation(index));

    let mut shown: Vec<&Operation<'_>> = Vec::new();
    for op in decisive.chain(contents.proof(anomaly).into_iter().rev()) {
        add_row(&mut shown, op);
    }

    // An excerpt of a long history may lack the write that a read saw, and have another of the same value.
    let has_all_writers = |read: &Operation<'_>| {
        contents.abridged.is_none() || (contents.has_all_of(anomaly) && read.key() == anomaly.key.as_ref())
    };
    let reads = Vec::from_iter(shown.iter().copied().filter(|op| is_read(op) && has_all_writers(op)));
    for write in reads.into_iter().filter_map(|read| only_writer(contents, read)) {
        add_row(&mut shown, write);
    }
    shown.sort_by_key(|op| op.call);
    shown
}

/// Adds an operation to those `shown`, if it is not among them and there is room.
fn add_row<'h>(shown: &mut Vec<&'h Operation<'h>>, op: &'h Operation<'h>) {
    if shown.len() < ROWS_MAX && shown.iter().all(|other| other.index != op.index) {
        shown.push(op);
    }
}

/// The write of the value that a read returned, if only one operation wrote that value to its key.
fn only_writer<'h>(contents: &Contents<'h>, read: &Operation<'h>) -> Option<&'h Operation<'h>> {
    let value = returned(read).filter(|value| !value.is_null())?;
    let mut writers =
        contents.operations.iter().filter(|op| op.key() == read.key() && written(op) == Some(value));
    writers.next().filter(|_| writers.next().is_none())
}

fn start(op: &Operation<'_>, has_times: bool) -> String {
    match op.carried() {
        Some(_) => "earlier".to_owned(),
        None if has_times => seconds(op.start_ns()),
        None => format!("event {}", op.index),
    }
}

/// The node that the operation went through, after its region if it has one. Empty if neither is known.
fn location(op: &Operation<'_>) -> String {
    let region = op.invocation.extra().region.as_ref().map(ToString::to_string);
    let names: Vec<_> = region.into_iter().chain(op.node().map(str::to_owned)).collect();
    clipped(&names.join(" "))
}

/// Whether the row of an operation must name its key.
fn needs_key(op: &Operation<'_>, anomaly: &Anomaly) -> bool {
    // A call on several items is recorded as one operation for each. Name the key, or `Query → nothing` would suggest
    // that the whole Query was empty.
    let is_one_of_many = matches!(op.api(), Some("Query" | "Scan" | "BatchGetItem" | "BatchWriteItem"));
    is_one_of_many || op.key() != anomaly.key.as_ref()
}

/// The text of an operation's outcome. `None` for a successful read, because its label already shows its result.
fn outcome(op: &Operation<'_>) -> Option<String> {
    if let Some(write) = op.carried() {
        return Some(format!("acknowledged at {}", clipped(&write.acknowledged)));
    }
    let error = op.completion.and_then(|end| end.error_name()).map(|name| format!(" ({})", clipped(name)));
    let error = error.unwrap_or_default();
    Some(match (op.outcome(), op.observed()) {
        (Outcome::Ok, _) if is_read(op) => return None,
        (Outcome::Ok, Some(old)) if written(op).is_some() => format!("ok, replaced {}", brief(old)),
        (Outcome::Ok, Some(found)) => format!("ok, found {}", brief(found)),
        (Outcome::Ok, None) => "ok".to_owned(),
        (Outcome::Fail, Some(found)) if op.condition_failed() => format!("rejected, found {}", brief(found)),
        (Outcome::Fail, _) if op.condition_failed() => "rejected".to_owned(),
        (Outcome::Fail, _) => format!("failed{error}"),
        (Outcome::Info, _) => format!("indeterminate{error}"),
    })
}

fn is_read(op: &Operation<'_>) -> bool {
    Action::of(op).is_read()
}

/// The `←` remark for `op` if it is a wrong response, or a write that a replica missed, and otherwise `None`. It names
/// the conflicting write or read if that is among the operations `shown`.
fn remark(op: &Operation<'_>, shown: &[&Operation<'_>], roles: &Roles) -> Option<String> {
    if roles.missed == Some(op.index) {
        return Some("← a replica missed this write".to_owned());
    }
    if !roles.wrong.contains(&op.index) {
        return None;
    }

    let mut others = shown.iter().filter(|other| other.index != op.index && is_acknowledged_write(other));
    let rival = others.clone().find(|write| has_replaced_what_it_saw(write, op));
    let contradicted = others.find(|write| roles.contradicted == Some(write.index));
    Some(match (rival, contradicted) {
        (Some(write), _) if is_acknowledged_write(op) => match seen(op).filter(|old| !old.is_null()) {
            Some(old) => format!("← {} also replaced {}", write_name(write), brief(old)),
            None => format!("← {} also found no item", write_name(write)),
        },
        (Some(write), _) => match seen(op).filter(|old| !old.is_null()) {
            Some(old) => format!("← {} had replaced {}", write_name(write), brief(old)),
            None => format!("← this contradicts {}", write_name(write)),
        },
        (None, Some(write)) if seen(op).is_some() => format!("← this contradicts {}", write_name(write)),
        (None, _) => match contradicted_read(op, shown, roles) {
            Some(value) => format!("← this contradicts the read of {}", brief(value)),
            None => "← the anomaly shows here".to_owned(),
        },
    })
}

/// The number that another read in `shown` returned, if the read `op` contradicts that read.
fn contradicted_read<'h>(op: &Operation<'_>, shown: &[&Operation<'h>], roles: &Roles) -> Option<&'h Value> {
    let other =
        shown.iter().find(|other| roles.contradicted == Some(other.index) && other.index != op.index)?;
    returned(other).filter(|value| is_read(op) && is_read(other) && value.is_number())
}

fn is_acknowledged_write(op: &Operation<'_>) -> bool {
    op.outcome() == Outcome::Ok && written(op).is_some()
}

/// The value that an operation observed: the result of a read, or the old image of a write.
fn seen<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    if is_read(op) { returned(op) } else { op.observed() }
}

/// Whether `write` replaced the value that `op` saw. Unless `op` replaced it too, the write must have completed first.
fn has_replaced_what_it_saw(write: &Operation<'_>, op: &Operation<'_>) -> bool {
    let is_same_value = write.key() == op.key() && seen(op).is_some() && write.observed() == seen(op);
    let is_before = write.ret.is_some_and(|completion| completion < op.call);
    is_same_value && (is_before || is_acknowledged_write(op))
}

/// Names a write in a remark: `the write of 17`, or `the delete`.
fn write_name(write: &Operation<'_>) -> String {
    let value = written(write).filter(|value| !value.is_null());
    value.map_or_else(|| "the delete".to_owned(), |value| format!("the write of {}", brief(value)))
}

/// The value that an operation wrote to a register. JSON null for a delete.
fn written<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    Action::of(op).written()
}
