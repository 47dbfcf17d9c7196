//! The pages of a Query or Scan: expected against observed.
//!
//! One row for each page near the violation, with its request, its items and its cursor. The other pages are counted.

mod pages;
mod violation;

use growler_checker::finding::facts::dynamodb::CallFacts;
use serde::Serialize;

use super::table::{Link, Part, Summary, fold, json, text};
use super::{Diagram, Subject};
use crate::text::words::{counted, seconds};
use pages::{Item, Page, Pages};
use violation::{Evidence, Violation};

/// How many items are shown on each side of a marked item, and at each end of a page.
const NEIGHBOURS: usize = 2;

/// A page with no more items than this is shown whole.
const ITEMS_MAX: usize = 7;

#[derive(Debug, Serialize)]
struct View {
    summary: Summary,
    read: Link,
    /// When the read ran, and the request parameters that its pages share, such as `IndexName`.
    request: String,
    rows: Vec<Row>,
    /// The key of a skipped item whose expected position is unknown.
    unplaced: Option<String>,
    evidence: Vec<Evidence>,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Row {
    Page { name: String, before: [Member; 2], items: Vec<Chip>, after: [Member; 3] },
    Folded { folded: String },
}

/// A member of a request or response.
#[derive(Debug, Serialize)]
struct Member {
    text: String,
    is_marked: bool,
}

/// One entry in a page's row: an item, the position of a skipped item, or a count of omitted items.
#[derive(Debug, Clone, Serialize)]
struct Chip {
    class: &'static str,
    text: String,
    label: &'static str,
}

pub(super) fn of_call(subject: Subject<'_>, facts: &CallFacts) -> Option<Diagram> {
    draw(violation::of_call(subject, facts)?)
}

pub(super) fn of_diagnosis(subject: Subject<'_>) -> Option<Diagram> {
    draw(violation::of_diagnosis(subject)?)
}

fn draw((read, pages, violation): violation::Located<'_>) -> Option<Diagram> {
    let marked = marked_pages(&violation);
    let members = request(pages.list.get(marked.first().copied().unwrap_or(0))?);
    let view = View {
        read: Link::to(read),
        request: format!("{} to {}{members}", seconds(read.start_ns()), seconds(read.end_ns()?)),
        rows: rows(&pages, &violation, &marked),
        unplaced: violation.skipped.filter(|(_, position)| position.is_none()).map(|(key, _)| key),
        summary: violation.summary,
        evidence: violation.evidence,
    };
    Some(Diagram::new("pagination.html", &view))
}

fn marked_pages(violation: &Violation) -> Vec<usize> {
    let positions = violation
        .items
        .iter()
        .map(|(position, _)| *position)
        .chain(violation.skipped.iter().filter_map(|gap| gap.1));
    positions.map(|(page, _)| page).chain(violation.members.iter().map(|(page, _)| *page)).collect()
}

/// Formats the members of a page's request that decide which items it returns, and in which order. Each is preceded by ` · `.
fn request(page: &Page) -> String {
    let plain = ["IndexName", "ConsistentRead", "ScanIndexForward", "TotalSegments"]
        .map(|name| Some((name, json(page.request.get(name)?))));
    let expressions = ["KeyConditionExpression", "FilterExpression"]
        .map(|name| Some((name, text(&page.expression(name)?))));
    expressions
        .into_iter()
        .chain(plain)
        .flatten()
        .map(|(name, value)| format!(" · {name}: {value}"))
        .collect()
}

fn rows(pages: &Pages, violation: &Violation, marked: &[usize]) -> Vec<Row> {
    let list = &pages.list;
    // One read may consist of several segments, or of a Query for each partition key.
    let part = |at: usize| (list[at].segment, &list[at].request["ExpressionAttributeValues"]);
    let is_near = |at: usize, mark: usize| at.abs_diff(mark) <= 1 && part(at) == part(mark);
    let is_shown = |at| if marked.is_empty() { at < 3 } else { marked.iter().any(|mark| is_near(at, *mark)) };
    let row = |part| match part {
        Part::Shown(at) => row(at, &list[at], violation),
        Part::Folded(run) => {
            let items = counted(list[run.clone()].iter().map(|page| page.items.len()).sum::<usize>(), "item");
            Row::Folded { folded: format!("{} with {items}", counted(run.len(), "other page")) }
        }
    };
    fold(list.len(), is_shown).into_iter().map(row).collect()
}

fn row(at: usize, page: &Page, violation: &Violation) -> Row {
    let member = |name, text| Member { text, is_marked: violation.members.contains(&(at, name)) };
    let cursor = |cursor: &Option<Item>| cursor.as_ref().map_or("none".to_owned(), Item::name);
    let segment = page.segment.map(|segment| format!("segment {segment}, ")).unwrap_or_default();
    Row::Page {
        name: format!("{segment}page {}", page.number),
        before: [
            member("ExclusiveStartKey", cursor(&page.start)),
            member("Limit", json(&page.request["Limit"])),
        ],
        items: chips(at, page, violation),
        after: [
            member("LastEvaluatedKey", cursor(&page.last)),
            member("Count", json(&page.count)),
            member("ScannedCount", json(&page.scanned)),
        ],
    }
}

fn chips(at: usize, page: &Page, violation: &Violation) -> Vec<Chip> {
    let chip = |(slot, item): (usize, &Item)| {
        let label =
            violation.items.iter().find(|(marked, _)| *marked == (at, slot)).map_or("", |(_, label)| label);
        Chip { class: if label.is_empty() { "plain" } else { "wrong" }, text: item.name(), label }
    };
    let mut chips: Vec<Chip> = page.items.iter().enumerate().map(chip).collect();
    if let Some((key, Some((_, slot)))) =
        violation.skipped.as_ref().filter(|gap| gap.1.is_some_and(|gap| gap.0 == at))
    {
        chips.insert(*slot, Chip { class: "missing", text: key.clone(), label: "skipped" });
    }
    let marks: Vec<usize> = (0..chips.len()).filter(|slot| !chips[*slot].label.is_empty()).collect();
    let is_shown = |slot: usize| {
        page.items.len() <= ITEMS_MAX
            || !(NEIGHBOURS..chips.len() - NEIGHBOURS).contains(&slot)
            || marks.iter().any(|mark| mark.abs_diff(slot) <= NEIGHBOURS)
    };
    let part = |part| match part {
        Part::Shown(slot) => chips[slot].clone(),
        Part::Folded(run) => Chip { class: "folded", text: format!("{} more", run.len()), label: "" },
    };
    fold(chips.len(), is_shown).into_iter().map(part).collect()
}
