//! Names the links whose cuts may have had no effect, for runs and for `doctor`.
//!
//! A *cut* is a fault that blocks a link between nodes. It *leaks* if their traffic takes a route that growler does not control.

use std::collections::BTreeSet;

use growler_checker::finding::{Note, NoteKind};
use growler_nemesis::fault::network::cut_links::{LinkDoubts, NodePair};
use growler_plan::Plan;

use crate::target::cluster::OwnCluster;

impl OwnCluster {
    /// Notes on the cuts of an executed plan that leaked, or that stopped no traffic and so may have. Only a cluster file's nodes
    /// can have routes unknown to growler.
    pub(crate) fn link_notes(plan: &Plan) -> Vec<Note> {
        sentences(plan).into_iter().map(|text| Note::new(NoteKind::NotReached, text)).collect()
    }
}

pub(super) fn sentences(plan: &Plan) -> Vec<String> {
    let LinkDoubts { unseen, bypassed } = LinkDoubts::of(plan);
    let mut sentences = Vec::new();

    if !bypassed.is_empty() {
        sentences.push(format!(
            "a partition leaked {}: the nodes stayed connected through other addresses; list them all in `ip`",
            name(&bypassed)
        ));
    }
    if !unseen.is_empty() {
        sentences.push(format!(
            "no partition stopped traffic {}: there was none, or it took another route",
            name(&unseen)
        ));
    }
    sentences
}

fn name(links: &BTreeSet<NodePair>) -> String {
    let names: Vec<_> = links.iter().map(|[first, second]| format!("between {first} and {second}")).collect();
    names.join(", ")
}

#[cfg(test)]
mod tests {
    use growler_plan::FaultEntry;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_link_is_named_if_it_leaked_or_no_partition_confirmed_it() {
        let links = [
            json!({ "a": { "b": "unseen", "c": "unseen", "d": "bypassed" } }),
            json!({ "a": { "b": "confirmed", "d": "confirmed" } }),
            json!(null),
        ];
        let faults =
            links.map(|links| FaultEntry { evidence: json!({ "links": links }), ..FaultEntry::default() });

        let found = sentences(&Plan { seed: 0, faults: faults.into() });
        assert!(found[0].contains("leaked between a and d:"), "{found:?}");
        assert!(found[1].contains("traffic between a and c:"), "{found:?}");
    }
}
