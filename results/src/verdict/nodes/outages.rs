//! Decides who is to blame for probes that were not served in time. [`cause`] has the rules.
//!
//! A *probe* is a request that tests whether a node serves. Probes are sent in *rounds*, after a heal or at the end of the load.
//! An *outage* is the probes of one round that one node did not serve by the deadline.
//!
//! For a node that missed a probe, the first that matches applies:
//!
//! - It had an excuse: a failed heal, a lost host, a failing client, a failed service of its Compose stack, a corrupted
//!   leader, or a lack of disk space or file descriptors. That is `environment`.
//! - A fault had reached it since it last served, and before it crashed or stalled. That is `not-recovered`.
//! - It was down after a crash. That is only `node-crashed`.
//! - It is growler's own: one of the bundled store, one with `run`, or one of a Compose stack. That is `not-recovered`.
//! - Otherwise somebody else may have stopped or overloaded it. That is `environment`.
//!
//! In detail:
//!
//! - A fault of the clients' traffic reaches only its targets, and explains no closed port. Any other fault reaches all
//!   nodes. No fault explains throttling by a node that is not growler's own.
//! - A node has stalled before a fault if its reads, writes or health probes had gone unserved for half a second, or twice their
//!   last wait if that is longer, and none was served until the heal. A failure that began closer to the fault, or that no
//!   request observed, is attributed to the fault.
//! - A node with `run` that is not back within `deadline` is left running. It gives `not-recovered` if it misses a probe,
//!   and otherwise `environment`.
//! - An excuse covers its own node and period. While one node is excused or was stopped by somebody else, another is
//!   blamed only if a third served the same request.
//! - On a busy machine, `not-recovered` becomes `vacuous` (3) after timeouts and retryable errors, and `unknown` (2)
//!   after others, except that of a missing table. The verdict quotes the most frequent error, and never interprets its message.
//! - If such an outage lasts beyond the load, a *second wait* repeats the probes. If the nodes then get CPU and still do not
//!   serve, the whole outage is `not-recovered` after all.
//! - Unless a fault explains the outage, final reads follow only under strong consistency. Nothing excuses wrong data.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::dynamodb::error_class::ErrorClass::{MissingTable, ServerError, Throttled, TimedOut};
use growler_checker::finding::Note;

use super::{Cover, Downtime, Excuse, Log, NodeVerdict, Readability};
use crate::verdict::errors::{ErrorCounts, RequestError};
use crate::verdict::node_events::{NodeEvent, Occasion, Period, Probe, Reach, Round, Time, destination};
use crate::verdict::service::{Doubt, Miss};

const LOST_TABLE: &str =
    "the endpoint has lost growler's table and its acknowledged writes, or the table was deleted";

const CONFIRMED: &str =
    "the busy machine does not explain the outage: it lasted through a second wait, without load";

/// The probes of one round that one node missed. Without a node, they are the probes of the cluster as a whole.
struct Outage<'a> {
    node: Option<&'a str>,
    round: &'a Round,
    probes: Vec<&'a Probe>,
    errors: ErrorCounts,
    past: Past,
}

/// What the earlier rounds showed of a node: when it last served, and since when it has missed probes.
#[derive(Clone, Copy, Default)]
struct Past {
    /// The start of the last round in which it served everything.
    last_served: Time,
    /// The start of the first round since then that it missed.
    first_missed: Option<Time>,
    /// Whether a definite finding has been reported for it since then.
    is_reported: bool,
}

#[derive(Clone, Copy)]
enum Cause<'a> {
    Excused(&'a Excuse),
    /// It has not recovered from a fault.
    Fault,
    /// The node had crashed, and the crash is already the finding.
    Crash,
    /// The node failed by itself: nobody but growler can have disturbed it.
    Itself,
    /// Somebody else may have stopped or overloaded it.
    Outside,
}

