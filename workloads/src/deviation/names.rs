//! Tells the fixed names of tables and attributes from the random ones, which are no part of a shape.

use std::collections::{BTreeMap, BTreeSet};

/// Stands for a random name, or for its random part.
const ANY: &str = "*";

/// What joins the words in a table's name.
pub(super) const SEPARATORS: [char; 3] = ['-', '_', '.'];

/// A Unix time has so many digits. Two quick runs may see the same one.
const CLOCK_DIGITS: usize = 10;

/// Random tables with more first words than this are named after their tests.
const STEMS_MAX: usize = 8;

/// The names that are the same in each run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Names {
    /// Of tables. In a numbered one, `*` replaces the digits.
    pub tables: BTreeSet<String>,
    /// Of attributes and indexes.
    pub attributes: BTreeSet<String>,
    /// The beginnings that random tables keep.
    pub prefixes: BTreeSet<String>,
    /// The shapes whose items have random sets of attributes, as [`Shape::loosened`](super::Shape::loosened) gives them.
    pub varying: BTreeSet<String>,
}

impl Names {
    /// The names that two runs share. `kept` are tables that the user tells apart, and may end in `*`.
    pub(super) fn shared(first: &Self, second: &Self, kept: &[&str]) -> Self {
        // Numbered tables belong to workers or tests, which may get other numbers in the next run.
        let mut series: BTreeMap<String, Vec<&String>> = BTreeMap::new();
        for table in first.tables.intersection(&second.tables) {
            series.entry(without_digits(table)).or_default().push(table);
        }

        let mut names = Self::default();
        let stems = &first.stems(second) & &second.stems(first);
        if stems.len() <= STEMS_MAX {
            names.prefixes = stems;
        }
        for (pattern, tables) in series {
            names.tables.insert(
                if let [only] = tables[..]
                    && !has_time(only)
                {
                    only.clone()
                } else {
                    pattern
                },
            );
        }
        for &table in kept {
            match table.strip_suffix(ANY) {
                Some(prefix) => names.prefixes.insert(prefix.to_owned()),
                None => names.tables.insert(table.to_owned()),
            };
        }

        let attributes = first.attributes.intersection(&second.attributes);
        names.attributes = attributes.filter(|name| !has_time(name)).cloned().collect();
        names
    }

    /// The first words, with their separators, of the tables that the `other` run lacks.
    fn stems(&self, other: &Self) -> BTreeSet<String> {
        let stems =
            self.tables.difference(&other.tables).filter_map(|name| name.split_inclusive(SEPARATORS).next());
        stems
            .filter(|stem| stem.strip_suffix(SEPARATORS).is_some_and(is_plain_word))
            .map(str::to_owned)
            .collect()
    }

    pub(super) fn table(&self, name: &str) -> String {
        if self.tables.contains(name) {
            return name.to_owned();
        }
        if let Some(prefix) = self.prefixes.iter().rfind(|prefix| name.starts_with(*prefix)) {
            return format!("{prefix}{ANY}");
        }
        self.tables.get(&without_digits(name)).map_or(ANY, String::as_str).to_owned()
    }

    pub(super) fn attribute<'n>(&self, name: &'n str) -> &'n str {
        if self.attributes.contains(name) { name } else { ANY }
    }
}

/// Whether it cannot be a part of a UUID.
pub(super) fn is_plain_word(word: &str) -> bool {
    word.chars().all(char::is_alphabetic) && !word.chars().all(|c| c.is_ascii_hexdigit())
}

/// Whether it seems to hold a Unix time or a date.
fn has_time(name: &str) -> bool {
    let mut numbers = name.split(|c: char| !c.is_ascii_digit());
    has_digits(name, CLOCK_DIGITS) || numbers.any(|digits| digits.len() >= 4 && digits.starts_with("20"))
}

/// Whether it has so many digits in a row.
pub(super) fn has_digits(text: &str, count: usize) -> bool {
    text.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() >= count)
}

pub(super) fn without_digits(text: &str) -> String {
    let mut masked = String::new();
    for character in text.chars() {
        if !character.is_ascii_digit() {
            masked.push(character);
        } else if !masked.ends_with(ANY) {
            masked.push_str(ANY);
        }
    }
    masked
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(random: &str) -> Names {
        let tables =
            ["shop-v2", "users-gw0", "users-gw1", "log1798617219", random, &format!("carts_{random}")];
        Names { tables: tables.map(str::to_owned).into(), ..Names::default() }
    }

    #[test]
    fn random_and_numbered_tables_lose_their_names() {
        let names = Names::shared(&run("a7f"), &run("9c1"), &["orders-*"]);

        let tables = ["shop-v2", "users-gw1", "log1798617219", "a7f", "orders-3e"];
        assert_eq!(tables.map(|table| names.table(table)), ["shop-v2", "users-gw*", "log*", "*", "orders-*"]);
        assert_eq!(names.table("carts_5d"), "carts_*");
    }
}
