//! Holds on clocks. The offsets and drifts of all faults add up, drift to at most [`MAX_DRIFT_PPM`]. Tracks each clock's expected
//! offset, to compare it with what the node reports.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use tokio::task::AbortHandle;

use super::{Capability, FaultId, Stage};
use crate::clock::{MAX_DRIFT_PPM, Strobe};
use crate::cluster::{ClockSetting, Clocks, ClusterError};

/// The minimum error of a clock reading, in nanoseconds: nodes may read their page a little late.
const READING_ERROR_NS: u64 = 2_000_000;

/// The holds on one clock, and its expected offset.
#[derive(Debug, Default)]
pub(super) struct ClockHolds {
    settings: BTreeMap<FaultId, ClockSetting>,
    strobes: BTreeMap<FaultId, Strobing>,
    in_force: ClockSetting,
    /// When the current drift began. `gained_ns` is what earlier drifts had gained by then.
    since_ns: u64,
    gained_ns: i64,
}

/// An active strobe. Its task holds the clock's lock during a flip, so dropping this never interrupts one.
#[derive(Debug)]
struct Strobing {
    offset_ns: i64,
    on: bool,
    task: AbortHandle,
}

impl Drop for Strobing {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl ClockHolds {
    pub(super) fn is_free(&self) -> bool {
        self.settings.is_empty() && self.strobes.is_empty()
    }

    fn together(&self) -> ClockSetting {
        let strobes = self.strobes.values().filter(|strobe| strobe.on);
        let strobes = strobes.map(|strobe| ClockSetting { offset_ns: strobe.offset_ns, drift_ppm: 0 });
        self.settings.values().copied().chain(strobes).fold(ClockSetting::default(), |all, one| {
            ClockSetting {
                offset_ns: all.offset_ns.saturating_add(one.offset_ns),
                drift_ppm: all.drift_ppm.saturating_add(one.drift_ppm).clamp(-MAX_DRIFT_PPM, MAX_DRIFT_PPM),
            }
        })
    }

    fn gain_at(&self, now: u64) -> i64 {
        let elapsed = i128::from(now.saturating_sub(self.since_ns));
        let gain = elapsed * i128::from(self.in_force.drift_ppm) / 1_000_000;
        self.gained_ns.saturating_add(i64::try_from(gain).unwrap_or(0))
    }

    fn expected_at(&self, now: u64) -> i64 {
        self.in_force.offset_ns.saturating_add(self.gain_at(now))
    }

    /// The expected offset nearest to `reported`, and the strobe, if any, that has flipped since that reading.
    fn nearest(&self, reported: i64, now: u64) -> (i64, Option<FaultId>) {
        let current = (self.expected_at(now), None);
        let flipped = self.strobes.iter().map(|(id, strobe)| {
            let flip = if strobe.on { strobe.offset_ns.saturating_neg() } else { strobe.offset_ns };
            (current.0.saturating_add(flip), Some(*id))
        });
        flipped.chain([current]).min_by_key(|(expected, _)| expected.abs_diff(reported)).unwrap_or(current)
    }

    async fn apply(&mut self, node: &str, clocks: &dyn Clocks, now: u64) -> Result<(), ClusterError> {
        let setting = self.together();
        clocks.set(node, setting).await?;
        // The default setting is the host's own time again, whatever was gained before.
        self.gained_ns = if setting == ClockSetting::default() { 0 } else { self.gain_at(now) };
        self.in_force = setting;
        self.since_ns = now;
        Ok(())
    }
}

/// The offset of a node's wall clock from the host's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) struct ClockReading {
    /// The offset that the node reported.
    pub(crate) reported_offset_ns: i64,
    /// The offset that the active faults should cause.
    pub(crate) expected_offset_ns: i64,
    /// The allowed difference between them, since the query takes time.
    pub(crate) tolerance_ns: u64,
}

impl ClockReading {
    /// Whether the offset is as expected, and distinguishable from zero.
    #[must_use]
    pub(crate) fn shows_the_fault(&self) -> bool {
        self.is_as_expected() && self.reported_offset_ns.unsigned_abs() > self.tolerance_ns
    }

    pub(crate) fn is_as_expected(&self) -> bool {
        self.reported_offset_ns.abs_diff(self.expected_offset_ns) <= self.tolerance_ns
    }
}

