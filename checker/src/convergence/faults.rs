//! The faults of a history: when each was active, and what it can do. Checks and reports take them from here.
//!
//! Growler writes two events for a fault. Their `value` has its number, as `fault`, and its `effects`. Other events are grouped
//! into [`mod@actions`], and understood by their [`names`].
//!
//! Faults of clocks and files (`bitflip`, `truncate`) need no end. Neither do faults with unknown names, if the final
//! reads are marked. Each action of the nemesis may be written once, or twice as Jepsen does.
//!
//! An *action* is one thing that the nemesis did, recorded as one event or two. A *position* is an index into the history's
//! events.

mod actions;
mod names;

use std::collections::BTreeSet;

use serde_json::Value;

use crate::collections::collect_tree::CollectTree;
use crate::history::Event;
use actions::{Action, actions};
use names::Name;

/// How long injecting a fault is assumed to take, if the history does not record it.
const ASSUMED_INJECTION_NS: u64 = 5_000_000_000;

/// An allowance for the time between the end of an injection and its event.
const RECORDING_NS: u64 = 100_000_000;

/// One fault that the nemesis injected, such as a partition or a kill: its kind, its period in the history, and its effects.
#[derive(Debug, Clone, Copy)]
pub struct Fault<'h> {
    /// The function of the event that began it.
    pub kind: &'h str,
    /// The value of that event, which describes the fault and its targets.
    pub value: &'h Value,
    /// The `index` of that event.
    pub(crate) index: u64,
    /// The position of that event in the history.
    pub begun: usize,
    /// The position of the event that ended it.
    pub healed: Option<usize>,
    /// Whether growler knows this kind, and so would have recognised its heal.
    pub(crate) is_known: bool,
    /// False if the fault may have ended earlier than `healed` says, or if the event may not be a fault at all.
    pub has_known_period: bool,
    /// How long before its first event it may have taken effect. A single event may be written after the injection.
    pub(crate) lead_ns: u64,
    effects: Effects,
}

impl<'h> Fault<'h> {
    fn begun_by(action: Action<'h>) -> Self {
        let event = action.event;
        let name = Name::of(&event.f);
        let is_known = number(&event.value).is_some() || name.is_known();
        let lead_ns = match event.value.get("injection_ns").and_then(Value::as_u64) {
            Some(injection_ns) => injection_ns.saturating_add(RECORDING_NS),
            None if action.invoked < action.completed => 0,
            None => ASSUMED_INJECTION_NS,
        };

        Self {
            kind: event.f.as_str(),
            value: &event.value,
            index: event.index,
            begun: action.invoked,
            healed: None,
            is_known,
            has_known_period: is_known || matches!(name, Name::Start(_)),
            lead_ns,
            effects: Effects::recorded(&event.value).unwrap_or_else(|| Effects::by_name(event)),
        }
    }

    /// Whether the fault may keep a node or link from responding. True for every fault except one that only moves clocks.
    pub(crate) fn keeps_from_answering(&self) -> bool {
        self.effects.disrupts
    }

    /// Whether it is known to have hit only other nodes than `node`: it killed or paused those that it lists.
    pub(crate) fn spares(&self, node: &str) -> bool {
        let targets = self.value.get("targets").unwrap_or(self.value).as_array();
        matches!(Name::of(self.kind), Name::Kill(_) | Name::Pause(_))
            && targets
                .is_some_and(|targets| !targets.is_empty() && targets.iter().all(|target| target != node))
    }

    /// Whether the fault may restart or replace a node, which may then have lost its state or reset a logical clock. True for
    /// every kind that is not known to leave processes and their data alone.
    pub(crate) fn may_reset_nodes(&self) -> bool {
        let only_hits_links = matches!(
            Name::of(self.kind),
            Name::Start("partition" | "packet") | Name::Other("partition" | "delay")
        );
        !only_hits_links && !matches!(Name::of(self.kind), Name::Pause(_) | Name::Skew)
    }

