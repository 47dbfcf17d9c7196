//! Detects outages during a watch, and reports them and the watch's other events as they happen. Each endpoint is
//! tracked separately, and so are its reads and its writes.
//!
//! A *window* is one of the consecutive runs of a *watch* (`growler watch`). An *outage* is a period in which all or most
//! requests fail for at least `--outage-after`. A *probe* is an extra request that tests one endpoint.
//!
//! An outage is attributed to one endpoint while another is known to serve the same kind of request. Otherwise it is
//! attributed to the whole system, so that one cause is reported once.

mod record;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use growler_checker::history::{EventType, Key};
use growler_clock::Moment;
use growler_results::files::test_file::Outage as RecordedOutage;
use parking_lot::Mutex;
use tokio::sync::watch;

use self::record::Record;
use super::recording::marks::Mark;
use crate::clock::{RunClock, nanoseconds};

/// The load avoids an endpoint that has failed for this long, even if `--outage-after` is longer.
const AVOID_AFTER: Duration = Duration::from_secs(3);

/// An error, and what it means if its name would mislead: a server that reports a missing table is not down.
fn explained(error: &str) -> String {
    if error.contains("ResourceNotFoundException") {
        format!("the server responds, but growler's table is gone, so data may be lost ({error})")
    } else {
        error.to_owned()
    }
}

/// A kind of request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Access {
    Read,
    Write,
}

impl Access {
    pub(crate) const ALL: [Self; 2] = [Self::Read, Self::Write];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
        }
    }
}

/// What an outage affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope {
    System,
    /// The endpoint with this index, while others serve.
    Endpoint(usize),
}

#[derive(Debug, Clone)]
pub(crate) struct Outage {
    pub(crate) scope: Scope,
    /// The URL, unless several endpoints are affected.
    pub(crate) endpoint: Option<String>,
    /// True if no request of the affected kind succeeds, and false if only most of them fail.
    pub(crate) is_total: bool,
    pub(crate) began: Moment,
    /// The text of its alert: what had been failing, and for how long, when the outage was detected.
    pub(crate) explanation: String,
    /// Like `explanation`, without the duration.
    pub(crate) symptom: String,
}

impl Outage {
    /// The outage's entry in a window's `test.json`. `until` is its end if `is_over`, and otherwise the end of the window.
    fn record(&self, clock: RunClock, until: Moment, is_over: bool) -> RecordedOutage {
        let length = until.since(self.began);
        let (seconds, so_far) = (length.as_secs_f64(), if is_over { "" } else { " so far" });
        let mut recorded = RecordedOutage::default();
        (recorded.start_ns, recorded.end_ns) = (clock.ns_of(self.began), clock.ns_of(until));
        (recorded.length_ns, recorded.is_over) = (nanoseconds(length), is_over);
        let earlier = match Some(clock.zero().since(self.began)).filter(|time| !time.is_zero()) {
            Some(time) => format!(", which began {:.1} s before this window", time.as_secs_f64()),
            None => String::new(),
        };
        recorded.explanation =
            format!("outage of {seconds:.1} s{so_far}{earlier}: at first {}", self.symptom);
        recorded
    }
}

/// Receives a watch's events. No method may block.
pub(crate) trait Listener: Send + Sync {
    fn window_begins(&self, number: u64, folder: &std::path::Path);
    fn completed(&self, function: &str, outcome: EventType, latency: Duration);
    /// Reports a violation that was found during a window's load, and that no later event can explain. `kind` is the
    /// anomaly's name.
    fn violation(&self, kind: &str, key: Option<&Key>);
    fn marked(&self, mark: &Mark);
    /// Reports a request or a probe that was served now, or that was sent at `at` and has failed.
    fn requested(&self, at: Moment, is_served: bool);
    fn outage_begins(&self, outage: &Outage);
    /// Reports the end of an outage. `is_narrowed` means that an outage of the whole system continues as outages of single
    /// endpoints.
    fn outage_ends(&self, outage: &Outage, is_narrowed: bool);
    /// Reports that an endpoint has started (`serves` is true) or stopped serving this kind of request.
    fn serves(&self, endpoint: &str, access: Access, serves: bool);
}

