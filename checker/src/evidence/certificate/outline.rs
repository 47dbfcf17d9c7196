//! Reduces a register's history to a small graph around the members of a certificate, without losing an order.
//!
//! This is part of the verifier of linearizability counterexamples. A *certificate* is a minimal counterexample, and its
//! operations are its *members*. To *weaken* an operation is to ignore its response and make its effect optional. A *blind*
//! write does not depend on the current value.
//!
//! Every non-member is weakened, so only its write remains. That write may apply at any moment, unless it is a delete or
//! several operations may have written its value: such writes are *timed*. The outline keeps only what can affect the
//! members:
//!
//! - The values that a member names, [`ABSENT`], and values with several writers are *kept*.
//! - Every other value is *plain*: it has one write, and matters only to writes conditional on it. Following the conditions
//!   backwards through plain values leads to a *root*, which is written blindly or conditional on a kept value, its *foot*.
//!   The plain values with one root form a [`Node::Tree`]. The root is written once, so at most one path down the tree is
//!   taken. The position in the tree can stay undecided until the register leaves it, because no member names these values
//!   and untimed writes reach all of them. Values that depend on a cycle or on an unwritten value never occur.
//! - Trees with the same foot that lead to no kept value except [`ABSENT`] are merged into one [`Node::Pool`]. It can be
//!   entered once per tree, and left by one delete per tree. Which tree was entered can stay undecided until then, because
//!   there are as many trees as entries and their writes are untimed.
//! - Equal untimed writes are interchangeable, and are counted.
//! - Timed writes keep their intervals. Those with the same value and foot form a [`WriteGroup`].
//!
//! Example: members name 1 and 9, and non-members perform `cas` 1→2, 2→3, …, 8→9. The values 2 to 8 are one tree with root 2
//! and foot 1, so the chain becomes two edges: from 1 to the tree, and from the tree to 9.
//!
//! A *node* of this graph is a kept value, a tree or a pool.
//!
//! With unique values, an outline has a few nodes per member however long the history is. Only the lists of timed writes
//! are long, and they are sorted for fast lookup.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::symbols::{ABSENT, Symbol, Symbols};
use crate::evidence::register_semantics::{self, Effect, Need};
use crate::history::{Operation, Outcome};

/// A moment later than every event of a history.
pub(super) const END: usize = usize::MAX;

/// A node of the graph: an abstract state of the register.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Node {
    /// A kept value.
    Value(Symbol),
    /// Some plain value of the tree with this root.
    Tree(Symbol),
    /// Some plain value of a tree with this foot (none: its root is written blindly) that leads to no kept value but `ABSENT`.
    Pool(Option<Symbol>),
}

/// An untimed write that leads to a node.
#[derive(Debug, Clone, Copy)]
pub(super) struct Edge {
    /// The required previous node; none for a blind write.
    pub(super) from: Option<Node>,
    /// Its id among the resources that a search can use up.
    pub(super) id: u32,
    /// How often it can be taken.
    pub(super) count: u32,
    /// The member whose weak write this is. It can be taken only if that member is weakened.
    pub(super) member: Option<usize>,
}

