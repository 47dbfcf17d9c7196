//! The names say what they mean: each is stated here a second time, by brute force, and must hold of every
//! finding that bears it.
//!
//! A name is a statement about the history: who saw what although it was over, who replaced what was there once
//! only. The statements below share no code with the checker. Where one speaks of what is possible, the oracle
//! tries every order.

mod effects;

use std::collections::BTreeMap;
use std::iter::successors;

use crate::oracle::aside::after;
use crate::oracle::history::{ABSENT, Answer, Call, Op, Value, events};
use crate::oracle::orders::{LATER, Meaning, Needs, as_recorded, meanings, orderable, weakened};
use crate::oracle::{profiles, random};
use crate::oracle_scale::{is_full_sample, sample};
use crate::support::{Anomalies, CheckEvents};
use effects::{a_look, a_write, at, end, leaves, precedes, saw, wrote};
use growler_checker::linearizability::Linearizable;
use growler_checker::verdict::{Anomaly, Budget};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

/// A history with a finding, and the certificate as bits.
struct Found<'h> {
    /// The history before earlier findings excluded anything.
    recorded: &'h [Op],
    ops: &'h [Op],
    members: u32,
    /// The certificate alone in full, the rest weakened.
    meanings: Vec<Meaning>,
}

impl<'h> Found<'h> {
    fn new(recorded: &'h [Op], ops: &'h [Op], anomaly: &Anomaly) -> Self {
        let place = |index: &u64| ops.iter().position(|op| op.index == *index).expect("an invocation");
        let members = anomaly.ops.iter().map(place).fold(0, |set, at| set | 1 << at);
        Self { recorded, ops, members, meanings: meanings(ops, members) }
    }