/// The health of each endpoint, across windows. Node indexes wrap around, so that all nodes can map to one shared endpoint.
pub(crate) struct Health {
    pub(crate) listener: Arc<dyn Listener>,
    urls: Vec<String>,
    outage_after: Duration,
    /// Whether the load may avoid failing endpoints. False for nodes that growler runs, whose failure to respond is a finding.
    may_avoid: bool,
    state: Mutex<State>,
    avoided: watch::Sender<Vec<usize>>,
}

#[derive(Default)]
struct State {
    /// By endpoint and [`Access`].
    records: Vec<[Record; 2]>,
    outages: BTreeMap<Scope, Outage>,
    /// The outages that have ended since the last window did, with their end times.
    ended: Vec<(Outage, Moment)>,
    expects_failures: bool,
}

impl State {
    fn others(&self, node: usize, access: Access) -> impl Iterator<Item = &Record> {
        let others = self.records.iter().enumerate().filter(move |(other, _)| *other != node);
        others.map(move |(_, records)| &records[access as usize])
    }
}

impl Health {
    pub(crate) fn new(
        listener: Arc<dyn Listener>,
        urls: Vec<String>,
        outage_after: Duration,
        may_avoid: bool,
    ) -> Self {
        let state = State { records: vec![Default::default(); urls.len()], ..State::default() };
        let avoided = watch::Sender::new(Vec::new());
        Self { listener, urls, outage_after, may_avoid, state: Mutex::new(state), avoided }
    }

    pub(crate) fn endpoints(&self) -> usize {
        self.urls.len()
    }

    pub(crate) fn served(&self, node: usize, access: Access) {
        self.listener.requested(Moment::now(), true);
        self.served_at(Moment::now(), node % self.urls.len(), access);
    }

    /// Records the failure of a request that was sent at `sent`. That may make the load avoid the endpoint, and begin an outage.
    /// While faults are injected, it is ignored unless the endpoint was already failing persistently.
    pub(crate) fn failed(&self, node: usize, access: Access, sent: Moment, error: &str) {
        self.listener.requested(sent, false);
        self.failed_at(Moment::now(), node % self.urls.len(), access, sent, error);
    }

    /// Counts one failure, so that probes of this kind of request start at this endpoint. Does nothing if failures are
    /// already counted there, or are expected.
    pub(crate) fn doubt(&self, node: usize, access: Access, sent: Moment) {
        let mut state = self.state.lock();
        let is_excused = state.expects_failures;
        let record = &mut state.records[node % self.urls.len()][access as usize];
        if !is_excused && !record.is_troubled() {
            record.fail(sent);
        }
    }

    fn served_at(&self, now: Moment, node: usize, access: Access) {
        let mut state = self.state.lock();
        let record = &mut state.records[node][access as usize];
        let (is_first, was_unfit, scope) = (record.served.is_none(), record.is_unfit, record.outage);
        record.succeed(now);
        if record.outage.is_none() && (is_first || scope.is_some()) {
            self.listener.serves(&self.urls[node], access, true);
        }
        if was_unfit && !record.is_unfit {
            self.steer(&state);
            scope.into_iter().for_each(|scope| self.leave(&mut state, now, scope, false));
        }
    }

