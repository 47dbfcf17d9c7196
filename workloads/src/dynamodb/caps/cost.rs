//! What requests cost, by DynamoDB's rules: a unit per KB written or 4 KB read, half for an eventual read, twice in a
//! transaction, and up to two writes per index, since an entry that moves is deleted and put. A write to a global table is billed in each region.
//!
//! A request does not show the size of the item that it reads or replaces. A run touches only its own items, so the
//! largest that it has sent to a table bounds them all.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

/// Requests, write units and read units. Estimates are multiples of a half, so their sums are exact.
pub(super) type Cost = [f64; 3];

pub(super) const REQUESTS: usize = 0;
pub(super) const WRITES: usize = 1;
pub(super) const READS: usize = 2;

const WRITE_UNIT_BYTES: usize = 1024;
const READ_UNIT_BYTES: usize = 4096;
const PAGE_BYTES_MAX: usize = 1 << 20;

/// Whether an operation takes `ReturnConsumedCapacity`.
pub(super) fn is_metered(operation: &str) -> bool {
    operation.ends_with("Item")
        || operation.ends_with("Items")
        || matches!(operation, "Query" | "Scan")
        || operation.contains("Execute")
}

/// The write and read units that a response reports, if it has plausible ones.
pub(super) fn consumed(response: &Value, only_reads: bool) -> Option<[f64; 2]> {
    let reported = response.get("ConsumedCapacity")?;
    let tables = reported.as_array().map_or(std::slice::from_ref(reported), Vec::as_slice);
    let sum = |field: &str| -> f64 {
        tables.iter().filter_map(|table| table[field].as_f64()).filter(|units| *units > 0.0).sum()
    };
    let total = sum("CapacityUnits");
    // A repeated transaction is billed as reads, and not every server says which it was: it counts as both.
    (total > 0.0).then(|| if only_reads { [0.0, total] } else { [total, sum("ReadCapacityUnits")] })
}

/// What a run may have put into its tables.
#[derive(Debug, Default)]
pub(super) struct Inventory(HashMap<String, Table>);

#[derive(Debug, Default)]
struct Table {
    /// Whether the run created it. From any other table its items are deleted one by one.
    is_own: bool,
    has_stream: bool,
    is_read_in_transactions: bool,
    indexes: usize,
    /// The other regions that it is replicated to.
    replicas: HashSet<String>,
    item_bytes_max: usize,
    /// The sort keys that requests have named, by partition key.
    partitions: HashMap<String, HashSet<String>>,
    items: usize,
}

/// One item that a request names.
struct Access<'a> {
    table: &'a str,
    /// The part of the request with its `Key` or `Item`, or else the key itself.
    part: &'a Value,
}