    /// The nodes that a kill or a power loss lists. `None` for any other fault, which may reach more nodes than it lists.
    pub(crate) fn crashed_nodes(&self) -> Option<BTreeSet<&'h str>> {
        let is_crash = matches!(Name::of(self.kind), Name::Kill(_) | Name::Other("power-loss"));
        let targets = named_nodes(self.value.get("targets")?);
        (is_crash && !targets.is_empty()).then_some(targets)
    }

    /// Whether the fault sets clocks, or makes them drift.
    #[must_use]
    pub fn moves_clocks(&self) -> bool {
        self.effects.moves_clocks
    }

    /// Whether the fault is active between the positions `from` and `to`, and can destroy data stored on only one node. A power
    /// loss, a corruption and a replacement can. A kill cannot, unless the history records that effect for it.
    pub(crate) fn destroys_data(&self, from: usize, to: usize) -> bool {
        self.effects.destroys_data && self.is_active_between(from, to)
    }

    /// Whether the fault is active at some time strictly between the positions `from` and `to`. An unhealed fault stays active.
    pub(crate) fn is_active_between(&self, from: usize, to: usize) -> bool {
        self.begun < to && self.healed.is_none_or(|healed| healed > from)
    }
}

#[derive(Debug, Clone, Copy)]
struct Effects {
    disrupts: bool,
    moves_clocks: bool,
    destroys_data: bool,
}

impl Effects {
    fn recorded(value: &Value) -> Option<Self> {
        let effects = value.get("effects")?.as_array()?;
        Some(Self {
            disrupts: effects != &["moves-clocks"],
            moves_clocks: effects.iter().any(|effect| effect == "moves-clocks"),
            destroys_data: effects.iter().any(|effect| effect == "destroys-data"),
        })
    }

    /// Infers the effects from an event's name, if the event does not record them. They may be absent in any stored
    /// history, and are in those of other tools and for users' own faults.
    fn by_name(event: &Event) -> Self {
        let f = event.f.as_str();
        let name = Name::of(f);
        let users_name = event.value.get("name").and_then(Value::as_str).filter(|_| f == "custom");
        Self {
            disrupts: name != Name::Skew,
            moves_clocks: name == Name::Skew || users_name.unwrap_or(f).to_lowercase().contains("clock"),
            destroys_data: name == Name::Corrupt || matches!(f, "replace" | "power-loss" | "corrupt"),
        }
    }
}

/// All faults, in the order in which they began.
#[must_use]
pub fn faults(events: &[Event]) -> Vec<Fault<'_>> {
    let actions = actions(events);
    let mut timeline = Timeline::of(&actions);
    for &action in &actions {
        if number(&action.event.value).is_some() {
            timeline.apply_numbered(action);
        } else {
            timeline.apply_named(action);
        }
    }
    timeline.faults
}

/// The number that growler gave a fault: the field `fault` of its event's value.
fn number(value: &Value) -> Option<&Value> {
    value.get("fault")
}

/// The state of a pass over the nemesis' actions: the faults begun so far, and what is needed to match their heals.
#[derive(Default)]
struct Timeline<'h> {
    faults: Vec<Fault<'h>>,
    /// The nodes whose clocks are wrong, as far as the events name them. Jepsen resets only some nodes at a time.
    skewed_nodes: BTreeSet<&'h str>,
    /// All faults before this index in `faults` are healed.
    first_active: usize,
    /// The names of all actions of the history.
    names: Vec<Name<'h>>,
    /// All nodes whose clocks the history resets. A skew that names no node may have reached any of them.
    reset_nodes: BTreeSet<&'h str>,
}

