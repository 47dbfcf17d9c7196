//! The workload `noisy-neighbour`: registers in two tables, one of which gets far more requests than its capacity.
//!
//! The workers run `register` on the quiet table. Clients of their own send the noise ([`Generator::noise`]), so that neither
//! load can block the other inside growler. Both go into one history, where the key tells the table.

use growler_checker::history::{Event, Key};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::{Pattern, Registers, register_cost};
use crate::descriptor::prelude::*;
use crate::generator::{FinalPhase, KeyPool, invocation};
use crate::set_up::features::FeatureSupport;
use crate::workload::{Context, Next, Popularity};

/// The workload's name.
pub const NAME: &str = "noisy-neighbour";

/// The quiet table's name, after the run's prefix.
pub const QUIET: &str = "quiet";

/// The noisy table's name, after the run's prefix. Its keys begin with the same word.
pub const NOISY: &str = "noisy";

/// The noisy table's provisioned read units, and its write units: what AWS's free tier covers.
const UNITS: u32 = 25;

/// The requests per second that use up the noisy table's capacity. Half of them read and half write, one unit each.
pub const CAPACITY: f64 = 2.0 * UNITS as f64;

/// The noisy keys in use at a time. They are few, because their final reads may be throttled too.
const NOISY_KEYS: usize = 8;

/// Above every value that is written to the quiet table.
const FIRST_VALUE: i64 = 1_000_000_000;

pub(crate) static NOISY_NEIGHBOUR: Descriptor = Descriptor {
    name: NAME,
    about: "Registers in a quiet table, beside a table that gets ten times its provisioned capacity",
    stores: &["leader"],
    model: "register",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["GetItem", "PutItem", "DeleteItem"],
    lags: false,
    scenario: Scenario { functions: &["read", "write"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Neighbours::new(shape)),
        promised: promised::ITEMS,
        tables: TableKind::Neighbours,
        actions: &[],
        cost: register_cost,
        contribution: Contribution { ok: 1.0, contended: 0.3 },
        // As measured for `register`.
        footprint: Footprint { disk_bytes: 320, memory_bytes: 700, has_checks_across_keys: false },
        audit: None,
    }),
    external: None,
};

/// Whether this key is one of the noisy table.
#[must_use]
pub(crate) fn is_noisy(key: Option<&Key>) -> bool {
    matches!(key, Some(Key::Text(name)) if name.starts_with(NOISY))
}

/// The registers of both tables.
pub(crate) struct Neighbours {
    quiet: Registers,
    noisy: Registers,
}

impl Neighbours {
    pub(crate) fn new(shape: &Shape) -> Self {
        let registers = |table| Registers { table, ..Registers::new(NAME, Pattern::Strong, shape) };
        Self {
            quiet: registers(shape.tables.table(QUIET, false, Some(Layout::Register))),
            noisy: registers(shape.tables.table(NOISY, false, None).provisioned(UNITS)),
        }
    }
}

#[async_trait]
impl Workload for Neighbours {
    fn table(&self) -> &Table {
        &self.quiet.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        if !self.quiet.table.is_own() {
            let why = "it needs two tables of its own, not --table";
            return Err(SetUpError::untestable(client, NAME, why));
        }
        self.quiet.set_up(client).await?;
        self.noisy.set_up(client).await
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        let notes = self.quiet.probe(client, journal).await?;
        self.noisy.images = self.quiet.images;
        Ok(notes)
    }

    fn feature_support(&self) -> FeatureSupport {
        self.quiet.feature_support()
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        let noisy = Shape { keys: NOISY_KEYS, popularity: Popularity::Uniform, ..shape.clone() };
        Box::new(NeighbourGenerator {
            quiet: self.quiet.generator(shape),
            rng: ChaCha8Rng::seed_from_u64(!shape.seed),
            keys: KeyPool::named(NOISY, &noisy),
            written: FIRST_VALUE,
            final_phase: FinalPhase::default(),
            is_quiet_done: false,
        })
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        if is_noisy(op.key.as_ref()) { &self.noisy } else { &self.quiet }.invoke(client, node, op).await
    }

    fn may_repeat(&self, f: &str) -> bool {
        self.quiet.may_repeat(f)
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        let (quiet, noisy) = (self.quiet.tear_down(client).await, self.noisy.tear_down(client).await);
        quiet.and(noisy)
    }
}

/// The quiet table's generator, and blind reads and writes of the noisy table's keys.
struct NeighbourGenerator {
    quiet: Box<dyn Generator>,
    rng: ChaCha8Rng,
    keys: KeyPool,
    written: i64,
    /// Those of the noisy table, which follow the quiet table's.
    final_phase: FinalPhase,
    is_quiet_done: bool,
}

fn read(key: &Key) -> Invocation {
    invocation("read", Value::Null).on(key.clone())
}

impl Generator for NeighbourGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if !self.is_quiet_done {
            match self.quiet.next(context) {
                Next::Done => self.is_quiet_done = true,
                next => return next,
            }
        }
        self.final_phase.next(context).unwrap_or(Next::Done)
    }

    fn update(&mut self, event: &Event) {
        if !is_noisy(event.key.as_ref()) {
            return self.quiet.update(event);
        }
        self.keys.update(event);
        self.final_phase.update(event);
    }

    fn outage_begins(&mut self) {
        self.quiet.outage_begins();
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        self.quiet.burst(seed)
    }

    fn noise(&mut self) -> Option<Invocation> {
        let read = read(&self.keys.pick(&mut self.rng).key);
        if self.rng.random() {
            return Some(read);
        }
        self.written += 1;
        Some(Invocation { key: read.key, ..invocation("write", self.written.into()) })
    }

    fn finish(&mut self) {
        self.quiet.finish();
        self.final_phase.begin(self.keys.used().iter().map(read));
    }
}
