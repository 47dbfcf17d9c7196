//! Finds which response of a finding is wrong, and which operation it contradicts, so that reports can mark both.
//!
//! The parameter `case` is the finding with its history. A finding's *facts* are the broken rule, with the operations and values
//! concerned. A finding's *proof* is the operations that show the violation. A check *excludes* a wrong response in order to
//! check the rest.

use super::finding_in_history::{FindingInHistory, precedes};
use crate::anomaly::{ABORTED_READ, Facet, LOST_UPDATE, LOST_WRITE, admits};
use crate::finding::facts::bank::BankFacts;
use crate::finding::facts::copies::CopyFacts;
use crate::finding::facts::diagnosis::DiagnosisFacts;
use crate::finding::facts::dynamodb::DynamodbFacts;
use crate::finding::facts::dynamodb::stream::StreamFacts;
use crate::finding::facts::eventual::EventualFacts;
use crate::finding::facts::grant::GrantFacts;
use crate::finding::facts::isolation::{Edge, IsolationFacts};
use crate::finding::facts::log::LogFacts;
use crate::finding::facts::object::{Lack, ObjectFacts};
use crate::finding::facts::order::OrderFacts;
use crate::finding::facts::provenance::ProvenanceFacts;
use crate::finding::facts::register::{RegisterFacts, Source};
use crate::finding::{Facts, Op};
use crate::history::{Operation, Outcome};

/// The wrong response, and the operation that it contradicts.
type Culprit = (Op, Option<Op>);

/// The indexes of the wrong response and of the operation that it contradicts, as far as they are known.
pub(super) fn find(case: FindingInHistory<'_, '_>) -> (Option<u64>, Option<u64>) {
    let stated = of_facts(case.diagnosis, case).or_else(|| of_facts(case.facts, case));
    match stated.filter(|(wrong, _)| *wrong != Op::Initial).or_else(|| of_proof(case)) {
        Some((wrong, other)) => (wrong.index(), other.and_then(Op::index)),
        None => (None, None),
    }
}

/// The wrong response that the facts name, and the operation that it contradicts. `None` if the rule singles out no response.
fn of_facts(facts: &Facts, case: FindingInHistory<'_, '_>) -> Option<Culprit> {
    match facts {
        Facts::Bank(facts) => Some(of_bank(facts)),
        Facts::Copies(facts) => of_copies(facts),
        Facts::Diagnosis(DiagnosisFacts::LockHeldTwice { first, second, .. })
        | Facts::Grant(
            GrantFacts::HeldTwice { first, second, .. }
            | GrantFacts::StaleToken { first, second, .. }
            | GrantFacts::DuplicateId { first, second, .. },
        ) => Some((*second, Some(*first))),
        Facts::Dynamodb(DynamodbFacts::Call(facts)) => Some((facts.operation, None)),
        Facts::Dynamodb(DynamodbFacts::Index(facts)) => Some((facts.read, None)),
        Facts::Dynamodb(DynamodbFacts::Stream(facts)) => Some(of_stream(facts)),
        Facts::Eventual(facts) => of_eventual(facts),
        Facts::Isolation(facts) => of_isolation(facts),
        Facts::Log(facts) => of_log(facts),
        Facts::Object(facts) => of_object(facts, case),
        Facts::Order(OrderFacts::NoSerialOrder { snapshots, own, .. }) => Some((*snapshots.last()?, *own)),
        Facts::Order(OrderFacts::Overdraft { transfer, .. }) => Some((*transfer, None)),
        Facts::Provenance(facts) => Some(of_provenance(facts)),
        Facts::Register(facts) => of_register(facts, case),
        Facts::Api(_)
        | Facts::Diagnosis(_)
        | Facts::Order(OrderFacts::NoSequentialOrder { .. })
        | Facts::Run(_)
        | Facts::Unstated => None,
    }
}

