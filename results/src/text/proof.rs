//! Selects the operations of an anomaly's counterexample that reports show.

use growler_checker::verdict::Anomaly;

/// The most operations that are shown in full if a counterexample was not shrunk. A longer one may be a whole history.
const LONGEST: usize = 64;
/// How many operations are shown of a longer counterexample.
const EXCERPT: usize = 8;

/// The history indexes of the operations to show: the whole counterexample or, if it is long and was not shrunk, the `EXCERPT`
/// operations that end with the one whose response was wrong. If that one is not known, they end with the last operation.
pub(crate) fn shown_proof(anomaly: &Anomaly) -> &[u64] {
    let proof = &anomaly.ops;
    if anomaly.irreducible || proof.len() <= LONGEST {
        return proof;
    }

    let wrong = anomaly.dropped.iter().find_map(|dropped| proof.binary_search(&dropped.op?).ok());
    let end = wrong.map_or(proof.len(), |at| at + 1);
    &proof[end.saturating_sub(EXCERPT)..end]
}

#[cfg(test)]
mod tests {
    use growler_checker::verdict::{Dropped, Facet};

    use super::*;

    #[test]
    fn only_a_proof_that_was_not_shrunk_is_cut() {
        let mut anomaly = Anomaly::claim("nonlinearizable", &Vec::from_iter(0..1000));
        anomaly.dropped.push(Dropped::whole(Some(600), Facet::Reads));
        assert_eq!(shown_proof(&anomaly).len(), 1000);

        anomaly.irreducible = false;
        assert_eq!(shown_proof(&anomaly), Vec::from_iter(593..=600));
    }
}
