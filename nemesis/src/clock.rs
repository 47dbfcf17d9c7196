//! Node clocks. The nemesis never changes the host's clock.
//!
//! Unmodified programs get a patched vDSO (`process`). A cooperating node reads a *clock page*, a small file that says how its
//! clock differs from the host's; the two sides share only its format. [`page::ClockPages`] writes the pages, and queries a node's wall
//! clock to verify that it follows its page.

pub mod page;
#[cfg(target_os = "linux")]
pub mod process;

#[cfg(target_os = "macos")]
pub use crate::platform::stand_ins::process;

/// The largest drift that a nemesis injects, in parts per million either way: 50 ms per second.
///
/// Leases must tolerate one clock that is this much too fast and another that is this much too slow.
pub const MAX_DRIFT_PPM: i64 = 50_000;

/// A wall clock that jumps back and forth: it is off by `offset_ns` for the first half of each period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Strobe {
    pub(crate) offset_ns: i64,
    pub(crate) period_ms: u64,
}

impl Strobe {
    pub(crate) fn half_period(self) -> std::time::Duration {
        std::time::Duration::from_millis(self.period_ms) / 2
    }
}

/// Queries the wall clock of the named node, in nanoseconds since 1970.
pub type WallClockReport = std::sync::Arc<
    dyn Fn(growler_plan::NodeName) -> futures_util::future::BoxFuture<'static, Result<i64, String>>
        + Send
        + Sync,
>;
