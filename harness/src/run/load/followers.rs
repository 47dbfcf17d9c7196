//! With `leader-only`, a client on each node that sends the workload's operations while that node is not the leader.
//!
//! They find a follower or a deposed leader that serves what it must reject. A rejected write may be indeterminate, and
//! each of those makes the checks slower and less sensitive. So the pause doubles after each, until the leader changes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_checker::history::EventType;
use growler_workloads::dynamodb::exchange;
use growler_workloads::workload::{Executor, Invocation, Next, Service};
use tokio::task::JoinSet;

use super::process_ids::Processes;
use super::readers::{is_main, source_for};
use super::routing::service_of;
use super::{Invoked, Load, Member, Mode, NextRequest};
use crate::spec::{TestSpec, judges_errors};

/// The polling interval, which is also the pause after a write that the node accepted.
const TICK: Duration = Duration::from_millis(50);
const PAUSE: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(16);

/// The number of these clients in a run: one for each node with `leader-only`, unless the workload would take a follower's
/// rejection for a wrong response. Otherwise 0.
pub(crate) fn clients(spec: &TestSpec) -> usize {
    let has_followers = spec.is_leader_only() && !judges_errors(spec.workload) && !spec.is_companion();
    if has_followers { spec.target.nodes().len() } else { 0 }
}

/// Spawns a task into `workers` for each of `members`, the clients that send to followers. They end with the main phase.
pub(crate) fn start(load: &Arc<Load>, members: Vec<Member>, workers: &mut JoinSet<()>) {
    for (number, processes, executor) in members {
        let client = Client { load: Arc::clone(load), number, processes, executor };
        workers.spawn(exchange::capturing(client.keep_trying()));
    }
}

/// Computes one client's pauses. It is reset when the leader changes.
#[derive(Default)]
struct BackOff {
    indeterminate_writes: u32,
}

impl BackOff {
    fn after(&mut self, is_write: bool, outcome: EventType) -> Duration {
        match outcome {
            EventType::Ok if is_write => TICK,
            EventType::Info if is_write => {
                self.indeterminate_writes += 1;
                (PAUSE * 2_u32.saturating_pow(self.indeterminate_writes)).min(PAUSE_MAX)
            }
            _ => PAUSE,
        }
    }
}

struct Client {
    load: Arc<Load>,
    number: u64,
    processes: Processes,
    executor: Box<dyn Executor>,
}

impl Client {
    async fn keep_trying(mut self) {
        while self.is_main() {
            self.try_under(self.leader()).await;
        }
    }

    async fn try_under(&mut self, leader: usize) {
        let mut back_off = BackOff::default();
        let mut due = Instant::now();
        while self.is_main() && self.leader() == leader {
            if leader != self.executor.home()
                && Instant::now() >= due
                && let Some(begun) = self.begin().await
            {
                let is_write = service_of(&begun.0, self.load.custom_reads) == Service::Write;
                let outcome = self.complete(begun).await;
                self.release().await;
                due = Instant::now() + back_off.after(is_write, outcome);
            }
            tokio::time::sleep(TICK).await;
        }
    }

    fn is_main(&self) -> bool {
        is_main(&self.load, &self.load.source.lock())
    }

    fn leader(&self) -> usize {
        self.load.route.entry(self.executor.home())
    }

    /// Takes the generator's next operation, addresses it to this client's node, and records its invocation. `None` if there is
    /// no operation, the load is not running, or the node is known to be unreachable.
    async fn begin(&mut self) -> Option<Invoked> {
        let node = self.executor.home();
        if source_for(&self.load, node).is_none() || !self.load.prepare(&self.executor).await {
            return None;
        }

        let context = self.load.context(self.number);
        let mut source = source_for(&self.load, node)?;
        let Next::Op(op) = source.generator.next(&context) else { return None };
        Some(self.load.invoke(
            &mut source,
            Invocation { node: Some(node), ..op },
            &context,
            &mut self.processes,
            None,
        ))
    }

    async fn complete(&mut self, (op, invoked): Invoked) -> EventType {
        let completion = self.load.execute(&op, &self.executor).await;
        let outcome = completion.kind;
        self.load.end(invoked, completion, self.executor.session(), &mut self.processes);
        outcome
    }

    /// Releases, through the leader, whatever this client may hold, such as a lock. No other client can release it.
    async fn release(&mut self) {
        while self.load.source.lock().generator.holds(self.number) && *self.load.mode.borrow() != Mode::Stop {
            let leader = self.leader();
            if let NextRequest::Op(begun) = self.load.begin(self.number, &mut self.processes, leader, None) {
                self.complete(*begun).await;
            }
            tokio::time::sleep(TICK).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn writes_in_a_minute(outcome: EventType) -> usize {
        let mut back_off = BackOff::default();
        let mut elapsed = Duration::ZERO;
        let mut writes = 0;
        while elapsed < Duration::from_secs(60) {
            elapsed += back_off.after(true, outcome);
            writes += 1;
        }
        writes
    }

    #[test]
    fn only_indeterminate_writes_become_rare() {
        let writes = [EventType::Ok, EventType::Fail, EventType::Info].map(writes_in_a_minute);
        assert_eq!(writes, [1200, 240, 8]);
    }
}