    fn members(&self) -> impl Iterator<Item = &'h Op> {
        let is_member = |&(at, _): &(usize, &Op)| self.members >> at & 1 == 1;
        self.ops.iter().enumerate().filter(is_member).map(|(_, op)| op)
    }

    /// Whether it would all be right if the value had been there once more.
    fn once_more_explains(&self, value: Value) -> bool {
        let mut more = self.meanings.clone();
        more.push(a_write(value, 0, LATER));
        orderable(&more)
    }

    /// Whether the value that the seer saw was there before it began, or one that it can only have been written over: a
    /// write of it was acknowledged, or the rest of the certificate allows it.
    fn was_there(&self, seer: &Op, old: Value) -> bool {
        let below = |&value: &Value| {
            // Who asked for it, and left it, did not bring it.
            let brings = |op: &&Op| wrote(op) == Some(value) && op.call != Call::Cas(value, value);
            let mut writers = self.ops.iter().filter(brings);
            match (writers.next()?.call, writers.next()) {
                (Call::Cas(below, _), None) => Some(below),
                _ => None,
            }
        };
        // Conditional writes may lead to each other in a circle.
        successors(Some(old), below).take(self.ops.len()).any(|value| self.itself_was_there(seer, value))
    }

    fn itself_was_there(&self, seer: &Op, old: Value) -> bool {
        if self.ops.iter().any(|op| wrote(op) == Some(old) && precedes(op, seer)) {
            return true;
        }
        let mut rest = meanings(self.ops, self.members & !self.bit(seer));
        rest.push(a_look(old, 0, seer.called + 1));
        orderable(&rest)
    }

    /// Whether an operation that saw what the seer saw can have seen that at any time since another had ended: by
    /// the rest of the certificate, and by the writes, each in its own interval and whatever it asked for, with
    /// what this other one wrote or saw. Where they don't even allow the latter, they say nothing.
    fn is_back(&self, op: &Op, seer: &Op, newer: &Op) -> bool {
        let (Some(recorded), Some(ended)) = (as_recorded(op), end(newer)) else { return true };
        let wide = Meaning { start: ended + 2, ..recorded };
        let strong = self.members & !self.bit(seer) | self.bit(newer);
        let full = |other: &Op| {
            if strong & self.bit(other) > 0 { as_recorded(other) } else { weakened(self.ops, other) }
        };
        let bare = |other: &Op| {
            let recorded = as_recorded(other)?;
            let bare = Meaning { needs: Needs::Anything, ..recorded };
            if other.index == newer.index {
                Some(recorded)
            } else {
                Some(bare).filter(|op| op.leaves.is_some())
            }
        };
        let with = |meaning: &dyn Fn(&Op) -> Option<Meaning>| {
            let others = self.ops.iter().filter(|other| other.index != op.index);
            others.filter_map(meaning).chain([wide]).collect::<Vec<_>>()
        };
        let writes: Vec<Meaning> = self.ops.iter().filter_map(bare).collect();
        orderable(&with(&full)) && (!orderable(&writes) || orderable(&with(&bare)))
    }

    fn bit(&self, op: &Op) -> u32 {
        self.ops.iter().position(|other| other.index == op.index).map_or(0, |at| 1 << at)
    }

    /// All ways in which a member saw a value that was over: it, and a member that had ended before with another.
    fn returns(&self) -> Vec<(&'h Op, &'h Op)> {
        let mut found = Vec::new();
        for seer in self.members() {
            let Some(old) = saw(seer) else { continue };
            for newer in self.ops {
                if !precedes(newer, seer) || leaves(newer) == Some(old) {
                    continue;
                }
                let was_there = self.was_there(seer, old);
                let is_back = self.is_back(seer, seer, newer);
                if was_there && !is_back {
                    found.push((seer, newer));
                }
            }
        }
        found
    }

    /// Whether the value of `newer` was seen after the seer, unless it may have been written once more.
    fn is_seen_later(&self, seer: &Op, newer: &Op) -> bool {
        let value = leaves(newer);
        let keeps = |op: &Op| matches!(op.call, Call::Cas(old, new) if old == new);
        let writers = || self.ops.iter().filter(|op| wrote(op) == value && !keeps(op));
        let rewritten = |until: usize| {
            (value == Some(ABSENT) || writers().count() > 1)
                && writers().any(|op| end(op).is_none_or(|end| end > seer.called) && op.called < until)
        };
        self.ops.iter().any(|op| {
            let later = end(op).filter(|_| precedes(seer, op));
            saw(op) == value && later.is_some_and(|end| !rewritten(end))
        })
    }

    /// Whether a value that is certainly newer than the old one, and was in force before the seer began, was seen
    /// by an operation that ended after this.
    fn newer_is_seen(&self, seer: &Op, newer: &Op, after: usize) -> bool {
        let Some(old) = saw(seer) else { return false };
        let is_newer = |value: Value| {
            let shows = |op: &&Op| precedes(op, seer) && leaves(op) == Some(value);
            value != old
                && self
                    .ops
                    .iter()
                    .filter(shows)
                    .any(|op| op.index == newer.index || !self.is_back(seer, seer, op))
        };
        let looks = self.recorded.iter().filter(|op| op.index != seer.index && end(op) > Some(after));
        looks.filter_map(saw).any(is_newer)
    }

    /// The other operations that saw the old value after the newer one, and not because it was written again.
    fn witnesses(&self, seer: &Op, newer: &Op) -> impl Iterator<Item = &'h Op> {
        let old = saw(seer);
        let (seer, newer) = (*seer, *newer);
        let writes = |op: &&Op| wrote(op) == old && (saw(op) != old || op.index == seer.index);
        let writers: Vec<&Op> = self.ops.iter().filter(writes).collect();
        let is_rewritten = move |until: usize| {
            let matters = old == Some(ABSENT) || writers.len() > 1;
            let may = |op: &&Op| op.called < until && end(op).is_none_or(|end| end > newer.called);
            matters && writers.iter().any(may)
        };
        self.ops.iter().filter(move |op| {
            let is_other = op.index != seer.index && saw(op) == old && precedes(&newer, op);
            is_other && end(op).is_some_and(|end| !is_rewritten(end))
        })
    }

    /// Whether the seer's answer is the only one that shows a loss: it only looked, and nobody else saw the old
    /// value after all that saw something newer.
    fn is_alone(&self, seer: &Op, newer: &Op) -> bool {
        let only_looked = leaves(seer) == saw(seer);
        only_looked && !self.witnesses(seer, newer).any(|op| !self.newer_is_seen(seer, newer, op.called))
    }

    /// Whether another operation saw the old value too, or the seer replaced it.
    fn is_for_good(&self, seer: &Op, newer: &Op) -> bool {
        let again = |op: &Op| {
            let is_other = op.index != seer.index && saw(op) == saw(seer) && precedes(newer, op);
            is_other && !self.is_back(op, seer, newer)
        };
        // A rejected condition on the newer value, or a write on the old one whose value was seen.
        let acted = |op: &Op| match (op.call, op.answer()) {
            (Call::Cas(old, _), Answer::Refused(None)) => Some(old) == leaves(newer),
            (Call::Cas(old, new), Answer::Info) => {
                Some(old) == saw(seer) && self.ops.iter().any(|other| saw(other) == Some(new))
            }
            _ => false,
        };
        leaves(seer) != saw(seer)
            || self.ops.iter().any(|op| precedes(newer, op) && acted(op))
            || self.witnesses(seer, newer).next().is_some()
            || self.ops.iter().any(again)
            || self.ends_without(newer)
    }

    /// Whether the last two responses are reads that miss the newer value, whichever older ones they return.
    fn ends_without(&self, newer: &Op) -> bool {
        let is_written = |value: Value| value == ABSENT || self.ops.iter().any(|op| wrote(op) == Some(value));
        let responses =
            self.recorded.iter().filter(|op| leaves(op).is_some() && saw(op).is_none_or(is_written));
        let misses = |op: &&Op| op.call == Call::Read && precedes(newer, op) && saw(op) != leaves(newer);
        responses.rev().take(2).filter(misses).count() == 2
    }

    /// Whether only reads saw the old value again, and at most one of them began after another write had been
    /// acknowledged or seen.
    fn is_overwritten(&self, seer: &Op, newer: &Op) -> bool {
        let missed: Vec<&Op> = self.witnesses(seer, newer).chain([seer]).collect();
        let overwrites = |write: &Op| {
            let is_seen = |op: &&Op| write.answer() == Answer::Info && saw(op) == wrote(write);
            let mut signs = self.ops.iter().filter(|op| op.index == write.index || is_seen(op));
            signs.any(|sign| {
                end(sign).is_some() && missed.iter().filter(|read| precedes(sign, read)).count() < 2
            })
        };
        let mut writes = self
            .ops
            .iter()
            .filter(|op| wrote(op).is_some() && op.index != newer.index && !precedes(op, newer));
        missed.iter().all(|op| op.call == Call::Read) && writes.any(overwrites)
    }

    /// Whether a blind write of a third value began after all other operations had ended but reads of that value, and only
    /// reads saw the old value again. Then a lagging replica explains everything.
    fn ends_overwritten(&self, seer: &Op, newer: &Op) -> bool {
        let is_last = |write: &&Op| {
            let is_before = |op: &Op| {
                op.index == write.index
                    || precedes(op, write)
                    || (op.call == Call::Read && saw(op) == wrote(write))
            };
            matches!((write.call, write.answer()), (Call::Write(_), Answer::Ok(None)))
                && self.ops.iter().all(is_before)
        };
        let is_plain = |op: &Op| {
            !precedes(newer, op)
                || op.call == Call::Read
                || (matches!(op.call, Call::Write(_)) && saw(op).is_none())
        };
        seer.call == Call::Read
            && self.ops.iter().all(is_plain)
            && self.ops.iter().any(|op| is_last(&op) && precedes(seer, op))
    }

    /// Whether the looks at the old value are right if writes may be lost that were acknowledged.
    fn loss_explains(&self, seer: &Op, newer: &Op) -> bool {
        let looks = |op: &Op| saw(op) == saw(seer) && (op.index == seer.index || precedes(newer, op));
        let mut lossy: Vec<Meaning> = Vec::new();
        for op in self.ops {
            let Some(recorded) = as_recorded(op) else { continue };
            match (looks(op), op.call) {
                (true, _) if op.index == seer.index => lossy.push(recorded),
                (_, Call::Read) => {}
                _ if recorded.leaves.is_none() => {}
                (_, Call::Write(_)) => {
                    lossy.push(Meaning { must: false, needs: Needs::Anything, ..recorded });
                }
                (_, Call::Cas(old, _)) => {
                    lossy.push(Meaning { must: false, needs: Needs::This(old), ..recorded });
                }
            }
        }
        orderable(&lossy)
    }

    /// Whether all would be right if reads could take effect before they began.
    fn lag_explains(&self) -> bool {
        let early = |op: &Op| {
            as_recorded(op).map(|it| if op.call == Call::Read { Meaning { start: 0, ..it } } else { it })
        };
        orderable(&self.recorded.iter().filter_map(early).collect::<Vec<_>>())
    }

    /// Whether a failed write of the old value may have been applied between the two.
    fn failed_between(&self, seer: &Op, newer: &Op) -> bool {
        self.ops.iter().any(|op| {
            matches!(op.call, Call::Write(new) | Call::Cas(_, new) if saw(seer) == Some(new))
                && op.ended.is_some_and(|(at, answer)| answer == Answer::Failed && at > newer.called)
                && Some(op.called) < end(seer)
        })
    }

    fn came_back(&self, holds: impl Fn(&Op, &Op) -> bool) -> bool {
        self.returns().into_iter().any(|(seer, newer)| holds(seer, newer))
    }

    /// Whether a member saw what nobody can have written by then: with the writes that these allow.
    fn cannot_be(&self, seer: &Op, failed: bool, later: bool) -> bool {
        let (Some(value), Some(seen)) = (saw(seer), end(seer)) else { return false };
        let mut writes = Vec::new();
        for op in self.ops.iter().filter(|op| later || op.called < seen) {
            let needs = match op.call {
                Call::Cas(old, _) => Needs::This(old),
                _ => Needs::Anything,
            };
            match (op.call, op.answer()) {
                (Call::Write(new) | Call::Cas(_, new), Answer::Ok(_) | Answer::Info) => {
                    writes.push(Meaning { needs, ..a_write(new, 0, LATER) });
                }
                (Call::Write(new) | Call::Cas(_, new), _) if failed => {
                    writes.push(a_write(new, 0, LATER));
                }
                _ => {}
            }
        }
        writes.push(a_look(value, 0, LATER));
        !orderable(&writes)
    }

    fn unanswered(&self, value: Value) -> bool {
        let writers: Vec<&Op> = self.ops.iter().filter(|op| wrote(op) == Some(value)).collect();
        value != ABSENT && writers.len() == 1 && writers[0].answer() == Answer::Info
    }

    /// Whether a member says what was in force, and all would be right had it not looked.
    fn rests_on_what_saw(&self, op: &Op) -> bool {
        let blind = match (op.call, op.answer()) {
            (Call::Write(new), Answer::Ok(Some(_))) | (Call::Cas(_, new), Answer::Ok(_)) => {
                Op { call: Call::Write(new), ended: at(op, Answer::Ok(None)), ..*op }
            }
            (Call::Read, Answer::Ok(_)) | (_, Answer::Refused(_)) => {
                Op { ended: at(op, Answer::Failed), ..*op }
            }
            _ => return false,
        };
        self.is_right_with(&blind)
    }

    /// Whether all would be right if an operation had been this one.
    fn is_right_with(&self, changed: &Op) -> bool {
        let change = |op: &Op| if op.index == changed.index { *changed } else { *op };
        let ops: Vec<Op> = self.ops.iter().map(change).collect();
        orderable(&meanings(&ops, self.members))
    }

    /// Whether the name's statement holds.
    fn is(&self, name: &str) -> bool {
        let member = |holds: &dyn Fn(&Op) -> bool| self.members().any(holds);
        let is_cas =
            |op: &Op| matches!((op.call, op.answer()), (Call::Cas(old, new), Answer::Ok(_)) if old != new);
        match name {
            "condition-failed-though-it-held" => member(&|op| match (op.call, op.answer()) {
                (Call::Cas(old, _), Answer::Refused(Some(met))) => {
                    old == met || !self.is_right_with(&Op { ended: at(op, Answer::Refused(None)), ..*op })
                }
                (Call::Cas(..), Answer::Refused(None)) => true,
                _ => false,
            }),
            "condition-held-though-it-failed" => member(&|op| match (op.call, op.answer()) {
                (Call::Cas(old, _), Answer::Ok(Some(replaced))) => old != replaced,
                (Call::Cas(_, new), Answer::Ok(None)) => {
                    self.cannot_be(op, true, false)
                        || self.is_right_with(&Op { call: Call::Write(new), ..*op })
                }
                _ => false,
            }),
            "stale-image" => member(&|op| op.call != Call::Read && self.rests_on_what_saw(op)),
            "phantom-value" => {
                member(&|op| self.cannot_be(op, true, false) && self.cannot_be(op, false, true))
            }
            "aborted-read" => {
                member(&|op| self.cannot_be(op, false, false) && !self.cannot_be(op, true, false))
                    || self.came_back(|seer, newer| {
                        self.is_for_good(seer, newer) && self.failed_between(seer, newer)
                    })
            }
            "future-read" => {
                member(&|op| self.cannot_be(op, true, false) && !self.cannot_be(op, false, true))
            }
            "lost-update" => self.two_replaced_one() || self.came_back(|seer, _| is_cas(seer)),
            "stale-read" => {
                let is_old = |seer: &Op, newer: &Op| {
                    !is_cas(seer)
                        && (self.newer_is_seen(seer, newer, seer.called)
                            || self.is_alone(seer, newer)
                            || self.is_overwritten(seer, newer))
                };
                // Or a read against an image, and elsewhere it is reads that are wrong.
                let is_read = |op: &Op| op.call == Call::Read;
                let is_wrong = |read: bool| member(&|op| is_read(op) == read && self.rests_on_what_saw(op));
                self.came_back(is_old) || is_wrong(true) && (is_wrong(false) || self.lag_explains())
            }
            "lost-write" | "resurrected" => self.came_back(|seer, newer| {
                (leaves(newer) == Some(ABSENT)) == (name == "resurrected")
                    && !self.is_seen_later(seer, newer)
                    && !self.ends_overwritten(seer, newer)
                    && self.is_for_good(seer, newer)
                    && self.loss_explains(seer, newer)
            }),
            "double-apply" => {
                let met_itself = |op: &Op| matches!(op.call, Call::Write(new) if saw(op) == Some(new));
                // Of an operation that was never answered: what it asked for, if it happened.
                let met = |op: &Op| match (saw(op), op.call) {
                    (None, Call::Cas(old, _)) => Some(old),
                    (saw, _) => saw,
                };
                let twice = |op: &Op| {
                    let other = |other: &Op| {
                        precedes(other, op) && leaves(other).is_some() && leaves(other) != met(op)
                    };
                    let before = |first: &Op| first.index != op.index && met(first) == met(op);
                    met(op).is_some_and(|value| self.unanswered(value))
                        && self.ops.iter().any(other)
                        && self.ops.iter().any(before)
                };
                member(&met_itself) || self.ops.iter().any(twice)
            }
            "nonlinearizable" => true,
            other => panic!("what does {other} mean?"),
        }
    }

    /// Whether at least two operations replaced the same value, and all would be right if it had been there once
    /// more.
    fn two_replaced_one(&self) -> bool {
        let replaced = |op: &Op| match op.call {
            Call::Cas(old, new) if wrote(op).is_some() => {
                Some(saw(op).unwrap_or(old)).filter(|&old| old != new)
            }
            Call::Write(new) if wrote(op).is_some() => saw(op).filter(|&old| old != new),
            _ => None,
        };
        let mut count: BTreeMap<Value, usize> = BTreeMap::new();
        self.ops.iter().filter_map(replaced).for_each(|value| *count.entry(value).or_default() += 1);
        count.into_iter().any(|(value, count)| count > 1 && self.once_more_explains(value))
    }
}

