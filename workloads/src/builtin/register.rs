//! The workloads `register`, `cas-register`, `session` and `lww`: many independent keys, each a register.
//!
//! A register is one item, `{"pk": key, "v": value}`; absent is null. Each value is written once, so a read identifies its
//! write. [`register_generator`] generates the load for strong consistency models, and [`eventual`] for the others.
//!
//! A strong load requests old images, and records them as `observed`. [`probes`] finds out first whether the server returns
//! any, since "no old image" and "no item" look alike. An eventual load never requests them: they would make the store read
//! before each write.

mod eventual;
pub mod neighbours;
mod probes;
mod register_generator;
pub(crate) mod strong;

use crate::descriptor::prelude::*;
use crate::descriptor::promised::{
    CONVERGES, EVENTUAL_READS, LINEARIZABLE, NO_HINT, NO_REPAIR, ONE_REGION, Row, When,
};
use crate::dynamodb::Ask;
use crate::dynamodb::request::{
    ALL_OLD, DeleteItem, Expressions, GetOutput, PutItem, UpdateItem, WriteOutput,
};
use crate::generator::Through;
use crate::operations::old_images::WriteCall;
use crate::operations::replicas::{self, Tokens};
use crate::set_up::features::FeatureSupport;
use crate::tables::Register;
use crate::workload::Mode;
use eventual::{EventualGenerator, Mix};
use growler_checker::history::{CONDITION_FAILED, REPLICA_READ};
use probes::{Old, OldImages};
use register_generator::RegisterGenerator;

pub(crate) static REGISTER: Descriptor = Descriptor {
    name: "register",
    about: "Independent registers: put, get and delete of single items, each written value unique",
    stores: &["leader", "quorum"],
    model: "register",
    promises: REGISTER_PROMISES,
    needs: table_and!["GetItem", "PutItem", "DeleteItem"],
    lags: false,
    scenario: Scenario { functions: &["read", "write"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Registers::new(REGISTER.name, Pattern::of_register(shape.mode), shape)),
        promised: &[LINEARIZABLE, NO_REPAIR, NO_HINT, CAUSAL, CONVERGES, ONE_REGION],
        tables: TableKind::Plain { carries_keys: true },
        actions: &[],
        cost: register_cost,
        contribution: Contribution { ok: 1.0, contended: 0.3 },
        footprint: Footprint { disk_bytes: 280, memory_bytes: 700, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 0,
            statement: "a strongly consistent read reflects every acknowledged write, and a write returns the item it replaced",
            source: Audited::READS,
            causes: &[Cause::LostWrites, Cause::Reads, Cause::StaleImages, Cause::ReturnValues],
        }),
    }),
    external: Some(External {
        position: 0,
        object: Object::Register,
        needs: &["read", "write"],
        promises: REGISTER_PROMISES,
        generator: |shape| Pattern::of_register(shape.mode).generator(shape, Through::Reads, true),
    }),
};

pub(crate) static CAS_REGISTER: Descriptor = Descriptor {
    name: "cas-register",
    about: "Registers with compare-and-set, put-if-absent and conditional delete beside plain writes",
    stores: &["leader"],
    model: "cas-register",
    promises: &["linearizable", "dynamodb-region", "sequential"],
    needs: table_and!["GetItem", "PutItem", "DeleteItem", "UpdateItem"],
    lags: false,
    scenario: Scenario { functions: &["read", "write", "cas"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Registers::new(CAS_REGISTER.name, Pattern::Conditional, shape)),
        promised: promised::ITEMS,
        tables: TableKind::Plain { carries_keys: true },
        actions: &[],
        cost: conditional_cost,
        contribution: Contribution { ok: 0.33, contended: 0.14 },
        footprint: Footprint { disk_bytes: 310, memory_bytes: 800, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 1,
            statement: "a conditional write is applied if and only if its condition is true",
            source: Audited::CONDITIONS,
            causes: &[Cause::Conditions],
        }),
    }),
    external: Some(External {
        position: 1,
        object: Object::Register,
        needs: &["read", "write", "cas"],
        promises: &["linearizable", "dynamodb-region", "sequential"],
        generator: |shape| Pattern::Conditional.generator(shape, Through::Reads, true),
    }),
};

