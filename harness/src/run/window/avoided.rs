//! How a window ends while its watch avoids endpoints.

use growler_results::test_file::Recovery;
use growler_workloads::workload::Mode;

use crate::run::Run;
use crate::run::recovery::Probes;

impl Run {
    /// Probes every node in use until it serves. Starts again without an endpoint that a watch begins to avoid meanwhile.
    pub(crate) async fn probe_all(&self, probes: &Probes) -> Recovery {
        let (began, interrupt) = (self.clock.now_ns(), &self.interrupt);
        let Some((_, tenancy)) = &self.window else { return probes.measure(began, interrupt.wait()).await };
        let mut avoided = tenancy.health.follow_avoided();
        loop {
            tokio::select! {
                check = probes.measure(began, interrupt.wait()) => return check,
                Ok(()) = avoided.changed() => (),
            }
        }
    }

    /// Whether the final reads can do without the avoided endpoints. Under eventual consistency they cannot: those may
    /// hold the only copy of a write.
    pub(crate) fn can_end_without(&mut self, probes: &Probes) -> bool {
        let names: Vec<_> =
            probes.driver.avoided().into_iter().map(|node| probes.nodes[node].as_str()).collect();
        if names.is_empty() {
            return true;
        }
        let (names, is_strong) = (names.join(", "), Mode::of(&self.spec.promise) == Mode::Strong);
        if is_strong {
            self.notes
                .warnings
                .push(format!("requests kept failing at {names}, so the load went to the other endpoints"));
        } else {
            self.notes
                .environment
                .push(format!("no final reads were made, because requests kept failing at {names}"));
        }
        is_strong
    }
}
