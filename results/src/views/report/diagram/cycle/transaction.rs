//! A transaction's steps, which of them matter to a finding, and the text of its box.

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::history::{Event, Operation, Outcome, is_transaction};
use serde_json::Value;

use super::layout::{Card, Line, Span};
use crate::text::words::{fitted, seconds};

/// The most characters shown of a key or an element.
const NAME_CHARS_MAX: usize = 16;

/// The most steps shown in a box.
const STEPS_MAX: usize = 6;

/// The most highlighted elements shown in a list.
const HIGHLIGHTS_MAX: usize = 3;

#[derive(Debug)]
pub(super) struct Transaction<'h> {
    pub(super) op: Operation<'h>,
    /// Its label: `T1`.
    pub(super) name: String,
    pub(super) steps: Vec<MicroOp<'h>>,
}

/// One step of a transaction, `[function, key, value]` in the history, and how its box shows it.
#[derive(Debug)]
pub(super) struct MicroOp<'h> {
    function: &'h str,
    pub(super) key: &'h Value,
    pub(super) value: &'h Value,
    shown: bool,
    highlights: Vec<&'h Value>,
    /// The remark on what is wrong with this step.
    remark: Option<String>,
}

impl<'h> MicroOp<'h> {
    pub(super) fn is_read(&self) -> bool {
        matches!(self.function, "r" | "read")
    }

    /// The verb for this write: `appended` or `wrote`.
    pub(super) fn wrote(&self) -> &'static str {
        if self.function == "append" { "appended" } else { "wrote" }
    }

    /// For a read of a list: how many leading elements the response omits, and the elements that it has. `None` if the
    /// value is not a list.
    pub(super) fn list(&self) -> Option<(usize, &'h [Value])> {
        let elements = self.value.get("last").unwrap_or(self.value).as_array()?;
        let length = self.value["length"].as_u64().and_then(|length| u32::try_from(length).ok());
        Some(((length.unwrap_or(0) as usize).saturating_sub(elements.len()), elements))
    }

    /// A list's elements, or a register's value.
    pub(super) fn elements(&self) -> &'h [Value] {
        self.list().map_or(std::slice::from_ref(self.value), |(_, elements)| elements)
    }

    pub(super) fn has(&self, value: &Value) -> bool {
        self.elements().contains(value)
    }

    /// Whether this is a read that returned only the end of a list.
    pub(super) fn is_partial(&self) -> bool {
        self.list().is_some_and(|(skipped, _)| skipped > 0)
    }

    /// Makes the step visible in its box, and highlights `element` if the step's value contains it.
    pub(super) fn show(&mut self, element: Option<&Value>) {
        self.shown = true;
        let found = element.and_then(|element| self.elements().iter().find(|own| *own == element));
        self.highlights.extend(found);
    }

    /// Makes the step visible in its box with `remark`, which says what is wrong with it, and highlights `element` if the step's
    /// value contains it.
    pub(super) fn mark(&mut self, element: Option<&Value>, remark: String) {
        self.show(element);
        self.remark = Some(remark);
    }

    /// The step's value as pieces of text, with highlighted elements marked strong. A long list is shortened to those elements
    /// and its end: `[…, 41, 42]`.
    pub(super) fn spans(&self) -> Vec<Span> {
        let span = |value: &Value| Span { text: text(value), strong: self.highlights.contains(&value) };
        let Some((skipped, elements)) = self.list().filter(|_| self.is_read()) else {
            return vec![span(self.value)];
        };
        let highlighted = (0..elements.len()).filter(|&at| self.highlights.contains(&&elements[at]));
        let highlighted: Vec<usize> = highlighted.take(HIGHLIGHTS_MAX).collect();
        let end = match highlighted.len() {
            _ if elements.len() <= 4 => 4,
            0 => 2,
            _ => 1,
        };
        let gap = || Span::plain("…");
        let mut parts = Vec::from_iter((skipped > 0).then(gap));
        for (at, element) in elements.iter().enumerate() {
            if highlighted.contains(&at) || at + end >= elements.len() {
                parts.push(span(element));
            } else if parts.last().is_none_or(|last| last.text != "…") {
                parts.push(gap());
            }
        }
        let mut spans = vec![Span::plain("[")];
        for (at, part) in parts.into_iter().enumerate() {
            spans.extend((at > 0).then(|| Span::plain(", ")));
            spans.push(part);
        }
        spans.push(Span::plain("]"));
        spans
    }

    pub(super) fn folded(&self) -> String {
        self.spans().into_iter().map(|span| span.text).collect()
    }
}

