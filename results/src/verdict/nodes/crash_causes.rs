//! What a node's failure may mean, the causes of a crash, and the sentence that lists them.

/// The classification of one exit, failed start or alarm of a node: a crash, a possible crash, or harmless.
#[derive(Debug)]
pub(super) enum Judgement {
    Crash(Cause),
    /// A crash that a disk fault allows, with a clause that begins with "it".
    Allowed(String),
    /// The node may be down through no fault of its own, which excuses its outage. The text follows the node's name.
    Undecided(String),
    /// The node is still down, perhaps without a crash. Its outage is not excused.
    StillDown(String),
    /// A crash looks like a manager's ordinary restart here, so the run does not claim that no node crashed.
    Unchecked(String),
    /// A restart that nothing explains, and that may have been a crash. The run cannot pass.
    Unknown(String),
    Note(String),
    /// The manager has restarted another process.
    Restart,
    Expected,
}

/// One cause of a node's crash, by the source of the evidence. Each holds a clause that begins with "it" or "its".
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// Growler observed it, and has no log of it.
    Seen(String),
    /// Growler observed it, and the node's log in the run's directory says more.
    Logged(String),
    /// The error of a start that failed. It ends with its own reference to a log.
    Reported(String),
}

/// Joins the distinct causes of a node's crash with semicolons, the `Reported` ones last. If one is `Logged` and none is
/// `Reported`, the sentence ends with the path of the node's log.
pub(super) fn sentence(node: &str, causes: &[Cause]) -> String {
    let mut observed = Vec::new();
    let mut reported = Vec::new();
    for cause in causes {
        let (list, clause) = match cause {
            Cause::Seen(clause) | Cause::Logged(clause) => (&mut observed, clause),
            Cause::Reported(clause) => (&mut reported, clause),
        };
        if !list.contains(clause) {
            list.push(clause.clone());
        }
    }

    let is_logged = causes.iter().any(|cause| matches!(cause, Cause::Logged(_)));
    if is_logged && reported.is_empty() {
        observed.push(format!("its log is nodes/{node}/node.log"));
    }
    [observed, reported].concat().join("; ")
}