pub(crate) static SESSION: Descriptor = Descriptor {
    name: "session",
    about: "Registers whose clients switch nodes: each rereads what it wrote or read before",
    stores: &["leader", "quorum"],
    model: "register",
    promises: &["causal", "sessions", "eventual"],
    needs: table_and!["GetItem", "PutItem", "DeleteItem"],
    lags: false,
    scenario: Scenario { functions: &["read", "write"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Registers::new(SESSION.name, Pattern::Eventual(eventual::SESSION), shape)),
        promised: &[LAGGING_FOLLOWERS, NO_REPAIR, NO_HINT, CAUSAL, CONVERGES, EVENTUAL_READS],
        tables: TableKind::Plain { carries_keys: false },
        actions: &[],
        cost: |load| {
            Cost::new(
                spending(1.0, 0.5, 0.0, 0.28),
                load.eventual_registers(f64::MAX),
                load.final_read(1.0, 0.5),
            )
        },
        contribution: Contribution { ok: 1.0, contended: 0.1 },
        footprint: Footprint { disk_bytes: 400, memory_bytes: 1_500, has_checks_across_keys: false },
        audit: None,
    }),
    external: None,
};

pub(crate) static LWW: Descriptor = Descriptor {
    name: "lww",
    about: "Short-lived registers under last-writer-wins: concurrent blind writes through all nodes",
    stores: &["quorum"],
    model: "register",
    promises: &["causal", "sessions", "eventual"],
    needs: table_and!["GetItem", "PutItem", "DeleteItem"],
    lags: false,
    scenario: Scenario { functions: &["read", "write"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Registers::new(LWW.name, Pattern::Eventual(eventual::LWW), shape)),
        promised: &[NO_REPAIR, NO_HINT, CAUSAL, CONVERGES, EVENTUAL_READS],
        tables: TableKind::Plain { carries_keys: false },
        actions: &[],
        cost: |load| {
            Cost::new(spending(1.0, 0.5, 0.0, 0.25), load.eventual_registers(40.0), load.final_read(1.0, 0.5))
        },
        contribution: Contribution { ok: 1.0, contended: 0.1 },
        footprint: Footprint { disk_bytes: 390, memory_bytes: 1_700, has_checks_across_keys: false },
        audit: None,
    }),
    external: None,
};

const REGISTER_PROMISES: &[&str] =
    &["linearizable", "dynamodb-region", "sequential", "causal", "sessions", "eventual"];

const CAUSAL: Row = promised::quorum(
    &[When::Set("quorum", "strict"), When::ReadsAll, When::Set("resolve", "lww"), When::No("clock")],
    Some("causal"),
    "every read consults all replicas, so it includes every write acknowledged or observed \
     earlier, and synchronized clocks order writes correctly",
);

const LAGGING_FOLLOWERS: Row = promised::leader(
    "eventual",
    "eventual reads are served by lagging followers, so a client that switches nodes may miss its own write",
);

/// The fraction of operations that race to write a register: when it is new, and then once in a hundred operations.
fn racing(&Load { clients, keys, operations, .. }: &Load) -> f64 {
    (clients.min(16.0) * keys.max(keys / 2.0 + operations / 100.0) / operations).min(0.93)
}

fn register_cost(load: &Load) -> Cost {
    if load.mode == Mode::Eventual {
        return Cost::new(
            spending(1.0, 0.5, 0.0, 0.25),
            load.eventual_registers(120.0),
            load.final_read(1.0, 0.5),
        );
    }
    let each = spending(1.0, 0.5 + 0.5 * racing(load), 0.0, 0.5 * (1.0 - racing(load)));
    Cost::new(each, load.pool(f64::MAX), load.final_read(1.0, 1.0))
}

