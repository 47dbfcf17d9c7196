//! The targets of a fault that names its links. The links decide what is hit, and a plan file's `targets` may disagree.

use std::cmp::Reverse;

use growler_plan::{CLIENTS, Grudge, NodeName};

use crate::fault::kind::{Injected, with};
use crate::network::grudge::directions;

/// Keeps the planned targets if each is on a link and each link has one. Otherwise they are replaced by nodes of which that is
/// true, and the detail records the substitution.
pub(super) fn on_links(planned: Injected, links: &Grudge) -> Injected {
    let mut links: Vec<[&NodeName; 2]> = directions(links).map(<[_; 2]>::from).collect();
    let is_planned = |node: &NodeName| planned.targets.contains(node);
    let are_hit = planned.targets.iter().all(|node| links.iter().any(|link| link.contains(&node)));
    if are_hit && links.iter().all(|link| link.iter().any(|end| is_planned(end))) {
        return planned;
    }
    let mut targets = Vec::new();
    loop {
        let count = |node| links.iter().filter(|link| link.contains(&node)).count();
        let ends = links.iter().flatten().copied().filter(|end| *end != CLIENTS);
        let Some(busiest) = ends.max_by_key(|&end| (count(end), is_planned(end), Reverse(end))) else {
            break;
        };
        links.retain(|link| !link.contains(&busiest));
        targets.push(busiest.clone());
    }
    targets.sort();
    match planned.targets.is_empty() {
        true => Injected { targets, ..planned },
        false => Injected { targets, detail: with(&planned.detail, "instead_of", &planned.targets) },
    }
}
