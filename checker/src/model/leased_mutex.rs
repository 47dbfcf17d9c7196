//! The model `leased-mutex`: a lock that frees itself when its holder's lease expires.
//!
//! | call | argument | result |
//! |---|---|---|
//! | `acquire` | `{"lease_ms": n}` | an integer fencing token, a string that only names the holder, or null |
//! | `release` | the token, or null | ignored |
//!
//! The server starts a lease at an unknown moment of the `acquire`, and may keep it for longer. So a client is *certain* to
//! hold the lock only from the acknowledgement until its release begins, or until the invocation plus the lease. Two rules
//! follow:
//!
//! - No two holders are certain at once.
//! - No token is granted twice, and a later grant has a greater one. A grant is later if it was invoked after the other was
//!   acknowledged, or if its holder became certain after the other had ceased to be.
//!
//! A release may take effect until it completes, and an indeterminate one at any later time. So it also ends the later holds
//! that it fits, as where a client has no token, or the same name each time.
//!
//! A clock fault can shorten a lease, so no holder is certain in a history that has one. A rejected or indeterminate
//! `acquire` proves nothing. The check takes O(n log n).

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::Value;

use super::descriptor::{ANY, Access, Descriptor, Function, Initial, Shape, Staleness, one};
use crate::anomaly::STALE_FENCING_TOKEN;
use crate::anomaly::dynamodb::LOCK_HELD_TWICE;
use crate::collections::index_sort::IndexSort;
use crate::convergence::faults::{Fault, faults};
use crate::finding::Finding;
use crate::finding::facts::grant::GrantFacts;
use crate::history::payload::lease_ms;
use crate::history::{Event, History, Operation, Outcome, Process, by_key};
use crate::verdict::collector::Findings;
use crate::verdict::{Budget, Check, Report, Usage, judge_by_examining};

const LEASE: Shape = Shape {
    expected: "{\"lease_ms\": n} with a positive integer",
    fits: |_, value| lease_ms(value).is_some(),
};
const TOKEN: Shape = Shape {
    expected: "an integer fencing token, a string, or null",
    fits: |_, value| value.is_null() || value.is_string() || token(value).is_some(),
};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "leased-mutex",
    about: "a lock with a lease: `acquire` {lease_ms} returns a fencing token or null, `release` token",
    functions: &[
        Function { name: "acquire", access: Access::Conditional, argument: LEASE, result: TOKEN },
        Function { name: "release", access: Access::Conditional, argument: TOKEN, result: ANY },
    ],
    single_key: None,
    // It has the functions of `mutex`. The argument of `acquire` tells them apart.
    is_inferred: |_| false,
    initial: Initial::Unsupported,
    validate: |_| Ok(()),
    promises: &["linearizable"],
    default_promise: "linearizable",
    checks: |_| one(Leases),
    replicated: None,
    provenance: None,
    staleness: Staleness::Undefined("a lock has no reads"),
    why_vacuous: |_| None,
    test_needs: "clients that compete for a lock",
};

fn token(value: &Value) -> Option<i128> {
    value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from))
}

/// The check `leases`.
struct Leases;

impl Check for Leases {
    fn name(&self) -> &'static str {
        "leases"
    }

    judge_by_examining!();

    fn examine(&self, history: &History<'_>, _: &Budget) -> Report {
        let mut findings = Findings::new();
        let clock = clock(history.events());
        if let Err(why) = clock {
            findings
                .blind_spot(&format!("{why}, so only fencing tokens are checked, and not who holds a lock"));
        }
        let (mut usage, mut certain, mut tokens, mut can_fail) = (Usage::default(), 0, 0, false);
        let mut doubtful = 0;
        for operations in by_key(history.operations()).values() {
            let grants = grants(operations, clock.as_deref().ok());
            check_holders(&grants, &mut findings);
            check_tokens(&grants, &mut findings);
            let holders = grants.iter().filter(|grant| !grant.hold.is_empty()).count();
            let fenced = grants.iter().filter(|grant| grant.token.is_some()).count();
            can_fail |= holders > 1 || fenced > 1;
            doubtful += grants.iter().filter(|grant| grant.follows_open_release).count();
            certain += holders;
            tokens += fenced;
            usage.examined += grants.len() as u64;
            usage.context += operations.iter().filter(|op| op.f() == "release").count() as u64;
        }
        if (tokens as u64) < usage.examined {
            let unfenced = usage.examined - tokens as u64;
            findings.blind_spot(&format!(
                "grants without an integer token are not checked for order: {unfenced}"
            ));
        }
        if doubtful > 0 && clock.is_ok() {
            findings.blind_spot(&format!(
                "an earlier release that was indeterminate or still open may have ended {doubtful} holds at once; a \
                 new token for each grant rules that out"
            ));
        }
        findings.stat("certain_holders", certain);
        findings.stat("tokens", tokens);
        let unchecked = (!can_fail).then(|| match clock {
            Ok(_) => "no lock had two certain holders or two fencing tokens".to_owned(),
            Err(why) => format!("{why}, and no lock had two fencing tokens"),
        });
        Report { usage: Some(usage), unchecked, ..findings.report() }
    }
}

/// The time at each position of the history, which never decreases. The error says why leases cannot be timed.
fn clock(events: &[Event]) -> Result<Vec<u64>, &'static str> {
    if faults(events).iter().any(Fault::may_move_clocks) {
        return Err("a clock fault may have shortened leases");
    }
    let mut now = 0;
    let advance = |event: &Event| {
        if event.process != Process::Nemesis {
            now = event.time.max(now);
        }
        now
    };
    let times: Vec<u64> = events.iter().map(advance).collect();
    if now == 0 { Err("the history has no times") } else { Ok(times) }
}