/// Guesses the wrong response if the facts name none: the one that the check excluded, or else the proof's last operation to
/// complete. It contradicts the failed write in an `aborted-read`, and otherwise the proof's last operation on its key that
/// was acknowledged before it began.
fn of_proof(case: FindingInHistory<'_, '_>) -> Option<Culprit> {
    let proof = case.proof();
    let last = proof.iter().max_by_key(|op| (op.is_served(), op.ret));
    let wrong = excluded(case, &proof).or(last)?;

    if admits(ABORTED_READ, &case.anomaly.kind) {
        let failed =
            case.story().into_iter().find(|op| op.outcome() == Outcome::Fail && op.index != wrong.index);
        return Some((wrong.into(), failed.as_ref().map(Op::from)));
    }

    let earlier = proof.iter().filter(|op| precedes(op, wrong) && op.key() == wrong.key());
    Some((wrong.into(), earlier.max_by_key(|op| op.ret).map(Op::from)))
}

fn excluded<'o, 'h>(case: FindingInHistory<'_, '_>, among: &'o [Operation<'h>]) -> Option<&'o Operation<'h>> {
    // The acknowledgement of a lost write is excluded too, but a later response shows the loss.
    let is_loss = admits(LOST_WRITE, &case.anomaly.kind);
    let mut observations =
        case.anomaly.dropped.iter().filter(|dropped| !is_loss || dropped.facet != Facet::Acknowledgements);
    observations.find_map(|dropped| among.iter().find(|op| Some(op.index) == dropped.op))
}

fn of_bank(facts: &BankFacts) -> Culprit {
    use BankFacts as F;
    match facts {
        F::MissingBalance { read, .. }
        | F::NegativeBalance { read, .. }
        | F::UnknownAccount { read, .. }
        | F::UnreachableBalance { read, .. }
        | F::FinalTotal { first: read, .. } => (*read, None),
        F::WrongTotal { read, source, .. } | F::BalanceOverTotal { read, source, .. } => (*read, *source),
        F::UnopenedAccount { open, read, .. } => (*read, Some(*open)),
        F::TornTransfer { read, transfer, .. } => (*read, Some(*transfer)),
        F::RepeatedTransfer { transfer, reading } | F::FailedTransferApplied { transfer, reading } => {
            (reading.read, Some(*transfer))
        }
        F::LostTransfer { transfer: other, reading }
        | F::StaleBalances { missed: other, reading }
        | F::UnexplainedBalances { earlier: other, reading } => (reading.read, *other),
    }
}

fn of_copies(facts: &CopyFacts) -> Option<Culprit> {
    use CopyFacts as F;
    Some(match facts {
        F::UnwrittenValue { read } => (read.op, None),
        F::FailedWriteRead { write, read } | F::FutureWriteRead { read, write } => (read.op, Some(write.op)),
        F::SupersededValue { earlier, read, .. } => (read.op, earlier.last().map(|newer| newer.op)),
        F::WriteNotReplicated { write, reads, .. } => (reads.first()?.op, Some(write.op)),
        F::RepeatedItem { restore, .. }
        | F::UnwrittenItem { restore, .. }
        | F::IndexMismatch { restore, .. } => (restore.op, None),
        F::FailedWriteRestored { restore, write }
        | F::FutureWriteRestored { restore, write, .. }
        | F::FutureDeleteRestored { restore, delete: write, .. }
        | F::WriteNotRestored { restore, write, .. } => (restore.op, Some(write.op)),
        F::TornTransaction { restore, transaction, .. } => (restore.op, Some(*transaction)),
        F::Diverged { reads } => {
            let first = reads.first()?;
            (reads.iter().find(|read| read.value != first.value)?.op, Some(first.op))
        }
    })
}

fn of_stream(facts: &StreamFacts) -> Culprit {
    use StreamFacts as F;
    match facts {
        F::UnrequestedRecord { record }
        | F::MalformedSequenceNumber { record, .. }
        | F::SequenceNumberOutOfOrder { record, .. }
        | F::RepeatedEventId { record, .. }
        | F::UnrelatedShards { record, .. } => (record.poll, None),
        F::RecordOfFailedWrite { write, record }
        | F::RecordBeforeWrite { write, record }
        | F::DuplicateRecord { write, again: record, .. }
        | F::RecordsOutOfOrder { early: record, late_write: write, .. }
        | F::SkippedRecord { write, later: record, .. }
        | F::WrongOldImage { write, record, .. }
        | F::WrongEventName { write, record, .. } => (record.poll, Some(write.operation)),
        F::OverdueRecord { write, poll } => (*poll, Some(write.operation)),
    }
}