/// Finds the cause of each outage, round by round, and adds the resulting misses, reasons and notes to `verdict`. Returns
/// whether a second wait has confirmed an outage.
pub(super) fn judge(
    log: &Log<'_>,
    excuses: &[Excuse],
    downtimes: &[Downtime<'_>],
    verdict: &mut NodeVerdict,
) -> bool {
    let mut is_confirmed = false;
    let mut pasts: BTreeMap<Option<&str>, Past> = BTreeMap::new();
    let mut outside = Vec::new();
    let mut crashed = Vec::new();

    for round in log.rounds() {
        // Find each outage's own cause.
        let outages = outages_in(round, &mut pasts);
        let active: Vec<_> =
            excuses.iter().filter(|one| one.period.overlaps(round.began, round.deadline)).collect();
        let causes: Vec<_> = outages.iter().map(|outage| cause(outage, &active, downtimes, log)).collect();
        // Look for a node that is unavailable through no fault of the system.
        let excused_peer =
            active.iter().find(|excuse| excuse.covers != Cover::Probes).map(|excuse| Cause::Excused(excuse));
        let has_stopped_peer =
            outages.iter().zip(&causes).any(|(outage, cause)| is_stopped(outage, *cause, log));
        let lost_peer = excused_peer.or(has_stopped_peer.then_some(Cause::Outside));

        verdict.readability = Readability::Full;
        verdict.ends_in_doubt = false;
        for (outage, own_cause) in outages.into_iter().zip(causes) {
            // The node may depend on that lost peer, and so takes on its cause, unless another node served the same request.
            let may_depend =
                matches!(own_cause, Cause::Fault | Cause::Itself) && !outage.is_served_elsewhere();
            let cause = lost_peer.filter(|_| may_depend).unwrap_or(own_cause);

            verdict.readability = verdict.readability.max(readability(&outage, cause));
            match cause {
                Cause::Excused(excuse) => verdict.add_excused(excuse, &outage.describe()),
                Cause::Fault | Cause::Itself if round.occasion == Occasion::SecondWait => {
                    is_confirmed |= confirm_misses(&outage, log, verdict);
                }
                Cause::Fault | Cause::Itself => {
                    let has_crashed = downtimes.iter().any(|downtime| outage.is_during(downtime));
                    let is_certain = add_misses(&outage, has_crashed, log, verdict);
                    pasts.entry(outage.node).or_default().is_reported |= is_certain;
                    verdict.ends_in_doubt |= !is_certain;
                }
                Cause::Crash => crashed.push(outage.describe()),
                Cause::Outside => outside.extend(outage.probes),
            }
        }
    }

    for outage in crashed {
        verdict.add_note(Note::remark(format!("after its crash, {outage}")));
    }
    if !outside.is_empty() {
        verdict.add_environment(describe_outside(&outside));
    }
    is_confirmed
}

/// Whether the node was probably stopped from outside, so that its outage is not just the effect of another node's outage in the
/// same round.
fn is_stopped(outage: &Outage<'_>, cause: Cause<'_>, log: &Log<'_>) -> bool {
    let precedes_faults =
        outage.stalled_by().is_some_and(|by| !log.faults().any(|fault| outage.may_follow(fault, by)));
    let is_older = outage.past.first_missed.is_some() || precedes_faults;
    matches!(cause, Cause::Outside) && (outage.is_unreachable() || outage.is_throttled() || is_older)
}

/// The cause of an outage, by the first rule in the module's header that applies. `active` are the excuses for its round, and
/// `downtimes` the periods for which crashes kept nodes down.
fn cause<'e>(
    outage: &Outage<'_>,
    active: &[&'e Excuse],
    downtimes: &[Downtime<'_>],
    log: &Log<'_>,
) -> Cause<'e> {
    let is_owned = log.is_owned(outage.node);
    let is_limited_by_others = !is_owned && outage.is_throttled();
    let crash = downtimes.iter().filter(|one| outage.is_during(one)).map(|one| one.period.from).min();
    let first_missed = outage.past.first_missed.unwrap_or(outage.round.began);
    let failed_by = crash.into_iter().chain(outage.stalled_by()).fold(first_missed, Time::min);

    if let Some(excuse) = active.iter().find(|excuse| excuse.is_for(outage.node)) {
        Cause::Excused(excuse)
    } else if !is_limited_by_others
        && log.events.iter().any(|event| may_have_caused(event, outage, failed_by))
    {
        Cause::Fault
    } else if crash.is_some() {
        Cause::Crash
    } else if is_owned {
        Cause::Itself
    } else {
        Cause::Outside
    }
}

/// Whether the event is a fault that reached the outage's node after it last served, and no later than `failed_by`, the time by
/// which the node is known to have failed.
fn may_have_caused(event: &NodeEvent, outage: &Outage<'_>, failed_by: Time) -> bool {
    let NodeEvent::Fault { reach, period, .. } = event else { return false };
    let is_timely = outage.may_follow(*period, failed_by);

    match reach {
        Reach::Cluster => is_timely,
        // Such a fault closes no port.
        Reach::ClientLinks(_) if outage.is_unreachable() => false,
        Reach::ClientLinks(nodes) => is_timely && outage.node.is_none_or(|node| nodes.contains(node)),
    }
}

/// The outages in a round, one for each node that missed a probe. Also updates each node's entry in `pasts`.
fn outages_in<'a>(round: &'a Round, pasts: &mut BTreeMap<Option<&'a str>, Past>) -> Vec<Outage<'a>> {
    let nodes: BTreeSet<_> = round.probes.iter().map(|probe| probe.node.as_deref()).collect_tree();
    let mut outages = Vec::new();

    for node in nodes {
        let past = pasts.entry(node).or_default();
        if round.probes.iter().all(|probe| probe.node.as_deref() != node || round.has_served(probe)) {
            *past = Past { last_served: round.began, ..Past::default() };
        }

        let probes: Vec<_> = round.missed().filter(|probe| probe.node.as_deref() == node).collect();
        if !probes.is_empty() {
            let errors = ErrorCounts::sum(probes.iter().map(|probe| &probe.errors));
            outages.push(Outage { node, round, probes, errors, past: *past });
            past.first_missed.get_or_insert(round.began);
        }
    }
    outages
}

impl Outage<'_> {
    /// If the node was already failing when a fault was injected, the instant just before that injection.
    fn stalled_by(&self) -> Option<Time> {
        let injection = self.probes.iter().filter_map(|probe| probe.failed_by).min()?;
        Some(Time(injection.0 - 1))
    }

    /// Whether a fault's timing allows it to be the cause: it began by `failed_by`, and ended after the node last served.
    fn may_follow(&self, fault: Period, failed_by: Time) -> bool {
        fault.from <= failed_by && fault.until.is_none_or(|until| self.past.last_served < until)
    }

    fn is_throttled(&self) -> bool {
        self.errors.are_mostly(&[Throttled])
    }

    fn is_unreachable(&self) -> bool {
        self.probes.iter().any(|probe| probe.is_unreachable)
    }

    fn is_during(&self, downtime: &Downtime<'_>) -> bool {
        self.node == Some(downtime.node) && downtime.period.overlaps(self.round.deadline, self.round.deadline)
    }

    /// Whether another node served, in the same round, a request that this one did not.
    fn is_served_elsewhere(&self) -> bool {
        let mut served = self.round.probes.iter().filter(|probe| self.round.has_served(probe));
        served.any(|other| self.probes.iter().any(|missed| missed.request == other.request))
    }

    /// The most frequent error of one of its probes, or else of all.
    fn error_of(&self, probe: &Probe) -> Option<RequestError> {
        probe.errors.most_frequent().or_else(|| self.errors.most_frequent())
    }

    /// The doubt about one of its probes, if a busy machine can explain that.
    fn doubt(&self, probe: &Probe, log: &Log<'_>) -> Option<Doubt> {
        let allowed = self.round.began.ns()..self.round.deadline.ns();
        let doubt = Doubt::of(self.error_of(probe).as_ref(), probe.errors.are_retryable());
        doubt.filter(|_| log.busy.explains(&allowed, probe.served.map(Time::ns)))
    }

    fn describe(&self) -> String {
        let quotation = self.errors.most_frequent().map(|error| format!("; {}", error.quotation()));
        format!(
            "{} missed the deadline of its probes{}",
            destination(self.node),
            quotation.unwrap_or_default()
        )
    }
}

