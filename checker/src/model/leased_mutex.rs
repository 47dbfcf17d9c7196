//! The model `leased-mutex`: a lock that frees itself when its holder's lease expires.
//!
//! | call | argument | result |
//! |---|---|---|
//! | `acquire` | `{"lease_ms": n}` | an integer fencing token, a string that only names the holder, or null |
//! | `release` | the token, or null | ignored |
//!
//! A *grant* is an acknowledged `acquire`, and its *hold* is the time for which it has the lock. The server grants the
//! lock at an unknown moment of the `acquire`, and may keep it for longer than the lease. So a hold has begun by its
//! acknowledgement, and cannot end until its release is invoked or the lease, counted from the invocation of the
//! `acquire`, expires. Between the acknowledgement and that earliest end, its holder is *certain*. A grant comes before
//! another if it was acknowledged before the other's hold could end. Two rules follow:
//!
//! - No two grants come before each other.
//! - No token is granted twice, and a later grant has a greater one.
//!
//! A release may take effect until it completes, and an indeterminate one at any later time. So a release may also end
//! later holds that it matches. That happens if a client has no token, or has the same name each time.
//!
//! A clock fault can end any lease while it is active. A rejected or indeterminate `acquire` proves nothing.
//! The check takes O(n log n).
//!
//! If the history does not say when the injection of a clock fault began, the fault counts from 5 s before its event. In
//! a history without times, only tokens are checked.
//!
//! Here and in `mutex`, tokens are compared if they are integers of up to 64 bits. Any other number prevents a pass. A
//! string, even of digits, only names the holder, and a note counts such grants. EDN's big integers are read as such
//! strings.
//!
//! A *position* is the index of an event in the history.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde_json::Value;

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, Shape, Staleness, one,
};
use super::fencing_token::{Fenced, token};
use crate::anomaly::STALE_FENCING_TOKEN;
use crate::anomaly::dynamodb::LOCK_HELD_TWICE;
use crate::collections::index_sort::IndexSort;
use crate::convergence::faults::{Fault, faults};
use crate::finding::Finding;
use crate::finding::facts::grant::GrantFacts;
use crate::history::payload::lease_ms;
use crate::history::{Event, History, Operation, Outcome, Process, by_key};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report, Usage};

const LEASE: Shape = Shape {
    expected: "{\"lease_ms\": n} with a positive integer",
    fits: |_, value| lease_ms(value).is_some(),
};
const TOKEN: Shape = Shape {
    expected: "an integer fencing token, a string, or null",
    fits: |_, value| value.is_null() || value.is_string() || value.is_number(),
};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "leased-mutex",
    kind: ModelKind::Objects,
    about: "a lock with a lease: `acquire` {lease_ms} returns a fencing token or null, `release` token",
    functions: &[
        Function { name: "acquire", access: Access::Conditional, argument: LEASE, result: TOKEN },
        Function { name: "release", access: Access::Conditional, argument: TOKEN, result: ANY },
    ],
    // It has the functions of `mutex`. The argument of `acquire` tells them apart.
    is_inferred: |_| false,
    initial: Initial::Unsupported,
    validate: |_| Ok(()),
    promises: &["linearizable"],
    default_promise: "linearizable",
    checks: |_| one(Fenced(Leases)),
    replicated: None,
    provenance: None,
    staleness: Staleness::Undefined("a lock has no reads"),
    final_state: FinalState::MarkedRequests,
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: "clients that compete for a lock",
};

/// The check `leases`: no lock has two certain holders at once, and each lock's fencing tokens grow.
struct Leases;

impl Check for Leases {
    fn name(&self) -> &'static str {
        "leases"
    }

    fn check(&self, history: &History<'_>, _: &Budget, _: &Interim<'_>) -> Report {
        let mut findings = Findings::new();
        let clock = Clock::new(history.events());
        let mut coverage = Coverage::default();
        for operations in by_key(history.operations()).values() {
            let grants = grants(operations, &clock);
            check_holders(&grants, &mut findings);
            check_tokens(&grants, &mut findings);
            coverage.add(operations, &grants);
        }
        coverage.report(&clock, findings)
    }
}

