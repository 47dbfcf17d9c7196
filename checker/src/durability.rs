//! Checks that a run's final reads show every acknowledged write that no other write can have replaced.
//!
//! Consistency models without real time, such as `serializable`, may order a write after all reads. So they accept a server
//! that drops commits, and a frozen replica. A run repeats its stale final reads until a deadline, which lets it ask for more.
//! Histories of other tools have no such deadline, and do not get this check.
//!
//! A *gap* is something that a node's last final read lacks. [`lists`], [`registers`] and [`accounts`] find the gaps, and
//! [`Durability::decide`] tells what each proves. [`losses`] finds when the writes were lost.

mod accounts;
mod lists;
mod losses;
mod registers;

use std::time::Duration;

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::accounting::accesses::{Object, each_access, writes};
use crate::anomaly::{DIVERGED, LOST_WRITE};
use crate::collections::index_sort::IndexSort;
use crate::convergence::final_reads::{QuietPeriods, SETTLE, last_of_each_reader};
use crate::finding::facts::object::{Lack, ObjectFacts};
use crate::finding::wording::{clipped, seconds};
use crate::finding::{Finding, Op};
use crate::history::{History, Operation, Outcome, Process, elements, key_name};
use crate::model::descriptor::FinalState;
use crate::model::descriptor_of;
use crate::promise::constrains_final_state;
use crate::transactions::Objects;
use crate::verdict::collector::Findings;

use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report, Usage};

/// When a run's final reads began, and how long it repeated the stale ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FinalPhase {
    /// The time of the history at which they began.
    pub from_ns: u64,
    /// How long replicas then had to catch up.
    pub wait: Duration,
    /// Whether the user set `wait`, so that lagging for longer is a violation.
    pub is_bound: bool,
}

/// The check `durability`.
#[derive(Clone, Copy)]
pub struct Durability {
    state: FinalState<'static>,
    kind: Kind,
    phase: FinalPhase,
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    Lists,
    /// With `in_sessions`, a client's write replaces what that client saw in earlier operations.
    Registers {
        in_sessions: bool,
    },
    Accounts,
}

/// One list, register or bank.
struct Subject<'o, 'h> {
    /// The list or register within transactions. None if the object is a whole key.
    part: Option<Value>,
    /// Its writes that did not fail, and the reads that matter, in order of invocation.
    operations: Vec<&'o Operation<'h>>,
    /// Each node's last final read.
    reads: Vec<&'o Operation<'h>>,
    /// The reads that succeeded before the final ones, in order of invocation.
    earlier_reads: Vec<&'o Operation<'h>>,
}

/// An operation, and the value or element that it writes.
type Write<'o, 'h> = (&'o Operation<'h>, &'h Value);

struct Gap<'o, 'h> {
    read: &'o Operation<'h>,
    lack: Lack,
    /// A final read that has what `read` lacks.
    shown_by: Option<&'o Operation<'h>>,
    /// Whether lag cannot explain it: no node has the write, although they have later ones.
    is_bypassed: bool,
}

impl Durability {
    /// Whether a run of this data model and consistency model needs the check.
    #[must_use]
    pub fn is_needed(model: &str, promise: &str) -> bool {
        !constrains_final_state(model, promise)
    }

    /// The check of a run's history. None if the consistency model's own checks require the same.
    #[must_use]
    pub fn of(model: &str, promise: &str, phase: FinalPhase) -> Option<Self> {
        let kind = match Objects::of_model(model) {
            Some(Objects::Lists) => Kind::Lists,
            None if model == "bank" => Kind::Accounts,
            _ => Kind::Registers { in_sessions: promise == "sequential" },
        };
        Self::is_needed(model, promise).then(|| Self { state: descriptor_of(model).final_state, kind, phase })
    }

    fn is_final_read(&self, operation: &Operation<'_>) -> bool {
        operation.start_ns() >= self.phase.from_ns
            && operation.outcome() == Outcome::Ok
            && !operation.is_eventual()
            && !writes(self.state, operation)
            && (!matches!(self.kind, Kind::Accounts) || crate::invariants::bank::is_snapshot(operation))
    }

    /// The objects that have final reads, in order of their first operations.
    fn subjects<'o, 'h>(&self, operations: &'o [Operation<'h>]) -> Vec<Subject<'o, 'h>> {
        let mut objects: FxHashMap<Object<'h>, [Vec<&Operation<'h>>; 2]> = FxHashMap::default();
        let needs_reads = matches!(self.kind, Kind::Registers { in_sessions: true });
        for operation in operations.iter().filter(|operation| operation.outcome() != Outcome::Fail) {
            let is_load = operation.start_ns() < self.phase.from_ns;
            each_access(self.state, operation, |object, is_write| {
                let [accesses, earlier_reads] = objects.entry(object).or_default();
                if !is_write && is_load && operation.outcome() == Outcome::Ok {
                    earlier_reads.push(operation);
                }
                if (is_write || needs_reads || !is_load)
                    && accesses.last().is_none_or(|last| last.call != operation.call)
                {
                    accesses.push(operation);
                }
            });
        }

        let mut subjects = Vec::new();
        for ((_, part), [operations, earlier_reads]) in objects {
            let finals = operations.iter().copied().filter(|operation| self.is_final_read(operation));
            let reads = last_of_each_reader(finals.collect());
            subjects.extend((!reads.is_empty()).then_some(Subject {
                part,
                operations,
                reads,
                earlier_reads,
            }));
        }
        subjects
            .index_sort_by_key(|subject| (subject.operations[0].call, subject.part.as_ref().map(key_name)));
        subjects
    }

    /// The name of the anomaly that a gap proves, or why it proves none.
    fn decide(&self, gap: &Gap<'_, '_>, quiet: &QuietPeriods<'_>) -> Result<&'static str, String> {
        let waited_ns = gap.read.start_ns() - self.phase.from_ns;
        if quiet.known_fault_during(gap.read).is_some() {
            return Err("a fault was still active".to_owned());
        }
        if Duration::from_nanos(waited_ns) < self.phase.wait {
            return Err(format!(
                "it began only {} into the final reads, before their deadline",
                seconds(waited_ns)
            ));
        }
        if !gap.is_bypassed && !self.phase.is_bound {
            return Err(format!(
                "after {} it may still be lagging; set --recovery to the longest lag that you accept",
                seconds(waited_ns)
            ));
        }
        Ok(if gap.shown_by.is_some() { DIVERGED } else { LOST_WRITE })
    }

    fn finding(&self, name: &str, subject: &Subject<'_, '_>, gap: Gap<'_, '_>, faults_ns: &[u64]) -> Finding {
        let Gap { read, lack, shown_by, is_bypassed } = gap;
        let writes = match &lack {
            Lack::Write { write, later_write, .. } => vec![Some(*write), *later_write],
            Lack::Amount { .. } => Vec::new(),
        };
        let mut proof: Vec<u64> = writes.into_iter().flatten().filter_map(Op::index).collect();
        proof.extend(shown_by.into_iter().chain([read]).map(|read| read.index));

        let mut losses = losses::losses(self, subject, read, faults_ns);
        let facts = ObjectFacts::NotDurable {
            read: read.into(),
            first_miss: losses
                .first()
                .map(|loss| loss.shown)
                .filter(|shown| *shown != read.index)
                .map(Op::Index),
            lack,
            shown_by: shown_by.map(Op::from),
            is_bypassed,
            waited_ns: read.start_ns() - self.phase.from_ns,
        };
        // The finding itself counts for the first lost write.
        losses.first_mut().into_iter().for_each(|first| first.elements -= 1);
        losses.retain(|loss| loss.elements > 0);
        Finding { recurrences: losses, ..Finding::new(name, read.key(), proof, facts) }
    }
}

