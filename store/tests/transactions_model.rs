//! The protocol of transactions as a small model, explored exhaustively: two transactions over two partitions, and one crash.
//!
//! Each partition has one item. Every step that somebody can take is taken from every state, in every order: a coordinator
//! goes on, or dies before or after it has sent something; what it has sent arrives at any later time, or never; partitions lose
//! their patience at any time, also with those who are alive. What partitions do is what `leader/state_machine/participant.rs` does.
//!
//! Left out are replication (an entry of a partition's log is one step, and never lost), tokens, tables that come and go, and
//! transactions within one partition, which are one step.

use std::collections::{BTreeSet, HashMap};

/// The two transactions, or the two partitions.
type Two<T> = [T; 2];

/// What makes a model different from the store.
#[derive(Clone, Copy, Default)]
struct Mistakes {
    /// Partitions take what they hear nothing of for cancelled.
    presumes: bool,
    /// Items are not held.
    holds_nothing: bool,
    /// The home forgets a transaction as soon as it took place.
    forgets: bool,
    /// A reader looks once.
    looks_once: bool,
}

/// What is done to a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum Command {
    Prepare,
    Decide(bool),
    Settle(bool),
    Forget,
}

#[derive(Clone, Default, PartialEq, Eq, Hash, Debug)]
struct Partition {
    /// The transactions that changed the item, in order.
    log: Vec<usize>,
    /// Those that have a part here.
    parts: BTreeSet<usize>,
    /// Those that took place and may not be known to the other partition.
    committed: BTreeSet<usize>,
}

/// Where the coordinator of a transaction stands.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Phase {
    /// What it does next, and where: in the home of its transaction, or in the other partition.
    Next(Command, bool),
    /// The client was told that it took place.
    Acknowledged,
    /// The client was told that it did not.
    Refused,
    Dead,
    /// A reader that has looked so often, and saw so many changes of each item.
    Looked(usize, Two<usize>),
    /// A reader that is sure of what it saw.
    Read(Two<usize>),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct State {
    partitions: Two<Partition>,
    coordinators: Two<Phase>,
    /// What is on its way, and to whom.
    messages: BTreeSet<(usize, Command, usize)>,
    may_crash: bool,
}

/// The home of the first transaction is the first partition, and so on: they take the partitions in opposite orders.
fn place(transaction: usize, in_home: bool) -> usize {
    if in_home { transaction } else { 1 - transaction }
}

impl State {
    fn new(second: Phase) -> Self {
        Self {
            partitions: Default::default(),
            coordinators: [Phase::Next(Command::Prepare, true), second],
            messages: BTreeSet::new(),
            may_crash: true,
        }
    }

    /// Does something to a partition, and says what it answers.
    fn apply(&mut self, at: usize, command: Command, transaction: usize, mistakes: Mistakes) -> bool {
        let partition = &mut self.partitions[at];
        match command {
            Command::Prepare => {
                let is_free = partition.parts.is_empty() || mistakes.holds_nothing;
                if is_free {
                    partition.parts.insert(transaction);
                }
                is_free
            }
            Command::Decide(commits) => {
                if !partition.parts.remove(&transaction) {
                    return partition.committed.contains(&transaction);
                }
                if commits {
                    partition.log.push(transaction);
                    if !mistakes.forgets {
                        partition.committed.insert(transaction);
                    }
                }
                commits
            }
            Command::Settle(commits) => {
                if partition.parts.remove(&transaction) && commits {
                    partition.log.push(transaction);
                }
                true
            }
            Command::Forget => {
                partition.committed.remove(&transaction);
                true
            }
        }
    }

    /// What a coordinator does after an answer.
    fn after(command: Command, in_home: bool, answer: bool) -> Phase {
        match (command, in_home, answer) {
            (Command::Prepare, true, true) => Phase::Next(Command::Prepare, false),
            (Command::Prepare, true, false) => Phase::Refused,
            (Command::Prepare, false, _) => Phase::Next(Command::Decide(answer), true),
            (Command::Decide(true), _, true) => Phase::Next(Command::Settle(true), false),
            (Command::Decide(_), _, _) => Phase::Next(Command::Settle(false), false),
            (Command::Settle(true), _, _) => Phase::Acknowledged,
            (Command::Settle(false) | Command::Forget, _, _) => Phase::Refused,
        }
    }

