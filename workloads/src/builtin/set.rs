//! The workload `set`: elements are added to sets and never removed, so each must eventually appear in every read.
//!
//! A set is all items of one partition key, one item per element: `add` is a PutItem, and `read` an eventual Query.
//! Concurrent adds never share an item, so a missing element was lost by the store and not by conflict resolution.
//!
//! Versions belong to single items and cannot be compared across a set, so the history omits them. A replica can be read
//! only item by item: `replica-read` lists the elements that it requests, and returns those that the node has.

use serde::Serialize;

use crate::descriptor::prelude::*;
use crate::descriptor::promised::{CONVERGES, EVENTUAL_READS, NO_HINT, NO_REPAIR, Row};
use crate::dynamodb::Text;
use crate::dynamodb::request::Query;
use crate::generator::{ElementsGenerator, Share, Through};
use crate::operations::replicas;
use crate::pages;
use crate::set_up::retry::Retrier;
use growler_checker::history::REPLICA_READ;

pub(crate) static SET: Descriptor = Descriptor {
    name: "set",
    about: "Sets whose elements are items: puts of unique elements, and queries of whole sets",
    stores: &["leader", "quorum"],
    model: "set",
    promises: &["eventual"],
    needs: table_and!["GetItem", "PutItem", "Query"],
    lags: false,
    scenario: Scenario { functions: &["add", "read"], races: false, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Sets::new(shape)),
        promised: &[PAGINATED, NO_REPAIR, NO_HINT, CONVERGES, EVENTUAL_READS],
        tables: TableKind::Plain { carries_keys: false },
        actions: &[],
        cost,
        contribution: Contribution { ok: 1.0, contended: 0.0 },
        footprint: Footprint { disk_bytes: 660, memory_bytes: 1_700, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 7,
            statement: "an eventually consistent Query eventually returns every item written",
            source: Audited::READS,
            causes: &[Cause::Convergence],
        }),
    }),
    external: Some(External {
        position: 2,
        object: Object::Set,
        needs: &["add", "members"],
        promises: &["eventual", "linearizable"],
        generator: |shape| generator(shape, Through::Reads),
    }),
};

const PAGINATED: Row = promised::leader(
    "eventual",
    "a paginated Query is not a snapshot, so every element need only become visible eventually and stay",
);

/// Each element is an item, and a Query reads a page of them.
fn cost(load: &Load) -> Cost {
    let elements = 0.6 * load.operations;
    let pages = 1.0 + 0.7 * (load.operations / load.keys / 200.0).min(1.0);
    let queries = pages * load.pool(200.0) / elements.max(1.0);
    let each = spending(0.6 + 0.4 * pages, 0.6, 0.0, 0.2 * pages);
    Cost::new(each, elements, load.final_read(queries, 0.5 * queries))
}

fn generator(shape: &Shape, through: Through) -> Box<dyn Generator> {
    Box::new(ElementsGenerator::new(shape, SHARE, LIFE, true, through))
}

/// Two of five operations read.
const SHARE: Share = Share { reads: 40, removes: 0 };

/// The most operations on a set, since every read returns all of it.
const LIFE: u64 = 200;

/// Items on a page: a set takes several.
const PAGE: u32 = 50;

pub(crate) struct Sets {
    table: Table,
    through: Through,
}

#[derive(Serialize)]
struct Element<'a> {
    #[serde(flatten)]
    key: ItemKey<'a>,
    e: Number,
}

impl Sets {
    pub(crate) fn new(shape: &Shape) -> Self {
        let table = shape.tables.table(SET.name, true, Some(Layout::Element));
        Self { table, through: Through::Reads }
    }

    async fn add(&self, client: &Client, node: usize, set: &str, op: &Invocation) -> Completion {
        let element = op.value.as_i64().unwrap_or_default();
        let (partition, name) = (self.table.partition(set), element.to_string());
        let request = self.table.put(Element { key: ItemKey::sorted(&partition, &name), e: Number(element) });
        let answer = client.send(node, &request).await.map(|_| op.value.clone());
        Completion { versioning: None, ..answer.completion(op) }
    }

    async fn read(&self, client: &Client, node: usize, set: &str, op: &Invocation) -> Completion {
        let partition = self.table.partition(set);
        let values = [(":pk", Text(&partition))];
        let query = Query::partition(self.table.name(), Pairs(&values), PAGE);
        let query = Query { consistent_read: op.consistency.is_none(), ..query };
        pages::whole(client, node, query).await.map(|items| elements(&items)).completion(op)
    }

    /// Reads the listed elements from one replica, one by one.
    async fn held(&self, client: &Client, node: usize, set: &str, op: &Invocation) -> Completion {
        let (mut items, mut partition) = (Vec::new(), None);
        let pk = self.table.partition(set);
        for element in op.value.as_array().map(Vec::as_slice).unwrap_or_default() {
            let element = element.to_string();
            let request = self.table.get(ItemKey::sorted(&pk, &element), false);
            let answer = client.ask(node, &request, &replicas::LOCAL).await;
            let no_replica = replicas::is_no_replica(&answer);
            partition = answer.partition;
            match answer.outcome {
                Outcome::Ok(got) => items.extend(got.item),
                Outcome::Fail(failure) | Outcome::Info(failure) => {
                    let answer = Answer { outcome: Outcome::Fail(failure), partition, versioning: None };
                    return replicas::completion(op, no_replica, answer);
                }
            }
        }
        Answer { outcome: Outcome::Ok(elements(&items)), partition, versioning: None }.completion(op)
    }
}

/// The sorted elements of these items.
fn elements(items: &[Item]) -> Value {
    let mut elements: Vec<Value> = items.iter().map(|item| item.recorded("e")).collect();
    elements.sort_by_key(Value::as_i64);
    Value::Array(elements)
}

#[async_trait]
impl Workload for Sets {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        self.through = replicas::choose_reads(client, SET.name, &self.table).await?;

        // Without Query, no set could ever be read.
        let partition = self.table.partition("query-probe");
        let values = [(":pk", Text(&partition))];
        let query = Query::partition(self.table.name(), Pairs(&values), PAGE);
        Retrier::new(client, SET.name).ask(&Query { consistent_read: false, ..query }).await?;
        Ok(())
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        generator(shape, self.through)
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let set = op.key_text();
        match op.f.as_str() {
            "read" => self.read(client, node, &set, op).await,
            REPLICA_READ => self.held(client, node, &set, op).await,
            _ => self.add(client, node, &set, op).await,
        }
    }

    fn reads_replicas(&self) -> bool {
        self.through == Through::Replicas
    }

    fn services(&self) -> &'static [Service] {
        &[Service::Write, Service::EventualRead]
    }
}
