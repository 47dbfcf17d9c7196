//! A stack and a register that behave like a model in another process, and count what they are asked.

use std::collections::HashSet;
use std::sync::Mutex;

use growler_checker::history::{Operation, Outcome};
use growler_checker::linearizability::modelled::{Names, Said, Vocabulary, VocabularyError, Weak};
use growler_checker::model::Model;
use growler_checker::specification::NextSteps;

/// A result of 0 stands for null, and none for any.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Call {
    Push(u64),
    Pop(Option<u64>),
    Store(u64),
    Load(u64),
}

#[derive(Default)]
pub(crate) struct Traffic {
    pub(crate) questions: HashSet<(Vec<u64>, Call)>,
    pub(crate) round_trips: usize,
}

pub(crate) struct Remote<'a>(pub(crate) &'a Mutex<Traffic>);

impl Model for Remote<'_> {
    type State = Vec<u64>;
    type Op = Call;

    fn initial(&self) -> Vec<u64> {
        Vec::new()
    }

    fn step(&self, state: &Vec<u64>, call: &Call) -> impl Iterator<Item = Vec<u64>> {
        self.prefetch(NextSteps(&[(state, call)]));
        let (&top, rest) = state.split_last().unwrap_or((&0, &[]));
        let next = match *call {
            Call::Push(value) => Some([&state[..], &[value]].concat()),
            Call::Pop(result) => result.is_none_or(|value| value == top).then(|| rest.to_vec()),
            Call::Store(value) => Some(vec![value]),
            Call::Load(value) => (value == top).then(|| state.clone()),
        };
        next.into_iter()
    }

    fn is_read(&self, call: &Call) -> bool {
        matches!(call, Call::Load(_))
    }
}

impl Vocabulary for Remote<'_> {
    fn name(&self) -> &'static str {
        "remote"
    }

    fn has_slow_steps(&self) -> bool {
        true
    }

    fn prefetch(&self, NextSteps(steps): NextSteps<'_, Vec<u64>, Call>) {
        let mut traffic = self.0.lock().unwrap();
        let known = traffic.questions.len();
        traffic.questions.extend(steps.iter().map(|&(state, &call)| (state.clone(), call)));
        traffic.round_trips += usize::from(traffic.questions.len() > known);
    }

    fn say<'h>(
        &self,
        operation: &Operation<'h>,
        _: &mut Names<'h>,
    ) -> Result<Option<Said<Call>>, VocabularyError> {
        let argument = operation.argument().as_u64().unwrap_or(0);
        let result = operation.result().filter(|_| operation.outcome() == Outcome::Ok);
        let result = result.map(|value| value.as_u64().unwrap_or(0));
        Ok(match operation.f() {
            "push" => Some(Said::change_in_time(Call::Push(argument))),
            "pop" => Some(Said { op: Call::Pop(result), weak: Weak::InTime(Call::Pop(None)) }),
            "store" => Some(Said::change_in_time(Call::Store(argument))),
            _ => result.map(|value| Said::look(Call::Load(value))),
        })
    }
}
