//! A circle, as an anomaly that a person can follow and a program can verify.
//!
//! Each step of the circle gets the reads and writes that show it, straight from the history, so that
//! [`evidence::dependencies`](crate::evidence::dependencies) can judge it without knowing how it was found.

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::atom::Atom;
use super::component::Circle;
use super::graph::Relation;
use super::oddity::show;
use super::phenomena::{Phenomenon, Within};
use super::reading::{NONE, Read, Reading, Write};
use super::search::Step;
use super::subhistory::Case;
use super::versions::Versions;
use crate::anomaly::{self, Anomaly, Dependency, DependencyKind};
use crate::wording::{clipped, when, who};

/// The number of cases that an explanation spells out.
const CASES: usize = 4;

/// The name of a phenomenon within an order.
pub(super) fn name(phenomenon: Phenomenon, within: Within) -> &'static str {
    let names: [&str; 4] = match phenomenon {
        Phenomenon::DirtyWrite => anomaly::G0,
        Phenomenon::CircularInformation => anomaly::G1C,
        Phenomenon::FracturedRead => [anomaly::FRACTURED_READ; 4],
        Phenomenon::MissedCause => [anomaly::CAUSALITY_VIOLATED; 4],
        Phenomenon::Single => anomaly::G_SINGLE,
        Phenomenon::Nonadjacent => anomaly::G_NONADJACENT,
        Phenomenon::Any => anomaly::G2_ITEM,
    };
    names[within as usize]
}

/// What is said of a whole history.
pub(super) struct Prover<'c, 'a, 'h> {
    pub(super) reading: &'c Reading<'a, 'h>,
    pub(super) versions: &'c Versions,
    /// Whether its events carry times.
    pub(super) timed: bool,
}

