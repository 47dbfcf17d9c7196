//! A stream's records: expected against observed.
//!
//! The records of one item in the order of delivery, each beside the write that its images describe.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::anomaly::dynamodb as names;
use growler_checker::dynamodb::stream::{Change, StreamRecord};
use growler_checker::history::{Key, Operation, Outcome, POLL};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::table::{Link, Part, Summary, api, counted, delay, fold, is_write, json, list, proof, text};
use super::{Diagram, Subject};
use crate::words::seconds;

/// Records that are shown before and after the fault.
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
    /// What is wrong: `lost`, `again`, `phantom`, `early`, `late`, `event` or `old`. `proof` marks an old image that names a
    /// lost change, `first` the original of a duplicate, and `between` the rows that a crossing passes.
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

/// The writes and records of the item of a finding.
struct Log<'h> {
    key: String,
    writes: BTreeMap<Change, &'h Operation<'h>>,
    deliveries: Vec<Delivery<'h>>,
    /// The changes and polls that the proof names.
    cited: Vec<Change>,
    polls: Vec<&'h Operation<'h>>,
}

/// What to mark.
struct Fault {
    summary: Summary,
    /// Positions of records, in order.
    marks: Vec<(usize, &'static str)>,
    /// A lost change, and the position of the record that it had to precede.
    lost: Option<(Change, usize)>,
}

fn fault(marks: Vec<(usize, &'static str)>, [headline, expected, observed]: [String; 3]) -> Fault {
    Fault { summary: Summary { headline, expected, observed }, marks, lost: None }
}

pub(super) fn draw(subject: Subject<'_>) -> Option<Diagram> {
    let locate = match subject.anomaly.kind.as_str() {
        names::LOST_STREAM_RECORD => lost,
        names::DUPLICATE_STREAM_RECORD => duplicate,
        names::REORDERED_STREAM_RECORD => reordered,
        names::PHANTOM_STREAM_RECORD => phantom,
        names::WRONG_STREAM_RECORD => wrong,
        _ => return None,
    };
    let log = Log::new(subject)?;
    let fault = locate(&log, &subject.anomaly.explanation)?;
    let acknowledged = log.writes.values().filter(|write| write.outcome() == Outcome::Ok).count();
    let view = View {
        rows: log.rows(&fault),
        summary: fault.summary,
        writes: counted(acknowledged, "acknowledged write"),
        records: counted(log.deliveries.len(), "record"),
        key: log.key,
    };
    Some(Diagram::new("stream.html", &view))
}

impl<'h> Log<'h> {
    fn new(subject: Subject<'h>) -> Option<Self> {
        let (key, operations, proof) =
            (subject.anomaly.key.as_ref()?, subject.contents.operations, proof(subject)?);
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
        let writes: BTreeMap<_, _> = on_key.filter_map(|op| Some((change(op)?, op))).collect();
        Some(Self {
            key: text(&key.to_string()),
            deliveries: deliveries.collect(),
            cited: proof.iter().filter_map(|op| change(op)).filter(|one| writes.contains_key(one)).collect(),
            polls: proof.into_iter().filter(|op| op.f() == POLL).take(2).collect(),
            writes,
        })
    }

    /// The positions of the records that the polls of the proof returned.
    fn polled(&self) -> impl Iterator<Item = (usize, &StreamRecord)> {
        let is_cited =
            |(_, one): &(usize, &Delivery<'_>)| self.polls.iter().any(|poll| poll.index == one.poll.index);
        self.deliveries.iter().enumerate().filter(is_cited).map(|(at, one)| (at, &one.record))
    }

    /// The position of the first record of a change.
    fn position(&self, change: Change) -> Option<usize> {
        self.deliveries.iter().position(|one| one.record.change() == Some(change))
    }

    fn rows(&self, fault: &Fault) -> Vec<Row> {
        let marked = || fault.marks.iter().map(|(at, _)| *at);
        let first = marked().chain(fault.lost.map(|(_, at)| at)).min().unwrap_or(0);
        let last = marked().max().unwrap_or(first);
        let is_crossing = fault.marks.iter().any(|(_, mark)| *mark == "early");
        let is_between = |at| is_crossing && first < at && at < last;
        // The record after a gap is itself a neighbour.
        let end = last + NEIGHBOURS + usize::from(fault.lost.is_none());
        let is_near = |at: usize| at + NEIGHBOURS >= first && at < end && (at <= first || at >= last);
        let is_shown = |at| is_near(at) || (!is_crossing && at == first + 1 && at + 1 == last);
        let mut listed: BTreeSet<Change> =
            self.deliveries.iter().filter_map(|one| one.record.change()).collect();
        listed.extend(fault.lost.map(|(change, _)| change));
        let undelivered = |change, mark| Row { write: self.write_cells(change), mark, ..Row::default() };
        let gap = |at| fault.lost.filter(|lost| lost.1 == at).map(|(change, _)| undelivered(change, "lost"));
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
            // Another undelivered write would otherwise look like a wrong old image.
            let previous = self.deliveries[at].record.old.as_i64().map(Change::Write);
            let previous = previous.filter(|change| self.writes.contains_key(change) && !is_crossing);
            rows.extend(
                previous.filter(|change| listed.insert(*change)).map(|change| undelivered(change, "")),
            );
            let mark = fault.marks.iter().find(|mark| mark.0 == at).map_or("", |mark| mark.1);
            // The writes of a crossing stand in their own order.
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
        poll: Link::new(poll, seconds(poll.end_ns().unwrap_or(poll.start_ns()))),
    }
}

/// A member that should be a string.
fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| json(value), text)
}

/// `the write of 48`.
fn name(change: Change) -> String {
    match change {
        Change::Write(value) => format!("the write of {value}"),
        Change::Delete(value) => format!("the delete of {value}"),
    }
}

fn lost(log: &Log<'_>, _explanation: &str) -> Option<Fault> {
    let change = log.cited.iter().copied().take(2).find(|change| log.position(*change).is_none())?;
    let (key, write) = (&log.key, log.writes[&change]);
    let expected = format!("one record of {}", name(change));
    let Some(later) = log.cited.iter().copied().find(|later| *later != change) else {
        let delay = delay(write, log.polls.first()?)?;
        let headline = format!("The stream had not delivered {change} item {key} after {delay}");
        let words = [headline, expected, "none, up to and including the final poll".to_owned()];
        return Some(Fault { lost: Some((change, log.deliveries.len())), ..fault(Vec::new(), words) });
    };
    let at = log.position(later)?;
    let old = &log.deliveries[at].record.old;
    let is_named = old.as_i64().map(Change::Write) == Some(change);
    let observed = if is_named {
        format!("none, although the record of {} has {old} as its OldImage", name(later))
    } else {
        format!("none, although {}, which came later, was delivered", name(later))
    };
    let words = [format!("The stream lost the record of {change} item {key}"), expected, observed];
    let marks = is_named.then_some((at, "proof")).into_iter().collect();
    Some(Fault { lost: Some((change, at)), ..fault(marks, words) })
}

fn duplicate(log: &Log<'_>, _explanation: &str) -> Option<Fault> {
    let change = *log.cited.first()?;
    let mut copies = log.polled().filter(|(_, record)| record.change() == Some(change));
    let ((first, one), (again, other)) = (copies.next()?, copies.next()?);
    let numbers = if one.sequence == other.sequence {
        "the same sequence number"
    } else {
        "different sequence numbers"
    };
    let words = [
        format!("The stream delivered {change} item {} twice", log.key),
        format!("one record of {}, which was sent once", name(change)),
        format!("two records, with {numbers}"),
    ];
    Some(fault(vec![(first, "first"), (again, "again")], words))
}

fn reordered(log: &Log<'_>, _explanation: &str) -> Option<Fault> {
    let [one, other] = log.cited[..] else { return None };
    let mut both = [(log.position(one)?, one), (log.position(other)?, other)];
    both.sort_unstable();
    let [(first, early), (second, late)] = both;
    let why = match delay(log.writes[&late], log.writes[&early]) {
        Some(delay) => format!("it was acknowledged {delay} before the other began"),
        None => {
            let old = &log.deliveries[first].record.old;
            let follows = match late {
                Change::Write(value) => *old == value,
                Change::Delete(_) => old.is_null(),
            };
            follows.then(|| format!("the other's OldImage is {}", json(old)))?
        }
    };
    let words = [
        format!("The stream delivered two changes of item {} in the wrong order", log.key),
        format!("{} before {}: {why}", name(late), name(early)),
        format!("{} before {}", name(early), name(late)),
    ];
    Some(fault(vec![(first, "early"), (second, "late")], words))
}

fn phantom(log: &Log<'_>, explanation: &str) -> Option<Fault> {
    let cited = log.cited.first().copied();
    let records = log
        .polled()
        .filter(|(_, record)| record.change().filter(|one| log.writes.contains_key(one)) == cited);
    // One poll may return several phantoms of an item.
    let is_quoted = |record: &StreamRecord| explanation.contains(&format!(" to {}. ", record.new));
    let (at, record) = records.min_by_key(|(_, record)| !is_quoted(record))?;
    let why = match cited.map(|change| log.writes[&change]) {
        None => "that no client requested",
        Some(write) if write.outcome() == Outcome::Fail => "whose write had failed",
        Some(write) if log.deliveries[at].poll.ret <= Some(write.call) => "before its write began",
        Some(_) => return None,
    };
    let words = [
        format!("The stream delivered a change of item {} {why}", log.key),
        "records only of writes that were applied".to_owned(),
        format!("a record with OldImage {} and NewImage {}", json(&record.old), json(&record.new)),
    ];
    Some(fault(vec![(at, "phantom")], words))
}

fn wrong(log: &Log<'_>, explanation: &str) -> Option<Fault> {
    let change = *log.cited.first()?;
    let at = log.position(change)?;
    let record = &log.deliveries[at].record;
    // One record may be wrong in both members, which makes two findings.
    let (mark, member, found, expected, why) = if explanation.contains(" with eventName ") {
        let event = match change {
            Change::Delete(_) => "REMOVE",
            Change::Write(_) if record.old.is_null() => "INSERT",
            Change::Write(_) => "MODIFY",
        };
        ("event", "eventName", word(&record.event), event.to_owned(), "as its images show")
    } else {
        let previous = log.deliveries[..at].last().map_or(&Value::Null, |previous| &previous.record.new);
        ("old", "OldImage", json(&record.old), json(previous), "which the records before it left")
    };
    let words = [
        format!("The stream record of {change} item {} has the wrong {member}", log.key),
        format!("{member} {expected}, {why}"),
        format!("{member} {found}"),
    ];
    (found != expected).then(|| fault(vec![(at, mark)], words))
}
