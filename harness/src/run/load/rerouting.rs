//! Keeps the load away from nodes that are not members, and the final reads from corrupted nodes.

use growler_workloads::workload::{Context, Next};

/// Shows a generator a cluster that consists of the remaining nodes. The default hides none.
#[derive(Debug, Default)]
pub(crate) struct Rerouting {
    remaining: Option<Vec<usize>>,
}

impl Rerouting {
    /// Hides the nodes with the indexes `lost`, out of `nodes`. An index of `nodes` or more hides none, but still makes
    /// `next` spread the clients over all nodes.
    pub(crate) fn around(lost: &[usize], nodes: usize) -> Self {
        let remaining: Vec<_> = (0..nodes).filter(|node| !lost.contains(node)).collect();
        Self { remaining: (!lost.is_empty() && !remaining.is_empty()).then_some(remaining) }
    }

    /// The operation that `generate` gives, addressed to a remaining node.
    pub(crate) fn next(&self, generate: impl FnOnce(&Context) -> Next, context: &Context) -> Next {
        let Some(remaining) = &self.remaining else { return generate(context) };
        let mut next = generate(&Context { nodes: remaining.len(), ..*context });
        if let Next::Op(op) = &mut next {
            op.node = Some(remaining[op.node.unwrap_or(context.client as usize) % remaining.len()]);
        }
        next
    }
}