impl Prover<'_, '_, '_> {
    /// The anomaly that a circle is.
    pub(super) fn anomaly(&self, circle: &Circle) -> Anomaly {
        let case = Case { assumptions: Vec::new(), steps: circle.steps.clone() };
        self.explain(name(circle.phenomenon, circle.within), &[case])
    }

    /// The anomaly of transactions that have a cycle in every version order. Its dependencies are those of the first case.
    pub(super) fn explain(&self, kind: &str, cases: &[Case]) -> Anomaly {
        // Transactions are numbered in order of appearance, so those of the cases that are shown come first.
        let (mut members, mut numbers, mut shown) = (Vec::new(), FxHashMap::default(), 0);
        for (at, case) in cases.iter().enumerate() {
            for member in rotated(&case.steps).map(|step| step.from).chain(case.writers(self.reading)) {
                numbers.entry(member).or_insert_with(|| {
                    members.push(self.reading.operation(member));
                    members.len()
                });
            }
            shown = if at < CASES { members.len() } else { shown };
        }
        let label = |member: u32| format!("T{}", numbers[&member]);
        let introduce = |(operation, number)| {
            format!("T{number} is the transaction of {} {}", who(operation), when(operation, self.timed))
        };
        let introduced: Vec<String> = members[..shown].iter().copied().zip(1..).map(introduce).collect();
        let mut found = Anomaly::claim(kind, &members.iter().map(|member| member.index).collect::<Vec<_>>());
        found.explanation = format!(
            "These transactions form a dependency cycle{}{}. {}.",
            nickname(&cases[0].steps),
            if cases.len() > 1 { " in every order of their writes" } else { "" },
            introduced.join("; "),
        );
        for (at, case) in cases.iter().enumerate() {
            let dependencies: Vec<_> =
                rotated(&case.steps).map(|step| self.dependency(step, case, &label)).collect();
            found.ops.extend(dependencies.iter().filter_map(|step| step.witness));
            if at < CASES {
                let reason = |(step, found): (Step, &Dependency)| {
                    format!("{} precedes {}: {}", label(step.from), label(step.to), found.because)
                };
                let reasons: Vec<String> = rotated(&case.steps).zip(&dependencies).map(reason).collect();
                found.explanation += &format!(" {}{}.", self.premise(case), reasons.join("; "));
            }
            if at == 0 {
                found.dependencies = dependencies;
            }
        }
        if cases.len() > CASES {
            found.explanation +=
                &format!(" Every other order has a cycle too ({} cases in all).", cases.len());
        }
        found.ops.sort_unstable();
        found.ops.dedup();
        found
    }

    /// What a case assumes, as the beginning of a sentence.
    fn premise(&self, case: &Case) -> String {
        let order = |&(earlier, later): &(u32, u32)| {
            let [earlier, later] = [earlier, later].map(|write| self.reading.writes[write as usize]);
            let [one, other] = [earlier, later].map(|write| self.told(Some(write.value)));
            format!("{one} was written to {} before {other}", self.reading.name(earlier.key))
        };
        let orders: Vec<String> = case.assumptions.iter().map(order).collect();
        if orders.is_empty() { String::new() } else { format!("If {}, then ", orders.join(" and ")) }
    }

    fn dependency(&self, step: Step, case: &Case, label: &dyn Fn(u32) -> String) -> Dependency {
        let (before, after) = (self.reading.operation(step.from), self.reading.operation(step.to));
        let key = &self.reading.name(step.label.key() % self.reading.keys.len().max(1) as u32);
        let (kind, values, witness, because) = match step.label.relation() {
            Relation::Write => {
                self.assumed(step, case, key, label).unwrap_or_else(|| self.written(step, key, label))
            }
            Relation::Read => self.read(step, key, label),
            Relation::Anti | Relation::Update => self.missed(step, case, key, label),
            Relation::Session => {
                let because = format!("{} issued them in that order", who(before));
                (DependencyKind::Session, Vec::new(), None, because)
            }
            Relation::Item => {
                let because = format!("it completed before {} began, and both access {key}", label(step.to));
                (DependencyKind::Item, Vec::new(), None, because)
            }
            Relation::RealTime | Relation::On => {
                let because = format!("it completed before {} began", label(step.to));
                (DependencyKind::RealTime, Vec::new(), None, because)
            }
        };
        let is_about = !matches!(kind, DependencyKind::Session | DependencyKind::RealTime);
        Dependency {
            before: before.index,
            after: after.index,
            kind,
            key: is_about.then(|| key.clone()),
            values,
            witness,
            because,
        }
    }

    /// A write-write dependency that a case assumes.
    fn assumed(&self, step: Step, case: &Case, key: &Value, label: &dyn Fn(u32) -> String) -> Option<Shown> {
        let [earlier, later] = self.overwritten(step, case).find(|[earlier, _]| earlier.by == step.from)?;
        let values = [Some(earlier.value), Some(later.value)];
        let [one, other] = values.map(|value| self.told(value));
        let because = format!("its {one} comes before the {other} from {} in {key}", label(step.to));
        Some((DependencyKind::Write, self.values(values), None, because))
    }

    /// The assumed pairs of writes to a step's key in which the step's target wrote the later one.
    fn overwritten(&self, step: Step, case: &Case) -> impl Iterator<Item = [Write; 2]> {
        let writes =
            |&(earlier, later): &(u32, u32)| [earlier, later].map(|at| self.reading.writes[at as usize]);
        case.assumptions
            .iter()
            .map(writes)
            .filter(move |[_, later]| later.by == step.to && later.key == step.label.key())
    }

    /// The other's write came after this one's.
    fn written(&self, step: Step, key: &Value, label: &dyn Fn(u32) -> String) -> Shown {
        let of = |by: u32| self.reading.writes_of(by).filter(move |(write, _)| write.key == step.label.key());
        let Versions::Lists(lists) = self.versions else {
            let key_is = |read: &&Read| read.key == step.label.key();
            let replaced = self.reading.reads_of(step.to).iter().rev().find(key_is).map(|read| read.seen);
            let by = of(step.to).last().map(|(write, _)| write.value);
            let because = format!(
                "{} read {} from {key}, and replaced it with {}",
                label(step.to),
                self.told(replaced),
                self.told(by)
            );
            return (DependencyKind::Write, self.values([replaced, by]), None, because);
        };
        let placed = |by| of(by).filter(|&(_, at)| !lists.may_be_unseen(step.label.key(), at));
        let earlier = placed(step.from).min_by_key(|&(_, at)| lists.place(at));
        let later = placed(step.to).max_by_key(|&(_, at)| lists.place(at));
        let [one, other] = [earlier, later].map(|found| found.map(|(write, _)| write.value));
        let place =
            [later, earlier].into_iter().flatten().map(|(_, at)| lists.place(at)).find(|&at| at != NONE);
        let read = place.map_or(NONE, |place| lists.shown_by(step.label.key(), place));
        let witness = (read != NONE).then(|| &self.reading.reads[read as usize]);
        let shown = witness.map_or_else(String::new, |read| show(self.reading, read));
        let because = match later {
            Some((_, at)) if lists.place(at) == NONE => format!(
                "its {} is in {key}, {shown}, and the {} from {} is not there yet",
                self.told(one),
                self.told(other),
                label(step.to)
            ),
            _ => format!(
                "its {} comes before the {} from {} in {key}: {shown}",
                self.told(one),
                self.told(other),
                label(step.to)
            ),
        };
        let witness = witness.map(|read| self.reading.operation(read.by).index);
        (DependencyKind::Write, self.values([one, other]), witness, because)
    }

    /// The other was shown what this one wrote.
    fn read(&self, step: Step, key: &Value, label: &dyn Fn(u32) -> String) -> Shown {
        let found = self.pair(step.to, step.from, step.label.key(), true);
        let value = found.map(|(_, value)| value);
        let because = format!(
            "{} read {} from {key}, which {} wrote",
            label(step.to),
            self.told(value),
            label(step.from)
        );
        (DependencyKind::Read, self.values([value]), None, because)
    }

    /// This one was not shown what the other wrote.
    fn missed(&self, step: Step, case: &Case, key: &Value, label: &dyn Fn(u32) -> String) -> Shown {
        let assumed = self.overwritten(step, case).find_map(|[earlier, later]| {
            let mut reads = self.reading.reads_of(step.from).iter();
            Some((reads.find(|read| read.key == earlier.key && read.seen == earlier.value)?, later.value))
        });
        let found = assumed.or_else(|| self.pair(step.from, step.to, step.label.key(), false));
        let seen = found.map_or_else(String::new, |(seen, _)| show(self.reading, seen));
        let value = found.map(|(_, value)| value);
        let because =
            format!("it read {key} as {seen}, missing the {} from {}", self.told(value), label(step.to));
        if step.label.relation() == Relation::Update {
            return (
                DependencyKind::Update,
                self.values([value]),
                None,
                format!("{because}, and also wrote that key"),
            );
        }
        (DependencyKind::Anti, self.values([value]), None, because)
    }

    /// What a reader read of a key, and a write of another transaction that is in it, or is not. Of several that are, the
    /// last.
    fn pair(&self, reader: u32, writer: u32, key: u32, shows: bool) -> Option<(&Read, Atom)> {
        let reads = self.reading.reads_of(reader).iter().filter(|read| read.key == key);
        let mut pairs: Vec<(&Read, Atom)> = Vec::new();
        for read in reads {
            for (write, at) in self.reading.writes_of(writer).filter(|(write, _)| write.key == key) {
                if self.versions.shows(self.reading, read, at) == Some(shows) {
                    pairs.push((read, write.value));
                }
            }
        }
        if shows { pairs.last().copied() } else { pairs.first().copied() }
    }

    fn told(&self, value: Option<Atom>) -> String {
        let value = value.map(|value| clipped(&self.reading.value(value).to_string()));
        value.unwrap_or_else(|| "something".to_owned())
    }

    fn values<const N: usize>(&self, values: [Option<Atom>; N]) -> Vec<Value> {
        values.into_iter().flatten().map(|value| self.reading.value(value)).collect()
    }
}