impl Check for Durability {
    fn name(&self) -> &'static str {
        "durability"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let operations = history.operations();
        let quiet = QuietPeriods::new(history.events(), SETTLE);
        let of_nemesis = history.events().iter().filter(|event| event.process == Process::Nemesis);
        let mut faults_ns = Vec::from_iter(of_nemesis.map(|event| event.time));
        faults_ns.sort_unstable();
        let mut findings = Findings::unmerged();

        for subject in self.subjects(operations) {
            let gap = match self.kind {
                Kind::Lists => lists::gap(&subject),
                Kind::Registers { in_sessions } => registers::gap(&subject, in_sessions),
                Kind::Accounts => accounts::gap(&subject),
            };
            let Some(gap) = gap else { continue };
            match self.decide(&gap, &quiet) {
                Ok(name) => findings.add_with(name, || self.finding(name, &subject, gap, &faults_ns)),
                Err(why) => findings.undecided(subject.doubt(gap.read, &why)),
            }
        }

        let examined = operations.iter().filter(|operation| self.is_final_read(operation)).count() as u64;
        Report {
            usage: Some(Usage { examined, context: operations.len() as u64 - examined }),
            ..findings.report()
        }
    }
}

impl<'h> Subject<'_, 'h> {
    /// An operation's accesses to this object, in order: whether each is a write, and its value. Unless the operation succeeded,
    /// its reads are left out.
    fn steps(&self, operation: &Operation<'h>) -> Vec<(bool, &'h Value)> {
        let result = operation.result().filter(|_| operation.outcome() == Outcome::Ok);
        let mut steps = match (&self.part, operation.written()) {
            (Some(part), _) => elements(result.unwrap_or(operation.argument()))
                .iter()
                .filter(|step| step[1] == *part)
                .map(|step| (step[0] != "r" && step[0] != "read", &step[2]))
                .collect(),
            (None, Some(new)) if operation.f() == "cas" => {
                vec![(false, &operation.argument()[0]), (true, new)]
            }
            (None, Some(new)) => vec![(true, new)],
            (None, None) => Vec::from_iter(result.map(|value| (false, value))),
        };
        steps.retain(|(is_write, _)| *is_write || result.is_some());
        steps
    }

    /// What a read returned for this object.
    fn shown(&self, read: &Operation<'h>) -> &'h Value {
        self.steps(read).iter().find(|(is_write, _)| !is_write).map_or(&Value::Null, |(_, value)| value)
    }

    /// Why the check is undecided, although `read` has a gap.
    fn doubt(&self, read: &Operation<'_>, why: &str) -> String {
        let name = self.part.as_ref().map(key_name).or_else(|| read.key().map(ToString::to_string));
        let object = name.map(|name| format!(" of {}", clipped(&name))).unwrap_or_default();
        let node = read.node().map(|node| format!(" through {}", clipped(node))).unwrap_or_default();
        format!("the last final read{object}{node} lacks an acknowledged write, but {why}")
    }
}

/// Whether `write` was acknowledged before `later` began.
fn precedes(write: &Operation<'_>, later: &Operation<'_>) -> bool {
    write.outcome() == Outcome::Ok && write.ret < Some(later.call)
}