    fn failed_at(&self, now: Moment, node: usize, access: Access, sent: Moment, error: &str) {
        let mut state = self.state.lock();
        let is_excused = state.expects_failures;
        let record = &mut state.records[node][access as usize];
        if is_excused && !record.is_unfit {
            return;
        }
        record.fail(sent);
        // Steer the load away from an endpoint that keeps failing.
        if !record.is_unfit && record.has_failed_for(now, self.outage_after.min(AVOID_AFTER)) {
            record.is_unfit = true;
            self.steer(&state);
        }
        // Then begin an outage, or move these requests from the system's outage to one of their endpoint.
        let record = state.records[node][access as usize];
        let Some(scope) = self.new_scope(&state, now, node, access) else { return };
        state.records[node][access as usize].outage = Some(scope);
        if !state.outages.contains_key(&scope) {
            let outage = self.describe(&state, now, (node, access), scope, error);
            self.listener.outage_begins(&outage);
            state.outages.insert(scope, outage);
        }
        match record.outage {
            None => self.listener.serves(&self.urls[node], access, false),
            Some(before) => self.leave(&mut state, now, before, true),
        }
    }

    /// The scope of the outage that this endpoint's `access` requests now belong to. `None` if it is unchanged.
    fn new_scope(&self, state: &State, now: Moment, node: usize, access: Access) -> Option<Scope> {
        let record = &state.records[node][access as usize];
        let mut others = state.others(node, access);
        match record.outage {
            None if record.has_failed_for(now, self.outage_after) => {
                let began = record.troubled_since?;
                let is_alone = others.any(|other| other.is_healthy() && other.served > Some(began));
                Some(if is_alone { Scope::Endpoint(node) } else { Scope::System })
            }
            // Narrow the outage once another endpoint has recovered. Otherwise that one's next failure would not be reported.
            Some(Scope::System) if record.is_silent_for(now, self.outage_after) => {
                let wait = self.outage_after.max(AVOID_AFTER);
                others.any(|other| other.is_healthy_for(wait)).then_some(Scope::Endpoint(node))
            }
            _ => None,
        }
    }

    fn describe(
        &self,
        state: &State,
        now: Moment,
        (node, access): (usize, Access),
        scope: Scope,
        error: &str,
    ) -> Outage {
        let (records, url) = (&state.records[node], &self.urls[node]);
        let record = &records[access as usize];
        // If most requests fail everywhere, all at one endpoint may fail by chance. That is not a total outage.
        let serves = |other: &Record| other.served.is_some_and(|at| now.since(at) < self.outage_after / 2);
        let is_total = record.is_silent_for(now, self.outage_after)
            && (scope != Scope::System || !state.others(node, access).any(serves));
        let began = if is_total { record.silent_since } else { record.troubled_since }.unwrap_or(now);
        let has_both =
            records.iter().all(|one| one.is_troubled() && (!is_total || one.served <= Some(began)));
        let what = if has_both { "request" } else { access.name() };
        let what = if is_total { format!("no {what} succeeded") } else { format!("most {what}s failed") };
        let is_one = scope != Scope::System || self.urls.len() == 1;
        let rest = if is_one { "" } else { ", and no other endpoint is known to be healthy" };
        let (seconds, error) = (now.since(began).as_secs_f64(), explained(error));
        let explanation = format!("outage: {what} for {seconds:.1} s at {url}{rest}: {error}");
        let symptom = format!("{what} at {url}{rest}: {error}");
        Outage { scope, endpoint: is_one.then(|| url.clone()), is_total, began, explanation, symptom }
    }

    /// Ends and reports the outage of `scope` if no endpoint's reads or writes belong to it any more. `is_narrowed` means that
    /// it continues as outages of single endpoints.
    fn leave(&self, state: &mut State, now: Moment, scope: Scope, is_narrowed: bool) {
        if state.records.iter().flatten().all(|record| record.outage != Some(scope))
            && let Some(outage) = state.outages.remove(&scope)
        {
            self.listener.outage_ends(&outage, is_narrowed);
            state.ended.push((outage, now));
        }
    }