fn readability(outage: &Outage<'_>, cause: Cause<'_>) -> Readability {
    let is_all_down = outage.round.probes.iter().all(|probe| probe.served.is_none());
    match cause {
        Cause::Fault => Readability::Full,
        Cause::Outside if is_all_down || outage.is_throttled() => Readability::None,
        _ => Readability::IfStrong,
    }
}

/// Adds the outage's probes to the verdict as misses. Returns whether any is definite, that is, not explained by a busy machine.
/// That never explains the outage of a node that has crashed. At the end of the load, an outage that was already reported adds
/// nothing, and gives true.
fn add_misses(outage: &Outage<'_>, has_crashed: bool, log: &Log<'_>, verdict: &mut NodeVerdict) -> bool {
    let round = outage.round;
    if round.occasion == Occasion::EndOfLoad && outage.past.is_reported {
        return true;
    }
    if outage.errors.are_mostly(&[MissingTable]) {
        verdict.add_note(Note::remark(LOST_TABLE));
    }

    let allowed = round.began.ns()..round.deadline.ns();
    let mut is_certain = false;
    for probe in &outage.probes {
        let doubt = outage.doubt(probe, log).filter(|_| !has_crashed);
        is_certain |= doubt.is_none();

        verdict.service.add_miss(Miss {
            node: probe.node.clone(),
            request: probe.request.clone(),
            occasion: round.occasion,
            began_ns: allowed.start,
            allowed_ns: allowed.end - allowed.start,
            served_ns: probe.served.map(Time::ns),
            error: outage.error_of(probe),
            doubt,
        });
    }
    is_certain
}

