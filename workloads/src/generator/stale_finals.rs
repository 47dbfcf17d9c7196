//! Repeats the final reads of a key once the system has settled, if one of them was stale.
//!
//! Final reads begin as soon as the load and the faults have ended, when a replica may still lag. A read that shows the last
//! write is right whenever it comes. One that does not proves a loss only after [`SETTLES_WITHIN`], so only such a run waits.

use std::collections::BTreeMap;
use std::time::Duration;

use growler_checker::history::{Consistency, Event, EventType, Key};

use super::last_writes::LastWrites;
use super::{FinalReads, SETTLES_WITHIN};
use crate::workload::{Context, Invocation, Next};

/// Follows a load's events and final reads, and adds the repetitions.
#[derive(Debug, Default)]
pub struct StaleFinals {
    writes: LastWrites,
    /// When the final reads began, or when a write ended after that. None during the load.
    quiet_since: Option<Duration>,
    /// The request that each client sent last in the final phase, and what is known of its responses.
    sent: BTreeMap<u64, FinalRead>,
    /// The successful final reads, by their key and argument.
    served: BTreeMap<(Option<Key>, String), Vec<FinalRead>>,
    /// None until the generator's own final reads are done.
    repetitions: Option<FinalReads>,
}

#[derive(Debug)]
struct FinalRead {
    request: Invocation,
    is_served: bool,
    is_stale: bool,
}

fn is_strong_read(event: &Event) -> bool {
    let only_reads = || event.value.as_array().is_some_and(|steps| steps.iter().all(|step| step[0] == "r"));
    let is_read = event.f == "read" || (event.f == "txn" && only_reads());
    is_read && event.consistency != Some(Consistency::Eventual)
}

impl StaleFinals {
    /// Takes an event of the history.
    pub fn update(&mut self, event: &Event) {
        if let Some(repetitions) = &mut self.repetitions {
            return repetitions.update(event);
        }
        self.writes.update(event);

        let Some(quiet_since) = &mut self.quiet_since else { return };
        if !is_strong_read(event) {
            *quiet_since = Duration::from_nanos(event.time).max(*quiet_since);
        } else if event.kind == EventType::Ok
            && let Some(read) = event.session().and_then(|client| self.sent.get_mut(&client))
        {
            read.is_served = true;
            read.is_stale |= !self.writes.is_current(event);
        }
    }

    /// A worker's next step in the final phase. `own` is the generator's, which counts until the generator is done.
    pub fn next(&mut self, context: &Context, own: Next) -> Next {
        let quiet_since = *self.quiet_since.get_or_insert(context.time);
        if self.repetitions.is_none() && own != Next::Done {
            if let Next::Op(request) = &own {
                let read = FinalRead { request: request.clone(), is_served: false, is_stale: false };
                let earlier = self.sent.insert(context.client, read);
                self.keep_if_served(earlier);
            }
            return own;
        }

        let mut repetitions = self.repetitions.take().unwrap_or_else(|| self.stale_reads());
        let wait = (quiet_since + SETTLES_WITHIN).saturating_sub(context.time);
        let next = if wait.is_zero() || repetitions.is_empty() {
            repetitions.next(context)
        } else {
            Next::Wait(wait)
        };
        self.repetitions = Some(repetitions);
        next
    }

    fn keep_if_served(&mut self, reads: impl IntoIterator<Item = FinalRead>) {
        for read in reads.into_iter().filter(|read| read.is_served) {
            let object = (read.request.key.clone(), read.request.value.to_string());
            self.served.entry(object).or_default().push(read);
        }
    }

    /// All reads of each object that had a stale one. Its other nodes are read too, to tell a divergence from a loss.
    fn stale_reads(&mut self) -> FinalReads {
        let last = std::mem::take(&mut self.sent);
        self.keep_if_served(last.into_values());

        let by_object = std::mem::take(&mut self.served).into_values();
        let stale = by_object.filter(|reads| reads.iter().any(|read| read.is_stale));
        FinalReads::through_own_nodes(stale.flatten().map(|read| read.request))
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{HistoryBuilder, Number, Process};
    use serde_json::{Value, json};

    use super::*;
    use crate::generator::invocation;

    /// Writes 1 to k0 and k1, and reads both through two nodes. Returns the time, key and node of each read.
    fn final_reads(result: impl Fn(&str, usize) -> Value) -> Vec<(u64, String, usize)> {
        let mut finals = StaleFinals::default();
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
                    let completion =
                        Event::new(Process::Client(0), EventType::Ok, "read", result(&key, node));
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
        let times: Vec<u64> = final_reads(|_, _| json!(1)).into_iter().map(|(time, ..)| time).collect();
        assert_eq!(times, [10; 4]);
    }

    #[test]
    fn a_key_with_a_stale_read_is_read_through_all_its_nodes_once_settled() {
        let reads = final_reads(|key, node| json!(((key, node) != ("k1", 0)).then_some(1)));
        assert_eq!(reads[4..], [(15, "k1".to_owned(), 1), (15, "k1".to_owned(), 0)]);
    }
}