/// Timed writes that differ only in their intervals.
#[derive(Debug)]
pub(super) struct WriteGroup {
    /// The required previous node; none for blind writes.
    pub(super) from: Option<Node>,
    /// The writes, sorted by the end of their intervals.
    pub(super) writes: Vec<Timed>,
    /// The earliest call in each suffix of `writes`.
    pub(super) first_call: Vec<usize>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Timed {
    pub(super) call: usize,
    pub(super) ret: usize,
    /// The id of the resource that taking this write uses up: the write itself or, if it leaves a pool, its tree.
    pub(super) unit: u32,
    /// Whether no other write of its group has the same `unit`.
    pub(super) is_alone: bool,
    /// The member whose weak form it is.
    pub(super) member: Option<usize>,
}

/// A member as it was recorded: its precondition, the value that it writes, its interval, and whether it must take effect.
#[derive(Debug, Clone, Copy)]
pub(super) struct Member {
    pub(super) need: Need<Symbol>,
    pub(super) set: Option<Symbol>,
    pub(super) call: usize,
    pub(super) ret: usize,
    pub(super) must: bool,
}

/// A register's history, reduced to the members of one certificate and a graph of the weakened writes that can affect them.
#[derive(Debug)]
pub(super) struct Outline {
    /// The members; none for one without an effect or an observation.
    pub(super) members: Vec<Option<Member>>,
    /// The untimed writes that lead to each node.
    pub(super) steps: FxHashMap<Node, Vec<Edge>>,
    /// The timed writes that lead to each node.
    pub(super) families: FxHashMap<Node, Vec<WriteGroup>>,
    /// All nodes, in a fixed order.
    pub(super) nodes: Vec<Node>,
}

/// The write that is left of an operation when it is weakened.
struct Write {
    need: Option<Symbol>,
    set: Symbol,
    call: usize,
    ret: usize,
    member: Option<usize>,
}

impl Outline {
    /// The outline of one key's operations around `members`, which are distinct indexes into `operations`.
    pub(super) fn new(operations: &[Operation<'_>], members: &[usize]) -> Self {
        let mut symbols = Symbols::with_room(operations.len());
        let members: FxHashMap<usize, usize> = members.iter().copied().zip(0..).collect();
        let mut strong = vec![None; members.len()];
        let mut writes = Vec::new();
        // How many operations may have written each value.
        let mut writers: Vec<u32> = Vec::new();
        let mut kept_by_members = vec![ABSENT];
        for (position, operation) in operations.iter().enumerate() {
            let member = members.get(&position).copied();
            let ret = operation.ret.filter(|_| operation.outcome() != Outcome::Info).unwrap_or(END);
            let call = operation.call;
            if let Some(Effect { need, sets: Some(new) }) = register_semantics::weakened(operation) {
                let need = match need {
                    Need::Is(old) => Some(symbols.of(old)),
                    _ => None,
                };
                let set = symbols.of(new);
                writers.resize(writers.len().max(set as usize + 1), 0);
                writers[set as usize] += 1;
                // A weak write that changes nothing is useless, so it is kept only for a member.
                if member.is_some() || need != Some(set) {
                    writes.push(Write { need, set, call, ret, member });
                }
                if member.is_some() {
                    kept_by_members.extend(need.into_iter().chain([set]));
                }
            }
            if let (Some(member), Some(effect)) = (member, register_semantics::recorded(operation)) {
                let need = numbered(effect.need, &mut symbols);
                let set = effect.sets.map(|value| symbols.of(value));
                if let Need::Is(value) | Need::Not(value) = need {
                    kept_by_members.push(value);
                }
                strong[member] = Some(Member { need, set, call, ret, must: ret != END });
            }
        }
        writers.resize(symbols.count(), 0);
        let timed: Vec<bool> = (0..).zip(&writers).map(|(value, &n)| value == ABSENT || n > 1).collect();
        let mut kept = timed.clone();
        for value in kept_by_members {
            kept[value as usize] = true;
        }
        let forest = Forest::grow(&writes, kept);
        OutlineBuilder::new(&writes, &forest, &timed).finish(strong)
    }
}

/// Converts a precondition's value to a symbol.
fn numbered<'h>(need: Need<&'h Value>, symbols: &mut Symbols<'h>) -> Need<Symbol> {
    match need {
        Need::Any => Need::Any,
        Need::Is(value) => Need::Is(symbols.of(value)),
        Need::Not(value) => Need::Not(symbols.of(value)),
        Need::Never => Need::Never,
    }
}

/// The trees of plain values.
struct Forest {
    kept: Vec<bool>,
    /// For each plain value, the value that its only write requires; `None` for a blind write.
    parent: Vec<Option<Symbol>>,
    /// The root of each plain value; [`Forest::NEVER`] for those that can never be written.
    root: Vec<Symbol>,
    /// For each root, whether its tree leads to a kept value other than [`ABSENT`].
    leads: Vec<bool>,
}

impl Forest {
    const NEVER: Symbol = Symbol::MAX;
    const UNKNOWN: Symbol = Symbol::MAX - 1;

    fn grow(writes: &[Write], kept: Vec<bool>) -> Self {
        let mut writers = vec![0_u32; kept.len()];
        let mut parent = vec![None; kept.len()];
        for write in writes {
            writers[write.set as usize] += 1;
            parent[write.set as usize] = write.need;
        }
        let mut root = vec![Self::UNKNOWN; kept.len()];
        for (value, &writers) in writers.iter().enumerate() {
            if writers == 0 && !kept[value] {
                root[value] = Self::NEVER;
            }
        }
        let leads = vec![false; kept.len()];
        let mut forest = Self { kept, parent, root, leads };
        let values = 0..Symbol::try_from(forest.kept.len()).unwrap_or(Symbol::MAX);
        for value in values {
            forest.find_root(value);
        }
        for write in writes {
            if let Some(Node::Tree(root)) = write.need.and_then(|need| forest.tree_of(need))
                && forest.kept[write.set as usize]
                && write.set != ABSENT
            {
                forest.leads[root as usize] = true;
            }
        }
        forest
    }

    /// Stores the root of a plain value, and of each plain value between the two, in `self.root`. Stores `NEVER` for values that
    /// depend on a cycle or on an unwritten value. Does nothing for a kept value.
    fn find_root(&mut self, value: Symbol) {
        let mut way = Vec::new();
        let mut at = value;
        let root = loop {
            if self.kept[at as usize] {
                break way.last().copied().unwrap_or(Self::NEVER);
            }
            if self.root[at as usize] != Self::UNKNOWN {
                break self.root[at as usize];
            }
            way.push(at);
            // Reaching this value again during the walk means a cycle.
            self.root[at as usize] = Self::NEVER;
            match self.parent[at as usize] {
                Some(parent) => at = parent,
                None => break at,
            }
        };
        for value in way {
            self.root[value as usize] = root;
        }
    }

