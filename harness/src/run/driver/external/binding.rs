//! What the clients carry out: a built-in workload, or that of the program's own model.

use growler_checker::history::{Event, EventType, Key};
use growler_checker::internal::CustomCall;
use growler_checker::verdict::Check;
use growler_workloads::external::protocol::{Call, Reply};
use growler_workloads::external::{ExternalWorkload, error_name, unsuccessful};
use growler_workloads::generator::{FinalReads, KeyPool, invocation};
use growler_workloads::workload::{Completion, Context, Generator, Invocation, Next, Service, Shape};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use crate::linked::model::CustomModel;
use crate::run::driver::Criteria;

/// A workload in terms of calls. The methods are those of [`ExternalWorkload`].
pub(super) enum Binding {
    Builtin(Box<ExternalWorkload>),
    Custom(CustomModel, Box<Shape>),
}

impl Binding {
    pub(super) fn generator(&self) -> Box<dyn Generator> {
        match self {
            Self::Builtin(workload) => workload.generator(),
            Self::Custom(model, shape) => Box::new(ModelGenerator {
                model: model.clone(),
                rng: ChaCha8Rng::seed_from_u64(shape.seed),
                keys: KeyPool::new(shape),
                unique: 0,
                final_reads: None,
            }),
        }
    }

    pub(super) fn services(&self) -> &'static [Service] {
        match self {
            Self::Builtin(workload) => workload.services(),
            Self::Custom(model, _) if model.reads.is_empty() => &[Service::Write],
            Self::Custom(..) => &[Service::Write, Service::StrongRead],
        }
    }

    pub(super) fn initial_writes(&self) -> Vec<Call> {
        match self {
            Self::Builtin(workload) => workload.initial_writes(),
            Self::Custom(..) => Vec::new(),
        }
    }

    pub(super) fn probe(&self, service: Service, key: String) -> Call {
        match self {
            Self::Builtin(workload) => workload.probe(service, key),
            Self::Custom(model, _) => {
                let f = if service == Service::Write { model.writes[0] } else { model.reads[0] };
                Call::custom(f, Some(key), model.model.argument(f, 1, 0))
            }
        }
    }

    pub(super) fn call(&self, op: &Invocation) -> Option<Call> {
        match self {
            Self::Builtin(workload) => workload.call(op),
            Self::Custom(model, _) => {
                let f = model.description.needs.iter().find(|f| op.f == **f)?;
                Some(Call::custom(
                    f,
                    op.key.as_ref().map(ToString::to_string),
                    CustomCall::of(&op.value)?.argument.clone(),
                ))
            }
        }
    }

    pub(super) fn completion(&self, op: &Invocation, reply: Reply) -> Completion {
        match (self, reply) {
            (Self::Builtin(workload), reply) => workload.completion(op, reply),
            (_, Reply::Fail(error)) => unsuccessful(op, EventType::Fail, &error_name(&error), &error),
            (_, Reply::Info(error)) => unsuccessful(op, EventType::Info, &error_name(&error), &error),
            (_, Reply::Ok(result)) => Completion {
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

impl Criteria for Binding {
    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        match self {
            Self::Builtin(workload) => workload.checks(promise),
            Self::Custom(model, _) => model.checks(),
        }
    }

    fn functions(&self) -> Vec<&str> {
        match self {
            Self::Builtin(workload) => workload.functions(),
            Self::Custom(model, _) => distinct(model.description.needs),
        }
    }

    fn races(&self) -> bool {
        matches!(self, Self::Builtin(workload) if workload.races())
    }
}

fn distinct(functions: &[&'static str]) -> Vec<&'static str> {
    functions.iter().copied().collect::<std::collections::BTreeSet<_>>().into_iter().collect()
}

/// Draws a model's functions on keys that retire, and reads every key at the end.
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
