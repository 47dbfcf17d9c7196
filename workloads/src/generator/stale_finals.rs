//! Repeats the final reads of a key once the system has settled, if one of them was stale.
//!
//! Final reads begin as soon as the load and the faults have ended, when a replica may still lag. A read that shows the last
//! write is right whenever it comes. One that does not proves a loss only after [`SETTLES_WITHIN`], so only such a run waits.
//!
//! If the consistency model lets reads lag for longer, further *rounds* follow, until one has no stale read or the deadline has
//! passed. Each repeats all reads of the first, so that a load balancer cannot hide a stale replica by chance.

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
    /// How long after `quiet_since` the last round begins.
    deadline: Duration,
    /// When the final reads began, or when a write ended after that. None during the load.
    quiet_since: Option<Duration>,
    /// The request that each client sent last in the final phase, and what is known of its responses.
    sent: BTreeMap<u64, FinalRead>,
    /// The successful final reads, by their key and argument.
    served: BTreeMap<(Option<Key>, String), Vec<FinalRead>>,
    /// None until the generator's own final reads are done.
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
    has_stale_read: bool,
}

impl Round {
    fn new(requests: Vec<Invocation>, after: Duration) -> Self {
        Self {
            reads: FinalReads::through_own_nodes(requests.iter().cloned()),
            requests,
            after,
            has_stale_read: false,
        }
    }
}

fn is_strong_read(event: &Event) -> bool {
    let only_reads = || event.value.as_array().is_some_and(|steps| steps.iter().all(|step| step[0] == "r"));
    let is_read = event.f == "read" || (event.f == "txn" && only_reads());
    is_read && event.consistency != Some(Consistency::Eventual)
}

impl StaleFinals {
    /// Repeats stale reads for `deadline`, and at least once.
    #[must_use]
    pub fn until(deadline: Duration) -> Self {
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
            round.has_stale_read |= freshness == Some(Freshness::Stale);
        } else if !is_strong_read(event) {
            *quiet_since = Duration::from_nanos(event.time).max(*quiet_since);
        } else if let Some(read) = event.session().and_then(|client| self.sent.get_mut(&client)) {
            read.freshness = read.freshness.max(freshness);
        }
    }

    /// A worker's next step in the final phase. `own` is the generator's, which counts until the generator is done.
    pub fn next(&mut self, context: &Context, own: Next) -> Next {
        let waited = context.time.saturating_sub(*self.quiet_since.get_or_insert(context.time));
        if self.round.is_none() && own != Next::Done {
            if let Next::Op(request) = &own {
                let earlier =
                    self.sent.insert(context.client, FinalRead { request: request.clone(), freshness: None });
                self.keep_if_served(earlier);
            }
            return own;
        }

        let mut round = self.round.take().unwrap_or_else(|| Round::new(self.stale_reads(), SETTLES_WITHIN));
        let next = loop {
            if waited < round.after && !round.requests.is_empty() {
                break Next::Wait(round.after - waited);
            }
            match round.reads.next(context) {
                Next::Done if round.has_stale_read && round.after < self.deadline => {
                    round = Round::new(round.requests, self.deadline.min(waited + waited / BACK_OFF));
                }
                next => break next,
            }
        };
        self.round = Some(round);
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

    /// Writes 1 to k0 and k1, and reads both through two nodes. Returns the time, key and node of each read.
    fn final_reads(deadline: u64, result: impl Fn(&str, usize, u64) -> Value) -> Vec<(u64, String, usize)> {
        let mut finals = StaleFinals::until(Duration::from_secs(deadline));
        HistoryBuilder::new()
            .on("k0")
            .write(0, 1)
            .on("k1")
            .write(0, 1)
            .events()
            .iter()
            .for_each(|event| finals.update(event));

        let mut own = FinalReads::new(["k0", "k1"].map(|key| invocation("read", Value::Null).on(key)).into());
        let mut context = Context { time: Duration::from_secs(10), client: 0, nodes: 2 };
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
            final_reads(60, |_, _, _| json!(1)).into_iter().map(|(time, ..)| time).collect();
        assert_eq!(times, [10; 4]);
    }

    #[test]
    fn a_key_with_a_stale_read_is_read_through_all_its_nodes_once_settled() {
        let reads = final_reads(0, |key, node, _| json!(((key, node) != ("k1", 0)).then_some(1)));
        assert_eq!(reads[4..], [(15, "k1".to_owned(), 1), (15, "k1".to_owned(), 0)]);
    }

    #[test]
    fn stale_reads_are_repeated_until_they_are_current_or_the_deadline_has_passed() {
        for (current_from, rounds) in [(16, &[15, 16][..]), (u64::MAX, &[15, 16, 17, 19, 20])] {
            let reads = final_reads(10, |key, node, time| {
                json!(((key, node) != ("k1", 0) || time >= current_from).then_some(1))
            });
            let times: Vec<u64> =
                reads[4..].iter().filter(|(.., node)| *node == 0).map(|(time, ..)| *time).collect();
            assert_eq!(times, rounds);
        }
    }
}
