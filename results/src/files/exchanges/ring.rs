//! A size-capped file of compressed batches that keeps the oldest and the newest.
//!
//! A *batch* holds the requests and responses of a range of operations, which are identified by their history indexes. A *frame*
//! is a batch as stored in the file.
//!
//! The first half is written once and the second half is a ring buffer. A frequent bug shows early in a run, and the
//! final reads and the violation that triggers `--fail-fast` come last, so the middle is the part to give up.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;

/// Frames start at multiples of this, which bounds the size of the in-memory index.
const ALIGNMENT: u64 = 1024;

/// The location of one compressed batch.
#[derive(Debug)]
struct Frame {
    offset: u64,
    length: usize,
    /// The lowest and highest operation index in it.
    ops: RangeInclusive<u64>,
}

#[derive(Debug)]
pub(super) struct Ring {
    file: File,
    pub(super) capacity: u64,
    next_offset: u64,
    head: Vec<Frame>,
    tail: VecDeque<Frame>,
    /// A range that covers the operations whose batches were discarded to stay within the capacity.
    pub(super) evicted: Option<RangeInclusive<u64>>,
}

/// Extends the range `span` to cover `ops`, or sets it to `ops` if it is `None`.
pub(super) fn widen(span: &mut Option<RangeInclusive<u64>>, ops: &RangeInclusive<u64>) {
    let old = span.as_ref().unwrap_or(ops);
    *span = Some(*old.start().min(ops.start())..=*old.end().max(ops.end()));
}

impl Ring {
    pub(super) fn new(file: File, capacity: u64) -> Self {
        Self { file, capacity, next_offset: 0, head: Vec::new(), tail: VecDeque::new(), evicted: None }
    }

    pub(super) fn push(&mut self, bytes: &[u8], ops: RangeInclusive<u64>) -> io::Result<()> {
        let (size, half) = ((bytes.len() as u64).next_multiple_of(ALIGNMENT), self.capacity / 2);
        if size > half {
            widen(&mut self.evicted, &ops);
            return Ok(());
        }
        // Once the head is full, frames go to the ring in the second half, where they overwrite the oldest.
        let in_head = self.next_offset + size <= half;
        if !in_head {
            self.next_offset = self.next_offset.max(half);
            self.evict(size);
            if self.next_offset + size > self.capacity {
                self.next_offset = half;
                self.evict(size);
            }
        }
        self.file.write_all_at(bytes, self.next_offset)?;
        let frame = Frame { offset: self.next_offset, length: bytes.len(), ops };
        self.next_offset += size;
        match in_head {
            true => self.head.push(frame),
            false => self.tail.push_back(frame),
        }
        Ok(())
    }

    /// Drops the frames that writing `size` bytes at `next_offset` would overwrite, and adds their operations to `evicted`.
    fn evict(&mut self, size: u64) {
        let needed = self.next_offset..self.next_offset + size;
        while let Some(frame) = self.tail.pop_front_if(|frame| needed.contains(&frame.offset)) {
            widen(&mut self.evicted, &frame.ops);
        }
    }

    /// Reads the batches, still compressed, whose ranges contain the operation index `op`, oldest first.
    pub(super) fn batches_with(&self, op: u64) -> impl Iterator<Item = io::Result<Vec<u8>>> {
        self.head.iter().chain(&self.tail).filter(move |frame| frame.ops.contains(&op)).map(|frame| {
            let mut bytes = vec![0; frame.length];
            self.file.read_exact_at(&mut bytes, frame.offset).map(|()| bytes)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cap_holds_and_only_the_middle_is_lost() {
        let batch = |op: u64| vec![op as u8; 1 + (op * 7919 % 5000) as usize];
        let mut ring = Ring::new(tempfile::tempfile().unwrap(), 40_000);
        for last in 0..200 {
            ring.push(&batch(last), last..=last).unwrap();
            assert!(ring.file.metadata().unwrap().len() <= 40_000);
            for op in 0..=last {
                let read: Vec<_> = ring.batches_with(op).map(Result::unwrap).collect();
                let evicted = ring.evicted.as_ref().is_some_and(|span| span.contains(&op));
                assert_eq!(read, if evicted { vec![] } else { vec![batch(op)] }, "{op} of {last}");
                assert!(!evicted || (op > 3 && op + 2 <= last), "{op} of {last}");
            }
        }
        assert!(ring.evicted.is_some());
    }
}