impl<'h> Transaction<'h> {
    /// Parses the steps of an operation, and names it `T<number>`. `None` if the operation is not a transaction.
    pub(super) fn new(op: Operation<'h>, number: usize) -> Option<Self> {
        let result = op.result().filter(|value| op.outcome() == Outcome::Ok && value.is_array());
        let steps = Some(result.unwrap_or_else(|| op.argument())).filter(|steps| is_transaction(steps))?;
        let step = |step: &'h Value| MicroOp {
            function: step[0].as_str().unwrap_or_default(),
            key: &step[1],
            value: &step[2],
            shown: false,
            highlights: Vec::new(),
            remark: None,
        };
        Some(Self { op, name: format!("T{number}"), steps: steps.as_array()?.iter().map(step).collect() })
    }

    /// The API call and the name, such as `TransactGetItems T2`.
    pub(super) fn title(&self) -> String {
        self.op.api().map_or_else(|| self.name.clone(), |api| format!("{api} {}", self.name))
    }

    /// Whether the transaction's reads are really conditions, because `TransactWriteItems` returns no items.
    pub(super) fn reads_by_condition(&self) -> bool {
        self.op.api() == Some("TransactWriteItems")
    }

    pub(super) fn reads(&mut self, key: &Value) -> impl Iterator<Item = &mut MicroOp<'h>> {
        self.steps.iter_mut().filter(move |step| step.is_read() && step.key == key)
    }

    /// Makes the step that wrote `value` to `key` visible in the box, and returns its verb: `wrote` or `appended`. `None` if
    /// there is no such step.
    pub(super) fn show_write(&mut self, key: &Value, value: &Value) -> Option<&'static str> {
        let is_it = |step: &&mut MicroOp<'h>| !step.is_read() && step.key == key && step.value == value;
        let write = self.steps.iter_mut().find(is_it)?;
        write.show(Some(value));
        Some(write.wrote())
    }

    pub(super) fn card(&self) -> Card {
        let op = &self.op;
        let mut shown: Vec<_> = self.steps.iter().enumerate().filter(|(_, step)| step.shown).collect();
        shown.index_sort_by_key(|(_, step)| (step.remark.is_none(), step.highlights.is_empty()));
        shown.truncate(STEPS_MAX);
        shown.index_sort_by_key(|(at, _)| *at);
        let mut lines: Vec<Line> = shown.iter().map(|(_, step)| self.line(step)).collect();
        match self.steps.len() - shown.len() {
            0 => {}
            1 => lines.push(Line::note("1 step not involved".to_owned())),
            rest if shown.len() == STEPS_MAX => lines.push(Line::note(format!("{rest} more steps"))),
            rest => lines.push(Line::note(format!("{rest} steps not involved"))),
        }
        let error = op.completion.and_then(Event::error_name).map(|name| format!(": {}", fitted(name, 32)));
        match op.outcome() {
            Outcome::Ok => {}
            Outcome::Fail => lines.push(Line::note(format!("failed{}", error.unwrap_or_default()))),
            Outcome::Info => lines.push(Line::note(format!("indeterminate{}", error.unwrap_or_default()))),
        }
        let client = op.session().map(|client| format!("client {client}"));
        let node = op.node().map(|node| fitted(node, NAME_CHARS_MAX));
        let time = op
            .end_ns()
            .filter(|&end| end > 0)
            .map(|end| format!("{}–{}", seconds(op.start_ns()).trim_end_matches(" s"), seconds(end)));
        Card {
            name: self.name.clone(),
            call: op.api().unwrap_or("transaction").to_owned(),
            origin: [client, node, time].into_iter().flatten().collect::<Vec<_>>().join(" · "),
            index: Some(op.index),
            outcome: op.outcome().name(),
            lines,
        }
    }

    fn line(&self, step: &MicroOp<'_>) -> Line {
        let key = key_name(step.key);
        let (before, after) = match step.function {
            _ if step.is_read() && self.reads_by_condition() => (format!("check {key} = "), String::new()),
            _ if step.is_read() => (format!("read {key} → "), String::new()),
            "append" => ("append ".to_owned(), format!(" to {key}")),
            _ => ("write ".to_owned(), format!(" to {key}")),
        };
        let mut spans = vec![Span::plain(&before)];
        spans.extend(step.spans());
        spans.push(Span::plain(&after));
        Line { spans, remark: step.remark.clone(), note: false }
    }
}

/// Formats an element or a register's value as JSON, shortened to fit a box. Null becomes `nothing`.
pub(super) fn text(value: &Value) -> String {
    if value.is_null() { "nothing".to_owned() } else { fitted(&value.to_string(), NAME_CHARS_MAX) }
}

/// Formats a key: `k4`, or `key 4` for a number, which could be mistaken for a value.
pub(super) fn key_name(key: &Value) -> String {
    key.as_str().map_or_else(|| format!("key {}", text(key)), |name| fitted(name, NAME_CHARS_MAX))
}