    /// Every state that can come next.
    fn next(&self, mistakes: Mistakes) -> Vec<Self> {
        let mut states = Vec::new();
        for transaction in [0, 1] {
            let Phase::Next(command, in_home) = self.coordinators[transaction] else { continue };
            let at = place(transaction, in_home);
            let mut goes_on = self.clone();
            let answer = goes_on.apply(at, command, transaction, mistakes);
            goes_on.coordinators[transaction] = Self::after(command, in_home, answer);
            if goes_on.coordinators[transaction] == Phase::Acknowledged {
                goes_on.messages.insert((place(transaction, true), Command::Forget, transaction));
            }
            states.push(goes_on);
            if self.may_crash {
                let mut dies = self.clone();
                (dies.coordinators[transaction], dies.may_crash) = (Phase::Dead, false);
                states.push(dies.clone());
                dies.messages.insert((at, command, transaction));
                states.push(dies);
            }
        }
        for message in &self.messages {
            let (at, command, transaction) = *message;
            let mut arrives = self.clone();
            arrives.messages.remove(message);
            arrives.apply(at, command, transaction, mistakes);
            states.push(arrives);
        }
        for (at, transaction) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
            let (home, mut state) = (place(transaction, true), self.clone());
            if self.partitions[at].parts.contains(&transaction) {
                let took_place = (home == at || !mistakes.presumes)
                    && state.apply(home, Command::Decide(false), transaction, mistakes);
                if home != at {
                    state.messages.insert((at, Command::Settle(took_place), transaction));
                }
                states.push(state);
            } else if self.partitions[at].committed.contains(&transaction) {
                state.apply(place(transaction, false), Command::Settle(true), transaction, mistakes);
                state.messages.insert((at, Command::Forget, transaction));
                states.push(state);
            }
        }
        states.extend(self.read(mistakes));
        states
    }

    /// The next step of a reader: it looks at one partition after the other, and then at both again.
    fn read(&self, mistakes: Mistakes) -> Option<Self> {
        let Phase::Looked(times, mut seen) = self.coordinators[1] else { return None };
        let at = times % 2;
        let now = self.partitions[at].log.len();
        let is_held = !self.partitions[at].parts.is_empty() && !mistakes.looks_once;
        let has_changed = times >= 2 && seen[at] != now;
        seen[at] = now;
        let mut state = self.clone();
        state.coordinators[1] = match times {
            _ if is_held || has_changed => READER,
            1 if mistakes.looks_once => Phase::Read(seen),
            3 => Phase::Read(seen),
            _ => Phase::Looked(times + 1, seen),
        };
        Some(state)
    }

    fn is_at_rest(&self) -> bool {
        let is_quiet = |partition: &Partition| partition.parts.is_empty() && partition.committed.is_empty();
        self.messages.is_empty()
            && self.partitions.iter().all(is_quiet)
            && !self.coordinators.iter().any(|phase| matches!(phase, Phase::Next(..)))
    }

    /// What is wrong with a state in which nothing is left to do.
    fn wrong(&self) -> Option<&'static str> {
        if self.partitions[0].log != self.partitions[1].log {
            return Some("the partitions disagree");
        }
        let log = &self.partitions[0].log;
        for (transaction, phase) in self.coordinators.iter().enumerate() {
            let times = log.iter().filter(|other| **other == transaction).count();
            match phase {
                Phase::Acknowledged if times != 1 => {
                    return Some("an acknowledged transaction did not take place once");
                }
                Phase::Read(seen) if seen[0] != seen[1] => return Some("a torn read"),
                Phase::Refused if times != 0 => return Some("a refused transaction took place"),
                _ if times > 1 => return Some("a transaction took place twice"),
                _ => {}
            }
        }
        None
    }
}

/// Explores all that can come of a state. Says how many states there are, and what is wrong with those that end.
fn explore(begin: State, mistakes: Mistakes) -> (usize, BTreeSet<&'static str>) {
    let mut numbers = HashMap::from([(begin.clone(), 0)]);
    let (mut states, mut before, mut wrong) = (vec![begin], vec![Vec::new()], BTreeSet::new());
    let mut at = 0;
    while at < states.len() {
        for next in states[at].next(mistakes) {
            let number = *numbers.entry(next.clone()).or_insert_with(|| {
                states.push(next);
                before.push(Vec::new());
                states.len() - 1
            });
            before[number].push(at);
        }
        at += 1;
    }
    // Every state leads to an end: going back from the ends meets them all.
    let mut reached = vec![false; states.len()];
    let ends = states.iter().enumerate().filter(|(_, state)| state.is_at_rest());
    let mut open: Vec<usize> = ends.map(|(number, _)| number).collect();
    for end in &open {
        wrong.extend(states[*end].wrong());
        reached[*end] = true;
    }
    while let Some(number) = open.pop() {
        for earlier in &before[number] {
            if !std::mem::replace(&mut reached[*earlier], true) {
                open.push(*earlier);
            }
        }
    }
    if reached.contains(&false) {
        wrong.insert("somebody waits for ever");
    }
    (states.len(), wrong)
}

const WRITER: Phase = Phase::Next(Command::Prepare, true);
const READER: Phase = Phase::Looked(0, [0; 2]);

#[test]
fn two_transactions_and_a_crash_end_well_in_every_order() {
    let (states, wrong) = explore(State::new(WRITER), Mistakes::default());
    assert!(states > 500, "{states} states are no exploration");
    assert!(wrong.is_empty(), "{wrong:?}");
}

#[test]
fn the_model_sees_mistakes() {
    let explore = |mistakes| explore(State::new(WRITER), mistakes).1;
    let disagree = BTreeSet::from(["the partitions disagree"]);
    assert!(explore(Mistakes { presumes: true, ..Mistakes::default() }).is_superset(&disagree));
    assert!(explore(Mistakes { holds_nothing: true, ..Mistakes::default() }).is_superset(&disagree));
    assert!(explore(Mistakes { forgets: true, ..Mistakes::default() }).is_superset(&disagree));
}

#[test]
fn a_reader_sees_all_of_a_transaction_or_nothing() {
    let (states, wrong) = explore(State::new(READER), Mistakes::default());
    assert!(states > 100 && wrong.is_empty(), "{states} {wrong:?}");
    let (_, wrong) = explore(State::new(READER), Mistakes { looks_once: true, ..Mistakes::default() });
    assert_eq!(wrong, BTreeSet::from(["a torn read"]));
}