impl<'h> Timeline<'h> {
    fn of(actions: &[Action<'h>]) -> Self {
        let mut timeline = Self::default();
        for action in actions {
            let name = Name::of(&action.event.f);
            if name == Name::Stop("clock") {
                timeline.reset_nodes.extend(named_nodes(&action.event.value));
            }
            if !timeline.names.contains(&name) {
                timeline.names.push(name);
            }
        }
        timeline
    }

    fn apply_numbered(&mut self, action: Action<'h>) {
        match self.faults.iter_mut().rfind(|fault| number(fault.value) == number(&action.event.value)) {
            Some(fault) => fault.healed = Some(action.completed),
            None => self.faults.push(Fault::begun_by(action)),
        }
    }

    fn apply_named(&mut self, action: Action<'h>) {
        let name = Name::of(&action.event.f);
        let value = &*action.event.value;
        if name == Name::Stop("clock") && !self.reset_clocks(value) {
            return;
        }

        let ended = self.ended_by(name, value);
        if !ended.is_empty() {
            self.heal(&ended, name, action.completed);
            return;
        }

        let fault = Fault::begun_by(action);
        match name {
            Name::Start(subject) if only_restarts(subject, value, &self.names) => {}
            Name::Start(_) | Name::Kill(_) | Name::Pause(_) | Name::Other(_) => self.faults.push(fault),
            Name::Skew => {
                let nodes = named_nodes(value);
                self.skewed_nodes.extend(if nodes.is_empty() { &self.reset_nodes } else { &nodes });
                self.faults.push(fault);
            }
            Name::Corrupt => self.faults.push(Fault { healed: Some(action.completed), ..fault }),
            Name::Stop(_) | Name::Restart(_) | Name::Resume(_) | Name::HealAll | Name::Check => {}
        }
    }

    /// Marks the clocks of `nodes` as reset, or all clocks if `nodes` is not a list. Returns whether no skewed clock remains.
    fn reset_clocks(&mut self, nodes: &Value) -> bool {
        match nodes.as_array() {
            Some(nodes) => self.skewed_nodes.retain(|skewed| !nodes.iter().any(|node| node == skewed)),
            None => self.skewed_nodes.clear(),
        }
        self.skewed_nodes.is_empty()
    }

    /// The indexes in `faults` of the active faults that an action with this `name` and `value` ends. Of several candidates, it
    /// prefers those with the same value. A bare `stop` prefers a bare `start`, and faults that do not move clocks.
    fn ended_by(&self, name: Name<'_>, value: &Value) -> Vec<usize> {
        let mut ended: Vec<usize> = (self.first_active..self.faults.len())
            .filter(|&at| self.faults[at].healed.is_none() && name.ends(Name::of(self.faults[at].kind)))
            .collect();

        if name == Name::Stop("") {
            self.prefer(&mut ended, |fault| fault.kind == "start");
            self.prefer(&mut ended, |fault| !fault.moves_clocks());
        }
        if !value.is_null() && value != "all" {
            self.prefer(&mut ended, |fault| fault.value == value);
        }
        // Growler's earliest histories have `targets` and no numbers. There, each heal ends one fault.
        if value.get("targets").is_some() {
            ended.truncate(1);
        }
        ended
    }

    /// Narrows `candidates`, which are indexes into `faults`, to the faults that match. Leaves it unchanged if none does.
    fn prefer(&self, candidates: &mut Vec<usize>, matches: impl Fn(&Fault<'_>) -> bool) {
        if candidates.iter().any(|&at| matches(&self.faults[at])) {
            candidates.retain(|&at| matches(&self.faults[at]));
        }
    }

    fn heal(&mut self, ended: &[usize], heal: Name<'_>, position: usize) {
        // After `isolate`, `rejoin`, `heal`, the unknown name `rejoin` may already have ended `isolate`. So a general
        // heal that ends faults of several kinds does not show how long each lasted.
        let is_general = matches!(heal, Name::HealAll | Name::Stop(""));
        let is_ambiguous =
            is_general && ended.iter().any(|&at| self.faults[at].kind != self.faults[ended[0]].kind);

        for &at in ended {
            let fault = &mut self.faults[at];
            fault.healed = Some(position);
            fault.has_known_period |= !is_ambiguous;
            if fault.moves_clocks() {
                self.skewed_nodes.clear();
            }
        }
        self.first_active +=
            self.faults[self.first_active..].iter().take_while(|fault| fault.healed.is_some()).count();
    }
}

/// Whether a `start` action that ended no kill merely starts nodes, as at the end of a test, and so begins no fault. `subject` is
/// the rest of its name (`db` in `start-db`), and `names` are those of all actions. True if the history has no `stop` of that
/// subject, and either has a `kill` of it, or the action is a bare `start` whose `value` is `all` or has `targets`.
fn only_restarts(subject: &str, value: &Value, names: &[Name<'_>]) -> bool {
    let names_nodes = subject.is_empty() && (value == "all" || value.get("targets").is_some());
    !names.contains(&Name::Stop(subject)) && (names_nodes || names.contains(&Name::Kill(subject)))
}

/// The nodes that an event's `value` names: the strings of a list, or the keys of an object. Empty for any other value.
fn named_nodes(value: &Value) -> BTreeSet<&str> {
    match value {
        Value::Array(nodes) => nodes.iter().filter_map(Value::as_str).collect_tree(),
        Value::Object(by_node) => by_node.keys().map(String::as_str).collect_tree(),
        _ => BTreeSet::new(),
    }
}
