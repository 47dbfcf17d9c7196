//! Describes a finding about a paginated Query or Scan, and selects the parts of its pages that the diagram highlights.

use growler_checker::finding::facts::diagnosis::DiagnosisFacts;
use growler_checker::finding::facts::dynamodb::page::PageRule;
use growler_checker::finding::facts::dynamodb::{CallFacts, CallRule};
use growler_checker::finding::{Facts, Op};
use growler_checker::history::{Operation, Outcome, TRANSACTION};
use serde::Serialize;
use serde_json::Value;

use super::pages::{Item, ItemPosition, Page, Pages, is_paged};
use crate::text::narrative::returned;
use crate::text::words::{counted, seconds};
use crate::views::report::diagram::Subject;
use crate::views::report::diagram::table::{Link, Summary, api, delay, find, json, list, text};

/// The most operations that are quoted to show that a skipped item existed.
const EVIDENCE_MAX: usize = 3;

/// A sentence that supports the finding of a skipped item: a link to another operation, and what that operation did.
#[derive(Debug, Serialize)]
pub(super) struct Evidence {
    link: Link,
    predicate: String,
}

/// A violation's summary, and the parts of the pages to mark for it.
#[derive(Debug)]
pub(super) struct Violation {
    pub(super) summary: Summary,
    /// Returned items, each with a label.
    pub(super) items: Vec<(ItemPosition, &'static str)>,
    /// The marked members of requests and responses, each as a page's index and a name such as `Limit`.
    pub(super) members: Vec<(usize, &'static str)>,
    /// The key of a skipped item, and its expected position if the history shows one.
    pub(super) skipped: Option<(String, Option<ItemPosition>)>,
    pub(super) evidence: Vec<Evidence>,
}

impl Violation {
    fn new(headline: String, expected: String, observed: String) -> Self {
        let (items, members, skipped, evidence) = Default::default();
        Self { summary: Summary { headline, expected, observed }, items, members, skipped, evidence }
    }
}

/// The read that a finding is about, its pages, and what is wrong with them.
pub(super) type Located<'a> = (&'a Operation<'a>, Pages, Violation);

fn marked<'a>(
    subject: Subject<'a>,
    read: Op,
    violation: &dyn Fn(PageFinding<'_>) -> Option<Violation>,
) -> Option<Located<'a>> {
    let read = find(subject, read).filter(|read| is_paged(read))?;
    let pages = Pages::of(read, subject.contents.operations)?;
    let violation = violation(PageFinding { subject, read, pages: &pages })?;
    Some((read, pages, violation))
}

pub(super) fn of_call<'a>(subject: Subject<'a>, facts: &CallFacts) -> Option<Located<'a>> {
    let CallRule::Page(rule) = &facts.rule else { return None };
    marked(subject, facts.operation, &|case| case.broken(rule, facts.call))
}

pub(super) fn of_diagnosis(subject: Subject<'_>) -> Option<Located<'_>> {
    match &subject.finding.diagnosis {
        Facts::Diagnosis(DiagnosisFacts::SkippedItem { read, key }) => {
            marked(subject, *read, &|case| case.skipped(key.as_str()?))
        }
        Facts::Diagnosis(DiagnosisFacts::SkippedAccount { read, account }) => {
            marked(subject, *read, &|case| case.skipped(&case.key_of_account(account)?))
        }
        // The data model saw only the item's values, so its two positions are looked up in the pages.
        Facts::Diagnosis(DiagnosisFacts::RepeatedItem { read, key, .. }) => marked(subject, *read, &|case| {
            let mut positions = case.pages.find(key.as_str()?).map(|(position, _)| position);
            case.repeated(positions.next()?, positions.next()?)
        }),
        _ => None,
    }
}

/// A finding, with the Query or Scan that it is about and the pages of that read.
#[derive(Clone, Copy)]
struct PageFinding<'a> {
    subject: Subject<'a>,
    read: &'a Operation<'a>,
    pages: &'a Pages,
}

