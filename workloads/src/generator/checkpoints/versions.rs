//! The versions that the replicas of one key must hold, if responses carry version vectors.
//!
//! A *dot* such as `n1/3:5` names one write by an actor and its counter. A *clock* covers each actor's dots up to its counter.

use growler_checker::history::{CausalContext, Event, EventType, Name, Timestamp};

/// The acknowledged writes and deletes of a key that no other has replaced.
#[derive(Debug, Default)]
pub(super) struct OwedVersions {
    writes: Vec<Write>,
    /// The contexts that the open deletes were sent with, by their sessions.
    open: Vec<(u64, CausalContext)>,
    /// The contexts of the deletes that timed out. None for one that may have replaced any version.
    timed_out: Vec<Option<CausalContext>>,
}

#[derive(Debug)]
struct Write {
    actor: Name,
    counter: u64,
    clock: CausalContext,
    /// What a delete was sent with. The siblings that it does not cover survive, although `clock` covers them.
    context: Option<CausalContext>,
    timestamp: Option<Timestamp>,
    is_delete: bool,
}

impl Write {
    /// None unless the completion has a dot and a clock.
    fn of(completion: &Event, context: Option<CausalContext>) -> Option<Self> {
        let extra = completion.extra();
        let (actor, counter) = extra.version.as_ref()?.as_str()?.rsplit_once(':')?;
        Some(Self {
            actor: actor.into(),
            counter: counter.parse().ok()?,
            clock: extra.context.clone()?,
            context,
            timestamp: extra.timestamp.clone(),
            is_delete: is_delete(completion),
        })
    }

    fn is_covered_by(&self, clock: Option<&CausalContext>) -> bool {
        entries(clock).iter().any(|(actor, counter)| *actor == self.actor && *counter >= self.counter)
    }

    /// Whether a state with this clock and timestamp holds the write, or what replaced it.
    fn is_in(&self, clock: Option<&CausalContext>, timestamp: Option<&Timestamp>, is_lww: bool) -> bool {
        let has_won = is_lww && order(timestamp) >= order(self.timestamp.as_ref());
        has_won || self.is_covered_by(clock)
    }

    fn replaces(&self, other: &Self, is_lww: bool) -> bool {
        other.is_in(self.context.as_ref().or(Some(&self.clock)), self.timestamp.as_ref(), is_lww)
    }

    fn shares_an_actor(&self, clock: Option<&CausalContext>) -> bool {
        let own = entries(Some(&self.clock));
        entries(clock).iter().any(|(actor, _)| own.iter().any(|(other, _)| other == actor))
    }
}

impl OwedVersions {
    /// Takes an event of a write or a delete.
    pub(super) fn update(&mut self, event: &Event, is_lww: bool) {
        let Some(session) = event.session() else { return };
        let open =
            self.open.extract_if(.., |(other, _)| *other == session).next().map(|(_, context)| context);
        let context = event.extra().sent.clone().or(open).filter(|_| is_delete(event));
        match event.kind {
            EventType::Invoke if is_delete(event) => {
                self.open.extend(event.extra().context.clone().map(|context| (session, context)));
            }
            EventType::Ok => self.extend(Write::of(event, context), is_lww),
            EventType::Info if is_delete(event) => self.timed_out.push(context.filter(|_| !is_lww)),
            _ => {}
        }
    }

    fn extend(&mut self, write: Option<Write>, is_lww: bool) {
        let Some(write) = write else { return };
        // A write replaces what it covers even if its own timestamp is lower, so that comes first.
        self.writes.retain(|other| !write.replaces(other, false));
        if !self.writes.iter().any(|other| other.replaces(&write, is_lww)) {
            self.writes.retain(|other| !write.replaces(other, is_lww));
            self.writes.push(write);
        }
    }

    /// How many of the writes a successful read lacks.
    pub(super) fn missing(&self, read: &Event, is_lww: bool) -> usize {
        let extra = read.extra();
        let clock = extra.context.as_ref();
        let may_be_deleted = |write: &Write| {
            self.timed_out.iter().any(|context| context.is_none() || write.is_covered_by(context.as_ref()))
        };
        // A store forgets a deleted key with its whole clock, and its actors then begin new epochs.
        let may_be_forgotten =
            |write: &Write| (write.is_delete || may_be_deleted(write)) && !write.shares_an_actor(clock);
        let is_missing = |write: &&Write| {
            !write.is_in(clock, extra.timestamp.as_ref(), is_lww) && !may_be_forgotten(write)
        };
        if extra.version.is_some() { self.writes.iter().filter(is_missing).count() } else { 0 }
    }
}

