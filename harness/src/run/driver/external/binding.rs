//! Binds a workload to the calls of an external client. The workload is a built-in one, or that of a custom model.
//!
//! An *external client* is a program of the user's that sends the workload's operations. A *call* is one request to that program.
//!
//! Some built-in workloads have an end phase. In `mutex`, each of the four locks is acquired and released again, and the run is
//! vacuous if one stays busy for 10 s. In `log`, each log is polled from 0 through up to three nodes, until `--recovery` has
//! passed without a new record if any are missing. In `unique-ids`, up to three nodes are asked for 50 IDs each.

use growler_checker::history::payload::CustomCall;
use growler_checker::history::{Event, EventType, Key};
use growler_checker::verdict::Check;
use growler_workloads::external::protocol::{Call, Reply};
use growler_workloads::external::{ExternalWorkload, error_name, unsuccessful};
use growler_workloads::generator::{FinalReads, KeyPool, invocation};
use growler_workloads::workload::{Completion, Context, Generator, Invocation, Next, Service, Shape};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use crate::linked::model::CustomModel;
use crate::run::driver::Criteria;

/// Translates a workload's operations into client calls, and the replies into completions. The methods mirror those of
/// [`ExternalWorkload`].
pub(super) trait Binding: Criteria {
    /// Creates the workload's generator of operations. `functions` are those that the client lists.
    fn generator(&self, functions: &[String]) -> Box<dyn Generator>;
    fn services(&self) -> &'static [Service];
    fn probe(&self, service: Service, key: String) -> Call;
    fn probe_deletion(&self, key: String) -> Option<Call>;
    fn call(&self, op: &Invocation) -> Option<Call>;
    fn completion(&self, op: &Invocation, reply: Reply) -> Completion;
}

impl Binding for ExternalWorkload {
    fn generator(&self, functions: &[String]) -> Box<dyn Generator> {
        self.generator(functions)
    }

    fn services(&self) -> &'static [Service] {
        Self::services(self)
    }

    fn probe(&self, service: Service, key: String) -> Call {
        Self::probe(self, service, key)
    }

    fn probe_deletion(&self, key: String) -> Option<Call> {
        Self::probe_deletion(self, key)
    }

    fn call(&self, op: &Invocation) -> Option<Call> {
        Self::call(self, op)
    }

    fn completion(&self, op: &Invocation, reply: Reply) -> Completion {
        Self::completion(self, op, reply)
    }
}

impl Criteria for ExternalWorkload {
    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        Self::checks(self, promise)
    }

    fn functions(&self) -> Vec<&str> {
        Self::functions(self)
    }

    fn races(&self) -> bool {
        Self::races(self)
    }
}

/// A workload whose functions, arguments and checks come from a model that the user supplies.
pub(super) struct CustomWorkload {
    pub(super) model: CustomModel,
    pub(super) shape: Shape,
}

impl Binding for CustomWorkload {
    fn generator(&self, _: &[String]) -> Box<dyn Generator> {
        Box::new(ModelGenerator {
            model: self.model.clone(),
            rng: ChaCha8Rng::seed_from_u64(self.shape.seed),
            keys: KeyPool::new(&self.shape),
            unique: 0,
            final_reads: None,
        })
    }

    fn services(&self) -> &'static [Service] {
        if self.model.reads.is_empty() { &[Service::Write] } else { &[Service::Write, Service::StrongRead] }
    }

    fn probe(&self, service: Service, key: String) -> Call {
        let f = if service == Service::Write { self.model.writes[0] } else { self.model.reads[0] };
        Call::custom(f, Some(key), self.model.model.argument(f, 1, 0))
    }

    fn probe_deletion(&self, _key: String) -> Option<Call> {
        None
    }

    fn call(&self, op: &Invocation) -> Option<Call> {
        let f = self.model.description.needs.iter().find(|f| op.f == **f)?;
        let argument = CustomCall::of(&op.value)?.argument.clone();
        Some(Call::custom(f, op.key.as_ref().map(ToString::to_string), argument))
    }

    fn completion(&self, op: &Invocation, reply: Reply) -> Completion {
        match reply {
            Reply::Fail(error) => unsuccessful(op, EventType::Fail, &error_name(&error), &error),
            Reply::Info(error) => unsuccessful(op, EventType::Info, &error_name(&error), &error),
            Reply::Ok(result) => Completion {
                kind: EventType::Ok,
                value: CustomCall { argument: &op.value["argument"], result: result.as_ref() }.to_value(),
                observed: None,
                error: None,
                partition: None,
                versioning: None,
                sent: None,
                with: Vec::new(),
            },
        }
    }
}

impl Criteria for CustomWorkload {
    fn checks(&self, _promise: &str) -> Vec<Box<dyn Check>> {
        self.model.checks()
    }

    fn functions(&self) -> Vec<&str> {
        distinct(self.model.description.needs)
    }

    fn races(&self) -> bool {
        false
    }
}

fn distinct(functions: &[&'static str]) -> Vec<&'static str> {
    functions.iter().copied().collect::<std::collections::BTreeSet<_>>().into_iter().collect()
}

/// Calls a custom model's functions at random, on keys that are replaced after `--ops-per-key` operations. Reads every
/// key at the end.
struct ModelGenerator {
    model: CustomModel,
    rng: ChaCha8Rng,
    keys: KeyPool,
    unique: u64,
    final_reads: Option<FinalReads>,
}

impl ModelGenerator {
    fn operation(&mut self, f: &'static str, key: Key) -> Invocation {
        self.unique += 1;
        let argument = self.model.model.argument(f, self.unique, self.rng.random());
        Invocation {
            key: Some(key),
            ..invocation(f, CustomCall { argument: &argument, result: None }.to_value())
        }
    }
}

impl Generator for ModelGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if let Some(reads) = &mut self.final_reads {
            return reads.next(context);
        }
        let functions = self.model.description.needs;
        let f = functions[self.rng.random_range(0..functions.len())];
        let key = self.keys.pick(&mut self.rng).key.clone();
        Next::Op(self.operation(f, key))
    }

    fn update(&mut self, event: &Event) {
        match &mut self.final_reads {
            Some(reads) => reads.update(event),
            None => self.keys.update(event),
        }
    }

    fn finish(&mut self) {
        let mut reads = Vec::new();
        for key in self.keys.used().to_vec() {
            reads.extend(distinct(self.model.reads).into_iter().map(|f| self.operation(f, key.clone())));
        }
        self.final_reads = Some(FinalReads::new(reads));
    }
}