/// Counts of the grants that the two rules could be applied to, and of those that they could not. They become the report's
/// stats and notes.
#[derive(Default)]
struct Coverage {
    usage: Usage,
    certain_holders: usize,
    tokens: usize,
    /// Grants with neither a fencing token nor a name.
    anonymous: u64,
    after_open_release: usize,
    under_clock_fault: usize,
    /// Whether some lock had two certain holders or two tokens, without which no rule can be violated.
    can_fail: bool,
}

impl Coverage {
    /// Adds the counts for one lock's operations and grants.
    fn add(&mut self, operations: &[Operation<'_>], grants: &[Grant<'_, '_>]) {
        let holders = grants.iter().filter(|grant| grant.acknowledged < grant.earliest_end).count();
        let tokens = grants.iter().filter(|grant| grant.token.is_some()).count();
        self.can_fail |= holders > 1 || tokens > 1;
        self.certain_holders += holders;
        self.tokens += tokens;

        self.anonymous +=
            grants.iter().filter(|grant| grant.acquire.result().is_none_or(Value::is_null)).count() as u64;
        self.after_open_release += grants.iter().filter(|grant| grant.follows_open_release).count();
        self.under_clock_fault += grants.iter().filter(|grant| grant.is_cut_by_clock_fault).count();
        self.usage.examined += grants.len() as u64;
        self.usage.context += operations.iter().filter(|op| op.f() == "release").count() as u64;
    }

    fn report(self, clock: &Clock, mut findings: Findings) -> Report {
        let untimed = if clock.has_times() {
            (self.under_clock_fault > 0)
                .then(|| format!("a clock fault may have shortened {} of the leases", self.under_clock_fault))
        } else {
            Some("the history has no times".to_owned())
        };
        if let Some(why) = &untimed {
            findings.blind_spot(&format!(
                "{why}; there, only fencing tokens are checked, and not who holds a lock"
            ));
        }
        if self.anonymous > 0 && self.anonymous == self.usage.examined {
            findings.blind_spot("no grant has a fencing token, so grants are not checked for order");
        }
        if self.after_open_release > 0 && clock.has_times() {
            findings.blind_spot(&format!(
                "an earlier release that was indeterminate or still open may have ended {} holds at once; a \
                 new token for each grant rules that out",
                self.after_open_release
            ));
        }
        findings.stat("certain_holders", self.certain_holders);
        findings.stat("tokens", self.tokens);

        let unchecked = (!self.can_fail && findings.count() == 0).then(|| match untimed {
            None => "no lock had two certain holders or two fencing tokens".to_owned(),
            Some(why) => format!("{why}, and no lock had two fencing tokens"),
        });
        Report { usage: Some(self.usage), unchecked, ..findings.report() }
    }
}

/// The times and clock faults of a history, from which the earliest expiry of a lease is computed.
struct Clock {
    /// The time at each position of the history, which never decreases.
    times: Vec<u64>,
    /// The positions at which the servers' clocks may be wrong, as disjoint periods in order.
    skewed: Vec<RangeInclusive<usize>>,
}

impl Clock {
    fn new(events: &[Event]) -> Self {
        let mut times = Vec::with_capacity(events.len());
        let mut now = 0;
        for event in events {
            if event.process != Process::Nemesis {
                now = event.time.max(now);
            }
            times.push(now);
        }

        let mut skewed: Vec<RangeInclusive<usize>> = Vec::new();
        for fault in faults(events).into_iter().filter(Fault::moves_clocks) {
            let recorded_ns = events[fault.begun].time.max(times[fault.begun]);
            let mut start = times[..fault.begun]
                .partition_point(|time| time.saturating_add(fault.lead_ns) <= recorded_ns);
            let mut end = fault.healed.unwrap_or(usize::MAX);
            while let Some(overlapping) = skewed.pop_if(|last| *last.end() >= start) {
                start = start.min(*overlapping.start());
                end = end.max(*overlapping.end());
            }
            skewed.push(start..=end);
        }
        Self { times, skewed }
    }

    fn has_times(&self) -> bool {
        self.times.last().is_some_and(|&time| time > 0)
    }

    /// The first position at which a lease of `lease_ms`, counted from the invocation of `acquire`, may have expired if all
    /// clocks are right. It is past the last event if the lease outlasts the history, and the invocation itself if the history
    /// has no times.
    fn expiry(&self, acquire: &Operation<'_>, lease_ms: u64) -> usize {
        if !self.has_times() {
            return acquire.call;
        }
        let deadline = acquire.start_ns().saturating_add(lease_ms.saturating_mul(1_000_000));
        self.times.partition_point(|&time| time < deadline)
    }