/// An acknowledged `acquire`.
struct Grant<'a, 'h> {
    acquire: &'a Operation<'h>,
    token: Option<i128>,
    lease_ms: u64,
    /// The positions at which its holder is certain. It starts at the acknowledgement, and may be empty.
    hold: Range<usize>,
    /// The `index` of the first release that may end it.
    release: Option<u64>,
    /// Whether that release began before the acquire.
    follows_open_release: bool,
}

/// A release, in a list of those that fit the same holds.
struct Release {
    call: usize,
    index: u64,
    /// The last position at which it or one before it can take effect.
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

/// The grants of one lock, in order of acknowledgement.
fn grants<'a, 'h>(operations: &'a [Operation<'h>], clock: Option<&[u64]>) -> Vec<Grant<'a, 'h>> {
    let mut releases = BTreeMap::<Released<'h>, Vec<Release>>::new();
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
    let grant = |acquire: &'a Operation<'h>| {
        let (lease_ms, acknowledged) = (lease_ms(acquire.argument())?, acquire.ret?);
        let (result, client) = (acquire.result()?, acquire.session());
        let scopes =
            [Released::by_token(result).unwrap_or(Released::Anonymous(client)), Released::All(client)];
        let first_open = |scope: Released<'h>| {
            let all = releases.get(&scope)?;
            let first = all.get(all.partition_point(|release| release.until < acquire.call))?;
            Some((first.call, first.index))
        };
        let release = scopes.into_iter().filter_map(first_open).min();
        let deadline = acquire.start_ns().saturating_add(lease_ms.saturating_mul(1_000_000));
        let expired = clock.map_or(0, |times| times.partition_point(|&time| time < deadline));
        let end = release.map_or(expired, |(call, _)| call.min(expired)).max(acknowledged);
        Some(Grant {
            acquire,
            token: token(result),
            lease_ms,
            hold: acknowledged..end,
            release: release.map(|(_, at)| at),
            follows_open_release: release.is_some_and(|(call, _)| call < acquire.call),
        })
    };
    let acquired = operations.iter().filter(|op| op.f() == "acquire" && op.outcome() == Outcome::Ok);
    let mut grants: Vec<_> = acquired.filter_map(grant).collect();
    grants.sort_unstable_by_key(|grant| grant.hold.start);
    grants
}

/// Reports each holder that became certain while another was.
fn check_holders(grants: &[Grant<'_, '_>], findings: &mut Findings) {
    let mut longest: Option<&Grant<'_, '_>> = None;
    for second in grants.iter().filter(|grant| !grant.hold.is_empty()) {
        if let Some(first) = longest.filter(|first| first.hold.contains(&second.hold.start)) {
            let facts = GrantFacts::HeldTwice {
                first: first.acquire.into(),
                lease_ms: first.lease_ms,
                second: second.acquire.into(),
            };
            findings.add(finding(LOCK_HELD_TWICE, first, second, facts));
        }
        longest = longest.filter(|first| first.hold.end >= second.hold.end).or(Some(second));
    }
}

/// Reports each grant whose token was granted before, or is less than that of an earlier grant.
fn check_tokens(grants: &[Grant<'_, '_>], findings: &mut Findings) {
    let acknowledged = Greatest::by(grants, |grant| grant.hold.start);
    let ended = Greatest::by(grants, |grant| grant.hold.end);
    let mut granted = BTreeMap::new();
    for second in grants {
        let Some(token) = second.token else { continue };
        let same = *granted.entry(token).or_insert(second);
        let is_greater = |first: &&Grant<'_, '_>| first.token > second.token;
        let first = Some(same)
            .filter(|same| same.hold.start < second.hold.start)
            .or_else(|| acknowledged.until(second.acquire.call).filter(is_greater))
            .or_else(|| {
                ended.until(second.hold.start).filter(|_| !second.hold.is_empty()).filter(is_greater)
            });
        if let Some(first) = first {
            let result = |grant: &Grant<'_, '_>| grant.acquire.result().cloned().unwrap_or_default();
            let facts = GrantFacts::StaleToken {
                first: first.acquire.into(),
                first_token: result(first),
                second: second.acquire.into(),
                second_token: result(second),
            };
            findings.add(finding(STALE_FENCING_TOKEN, first, second, facts));
        }
    }
}

fn finding(name: &str, first: &Grant<'_, '_>, second: &Grant<'_, '_>, facts: GrantFacts) -> Finding {
    Finding::new(name, first.acquire.key(), vec![first.acquire.index, second.acquire.index], facts)
        .with_context(first.release)
        .caused_by(first.acquire.index)
}

/// The grant with the greatest token so far, at each position where that changes.
struct Greatest<'g, 'a, 'h>(Vec<(usize, &'g Grant<'a, 'h>)>);

impl<'g, 'a, 'h> Greatest<'g, 'a, 'h> {
    fn by(grants: &'g [Grant<'a, 'h>], position: fn(&Grant<'a, 'h>) -> usize) -> Self {
        let mut records: Vec<_> = grants.iter().map(|grant| (position(grant), grant)).collect();
        records.index_sort_by_key(|&(position, _)| position);
        records.dedup_by(|next, before| next.1.token <= before.1.token);
        Self(records)
    }

    fn until(&self, position: usize) -> Option<&'g Grant<'a, 'h>> {
        self.0[..self.0.partition_point(|&(at, _)| at <= position)].last().map(|&(_, grant)| grant)
    }
}
