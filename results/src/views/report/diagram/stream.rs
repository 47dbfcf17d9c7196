//! A stream's records: expected against observed.
//!
//! The records of one item in the order of delivery, each beside the write that its images describe.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::dynamodb::stream::{Change, StreamRecord};
use growler_checker::finding::facts::dynamodb::stream::{Evidence, Record, StreamFacts, Write};
use growler_checker::history::{Key, Operation, Outcome, POLL};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::table::{Link, Part, Summary, api, delay, find, fold, is_write, json, list, text};
use super::{Diagram, Subject};
use crate::text::words::{counted, seconds};

/// How many records are shown before and after the violation.
const NEIGHBOURS: usize = 2;

#[derive(Debug, Serialize)]
struct View {
    summary: Summary,
    key: String,
    writes: String,
    records: String,
    rows: Vec<Row>,
}

#[derive(Debug, Default, Serialize)]
struct Row {
    folded: Option<String>,
    write: Option<WriteCells>,
    record: Option<RecordCells>,
    /// The record repeats an earlier one.
    is_copy: bool,
    /// The row's mark, or empty. The violations are `lost`, `again` (a duplicate), `phantom`, `early` and `late` (two
    /// swapped records), `event` (a wrong event name) and `old` (a wrong old image). `proof` marks an old image that
    /// shows a lost change, `first` the original of a duplicate, and `between` the folded rows between two swapped
    /// records.
    mark: &'static str,
}

#[derive(Debug, Serialize)]
struct WriteCells {
    link: Link,
    change: String,
    time: String,
}

#[derive(Debug, Serialize)]
struct RecordCells {
    sequence: String,
    event: String,
    old: String,
    new: String,
    poll: Link,
}

struct Delivery<'h> {
    poll: &'h Operation<'h>,
    record: StreamRecord,
}

/// The writes to the item that a finding is about, and the item's stream records in the order of delivery.
struct Log<'h> {
    key: String,
    writes: BTreeMap<Change, &'h Operation<'h>>,
    deliveries: Vec<Delivery<'h>>,
}