fn conditional_cost(load: &Load) -> Cost {
    let (racing, calm) = (racing(load), 1.0 - racing(load));
    let writes = load.regions * (0.27 * racing + 0.53 * calm);
    let each = spending(1.0, writes, 0.73 * racing + 0.12 * calm, 0.35 * calm);
    Cost::new(each, load.pool(f64::MAX), load.final_read(1.0, 1.0))
}

/// The operations of a register workload.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pattern {
    /// Strong reads and plain writes.
    Strong,
    /// The same, and conditional writes.
    Conditional,
    Eventual(Mix),
}

impl Pattern {
    fn of_register(mode: Mode) -> Self {
        if mode == Mode::Eventual { Self::Eventual(eventual::REGISTER) } else { Self::Strong }
    }

    /// With `lacks_images`, more reads show what old images would.
    fn generator(self, shape: &Shape, through: Through, lacks_images: bool) -> Box<dyn Generator> {
        match self {
            Self::Strong => Box::new(RegisterGenerator::new(shape, false, lacks_images)),
            Self::Conditional => Box::new(RegisterGenerator::new(shape, true, lacks_images)),
            Self::Eventual(mix) => Box::new(EventualGenerator::new(shape, mix, through)),
        }
    }
}

pub(crate) struct Registers {
    name: &'static str,
    pattern: Pattern,
    table: Table,
    images: OldImages,
    through: Through,
    tokens: Tokens,
}

impl Registers {
    /// Registers with plain reads and writes that never ask for old images, for a workload with its own generator.
    pub(crate) fn blind(name: &'static str, shape: &Shape) -> Self {
        // Without a layout: its responses are not checked field by field.
        let table = shape.tables.table(name, false, None);
        Self { table, images: OldImages::UNASKED, ..Self::new(name, Pattern::Strong, shape) }
    }

    fn new(name: &'static str, pattern: Pattern, shape: &Shape) -> Self {
        Self {
            name,
            pattern,
            table: shape.tables.table(name, false, Some(Layout::Register)),
            images: OldImages::default(),
            through: Through::Reads,
            tokens: Tokens::default(),
        }
    }

    fn is_eventual(&self) -> bool {
        matches!(self.pattern, Pattern::Eventual(_))
    }

    async fn read(&self, client: &Client, node: usize, key: &str, op: &Invocation) -> Completion {
        let partition = self.table.partition(key);
        let request = self.table.get(self.table.only(&partition), op.consistency.is_none());
        let ask = if op.f == REPLICA_READ { replicas::LOCAL } else { Ask::default() };
        let answer = client.ask(node, &request, &ask).await;
        self.tokens.learn(answer.versioning.as_deref());
        let no_replica = op.f == REPLICA_READ && replicas::is_no_replica(&answer);
        let answer = answer.map(|got: GetOutput| recorded(got.item.as_ref()));
        replicas::completion(op, no_replica, answer)
    }

