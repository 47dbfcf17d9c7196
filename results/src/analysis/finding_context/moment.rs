//! Dates a finding. Its *moment* is the period from the write that was missed to the wrong response.
//!
//! A counterexample may also cite operations that were right, such as the old write whose value came back. Those are ignored.

use growler_checker::finding::details::{Details, Expected};
use growler_checker::finding::facts::bank::BankFacts;
use growler_checker::finding::facts::eventual::EventualFacts;
use growler_checker::finding::facts::isolation::IsolationFacts;
use growler_checker::finding::facts::object::ObjectFacts;
use growler_checker::finding::facts::register::RegisterFacts;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::Operation;

use crate::analysis::element_reads::ElementReads;
use crate::files::contents::Contents;

/// The start and end of the moment, in nanoseconds. `None` if no single response is wrong, in which case the caller uses the
/// period of the whole counterexample.
pub(super) fn of(contents: &Contents<'_>, finding: &Finding, details: &Details) -> Option<(u64, u64)> {
    let Finding { anomaly, facts, .. } = finding;
    if let Some((write, read)) = missed_write(contents, facts).zip(first_wrong(contents, facts, details)) {
        return Some(span(write, read));
    }
    if let Some(reads) = element_reads(contents, details) {
        return Some(span(reads.last_right.unwrap_or(reads.cause), reads.first_wrong));
    }

    let wrong = first_wrong(contents, facts, details)?;
    // A later response may be cited as evidence, long after the moment.
    let contradicted = details.contradicts.and_then(|index| contents.operation(index));
    let contradicted = contradicted.filter(|other| other.start_ns() <= wrong.last_event_ns());

    let earlier = contents.proof(anomaly).into_iter().filter(|other| other.call < wrong.call);
    let last_right = earlier.max_by_key(|other| other.call);
    let start = match facts {
        // The wrong response alone dates these. Any read shows the total or the whole set, so the cited one may be much older.
        Facts::Bank(BankFacts::WrongTotal { .. } | BankFacts::BalanceOverTotal { .. }) => None,
        _ if has_elements(contents) => None,
        // The write may have been seen for a long time before it disappeared.
        Facts::Isolation(IsolationFacts::LostWrite { .. })
        | Facts::Object(ObjectFacts::CounterOutOfBounds { .. }) => {
            last_right.into_iter().chain(contradicted).max_by_key(|other| other.call)
        }
        // All operations of a dependency cycle are equally responsible.
        _ if contradicted.is_none() && !anomaly.dependencies.is_empty() => return None,
        _ => contradicted.or(last_right),
    };
    Some(span(start.unwrap_or(wrong), wrong))
}

/// The write that one of two diverged replicas missed. `None` if `facts` are not about a divergence, or the write is unknown.
pub(crate) fn missed_write<'h>(contents: &Contents<'h>, facts: &Facts) -> Option<&'h Operation<'h>> {
    let write = match facts {
        Facts::Eventual(
            EventualFacts::Diverged { missed, .. } | EventualFacts::SetsDiverged { missed, .. },
        ) => (*missed)?,
        Facts::Eventual(EventualFacts::ElementDiverged { add, .. }) => *add,
        _ => return None,
    };
    contents.operation(write.index()?)
}

/// The operation with the finding's wrong response. A rollback of a register takes two responses to prove, and the one that was
/// invoked first is returned.
pub(super) fn first_wrong<'h>(
    contents: &Contents<'h>,
    facts: &Facts,
    details: &Details,
) -> Option<&'h Operation<'h>> {
    let again = match facts {
        Facts::Register(RegisterFacts::RolledBack { again, .. }) => again.index(),
        _ => None,
    };
    let responses = details.wrong.into_iter().chain(again).filter_map(|index| contents.operation(index));
    responses.min_by_key(|op| op.call)
}

/// Whether the data model is a set of elements. Dating its findings needs their full details.
pub(super) fn has_elements(contents: &Contents<'_>) -> bool {
    matches!(contents.model(), Some("set" | "cart"))
}

/// The reads that show when a set's element went wrong, found in the whole history, since the counterexample may have only its
/// add and a final read. `None` unless the finding is about an element that is missing, or present after its removal.
pub(super) fn element_reads<'h>(contents: &Contents<'h>, details: &Details) -> Option<ElementReads<'h>> {
    let Some(Expected::Elements(compared)) = &details.expected else { return None };
    let read = contents.operation(compared.read)?;
    let reads = ElementReads::of(contents, &compared.subject, read)?;
    // Earlier reads may only have lagged, and a later fault may have caused the loss.
    let may_lag = read.is_eventual() || read.is_replica_read() || read.is_marked_final();
    Some(if may_lag { ElementReads { first_wrong: read, ..reads } } else { reads })
}

fn span(one: &Operation<'_>, other: &Operation<'_>) -> (u64, u64) {
    (one.start_ns().min(other.start_ns()), one.last_event_ns().max(other.last_event_ns()))
}
