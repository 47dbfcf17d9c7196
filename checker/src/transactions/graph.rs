//! The isolation check's graph of dependencies between transactions, and its strongly connected components.
//!
//! There is a node per transaction and a few times as many edges, stored in two arrays. *Joints* are auxiliary nodes that
//! only forward ([`Relation::On`]), so 1,000 readers can precede 1,000 writers with 2,000 edges instead of a million. The
//! edge into a joint labels the whole path through it.
//!
//! Nothing here recurses, because a session forms a chain that can be as long as the history.

/// The kind of an edge: why its source transaction ("it") precedes its target ("the other"). The first three are Adya's
/// dependencies ("Weak Consistency", 1999, §4.4.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u32)]
pub(crate) enum Relation {
    /// It wrote a version, and the other a later one (ww).
    Write,
    /// The other read its write (wr).
    Read,
    /// It missed the other's write (rw).
    Anti,
    /// It missed the other's write to a key that it also wrote. Snapshot isolation and above forbid overwriting an unseen
    /// version, so there this is a `ww` edge. Weaker levels ignore it.
    Update,
    /// One client issued both, in this order.
    Session,
    /// It completed before the other began, and they share an item.
    Item,
    /// It completed before the other began.
    RealTime,
    /// From a joint to its successor.
    On,
}

impl Relation {
    const ALL: [Self; 8] = [
        Self::Write,
        Self::Read,
        Self::Anti,
        Self::Update,
        Self::Session,
        Self::Item,
        Self::RealTime,
        Self::On,
    ];

    /// Its bit in a set of relations.
    pub(crate) const fn bit(self) -> u32 {
        1 << self as u32
    }
}

/// The label of an edge: its relation and the number of the key that it is about, packed into 32 bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Label(u32);

impl Label {
    const KEYS: u32 = 3;

    /// Packs a relation and a key into a label. The key is truncated to 29 bits, which affects only the explanation of an edge.
    pub(crate) fn new(relation: Relation, key: u32) -> Self {
        Self(key << Self::KEYS | relation as u32)
    }

    pub(crate) fn relation(self) -> Relation {
        Relation::ALL[(self.0 & ((1 << Self::KEYS) - 1)) as usize]
    }

    pub(crate) fn key(self) -> u32 {
        self.0 >> Self::KEYS
    }
}

/// An edge of the graph: the node `from` precedes the node `to`, for the reason in `label`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Edge {
    pub(crate) from: u32,
    pub(crate) to: u32,
    pub(crate) label: Label,
}

/// The edge list and node count of a graph under construction.
#[derive(Debug, Default)]
pub(crate) struct Edges {
    pub(crate) all: Vec<Edge>,
    pub(crate) nodes: u32,
}

impl Edges {
    pub(crate) fn new(nodes: u32) -> Self {
        Self::with_room(nodes, 0)
    }

    /// An empty edge list for `nodes` nodes, with capacity for `edges` edges. Growing the vector would temporarily double its
    /// memory.
    pub(crate) fn with_room(nodes: u32, edges: usize) -> Self {
        Self { all: Vec::with_capacity(edges), nodes }
    }

    /// Adds an edge, unless it is a self-loop.
    pub(crate) fn add(&mut self, from: u32, to: u32, relation: Relation, key: u32) {
        if from != to {
            self.all.push(Edge { from, to, label: Label::new(relation, key) });
        }
    }

    pub(crate) fn joint(&mut self) -> u32 {
        self.nodes += 1;
        self.nodes - 1
    }
}

/// Adjacency lists in compressed sparse row form.
#[derive(Debug, Clone)]
pub(crate) struct Graph {
    starts: Vec<u32>,
    targets: Vec<(u32, Label)>,
}

impl Graph {
    /// Groups the edges by source node in linear time, keeping their order within each group.
    pub(crate) fn new(edges: &Edges) -> Self {
        let mut starts = vec![0_u32; edges.nodes as usize + 2];
        for edge in &edges.all {
            starts[edge.from as usize + 2] += 1;
        }
        for node in 2..starts.len() {
            starts[node] += starts[node - 1];
        }
        let mut targets = vec![(0, Label(0)); edges.all.len()];
        for edge in &edges.all {
            let slot = &mut starts[edge.from as usize + 1];
            targets[*slot as usize] = (edge.to, edge.label);
            *slot += 1;
        }
        starts.pop();
        Self { starts, targets }
    }

    pub(crate) fn nodes(&self) -> usize {
        self.starts.len() - 1
    }

    /// Disables the edges from `node` for whose target and label `is_cut` is true. Each becomes a self-loop labelled
    /// `Relation::On`.
    pub(crate) fn cut(&mut self, node: u32, is_cut: impl Fn(u32, Label) -> bool) {
        let edges = self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize;
        for edge in self.targets[edges].iter_mut().filter(|(to, label)| is_cut(*to, *label)) {
            *edge = (node, Label::new(Relation::On, 0));
        }
    }

