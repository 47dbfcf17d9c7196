//! The loop of a worker: it waits for its turn, and sends the next operation of the load or of a checkpoint.

use std::sync::atomic::Ordering;

use growler_workloads::dynamodb::exchange;
use growler_workloads::workload::{BACK_OFF, Executor};
use tokio::sync::watch;

use super::process_ids::Processes;
use super::{Load, Mode, NextRequest, races};
use crate::clock::nanoseconds;

impl Load {
    /// Runs the worker with the number `client`, which sends through `executor`, until the generator is done or the mode is
    /// `Stop`.
    pub async fn work(&self, client: u64, executor: impl Executor) {
        exchange::capturing(self.send_operations(client, executor)).await;
    }

    async fn send_operations(&self, client: u64, executor: impl Executor) {
        let home = executor.home();
        let mut mode = self.mode.clone();
        let mut processes = Processes::new(client, self.concurrency);
        loop {
            match mode.wait_for(|m| *m != Mode::Hold).await.map(|m| *m) {
                Ok(Mode::Go | Mode::Hold) => (),
                Ok(Mode::Stop) | Err(_) => return,
            }
            if !self.prepare(&executor).await {
                return;
            }

            let unpaced = self.abstention(client);
            let unpaced = unpaced.or_else(|| self.begin_checkpoint_read(client, &mut processes, home));
            let unpaced = unpaced.or_else(|| self.begin_emptying_request(client, &mut processes, home));
            let (request, intended) = match unpaced {
                Some(request) => (request, None),
                None => {
                    let intended = match self.next_turn(&mut mode).await {
                        Arrival::Now => None,
                        Arrival::At(ns) => Some(ns),
                        Arrival::ModeChanged => continue,
                    };
                    (self.begin(client, &mut processes, home, intended), intended)
                }
            };

            match request {
                NextRequest::Done => return,
                // In an open loop, a pause here or below would delay the next arrivals, and count as their latency.
                NextRequest::Wait(_) if intended.is_some() => {
                    self.arrivals.iter().for_each(|all| all.lock().skipped += 1);
                }
                NextRequest::Wait(longest) => {
                    tokio::select! {
                        biased;
                        () = self.completed.notified() => (),
                        _ = mode.changed() => (),
                        () = tokio::time::sleep(longest) => (),
                    }
                }
                NextRequest::Op(begun) => {
                    self.sent.fetch_add(1, Ordering::Relaxed);
                    if !self.complete(*begun, client, &mut processes, &executor).await && intended.is_none() {
                        tokio::select! {
                            biased;
                            _ = mode.wait_for(|m| *m == Mode::Stop) => (),
                            () = tokio::time::sleep(BACK_OFF) => (),
                        }
                    }
                }
            }
        }
    }

    /// Waits for the next arrival, and then for the rival if the operation is part of a race.
    async fn next_turn(&self, mode: &mut watch::Receiver<Mode>) -> Arrival {
        let arrival = self.next_arrival(mode).await;
        if matches!(arrival, Arrival::ModeChanged) {
            return arrival;
        }
        match (self.await_rival(mode).await, arrival) {
            (races::Start::ModeChanged, _) => Arrival::ModeChanged,
            // The wait is growler's own, so it must not count as latency.
            (races::Start::AfterWaiting, Arrival::At(_)) => Arrival::At(self.clock.now_ns()),
            (_, arrival) => arrival,
        }
    }

    async fn next_arrival(&self, mode: &mut watch::Receiver<Mode>) -> Arrival {
        let Some(arrivals) = &self.arrivals else { return Arrival::Now };
        let Some(at) = arrivals.lock().take() else { return Arrival::Now };
        let wait = at.saturating_sub(self.clock.elapsed());
        tokio::select! {
            biased;
            _ = mode.wait_for(|m| *m != Mode::Go) => Arrival::ModeChanged,
            () = growler_clock::sleep(wait) => Arrival::At(nanoseconds(at)),
        }
    }
}

enum Arrival {
    /// Closed loop: at once.
    Now,
    /// Open loop: it was due at this time, in nanoseconds since the run began.
    At(u64),
    /// The load was held or stopped before it was due.
    ModeChanged,
}
