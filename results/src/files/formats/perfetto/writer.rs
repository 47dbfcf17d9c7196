//! Streams trace events as JSON, one per line, with times in microseconds.
//!
//! The slices of a thread must nest. Operations and faults overlap freely, so a track becomes as many threads as it
//! needs for none of its slices to overlap.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fmt::{self, Display};
use std::io::{self, Write};

use growler_checker::collections::index_sort::IndexSort;
use serde_json::{Map, Value, json};

use crate::text::visible::visible;

#[derive(Debug, Clone)]
pub(super) struct Slice {
    pub(super) name: String,
    pub(super) category: &'static str,
    pub(super) args: Map<String, Value>,
}

pub(super) struct Writer<'w> {
    out: &'w mut dyn Write,
    separator: &'static str,
    /// The current process.
    pid: u64,
    /// The last ID assigned. Processes and threads share one sequence, as in an operating system.
    last_id: u64,
}

impl<'w> Writer<'w> {
    pub(super) fn begin(out: &'w mut dyn Write) -> io::Result<Self> {
        out.write_all(br#"{"traceEvents":["#)?;
        Ok(Self { out, separator: "\n", pid: 0, last_id: 0 })
    }

    pub(super) fn end(self) -> io::Result<()> {
        self.out.write_all(b"\n]}\n")?;
        self.out.flush()
    }

    /// Starts a trace process with this name, to which the following tracks and counters belong.
    pub(super) fn process(&mut self, name: &str) -> io::Result<()> {
        self.last_id += 1;
        self.pid = self.last_id;
        self.describe("process", self.pid, name)
    }

    /// Writes a track of items, each with its start and end in nanoseconds. `slice` gives an item's name, category and arguments.
    /// Overlapping items go to separate threads. An empty track is left out.
    pub(super) fn track<T>(
        &mut self,
        name: &str,
        mut items: Vec<(u64, u64, T)>,
        slice: impl Fn(T) -> io::Result<Slice>,
    ) -> io::Result<()> {
        items.index_sort_by_key(|&(start, ..)| start);
        let first_tid = self.last_id + 1;
        let (mut busy, mut free) = (BinaryHeap::new(), BinaryHeap::new());
        for (start, end, item) in items {
            while let Some(&Reverse((_, tid))) = busy.peek().filter(|&&Reverse((until, _))| until <= start) {
                busy.pop();
                free.push(Reverse(tid));
            }
            let tid = match free.pop() {
                Some(Reverse(tid)) => tid,
                None => self.thread(name, first_tid)?,
            };
            busy.push(Reverse((end.max(start), tid)));
            let Slice { name, category, args } = slice(item)?;
            let (ts, dur) = (Micros(start), Micros(end.saturating_sub(start)));
            self.event(
                format_args!(r#""ph":"X","cat":"{category}","ts":{ts},"dur":{dur}"#),
                tid,
                &name,
                &args,
            )?;
        }
        Ok(())
    }

    /// Writes a sample of the counter `name` at `time_ns`, with one series for each entry of `values`.
    pub(super) fn counter(
        &mut self,
        name: &str,
        time_ns: u64,
        values: &Map<String, Value>,
    ) -> io::Result<()> {
        self.event(format_args!(r#""ph":"C","ts":{}"#, Micros(time_ns)), self.pid, name, values)
    }

    /// Adds a thread to the track whose first thread has the id `first_tid`, and returns the new thread's id.
    fn thread(&mut self, track: &str, first_tid: u64) -> io::Result<u64> {
        self.last_id += 1;
        let name = match self.last_id - first_tid {
            0 => track.to_owned(),
            lane => format!("{track} (+{lane})"),
        };
        self.describe("thread", self.last_id, &name)?;
        Ok(self.last_id)
    }

    /// Writes the metadata that names the process or thread `id` and sorts it after the earlier ones. `what` is `process` or
    /// `thread`.
    fn describe(&mut self, what: &str, id: u64, name: &str) -> io::Result<()> {
        // Perfetto appends the ID, and would show `client 3 17` without the brackets.
        let name = format!("[{}]", visible(name));
        for (field, value) in [("name", json!(name)), ("sort_index", json!(id))] {
            let args = Map::from_iter([(field.to_owned(), value)]);
            self.event(format_args!(r#""ph":"M""#), id, &format!("{what}_{field}"), &args)?;
        }
        Ok(())
    }

    fn event(
        &mut self,
        head: fmt::Arguments<'_>,
        tid: u64,
        name: &str,
        args: &Map<String, Value>,
    ) -> io::Result<()> {
        let separator = std::mem::replace(&mut self.separator, ",\n");
        write!(self.out, r#"{separator}{{{head},"pid":{},"tid":{tid},"name":"#, self.pid)?;
        serde_json::to_writer(&mut *self.out, &visible(name))?;
        self.out.write_all(br#","args":"#)?;
        serde_json::to_writer(&mut *self.out, args)?;
        self.out.write_all(b"}")
    }
}

/// Nanoseconds, written as exact microseconds.
struct Micros(u64);

impl Display for Micros {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}", self.0 / 1_000, self.0 % 1_000)
    }
}
