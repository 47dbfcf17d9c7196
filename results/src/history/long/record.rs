//! The encoding of an event in a temporary file. Its header allows it to be filtered without being decoded.

use std::ops::ControlFlow;

use growler_checker::history::Event;
use growler_checker::history::binary::{encode, footprint};

use crate::history::tape::{Tape, word};

const HEADER_BYTES: usize = 32;

pub(super) struct Record<'b> {
    pub(super) index: u64,
    /// The index of its operation.
    pub(super) operation: u64,
    /// The hash of its operation's first key.
    pub(super) hash: u32,
    pub(super) footprint: u64,
    pub(super) event: &'b [u8],
    /// The whole record: the header and the encoded event.
    pub(super) whole: &'b [u8],
}

/// Replaces `bytes` with an event's record, and returns the event's footprint in memory. `operation` (the index of its operation)
/// and `hash` go into the header.
pub(super) fn write(event: &Event, operation: u64, hash: u32, bytes: &mut Vec<u8>) -> u64 {
    bytes.resize(HEADER_BYTES, 0);
    encode(event, bytes);
    let footprint = footprint(event);
    let header = [event.index, operation, footprint, (bytes.len() as u64) << 32 | u64::from(hash)];
    bytes[..HEADER_BYTES].copy_from_slice(header.map(u64::to_le_bytes).as_flattened());
    footprint
}

/// Visits the records of `tape`, a part of a temporary file, in order until `visit` breaks. Returns the value of that break, or
/// `None` at the end.
pub(super) fn each_record<T>(tape: &Tape, mut visit: impl FnMut(&Record<'_>) -> ControlFlow<T>) -> Option<T> {
    for block in tape.blocks() {
        let mut rest = block.as_slice();
        while !rest.is_empty() {
            let length_and_hash = word(rest, 3);
            let (whole, later) = rest.split_at((length_and_hash >> 32) as usize);
            let record = Record {
                index: word(whole, 0),
                operation: word(whole, 1),
                footprint: word(whole, 2),
                hash: length_and_hash as u32,
                event: &whole[HEADER_BYTES..],
                whole,
            };
            if let ControlFlow::Break(value) = visit(&record) {
                return Some(value);
            }
            rest = later;
        }
    }
    None
}
