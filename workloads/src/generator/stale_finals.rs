//! Repeats the final reads of a key once the system has settled, if one of them was stale.
//!
//! Final reads begin as soon as the load and the faults have ended, when a replica may still lag. A read that shows the last
//! write is right whenever it comes. One that does not proves a loss only after [`SETTLES_WITHIN`], so only such a run waits.
//!
//! If the consistency model lets reads lag, only the final reads can show a frozen replica. Each key is then read through every
//! node, and further *rounds* follow, until one has only current reads or the deadline has passed. Each repeats all reads of the
//! first, so that a load balancer cannot hide a stale replica by chance.

use std::collections::BTreeMap;
use std::time::Duration;

use growler_checker::history::{Consistency, Event, EventType, Key};

use super::last_writes::{Freshness, LastWrites};
use super::{FinalReads, SETTLES_WITHIN};
use crate::workload::{Context, Invocation, Next};

/// The pause between two rounds is the time waited so far, divided by this.
const BACK_OFF: u32 = 4;

/// Follows a load's events and final reads, and adds the repetitions.
#[derive(Debug, Default)]
pub struct StaleFinals {
    writes: LastWrites,
    /// How long after `quiet_since` the last round begins. None unless reads may lag.
    deadline: Option<Duration>,
    /// When the final reads began, or when a write ended after that. None during the load.
    quiet_since: Option<Duration>,
    /// The request that each client sent last in the final phase, and what is known of its responses.
    sent: BTreeMap<u64, FinalRead>,
    /// The successful final reads, by their key and argument.
    served: BTreeMap<(Option<Key>, String), Vec<FinalRead>>,
    /// The reads through the nodes that the generator's own left out. None until those are done.
    other_nodes: Option<FinalReads>,
    /// None until `other_nodes` are done.
    round: Option<Round>,
}

#[derive(Debug)]
struct FinalRead {
    request: Invocation,
    /// None until it has been served.
    freshness: Option<Freshness>,
}

/// One repetition of the stale reads.
#[derive(Debug)]
struct Round {
    requests: Vec<Invocation>,
    reads: FinalReads,
    /// How long after `quiet_since` it begins.
    after: Duration,
    /// Whether a read was stale or failed.
    is_open: bool,
}

impl Round {
    fn new(requests: Vec<Invocation>, after: Duration) -> Self {
        Self {
            reads: FinalReads::through_own_nodes(requests.iter().cloned()),
            requests,
            after,
            is_open: false,
        }
    }
}

fn is_strong_read(event: &Event) -> bool {
    let only_reads = || event.value.as_array().is_some_and(|steps| steps.iter().all(|step| step[0] == "r"));
    let is_read = event.f == "read" || (event.f == "txn" && only_reads());
    is_read && event.consistency != Some(Consistency::Eventual)
}

impl StaleFinals {
    /// With a `deadline`, it reads through every node, and repeats stale reads until then, the last time at the
    /// deadline. Without one, it repeats them once.
    #[must_use]
    pub fn until(deadline: Option<Duration>) -> Self {
        Self { deadline, ..Self::default() }
    }

    /// Takes an event of the history.
    pub fn update(&mut self, event: &Event) {
        self.writes.update(event);
        let Some(quiet_since) = &mut self.quiet_since else { return };
        let is_served = is_strong_read(event) && event.kind == EventType::Ok;
        let freshness = is_served.then(|| self.writes.freshness(event));

        if let Some(round) = &mut self.round {
            round.reads.update(event);
            let has_failed = is_strong_read(event) && matches!(event.kind, EventType::Fail | EventType::Info);
            round.is_open |= has_failed || freshness == Some(Freshness::Stale);
            return;
        }

        self.other_nodes.iter_mut().for_each(|reads| reads.update(event));
        if !is_strong_read(event) {
            *quiet_since = Duration::from_nanos(event.time).max(*quiet_since);
        } else if let Some(read) = event.session().and_then(|client| self.sent.get_mut(&client)) {
            read.freshness = read.freshness.max(freshness);
        }
    }

    /// A worker's next step in the final phase. `own` is the generator's, which counts until the generator is done.
    pub fn next(&mut self, context: &Context, own: Next) -> Next {
        let waited = context.time.saturating_sub(*self.quiet_since.get_or_insert(context.time));
        let own = match own {
            _ if self.round.is_some() => Next::Done,
            Next::Done => self.next_through_other_nodes(context),
            own => own,
        };
        if own != Next::Done {
            if let Next::Op(request) = &own {
                let earlier =
                    self.sent.insert(context.client, FinalRead { request: request.clone(), freshness: None });
                self.keep_if_served(earlier);
            }
            return own;
        }

        let first = self.deadline.map_or(SETTLES_WITHIN, |deadline| deadline.min(SETTLES_WITHIN));
        let mut round = self.round.take().unwrap_or_else(|| Round::new(self.stale_reads(), first));
        let next = loop {
            if waited < round.after && !round.requests.is_empty() {
                break Next::Wait(round.after - waited);
            }
            match round.reads.next(context) {
                Next::Done
                    if round.is_open
                        && let Some(deadline) = self.deadline.filter(|last| round.after < *last) =>
                {
                    round = Round::new(round.requests, deadline.min(waited + waited / BACK_OFF));
                }
                next => break next,
            }
        };
        self.round = Some(round);
        next
    }

