//! Schedules faults as a sequence of episodes, separated by quiet periods.
//!
//! Episodes fill about half of the main phase, or the requested cover if that is more. A quiet period lasts at least one minimum
//! window, if time allows.

use growler_plan::{FaultEntry, NodeName, Plan};
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::{PlanError, PlanRequest};
use crate::draw::Draw;
use crate::fault::kind::{FaultKind, OnData, OnProcesses};
use crate::fault::properties::Property;
use crate::fault::registry::{find, kinds, known};
use crate::stage::minority;

/// The longest delay between the starts of an episode's faults: 3/10 of the minimum window.
const STAGGER: [u64; 2] = [3, 10];
/// An episode and the quiet period after it take 28/10 minimum windows.
const PERIOD: [u64; 2] = [28, 10];
/// The smallest fraction of the main phase that episodes fill.
const BUSY: f64 = 0.5;
/// The most that is randomly added to that fraction.
const BUSY_SPREAD: f64 = 0.1;
/// The probability that an optional episode isolates a leader while the clocks jump.
const LEADER_MEETS_JUMP: f64 = 0.2;

/// Faults that overlap.
#[derive(Debug, Clone)]
struct Episode {
    /// In the order in which they start.
    kinds: Vec<&'static FaultKind>,
    /// They are one of the [`PAIRS`].
    paired: bool,
}

impl Episode {
    fn paired(pair: [&'static FaultKind; 2]) -> Self {
        Self { kinds: pair.to_vec(), paired: true }
    }

    fn of(kinds: Vec<&'static FaultKind>) -> Self {
        Self { kinds, paired: false }
    }

    /// Keeps only the first of the kinds that take nodes away: each may take as many as the cluster allows.
    fn keep_one_outage(&mut self) {
        let first = self.kinds.iter().copied().find(|kind| takes_nodes_away(kind));
        self.kinds.retain(|kind| !takes_nodes_away(kind) || Some(*kind) == first);
    }

    /// Its minimum duration.
    fn shortest(&self, window: u64) -> u64 {
        window + (self.kinds.len() as u64 - 1) * stagger(window)
    }
}

fn takes_nodes_away(kind: &FaultKind) -> bool {
    kind.effects.processes != OnProcesses::None || kind.effects.data != OnData::None
}

/// See [`PlanRequest::random_plan`]. `members` gives the nodes that an episode in a window may target.
pub(super) fn random(
    request: &PlanRequest,
    members: impl Fn([u64; 2]) -> Vec<NodeName>,
) -> Result<Plan, PlanError> {
    let kinds = asked_for(request)?;
    if kinds.is_empty() {
        return Ok(Plan { seed: request.seed, faults: Vec::new() });
    }
    let request = allow_for_corruption(request, &kinds)?;
    let mut rng = ChaCha8Rng::seed_from_u64(request.seed);
    let window = request.min_window_ns.max(1_000_000);
    let episodes = schedule(&request, &kinds, window, &mut rng)?;
    let mut draw = Draw::new(request, rng);
    let mut faults = Vec::new();
    for (episode, begin, end) in episodes {
        draw.among(members([begin, end]));
        faults.extend(fill(&episode, [begin, end], window, &mut draw));
    }
    faults.sort_by_key(|fault: &FaultEntry| fault.planned);
    Ok(Plan { seed: draw.request.seed, faults })
}

/// The request for the other faults: a corrupted node may stay down, so it counts against `most_away`. They keep at least one node.
fn allow_for_corruption(request: &PlanRequest, kinds: &[&FaultKind]) -> Result<PlanRequest, PlanError> {
    let mut request = request.clone();
    if let Some(kind) = kinds.iter().find(|kind| kind.has(Property::Corrupts)) {
        let nodes = request.nodes.len();
        if minority(nodes) == 0 {
            return Err(PlanError::TooFewNodes { recipe: kind.name, needed: 3, nodes });
        }
        if (2..nodes).contains(&request.can.most_away) {
            request.can.most_away -= 1;
        }
    }
    Ok(request)
}

fn asked_for(request: &PlanRequest) -> Result<Vec<&'static FaultKind>, PlanError> {
    let mut kinds = Vec::new();
    for name in &request.kinds {
        let unknown = || PlanError::UnknownFault { name: name.clone(), known: known() };
        let kind = find(name).ok_or_else(unknown)?;
        if !kinds.contains(&kind) {
            kinds.push(kind);
        }
    }
    if !kinds.is_empty() && request.nodes.is_empty() {
        return Err(PlanError::NoNodes);
    }
    if !(0.0..=0.9).contains(&request.cover) {
        return Err(PlanError::BadCover { cover: request.cover });
    }
    Ok(kinds)
}

