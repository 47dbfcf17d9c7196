//! From a history's operations to the requests that figures count.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use growler_checker::history::{Event, Number, Operation};
use growler_checker::internal::ErrorClass;
use serde_json::Value;

use crate::analysis::availability::{disturbances, is_available, overlaps};
use crate::files::phase_kind::PhaseKind;
use crate::files::test_file::{Neighbours, Pacing, Recovery, TestFile, Timings};
use crate::plan::{FaultEntry, PlanFile};

/// The errors of operations that no client sent and waited for.
const NO_REQUEST: [&str; 3] = ["unsent", "cap-reached", "duplicate-delivery"];

/// The most backlog arrivals that are counted per request sent. More would cost memory, and the median is already among
/// them.
const UNSENT_PER_SENT: u64 = 4;

/// One request, or an arrival that never became one. Times are ns since the run began.
#[derive(Debug, Clone, Copy)]
pub(super) struct Request {
    /// Its index in [`Load::kinds`].
    pub(super) kind: usize,
    /// When it should have been sent.
    pub(super) due_ns: u64,
    /// When it was sent; for an unsent one, when it was due.
    pub(super) sent_ns: u64,
    /// When it ended; for one that never did, when the load ended.
    pub(super) end_ns: u64,
    pub(super) is_served: bool,
    pub(super) is_throttled: bool,
    /// Whether it went to the noisy table of `noisy-neighbour`.
    pub(super) is_noisy: bool,
    pub(super) origin: Origin,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// One of the `--concurrency` clients sent it.
    Client,
    /// It was part of a burst, a surge or the noise, so its latency and outcome say nothing about ordinary clients.
    Extra,
    /// It was still waiting for a free client when the load ended.
    Backlog,
}

#[derive(Debug)]
pub(super) struct Load<'a> {
    pub(super) kinds: Vec<&'a str>,
    pub(super) requests: Vec<Request>,
    /// The main phase.
    pub(super) period: Range<u64>,
    /// Disjoint and in order.
    pub(super) fault_windows: Vec<(u64, u64)>,
    pub(super) recoveries: &'a [Recovery],
    pub(super) pacing: Option<&'a Pacing>,
    pub(super) open_loop: bool,
}

