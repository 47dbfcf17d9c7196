//! Decides whether a register's members can be ordered when all other operations are weakened, by trying every order.
//!
//! This is part of the verifier of linearizability counterexamples. The *members* are the counterexample's operations. All
//! others are *weakened*: only their writes remain, as optional *weak* writes. A *timed* one keeps its interval, and a *blind*
//! one has no condition. The `Outline` is a graph whose *nodes* are abstract values and whose *edges* are untimed weak writes.
//!
//! Members are placed one at a time. Before each, weak writes may establish the value that it needs.
//!
//! *Lemma.* In an order with as few weak writes as possible, each is directly followed by an operation that needs its value,
//! or by a member that needs the register not to hold some other value; otherwise it could be dropped. So the weak writes
//! between two members form a path (a *way*) on which each write needs the previous one's value, only the first can be
//! blind, and no value repeats, since the writes between two occurrences could be dropped.
//!
//! Paths are therefore built backwards from the needed value, until they reach the current value or a blind write. If the
//! register holds 1 and a member reads 3, the search finds a weak `cas` 2→3, and then a weak `write` 2. Before a member that
//! only rules out one value, any other node may be the goal.
//!
//! The moment of a partial linearization is its latest call, and the next operation must not have ended before it. Only
//! members and timed writes have intervals. These optimisations lose no order:
//!
//! - An edge that can be taken as often as there are members is not counted, since a path takes it at most once and there is
//!   at most one path per member. A path of only such edges is as good as any other.
//! - Of two writes of a [`WriteGroup`], the one that ends later is skipped if the other can be taken no later. If the other is
//!   used afterwards, the two can be swapped.
//! - A blind write that ends before the next member's call is of no use after that member. So it is as good as any other
//!   path to its value.
//! - Visited states are cached: the placed members, the current node, the moment, and the used writes.

use std::collections::HashSet;
use std::rc::Rc;

use super::outline::{END, Edge, Member, Node, Outline, WriteGroup};
use super::placed::Placed;
use super::symbols::{ABSENT, Symbol};
use crate::evidence::register_semantics::Need;

/// The error of a search that gave up at a limit, usually its budget of steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Exhausted;

/// Decrements the search budget `steps`. Fails if it is already 0.
pub(super) fn spend(steps: &mut u64) -> Result<(), Exhausted> {
    *steps = steps.checked_sub(1).ok_or(Exhausted)?;
    Ok(())
}

/// The most weak writes on one path. A longer path ends the search with `Exhausted`.
const LONGEST_WAY: usize = 400;

/// Whether the members have a linearization when all other operations are weakened, and also the member at position `weakened`.
/// Deducts its work from the budget `steps`. Fails if that runs out, or a path grows too long.
pub(super) fn linearizable(
    outline: &Outline,
    weakened: Option<usize>,
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    let mut search = Search { outline, weakened, steps, tried: HashSet::new() };
    // A weakened member need not be placed.
    let placed = weakened.map_or_else(Placed::default, |member| Placed::default().and(member));
    search.complete(State { placed, node: Node::Value(ABSENT), now: 0, used: Vec::new() })
}

/// A partial linearization, reduced to what affects its continuation.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct State {
    /// The members in it.
    placed: Placed,
    /// The register's current state.
    node: Node,
    /// The latest call in it.
    now: usize,
    /// The ids of the used writes, sorted, once per use.
    used: Vec<u32>,
}

impl State {
    fn using(mut self, id: u32) -> Self {
        let at = self.used.partition_point(|&used| used <= id);
        self.used.insert(at, id);
        self
    }

    /// How often this partial linearization has used the weak write `id`.
    fn uses(&self, id: u32) -> usize {
        self.used.iter().filter(|&&used| used == id).count()
    }
}

struct Search<'a> {
    outline: &'a Outline,
    weakened: Option<usize>,
    steps: &'a mut u64,
    tried: HashSet<State>,
}