    fn next_through_other_nodes(&mut self, context: &Context) -> Next {
        if self.deadline.is_none() {
            return Next::Done;
        }
        let mut reads = self.other_nodes.take().unwrap_or_else(|| {
            let last = std::mem::take(&mut self.sent);
            self.keep_if_served(last.into_values());

            FinalReads::through_own_nodes(self.served.values().flat_map(|reads| {
                let unread = (0..context.nodes)
                    .filter(|node| reads.iter().all(|read| read.request.node != Some(*node)));
                unread.map(|node| Invocation { node: Some(node), ..reads[0].request.clone() })
            }))
        });
        let next = reads.next(context);
        self.other_nodes = Some(reads);
        next
    }

    fn keep_if_served(&mut self, reads: impl IntoIterator<Item = FinalRead>) {
        for read in reads.into_iter().filter(|read| read.freshness.is_some()) {
            let object = (read.request.key.clone(), read.request.value.to_string());
            self.served.entry(object).or_default().push(read);
        }
    }

    /// All reads of each object that may have had a stale one. Its other nodes are read too, to tell a divergence from a loss.
    fn stale_reads(&mut self) -> Vec<Invocation> {
        let last = std::mem::take(&mut self.sent);
        self.keep_if_served(last.into_values());

        let by_object = std::mem::take(&mut self.served).into_values();
        let stale =
            by_object.filter(|reads| reads.iter().any(|read| read.freshness > Some(Freshness::Current)));
        stale.flatten().map(|read| read.request).collect()
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{HistoryBuilder, Number, Process};
    use serde_json::{Value, json};

    use super::*;
    use crate::generator::invocation;

    /// Writes 1 to k0 and k1, and reads both through `nodes` nodes. Returns the time, key and node of each read.
    fn final_reads(
        nodes: usize,
        deadline: Option<u64>,
        result: impl Fn(&str, usize, u64) -> Value,
    ) -> Vec<(u64, String, usize)> {
        let mut finals = StaleFinals::until(deadline.map(Duration::from_secs));
        HistoryBuilder::new()
            .on("k0")
            .write(0, 1)
            .on("k1")
            .write(0, 1)
            .events()
            .iter()
            .for_each(|event| finals.update(event));

        let mut own = FinalReads::new(["k0", "k1"].map(|key| invocation("read", Value::Null).on(key)).into());
        let mut context = Context { time: Duration::from_secs(10), client: 0, nodes };
        let mut reads = Vec::new();
        loop {
            match finals.next(&context, own.next(&context)) {
                Next::Done => return reads,
                Next::Wait(wait) => context.time += wait,
                Next::Op(read) => {
                    let key = read.key.clone().unwrap().to_string();
                    let node = read.node.unwrap();
                    let completion = Event::new(
                        Process::Client(0),
                        EventType::Ok,
                        "read",
                        result(&key, node, context.time.as_secs()),
                    );
                    let completion = Event { key: read.key, client: Number::new(0), ..completion };
                    own.update(&completion);
                    finals.update(&completion);
                    reads.push((context.time.as_secs(), key, node));
                }
            }
        }
    }

    #[test]
    fn current_reads_are_not_repeated() {
        let times: Vec<u64> =
            final_reads(2, Some(60), |_, _, _| json!(1)).into_iter().map(|(time, ..)| time).collect();
        assert_eq!(times, [10; 4]);
    }

    #[test]
    fn a_key_with_a_stale_read_is_read_through_all_its_nodes_once_settled() {
        let reads = final_reads(2, None, |key, node, _| json!(((key, node) != ("k1", 0)).then_some(1)));
        assert_eq!(reads[4..], [(15, "k1".to_owned(), 1), (15, "k1".to_owned(), 0)]);
    }

    #[test]
    fn stale_reads_are_repeated_until_they_are_current_or_the_deadline_has_passed() {
        let cases = [(10, 16, &[15, 16][..]), (10, u64::MAX, &[15, 16, 17, 19, 20]), (1, 14, &[11])];
        for (deadline, current_from, rounds) in cases {
            let reads = final_reads(2, Some(deadline), |key, node, time| {
                json!(((key, node) != ("k1", 0) || time >= current_from).then_some(1))
            });
            let times: Vec<u64> =
                reads[4..].iter().filter(|(.., node)| *node == 0).map(|(time, ..)| *time).collect();
            assert_eq!(times, rounds);
        }
    }

    #[test]
    fn where_reads_may_lag_each_key_is_read_through_every_node() {
        for (deadline, count) in [(None, 3), (Some(10), 5)] {
            let reads = final_reads(5, deadline, |_, _, _| json!(1));
            let distinct: std::collections::BTreeSet<_> = reads.iter().collect();
            assert_eq!((distinct.len(), reads.len()), (2 * count, 2 * count));
        }
    }
}
