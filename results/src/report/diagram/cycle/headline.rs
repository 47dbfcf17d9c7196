//! What a cycle means, in one sentence that follows from the kinds of its edges.

use growler_checker::anomaly::DependencyKind::{Anti, Item, Read, RealTime, Session, Update, Write};
use growler_checker::anomaly::dynamodb::{CONDITION_CHECK_IGNORED, TOKEN_MISMATCH_ACCEPTED};
use growler_checker::anomaly::{Anomaly, Dependency};

use super::edges::pause;
use super::transaction::{Transaction, key_name};

/// The headline of a finding that the diagnosis traced to a reused token.
pub(super) fn reused_token(anomaly: &Anomaly, members: &[Transaction<'_>]) -> Option<String> {
    let is_reused = |member: &&Transaction<'_>| member.op.via() == Some("used-token");
    let reused = members.iter().find(is_reused).filter(|_| anomaly.kind == TOKEN_MISMATCH_ACCEPTED)?;
    Some(format!("{} reused another transaction’s ClientRequestToken, and was acknowledged", reused.title()))
}

/// `members` has the source of each dependency, in the same order.
pub(super) fn of(anomaly: &Anomaly, members: &[Transaction<'_>], assumed: bool) -> String {
    if assumed {
        return "Every possible order of the writes leads to a cycle, such as this one".to_owned();
    }
    let count = members.len();
    let is_miss = |edge: &&Dependency| matches!(edge.kind, Anti | Update);
    let misses = anomaly.dependencies.iter().filter(is_miss).count();
    // Starting at the first read that missed a write gives each shape one sequence of edge kinds.
    let start = anomaly.dependencies.iter().position(|edge| is_miss(&edge)).unwrap_or(0);
    let edge = |at: usize| &anomaly.dependencies[(start + at) % count];
    let member = |at: usize| &members[(start + at) % count];
    let key = |at: usize| edge(at).key.as_ref().map(key_name).unwrap_or_default();
    let (title, one, other) = (member(0).title(), &member(0).name, &member(1).name);
    let (first, second, same_key) = (key(0), key(1), edge(0).key == edge(1).key);
    let kinds: Vec<_> = (0..count).map(|at| edge(at).kind).collect();
    match kinds[..] {
        [Anti, Anti] if anomaly.kind == CONDITION_CHECK_IGNORED => {
            format!(
                "{title} and {other} both committed, but each one’s write breaks the other’s ConditionCheck"
            )
        }
        [Anti, ..] if anomaly.kind == CONDITION_CHECK_IGNORED && misses == 1 => {
            format!(
                "{title} committed, although {other} had changed {first}, which its ConditionCheck covers"
            )
        }
        [Anti | Update, RealTime | Item | Session] => {
            let pause = pause(member(1), member(0)).map(|pause| format!("{pause} ")).unwrap_or_default();
            format!("{title} missed {other}’s write to {first}, acknowledged {pause}before {one} began")
        }
        [Anti | Update, Read] if same_key => {
            format!("{title} saw {first} both before and after a write of {other}")
        }
        [Anti | Update, Read] => {
            format!("{title} saw only part of {other}: its write to {second}, but not its write to {first}")
        }
        [Anti | Update, Write | Update] if same_key => {
            format!("Lost update: {title} updated {first} without seeing {other}’s write to it")
        }
        [Anti | Update, Anti | Update] => {
            format!("Write skew: {title} and {other} both committed, but each missed the other’s write")
        }
        [Write, Write] if !same_key => {
            format!("{title} and {other} were applied in one order to {first}, and in the other to {second}")
        }
        [Read, Read] => format!("{title} and {other} each read the other’s write"),
        [Anti, Read, Anti, Read] => format!(
            "Long fork: {title} and {} saw the writes of {other} and {} in opposite orders",
            member(2).name,
            member(3).name
        ),
        _ if misses == 1 => {
            format!("{title} missed {other}’s write to {first}, although it must come after {other}")
        }
        _ => format!("No serial order explains these {count} transactions: each must come before the next"),
    }
}
