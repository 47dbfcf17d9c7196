//! The rounds of one checkpoint. A round reads each remaining key through every node.
//!
//! The first waits for the open writes of those keys. Reads are provisional (`checkpoint`) or `final`, and only final ones can prove
//! a violation. After a round, a key goes on as follows:
//!
//! | its responses | during the load | in the last checkpoint |
//! |---|---|---|
//! | agree, and lack no owed write | it has converged | a final round once no other key waits, unless this was one |
//! | differ or lack one, before the deadline | another round; the load pauses | another round |
//! | the same, after the deadline | a final round, and it is closed | the same |
//! | the same, if the user set no deadline and the replicas are still coming closer | it is closed without final reads | the same |
//! | one is missing | another round, and in the end the next checkpoint | as if they differed |

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use growler_checker::history::{CHECKPOINT, Event, EventType, FINAL, Key, REPLICA_READ};

use super::ledger::Ledger;
use super::target::{Response, Stage, Target};
use super::{SETTLES_WITHIN, Through, UNDER_LOAD};
use crate::generator::{GIVE_UP_AFTER, IDLE, refused_by_cap};
use crate::workload::{Context, Deadline, Invocation, Next};

/// The pause between two rounds is the wait so far divided by this, within these limits.
const PAUSE_DIVISOR: u32 = 20;
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// How long open writes are waited for. They have deadlines of their own, mostly shorter.
const LONGEST_WRITE: Duration = Duration::from_secs(10);

/// The replicas are still coming closer if they did so in the last part of the deadline: one in this many.
const RECENT_PART: u32 = 3;

/// The most rounds in a row that must agree before ordinary reads show that a key has converged.
const DOUBTS_MAX: u32 = 4;

#[derive(Debug)]
pub(super) struct Rounds {
    through: Through,
    deadline: Deadline,
    is_last: bool,
    targets: Vec<Target>,
    /// Of this round, what is still to be read: a target, and which of its slots.
    pending: VecDeque<(usize, usize)>,
    open: BTreeMap<u64, (usize, usize)>,
    now: Duration,
    /// When the first read was asked for.
    asked: Option<Duration>,
    /// When the first round began.
    began: Option<Duration>,
    /// Since when there has been no load. The deadline counts from here.
    paused: Option<Duration>,
    /// When the next round begins. None during one.
    round_at: Option<Duration>,
    /// When a read was last served, or this round began.
    served: Duration,
    /// The least total distance of any round so far, and when a round last lowered it.
    closest: usize,
    came_closer: Option<Duration>,
    has_had_round: bool,
    is_capped: bool,
}

impl Rounds {
    /// The rounds of these keys, each with its ordinary eventual read.
    pub(super) fn new(
        reads: impl Iterator<Item = (Key, Invocation)>,
        through: Through,
        deadline: Deadline,
        is_last: bool,
    ) -> Self {
        Self {
            through,
            deadline,
            is_last,
            targets: reads.map(|(key, read)| Target::new(key, read)).collect(),
            pending: VecDeque::new(),
            open: BTreeMap::new(),
            now: Duration::ZERO,
            asked: None,
            began: None,
            paused: None,
            round_at: None,
            served: Duration::ZERO,
            closest: 0,
            has_had_round: false,
            came_closer: None,
            is_capped: false,
        }
    }

    pub(super) fn pauses_load(&self) -> bool {
        self.paused.is_some()
    }

    /// The keys that are closed, and those that a later checkpoint must read again.
    pub(super) fn into_keys(self) -> (Vec<Key>, Vec<Key>) {
        let open = self.targets.into_iter().filter(|target| target.stage != Stage::Converged);
        let (closed, undecided): (Vec<_>, Vec<_>) = open.partition(|target| target.stage == Stage::Closed);
        let keys = |targets: Vec<Target>| targets.into_iter().map(|target| target.key).collect();
        (keys(closed), keys(undecided))
    }

    /// The next read for this worker.
    pub(super) fn next(&mut self, context: &Context, ledger: &Ledger) -> Next {
        let nodes = context.nodes.max(1);
        self.now = self.now.max(context.time);
        // A worker has one operation open: if it asks again, its last one was never sent.
        if let Some(unsent) = self.open.remove(&context.client) {
            self.pending.push_front(unsent);
        }
        if self.began.is_none() && !self.begins(ledger) {
            return Next::Wait(IDLE);
        }
        let is_unserved = self.round_at.is_none() && self.now.saturating_sub(self.served) >= GIVE_UP_AFTER;
        if self.is_capped || is_unserved {
            return Next::Done;
        }

        if self.round_at.is_none() && self.pending.is_empty() && self.open.is_empty() {
            self.end_round();
        }
        if let Some(at) = self.round_at {
            if self.now < at {
                return Next::Wait(at - self.now);
            }
            self.begin_round(nodes);
        }
        match self.pending.pop_front() {
            Some(asked) => {
                self.open.insert(context.client, asked);
                Next::Op(self.read(asked, nodes))
            }
            None if self.open.is_empty() => Next::Done,
            None => Next::Wait(IDLE),
        }
    }

    /// Takes an event.
    pub(super) fn update(&mut self, event: &Event, ledger: &Ledger) {
        let client = event.session().filter(|_| event.kind != EventType::Invoke);
        let Some((target, slot)) = client.and_then(|client| self.open.remove(&client)) else { return };
        let target = &mut self.targets[target];
        let response = Response::of(event, || ledger.missing(&target.key, event));
        if response != Response::Unknown {
            self.served = self.now;
        }
        self.is_capped |= refused_by_cap(event);
        target.responses[slot] = response;
    }

