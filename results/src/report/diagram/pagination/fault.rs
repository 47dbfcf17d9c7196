//! Locates a finding in the pages of its read, and puts it into words.

use std::collections::BTreeMap;

use growler_checker::anomaly::dynamodb as names;
use growler_checker::history::{Operation, Outcome, TRANSACTION};
use serde::Serialize;
use serde_json::Value;

use super::pages::{Item, Page, Pages, Place, is_paged};
use crate::report::diagram::Subject;
use crate::report::diagram::table::{Link, Summary, api, counted, delay, json, list, text};
use crate::words::seconds;

/// Operations that are quoted to show that a skipped item existed.
const EVIDENCE_MAX: usize = 3;

/// A sentence about another operation.
#[derive(Debug, Serialize)]
pub(super) struct Evidence {
    link: Link,
    predicate: String,
}

/// What to mark.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) summary: Summary,
    /// Returned items, each with a label.
    pub(super) items: Vec<(Place, &'static str)>,
    /// Members of a page's request or response.
    pub(super) members: Vec<(usize, &'static str)>,
    /// The key of a skipped item, and its place if the history shows one.
    pub(super) skipped: Option<(String, Option<Place>)>,
    pub(super) evidence: Vec<Evidence>,
}

impl Fault {
    fn new(headline: String, expected: String, observed: String) -> Self {
        let (items, members, skipped, evidence) = Default::default();
        Self { summary: Summary { headline, expected, observed }, items, members, skipped, evidence }
    }
}

/// A finding and one read of its proof.
pub(super) struct Case<'a> {
    pub(super) subject: Subject<'a>,
    pub(super) proof: &'a [&'a Operation<'a>],
    pub(super) read: &'a Operation<'a>,
    pub(super) pages: &'a Pages,
}