fn of_eventual(facts: &EventualFacts) -> Option<Culprit> {
    use EventualFacts as F;
    Some(match facts {
        F::SetsDiverged { first, second, .. } if second.missing_count == 0 => {
            (first.read.op, Some(second.read.op))
        }
        F::SetsDiverged { first, second, .. } => (second.read.op, Some(first.read.op)),
        F::Diverged { first: earlier, second: observed, .. }
        | F::LostWrite { write: earlier, observed, .. }
        | F::LowerTimestampWon { write: earlier, observed, .. }
        | F::SiblingLost { write: earlier, observed }
        | F::FalseConflict { write: earlier, observed, .. }
        | F::UnresolvedSiblings { write: earlier, observed, .. }
        | F::TooStale { write: earlier, observed, .. }
        | F::OwnOperationMissed { earlier, observed, .. }
        | F::PredecessorMissed { earlier, observed, .. } => (observed.op, Some(earlier.op)),
        F::Resurrected { delete, observed, .. } => (observed.op, Some(*delete)),
        F::UnwrittenValue { write, observed } => (observed.op, *write),
        F::VersionReused { first, second, .. } => (*second, Some(*first)),
        F::LostElement { add, read, .. }
        | F::ElementDiverged { add, read, .. }
        | F::ElementNotInFinalReads { add, read, .. }
        | F::ElementDropped { add, read, .. }
        | F::StaleElement { add, read, .. } => (*read, Some(*add)),
        F::ElementResurrected { remove, read, .. } => (*read, Some(*remove)),
        F::UnexpectedElement { add, read, .. } => (*read, *add),
        F::DuplicateElement { read, .. } => (*read, None),
        F::CauseMissed { steps } | F::CausalCycle { steps } => {
            (steps.last()?.state.op, Some(steps.first()?.state.op))
        }
        F::Unavailable { .. } => return None,
    })
}

fn of_isolation(facts: &IsolationFacts) -> Option<Culprit> {
    use IsolationFacts as F;
    Some(match facts {
        F::DependencyCycle { cycle, .. } => {
            cycle.cases.first()?.edges.iter().rev().find_map(|edge| match edge {
                Edge::Missed { read, write, .. } => Some((read.op, Some(write.op))),
                _ => None,
            })?
        }
        F::LostWrite { loss, .. } => (loss.read.op, Some(loss.write.op)),
        F::MissedOwnWrite { read, .. } | F::PhantomValue { read, .. } => (read.op, None),
        F::AbortedRead { write, read }
        | F::IntermediateRead { write, read, .. }
        | F::FutureRead { read, write }
        | F::ReorderedAppends { first: write, read, .. } => (read.op, Some(write.op)),
        F::RepeatedElement { write, second, .. } => (second.read.op, Some(write.op)),
        F::ConflictingLists { first, second } => (second.read.op, Some(first.read.op)),
        F::LostUpdate { first, second } => (second.read.op, Some(first.write.op)),
    })
}

fn of_log(facts: &LogFacts) -> Option<Culprit> {
    use LogFacts as F;
    Some(match facts {
        F::NeverAppended { record } | F::Rewound { record, .. } => (record.op, None),
        F::FailedAppendPolled { append, record } | F::PolledBeforeAppend { record, append } => {
            (record.op, Some(*append))
        }
        F::Lost { record, missed_by, .. } => (missed_by.last()?.poll, Some(record.op)),
        F::Skipped { record, missed_by } | F::Diverged { record, missed_by } => {
            (missed_by.poll, Some(record.op))
        }
        F::Duplicated { first, second }
        | F::Moved { first, second, .. }
        | F::SharedOffset { first, second }
        | F::DecreasingOffsets { first, second }
        | F::InsertedBefore { earlier: first, later: second, .. } => (second.op, Some(first.op)),
    })
}

