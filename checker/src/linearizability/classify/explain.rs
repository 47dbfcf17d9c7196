//! One plain sentence for an anomaly, in terms of clients, times and values.
//!
//! Every clause is something that the history says. Times are seconds since the run began, to the
//! millisecond; in a history without times, operations are placed by the indexes of their events.

use super::super::object::{Action, Object};
use super::{Denied, Origin, Past, Return, Rivals, Shape, Spell, Unwritten};
use crate::history::Operation;
use crate::model::register::{ABSENT, Symbol};
use crate::verdict::Facet;
use crate::wording::{capitalised, clipped, listed, when, who};

/// Tells what happened to one object.
pub(in crate::linearizability) struct Narrator<'n, 'h> {
    pub(in crate::linearizability) object: &'n Object<'h>,
}

impl Narrator<'_, '_> {
    /// The sentence for a shape, or for its members if it has none, where an observation of this sort is denied.
    pub(in crate::linearizability) fn explain(
        &self,
        shape: &Shape,
        members: &[usize],
        denied: Facet,
    ) -> String {
        let told = |at: usize| self.told(at);
        let sentence = match *shape {
            Shape::RefusedItsOwn { refused } => {
                format!("{}, which satisfies the condition.", told(refused))
            }
            Shape::AcceptedAnother { accepted } => {
                format!("{}, although the value it replaced did not satisfy its condition.", told(accepted))
            }
            Shape::MetItself { writer } => format!(
                "{}, although no other operation wrote {}: it was applied twice, or its response contains \
                 the new item instead of the old one.",
                told(writer),
                self.written(writer)
            ),
            Shape::Unwritten(unwritten) if denied == Facet::Conditions => {
                format!("{} So the condition cannot have been true.", self.unwritten(unwritten))
            }
            Shape::Unwritten(unwritten) => self.unwritten(unwritten),
            Shape::RefusedOpaquely { refused } => self.refused_opaquely(refused, members),
            Shape::Rivals(ref rivals) if denied == Facet::Images => {
                format!("{} {}", self.rivals(rivals), self.image_or_loss(&rivals.heirs))
            }
            Shape::Rivals(ref rivals) => self.rivals(rivals),
            Shape::HeldOnOld { back } => format!("{}.", self.back(back)),
            Shape::Stale { back, later: None } if denied == Facet::Images => {
                format!("{}. {}", self.back(back), self.image_or_loss(&[back.newer]))
            }
            Shape::Stale { back, later: None } => format!("{}.", self.back(back)),
            Shape::Stale { back, later: Some(later) } => {
                format!("{}; at that time or later, {}.", self.back(back), told(later))
            }
            Shape::Resurrected { back, again } => {
                format!("{}{}.", self.back(back), self.for_good(back, again))
            }
            Shape::Twice { back, before, again } => format!(
                "{}{}; {} had been seen before ({}), and its write was indeterminate or retried.",
                self.back(back),
                self.for_good(back, again),
                self.value(back.old),
                self.briefly(before)
            ),
            Shape::Lost { back, again } => format!("{}{}.", self.back(back), self.for_good(back, again)),
            Shape::Other => {
                let all: Vec<String> = members.iter().map(|&at| told(at)).collect();
                format!("These operations cannot be linearized: {}.", listed(&all))
            }
        };
        capitalised(&sentence)
    }