/// A violation's summary, and the records to mark for it.
struct Violation {
    summary: Summary,
    /// The positions of the marked records, in order, each with a value for `Row::mark`.
    marks: Vec<(usize, &'static str)>,
    /// A lost change, and the position of the record that it had to precede, if any.
    lost: Option<(Change, Option<usize>)>,
}

fn violation(marks: Vec<(usize, &'static str)>, [headline, expected, observed]: [String; 3]) -> Violation {
    Violation { summary: Summary { headline, expected, observed }, marks, lost: None }
}

pub(super) fn draw(subject: Subject<'_>, facts: &StreamFacts) -> Option<Diagram> {
    let log = Log::new(subject)?;
    let violation =
        delivery_violation(subject, facts, &log.key).or_else(|| record_violation(facts, &log.key))?;
    // The facts come from a file and may belong to another history, so their positions are checked.
    let records = log.deliveries.len();
    if violation.marks.iter().any(|(at, _)| *at >= records)
        || violation.lost.is_some_and(|(_, at)| at > Some(records))
    {
        return None;
    }
    let acknowledged = log.writes.values().filter(|write| write.outcome() == Outcome::Ok).count();
    let view = View {
        rows: log.rows(&violation),
        summary: violation.summary,
        writes: counted(acknowledged, "acknowledged write"),
        records: counted(log.deliveries.len(), "record"),
        key: log.key,
    };
    Some(Diagram::new("stream.html", &view))
}

impl<'h> Log<'h> {
    fn new(subject: Subject<'h>) -> Option<Self> {
        let (key, operations) = (subject.finding.anomaly.key.as_ref()?, subject.contents.operations);
        let change = |op: &Operation<'_>| Change::of(op.argument()).filter(|_| is_write(op));
        let of_item =
            |record: &&Value| Key::deserialize(&record["key"]).unwrap_or_else(|_| "(none)".into()) == *key;
        let deliveries = operations.iter().filter(|op| op.f() == POLL).flat_map(|poll| {
            let records = poll.result().map_or(&[][..], list).iter().filter(of_item);
            records.filter_map(move |record| {
                Some(Delivery { poll, record: StreamRecord::deserialize(record).ok()? })
            })
        });
        let on_key = operations.iter().filter(|op| op.key() == Some(key));
        let writes: BTreeMap<_, _> = on_key.filter_map(|op| Some((change(op)?, op))).collect_tree();
        Some(Self { key: text(&key.to_string()), deliveries: deliveries.collect(), writes })
    }

    /// The index in `deliveries` of the first record of `change`. `None` if it was never delivered.
    fn position(&self, change: Change) -> Option<usize> {
        self.deliveries.iter().position(|one| one.record.change() == Some(change))
    }

    fn rows(&self, violation: &Violation) -> Vec<Row> {
        let lost = violation.lost.map(|(change, at)| (change, at.unwrap_or(self.deliveries.len())));
        let marked = || violation.marks.iter().map(|(at, _)| *at);
        let first = marked().chain(lost.map(|(_, at)| at)).min().unwrap_or(0);
        let last = marked().max().unwrap_or(first);
        let is_crossing = violation.marks.iter().any(|(_, mark)| *mark == "early");
        let is_between = |at| is_crossing && first < at && at < last;
        // The record that follows a lost one already counts as a neighbour.
        let end = last + NEIGHBOURS + usize::from(lost.is_none());
        let is_near = |at: usize| at + NEIGHBOURS >= first && at < end && (at <= first || at >= last);
        let is_shown = |at| is_near(at) || (!is_crossing && at == first + 1 && at + 1 == last);
        let mut listed: BTreeSet<Change> =
            self.deliveries.iter().filter_map(|one| one.record.change()).collect_tree();
        listed.extend(lost.map(|(change, _)| change));
        let undelivered = |change, mark| Row { write: self.write_cells(change), mark, ..Row::default() };
        let gap = |at| lost.filter(|lost| lost.1 == at).map(|(change, _)| undelivered(change, "lost"));
        let mut rows = Vec::new();
        for part in fold(self.deliveries.len(), is_shown) {
            let at = match part {
                Part::Shown(at) => at,
                Part::Folded(run) => {
                    let mark = if is_between(run.start) { "between" } else { "" };
                    rows.push(Row {
                        folded: Some(counted(run.len(), "other record")),
                        mark,
                        ..Row::default()
                    });
                    continue;
                }
            };
            rows.extend(gap(at));
            // If the old image comes from another undelivered write, show that write too. Otherwise the image would
            // look wrong.
            let previous = self.deliveries[at].record.old.as_i64().map(Change::Write);
            let previous = previous.filter(|change| self.writes.contains_key(change) && !is_crossing);
            rows.extend(
                previous.filter(|change| listed.insert(*change)).map(|change| undelivered(change, "")),
            );
            let mark = violation.marks.iter().find(|mark| mark.0 == at).map_or("", |mark| mark.1);
            // The writes of two swapped records are listed in their own order.
            let source = match mark {
                "early" => last,
                "late" => first,
                _ => at,
            };
            let change = self.deliveries[source].record.change();
            let is_copy = change
                .is_some_and(|one| self.writes.contains_key(&one) && self.position(one) != Some(source));
            let write = change.filter(|_| !is_copy).and_then(|change| self.write_cells(change));
            rows.push(Row {
                folded: None,
                is_copy,
                write,
                record: Some(record_cells(&self.deliveries[at])),
                mark,
            });
        }
        rows.extend(gap(self.deliveries.len()));
        rows
    }

    fn write_cells(&self, change: Change) -> Option<WriteCells> {
        let write = self.writes.get(&change)?;
        let start = seconds(write.start_ns());
        Some(WriteCells {
            link: Link::new(write, api(write)),
            change: match change {
                Change::Write(value) => format!("write {value}"),
                Change::Delete(value) => format!("delete {value}"),
            },
            time: match (write.outcome(), write.end_ns()) {
                (Outcome::Ok, Some(end)) => format!("{start} to {}", seconds(end)),
                (Outcome::Fail, _) => format!("{start}, failed"),
                _ => format!("{start}, indeterminate"),
            },
        })
    }
}

fn record_cells(Delivery { poll, record }: &Delivery<'_>) -> RecordCells {
    RecordCells {
        sequence: word(&record.sequence),
        event: word(&record.event),
        old: json(&record.old),
        new: json(&record.new),
        poll: Link::new(poll, seconds(poll.last_event_ns())),
    }
}

/// Formats a member of a record that should be a string. Any other value is shown as JSON.
fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| json(value), text)
}