/// Takes an outage in the second wait. For each probe that a lack of CPU cannot explain, it makes the earlier misses since the node
/// last served definite. Returns whether any was in doubt.
fn confirm_misses(outage: &Outage<'_>, log: &Log<'_>, verdict: &mut NodeVerdict) -> bool {
    let Some(since) = outage.past.first_missed else { return false };
    let is_refused = |probe: &Probe| log.had_cpu_in_second_wait() || outage.doubt(probe, log).is_none();

    let is_confirmed = verdict.service.confirm(|miss| {
        let is_same = |probe: &Probe| probe.node == miss.node && probe.request == miss.request;
        miss.began_ns >= since.ns() && outage.probes.iter().any(|probe| is_same(probe) && is_refused(probe))
    });
    if is_confirmed {
        verdict.add_note(Note::remark(CONFIRMED));
        if outage.errors.are_mostly(&[MissingTable]) {
            verdict.add_note(Note::remark(LOST_TABLE));
        }
    }
    is_confirmed
}

fn describe_outside(probes: &[&Probe]) -> String {
    let errors = ErrorCounts::sum(probes.iter().map(|probe| &probe.errors));
    let ends = match errors.most_frequent() {
        Some(error) => format!("requests ended with {}; {}", errors.list(), error.quotation()),
        None => "no request completed".to_owned(),
    };

    let gone = destinations(probes.iter().copied().filter(|probe| probe.is_unreachable));
    if !gone.is_empty() {
        return format!(
            "the endpoint became unreachable: cannot connect to {gone}; unless it was stopped, it crashed under this load: see \
             its log; {ends}"
        );
    }

    let requests: BTreeSet<_> = probes.iter().map(|probe| probe.request.name()).collect_tree();
    let mut clauses = Vec::new();
    for request in requests {
        let nodes = destinations(probes.iter().copied().filter(|probe| probe.request.name() == request));
        clauses.push(format!("no {request} was served by {nodes}"));
    }
    format!("{}, with no injected fault active: {}; {ends}", headline(&errors), clauses.join("; "))
}

fn destinations<'a>(probes: impl Iterator<Item = &'a Probe>) -> String {
    let names: BTreeSet<_> = probes.map(|probe| destination(probe.node.as_deref())).collect_tree();
    Vec::from_iter(names).join(", ")
}

/// The start of a sentence that names the outage after the class of more than half of its errors, if there is one.
fn headline(errors: &ErrorCounts) -> &'static str {
    if errors.are_mostly(&[Throttled]) {
        "the endpoint throttles growler"
    } else if errors.are_mostly(&[Throttled, TimedOut, ServerError]) {
        "the endpoint is overloaded or stuck"
    } else if errors.are_mostly(&[MissingTable]) {
        LOST_TABLE
    } else {
        "the endpoint stopped serving"
    }
}