impl PageFinding<'_> {
    /// Describes the violation of `rule` by the call at index `call` of the operation's calls.
    fn broken(&self, rule: &PageRule, call: usize) -> Option<Violation> {
        let (at, page) = self.pages.of_call(call)?;
        match rule {
            PageRule::PhantomItem { position } => {
                self.unwanted((at, *position), "was never written", "never written")
            }
            PageRule::ItemOutsideQuery { position, .. } => {
                self.unwanted((at, *position), "does not match the request's condition", "does not match")
            }
            PageRule::RepeatedItem { first, again } => {
                self.repeated((self.pages.of_call(first.call)?.0, first.position), (at, again.position))
            }
            PageRule::ItemOutOfOrder { position, previous_key, previous_position, is_descending, .. } => {
                let (name, other) = (self.name((at, *position))?, text(&previous_key.to_string()));
                let direction = if *is_descending { "descending" } else { "ascending" };
                let cursor = if previous_position.is_none() { "ExclusiveStartKey " } else { "" };
                let mut violation = Violation::new(
                    format!("Query returned item {name} out of order"),
                    format!("{name} before {other}, in {direction} order of the sort key"),
                    format!("{name} after {cursor}{other}, on {}", page.name()),
                );
                violation.items.push(((at, *position), "too late"));
                match previous_position {
                    Some(slot) => violation.items.push(((at, *slot), "too early")),
                    None => violation.members.push((at, "ExclusiveStartKey")),
                }
                Some(violation)
            }
            PageRule::WrongCount { member, items, observed, may_exceed } => {
                let name = ["Count", "ScannedCount"].into_iter().find(|name| name == member)?;
                let count = json(observed);
                let violation = Violation::new(
                    format!(
                        "{} reported {name} {count} for a page of {}",
                        api(self.read),
                        counted(*items, "item")
                    ),
                    format!("{name} {items}{}", if *may_exceed { " or more" } else { "" }),
                    format!("{name} {count} on {}", page.name()),
                );
                Some(Violation { members: vec![(at, name)], ..violation })
            }
            PageRule::OverLimit { limit, evaluated } => Some(self.over_limit(at, page, *limit, *evaluated)),
            PageRule::CursorNotLastItem { is_full, .. } => self.wrong_cursor(at, page, *is_full),
            PageRule::IncompleteCursor {} | PageRule::CursorOutsideQuery { .. } => {
                self.wrong_cursor(at, page, false)
            }
            PageRule::CursorWithoutIndexKey { attribute, .. } => {
                let violation = Violation::new(
                    format!("{} returned a LastEvaluatedKey without the index key", api(self.read)),
                    format!("the keys of the table, and the index key {}", text(attribute)),
                    format!("LastEvaluatedKey {} on {}", page.last.as_ref()?.name(), page.name()),
                );
                Some(Violation { members: vec![(at, "LastEvaluatedKey")], ..violation })
            }
        }
    }

    /// The key, formatted for display, of item number `slot` on page number `at`. Both count from 0.
    fn name(&self, (at, slot): ItemPosition) -> Option<String> {
        Some(text(&self.pages.list.get(at)?.items.get(slot)?.key))
    }

    /// The full key of a bank account. The finding names only the account, which is the sort key, so the key is taken
    /// from another paged read that returned it.
    fn key_of_account(&self, account: &str) -> Option<String> {
        let operations = self.subject.contents.operations;
        let has_it =
            |op: &&Operation<'_>| is_paged(op) && op.result().is_some_and(|all| all.get(account).is_some());
        let pages = Pages::of(operations.iter().find(has_it)?, operations)?;
        pages.items().find(|(_, item)| item.sk == account).map(|(_, item)| item.key.clone())
    }

    fn skipped(&self, key: &str) -> Option<Violation> {
        let Self { pages, read, .. } = *self;
        if pages.is_truncated || pages.find(key).next().is_some() {
            return None;
        }
        let (call, name) = (api(read), text(key));
        let proof =
            self.subject.finding.anomaly.ops.iter().filter_map(|index| find(self.subject, Op::Index(*index)));
        let witnesses = proof.filter_map(|op| Some((op, sighting(op, key)?))).take(EVIDENCE_MAX);
        let (mut evidence, mut age) = (Vec::new(), String::new());
        for (op, (verb, value)) in witnesses {
            let when = match (delay(op, read), delay(read, op)) {
                (Some(delay), _) => {
                    if verb == "wrote" {
                        age = format!(", which was written {delay} before it began");
                    }
                    format!("completed {delay} before the {call} began")
                }
                (_, Some(delay)) => format!("began {delay} after the {call} ended"),
                _ if op.outcome() == Outcome::Ok => format!("overlapped the {call}"),
                _ => "has an indeterminate outcome".to_owned(),
            };
            let predicate = format!("{verb} {name} = {}, and {when}.", json(value));
            evidence.push(Evidence { link: Link::to(op), predicate });
        }
        let mut position = pages.position_in_query(key);
        if let Some((gap, scan)) = pages.position_in_scan(key, read, self.subject.contents.operations) {
            let predicate = format!("at {} returned it at the marked place.", seconds(scan.start_ns()));
            evidence.push(Evidence { link: Link::to(scan), predicate });
            position = Some(gap);
        }
        let (items, count) = (counted(pages.items().count(), "item"), counted(pages.list.len(), "page"));
        let violation = Violation::new(
            format!("{call} skipped item {name}{age}"),
            format!("{name} on one of the pages: no delete explains its absence"),
            format!("{items} on {count}, without {name}"),
        );
        Some(Violation { skipped: Some((name, position)), evidence, ..violation })
    }

    fn repeated(&self, first: ItemPosition, again: ItemPosition) -> Option<Violation> {
        let (name, [one, other]) =
            (self.name(again)?, [first, again].map(|(at, _)| self.pages.list[at].name()));
        let violation = Violation::new(
            format!("{} returned item {name} twice", api(self.read)),
            "each item once, over all pages".to_owned(),
            if one == other {
                format!("{name} twice on {one}")
            } else {
                format!("{name} on {one}, and again on {other}")
            },
        );
        Some(Violation { items: vec![(first, "first"), (again, "again")], ..violation })
    }

    fn unwanted(&self, position: ItemPosition, predicate: &str, label: &'static str) -> Option<Violation> {
        let name = self.name(position)?;
        let violation = Violation::new(
            format!("{} returned item {name}, which {predicate}", api(self.read)),
            format!("no {name} in this response"),
            format!("{name} on {}", self.pages.list[position.0].name()),
        );
        Some(Violation { items: vec![(position, label)], ..violation })
    }

    fn wrong_cursor(&self, at: usize, page: &Page, is_full: bool) -> Option<Violation> {
        let end = page.items.last().map(Item::name);
        let cursor = page.last.as_ref()?.name();
        let which = end.as_ref().map_or("is empty".to_owned(), |end| format!("ends with {end}"));
        let expected = match end.filter(|_| is_full) {
            Some(end) => format!("LastEvaluatedKey {end}, the last item of a full page"),
            None => "the key at which the page stopped".to_owned(),
        };
        let violation = Violation::new(
            format!("{} returned LastEvaluatedKey {cursor} for a page that {which}", api(self.read)),
            expected,
            format!("LastEvaluatedKey {cursor} on {}", page.name()),
        );
        Some(Violation { members: vec![(at, "LastEvaluatedKey")], ..violation })
    }

    fn over_limit(&self, at: usize, page: &Page, limit: usize, evaluated: usize) -> Violation {
        let items = counted(evaluated, "item");
        let mut violation = Violation::new(
            format!("{} evaluated {items} for one page, with Limit {limit}", api(self.read)),
            format!("at most {}", counted(limit, "item")),
            format!("{items} for {}", page.name()),
        );
        violation.members.push((at, "Limit"));
        if page.items.len() > limit {
            violation.items.push(((at, limit), "over the limit"));
        } else {
            violation.members.push((at, "ScannedCount"));
        }
        violation
    }
}

/// A non-null value that `operation` wrote to or observed in the item `key`, with a verb that says which: `wrote`,
/// `returned` or `returned the old item`. Of a failed operation, only the old item counts.
fn sighting<'h>(operation: &Operation<'h>, key: &str) -> Option<(&'static str, &'h Value)> {
    let result = returned(operation);
    let own = match operation.f() {
        _ if operation.outcome() == Outcome::Fail => None,
        "write" => Some(("wrote", operation.argument())),
        "cas" => Some(("wrote", &operation.argument()[1])),
        "read" => result.map(|value| ("returned", value)),
        TRANSACTION => list(result.unwrap_or(operation.argument()))
            .iter()
            .rfind(|step| step[1] == key && !step[2].is_null())
            .map(|step| (if step[0] == "r" { "returned" } else { "wrote" }, &step[2])),
        _ => None,
    };
    let image = operation.observed().map(|old| ("returned the old item", old));
    own.into_iter().chain(image).find(|(_, value)| !value.is_null())
}
