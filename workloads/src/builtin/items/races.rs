//! Provokes races: two clients start together, on fresh keys, with conditions that cannot both be true.
//!
//! A server may lock an item for one API call and not for another, or lock only items that exist. So each *pairing* of two calls
//! races on absent items, and as often on present ones. A load that picks its keys at random rarely does either.
//!
//! The generator builds each [`Race`]. [`Races`] decides which is due, hands out its operations, and sees whether it took place.

use std::collections::VecDeque;

use growler_checker::history::{CONDITION_FAILED, Process};

use crate::generator::prelude::*;
use crate::race_source::RaceSource;

/// The races of one run, over all pairings. Each adds keys to the final reads.
const RACES_MAX: u32 = 600;

/// A pairing whose races fail is tried up to so many times as often as its share.
const TRIES_PER_RACE: u32 = 3;

/// The ordinary operations between the starts of two races.
const SPACING: u32 = 5;

/// Races in progress at a time. Their clients leave the ordinary load.
const ACTIVE_MAX: usize = 4;

/// The errors with which a server turns away the loser of a race.
const DEFEATS: [&str; 3] = [CONDITION_FAILED, "TransactionConflictException", "TransactionCanceledException"];

/// About how many races a load of so many operations has. A race has two or three operations of its own.
pub(super) fn count(operations: f64) -> f64 {
    (operations / (f64::from(SPACING) + 2.5)).min(RACES_MAX.into())
}

/// Two ways to send a write, by their `via`, and the state that they find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Pairing {
    pub(super) ways: [&'static str; 2],
    pub(super) is_present: bool,
}

/// The operations of one race. Each has a value of its own.
pub(super) struct Race {
    /// Creates the items, if they are to be present.
    pub(super) set_up: Option<Invocation>,
    pub(super) rivals: [Invocation; 2],
    /// A read that follows the first rival to succeed, while the other may still be committing.
    pub(super) read: Option<Invocation>,
}

struct Tally {
    pairing: Pairing,
    begun: u32,
    /// The races that took place: both rivals overlapped, and the server evaluated both.
    raced: u32,
}

/// An operation of a race that has not completed.
struct Pending {
    op: Invocation,
    /// Set once it is invoked.
    process: Option<Process>,
}

/// A race in progress.
struct Active {
    tally: usize,
    /// The rivals, until the set-up has succeeded.
    waiting: Option<[Invocation; 2]>,
    pending: Vec<Pending>,
    read: Option<Invocation>,
    /// Whether it can still count as having taken place.
    is_sound: bool,
}

#[derive(Default)]
pub(super) struct Races {
    tallies: Vec<Tally>,
    active: Vec<Active>,
    /// The rivals that can start.
    ready: VecDeque<[Invocation; 2]>,
    /// The rival of the operation that was handed out last.
    second: Option<Invocation>,
    /// Set-ups and reads.
    others: VecDeque<Invocation>,
    since_last_race: u32,
}

impl Pending {
    fn of(op: &Invocation) -> Self {
        Self { op: op.clone(), process: None }
    }
}

