//! Waits for a node to reach a crash point, and from then on holds its disk.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_plan::site::{CrashPoint, Moment, Site};
use growler_plan::undone::Undone;
use tokio::sync::watch;

/// If the crash has not come by then, the calls go on, as on a slow disk. Whatever delays it may be waiting for the disk.
const HOLD_MAX: Duration = Duration::from_secs(5);

/// Control of the calls that nodes make to growler's disks, and of what a crash loses. No method blocks for long.
pub trait CrashPoints: Send + Sync {
    /// Each node's latest use of each site, since the last call.
    fn take_sites(&self) -> Vec<SiteUse>;

    /// Shows the node's calls to this trap, instead of any earlier one.
    fn arm(&self, node: &str, trap: &Arc<Trap>);

    /// Removes the trap, if the node still has it. Calls that it holds go on.
    fn disarm(&self, node: &str, trap: &Arc<Trap>);

    /// While a node is dying, its calls fail without an effect, also those that are held or under way. A process cannot exit
    /// before its calls return. It must have been signalled already, or it would see the errors.
    fn set_dying(&self, node: &str, is_dying: bool);

    /// Discards the writes whose sync has failed. The node is dead.
    fn discard_failed_writes(&self, node: &str);

    /// Sets how many power losses came before the next. The disks imitate the file systems in turn.
    fn set_turn(&self, node: &str, turn: usize);

    /// Makes the node's next power loss tear its latest write that crosses a sector. That loss needs a seed for tearing.
    fn tear_latest_write(&self, node: &str);

    /// What the node's disk lost last, unless that was taken already.
    fn take_undone(&self, node: &str) -> Option<Undone>;
}

/// A call that a node made to its disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SiteUse {
    /// The call.
    pub site: Site,
    /// The node.
    pub node: String,
    /// When it was made.
    pub time: Instant,
    /// Whether it, or a use that it stands for, was a write that crossed a sector.
    pub can_be_torn: bool,
}

/// A crash that waits for its disk call. Several disks may share it.
#[derive(Debug)]
pub struct Trap {
    point: CrashPoint,
    site: Site,
    /// If there is such a list, any site that is not in it springs the trap too.
    spared: Option<BTreeSet<Site>>,
    /// Whether only the disk on which it springs is held.
    holds_one_disk: bool,
    strike: watch::Sender<Option<Strike>>,
}

/// The call at which a trap sprang.
#[derive(Debug, Clone)]
pub(crate) struct Strike {
    pub(crate) node: String,
    pub(crate) point: CrashPoint,
    /// Whether it is another call than the one that the trap was set for.
    pub(crate) is_in_passing: bool,
    time: Instant,
}

impl Strike {
    /// Whether the disks are still as they were at that call.
    pub(crate) fn is_held(&self) -> bool {
        self.time.elapsed() < HOLD_MAX
    }
}

impl Trap {
    pub(crate) fn new(mut point: CrashPoint, spared: Option<BTreeSet<Site>>, holds_one_disk: bool) -> Self {
        let site = point.site();
        point.path.clone_from(&site.path);
        Self { site, point, spared, holds_one_disk, strike: watch::Sender::new(None) }
    }

    /// Whether this call must wait. It may be the one that springs the trap.
    #[cfg_attr(all(target_os = "macos", not(test)), expect(dead_code, reason = "only FUSE disks have calls"))]
    pub(crate) fn holds(&self, node: &str, site: &Site, can_be_torn: bool) -> bool {
        let mut is_held = false;
        self.strike.send_if_modified(|strike| {
            if let Some(strike) = strike {
                is_held = strike.is_held() && (!self.holds_one_disk || strike.node == node);
                return false;
            }

            let is_possible = |point: &CrashPoint| point.moment != Moment::Within || can_be_torn;
            let Some(point) = self.point_at(site).filter(is_possible) else { return false };
            is_held = point.moment == Moment::Before;
            let is_in_passing = self.spared.is_some() && *site != self.site;
            *strike = Some(Strike { node: node.to_owned(), point, is_in_passing, time: Instant::now() });
            true
        });
        is_held
    }

    fn point_at(&self, site: &Site) -> Option<CrashPoint> {
        if *site == self.site {
            return Some(self.point.clone());
        }
        // The disk may count a doubtful extension as random.
        if self.site.with_any_extension().as_ref() == Some(site) {
            return Some(CrashPoint { path: site.path.clone(), ..self.point.clone() });
        }
        let is_wanted = self.spared.as_ref().is_some_and(|spared| !spared.contains(site));
        is_wanted.then(|| site.point(0))
    }

    pub(crate) async fn sprung(&self) {
        // The sender lives as long as this call.
        let _ = self.strike.subscribe().wait_for(Option::is_some).await;
    }

    pub(crate) fn strike(&self) -> Option<Strike> {
        self.strike.borrow().clone()
    }
}

#[cfg(test)]
mod tests {
    use growler_plan::site::DiskCall;

    use super::*;

    /// Each call is a node's letter and a file's. The trap is at `x`, and only `b` crosses sectors. Returns the calls that are held.
    fn held(moment: Moment, spared: Option<&str>, holds_one_disk: bool, calls: &str) -> String {
        let site = |path: &str| Site::new(DiskCall::Write, path);
        let point = CrashPoint { moment, call: DiskCall::Write, path: "x".to_owned() };
        let trap = Trap::new(point, spared.map(|path| [site(path)].into()), holds_one_disk);

        let held =
            calls.split(' ').filter(|call| trap.holds(&call[..1], &site(&call[1..]), call.starts_with('b')));
        Vec::from_iter(held).join(" ")
    }

    #[test]
    fn a_trap_holds_every_call_from_its_point_on() {
        let calls = "ay az ax bx ay";
        assert_eq!(held(Moment::Before, None, true, calls), "ax ay");
        assert_eq!(held(Moment::After, None, true, calls), "ay");
        assert_eq!(held(Moment::After, None, false, calls), "bx ay");
        assert_eq!(held(Moment::Within, None, false, calls), "ay");
        assert_eq!(held(Moment::After, Some("y"), true, calls), "az ax ay");
    }
}