impl<'a> Load<'a> {
    pub(super) fn of(
        operations: &[Operation<'a>],
        test: Option<&'a TestFile>,
        plan: Option<&PlanFile>,
    ) -> Option<Self> {
        let period = match test {
            Some(test) => PhaseKind::Main.find(&test.timings).map(|p| p.start_ns..p.end_ns)?,
            None => span(operations)?,
        };
        if period.is_empty() {
            return None;
        }
        let windows =
            |test: &TestFile| disturbances(plan.unwrap_or(&PlanFile::default()), &test.timings, period.end);
        let mut load = Self {
            kinds: Vec::new(),
            requests: Vec::with_capacity(operations.len()),
            fault_windows: test.map(windows).unwrap_or_default(),
            recoveries: test.map_or(&[], |test| &test.timings.recoveries),
            pacing: test.and_then(|test| test.pacing.as_ref()),
            open_loop: operations.iter().any(|op| op.invocation.intended.is_some()),
            period,
        };
        load.add_sent(
            operations,
            test.and_then(|test| test.options.get("concurrency")).and_then(Value::as_u64),
            test.and_then(|test| test.neighbours.as_ref()),
        );
        load.add_backlog();
        Some(load)
    }

    /// Whether a request was queued or in flight during a fault window.
    pub(super) fn overlaps_fault(&self, request: &Request) -> bool {
        overlaps(&self.fault_windows, request.due_ns, request.end_ns)
    }

    /// The fault windows without some of the faults and their recoveries.
    pub(super) fn disturbances_except(
        &self,
        plan: &PlanFile,
        is_left_out: impl Fn(&FaultEntry) -> bool,
    ) -> Vec<(u64, u64)> {
        let faults: Vec<_> = plan.faults.iter().filter(|fault| !is_left_out(fault)).cloned().collect();
        let recovery = |fault: &FaultEntry| {
            let (start, _) = fault.window(self.period.end)?;
            self.recoveries.iter().find(|recovery| recovery.healed_ns >= start).cloned()
        };
        let timings =
            Timings { recoveries: faults.iter().filter_map(recovery).collect(), ..Timings::default() };
        disturbances(&PlanFile { faults, ..PlanFile::default() }, &timings, self.period.end)
    }

    /// A client has one request open at a time, so the operations that it invokes before the first completes are the other
    /// items of a batch or transaction. The request has the first one's kind and times, and is served if any item is.
    fn add_sent(
        &mut self,
        operations: &[Operation<'a>],
        concurrency: Option<u64>,
        neighbours: Option<&Neighbours>,
    ) {
        let mut kinds: BTreeMap<&str, usize> = BTreeMap::new();
        // By client: the position of its last request's completion, and that request's index.
        let mut last: HashMap<u64, (usize, usize)> = HashMap::new();
        let session_step = self.pacing.and_then(|pacing| pacing.session_step).unwrap_or(0);
        let first_reader = self.pacing.and_then(|pacing| pacing.first_reader);
        for op in operations.iter().filter(|op| is_request(op)) {
            let in_first_session = |client: u64| client.checked_rem(session_step).unwrap_or(client);
            let client = op.invocation.client.map(Number::get).map(in_first_session);
            if client.zip(first_reader).is_some_and(|(client, first)| client >= first) {
                continue;
            }
            let open = client.and_then(|client| last.get(&client)).filter(|(ret, _)| op.call < *ret);
            if let Some(&(_, place)) = open {
                self.requests[place].is_served |= is_available(op);
                continue;
            }
            last.extend(client.zip(op.ret).map(|(client, ret)| (client, (ret, self.requests.len()))));
            let kind = *kinds.entry(op.f()).or_insert_with(|| {
                self.kinds.push(op.f());
                self.kinds.len() - 1
            });
            // Extra clients are numbered after the workers.
            let is_extra = client.zip(concurrency).is_some_and(|(client, workers)| client >= workers);
            let sent_ns = op.start_ns();
            self.requests.push(Request {
                kind,
                due_ns: op.invocation.intended.map_or(sent_ns, Number::get).min(sent_ns),
                sent_ns,
                end_ns: op.end_ns().unwrap_or(self.period.end.max(sent_ns)),
                is_served: is_available(op),
                is_throttled: is_throttled(op),
                is_noisy: neighbours.is_some_and(|neighbours| neighbours.is_noisy(op)),
                origin: if is_extra { Origin::Extra } else { Origin::Client },
            });
        }
    }

    /// Adds the unsent arrivals. Otherwise a system that hangs until the end would show only one slow request per client.
    /// They get evenly spaced due times, and the kinds of evenly spaced requests that were sent.
    fn add_backlog(&mut self) {
        let Some(pacing) = self.pacing else { return };
        let sent = self.requests.len() as u64;
        let count = pacing.backlog.min(sent * UNSENT_PER_SENT);
        let end_ns = self.period.end;
        let from_ns = end_ns.saturating_sub(pacing.backlog_age_ns);
        let part = |whole: u64, nth: u64| (u128::from(whole) * u128::from(nth) / u128::from(count)) as u64;
        for nth in 0..count {
            let due_ns = from_ns + part(end_ns - from_ns, nth);
            self.requests.push(Request {
                kind: self.requests[part(sent, nth) as usize].kind,
                due_ns,
                sent_ns: due_ns.max(self.period.start),
                end_ns,
                is_served: false,
                is_throttled: false,
                is_noisy: false,
                origin: Origin::Backlog,
            });
        }
    }
}

/// Whether it was rejected for lack of capacity, also as the reason of a cancelled transaction.
pub(super) fn is_throttled(op: &Operation<'_>) -> bool {
    let is_throttling = |word: &Value| word.as_str().map(ErrorClass::of) == Some(ErrorClass::Throttled);
    op.error().is_some_and(|error| {
        error.as_array().map_or(is_throttling(error), |words| words.iter().any(is_throttling))
    })
}

pub(super) fn is_request(op: &Operation<'_>) -> bool {
    let error = op.completion.and_then(Event::error_name);
    op.via() != Some("expiry") && error.is_none_or(|error| !NO_REQUEST.contains(&error))
}

/// From the first invocation to just after the last event, unless no operation took any time.
fn span(operations: &[Operation<'_>]) -> Option<Range<u64>> {
    let has_times = operations.iter().any(|op| op.end_ns().is_some_and(|end| end > op.start_ns()));
    let start = operations.iter().map(Operation::start_ns).min()?;
    let end = operations.iter().map(|op| op.end_ns().unwrap_or(op.start_ns())).max()?;
    has_times.then_some(start..end.saturating_add(1))
}
