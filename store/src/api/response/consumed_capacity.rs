//! Capacity units: what a request used of a table, for `ReturnConsumedCapacity`.
//!
//! DynamoDB rounds up item by item where items are asked for one by one (also in batches), and once for a whole page.
//! [`Usage`] is counted whether or not anybody asks, and is the one place that knows of what parts a sum consists: the table
//! itself and its indexes.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use serde::Serialize;

use crate::api::backend::Consistency;
use crate::item::size::{self, item_size, write_units};
use crate::item::{Index, Item, TableSchema};
use crate::mutation::MutationReply;

/// What a request for several tables used, by table.
pub(crate) type UsageByTable<'a> = BTreeMap<&'a str, Usage>;

/// The capacity units that were used of a table, by part.
#[derive(Clone, Debug, Default)]
pub(crate) struct Usage {
    table: f64,
    local: BTreeMap<String, f64>,
    global: BTreeMap<String, f64>,
}

/// `ConsumedCapacity` in an answer.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ConsumedCapacity {
    table_name: String,
    #[serde(flatten)]
    whole: Capacity,
    #[serde(skip_serializing_if = "Option::is_none")]
    table: Option<Capacity>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    local_secondary_indexes: BTreeMap<String, Capacity>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    global_secondary_indexes: BTreeMap<String, Capacity>,
}

/// What was used of one part, or of all. Transactions say of what kind the units are.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Capacity {
    capacity_units: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    read_capacity_units: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    write_capacity_units: Option<f64>,
}

impl Capacity {
    fn of(capacity_units: f64) -> Self {
        Self { capacity_units, ..Self::default() }
    }

    /// Repeats the units under their kind.
    fn name_kind(&mut self, reads: bool) {
        let kind = if reads { &mut self.read_capacity_units } else { &mut self.write_capacity_units };
        *kind = Some(self.capacity_units);
    }
}

impl Usage {
    /// By a read of an item of so many bytes: one unit per 4 KB begun, one at least; half of it for eventual reads.
    pub(crate) fn by_read(bytes: usize, consistency: Consistency) -> Self {
        Self { table: read_units(bytes, consistency), ..Self::default() }
    }

    /// By a page of a table or of an index. Items that an index does not have whole were read in the table too.
    pub(crate) fn by_page(
        schema: &TableSchema,
        index: Option<&str>,
        items: &[Item],
        consistency: Consistency,
    ) -> Self {
        let bytes = items.iter().map(item_size).sum();
        let Some(index) = index.and_then(|name| schema.extras.index(name)) else {
            return Self::by_read(bytes, consistency);
        };
        let entries = items.iter().filter_map(|item| schema.entry(index, item));
        let shown = entries.map(|(_, entry)| item_size(&entry)).sum();
        let mut used = Self::default();
        if shown < bytes {
            used.table = read_units(bytes, consistency);
        }
        used.add(schema, index, read_units(shown, consistency));
        used
    }

    /// By a write: one unit per KB begun of the larger of the item before and after, one at least; and for each entry of an
    /// index that changed. `put` is the item that came whole, if one did.
    pub(crate) fn by_write(schema: &TableSchema, done: &MutationReply, put: Option<&Item>) -> Self {
        let (old, new) = (done.old.as_ref(), done.new.as_ref().or(put));
        let size = |item: Option<&Item>| item.map_or(0, item_size);
        let mut used = Self { table: write_units(size(old).max(size(new))), ..Self::default() };
        for index in schema.extras.indexes() {
            let entry = |item: Option<&Item>| schema.entry(index, item?);
            let of = |entry: &(_, Item)| write_units(item_size(&entry.1));
            used.add(
                schema,
                index,
                match (entry(old), entry(new)) {
                    (old, new) if old == new => continue,
                    (Some(old), Some(new)) if old.0 == new.0 => of(&old).max(of(&new)),
                    (old, new) => old.iter().chain(&new).map(of).sum(),
                },
            );
        }
        used
    }

    fn add(&mut self, schema: &TableSchema, index: &Index, units: f64) {
        let part = if schema.extras.is_global(index) { &mut self.global } else { &mut self.local };
        *part.entry(index.name.clone()).or_default() += units;
    }

    /// What an answer says of it, if `ReturnConsumedCapacity` asks.
    pub(crate) fn shown(&self, asked: Option<&str>, table: &str) -> Option<ConsumedCapacity> {
        let by_part = asked? == "INDEXES";
        if !by_part && asked? != "TOTAL" {
            return None;
        }
        let parts = |of: &BTreeMap<String, f64>| {
            let of = of.iter().filter(|_| by_part);
            of.map(|(name, units)| (name.clone(), Capacity::of(*units))).collect()
        };
        Some(ConsumedCapacity {
            table_name: table.to_owned(),
            whole: Capacity::of(self.table + self.local.values().chain(self.global.values()).sum::<f64>()),
            table: by_part.then(|| Capacity::of(self.table)),
            local_secondary_indexes: parts(&self.local),
            global_secondary_indexes: parts(&self.global),
        })
    }
}

impl AddAssign for Usage {
    fn add_assign(&mut self, other: Self) {
        self.table += other.table;
        for (part, more) in [(&mut self.local, other.local), (&mut self.global, other.global)] {
            more.into_iter().for_each(|(name, units)| *part.entry(name).or_default() += units);
        }
    }
}

/// What an answer says of several tables.
pub(crate) fn shown_by_table(asked: Option<&str>, used: &UsageByTable<'_>) -> Option<Vec<ConsumedCapacity>> {
    used.iter().map(|(table, used)| used.shown(asked, table)).collect()
}

/// The same of a transaction that only `reads`, or only writes. The table's units count twice; those of its indexes do not.
pub(crate) fn shown_of_transaction(
    asked: Option<&str>,
    used: &UsageByTable<'_>,
    reads: bool,
) -> Option<Vec<ConsumedCapacity>> {
    let doubled = |(table, used): (&&str, &Usage)| {
        Usage { table: 2.0 * used.table, ..used.clone() }.shown(asked, table)
    };
    let mut shown: Vec<_> = used.iter().map(doubled).collect::<Option<_>>()?;
    for table in &mut shown {
        let indexes =
            table.local_secondary_indexes.values_mut().chain(table.global_secondary_indexes.values_mut());
        indexes.chain(&mut table.table).chain([&mut table.whole]).for_each(|part| part.name_kind(reads));
    }
    Some(shown)
}

fn read_units(bytes: usize, consistency: Consistency) -> f64 {
    let strong = size::read_units(bytes);
    if consistency == Consistency::Strong { strong } else { strong / 2.0 }
}