impl Races {
    /// Races for each of these pairs of ways.
    pub(super) fn new(pairs: impl IntoIterator<Item = [&'static str; 2]>) -> Self {
        let pairings =
            pairs.into_iter().flat_map(|ways| [false, true].map(|is_present| Pairing { ways, is_present }));
        Self {
            tallies: pairings.map(|pairing| Tally { pairing, begun: 0, raced: 0 }).collect(),
            ..Self::default()
        }
    }

    /// The pairing whose race should begin now, if any.
    pub(super) fn due(&self) -> Option<Pairing> {
        if self.since_last_race < SPACING || self.active.len() >= ACTIVE_MAX {
            return None;
        }
        let share = RACES_MAX.checked_div(self.tallies.len() as u32)?;
        let open =
            self.tallies.iter().filter(|tally| tally.raced < share && tally.begun < share * TRIES_PER_RACE);
        // A pairing that a fault has spoiled goes first, since "kept" needs each to take place once.
        open.min_by_key(|tally| (tally.raced > 0, tally.begun)).map(|tally| tally.pairing)
    }

    pub(super) fn begin(&mut self, pairing: Pairing, Race { set_up, rivals, read }: Race) {
        let Some(tally) = self.tallies.iter().position(|tally| tally.pairing == pairing) else { return };
        self.tallies[tally].begun += 1;
        self.since_last_race = 0;

        let mut active = Active { tally, waiting: Some(rivals), pending: Vec::new(), read, is_sound: true };
        match set_up {
            Some(set_up) => {
                active.pending.push(Pending::of(&set_up));
                self.others.push_back(set_up);
            }
            None => self.ready.extend(active.start()),
        }
        self.active.push(active);
    }

    /// The next operation of a race. None if an ordinary one is due.
    pub(super) fn next(&mut self) -> Option<Invocation> {
        if let Some(second) = self.second.take() {
            return Some(second);
        }
        if let Some([first, second]) = self.ready.pop_front() {
            self.second = Some(second);
            return Some(first);
        }

        let other = self.others.pop_front();
        self.since_last_race = self.since_last_race.saturating_add(u32::from(other.is_none()));
        other
    }

    pub(super) fn update(&mut self, event: &Event) {
        if event.kind == EventType::Invoke {
            let is_it = |op: &Invocation| op.key == event.key && op.f == event.f && op.value == *event.value;
            let mut all = self.active.iter_mut().flat_map(|active| &mut active.pending);
            if let Some(pending) = all.find(|pending| pending.process.is_none() && is_it(&pending.op)) {
                pending.process = Some(event.process);
            }
            return;
        }

        let is_completed = |pending: &Pending| pending.process == Some(event.process);
        let Some(at) = self.active.iter().position(|active| active.pending.iter().any(is_completed)) else {
            return;
        };
        let active = &mut self.active[at];
        active.pending.retain(|pending| !is_completed(pending));

        let is_ok = event.kind == EventType::Ok;
        if active.waiting.is_none() {
            let has_overlapped = active.pending.iter().all(|rival| rival.process.is_some());
            active.is_sound &= has_overlapped && (is_ok || is_defeat(event));
            self.others.extend(active.read.take_if(|_| is_ok));
        } else if is_ok {
            self.ready.extend(active.start());
        } else {
            active.is_sound = false;
        }

        if active.pending.is_empty() {
            let ended = self.active.swap_remove(at);
            self.tallies[ended.tally].raced += u32::from(ended.is_sound);
        }
    }
}

impl Active {
    /// Returns the rivals, which are pending from now on.
    fn start(&mut self) -> Option<[Invocation; 2]> {
        let rivals = self.waiting.take()?;
        self.pending.extend(rivals.iter().map(Pending::of));
        Some(rivals)
    }
}

impl RaceSource for Races {
    fn is_next(&self) -> bool {
        self.second.is_none() && !self.ready.is_empty()
    }

    fn missing(&self) -> Vec<String> {
        let describe = |&Pairing { ways: [one, other], is_present }: &Pairing| {
            format!("{one} against {other} on {} item", if is_present { "an existing" } else { "an absent" })
        };
        self.tallies.iter().filter(|tally| tally.raced == 0).map(|tally| describe(&tally.pairing)).collect()
    }
}

fn is_defeat(event: &Event) -> bool {
    event.kind == EventType::Fail && event.error_name().is_some_and(|name| DEFEATS.contains(&name))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs one race on an absent item. Each step is a rival's invocation (`i0`) or its completion.
    fn has_occurred(steps: &str) -> bool {
        let mut races = Races::new([["put", "txn"]]);
        while races.due().is_none() {
            assert_eq!(races.next(), None);
        }
        let rivals = [1, 2].map(|value| invocation("cas", json!([null, value])));
        races.begin(races.due().unwrap(), Race { set_up: None, rivals: rivals.clone(), read: None });
        assert!(races.is_next());
        assert_eq!([races.next(), races.next()], rivals.clone().map(Some));

        for step in steps.split(' ') {
            let (what, rival) = step.split_at(step.len() - 1);
            let rival: usize = rival.parse().unwrap();
            let (kind, error) = match what {
                "i" => (EventType::Invoke, None),
                "ok" => (EventType::Ok, None),
                "lost" => (EventType::Fail, Some(CONDITION_FAILED)),
                "refused" => (EventType::Fail, Some("connection-refused")),
                _ => (EventType::Info, Some("timeout")),
            };
            let event = Event::new(Process::Client(rival as u64), kind, "cas", rivals[rival].value.clone());
            races.update(&Event { error: error.map(Into::into), ..event });
        }
        !races.missing().contains(&"put against txn on an absent item".to_owned())
    }

    #[test]
    fn a_race_occurs_only_if_the_server_evaluates_two_overlapping_rivals() {
        for (steps, expected) in [
            ("i0 i1 ok0 lost1", true),
            ("i1 i0 ok0 ok1", true),
            ("i0 ok0 i1 lost1", false),
            ("i0 i1 ok0 refused1", false),
            ("i0 i1 timeout0 ok1", false),
            ("i0 i1 ok0", false),
        ] {
            assert_eq!(has_occurred(steps), expected, "{steps}");
        }
    }
}
