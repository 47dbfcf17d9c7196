//! Moves the requests of a case to real tables, and to partitions of its own.
//!
//! A prefix keeps a key's type and spelling, and the order and collisions among the keys of one case.
//!
//! Most cases get a prefix of nine digits on `pk`. A case that scans, queries in PartiQL, reads a global index or needs
//! its exact keys gets an empty table instead.

use std::collections::{BTreeMap, HashSet};

use growler_checker::api::AttributeValue::{B, N, S};
use growler_checker::api::{
    AttributeValue, Call, Condition, Get, Item, Operand, Request, Syntax, Text, Write,
};

use super::case::{ApiCase, Scope, reads_across_partitions};

const PARTITION_KEY: &str = "pk";
/// Prefixes have nine digits, which are also whole characters in base64.
const FIRST_PREFIX: u32 = 100_000_000;

/// The prefixes that a run has used.
#[derive(Default)]
pub(super) struct Prefixes(HashSet<u32>);

impl Prefixes {
    /// It derives from the id, so that a case meets the same partitions of a server in every run.
    pub(super) fn fresh(&mut self, id: &str) -> Text {
        let mut number = FIRST_PREFIX + crc32fast::hash(id.as_bytes()) % (8 * FIRST_PREFIX);
        while !self.0.insert(number) {
            number += 1;
        }
        number.to_string().into()
    }
}

/// Deleting an item does not delete its stream records, so a case that polls takes a prefix wherever it can.
pub(super) fn takes_prefix(case: &ApiCase) -> bool {
    let mut partitions =
        case.steps.iter().flat_map(Request::writes).filter_map(|write| write.key.get(PARTITION_KEY));
    case.scope == Scope::Items || (case.polls() && partitions.all(admits_prefix))
}

/// Whether it names keys or reads items outside the partitions of a prefix.
pub(super) fn uses_whole_tables(case: &ApiCase) -> bool {
    !takes_prefix(case) || case.steps.iter().any(reads_across_partitions)
}

/// moto applies the WHERE of a PartiQL query to every item, so those of earlier cases would change the outcome.
pub(super) fn needs_empty_tables(case: &ApiCase) -> bool {
    uses_whole_tables(case) || case.steps.iter().any(is_partiql_query)
}

fn is_partiql_query(request: &Request) -> bool {
    request.syntax == Syntax::Partiql && matches!(request.call, Call::Search(_))
}

fn admits_prefix(value: &AttributeValue) -> bool {
    match value {
        S(text) => !text.is_empty(),
        B(binary) => !binary.0.is_empty(),
        N(text) => text.parse::<u32>().is_ok_and(|number| number.to_string() == *text),
        _ => false,
    }
}

pub(super) struct Placement<'a> {
    /// The real names, by logical name.
    pub(super) tables: BTreeMap<&'a Text, &'a Text>,
    /// The start of any other name, so that even a missing table is the run's own.
    pub(super) namespace: &'a str,
    pub(super) prefix: Option<&'a str>,
}

impl Placement<'_> {
    pub(super) fn apply(&self, request: &Request) -> Request {
        let mut request = request.clone();
        match &mut request.call {
            Call::Write(write) => self.write(write),
            Call::BatchWrite(writes) | Call::TransactWrite(writes) => {
                writes.iter_mut().for_each(|write| self.write(write));
            }
            Call::Get(get) => self.get(get),
            Call::BatchGet(gets) | Call::TransactGet(gets) => gets.iter_mut().for_each(|get| self.get(get)),
            Call::Search(search) => {
                self.table(&mut search.table);
                search.start.iter_mut().for_each(|key| self.key(key));
                search
                    .key
                    .iter_mut()
                    .chain(&mut search.filter)
                    .for_each(|condition| self.condition(condition));
            }
            Call::Poll(poll) => self.table(&mut poll.table),
            Call::ProbeStream(probe) => self.table(&mut probe.table),
            Call::CreateTable(schema) => self.table(&mut schema.name),
        }
        request
    }

    fn table(&self, name: &mut Text) {
        *name = match self.tables.get(&*name) {
            Some(&real) => real.clone(),
            None => format!("{}-{name}", self.namespace).into(),
        };
    }

    fn write(&self, write: &mut Write) {
        self.table(&mut write.table);
        self.key(&mut write.key);
        write.condition.iter_mut().for_each(|condition| self.condition(condition));
    }

    fn get(&self, get: &mut Get) {
        self.table(&mut get.table);
        self.key(&mut get.key);
    }

    fn key(&self, key: &mut Item) {
        if let Some(value) = key.get_mut(PARTITION_KEY) {
            self.value(value);
        }
    }

    fn condition(&self, condition: &mut Condition) {
        let operands = match condition {
            Condition::Not(inner) => return self.condition(inner),
            Condition::And(parts) | Condition::Or(parts) => {
                return parts.iter_mut().for_each(|part| self.condition(part));
            }
            Condition::BeginsWith(path, Operand::Value(start)) if path.attribute() == PARTITION_KEY => {
                return self.value(start);
            }
            Condition::Compare(left, _, right) => vec![left, right],
            Condition::Between(value, low, high) => vec![value, low, high],
            Condition::In(value, list) => std::iter::once(value).chain(list).collect(),
            _ => return,
        };

        if operands
            .iter()
            .any(|operand| matches!(operand, Operand::Path(path) if path.attribute() == PARTITION_KEY))
        {
            for operand in operands {
                if let Operand::Value(value) = operand {
                    self.value(value);
                }
            }
        }
    }

    fn value(&self, value: &mut AttributeValue) {
        let Some(prefix) = self.prefix.filter(|_| admits_prefix(value)) else { return };
        match value {
            S(text) | N(text) => *text = format!("{prefix}{text}").into(),
            B(binary) => binary.0 = [prefix.as_bytes(), &binary.0].concat(),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::builtin::api::selection;

    #[test]
    fn a_select_meets_no_item_of_another_case() {
        for (syntax, is_isolated) in [("partiql", true), ("parenthesized", false)] {
            let case = selection::find(&format!("connective/or-in-not/011/filter/{syntax}")).unwrap();
            assert_eq!(needs_empty_tables(&case), is_isolated, "{syntax}");
            assert!(!uses_whole_tables(&case), "{syntax}");
        }
    }
}