fn is_delete(event: &Event) -> bool {
    event.f == "write" && event.value.is_null()
}

fn entries(clock: Option<&CausalContext>) -> &[(Name, u64)] {
    clock.and_then(CausalContext::clock).unwrap_or_default()
}

fn order(timestamp: Option<&Timestamp>) -> Option<(i64, &str)> {
    timestamp?.parts().map(|(ns, node)| (ns, node.as_str()))
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Number, Process};
    use serde_json::{Value, json};

    use super::*;

    /// The version `a:1@20` is the dot `a:1` with the timestamp 20. The clock covers it and the `others`.
    fn event(kind: EventType, value: Value, version: &str, others: &[&str]) -> Event {
        let mut event =
            Event { client: Number::new(0), ..Event::new(Process::Client(0), kind, "write", value) };
        let (dot, ns) = version.split_once('@').unwrap_or((version, ""));
        let dots = others.iter().chain([&dot]).filter_map(|dot| dot.split_once(':'));
        let extra = event.extra_mut();
        extra.version = Some(dot.into());
        extra.context = Some(dots.map(|(actor, counter)| (actor, counter.parse().unwrap())).collect());
        extra.timestamp = ns.parse().ok().map(|ns| Timestamp::new(ns, "n1"));
        event
    }

    #[test]
    fn a_version_is_owed_unless_something_can_have_replaced_it() {
        let put = |version, others| event(EventType::Ok, json!(1), version, others);
        let delete = |version, others| event(EventType::Ok, Value::Null, version, others);
        let sent = |context| event(EventType::Invoke, Value::Null, "", context);
        let timeout = || Event { extra: None, ..event(EventType::Info, Value::Null, "", &[]) };
        let nothing = || delete("", &[]);

        // What follows the write of a:1@20; the read; what it lacks with siblings, and under last-writer-wins.
        let table = [
            (vec![], put("a:1@20", &[]), [0, 0]),
            (vec![], nothing(), [1, 1]),
            (vec![], put("b:1@30", &[]), [1, 0]),
            (vec![put("a:2@30", &[])], put("a:1@20", &[]), [1, 1]),
            (vec![put("b:1@10", &[])], put("a:1@20", &[]), [1, 0]),
            (vec![put("b:1@10", &["a:1"])], put("a:1@20", &[]), [1, 0]),
            (vec![put("b:1@10", &["a:1"])], put("b:1@10", &[]), [0, 0]),
            (vec![delete("a:2@30", &[])], put("a:1@20", &[]), [1, 1]),
            (vec![delete("a:2@30", &[])], nothing(), [0, 0]),
            (vec![delete("b:1@30", &[])], nothing(), [1, 0]),
            (vec![delete("a:2@30", &[]), put("c:1@40", &[])], nothing(), [1, 1]),
            (vec![delete("a:2@30", &[]), put("c:1@40", &[])], put("c:1@40", &[]), [0, 0]),
            (vec![sent(&["b:1"]), delete("b:2@10", &["a:1"])], nothing(), [1, 1]),
            (vec![Event { f: "remove".into(), ..put("f:1@30", &[]) }], put("a:1@20", &[]), [1, 1]),
            (vec![sent(&["b:1"]), timeout(), put("b:1@30", &["a:1"])], nothing(), [0, 0]),
            (vec![timeout()], nothing(), [0, 0]),
            (vec![sent(&["a:1"]), timeout()], nothing(), [0, 0]),
            (vec![sent(&["b:1"]), timeout()], nothing(), [1, 0]),
        ];
        for (row, (later, read, expected)) in table.into_iter().enumerate() {
            let missing = [false, true].map(|is_lww| {
                let mut owed = OwedVersions::default();
                [put("a:1@20", &[])].iter().chain(&later).for_each(|event| owed.update(event, is_lww));
                owed.missing(&read, is_lww)
            });
            assert_eq!(missing, expected, "row {row}");
        }
    }
}
