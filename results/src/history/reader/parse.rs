//! Parses blocks of lines on all CPUs, and returns the results in the order of the file.
//!
//! Block *n* goes to worker *n* modulo the number of workers, and results are collected in the same rotation, so the order
//! needs no sorting. Only a few blocks are in flight at a time, which bounds memory. Each worker interns strings separately,
//! which does not affect the equality of events.

use std::io::Read;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, Scope};

use growler_checker::history::{Event, Names};
use memchr::memchr;

use super::blocks::{Blocks, End, SIZE};

/// The length of each worker's input and output queue.
const AHEAD: usize = 2;

#[derive(Debug, Default)]
pub(super) struct ParsedBlock {
    text: Vec<u8>,
    /// The events before the first invalid line.
    pub(super) events: Vec<Event>,
    /// Lines in the block.
    pub(super) lines: u64,
    /// The first invalid line.
    pub(super) bad: Option<BadLine>,
}

/// A line that is not a valid event.
#[derive(Debug)]
pub(super) struct BadLine {
    /// Its line number in the block, from 0.
    pub(super) line: u64,
    /// What is wrong with it.
    pub(super) error: serde_json::Error,
    /// Whether it is only truncated: it ends too early, or contains a NUL byte, which file systems return for unwritten
    /// data.
    pub(super) cut: bool,
    /// Whether only white space follows in the block.
    last: bool,
}

impl ParsedBlock {
    fn parse(&mut self, names: &mut Names) {
        self.events.clear();
        (self.lines, self.bad) = (0, None);
        let mut rest = &self.text[..];
        while !rest.is_empty() {
            let end = memchr(b'\n', rest).unwrap_or(rest.len());
            let line = rest[..end].trim_ascii_end();
            rest = rest.get(end + 1..).unwrap_or_default();
            if !line.is_empty() {
                match names.event(line) {
                    Ok(event) => self.events.push(event),
                    Err(error) => {
                        let last = rest.trim_ascii().is_empty();
                        let cut = error.is_eof() || line.contains(&0);
                        self.bad = Some(BadLine { line: self.lines, error, cut, last });
                        return;
                    }
                }
            }
            self.lines += 1;
        }
    }

    /// Estimates the number of events in a file of `bytes` bytes, from this block's events per byte.
    pub(super) fn events_in(&self, bytes: u64) -> usize {
        let events = u128::from(bytes) * self.events.len() as u128 / (self.text.len() as u128).max(1);
        usize::try_from(events).unwrap_or(usize::MAX)
    }

    /// The line number in the block, from 0, of the event at this position.
    pub(super) fn line_of(&self, event: usize) -> u64 {
        let lines = self.text.split(|&byte| byte == b'\n').zip(0..);
        let mut filled = lines.filter(|(line, _)| !line.trim_ascii_end().is_empty());
        filled.nth(event).map_or(0, |(_, number)| number)
    }
}

struct Worker {
    blocks: SyncSender<ParsedBlock>,
    results: Receiver<ParsedBlock>,
}

impl Worker {
    /// Starts a thread that parses blocks. `None` if the thread cannot be started.
    fn start<'scope>(scope: &'scope Scope<'scope, '_>) -> Option<Self> {
        let (blocks, inbox) = sync_channel::<ParsedBlock>(AHEAD);
        let (outbox, results) = sync_channel(AHEAD);
        let work = move || {
            let mut names = Names::default();
            for mut block in inbox {
                block.parse(&mut names);
                if outbox.send(block).is_err() {
                    return;
                }
            }
        };
        thread::Builder::new().spawn_scoped(scope, work).ok()?;
        Some(Self { blocks, results })
    }
}

/// The parsed blocks of a file, in its order.
pub(super) struct Pipeline<'scope, 'env, R> {
    scope: &'scope Scope<'scope, 'env>,
    blocks: Blocks<R>,
    workers: Vec<Worker>,
    /// The number of CPUs. Workers start on demand. With 0, the calling thread parses.
    workers_max: usize,
    names: Names,
    sent: usize,
    taken: usize,
    /// Blocks for reuse.
    spare: Vec<ParsedBlock>,
}

impl<'scope, 'env, R: Read> Pipeline<'scope, 'env, R> {
    pub(super) fn new(scope: &'scope Scope<'scope, 'env>, input: R, is_tight: bool) -> Self {
        let workers_max = thread::available_parallelism()
            .map(usize::from)
            .ok()
            .filter(|&n| n > 1 && !is_tight)
            .unwrap_or(0);
        let (blocks, names) = (Blocks::new(input, if is_tight { SIZE / 16 } else { SIZE }), Names::default());
        Self { scope, blocks, workers: Vec::new(), workers_max, names, sent: 0, taken: 0, spare: Vec::new() }
    }

    /// Waits for the next parsed block, after sending further blocks to the workers. `None` at the end.
    pub(super) fn next(&mut self) -> Option<ParsedBlock> {
        while self.sent - self.taken < (AHEAD * self.workers_max).max(1) {
            let mut block = self.spare.pop().unwrap_or_default();
            if !self.blocks.fill(&mut block.text) {
                break;
            }
            if self.workers.len() < self.workers_max {
                match Worker::start(self.scope) {
                    Some(worker) => self.workers.push(worker),
                    None => self.workers_max = self.workers.len(),
                }
            }
            let Some(turn) = self.sent.checked_rem(self.workers_max) else {
                block.parse(&mut self.names);
                return Some(block);
            };
            self.workers[turn].blocks.send(block).ok()?;
            self.sent += 1;
        }
        // A worker that panicked sends nothing. The scope propagates its panic.
        let turn = self.taken.checked_rem(self.workers_max)?;
        let block = if self.taken < self.sent { self.workers[turn].results.recv().ok() } else { None };
        self.taken += usize::from(block.is_some());
        block
    }

    /// Takes back a block that the caller has finished with, so that its buffers are reused.
    pub(super) fn reuse(&mut self, block: ParsedBlock) {
        self.spare.push(block);
    }

    /// Whether only whitespace follows `bad` in the file. This may consume the rest of the input.
    pub(super) fn nothing_follows(&mut self, bad: &BadLine) -> bool {
        if !bad.last {
            return false;
        }
        while let Some(block) = self.next() {
            if !block.text.trim_ascii().is_empty() {
                return false;
            }
        }
        self.blocks.nothing_left()
    }

    /// How the file ended, after its last block.
    pub(super) fn end(&mut self) -> End {
        self.blocks.end()
    }
}