impl Stage {
    /// Skews a clock, until [`Stage::straighten`]. The setting is relative to the host's clock.
    pub(crate) async fn bend(
        &self,
        id: FaultId,
        node: &str,
        setting: ClockSetting,
    ) -> Result<(), ClusterError> {
        let clock = self.clocks.get(node).ok_or_else(|| Self::missing("bend", node, "such node"))?;
        let mut clock = clock.lock().await;
        clock.settings.insert(id, setting);
        clock.apply(node, self.node_clocks(node)?, self.now()).await
    }

    /// Strobes a clock, until [`Stage::straighten`].
    pub(crate) async fn strobe(&self, id: FaultId, node: &str, strobe: Strobe) -> Result<(), ClusterError> {
        let clock = self.clocks.get(node).ok_or_else(|| Self::missing("strobe", node, "such node"))?;
        let (weak, name) = (Arc::downgrade(clock), node.to_owned());
        let (cluster, now) = (Arc::clone(&self.cluster), Arc::clone(&self.clock));
        let mut clock = clock.lock().await;
        let flips = tokio::spawn(async move {
            loop {
                tokio::time::sleep(strobe.half_period()).await;
                let (Some(clock), Some(clocks)) = (weak.upgrade(), cluster.clocks()) else { return };
                let mut clock = clock.lock().await;
                let Some(strobing) = clock.strobes.get_mut(&id) else { return };
                strobing.on = !strobing.on;
                if let Err(e) = clock.apply(&name, clocks, now()).await {
                    return tracing::warn!("a clock strobe cannot continue: {e}");
                }
            }
        });
        clock
            .strobes
            .insert(id, Strobing { offset_ns: strobe.offset_ns, on: true, task: flips.abort_handle() });
        clock.apply(node, self.node_clocks(node)?, self.now()).await
    }

    /// Releases this fault's hold on the clock.
    pub(crate) async fn straighten(&self, id: FaultId, node: &str) -> Result<(), ClusterError> {
        let Some(clock) = self.clocks.get(node) else { return Ok(()) };
        let mut clock = clock.lock().await;
        match (clock.settings.remove(&id), clock.strobes.remove(&id).is_some()) {
            (None, false) => Ok(()),
            _ => clock.apply(node, self.node_clocks(node)?, self.now()).await,
        }
    }

    pub(super) async fn release_clock(&self, node: &str) -> Result<(), ClusterError> {
        let Some(clock) = self.clocks.get(node) else { return Ok(()) };
        let mut clock = clock.lock().await;
        if clock.is_free() {
            return Ok(());
        }
        clock.settings.clear();
        clock.strobes.clear();
        clock.apply(node, self.node_clocks(node)?, self.now()).await
    }

    /// Queries a node's clock offset.
    ///
    /// # Errors
    /// When the node does not respond.
    pub(crate) async fn read_clock(&self, node: &str) -> Result<ClockReading, ClusterError> {
        Ok(self.read_strobes(node).await?.0)
    }

    /// The same, with the faults whose strobes were on at the time of the reading.
    pub(crate) async fn read_strobes(
        &self,
        node: &str,
    ) -> Result<(ClockReading, Vec<FaultId>), ClusterError> {
        let clocks = self.node_clocks(node)?;
        let before = self.now();
        let reported_offset_ns = clocks.reported_offset_ns(node).await?;
        let after = self.now();
        let clock =
            self.clocks.get(node).ok_or_else(|| Self::missing("read the clock of", node, "such node"))?;
        let took = after - before;
        let clock = clock.lock().await;
        let (expected_offset_ns, flipped) = clock.nearest(reported_offset_ns, before + took / 2);
        let on = clock.strobes.iter().filter(|(id, strobe)| strobe.on != (flipped == Some(**id)));
        let tolerance_ns = took / 2 + READING_ERROR_NS;
        Ok((
            ClockReading { reported_offset_ns, expected_offset_ns, tolerance_ns },
            on.map(|(id, _)| *id).collect(),
        ))
    }

    fn node_clocks(&self, node: &str) -> Result<&dyn Clocks, ClusterError> {
        let missing = || Self::missing("set the clock of", node, Capability::Clocks.name());
        self.cluster.clocks().ok_or_else(missing)
    }
}