    fn steer(&self, state: &State) {
        let is_unfit = |node: &usize| state.records[*node].iter().any(|record| record.is_unfit);
        let mut unfit: Vec<_> = (0..self.urls.len()).filter(is_unfit).collect();
        if !self.may_avoid || unfit.len() == self.urls.len() {
            unfit.clear();
        }
        self.avoided.send_if_modified(|avoided| std::mem::replace(avoided, unfit) != *avoided);
    }

    /// The indexes of the endpoints that keep failing while others do not. Only probes go to them. Always empty unless
    /// `may_avoid` is set.
    pub(crate) fn avoided(&self) -> Vec<usize> {
        self.avoided.borrow().clone()
    }

    pub(crate) fn follow_avoided(&self) -> watch::Receiver<Vec<usize>> {
        self.avoided.subscribe()
    }

    /// Sets whether faults are being injected. If so, failures begin no outage, and the recovery probes decide instead.
    pub(crate) fn expect_failures(&self, expects: bool) {
        self.state.lock().expects_failures = expects;
    }

    /// Whether to probe this kind of request at this endpoint: to see if it has recovered from its own failures, or if
    /// it is affected by failures elsewhere.
    pub(crate) fn needs_probe(&self, node: usize, access: Access) -> bool {
        let state = self.state.lock();
        let record = &state.records[node][access as usize];
        if state.expects_failures || record.is_troubled() {
            return record.is_unfit || !state.expects_failures;
        }
        let mut suspects = state.records.iter().flatten().filter(|other| other.is_suspect());
        suspects.any(|suspect| !record.is_healthy() || record.served <= suspect.troubled_since)
    }

    /// Whether recent failures of this kind of request at this endpoint outnumber the successes.
    pub(crate) fn is_troubled(&self, node: usize, access: Access) -> bool {
        self.state.lock().records[node % self.urls.len()][access as usize].is_troubled()
    }

    /// Whether the last few reads have all failed, at every endpoint that the load does not avoid.
    pub(crate) fn are_reads_silent(&self) -> bool {
        let (avoided, state, now) = (self.avoided(), self.state.lock(), Moment::now());
        let mut used = state.records.iter().enumerate().filter(|(node, _)| !avoided.contains(node));
        used.all(|(_, records)| records[Access::Read as usize].is_silent_for(now, Duration::ZERO))
    }

    /// Whether this kind of request at this endpoint is part of a reported outage.
    pub(crate) fn is_down(&self, node: usize, access: Access) -> bool {
        self.state.lock().records[node % self.urls.len()][access as usize].outage.is_some()
    }

    /// Whether some endpoint has served nothing for this long.
    pub(crate) fn has_idle_endpoint(&self, time: Duration) -> bool {
        let is_idle = |record: &Record| record.served.is_none_or(|at| at.elapsed() >= time);
        self.state.lock().records.iter().any(|records| records.iter().all(is_idle))
    }

    /// Whether some endpoint has more than a stray failure, but has not yet failed long enough to be avoided or in an outage.
    pub(crate) fn is_undecided(&self) -> bool {
        self.state.lock().records.iter().flatten().any(|record| record.is_suspect() && !record.is_unfit)
    }

    /// Whether writes keep failing at some endpoint that the load does not avoid.
    pub(crate) fn are_writes_failing(&self) -> bool {
        let (avoided, state) = (self.avoided(), self.state.lock());
        let mut used = state.records.iter().enumerate().filter(|(node, _)| !avoided.contains(node));
        used.any(|(_, records)| records[Access::Write as usize].is_failing())
    }

    /// Ends a window, and returns its outages. One that continues counts in the next window too.
    pub(crate) fn end_window(&self, clock: RunClock, now: Moment) -> Vec<RecordedOutage> {
        let mut state = self.state.lock();
        let ended = std::mem::take(&mut state.ended);
        let ended = ended.iter().map(|(outage, end)| outage.record(clock, *end, true));
        ended.chain(state.outages.values().map(|outage| outage.record(clock, now, false))).collect()
    }
}