    /// The first position, from this one on, at which a clock fault may be active. `usize::MAX` if there is none.
    fn next_skew(&self, position: usize) -> usize {
        let next = self.skewed.partition_point(|period| *period.end() < position);
        self.skewed.get(next).map_or(usize::MAX, |period| position.max(*period.start()))
    }
}

/// An acknowledged `acquire`.
struct Grant<'a, 'h> {
    acquire: &'a Operation<'h>,
    token: Option<i128>,
    lease_ms: u64,
    /// The position of the acknowledgement.
    acknowledged: usize,
    /// The first position at which the hold may be over. It precedes the acknowledgement if that was slow.
    earliest_end: usize,
    is_cut_by_clock_fault: bool,
    /// The `index` of the first release that may end it.
    release: Option<u64>,
    /// Whether that release was invoked before the acquire, and may still have taken effect after it.
    follows_open_release: bool,
}

/// An entry in a list of the releases that match the same holds, in order of invocation.
struct Release {
    call: usize,
    index: u64,
    /// The last position at which this release, or an earlier one in its list, can take effect. It never decreases
    /// along the list, which allows a binary search.
    until: usize,
}

/// The holds that a release may end.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Released<'h> {
    /// Those with this fencing token.
    Token(i128),
    /// Those with this string for a token.
    Named(&'h str),
    /// Those of this client that have no token.
    Anonymous(Option<u64>),
    /// All of this client's.
    All(Option<u64>),
}

impl<'h> Released<'h> {
    fn by_token(value: &'h Value) -> Option<Self> {
        token(value).map(Self::Token).or(value.as_str().map(Self::Named))
    }
}

/// The releases of one lock, by the holds that they may end.
type Releases<'h> = BTreeMap<Released<'h>, Vec<Release>>;

fn releases<'h>(operations: &[Operation<'h>]) -> Releases<'h> {
    let mut releases = Releases::new();
    for release in operations.iter().filter(|op| op.f() == "release") {
        let client = release.session();
        let scopes = match Released::by_token(release.argument()) {
            Some(token) => [token, Released::Anonymous(client)],
            None => [Released::All(client); 2],
        };
        let end = release.ret.filter(|_| release.outcome() != Outcome::Info).unwrap_or(usize::MAX);
        for scope in scopes {
            let earlier = releases.entry(scope).or_default();
            let until = earlier.last().map_or(end, |last| last.until.max(end));
            earlier.push(Release { call: release.call, index: release.index, until });
        }
    }
    releases
}

/// The earliest-invoked release that may end the hold of `acquire`. It matches the hold's token or client, and did not
/// definitely complete before `acquire` was invoked.
fn first_release<'r, 'h>(acquire: &Operation<'h>, releases: &'r Releases<'h>) -> Option<&'r Release> {
    let client = acquire.session();
    let own = Released::by_token(acquire.result()?).unwrap_or(Released::Anonymous(client));
    [own, Released::All(client)]
        .iter()
        .filter_map(|scope| releases.get(scope))
        .filter_map(|all| all.get(all.partition_point(|release| release.until < acquire.call)))
        .min_by_key(|release| release.call)
}

fn grant<'a, 'h>(
    acquire: &'a Operation<'h>,
    releases: &Releases<'h>,
    clock: &Clock,
) -> Option<Grant<'a, 'h>> {
    let lease_ms = lease_ms(acquire.argument())?;
    let release = first_release(acquire, releases);
    let released = release.map_or(usize::MAX, |release| release.call);
    let regular_end = released.min(clock.expiry(acquire, lease_ms)).max(acquire.call);
    let skew = clock.next_skew(acquire.call);

    Some(Grant {
        acquire,
        token: token(acquire.result()?),
        lease_ms,
        acknowledged: acquire.ret?,
        earliest_end: regular_end.min(skew),
        is_cut_by_clock_fault: skew < regular_end,
        release: release.map(|release| release.index),
        follows_open_release: released < acquire.call,
    })
}

/// The grants of one lock, in order of acknowledgement.
fn grants<'a, 'h>(operations: &'a [Operation<'h>], clock: &Clock) -> Vec<Grant<'a, 'h>> {
    let releases = releases(operations);
    let acquired = operations.iter().filter(|op| op.f() == "acquire" && op.outcome() == Outcome::Ok);
    let mut grants: Vec<_> = acquired.filter_map(|acquire| grant(acquire, &releases, clock)).collect();
    grants.sort_unstable_by_key(|grant| grant.acknowledged);
    grants
}