fn of_object(facts: &ObjectFacts, case: FindingInHistory<'_, '_>) -> Option<Culprit> {
    use ObjectFacts as F;
    Some(match facts {
        F::StaleRead { miss, .. }
        | F::MissedWrite { miss }
        | F::LostWrite { miss, .. }
        | F::Resurrected { miss, .. }
        | F::RepeatedWrite { miss, .. }
        | F::UndoneByFailedWrite { miss, .. } => (miss.read, Some(miss.write)),
        F::RepeatedElement { read, add: other, .. }
        | F::CounterOutOfBounds { read, earlier_read: other, .. } => (*read, *other),
        F::WrongFinalRead { read, other } => (*read, Some((*other)?)),
        F::RepeatedAppend { append, read, .. } => (*read, Some(*append)),
        F::ImpossibleSum { read: op, .. }
        | F::WrongFinalSum { read: op, .. }
        | F::LaggingRead { read: op, .. }
        | F::SearchFailed { response: op, .. }
        | F::TokenNotIncreasing { acquire: op, .. } => (*op, None),
        F::DoubleDequeue { dequeue, .. } => {
            let wrong = case.cited(*dequeue)?;
            let mut others = acknowledged(case, "dequeue").into_iter().filter(|op| op.index != wrong.index);
            (*dequeue, others.find(|op| op.result() == wrong.result()).as_ref().map(Op::from))
        }
        F::FalseEmpty { dequeue, .. } => (*dequeue, acknowledged(case, "enqueue").first().map(Op::from)),
        F::LostEnqueue { enqueue, .. } => {
            let missed = case.proof().into_iter().filter(|op| op.f() != "enqueue").max_by_key(|op| op.ret)?;
            (Op::from(&missed), Some(*enqueue))
        }
        F::TwoHolders { .. } => {
            let [holder, second] = &acknowledged(case, "acquire")[..] else { return None };
            (second.into(), Some(holder.into()))
        }
        F::NotDurable { read, lack: Lack::Write { write, .. }, .. } => (*read, Some(*write)),
        F::NotDurable { read, shown_by, .. } => (*read, *shown_by),
        F::OutOfOrderDequeue { .. }
        | F::NoOrder { .. }
        | F::Custom { .. }
        | F::MissedWithinLag { .. }
        | F::MissedUnderFault { .. } => return None,
    })
}

fn acknowledged<'h>(case: FindingInHistory<'_, 'h>, f: &str) -> Vec<Operation<'h>> {
    case.story().into_iter().filter(|op| op.f() == f && op.outcome() == Outcome::Ok).collect()
}

fn of_provenance(facts: &ProvenanceFacts) -> Culprit {
    use ProvenanceFacts as F;
    match facts {
        F::NoWrite { observation } => (observation.read, None),
        F::FailedWrite { observation, write } | F::LaterWrite { observation, write } => {
            (observation.read, Some(*write))
        }
        F::NoWritesOfString { read } | F::WrongType { read, .. } => (*read, None),
        F::ForeignVersion { observed } => (observed.read, None),
        F::ConflictingVersions { earlier, observed } => (observed.read, Some(earlier.read)),
    }
}

fn of_register(facts: &RegisterFacts, case: FindingInHistory<'_, '_>) -> Option<Culprit> {
    use RegisterFacts as F;
    Some(match facts {
        F::RejectedOnExpectedValue { write: op, .. }
        | F::RejectedWhileTrue { write: op, .. }
        | F::AppliedOnOtherValue { write: op, .. }
        | F::ReplacedItself { write: op, .. }
        | F::NoOrder { op, .. } => (*op, None),
        F::Unwritten { read, source, .. } => match source {
            Source::Nobody { .. } => (*read, None),
            Source::Failed { write } | Source::FailedLater { write } | Source::Later { write } => {
                (*read, Some(*write))
            }
        },
        F::AppliedOnOldValue { missed } | F::StaleValue { missed, .. } | F::RolledBack { missed, .. } => {
            (missed.read, Some(missed.newer))
        }
        F::ReplacedTwice { writes, .. } => {
            let [first, second] = writes[..] else { return None };
            let earlier = case.cited(first)?;
            let are_rivals =
                admits(LOST_UPDATE, &case.anomaly.kind) || !precedes(&earlier, &case.cited(second)?);
            if are_rivals && excluded(case, &[earlier]).is_some() {
                (first, Some(second))
            } else {
                (second, Some(first))
            }
        }
    })
}