/// The episodes of a plan, each with its beginning and its end. `window` is the minimum duration of a fault.
fn schedule(
    request: &PlanRequest,
    kinds: &[&'static FaultKind],
    window: u64,
    rng: &mut ChaCha8Rng,
) -> Result<Vec<(Episode, u64, u64)>, PlanError> {
    let [start, end] = request.window;
    let length = end.saturating_sub(start);
    let is_limited = request.can.most_away < request.nodes.len();
    let mut episodes = required_episodes(kinds, &PAIRS);
    if is_limited && request.can.most_away < 2 {
        // A pause and a kill could only hit the same node, so they take turns if there is time.
        let apart = required_episodes(kinds, &PAIRS[..1]);
        if apart.iter().map(|episode| episode.shortest(window) + window).sum::<u64>() <= length + window {
            episodes = apart;
        }
    }
    let needed: u64 = episodes.iter().map(|e| e.shortest(window)).sum();
    if needed > length {
        let kinds = kinds.iter().map(|kind| kind.name).collect::<Vec<_>>().join(", ");
        return Err(PlanError::too_short(kinds, length, needed));
    }
    let busy = request.cover.max(BUSY) + rng.random_range(0.0..BUSY_SPREAD);
    let busy = ((length as f64 * busy).ceil() as u64).clamp(needed, length);
    let count = (length + window) * PERIOD[1] / (window * PERIOD[0]);
    let mut extras = OptionalEpisodes { kinds: kinds.to_vec(), deck: Vec::new() };
    let mut all = needed;
    while (episodes.len() as u64) < count {
        let mut extra = extras.next(rng);
        if is_limited {
            extra.keep_one_outage();
        }
        all += extra.shortest(window);
        if all > busy || length - busy < episodes.len() as u64 * window {
            break;
        }
        episodes.push(extra);
    }
    episodes.shuffle(rng);
    Ok(place(episodes, request.window, busy, window, rng))
}

/// The episodes that a plan must have: one for each requested pair, and one for each remaining kind.
fn required_episodes(kinds: &[&'static FaultKind], pairs: &[[&'static FaultKind; 2]]) -> Vec<Episode> {
    let mut left = kinds.to_vec();
    let mut episodes = Vec::new();
    for &pair in pairs {
        if pair.iter().all(|kind| left.contains(kind)) {
            left.retain(|kind| !pair.contains(kind));
            episodes.push(Episode::paired(pair));
        }
    }
    episodes.extend(left.into_iter().map(|kind| Episode::of(vec![kind])));
    episodes
}

/// Kinds that deliberately overlap, in the order in which they start.
const PAIRS: [[&FaultKind; 2]; 2] = [[&kinds::PARTITION, &kinds::CLOCK], [&kinds::PAUSE, &kinds::KILL]];

fn stagger(window: u64) -> u64 {
    window * STAGGER[0] / STAGGER[1]
}

/// Generates the optional episodes. All kinds occur equally often.
struct OptionalEpisodes {
    kinds: Vec<&'static FaultKind>,
    deck: Vec<&'static FaultKind>,
}

impl OptionalEpisodes {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Episode {
        if PAIRS[0].iter().all(|kind| self.kinds.contains(kind)) && rng.random_bool(LEADER_MEETS_JUMP) {
            return Episode::paired(PAIRS[0]);
        }
        let size = match rng.random_range(0..100) {
            0..45 => 1,
            45..92 => 2,
            _ => 3,
        };
        let mut kinds = Vec::new();
        while kinds.len() < size.min(self.kinds.len()) {
            if self.deck.is_empty() {
                self.deck.clone_from(&self.kinds);
                self.deck.shuffle(rng);
            }
            match self.deck.iter().rposition(|kind| !kinds.contains(kind)) {
                Some(at) => kinds.push(self.deck.remove(at)),
                None => self.deck.clear(),
            }
        }
        Episode::of(kinds)
    }
}

/// Draws episodes one at a time, for a nemesis that decides as it runs. Each is as short as possible, and begins at zero.
pub(crate) struct Episodes {
    optional: OptionalEpisodes,
    draw: Draw,
}

impl Episodes {
    /// None if [`PlanRequest::random_plan`] would reject the request's kinds, or if it has none.
    pub(crate) fn new(request: &PlanRequest) -> Option<Self> {
        let kinds = asked_for(request).ok().filter(|kinds| !kinds.is_empty())?;
        let rng = ChaCha8Rng::seed_from_u64(request.seed);
        Some(Self {
            optional: OptionalEpisodes { kinds, deck: Vec::new() },
            draw: Draw::new(request.clone(), rng),
        })
    }

