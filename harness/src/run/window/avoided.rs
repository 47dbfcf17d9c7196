//! How a window runs and ends while endpoints fail.
//!
//! A *window* is one of the consecutive runs of a *watch* (`growler watch`). An endpoint is *avoided* if it keeps failing while
//! others do not, and then gets only probes.
//!
//! A window with an outage and no violation ends as `environment`. Its reason, its report and `outages` in `test.json` give the
//! outage's whole length, with any part in earlier windows. Under eventual consistency it has no final reads, because a failed
//! endpoint may hold the only copy of a write.

use std::sync::Arc;
use std::time::Duration;

use growler_checker::finding::Note;
use growler_clock::Moment;
use growler_results::verdict::Reason;
use growler_results::verdict::node_events::{Occasion, Round};
use growler_workloads::workload::Mode;
use tokio::task::JoinSet;

use crate::run::Run;
use crate::run::control::Control;
use crate::run::load::{self, Load};
use crate::run::recovery::Probes;

/// The longest pause of the final reads. It equals the time for which they are otherwise retried without a success.
const HOLD_MAX: Duration = Duration::from_secs(10);

impl Run {
    /// In a watch, spawns two tasks in `tasks`: one keeps the load away from the avoided endpoints, and one reports a violation
    /// that is found during the load to the watch's listener. Does nothing outside a watch.
    pub(in crate::run) fn follow_watch(&self, load: &Arc<Load>, control: &Control, tasks: &mut JoinSet<()>) {
        let Some((_, tenancy)) = &self.window else { return };
        let (load, mut avoided) = (Arc::clone(load), tenancy.health.follow_avoided());
        let now = avoided.borrow_and_update().clone();
        if !now.is_empty() {
            load.avoid(&now);
        }
        tasks.spawn(async move {
            while avoided.changed().await.is_ok() {
                let now = avoided.borrow_and_update().clone();
                load.avoid(&now);
            }
        });
        let (signal, listener) = (control.signal(), Arc::clone(&tenancy.health.listener));
        tasks.spawn(async move {
            signal.raised().await;
            signal.alarm().inspect(|alarm| listener.violation(alarm.kind(), alarm.key.as_ref()));
        });
    }

    /// In a watch, pauses the final reads while none succeeds, because no rate limits their retries. They resume when a
    /// health probe succeeds. The future ends when they should be given up, and never outside a watch.
    pub(in crate::run) fn spare_endpoints<'a>(
        &self,
        control: &'a Control,
    ) -> impl Future<Output = ()> + use<'a> {
        let health = self.window.as_ref().map(|(_, tenancy)| Arc::clone(&tenancy.health));
        async move {
            let Some(health) = health else { return std::future::pending().await };
            let mut held: Option<Moment> = None;
            while held.is_none_or(|since| since.elapsed() < HOLD_MAX) {
                tokio::time::sleep(Duration::from_millis(50)).await;
                if health.are_reads_silent() != held.is_some() {
                    held = held.is_none().then(Moment::now);
                    control.tell_workers(if held.is_some() { load::Mode::Hold } else { load::Mode::Go });
                }
            }
        }
    }

    /// Measures the recovery at the end of the load: probes every node in use until it serves, the deadline passes or the run
    /// is interrupted. In a watch, it starts over whenever the set of avoided endpoints changes.
    pub(crate) async fn probe_all(&self, probes: &Probes) -> Round {
        let (began, interrupt) = (self.clock.now(), &self.interrupt);
        let Some((_, tenancy)) = &self.window else {
            return probes.measure(Occasion::EndOfLoad, began, interrupt.wait()).await;
        };
        let mut avoided = tenancy.health.follow_avoided();
        loop {
            tokio::select! {
                check = probes.measure(Occasion::EndOfLoad, began, interrupt.wait()) => return check,
                Ok(()) = avoided.changed() => (),
            }
        }
    }

    /// Whether the final reads can do without the avoided endpoints. Under eventual consistency they cannot: those may hold the
    /// only copy of a write. If any endpoint is avoided, this also records a warning (true) or an `environment` reason (false).
    pub(crate) fn can_end_without(&mut self, probes: &Probes) -> bool {
        let names: Vec<_> =
            probes.driver.avoided().into_iter().map(|node| probes.nodes[node].as_str()).collect();
        if names.is_empty() {
            return true;
        }
        let (names, is_strong) = (names.join(", "), Mode::of(&self.spec.promise) == Mode::Strong);
        if is_strong {
            self.test.notes.push(Note::remark(format!(
                "requests kept failing at {names}, so the load went to the other endpoints"
            )));
        } else {
            self.reasons.push(Reason::environment(format!(
                "no final reads were made, because requests kept failing at {names}"
            )));
        }
        is_strong
    }
}