impl Search<'_> {
    /// Whether `begin` can be extended to include every required member. Iterative, because there may be thousands of members.
    fn complete(&mut self, begin: State) -> Result<bool, Exhausted> {
        let mut open = vec![Next::Here(begin)];
        while let Some(next) = open.pop() {
            match next {
                Next::Here(here) => {
                    let left = here.placed.open(self.outline.members.len());
                    let left: Vec<(usize, Member)> =
                        left.filter_map(|at| Some((at, self.outline.members[at]?))).collect();
                    let musts = left.iter().filter(|(_, member)| member.must);
                    let Some(deadline) = musts.map(|(_, member)| member.ret).min() else { return Ok(true) };
                    if here.now <= deadline && self.tried.insert(here.clone()) {
                        let here = Rc::new(here);
                        // The next member must be called before any pending required member ends.
                        let next = left.into_iter().rev().filter(|(_, member)| member.call <= deadline);
                        open.extend(next.map(|(at, _)| Next::Member(Rc::clone(&here), deadline, at)));
                    }
                }
                Next::Member(here, deadline, at) => {
                    let Some(member) = self.outline.members[at] else { continue };
                    for way in self.ways_to_meet(member, &here, deadline)?.into_iter().rev() {
                        let now = way.now.max(member.call);
                        let node = member.set.map_or(way.node, Node::Value);
                        open.push(Next::Here(State {
                            placed: way.placed.and(at),
                            node,
                            now,
                            used: way.used,
                        }));
                    }
                }
            }
        }
        Ok(false)
    }

    /// The states that satisfy a member's precondition and that weak writes can reach from `here` by the moment `deadline`.
    fn ways_to_meet(
        &mut self,
        member: Member,
        here: &State,
        deadline: usize,
    ) -> Result<Vec<State>, Exhausted> {
        let mut journey = PathSearch { here, call: member.call, deadline, through: Vec::new() };
        match member.need {
            Need::Any => Ok(vec![here.clone()]),
            Need::Is(value) => self.ways(Node::Value(value), &mut journey),
            Need::Not(value) => self.ways_away(value, &mut journey),
            Need::Never => Ok(Vec::new()),
        }
    }

    /// The states in which the register does not hold `value`, and that zero or more weak writes can reach from the start of
    /// `journey` by its deadline.
    fn ways_away(&mut self, value: Symbol, journey: &mut PathSearch<'_>) -> Result<Vec<State>, Exhausted> {
        let mut ways = Vec::new();
        if journey.here.node != Node::Value(value) {
            ways.push(journey.here.clone());
        }
        let outline = self.outline;
        for &node in &outline.nodes {
            if node != Node::Value(value) && node != journey.here.node {
                ways.extend(self.ways(node, journey)?);
            }
        }
        Ok(ways)
    }

    /// The states in which the register is at `goal`, and that zero or more weak writes can reach from the start of `journey` by
    /// its deadline. If a path uses up no write that could be needed later, only its state is returned.
    fn ways(&mut self, goal: Node, journey: &mut PathSearch<'_>) -> Result<Vec<State>, Exhausted> {
        if goal == journey.here.node
            || (journey.through.is_empty() && self.has_spare_write(goal, journey))
            || self.is_free(goal, journey.here.node)?
        {
            return Ok(vec![State { node: goal, ..journey.here.clone() }]);
        }
        if journey.through.contains(&goal) {
            return Ok(Vec::new());
        }
        if journey.through.len() == LONGEST_WAY {
            return Err(Exhausted);
        }
        journey.through.push(goal);
        let outline = self.outline;
        let mut ways = Vec::new();
        for step in outline.steps.get(&goal).into_iter().flatten() {
            spend(self.steps)?;
            if !self.is_weak(step.member) {
                continue;
            }
            for before in self.ways_from(step.from, journey)? {
                if self.is_plentiful(step) {
                    ways.push(State { node: goal, ..before });
                } else if before.uses(step.id) < step.count as usize {
                    ways.push(State { node: goal, ..before.using(step.id) });
                }
            }
        }
        for family in outline.families.get(&goal).into_iter().flatten() {
            let first = family.writes.partition_point(|write| write.ret < journey.here.now);
            if family.first_call.get(first).is_none_or(|&call| call > journey.deadline) {
                continue;
            }
            for before in self.ways_from(family.from, journey)? {
                self.timed(family, goal, &before, journey.deadline, &mut ways)?;
            }
        }
        journey.through.pop();
        Ok(ways)
    }

    fn ways_from(
        &mut self,
        from: Option<Node>,
        journey: &mut PathSearch<'_>,
    ) -> Result<Vec<State>, Exhausted> {
        match from {
            None => Ok(vec![journey.here.clone()]),
            Some(node) => self.ways(node, journey),
        }
    }

    /// Adds to `ways` the state at `goal` after each unused timed write of the group `family` that can follow `before` by
    /// `deadline`. Skips a write if one that ends earlier can be taken no later.
    fn timed(
        &mut self,
        family: &WriteGroup,
        goal: Node,
        before: &State,
        deadline: usize,
        ways: &mut Vec<State>,
    ) -> Result<(), Exhausted> {
        let from = family.writes.partition_point(|write| write.ret < before.now);
        let mut soonest = END;
        for (write, &first_call) in family.writes[from..].iter().zip(&family.first_call[from..]) {
            // No remaining write can be taken before the best one so far, and they all end later.
            let earliest = first_call.max(before.now);
            if earliest >= soonest || earliest > deadline {
                break;
            }
            spend(self.steps)?;
            let now = write.call.max(before.now);
            let is_left = self.is_weak(write.member) && before.uses(write.unit) == 0;
            if !is_left || now >= soonest || now > deadline {
                continue;
            }
            if write.is_alone {
                soonest = now;
            }
            ways.push(State { now, node: goal, ..before.clone().using(write.unit) });
        }
        Ok(())
    }

    /// Whether an unused, timed blind write of `goal` ends between the start of `journey` and the call of the member after it.
    fn has_spare_write(&self, goal: Node, journey: &PathSearch<'_>) -> bool {
        let PathSearch { here, call, .. } = *journey;
        let families = self.outline.families.get(&goal).into_iter().flatten();
        families.filter(|family| family.from.is_none()).any(|family| {
            let open = &family.writes[family.writes.partition_point(|write| write.ret < here.now)..];
            let mut ending = open.iter().take_while(|write| write.ret < call);
            ending.any(|write| self.is_weak(write.member) && here.uses(write.unit) == 0)
        })
    }

    /// Whether `goal` can be reached from `here`, or from a blind write, using only non-members' edges that can be taken once
    /// per member, and so are never used up.
    fn is_free(&mut self, goal: Node, here: Node) -> Result<bool, Exhausted> {
        let mut seen = HashSet::from([goal]);
        let mut open = vec![goal];
        while let Some(node) = open.pop() {
            if node == here {
                return Ok(true);
            }
            for step in self.outline.steps.get(&node).into_iter().flatten() {
                spend(self.steps)?;
                match step.from {
                    _ if !self.is_plentiful(step) || step.member.is_some() => {}
                    None => return Ok(true),
                    Some(from) if seen.insert(from) => open.push(from),
                    Some(_) => {}
                }
            }
        }
        Ok(false)
    }

    /// Whether an edge can be taken once per member, so that its uses need not be counted.
    fn is_plentiful(&self, step: &Edge) -> bool {
        step.count as usize >= self.outline.members.len()
    }

    /// Whether a weak write is available, given the `member` that it belongs to: a non-member (`None`) or the weakened member.
    fn is_weak(&self, member: Option<usize>) -> bool {
        member.is_none() || member == self.weakened
    }
}

enum Next {
    /// Expand this state.
    Here(State),
    /// Place a member: the state, the deadline and the member's position.
    Member(Rc<State>, usize, usize),
}

/// A path under construction, backwards from its goal.
struct PathSearch<'a> {
    /// Where it begins.
    here: &'a State,
    /// The call of the member that follows it.
    call: usize,
    /// The path must be complete by this moment.
    deadline: usize,
    /// The later nodes on the path.
    through: Vec<Node>,
}