    /// Sends one write, conditional or not.
    async fn write(&self, client: &Client, node: usize, key: &str, op: &Invocation) -> Completion {
        // A null `old` requires that there is no item, and a null `new` deletes it.
        let (old, new) = match (op.f.as_str(), op.value.as_array().map(Vec::as_slice)) {
            ("cas", Some([old, new])) => (Some(old), new),
            _ => (None, &op.value),
        };
        let by = WriteCall::of(op);
        let number = |value: Option<&Value>| Number(value.and_then(Value::as_i64).unwrap_or_default());
        let values = [(":new", number(Some(new))), (":old", number(old))];
        let compares = old.is_some_and(|old| !old.is_null());
        let used = &values[usize::from(by != WriteCall::Update)..1 + usize::from(compares)];
        let asked = |offered: bool| offered.then_some(ALL_OLD);
        let names = Pairs(&[("#v", "v")]);
        let expressions = Expressions {
            condition_expression: old
                .map(|_| if compares { "#v = :old" } else { "attribute_not_exists(#v)" }),
            expression_attribute_names: (old.is_some() || by == WriteCall::Update).then_some(names),
            expression_attribute_values: (!used.is_empty()).then_some(Pairs(used)),
            return_values_on_condition_check_failure: asked(old.is_some() && self.images.asks(by, Old::Met)),
        };
        let return_values = asked(self.images.asks(by, Old::Replaced));
        let (table_name, partition) = (self.table.name(), self.table.partition(key));
        let key = self.table.only(&partition);
        let token = match &op.context {
            None => None,
            Some(clock) => match self.tokens.of(clock) {
                None => return forgotten(op),
                known => known,
            },
        };
        let ask = Ask { context: token.as_deref(), ..Ask::default() };
        let answer = match by {
            WriteCall::Put => {
                let item = Register { key, v: values[0].1 };
                client.ask(node, &PutItem { table_name, item, expressions, return_values }, &ask).await
            }
            WriteCall::Update => {
                let update_expression = "SET #v = :new";
                let request = UpdateItem { table_name, key, update_expression, expressions, return_values };
                client.ask(node, &request, &ask).await
            }
            WriteCall::Delete => {
                client.ask(node, &DeleteItem { table_name, key, expressions, return_values }, &ask).await
            }
        };
        self.tokens.learn(answer.versioning.as_deref());
        self.written(by, op, answer)
    }

    /// The completion of a write, with the old image if the server returned one.
    fn written(&self, by: WriteCall, op: &Invocation, answer: Answer<WriteOutput>) -> Completion {
        let before = match &answer.outcome {
            Outcome::Ok(output) => self.images.observed(by, Old::Replaced, output.attributes.as_ref()),
            Outcome::Fail(failure) if failure.error == CONDITION_FAILED => {
                self.images.observed(by, Old::Met, failure.item.as_ref())
            }
            Outcome::Fail(_) | Outcome::Info(_) => None,
        };
        Completion { observed: before, ..answer.map(|_| op.value.clone()).completion(op) }
    }
}

/// The completion of a write that is not sent, because the token of its context is no longer known.
fn forgotten(op: &Invocation) -> Completion {
    let failure = Failure::new("unsendable", "the token of its context was seen too long ago");
    Answer::from(Outcome::<Value>::Fail(failure)).completion(op)
}

/// What an item holds as the history records it; null where there is none.
fn recorded(item: Option<&Item>) -> Value {
    item.map_or(Value::Null, |item| item.recorded("v"))
}

#[async_trait]
impl Workload for Registers {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        if self.is_eventual() {
            self.through = replicas::choose_reads(client, self.name, &self.table).await?;
            self.images = OldImages::UNASKED;
        }
        Ok(())
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        if self.is_eventual() { Ok(Vec::new()) } else { self.probe_writes(client, journal).await }
    }

    fn feature_support(&self) -> FeatureSupport {
        if self.is_eventual() { FeatureSupport::new() } else { self.images.support() }
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        let lacks_images = shape.distrusts_images || self.images.are_missing();
        self.pattern.generator(shape, self.through, lacks_images)
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let key = op.key_text();
        match op.f.as_str() {
            "read" | REPLICA_READ => self.read(client, node, &key, op).await,
            _ => self.write(client, node, &key, op).await,
        }
    }

    fn reads_replicas(&self) -> bool {
        self.through == Through::Replicas
    }

    fn services(&self) -> &'static [Service] {
        match self.pattern {
            Pattern::Strong | Pattern::Conditional => &[Service::Write, Service::StrongRead],
            Pattern::Eventual(Mix { strong: 0, .. }) => &[Service::Write, Service::EventualRead],
            Pattern::Eventual(_) => &[Service::Write, Service::StrongRead, Service::EventualRead],
        }
    }

    fn may_repeat(&self, f: &str) -> bool {
        !self.is_eventual() && f != "read"
    }
}
