//! Verifies transactional anomalies against the history, one at a time.
//!
//! An anomaly's *members* are the transactions that it cites. A *level* is an isolation level.
//!
//! A dependency cycle names the reads and writes behind each edge. Each edge is checked again, by rules that need no version
//! order: a reader follows the writer of its value; a reader of a list without an element precedes its appender; and
//! elements were appended in list order. Other anomalies concern one or two transactions and are checked directly.
//!
//! Example: T1 appends 1 to x and 2 to y, and T2 reads x = `[1]` and y = `[]`. So T1 precedes T2, and T2 precedes T1.
//!
//! If reads return only a list's tail, an element's position comes from any read that has it. An element that no read has
//! was appended after the prefix that the reads cover together.

mod constraints;
mod levels;
mod loss;
mod transactions;

use std::collections::{BTreeMap, HashMap};

use serde_json::Value;
use transactions::{TransactionIndex, answers, is_read, part, precedes, reads, steps, writes};

use super::error::CertificateFault;
use crate::anomaly::{self, Anomaly, Dependency, DependencyKind};
use crate::history::{Event, Operation, Outcome, pair};

/// Verifies the anomalies that the `isolation` check found in one history. `model` names the data model. Returns
/// one result per anomaly, in order: `Ok` if the history confirms it, or else why not.
#[must_use]
pub fn verify_all(events: &[Event], model: &str, anomalies: &[Anomaly]) -> Vec<Result<(), CertificateFault>> {
    let operations = match pair(events) {
        Ok(operations) => operations,
        Err(error) => return anomalies.iter().map(|_| Err(error.clone().into())).collect(),
    };
    let history = TransactionIndex::new(&operations);
    let verify = |found: &Anomaly| {
        let members = found.ops.iter().map(|&index| history.find(index)).collect::<Result<Vec<_>, _>>()?;
        let proven = match members.as_slice() {
            [] => return Err(CertificateFault::Empty),
            // An indeterminate transaction proves nothing unless it is known to have committed.
            members if members.iter().any(|op| op.outcome() == Outcome::Info && !history.happened(op)) => {
                false
            }
            // In a register, a repeated write shows as the loss of the write that had replaced it.
            members
                if found.kind == anomaly::LOST_WRITE
                    || (found.kind == anomaly::DOUBLE_APPLY && model == "rw-register") =>
            {
                loss::is_shown(&history, members)
                    && (found.dependencies.is_empty()
                        || history.is_circle(found, false)?
                        || history.is_cyclic_in_every_order(found, anomaly::G2_ITEM[3], members)?)
            }
            // A register's value counts as a whole, even if it is an array.
            [reader] if found.kind == anomaly::PHANTOM_VALUE && model == "rw-register" => {
                steps(reader).into_iter().any(|(_, key, _)| {
                    reads(reader, key)
                        .into_iter()
                        .any(|seen| !seen.is_null() && history.writers(key, seen).is_empty())
                })
            }
            members if found.dependencies.is_empty() => history.shows(&found.kind, members),
            _ if history.is_circle(found, false)? && is_called(&found.kind, &found.dependencies) => true,
            members => history.is_cyclic_in_every_order(found, &found.kind, members)?,
        };
        proven.then_some(()).ok_or(CertificateFault::ProvesNothing)
    };
    anomalies.iter().map(verify).collect()
}

