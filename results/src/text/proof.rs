//! The part of a proof that reports show.

use growler_checker::verdict::Anomaly;

/// A longer proof that was not shrunk may be a whole history.
const LONGEST: usize = 64;
/// The number of operations that are shown of it.
const EXCERPT: usize = 8;

/// The whole proof, or of a long one that was not shrunk, the operations that lead up to the wrong response.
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
