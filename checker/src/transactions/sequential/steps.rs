//! The operations of all registers as *steps*, for the sequential consistency check. A step has a precondition on its
//! register's value, an optional write, and the process whose order it must follow. A `Symbol` is an interned value.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::history::Process;
use crate::linearizability::register::object::{Action, Object};
use crate::specification::register::{ABSENT, Need, Symbol};

#[derive(Debug, Clone, Copy)]
pub(super) struct Step {
    /// The index of the step's register among the objects. `entry` is the index of its operation among that object's
    /// entries.
    pub(super) key: usize,
    pub(super) entry: usize,
    /// The process whose order the step must follow. `None` if the step may be anywhere in the order.
    pub(super) process: Option<u64>,
    /// The position of its completion, which only guides the search. None if it need not take effect.
    pub(super) ret: Option<u32>,
    pub(super) need: Need,
    pub(super) set: Option<Symbol>,
}

impl Step {
    pub(super) fn accepts(&self, value: Symbol) -> bool {
        match self.need {
            Need::Any => true,
            Need::Is(needed) => value == needed,
            Need::Not(refused) => value != refused,
            Need::Never => false,
        }
    }
}

/// The steps of all registers of a history, and the registers' initial values.
pub(super) struct Steps {
    /// In order of invocation.
    pub(super) all: Vec<Step>,
    /// The initial value of each key.
    pub(super) initial: Vec<Symbol>,
}

impl Steps {
    /// Converts the clients' operations on `objects` to steps, in order of invocation. The writes of `initial_process` become
    /// the initial values instead.
    pub(super) fn new(objects: &[Object<'_>], initial_process: Option<u64>) -> Self {
        let (mut all, mut initial) = (Vec::new(), vec![ABSENT; objects.len()]);
        for (key, object) in objects.iter().enumerate() {
            for (at, entry) in object.entries.iter().enumerate() {
                let operation = object.operation(at);
                let Process::Client(process) = operation.invocation.process else { continue };
                let (need, set) = (need(entry.action), entry.action.wrote());
                if Some(process) == initial_process {
                    initial[key] = set.unwrap_or(ABSENT);
                } else {
                    let ret = entry.ret.and(operation.ret).map(|ret| ret as u32);
                    all.push(Step { key, entry: at, process: Some(process), ret, need, set });
                }
            }
        }
        all.sort_by_cached_key(|step| objects[step.key].entries[step.entry].call);
        Self { all, initial }
    }

    pub(super) fn processes(&self) -> usize {
        self.all.iter().map(|step| step.process).collect::<FxHashSet<_>>().len()
    }

    /// Whether each read can simply follow a write of its value: no process has two steps, and no write has a precondition.
    pub(super) fn is_unconstrained(&self) -> bool {
        self.processes() == self.all.len()
            && self.all.iter().all(|step| step.set.is_none() || step.need == Need::Any)
    }
}

fn need(action: Action) -> Need {
    match action {
        Action::Cas { old, replaced: Some(seen), .. } if seen != old => Need::Never,
        Action::Refused { old, met: Some(seen), .. } if seen == old => Need::Never,
        Action::Refused { old, met: None, .. } => Need::Not(old),
        _ => action.saw().map_or(Need::Any, Need::Is),
    }
}

/// The indexes of the steps that write, by key and by key and value.
#[derive(Default)]
pub(super) struct Writers {
    of_key: FxHashMap<usize, Vec<u32>>,
    of_value: FxHashMap<(usize, Symbol), Vec<u32>>,
}

impl Writers {
    pub(super) fn new(steps: &[Step]) -> Self {
        let mut writers = Self::default();
        for (step, at) in steps.iter().zip(0..) {
            if let Some(value) = step.set {
                writers.of_key.entry(step.key).or_default().push(at);
                writers.of_value.entry((step.key, value)).or_default().push(at);
            }
        }
        writers
    }

    /// The other steps that write a value which satisfies the precondition of step `at`. Empty if it has no
    /// precondition.
    pub(super) fn sources<'a>(&'a self, steps: &'a [Step], at: u32) -> impl Iterator<Item = u32> + 'a {
        let step = &steps[at as usize];
        let candidates = match step.need {
            Need::Is(value) => self.of_value.get(&(step.key, value)),
            Need::Not(_) => self.of_key.get(&step.key),
            Need::Any | Need::Never => None,
        };
        let fits =
            move |&other: &u32| other != at && steps[other as usize].set.is_some_and(|set| step.accepts(set));
        candidates.into_iter().flatten().copied().filter(fits)
    }

    /// A relaxed subproblem: the `members`, followed by the other writes that could satisfy their preconditions. The
    /// added writes have no precondition and no process, and need not take effect. So if the subproblem has no order,
    /// neither has the whole history.
    pub(super) fn relaxed(&self, steps: &[Step], members: &[u32]) -> Vec<Step> {
        let mut relaxed: Vec<Step> = members.iter().map(|&at| steps[at as usize]).collect();
        let mut taken: FxHashSet<u32> = members.iter().copied().collect();
        let mut needs = FxHashSet::default();
        for &member in members {
            let Step { key, need, .. } = steps[member as usize];
            if needs.insert((key, need)) {
                let others = self.sources(steps, member).filter(|&source| taken.insert(source));
                let free =
                    |source| Step { process: None, ret: None, need: Need::Any, ..steps[source as usize] };
                relaxed.extend(others.map(free));
            }
        }
        relaxed
    }
}