    /// Schedules the first round, unless it must still wait for a write.
    fn begins(&mut self, ledger: &Ledger) -> bool {
        let now = self.now;
        let writing: BTreeSet<&Key> = ledger.being_written().collect();
        let is_written =
            !writing.is_empty() && self.targets.iter().any(|target| writing.contains(&target.key));
        if is_written && now < *self.asked.get_or_insert(now) + LONGEST_WRITE {
            return false;
        }
        (self.began, self.round_at, self.paused) = (Some(now), Some(now), self.is_last.then_some(now));
        true
    }

    fn begin_round(&mut self, nodes: usize) {
        (self.round_at, self.served) = (None, self.now);
        let slots = self.through.slots(nodes);
        for (i, target) in
            self.targets.iter_mut().enumerate().filter(|(_, target)| target.stage.needs_round())
        {
            target.responses.resize(slots, Response::Unknown);
            for slot in 0..slots {
                if target.responses[slot] != Response::NoReplica {
                    target.responses[slot] = Response::Unknown;
                    self.pending.push_back((i, slot));
                }
            }
        }
    }

    /// Moves each key of the finished round to its next stage, and schedules another round if one needs it.
    fn end_round(&mut self) {
        let now = self.now;
        let began = self.began.unwrap_or(now);
        let is_first = !std::mem::replace(&mut self.has_had_round, true);
        let of_round = self.targets.iter().filter(|target| target.stage.needs_round());
        let distance: usize = of_round.map(|target| target.distance().unwrap_or(1)).sum();
        self.note_progress();

        for at in 0..self.targets.len() {
            if self.targets[at].stage.needs_round() {
                self.advance(at, began);
            }
        }

        if self.targets.iter().all(|target| target.stage != Stage::Waiting) {
            let agreed = self.targets.iter_mut().filter(|target| target.stage == Stage::Agreed);
            agreed.for_each(|target| target.stage = Stage::Confirming);
        }
        let has = |stage| self.targets.iter().any(|target| target.stage == stage);
        let (is_waiting, is_confirming, is_overdue) =
            (has(Stage::Waiting), has(Stage::Confirming), has(Stage::Overdue));
        if is_waiting && distance > 0 && !is_first && now >= began + UNDER_LOAD {
            self.paused.get_or_insert(now);
        }

        let pause = match distance {
            0 => PAUSE_MIN,
            _ => (now.saturating_sub(began) / PAUSE_DIVISOR).clamp(PAUSE_MIN, PAUSE_MAX),
        };
        // The ledger does not know every order that the checks do, so ordinary final reads wait until stale responses are over.
        let is_early = self.is_last && self.through == Through::Reads;
        let earliest = if is_early { began + SETTLES_WITHIN } else { now };
        self.round_at = (is_waiting || is_confirming || is_overdue).then(|| (now + pause).max(earliest));
    }

    /// Notes whether the replicas have come closer. A missing response says nothing about that.
    fn note_progress(&mut self) {
        let (mut total, mut is_new) = (0, false);
        for target in &mut self.targets {
            let distance = target.distance().filter(|_| target.stage.needs_round());
            is_new |= distance.is_some() && target.known_distance.is_none();
            target.known_distance = distance.or(target.known_distance);
            total += target.known_distance.unwrap_or(0);
        }
        if !is_new && total < self.closest {
            self.came_closer = Some(self.now);
        }
        self.closest = if is_new { total } else { total.min(self.closest) };
    }

    fn advance(&mut self, at: usize, began: Duration) {
        let Deadline { wait, is_bound } = self.deadline;
        let is_late = self.paused.is_some_and(|paused| self.now >= paused.saturating_add(wait));
        let is_coming_closer = self.came_closer.is_some_and(|then| self.now < then + wait / RECENT_PART);
        let is_given_up = self.now >= began + GIVE_UP_AFTER.min(wait);

        let target = &mut self.targets[at];
        target.stage = match (target.stage, target.distance()) {
            (Stage::Confirming | Stage::Overdue, Some(0)) => Stage::Converged,
            (Stage::Overdue, _) => Stage::Closed,
            (_, Some(0)) if target.doubts > 1 => {
                target.doubts -= 1;
                Stage::Waiting
            }
            (_, Some(0)) if self.is_last => Stage::Agreed,
            (_, Some(0)) => Stage::Converged,
            (_, None) if !self.is_last && is_given_up => Stage::Undecided,
            (Stage::Waiting, Some(_)) if is_late && is_coming_closer && !is_bound => Stage::Closed,
            (Stage::Waiting, _) if is_late => Stage::Overdue,
            (_, distance) => {
                let is_doubtful = distance.is_some() && self.through == Through::Reads;
                target.doubts = (target.doubts + u32::from(is_doubtful)).min(DOUBTS_MAX);
                Stage::Waiting
            }
        };
    }

    fn read(&self, (target, slot): (usize, usize), nodes: usize) -> Invocation {
        let Target { read, stage, .. } = &self.targets[target];
        let via = if *stage == Stage::Waiting { CHECKPOINT } else { FINAL };
        let read = Invocation { via: Some(via.into()), node: Some(slot % nodes), ..read.clone() };
        match self.through {
            Through::Replicas => Invocation { f: REPLICA_READ.into(), consistency: None, ..read },
            Through::Reads => read,
        }
    }
}