impl Case<'_> {
    /// None if the pages do not show it.
    pub(super) fn fault(&self) -> Option<Fault> {
        let key = self.key();
        match self.subject.anomaly.kind.as_str() {
            names::SKIPPED_ITEM => self.skipped(&key?),
            names::REPEATED_ITEM => self.repeated(&key?),
            names::PAGE_OUT_OF_ORDER => self.out_of_order(&key?),
            names::PHANTOM_ITEM => self.unwanted(&key?, "was never written", "never written"),
            names::ITEM_OUTSIDE_QUERY => {
                self.unwanted(&key?, "does not match the request's condition", "does not match")
            }
            names::WRONG_CURSOR => self.wrong_cursor(&key?),
            names::PAGE_OVER_LIMIT => self.each_page(Self::over_limit),
            names::WRONG_COUNT => self.each_page(Self::wrong_count),
            _ => None,
        }
    }

    /// A transactional model records the read of one item as a transaction, whose findings have no key.
    fn key(&self) -> Option<String> {
        let step =
            || Some(self.read.result().filter(|_| self.read.f() == TRANSACTION)?[0][1].as_str()?.to_owned());
        self.subject.anomaly.key.as_ref().map(ToString::to_string).or_else(step).or_else(|| self.account())
    }

    /// A bank's finding names only the account, which is the sort key. Another Query shows the whole key.
    fn account(&self) -> Option<String> {
        let Subject { anomaly, contents, .. } = self.subject;
        let account = anomaly.explanation.split_once(" did not return account ")?.1.split(' ').next()?;
        let has_it =
            |op: &&Operation<'_>| is_paged(op) && op.result().is_some_and(|all| all.get(account).is_some());
        let pages = Pages::of(contents.operations.iter().find(has_it)?, contents.operations)?;
        pages.items().find(|(_, item)| item.sk == account).map(|(_, item)| item.key.clone())
    }

    fn each_page(&self, fault: impl Fn(&Self, usize, &Page) -> Option<Fault>) -> Option<Fault> {
        self.pages.list.iter().enumerate().find_map(|(at, page)| fault(self, at, page))
    }

    fn skipped(&self, key: &str) -> Option<Fault> {
        let Self { pages, read, .. } = *self;
        if pages.is_truncated || pages.find(key).next().is_some() {
            return None;
        }
        let (call, name) = (api(read), text(key));
        let witnesses = self.proof.iter().filter_map(|op| Some((*op, sighting(op, key)?))).take(EVIDENCE_MAX);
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
                _ => "has an unknown outcome".to_owned(),
            };
            let predicate = format!("{verb} {name} = {}, and {when}.", json(value));
            evidence.push(Evidence { link: Link::to(op), predicate });
        }
        let mut place = pages.place_in_query(key);
        if let Some((gap, scan)) = pages.place_in_scan(key, read, self.subject.contents.operations) {
            let predicate = format!("at {} returned it at the marked place.", seconds(scan.start_ns()));
            evidence.push(Evidence { link: Link::to(scan), predicate });
            place = Some(gap);
        }
        let (items, count) = (counted(pages.items().count(), "item"), counted(pages.list.len(), "page"));
        let fault = Fault::new(
            format!("{call} skipped item {name}{age}"),
            format!("{name} on one of the pages: no delete explains its absence"),
            format!("{items} on {count}, without {name}"),
        );
        Some(Fault { skipped: Some((name, place)), evidence, ..fault })
    }

    fn repeated(&self, key: &str) -> Option<Fault> {
        // An index may return an item again with another value.
        let mut seen = BTreeMap::new();
        let (first, again) = self.pages.find(key).find_map(|(place, item)| {
            let version = self.pages.list[place.0].index().and(item.value);
            Some((seen.insert(version, place)?, place))
        })?;
        let (name, [one, other]) = (text(key), [first, again].map(|(at, _)| self.pages.list[at].name()));
        let fault = Fault::new(
            format!("{} returned item {name} twice", api(self.read)),
            "each item once, over all pages".to_owned(),
            if one == other {
                format!("{name} twice on {one}")
            } else {
                format!("{name} on {one}, and again on {other}")
            },
        );
        Some(Fault { items: vec![(first, "first"), (again, "again")], ..fault })
    }

    fn out_of_order(&self, key: &str) -> Option<Fault> {
        self.pages.find(key).find_map(|((at, slot), item)| {
            let page = &self.pages.list[at];
            let previous = if slot == 0 { page.start.as_ref()? } else { &page.items[slot - 1] };
            if !page.is_query || !page.precedes(item, previous) {
                return None;
            }
            let (name, other) = (text(key), text(&previous.key));
            let direction = if page.is_descending() { "descending" } else { "ascending" };
            let cursor = if slot == 0 { "ExclusiveStartKey " } else { "" };
            let mut fault = Fault::new(
                format!("Query returned item {name} out of order"),
                format!("{name} before {other}, in {direction} order of the sort key"),
                format!("{name} after {cursor}{other}, on {}", page.name()),
            );
            fault.items.push(((at, slot), "too late"));
            match slot.checked_sub(1) {
                Some(slot) => fault.items.push(((at, slot), "too early")),
                None => fault.members.push((at, "ExclusiveStartKey")),
            }
            Some(fault)
        })
    }

    fn unwanted(&self, key: &str, predicate: &str, label: &'static str) -> Option<Fault> {
        let mut found = self.pages.find(key).map(|(place, _)| place);
        // Another request of the same read may rightly return the item.
        let (place, name) = (found.next().filter(|_| found.next().is_none())?, text(key));
        let fault = Fault::new(
            format!("{} returned item {name}, which {predicate}", api(self.read)),
            format!("no {name} on any page"),
            format!("{name} on {}", self.pages.list[place.0].name()),
        );
        Some(Fault { items: vec![(place, label)], ..fault })
    }

    fn wrong_cursor(&self, key: &str) -> Option<Fault> {
        let is_full = |page: &Page| page.request["Limit"] == page.items.len();
        let is_elsewhere = |(_, page): &(usize, &Page)| {
            page.last.as_ref().filter(|cursor| cursor.key == key).is_some_and(|cursor| {
                page.items.last().is_none_or(|last| {
                    last.key != key || (cursor.index_key.is_some() && cursor.index_key != last.index_key)
                })
            })
        };
        let pages = self.pages.list.iter().enumerate().filter(is_elsewhere);
        let (at, page) = pages.min_by_key(|(_, page)| !is_full(page))?;
        let end = page.items.last().map(Item::name);
        let cursor = page.last.as_ref()?.name();
        let which = end.as_ref().map_or("is empty".to_owned(), |end| format!("ends with {end}"));
        let expected = match end.filter(|_| is_full(page)) {
            Some(end) => format!("LastEvaluatedKey {end}, the last item of a full page"),
            None => "the key at which the page stopped".to_owned(),
        };
        let fault = Fault::new(
            format!("{} returned LastEvaluatedKey {cursor} for a page that {which}", api(self.read)),
            expected,
            format!("LastEvaluatedKey {cursor} on {}", page.name()),
        );
        Some(Fault { members: vec![(at, "LastEvaluatedKey")], ..fault })
    }

    fn over_limit(&self, at: usize, page: &Page) -> Option<Fault> {
        let number = |value: &Value| usize::try_from(value.as_u64()?).ok();
        let scanned = number(&page.scanned).filter(|_| page.request.get("FilterExpression").is_some());
        let evaluated = scanned.unwrap_or(0).max(page.items.len());
        let limit = number(&page.request["Limit"]).filter(|limit| evaluated > *limit)?;
        let items = counted(evaluated, "item");
        let mut fault = Fault::new(
            format!("{} evaluated {items} for one page, with Limit {limit}", api(self.read)),
            format!("at most {}", counted(limit, "item")),
            format!("{items} for {}", page.name()),
        );
        fault.members.push((at, "Limit"));
        if page.items.len() > limit {
            fault.items.push(((at, limit), "over the limit"));
        } else {
            fault.members.push((at, "ScannedCount"));
        }
        Some(fault)
    }

    fn wrong_count(&self, at: usize, page: &Page) -> Option<Fault> {
        let items = page.items.len();
        // Filters and the 1 MB limit excuse some counts, so the check's sentence decides which one is meant.
        let is_meant = |(name, count): &(&str, &Value)| {
            **count != items
                && self.subject.anomaly.explanation.contains(&format!(" {items} items with {name} {count}."))
        };
        let (name, count) =
            [("Count", &page.count), ("ScannedCount", &page.scanned)].into_iter().find(is_meant)?;
        let may_exceed = name == "ScannedCount" && page.request.get("FilterExpression").is_some();
        let fault = Fault::new(
            format!(
                "{} reported {name} {} for a page of {}",
                api(self.read),
                json(count),
                counted(items, "item")
            ),
            format!("{name} {items}{}", if may_exceed { " or more" } else { "" }),
            format!("{name} {} on {}", json(count), page.name()),
        );
        Some(Fault { members: vec![(at, name)], ..fault })
    }
}

/// The value of the item that an operation wrote or saw, with the verb for it.
fn sighting<'h>(operation: &Operation<'h>, key: &str) -> Option<(&'static str, &'h Value)> {
    let result = operation.result().filter(|_| operation.outcome() == Outcome::Ok);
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