/// Reports `lock-held-twice` for each grant whose hold certainly overlaps that of a grant acknowledged earlier: each was
/// acknowledged before the other's hold could end. `grants` are one lock's, in order of acknowledgement.
fn check_holders(grants: &[Grant<'_, '_>], findings: &mut Findings) {
    let mut longest = Greatest::by(|grant| grant.earliest_end);
    for second in grants {
        if let Some(first) = longest.before(second.earliest_end)
            && second.acknowledged < first.earliest_end
        {
            let facts = GrantFacts::HeldTwice {
                first: first.acquire.into(),
                lease_ms: first.lease_ms,
                second: second.acquire.into(),
            };
            findings.add(finding(LOCK_HELD_TWICE, first, second, facts));
        }
        longest.insert(second);
    }
}

/// Reports each grant whose token was granted before, or is less than that of an earlier grant.
fn check_tokens(grants: &[Grant<'_, '_>], findings: &mut Findings) {
    let mut by_end: Vec<_> = grants.iter().collect();
    by_end.index_sort_by_key(|grant| grant.earliest_end);
    let mut by_end = by_end.into_iter().peekable();

    let mut acknowledged = Greatest::by(|grant| grant.token);
    let mut ended = Greatest::by(|grant| grant.token);
    let mut granted = BTreeMap::new();
    for second in grants {
        let Some(token) = second.token else { continue };
        acknowledged.insert(second);
        while let Some(grant) = by_end.next_if(|grant| grant.earliest_end <= second.acknowledged) {
            ended.insert(grant);
        }

        // Find the greatest token among the grants that must precede `second`: those acknowledged before it was
        // invoked, and those that come before it without their holds overlapping. Overlapping holds of concurrent
        // acquires have no order.
        let earlier = [acknowledged.before(second.acquire.call), ended.before(second.earliest_end)];
        let greater = earlier.into_iter().flatten().find(|first| first.token > second.token);
        let (original, latest) = granted.entry(token).or_insert((second, second));
        let same = std::mem::replace(latest, second);
        let is_repeat = same.acknowledged < second.acknowledged;
        if let Some((first, cause)) = if is_repeat { Some((same, *original)) } else { greater.zip(greater) } {
            let result = |grant: &Grant<'_, '_>| grant.acquire.result().cloned().unwrap_or_default();
            let facts = GrantFacts::StaleToken {
                first: first.acquire.into(),
                first_token: result(first),
                second: second.acquire.into(),
                second_token: result(second),
            };
            findings.add(finding(STALE_FENCING_TOKEN, first, second, facts).caused_by(cause.acquire.index));
        }
    }
}

fn finding(name: &str, first: &Grant<'_, '_>, second: &Grant<'_, '_>, facts: GrantFacts) -> Finding {
    Finding::new(name, first.acquire.key(), vec![first.acquire.index, second.acquire.index], facts)
        .with_context(first.release)
        .caused_by(first.acquire.index)
}

/// Finds the greatest grant, by some measure, among those acknowledged before a position.
struct Greatest<'g, 'a, 'h, M> {
    measure: fn(&Grant<'a, 'h>) -> M,
    /// The grants that exceed all earlier ones, by their acknowledgement.
    records: BTreeMap<usize, &'g Grant<'a, 'h>>,
}

impl<'g, 'a, 'h, M: Ord> Greatest<'g, 'a, 'h, M> {
    fn by(measure: fn(&Grant<'a, 'h>) -> M) -> Self {
        Self { measure, records: BTreeMap::new() }
    }

    fn insert(&mut self, grant: &'g Grant<'a, 'h>) {
        let measure = self.measure;
        if self.before(grant.acknowledged).is_some_and(|earlier| measure(earlier) >= measure(grant)) {
            return;
        }

        while let Some((&position, later)) = self.records.range(grant.acknowledged..).next()
            && measure(later) <= measure(grant)
        {
            self.records.remove(&position);
        }
        self.records.insert(grant.acknowledged, grant);
    }

    fn before(&self, position: usize) -> Option<&'g Grant<'a, 'h>> {
        self.records.range(..position).next_back().map(|(_, &grant)| grant)
    }
}