    /// See [`allow_for_corruption`].
    pub(crate) fn with_room_for_corruption(request: PlanRequest) -> PlanRequest {
        asked_for(&request).and_then(|kinds| allow_for_corruption(&request, &kinds)).unwrap_or(request)
    }

    pub(crate) fn next(&mut self, members: &[NodeName], window: u64) -> Vec<FaultEntry> {
        let mut episode = self.optional.next(&mut self.draw.rng);
        if self.draw.request.can.most_away < members.len() {
            episode.keep_one_outage();
            // A crash beside a partition may erase the only other copy in a system without disks.
            if episode.kinds.iter().any(|kind| kind.has(Property::OutlastsHeal)) {
                episode.kinds.retain(|kind| **kind != kinds::PARTITION);
            }
        }
        episode.paired |= episode.kinds == PAIRS[1];
        self.fill(&episode, members, window)
    }

    /// An episode of this kind alone.
    pub(crate) fn of_kind(&mut self, name: &str, members: &[NodeName], window: u64) -> Vec<FaultEntry> {
        self.fill(&Episode::of(Vec::from_iter(find(name))), members, window)
    }

    fn fill(&mut self, episode: &Episode, members: &[NodeName], window: u64) -> Vec<FaultEntry> {
        self.draw.among(members.to_vec());
        fill(episode, [0, episode.shortest(window)], window, &mut self.draw)
    }
}

/// Assigns times to the episodes. Together they last `busy`, with quiet periods before, between and after them.
fn place(
    episodes: Vec<Episode>,
    main: [u64; 2],
    busy: u64,
    window: u64,
    rng: &mut ChaCha8Rng,
) -> Vec<(Episode, u64, u64)> {
    let count = episodes.len() as u64;
    let least: u64 = episodes.iter().map(|e| e.shortest(window)).sum();
    let slack = share(busy - least, episodes.len(), rng);
    let calm = main[1] - main[0] - busy;
    let between = window.min(calm / (count - 1).max(1));
    let spare = share(calm - between * (count - 1), episodes.len() + 1, rng);
    let mut placed: Vec<(Episode, u64, u64)> = Vec::new();
    for (i, episode) in episodes.into_iter().enumerate() {
        let after = placed.last().map_or(main[0], |(_, _, end)| end + between);
        let begin = after + spare[i];
        let end = begin + episode.shortest(window) + slack[i];
        placed.push((episode, begin, end));
    }
    placed
}

/// Splits an amount into random parts, none of which is more than three times another.
fn share(amount: u64, parts: usize, rng: &mut ChaCha8Rng) -> Vec<u64> {
    let weights: Vec<f64> = (0..parts).map(|_| rng.random_range(0.5..1.5)).collect();
    let total: f64 = weights.iter().sum();
    let mut shares: Vec<u64> = weights.iter().map(|w| (amount as f64 * w / total).floor() as u64).collect();
    let given: u64 = shares.iter().sum();
    // Rounding down left a few nanoseconds (or, rounding up in floating point, took a few too many).
    if let Some(last) = shares.last_mut() {
        *last = (*last + amount).saturating_sub(given);
    }
    shares
}

/// Draws the faults of one episode. The first starts with the episode, at least one lasts until its end, and each starts while the
/// earlier ones are still active.
fn fill(episode: &Episode, [begin, end]: [u64; 2], window: u64, draw: &mut Draw) -> Vec<FaultEntry> {
    let mut faults: Vec<FaultEntry> = Vec::new();
    // The first of a pair lasts the whole episode, so that the second overlaps it.
    let lasting = if episode.paired { 0 } else { draw.rng.random_range(0..episode.kinds.len()) };
    let mut joins = begin;
    for (i, kind) in episode.kinds.iter().enumerate() {
        if i > 0 {
            joins += draw.rng.random_range(stagger(window) / 3..=stagger(window));
        }
        let ends = if i == lasting { end } else { draw.rng.random_range(joins + window..=end) };
        draw.kind = Some(kind.name);
        draw.pair = episode.paired.then(|| faults.iter().flat_map(|fault| fault.targets.clone()).collect());
        let (targets, detail) = (kind.draw)(draw);
        let fault = kind.name.to_owned();
        faults.push(FaultEntry {
            fault,
            targets,
            detail,
            planned: Some([joins, ends]),
            ..Default::default()
        });
    }
    faults
}