#[test]
fn every_name_is_true_of_the_history_that_bears_it() {
    let mut rng = ChaCha8Rng::seed_from_u64(13);
    let mut named: BTreeMap<String, u32> = BTreeMap::new();
    let mut untrue: Vec<String> = Vec::new();
    for _ in 0..sample(40_000) {
        let profile = profiles::draw(&mut rng);
        let count = rng.random_range(2..=9);
        let ops = random::history(&mut rng, profile, count);
        let events = events(&ops);
        let result = Linearizable::cas_register().report(&events, &Budget::default());
        let mut left = ops.clone();
        for anomaly in &result.anomalies() {
            let events = crate::oracle::history::events(&left);
            let lines: Vec<String> =
                events.iter().filter_map(|event| serde_json::to_string(event).ok()).collect();
            let holds = Found::new(&ops, &left, anomaly).is(&anomaly.kind);
            left = after(&ops, &left, &anomaly.dropped);
            if !holds {
                let Anomaly { kind, ops, explanation, .. } = anomaly;
                untrue.push(format!("{kind} {ops:?}: {explanation}\n{}\n", lines.join("\n")));
            }
            *named.entry(anomaly.kind.clone()).or_default() += 1;
        }
    }
    let few = untrue.iter().take(20).map(String::as_str).collect::<String>();
    assert!(untrue.is_empty(), "{} names of {named:?} are not true:\n{few}", untrue.len());
    let all: u32 = named.values().sum();
    if is_full_sample() {
        assert!(named.len() == 12 && named.values().all(|&count| count >= 5), "each is shown: {named:?}");
    }
    assert!(named["nonlinearizable"] * 20 < all, "most findings have a name of their own: {named:?}");
}
