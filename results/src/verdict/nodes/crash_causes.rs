//! The causes of a node's crash, and the sentence that lists them.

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