impl<'h> TransactionIndex<'_, 'h> {
    /// Whether all members committed, the dependencies of `found` form a cycle in some version order, and the members violate
    /// in every order the level that the anomaly named `kind` rules out.
    fn is_cyclic_in_every_order(
        &self,
        found: &Anomaly,
        kind: &str,
        members: &[&Operation<'h>],
    ) -> Result<bool, CertificateFault> {
        Ok(members.iter().all(|member| self.happened(member))
            && self.is_circle(found, true)?
            && levels::is_violated(self, kind, members)?)
    }

    /// Whether the anomaly's dependencies form a cycle in which every edge holds. With `assumes`, an edge may rely on a
    /// version order that no read shows.
    fn is_circle(&self, found: &Anomaly, assumes: bool) -> Result<bool, CertificateFault> {
        let steps = &found.dependencies;
        for (step, next) in steps.iter().zip(steps.iter().cycle().skip(1)) {
            let is_assumed =
                assumes && levels::is_possible(step, self.find(step.before)?, self.find(step.after)?);
            if step.after != next.before || !(is_assumed || self.holds(step)?) {
                return Ok(false);
            }
        }
        Ok(steps.len() > 1)
    }

    /// Whether the reads and writes in the history prove this edge.
    fn holds(&self, step: &Dependency) -> Result<bool, CertificateFault> {
        let (before, after) = (self.find(step.before)?, self.find(step.after)?);
        let key = step.key.as_ref().unwrap_or(&Value::Null);
        let wrote = |operation, value: &Value| writes(operation, key).contains(&value);
        Ok(match (step.kind, step.values.as_slice()) {
            (DependencyKind::Write, [one, other]) => {
                let replaced = reads(after, key).contains(&one) && wrote(after, other);
                let in_order = match step.witness {
                    Some(witness) => {
                        let seen = reads(self.find(witness)?, key);
                        seen.into_iter().any(|seen| self.stand_so(key, seen, one, other))
                    }
                    None => replaced,
                };
                wrote(before, one) && wrote(after, other) && in_order && self.happened(after)
            }
            (DependencyKind::Read, [value]) => {
                wrote(before, value) && reads(after, key).into_iter().any(|seen| self.has(key, seen, value))
            }
            (DependencyKind::Anti | DependencyKind::Update, [value]) => {
                let missed = reads(before, key).into_iter().any(|seen| match seen {
                    seen if part(seen).is_some() => self.lacks(key, seen, value),
                    // The register was empty and is never deleted, or `after` replaced the value that was read.
                    Value::Null => self.writers(key, &Value::Null).is_empty(),
                    seen => reads(after, key).contains(&seen),
                });
                let fits_kind = step.kind == DependencyKind::Anti || !writes(before, key).is_empty();
                wrote(after, value) && missed && fits_kind && self.happened(after)
            }
            (DependencyKind::Session, _) => before.session() == after.session() && precedes(before, after),
            (DependencyKind::Item, _) => {
                let names = |operation| steps(operation).iter().any(|(_, of, _)| *of == key);
                names(before) && names(after) && precedes(before, after)
            }
            (DependencyKind::RealTime, _) => precedes(before, after),
            _ => false,
        })
    }

    /// Whether the members' reads and writes show the anomaly named `kind` on some key. False for a cycle or an unknown name.
    fn shows(&self, kind: &str, members: &[&Operation<'h>]) -> bool {
        let mut keys: BTreeMap<String, &Value> = BTreeMap::new();
        for (_, key, _) in members.iter().flat_map(|member| steps(member)) {
            keys.insert(key.to_string(), key);
        }
        let any_key = |is_wrong: &dyn Fn(&Value) -> bool| keys.values().any(|key| is_wrong(key));
        match (kind, members) {
            (anomaly::PHANTOM_VALUE, [reader]) => any_key(&|key| {
                reads(reader, key).into_iter().any(|seen| {
                    let shown = part(seen).map_or(std::slice::from_ref(seen), |(_, shown)| shown);
                    shown.iter().any(|value| !value.is_null() && self.writers(key, value).is_empty())
                })
            }),
            (anomaly::DUPLICATE_ELEMENT | anomaly::DOUBLE_APPLY, [reader]) if !self.is_partial(reader) => {
                any_key(&|key| {
                    let is_twice = |list: &[Value]| (1..list.len()).any(|at| list[..at].contains(&list[at]));
                    reads(reader, key).into_iter().filter_map(part).any(|(_, shown)| is_twice(shown))
                })
            }
            // Each read shows only a part of the list.
            (anomaly::DUPLICATE_ELEMENT | anomaly::DOUBLE_APPLY, [_] | [_, _]) => {
                any_key(&|key| stand_twice(members, key))
            }
            (anomaly::INTERNAL, [member]) => any_key(&|key| misses_its_own(member, key)),
            (anomaly::FUTURE_READ, [member]) => any_key(&|key| {
                let steps: Vec<_> = steps(member).into_iter().filter(|(_, of, _)| *of == key).collect();
                steps.iter().enumerate().any(|(at, (f, _, seen))| {
                    is_read(f)
                        && steps[at..].iter().any(|(f, _, value)| !is_read(f) && self.has(key, seen, value))
                })
            }),
            (anomaly::INCOMPATIBLE_ORDER, members) => any_key(&|key| {
                disagree(members, key) || members.iter().any(|writer| self.is_reordered(writer, members, key))
            }),
            (anomaly::ABORTED_READ, [one, other]) => any_key(&|key| {
                let failed = |at: &usize| self.operations[*at].outcome() == Outcome::Fail;
                let read = |reader: &Operation<'h>, writer: &Operation<'h>| {
                    let is_shown =
                        |value: &Value| reads(reader, key).into_iter().any(|seen| self.has(key, seen, value));
                    let aborted =
                        |value: &&Value| is_shown(value) && self.writers(key, value).iter().all(failed);
                    writer.outcome() == Outcome::Fail && writes(writer, key).iter().any(aborted)
                };
                read(one, other) || read(other, one)
            }),
            (anomaly::INTERMEDIATE_READ, [one, other]) => {
                any_key(&|key| self.is_half_done(one, other, key) || self.is_half_done(other, one, key))
            }
            (anomaly::LOST_UPDATE, [one, other]) => any_key(&|key| {
                let both = reads(one, key).into_iter().any(|seen| reads(other, key).contains(&seen));
                both && !writes(one, key).is_empty() && !writes(other, key).is_empty()
            }),
            _ => false,
        }
    }
}

/// Whether a transaction's read of a key misses its own earlier write.
fn misses_its_own(member: &Operation<'_>, key: &Value) -> bool {
    let mut own: Vec<&Value> = Vec::new();
    steps(member).into_iter().filter(|(_, of, _)| *of == key).any(|(f, _, value)| {
        if !is_read(f) {
            own.push(value);
            return false;
        }
        match part(value) {
            Some((skipped, list)) => {
                !list.iter().rev().zip(own.iter().rev()).all(|(seen, own)| seen == *own)
                    || skipped + list.len() < own.len()
            }
            None => own.last().is_some_and(|own| *own != value),
        }
    })
}

/// Whether the members' reads have an element at two positions of a list. A reader's own append may end up later than the
/// reader saw it, but not earlier.
fn stand_twice(members: &[&Operation<'_>], key: &Value) -> bool {
    let (mut positions, mut own): (HashMap<&Value, usize>, Vec<(&Value, usize)>) =
        (HashMap::new(), Vec::new());
    for (_, seen, mine) in members.iter().flat_map(|reader| answers(reader)).filter(|(of, ..)| *of == key) {
        let Some((skipped, shown)) = part(seen) else { continue };
        for (element, at) in shown.iter().zip(skipped..) {
            if mine.contains(&element) {
                own.push((element, at));
            } else if positions.insert(element, at).is_some_and(|other| other != at) {
                return true;
            }
        }
    }
    own.iter().any(|(element, at)| positions.get(element).is_some_and(|position| position < at))
}

/// Whether two of the members' reads have different elements at one position of a list.
fn disagree(members: &[&Operation<'_>], key: &Value) -> bool {
    let mut at: HashMap<usize, &Value> = HashMap::new();
    let parts = members.iter().flat_map(|member| reads(member, key)).filter_map(part);
    let mut shown = parts.flat_map(|(skipped, shown)| shown.iter().zip(skipped..));
    shown.any(|(element, position)| at.insert(position, element).is_some_and(|other| other != element))
}

/// Whether a cycle with these edges fits the anomaly name `kind`, judging only by the kinds of the edges and their sequence.
fn is_called(kind: &str, steps: &[Dependency]) -> bool {
    let is_anti = |step: &Dependency| step.kind == DependencyKind::Anti;
    let missed = steps.iter().filter(|step| is_anti(step)).count();
    let neighbours =
        steps.iter().zip(steps.iter().cycle().skip(1)).any(|(one, next)| is_anti(one) && is_anti(next));
    let updates = steps.iter().any(|step| step.kind == DependencyKind::Update);
    let reads = steps.iter().any(|step| step.kind == DependencyKind::Read);
    let order = |step: &Dependency| match step.kind {
        DependencyKind::Session => 1,
        DependencyKind::Item => 2,
        DependencyKind::RealTime => 3,
        DependencyKind::Write | DependencyKind::Read | DependencyKind::Anti | DependencyKind::Update => 0,
    };
    let within = steps.iter().map(order).max().unwrap_or(0);
    let is = |names: [&str; 4], rule: bool| rule && names[within] == kind;
    is(anomaly::G0, missed == 0 && !reads && !updates)
        || is(anomaly::G1C, missed == 0 && !updates)
        || is(anomaly::G_SINGLE, missed == 1 || (missed == 0 && updates))
        || is(anomaly::G_NONADJACENT, (missed > 0 || updates) && !neighbours)
        || is(anomaly::G2_ITEM, missed > 0 || updates)
        || (kind == anomaly::FRACTURED_READ && missed == 1 && within == 0)
        || (kind == anomaly::CAUSALITY_VIOLATED && missed == 1 && within < 2)
}
