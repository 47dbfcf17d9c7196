//! Records the *stops* of a run: the periods in which growler did not run, as after Ctrl-Z. The run's clock leaves them out.

use std::time::Duration;

use growler_checker::finding::{Note, NoteKind};
use growler_checker::history::{Event, EventType, Process};
use growler_results::verdict::node_events::Time;
use serde_json::json;

use crate::clock::{RunClock, nanoseconds};

/// The summary mentions stops that last this long in all. Shorter ones get a note that only `-v` shows.
const NOTABLE: Duration = Duration::from_secs(2);

/// A note on the run's stops, if it had any.
pub(crate) fn note(clock: RunClock) -> Option<Note> {
    let stops = clock.stops();
    let first = Duration::from_nanos(stops.first()?.0.ns()).as_secs_f64();
    let length: Duration = stops.iter().map(|(_, length)| *length).sum();

    let when = if stops.len() == 1 { "at".to_owned() } else { format!("in {} stops from", stops.len()) };
    let text = format!(
        "growler did not run for {:.1} s, {when} {first:.1} s; the run's times and deadlines leave that out",
        length.as_secs_f64()
    );
    Some(if length >= NOTABLE { Note::remark(text) } else { Note::new(NoteKind::Detail, text) })
}

/// Turns stops into clock faults for the history. The servers' clocks go on during a stop, so by the run's clock they jump
/// forward, and a lease may end early.
#[derive(Default)]
pub(crate) struct ClockJumps {
    taken: usize,
}

impl ClockJumps {
    /// The events that begin and end a fault for each stop since the last call.
    pub(crate) fn take(&mut self, clock: RunClock) -> Vec<Event> {
        let stops = clock.stops();
        let new = stops.iter().enumerate().skip(std::mem::replace(&mut self.taken, stops.len()));
        new.flat_map(|(number, &(at, length))| events(number, at, length, clock.now())).collect()
    }
}

fn events(number: usize, at: Time, length: Duration, now: Time) -> [Event; 2] {
    let value = json!({
        "fault": format!("stop-{number}"),
        "targets": [],
        "effects": ["moves-clocks"],
        "injection_ns": now.ns().saturating_sub(at.ns()),
        "length_ns": nanoseconds(length),
    });
    ["growler-stopped", "end-growler-stopped"]
        .map(|f| Event::new(Process::Nemesis, EventType::Info, f, value.clone()))
}