    /// Who saw the old value, who had written or seen the newer one, and why that is the newer one.
    fn back(&self, back: Return) -> String {
        let Return { seer, newer, old, new, past } = back;
        let (stale, newest) = (self.told(seer), self.told(newer));
        let why = match past {
            Past::Replaced if self.object.entries[newer].action.saw() == Some(old) => String::new(),
            Past::Replaced => {
                format!(", and {} had overwritten {}", self.value(new), self.value(old))
            }
            Past::Shown { shown, then } if then == newer => {
                format!(", and still earlier {}", self.told(shown))
            }
            Past::Shown { shown, then } => {
                format!(
                    ", and {} came after {}: {}, and only then {}",
                    self.value(new),
                    self.value(old),
                    self.told(shown),
                    self.told(then)
                )
            }
            Past::Written { last } if old == ABSENT => {
                format!(", and the last delete had completed before that: {}", self.told(last))
            }
            Past::Written { last } => {
                format!(
                    ", and the last write of {} had completed before that: {}",
                    self.value(old),
                    self.told(last)
                )
            }
            Past::Initial => ", and no delete had been invoked".to_owned(),
            Past::NoWay if old == ABSENT => {
                ", and no later or concurrent delete can have been applied".to_owned()
            }
            Past::NoWay => {
                format!(", and no later or concurrent write can have restored {}", self.value(old))
            }
        };
        format!("{stale}, although before that {newest}{why}")
    }

    /// The sentence for members that no order explains, and one of which may be wrong in this.
    pub(in crate::linearizability) fn deny(&self, denied: Denied, members: &[usize]) -> String {
        let all: Vec<String> = members.iter().map(|&at| self.told(at)).collect();
        let what = match denied.facet {
            Facet::Reads => "had read a different value",
            Facet::Conditions => "had evaluated its condition differently",
            Facet::Images => "had returned a different old image",
            Facet::Acknowledgements => "had been indeterminate",
        };
        let whose = self.operation(&self.object.ops[denied.op]);
        format!("These operations cannot be linearized: {}. They could be if {whose} {what}.", listed(&all))
    }

    /// Whether an image is old, or one of these writes was lost, as far as anybody saw.
    fn image_or_loss(&self, writers: &[usize]) -> String {
        let entries = &self.object.entries;
        let is_seen = |&writer: &usize| {
            let shows = |wrote| (0..entries.len()).any(|at| at != writer && entries[at].saw() == Some(wrote));
            entries[writer].action.wrote().is_none_or(shows)
        };
        if writers.iter().all(is_seen) {
            "The written values were observed, so no write was lost: the old image is stale.".to_owned()
        } else {
            "Either the old image is stale, or a write was lost before it was observed.".to_owned()
        }
    }

    /// That nobody saw the newer value any more.
    fn for_good(&self, back: Return, again: Option<usize>) -> String {
        let again = again.map_or_else(String::new, |again| format!("; so did {}", self.briefly(again)));
        let gone = match back.new {
            ABSENT => "the item was still deleted".to_owned(),
            new => format!("{} was still present", self.value(new)),
        };
        format!("{again}; nothing shows that {gone} after that")
    }

    /// Why what was seen cannot have been there.
    fn unwritten(&self, unwritten: Unwritten) -> String {
        let Unwritten { seer, root, origin } = unwritten;
        let seen = self.told(seer);
        let (over, it) = match self.object.entries[seer].saw() == Some(root) {
            true => (String::new(), ", which"),
            false => {
                let over = format!(", which can only have been written over {}", self.value(root));
                (over, ", and that")
            }
        };
        let failed = |failed: usize| self.operation(&self.object.ops[failed]);
        let why = match origin {
            Origin::Nobody => {
                match self.object.failed.iter().find(|late| late.action.wrote() == Some(root)) {
                    Some(late) => {
                        let late = failed(late.op);
                        format!("had not been written: {late} tried only later, and definitely failed")
                    }
                    None => "was never written to this key".to_owned(),
                }
            }
            Origin::Aborted { failed: tried } => {
                format!("had not been written by then: {} tried, and definitely failed", failed(tried))
            }
            Origin::Future { writer } => {
                format!("had not been written by then: its first write was by {}", self.briefly(writer))
            }
        };
        format!("{seen}{over}{it} {why}.")
    }

