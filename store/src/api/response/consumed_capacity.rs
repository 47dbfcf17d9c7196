//! The capacity units that a request consumed, for `ReturnConsumedCapacity`.
//!
//! DynamoDB rounds up per item for single-item operations and batches, and once for a whole page.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use serde::Serialize;

use crate::api::backend::Consistency;
use crate::compile_time::collect_tree::CollectTree;
use crate::item::size::{self, item_size, write_units};
use crate::item::{Index, Item, TableSchema};
use crate::mutation::MutationReply;

/// The usage of a request for several tables.
pub(crate) type UsageByTable<'a> = BTreeMap<&'a str, Usage>;

/// The capacity units consumed in a table and in each of its indexes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Usage {
    table: f64,
    local: BTreeMap<String, f64>,
    global: BTreeMap<String, f64>,
}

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

/// The units of a table, of an index, or in total. Transactions also report whether they are read or write units.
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
    /// A read: one unit per 4 KB, rounded up and at least one; half of that for eventual reads.
    pub(crate) fn by_read(bytes: usize, consistency: Consistency) -> Self {
        Self { table: read_units(bytes, consistency), ..Self::default() }
    }

    /// A page of a table or index. Attributes that the index does not project cost a read of the table too.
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

    /// A write: one unit per KB of the larger of the old and new item, rounded up and at least one, plus each changed index
    /// entry. `put` is the item of a put.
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

    /// `ConsumedCapacity`, if `ReturnConsumedCapacity` requests it.
    pub(crate) fn shown(&self, asked: Option<&str>, table: &str) -> Option<ConsumedCapacity> {
        let by_part = asked? == "INDEXES";
        if !by_part && asked? != "TOTAL" {
            return None;
        }
        let parts = |of: &BTreeMap<String, f64>| {
            let of = of.iter().filter(|_| by_part);
            of.map(|(name, units)| (name.clone(), Capacity::of(*units))).collect_tree()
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

/// `ConsumedCapacity` for several tables.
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
