//! Keeps the load away from nodes that are not members, and the final reads from corrupted nodes.

use growler_workloads::workload::{Context, Next};

/// Hides some nodes from a generator, so that it addresses its operations only to the remaining ones. The default hides none.
#[derive(Debug, Default)]
pub(crate) struct Rerouting {
    remaining: Option<Vec<usize>>,
}

impl Rerouting {
    /// Hides the nodes with the indexes `lost`, out of `nodes`, unless none would remain. An index of `nodes` or more hides none,
    /// but still makes `next` spread the clients over all nodes.
    pub(crate) fn around(lost: &[usize], nodes: usize) -> Self {
        let remaining: Vec<_> = (0..nodes).filter(|node| !lost.contains(node)).collect();
        Self { remaining: (!lost.is_empty() && !remaining.is_empty()).then_some(remaining) }
    }

    /// The indexes by which the generator knows those of these nodes that remain.
    pub(crate) fn visible(&self, nodes: Vec<usize>) -> Vec<usize> {
        let Some(remaining) = &self.remaining else { return nodes };
        nodes.iter().filter_map(|node| remaining.iter().position(|other| other == node)).collect()
    }

    /// Calls `generate` with a context that counts only the remaining nodes, and addresses its operation to one of them: the one
    /// that it chose, or else one by client number. If the rerouting is the default, returns the result of `generate` unchanged.
    pub(crate) fn next(&self, generate: impl FnOnce(&Context) -> Next, context: &Context) -> Next {
        let Some(remaining) = &self.remaining else { return generate(context) };
        let mut next = generate(&Context { nodes: remaining.len(), ..*context });
        if let Next::Op(op) = &mut next {
            op.node = Some(remaining[op.node.unwrap_or(context.client as usize) % remaining.len()]);
        }
        next
    }
}