fn change(write: &Write) -> Change {
    if write.is_delete { Change::Delete(write.value) } else { Change::Write(write.value) }
}

/// Describes a record that is overdue, lost, repeated or out of order. `None` for other facts.
fn delivery_violation(subject: Subject<'_>, facts: &StreamFacts, key: &str) -> Option<Violation> {
    let one_record = |write: &Write| format!("one record of {}", write.noun());
    Some(match facts {
        StreamFacts::OverdueRecord { write, poll } => {
            let delay = delay(find(subject, write.operation)?, find(subject, *poll)?)?;
            let headline = format!("The stream had not delivered {} item {key} after {delay}", change(write));
            let words = [headline, one_record(write), "none, up to and including the final poll".to_owned()];
            Violation { lost: Some((change(write), None)), ..violation(Vec::new(), words) }
        }
        StreamFacts::SkippedRecord { write, later, later_write, evidence } => {
            let is_named = *evidence == Evidence::OldImage && !write.is_delete;
            let observed = if is_named {
                format!(
                    "none, although the record of {} has {} as its OldImage",
                    later_write.noun(),
                    write.value
                )
            } else {
                format!("none, although {}, which came later, was delivered", later_write.noun())
            };
            let headline = format!("The stream lost the record of {} item {key}", change(write));
            let marks = is_named.then_some((later.position, "proof")).into_iter().collect();
            let lost = Some((change(write), Some(later.position)));
            Violation { lost, ..violation(marks, [headline, one_record(write), observed]) }
        }
        StreamFacts::DuplicateRecord { write, first, again } => {
            let numbers = if first.sequence == again.sequence {
                "the same sequence number"
            } else {
                "different sequence numbers"
            };
            let words = [
                format!("The stream delivered {} item {key} twice", change(write)),
                format!("{}, which was sent once", one_record(write)),
                format!("two records, with {numbers}"),
            ];
            violation(vec![(first.position, "first"), (again.position, "again")], words)
        }
        StreamFacts::RecordsOutOfOrder { early, early_write, late, late_write, .. } => {
            let why = match delay(find(subject, late_write.operation)?, find(subject, early_write.operation)?)
            {
                Some(delay) => format!("it was acknowledged {delay} before the other began"),
                None => format!("the other's OldImage is {}", json(&early.old)),
            };
            let words = [
                format!("The stream delivered two changes of item {key} in the wrong order"),
                format!("{} before {}: {why}", late_write.noun(), early_write.noun()),
                format!("{} before {}", early_write.noun(), late_write.noun()),
            ];
            violation(vec![(early.position, "early"), (late.position, "late")], words)
        }
        _ => return None,
    })
}

/// Describes a record that no applied write explains, or that has the wrong `eventName` or `OldImage`. `None` for other facts.
fn record_violation(facts: &StreamFacts, key: &str) -> Option<Violation> {
    let phantom = |record: &Record, why: &str| {
        let words = [
            format!("The stream delivered a change of item {key} {why}"),
            "records only of writes that were applied".to_owned(),
            format!("a record with OldImage {} and NewImage {}", json(&record.old), json(&record.new)),
        ];
        violation(vec![(record.position, "phantom")], words)
    };
    let wrong = |write: &Write, mark, member: &str, expected: String, observed: String| {
        let headline = format!("The stream record of {} item {key} has the wrong {member}", change(write));
        violation(vec![mark], [headline, format!("{member} {expected}"), format!("{member} {observed}")])
    };
    Some(match facts {
        StreamFacts::UnrequestedRecord { record } => phantom(record, "that no client requested"),
        StreamFacts::RecordOfFailedWrite { record, .. } => phantom(record, "whose write had failed"),
        StreamFacts::RecordBeforeWrite { record, .. } => phantom(record, "before its write began"),
        StreamFacts::WrongEventName { write, record, expected, observed } => {
            let expected = format!("{}, as its images show", text(expected));
            wrong(write, (record.position, "event"), "eventName", expected, word(observed))
        }
        StreamFacts::WrongOldImage { write, record, expected } => {
            let expected = format!("{}, which the records before it left", json(expected));
            wrong(write, (record.position, "old"), "OldImage", expected, json(&record.old))
        }
        _ => return None,
    })
}