/// The steps of a cycle, from its earliest transaction.
fn rotated(steps: &[Step]) -> impl Iterator<Item = Step> {
    let first = (0..steps.len()).min_by_key(|&at| steps[at].from).unwrap_or(0);
    steps[first..].iter().chain(&steps[..first]).copied()
}

/// What a step is, the values that show it, who saw them, and the same in words.
type Shown = (DependencyKind, Vec<Value>, Option<u64>, String);

/// What people call circles of some shapes.
fn nickname(steps: &[Step]) -> &'static str {
    let relation = |step: &Step| step.label.relation();
    match steps {
        [one, other] => match (relation(one), relation(other)) {
            (Relation::Anti, Relation::Anti) => " (write skew)",
            (Relation::Update, Relation::Write | Relation::Update) | (Relation::Write, Relation::Update)
                if one.label.key() == other.label.key() =>
            {
                " (a lost update)"
            }
            (Relation::Anti, Relation::Read) | (Relation::Read, Relation::Anti) => " (a fractured read)",
            (Relation::Anti, Relation::RealTime | Relation::Item)
            | (Relation::RealTime | Relation::Item, Relation::Anti) => " (a stale read)",
            _ => "",
        },
        [a, b, c, d]
            if [a, c].iter().all(|step| relation(step) == Relation::Anti)
                && [b, d].iter().all(|step| relation(step) == Relation::Read)
                || [b, d].iter().all(|step| relation(step) == Relation::Anti)
                    && [a, c].iter().all(|step| relation(step) == Relation::Read) =>
        {
            " (a long fork)"
        }
        _ => "",
    }
}
