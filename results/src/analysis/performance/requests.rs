//! The requests of a load, with its period and its faults.
//!
//! Only requests sent in the main phase count. A batch or transaction is one request, of its first operation's kind, and is
//! served if any item is. An operation that takes several API calls, such as a paginated read, is also one. Bursts aimed at
//! a returning node, and what a surge adds, count only towards throughput. Injected duplicates, expiries, the nodes' readers
//! and requests stopped by a cost cap do not count.
//!
//! A fault's window begins at its planned start. A history without its run directory has no such windows. With `--rate`, a
//! latency includes up to 2 ms of timer resolution. Percentiles are by nearest rank.

use std::ops::Range;
use std::sync::Arc;

use growler_plan::{FaultEntry, Plan};

use crate::analysis::availability::{disturbances, overlaps};
use crate::files::phase_kind::PhaseKind;
use crate::files::recording::clients_of;
use crate::files::test_file::{Pacing, Recovery, TestFile, Timings};
use crate::history::long::Operations;
use crate::history::requests::Requests;
pub(super) use crate::history::requests::{Origin, Request};

/// The cap on requests that were due but never sent, as a multiple of those sent. Counting more would only cost time, because the
/// median already falls among the unsent ones.
const UNSENT_PER_SENT: u64 = 4;

/// The requests of a run, with the periods of its main phase and its faults.
pub(super) struct Load<'a> {
    pub(super) sent: Arc<Requests>,
    /// A transformation that is applied to each request, to compute what the figures might have been on an idle machine.
    pub(super) adjust: Option<&'a dyn Fn(Request) -> Request>,
    /// The main phase.
    pub(super) period: Range<u64>,
    /// The fault windows with their recoveries, disjoint and in order.
    pub(super) fault_windows: Vec<(u64, u64)>,
    /// The periods in which checkpoints paused the load.
    pub(super) pauses: &'a [[u64; 2]],
    pub(super) recoveries: &'a [Recovery],
    pub(super) pacing: Option<&'a Pacing>,
    pub(super) open_loop: bool,
}

impl<'a> Load<'a> {
    pub(super) fn of(
        operations: Operations<'_>,
        test: Option<&'a TestFile>,
        plan: Option<&Plan>,
    ) -> Option<Self> {
        let sent = match operations {
            Operations::Short(operations) => Arc::new(Requests::of(operations, clients_of(test))),
            Operations::Long(history) => Arc::clone(&history.requests),
        };
        let period = match test {
            Some(test) => PhaseKind::Main.find(&test.timings).map(|p| p.start_ns..p.end_ns)?,
            None => sent.span()?,
        };
        if period.is_empty() {
            return None;
        }
        let windows =
            |test: &TestFile| disturbances(plan.unwrap_or(&Plan::default()), &test.timings, period.end);
        Some(Self {
            adjust: None,
            fault_windows: test.map(windows).unwrap_or_default(),
            pauses: test.map_or(&[], |test| &test.timings.pauses),
            recoveries: test.map_or(&[], |test| &test.timings.recoveries),
            pacing: test.and_then(|test| test.pacing.as_ref()),
            open_loop: sent.open_loop,
            period,
            sent,
        })
    }

    /// The requests that were sent, followed by synthetic ones for those that were due but still unsent when the load ended. The
    /// field `adjust` transforms each, if it is set.
    pub(super) fn requests(&self) -> impl Iterator<Item = Request> {
        self.sent
            .iter()
            .chain(self.backlog())
            .map(|request| self.adjust.map_or(request, |adjust| adjust(request)))
    }

    /// Whether a request was queued or in flight during a fault window.
    pub(super) fn overlaps_fault(&self, request: &Request) -> bool {
        overlaps(&self.fault_windows, request.due_ns, request.end_ns)
    }

    /// The windows of the faults and their recoveries, without the faults that `is_left_out` selects.
    pub(super) fn disturbances_except(
        &self,
        plan: &Plan,
        is_left_out: impl Fn(&FaultEntry) -> bool,
    ) -> Vec<(u64, u64)> {
        let faults: Vec<_> = plan.faults.iter().filter(|fault| !is_left_out(fault)).cloned().collect();
        let recovery = |fault: &FaultEntry| {
            let (start, _) = fault.window(self.period.end)?;
            self.recoveries.iter().find(|recovery| recovery.healed_ns >= start).cloned()
        };
        let timings =
            Timings { recoveries: faults.iter().filter_map(recovery).collect(), ..Timings::default() };
        disturbances(&Plan { faults, ..Plan::default() }, &timings, self.period.end)
    }

    /// Synthesizes the requests that were due but still unsent when the load ended, up to `UNSENT_PER_SENT` for each one sent.
    /// Without them, a system that hangs until the end would show only one slow request per client. Their due times are evenly
    /// spaced, and their kinds are copied from an even sample of the sent requests.
    fn backlog(&self) -> impl Iterator<Item = Request> {
        let sent = self.sent.count() as u64;
        let count = self.pacing.map_or(0, |pacing| pacing.backlog.min(sent * UNSENT_PER_SENT));
        let end_ns = self.period.end;
        let from_ns = end_ns.saturating_sub(self.pacing.map_or(0, |pacing| pacing.backlog_age_ns));
        let part =
            move |whole: u64, nth: u64| (u128::from(whole) * u128::from(nth) / u128::from(count)) as u64;
        let mut models = self.sent.iter().zip(0..).peekable();
        (0..count).map_while(move |nth| {
            while models.next_if(|&(_, number)| number < part(sent, nth)).is_some() {}
            let due_ns = from_ns + part(end_ns - from_ns, nth);
            Some(Request {
                due_ns,
                sent_ns: due_ns.max(self.period.start),
                end_ns,
                is_served: false,
                is_throttled: false,
                is_indeterminate: false,
                is_noisy: false,
                origin: Origin::Backlog,
                ..models.peek()?.0
            })
        })
    }
}