    /// The tree that contains a value. `None` if the value is kept or can never be written.
    fn tree_of(&self, value: Symbol) -> Option<Node> {
        let root = self.root[value as usize];
        (!self.kept[value as usize] && root != Self::NEVER).then_some(Node::Tree(root))
    }

    /// The node that contains this value; none if the register can never have it.
    fn node_of(&self, value: Symbol) -> Option<Node> {
        if self.kept[value as usize] {
            return Some(Node::Value(value));
        }
        match self.tree_of(value)? {
            Node::Tree(root) if !self.leads[root as usize] => Some(Node::Pool(self.parent[root as usize])),
            tree => Some(tree),
        }
    }
}

struct OutlineBuilder<'w> {
    forest: &'w Forest,
    /// The values whose writes keep their intervals.
    timed: &'w [bool],
    steps: FxHashMap<Node, Vec<Edge>>,
    nodes: Vec<Node>,
    /// The position in `steps` of the edge between two nodes.
    listed: FxHashMap<(Option<Node>, Node), usize>,
    families: FxHashMap<Node, Vec<WriteGroup>>,
    family_of: FxHashMap<(Option<Node>, Node), usize>,
    /// The unit of each tree that is in a pool.
    units: FxHashMap<Symbol, u32>,
    ids: u32,
}

impl<'w> OutlineBuilder<'w> {
    fn new(writes: &[Write], forest: &'w Forest, timed: &'w [bool]) -> Self {
        let mut draft = Self {
            forest,
            timed,
            steps: HashMap::default(),
            nodes: Vec::new(),
            listed: HashMap::default(),
            families: HashMap::default(),
            family_of: HashMap::default(),
            units: HashMap::default(),
            ids: 0,
        };
        for write in writes {
            draft.add(write);
        }
        draft
    }

    fn add(&mut self, write: &Write) {
        let from = match write.need.map(|need| self.forest.node_of(need)) {
            Some(None) => return,
            Some(from) => from,
            None => None,
        };
        let Some(to) = self.forest.node_of(write.set) else { return };
        if self.timed[write.set as usize] {
            self.add_timed(write, from, to);
        } else if self.forest.kept[write.set as usize] || self.forest.root[write.set as usize] == write.set {
            self.add_step(from, to, write.member);
        }
    }

    fn add_step(&mut self, from: Option<Node>, to: Node, member: Option<usize>) {
        let id = self.ids;
        let steps = self.steps.entry(to).or_insert_with(|| {
            self.nodes.push(to);
            Vec::new()
        });
        if member.is_none() {
            let position = *self.listed.entry((from, to)).or_insert(steps.len());
            if let Some(step) = steps.get_mut(position) {
                step.count += 1;
                return;
            }
        }
        steps.push(Edge { from, id, count: 1, member });
        self.ids += 1;
    }

    fn add_timed(&mut self, write: &Write, from: Option<Node>, to: Node) {
        let families = self.families.entry(to).or_insert_with(|| {
            if to != Node::Value(ABSENT) && !self.steps.contains_key(&to) {
                self.nodes.push(to);
            }
            Vec::new()
        });
        let family = *self.family_of.entry((from, to)).or_insert_with(|| {
            families.push(WriteGroup { from, writes: Vec::new(), first_call: Vec::new() });
            families.len() - 1
        });
        let fresh = self.ids;
        let unit = match (from, write.need) {
            (Some(Node::Pool(_)), Some(need)) => {
                *self.units.entry(self.forest.root[need as usize]).or_insert(fresh)
            }
            _ => fresh,
        };
        if unit == fresh {
            self.ids += 1;
        }
        let Write { call, ret, member, .. } = *write;
        families[family].writes.push(Timed { call, ret, unit, is_alone: true, member });
    }

    fn finish(mut self, members: Vec<Option<Member>>) -> Outline {
        for family in self.families.values_mut().flatten() {
            family.settle();
        }
        self.nodes.push(Node::Value(ABSENT));
        Outline { members, steps: self.steps, families: self.families, nodes: self.nodes }
    }
}

impl WriteGroup {
    /// Prepares the group for the search: sorts the writes by their ends, and fills in `is_alone` and `first_call`. Drops a write
    /// if another that uses up the same resource (`unit`) has an interval that contains its own.
    fn settle(&mut self) {
        let writes = &mut self.writes;
        writes.sort_by_key(|write| (write.unit, write.call, std::cmp::Reverse(write.ret)));
        let mut widest = None;
        writes.retain(|write| {
            let is_narrower = widest.is_some_and(|(unit, ret)| unit == write.unit && ret >= write.ret);
            if !is_narrower {
                widest = Some((write.unit, write.ret));
            }
            !is_narrower
        });
        for at in 1..writes.len() {
            if writes[at - 1].unit == writes[at].unit {
                writes[at - 1].is_alone = false;
                writes[at].is_alone = false;
            }
        }
        writes.sort_by_key(|write| (write.ret, write.call));
        self.first_call = vec![END; writes.len()];
        let mut first = END;
        for (write, first_call) in writes.iter().zip(&mut self.first_call).rev() {
            first = first.min(write.call);
            *first_call = first;
        }
    }
}