    /// The target and the label of each edge that begins at `node`.
    pub(crate) fn from(&self, node: u32) -> &[(u32, Label)] {
        &self.targets[self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize]
    }
}

/// A frame of the depth-first search: its node, its next edge, and whether no earlier node has been reached from it.
struct Frame {
    node: u32,
    next: u32,
    is_root: bool,
}

/// The number of each node's strongly connected component, in a graph of `nodes` nodes. The numbers never decrease along an
/// edge. `next(node, cursor)` returns the node's neighbour at the cursor, which starts at 0, and advances the cursor, or
/// returns `None` after the last edge.
///
/// Tarjan's algorithm with one number per node (Pearce, "A Space-Efficient Algorithm for Finding Strongly Connected
/// Components", 2016). Linear time.
pub(crate) fn components(nodes: usize, next: impl Fn(u32, &mut u32) -> Option<u32>) -> Vec<u32> {
    // 0: unvisited. Small numbers: on the stack. Large numbers: the component, counting down.
    let mut number = vec![0_u32; nodes];
    let (mut index, mut component) = (1_u32, nodes as u32);
    let (mut open, mut path) = (Vec::<u32>::new(), Vec::<Frame>::new());
    for start in 0..nodes as u32 {
        if number[start as usize] != 0 {
            continue;
        }
        number[start as usize] = index;
        index += 1;
        path.push(Frame { node: start, next: 0, is_root: true });
        while let Some(frame) = path.last_mut() {
            let node = frame.node;
            if let Some(to) = next(node, &mut frame.next) {
                if number[to as usize] == 0 {
                    number[to as usize] = index;
                    index += 1;
                    path.push(Frame { node: to, next: 0, is_root: true });
                } else if number[to as usize] < number[node as usize] {
                    number[node as usize] = number[to as usize];
                    frame.is_root = false;
                }
                continue;
            }
            let is_root = frame.is_root;
            path.pop();
            let own = number[node as usize];
            if is_root {
                index -= 1;
                while let Some(member) = open.pop_if(|member| number[*member as usize] >= own) {
                    number[member as usize] = component;
                    index -= 1;
                }
                number[node as usize] = component;
                component -= 1;
            } else {
                open.push(node);
            }
            if let Some(parent) = path.last_mut()
                && number[node as usize] < number[parent.node as usize]
            {
                number[parent.node as usize] = number[node as usize];
                parent.is_root = false;
            }
        }
    }
    number
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(nodes: u32, pairs: &[(u32, u32)]) -> Vec<u32> {
        let mut edges = Edges::new(nodes);
        pairs.iter().for_each(|&(from, to)| edges.add(from, to, Relation::Write, 0));
        let graph = Graph::new(&edges);
        components(graph.nodes(), |node, next| {
            let to = graph.from(node).get(*next as usize)?.0;
            *next += 1;
            Some(to)
        })
    }

    #[test]
    fn nodes_that_reach_each_other_have_one_number() {
        let found = of(6, &[(0, 1), (1, 2), (2, 0), (2, 3), (3, 4), (4, 3), (5, 0)]);
        assert!(found[0] == found[1] && found[1] == found[2]);
        assert!(found[3] == found[4] && found[3] != found[0]);
        assert!(found[5] != found[0] && found[5] != found[3]);
    }

    #[test]
    fn components_are_those_of_the_definition() {
        let mut state = 7_u64;
        let mut random = |below: u32| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as u32 % below
        };
        for _ in 0..2_000 {
            let nodes = 1 + random(7);
            let pairs: Vec<_> = (0..random(12)).map(|_| (random(nodes), random(nodes))).collect();
            let mut reaches = vec![vec![false; nodes as usize]; nodes as usize];
            (0..nodes as usize).for_each(|node| reaches[node][node] = true);
            for _ in 0..nodes {
                for &(from, to) in &pairs {
                    for start in &mut reaches {
                        start[to as usize] |= start[from as usize];
                    }
                }
            }
            let found = of(nodes, &pairs);
            for one in 0..nodes as usize {
                for other in 0..nodes as usize {
                    let together = reaches[one][other] && reaches[other][one];
                    assert_eq!(found[one] == found[other], together, "{pairs:?}: {found:?}");
                }
            }
        }
    }

    #[test]
    fn a_chain_may_be_as_long_as_a_history() {
        let nodes = 1_000_000;
        let mut pairs: Vec<_> = (1..nodes).map(|node| (node - 1, node)).collect();
        pairs.push((nodes - 1, 0));
        let found = of(nodes, &pairs);
        assert!(found.iter().all(|component| *component == found[0]));
    }
}
