//! The variants of each kind of fault, such as the shapes of a partition. They are those that the random planner draws.

use growler_plan::{FaultEntry, NodeName};

use crate::draw::PlanRequest;
use crate::planner::Episodes;
use crate::scenario::catalogue::{KILL, PAUSE, POWER_LOSS};

/// Variants are dealt from a deck, so this many draws show all of them.
const DRAWS: usize = 48;

/// Their variants differ only in their targets, and the built-in scenarios choose those better.
const AIMED_BY_ROLE: [&str; 3] = [KILL, PAUSE, POWER_LOSS];

/// Each kind of the request that has several variants, with each of them.
pub(super) fn of(request: &PlanRequest) -> Vec<(String, String)> {
    let Some(mut episodes) = Episodes::new(request) else { return Vec::new() };

    let mut all = Vec::new();
    for kind in request.kinds.iter().filter(|kind| !AIMED_BY_ROLE.contains(&kind.as_str())) {
        let mut names = Vec::new();
        for _ in 0..DRAWS {
            let faults = episodes.of_kind(kind, &request.nodes, request.min_window_ns);
            names.extend(variant(&faults).filter(|name| !names.contains(name)));
        }
        if names.len() > 1 {
            all.extend(names.into_iter().map(|name| (kind.clone(), name)));
        }
    }
    all
}

/// An episode of this variant that lasts so long. None if these members allow none.
pub(super) fn draw(
    episodes: &mut Episodes,
    (kind, name): (&str, &str),
    members: &[NodeName],
    length_ns: u64,
) -> Option<Vec<FaultEntry>> {
    let mut draws = (0..DRAWS).map(|_| episodes.of_kind(kind, members, length_ns));
    draws.find(|faults| variant(faults).as_deref() == Some(name))
}

fn variant(faults: &[FaultEntry]) -> Option<String> {
    faults.first()?.facts().variant
}