    fn rivals(&self, rivals: &Rivals) -> String {
        let Rivals { value, heirs, spells, between } = rivals;
        let told: Vec<String> = heirs.iter().map(|&at| self.told(at)).collect();
        let seen = between.map_or_else(String::new, |at| format!("; in between, {}", self.told(at)));
        match (heirs.as_slice(), spells.as_slice()) {
            ([_, _], &[spell]) => format!(
                "Only one operation can have replaced {}, but two did: {}, and {}{seen}.",
                self.spell(*value, spell),
                told[0],
                told[1]
            ),
            (_, spells) => {
                let each: Vec<String> = spells.iter().map(|&spell| self.spell(*value, spell)).collect();
                let what = if *value == ABSENT {
                    "the item was absent".to_owned()
                } else {
                    format!("{} was present", self.value(*value))
                };
                format!(
                    "{} operations replaced {}, but {what} only {} times by then ({}), so two of them \
                     replaced the same state: {}.",
                    heirs.len(),
                    self.value(*value),
                    spells.len(),
                    listed(&each),
                    listed(&told)
                )
            }
        }
    }

    /// One time that a value was there.
    fn spell(&self, value: Symbol, spell: Spell) -> String {
        match spell {
            _ if value != ABSENT => self.value(value),
            None => "the initial absence".to_owned(),
            Some(delete) => format!("the absence that the delete by {} left", self.briefly(delete)),
        }
    }

    fn refused_opaquely(&self, refused: usize, members: &[usize]) -> String {
        let others: Vec<String> =
            members.iter().filter(|&&at| at != refused).map(|&at| self.told(at)).collect();
        let told = self.told(refused);
        if others.is_empty() {
            return format!("{told}, although the item cannot have had any other value at that time.");
        }
        format!(
            "{told}, although these operations show that the condition was true throughout: {}.",
            listed(&others)
        )
    }

    /// Who called it and when.
    fn operation(&self, operation: &Operation<'_>) -> String {
        format!("{} {}", who(operation), self.when(operation))
    }

    /// The same of an entry.
    fn briefly(&self, at: usize) -> String {
        self.operation(self.object.operation(at))
    }

    /// What an operation did, who did it and when.
    fn told(&self, at: usize) -> String {
        let operation = self.object.operation(at);
        format!("{} {} {}", who(operation), self.did(at), self.when(operation))
    }

    fn did(&self, at: usize) -> String {
        let name = |value| self.value(value);
        match self.object.entries[at].action {
            Action::Read(ABSENT) => "found nothing".to_owned(),
            Action::Read(value) => format!("read {}", name(value)),
            Action::Write { new, replaced } => {
                let over = replaced.map_or_else(String::new, |old| format!(", replacing {},", name(old)));
                self.wrote(at, new) + &over
            }
            Action::Cas { old, new, replaced } => {
                let over = replaced.map_or_else(String::new, |old| format!(", replacing {},", name(old)));
                format!("{} on the condition that {}{over}", self.wrote(at, new), self.holds(old))
            }
            Action::Refused { old, met: Some(met), .. } => {
                format!("failed the condition that {}, observing {},", self.holds(old), name(met))
            }
            Action::Met(value) => format!("observed {}", name(value)),
            Action::Refused { old, met: None, .. } => {
                format!("failed the condition that {}", self.holds(old))
            }
        }
    }

    fn wrote(&self, at: usize, new: Symbol) -> String {
        let answered = self.object.entries[at].ret.is_some();
        match (answered, new) {
            (true, ABSENT) => "deleted the item".to_owned(),
            (false, ABSENT) => "tried to delete the item".to_owned(),
            (true, new) => format!("wrote {}", self.value(new)),
            (false, new) => format!("tried to write {}", self.value(new)),
        }
    }

    fn holds(&self, value: Symbol) -> String {
        if value == ABSENT {
            "the item was absent".to_owned()
        } else {
            format!("the value was {}", self.value(value))
        }
    }

    fn written(&self, at: usize) -> String {
        self.object.entries[at].action.wrote().map_or_else(|| "it".to_owned(), |value| self.value(value))
    }

    fn value(&self, value: Symbol) -> String {
        match self.object.values.get(value as usize) {
            Some(value) if !value.is_null() => clipped(&value.to_string()),
            _ => "nothing".to_owned(),
        }
    }

    fn when(&self, operation: &Operation<'_>) -> String {
        when(operation, self.object.ops.iter().any(|operation| operation.invocation.time > 0))
    }
}