impl Access<'_> {
    fn key(&self) -> (&str, &str) {
        let item = self.part.get("Item").or(self.part.get("Key")).unwrap_or(self.part);
        let part = |name: &str| inner(&item[name]).map_or("", text);
        (part("pk"), part("sk"))
    }

    /// A bound on the size of what it writes: an item is smaller than its JSON.
    fn bytes(&self) -> usize {
        let length = |field: &str| self.part.get(field).map_or(0, |value| value.to_string().len());
        let is_update = self.part.get("UpdateExpression").is_some();
        length("Item")
            + length("Key")
            + length("AttributeUpdates")
            + if is_update { length("ExpressionAttributeValues") } else { 0 }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn elements(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// The value in an object with one member, such as `{"Put": …}`.
fn inner(wrapper: &Value) -> Option<&Value> {
    wrapper.as_object()?.values().next()
}

fn accesses(request: &Value) -> Vec<Access<'_>> {
    let single = request.get("Key").or(request.get("Item")).map(|_| request);
    let parts = elements(&request["TransactItems"]).iter().filter_map(inner).chain(single);
    let mut all: Vec<_> = parts.map(|part| Access { table: text(&part["TableName"]), part }).collect();
    for (table, batch) in request["RequestItems"].as_object().into_iter().flatten() {
        let parts = elements(batch).iter().filter_map(inner).chain(elements(&batch["Keys"]));
        all.extend(parts.map(|part| Access { table, part }));
    }
    all
}

fn units(bytes: usize, unit_bytes: usize) -> f64 {
    bytes.div_ceil(unit_bytes).max(1) as f64
}

fn count_indexes(table: &Value) -> usize {
    elements(&table["LocalSecondaryIndexes"]).len() + elements(&table["GlobalSecondaryIndexes"]).len()
}

impl Table {
    fn write_units(&self, bytes: usize) -> f64 {
        units(self.item_bytes_max.max(bytes), WRITE_UNIT_BYTES)
            * (1 + 2 * self.indexes) as f64
            * self.regions()
    }

    fn regions(&self) -> f64 {
        (1 + self.replicas.len()) as f64
    }

    /// Of a strong Query or Scan. Its limit counts the items that a filter drops.
    fn page_units(&self, request: &Value) -> f64 {
        let items = match request["ExpressionAttributeValues"][":pk"]["S"].as_str() {
            Some(partition) => self.partitions.get(partition).map_or(0, HashSet::len),
            None => self.items,
        };
        let limit = request["Limit"].as_u64().and_then(|limit| usize::try_from(limit).ok());
        let bytes = items.min(limit.unwrap_or(items)) * self.item_bytes_max;
        units(bytes.min(PAGE_BYTES_MAX + self.item_bytes_max), READ_UNIT_BYTES)
    }

    fn has(&self, (partition, sort): (&str, &str)) -> bool {
        self.partitions.get(partition).is_some_and(|sorts| sorts.contains(sort))
    }
}

impl Inventory {
    /// The most units that a request can cost.
    pub(super) fn upper_bound(&self, operation: &str, request: &Value) -> Cost {
        let unknown = Table::default();
        // A restored table has its source's name with a suffix, and at most its items.
        let source = |name: &str| self.0.get(name.rsplit_once('-')?.0);
        let table = |name: &str| self.0.get(name).or_else(|| source(name)).unwrap_or(&unknown);
        let (named, accesses) = (table(text(&request["TableName"])), accesses(request));
        let writes = || accesses.iter().map(|one| table(one.table).write_units(one.bytes())).sum::<f64>();
        let read = |one: &Access<'_>| units(table(one.table).item_bytes_max, READ_UNIT_BYTES);
        let reads = || accesses.iter().map(read).sum::<f64>();
        let strength = if request["ConsistentRead"] == true { 1.0 } else { 0.5 };
        let (writes, reads) = match operation {
            "PutItem" | "UpdateItem" | "DeleteItem" | "BatchWriteItem" => (writes(), 0.0),
            "TransactWriteItems" => (2.0 * writes(), 0.0),
            "GetItem" => (0.0, strength * reads()),
            "BatchGetItem" => (0.0, reads()),
            "TransactGetItems" => (0.0, 2.0 * reads()),
            "Query" | "Scan" => (0.0, strength * named.page_units(request)),
            _ if operation.contains("Execute") => self.statement_units(operation, request),
            // Billed by the call, at about the price of a read unit.
            "GetRecords" => (0.0, 1.0),
            // The backfill writes each item to the new index, and no response reports that.
            "UpdateTable" => {
                let entries = named.items * added_indexes(request);
                (entries as f64 * units(named.item_bytes_max, WRITE_UNIT_BYTES), 0.0)
            }
            _ => (0.0, 0.0),
        };
        [0.0, writes, reads]
    }

    /// The write and read units of PartiQL statements. Each is taken to use the most expensive table, and to scan it.
    fn statement_units(&self, operation: &str, request: &Value) -> (f64, f64) {
        let listed = elements(&request["Statements"]).iter().chain(elements(&request["TransactStatements"]));
        let factor = if operation == "ExecuteTransaction" { 2.0 } else { 1.0 };
        let most = |units: &dyn Fn(&Table) -> f64| factor * self.0.values().map(units).fold(1.0, f64::max);
        listed.chain(request.get("Statement").map(|_| request)).fold(
            (0.0, 0.0),
            |(writes, reads), statement| match text(&statement["Statement"])
                .get(..6)
                .is_some_and(|verb| verb.eq_ignore_ascii_case("SELECT"))
            {
                true => (writes, reads + most(&|table| table.page_units(request))),
                false => (writes + most(&|table| table.write_units(statement.to_string().len())), reads),
            },
        )
    }

    /// The number of regions in which a request's writes are applied.
    pub(super) fn regions(&self, request: &Value) -> f64 {
        accesses(request)
            .iter()
            .filter_map(|one| self.0.get(one.table))
            .map(Table::regions)
            .fold(1.0, f64::max)
    }

    /// Learns from a request that is about to be sent.
    pub(super) fn note_request(&mut self, operation: &str, request: &Value) {
        if matches!(operation, "CreateTable" | "UpdateTable") {
            let table = self.0.entry(text(&request["TableName"]).to_owned()).or_default();
            if operation == "CreateTable" {
                (table.is_own, table.indexes) = (true, count_indexes(request));
                table.has_stream = request.get("StreamSpecification").is_some();
            }
            table.indexes += added_indexes(request);
            let added = elements(&request["ReplicaUpdates"])
                .iter()
                .filter_map(|update| update["Create"]["RegionName"].as_str());
            table.replicas.extend(added.map(str::to_owned));
        }
        for access in accesses(request) {
            let (table, (partition, sort)) =
                (self.0.entry(access.table.to_owned()).or_default(), access.key());
            table.is_read_in_transactions |= operation == "TransactGetItems";
            table.item_bytes_max = table.item_bytes_max.max(access.bytes());
            let sorts = table.partitions.entry(partition.to_owned()).or_default();
            table.items += usize::from(sorts.insert(sort.to_owned()));
        }
    }

    /// Learns the indexes of a table from its description: an existing table may have some.
    pub(super) fn note_description(&mut self, description: &Value) {
        let indexes = count_indexes(description);
        if indexes > 0 {
            self.0.entry(text(&description["TableName"]).to_owned()).or_default().indexes = indexes;
        }
    }

    /// About what the final phase will cost: each item is read, perhaps in a transaction, and written once more if its
    /// table has a stream.
    pub(super) fn final_phase(&self) -> Cost {
        self.0.values().fold(Cost::default(), |[requests, writes, reads], table| {
            let items = table.items as f64 * table.regions();
            let closing = if table.has_stream { items } else { 0.0 };
            let each = if table.is_read_in_transactions { 2.0 } else { 1.0 };
            [requests + items + closing, writes + closing * table.write_units(0), reads + each * items]
        })
    }

    /// The most that emptying existing tables can cost once this request is sent: a Query of each partition, and a
    /// DeleteItem of each item.
    pub(super) fn clean_up_after(&self, request: &Value) -> Cost {
        let (accesses, mut cost) = (accesses(request), Cost::default());
        for (name, table) in self.0.iter().filter(|(_, table)| !table.is_own) {
            let new = accesses.iter().filter(|one| one.table == name && !table.has(one.key())).count();
            let (items, partitions) = (table.items + new, (table.partitions.len() + new) as f64);
            cost[REQUESTS] += items as f64 + partitions;
            cost[WRITES] += items as f64 * table.write_units(0);
            cost[READS] += partitions + (items * table.item_bytes_max / READ_UNIT_BYTES) as f64;
        }
        cost
    }
}

fn added_indexes(request: &Value) -> usize {
    elements(&request["GlobalSecondaryIndexUpdates"]).iter().filter(|one| one.get("Create").is_some()).count()
}
