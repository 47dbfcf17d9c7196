//! A snapshot of a group for another node, in chunks.
//!
//! A chunk is a version byte, a byte that is 1 in the last chunk, its number (4 bytes, little endian),
//! the CRC-32 of the rest (4 bytes), and rows in postcard. Installing checks that all chunks are there,
//! in order and whole, before it changes anything for good.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::buffer::Direction;
use super::read_view::FileTables;
use super::rows::{GroupRead, GroupRows};
use super::{keys, refused};
use crate::engine::spool::{Chunks, Reader, Spool};
use crate::engine::{EngineError, GroupId, TableId};

const VERSION: u8 = 1;
const HEADER: usize = 10;

#[derive(Debug, Serialize, Deserialize)]
enum Row {
    Applied { index: u64, log_id: Bytes },
    Meta { name: String, value: Bytes },
    Item { table: TableId, key: Bytes, value: Bytes },
}

/// A group's state at one moment, read chunk by chunk while the group keeps changing.
pub struct GroupSnapshot {
    source: Source,
}

enum Source {
    Tables(Box<Export>),
    /// A peer's snapshot, in a file of this node.
    Spool(Reader),
}

/// Encodes a group's rows as chunks.
struct Export {
    read: GroupRead,
    number: u32,
    stage: Stage,
}

enum Stage {
    Meta,
    /// Items after this key; none: from the first.
    Items(Option<Vec<u8>>),
    Done,
}

impl From<Spool> for GroupSnapshot {
    fn from(spool: Spool) -> Self {
        Self { source: Source::Spool(spool.chunks()) }
    }
}

impl GroupSnapshot {
    pub(in crate::engine) fn new(read: GroupRead) -> Self {
        Self { source: Source::Tables(Box::new(Export { read, number: 0, stage: Stage::Meta })) }
    }

    /// The group as the snapshot has it.
    pub fn rows(&self) -> &GroupRead {
        match &self.source {
            Source::Tables(export) => &export.read,
            Source::Spool(_) => {
                unreachable!("a spooled snapshot goes only to the state machine, which installs it")
            }
        }
    }

    /// The chunks of a peer's snapshot; none for this node's own.
    pub(crate) fn into_received(self) -> Option<Chunks> {
        if let Source::Spool(reader) = self.source { Some(Box::new(reader)) } else { None }
    }

    /// The next chunk, of about `bytes` bytes of rows (one row at least); none after the last.
    pub fn next_chunk(&mut self, bytes: usize) -> Result<Option<Bytes>, EngineError> {
        match &mut self.source {
            Source::Tables(export) => export.next_chunk(bytes),
            Source::Spool(reader) => reader.next().transpose(),
        }
    }
}

impl Export {
    fn next_chunk(&mut self, bytes: usize) -> Result<Option<Bytes>, EngineError> {
        let rows = match &self.stage {
            Stage::Done => return Ok(None),
            Stage::Meta => {
                self.stage = Stage::Items(None);
                self.meta()?
            }
            Stage::Items(after) => {
                let (rows, last) = self.items(after.as_deref(), bytes)?;
                self.stage = last.map_or(Stage::Done, |key| Stage::Items(Some(key)));
                rows
            }
        };
        let is_last = matches!(self.stage, Stage::Done);
        let chunk = encode(self.number, is_last, &rows)?;
        self.number += 1;
        Ok(Some(chunk))
    }

    fn meta(&self) -> Result<Vec<Row>, EngineError> {
        let applied = self.read.applied();
        let applied = applied.map(|(index, log_id)| Row::Applied { index, log_id: log_id.into() });
        let metas = self.read.metas("")?;
        let metas = metas.into_iter().map(|(name, value)| Row::Meta { name, value: value.into() });
        Ok(applied.into_iter().chain(metas).collect())
    }

    /// Items after `after`, and the key of the last one unless there are no more.
    fn items(&self, after: Option<&[u8]>, bytes: usize) -> Result<(Vec<Row>, Option<Vec<u8>>), EngineError> {
        let (first, end) = keys::with_prefix(&self.read.group.to_be_bytes());
        let start = after.map_or(first, |key| Bound::Excluded(key.to_vec()));
        let (mut rows, mut size, mut last) = (Vec::new(), 0, None);
        self.read.moment.items.scan(&(start, end), Direction::Forward, &mut |whole, value| {
            let Some((table, key)) = keys::split_item(whole) else { return ControlFlow::Continue(()) };
            size += key.len() + value.len();
            let (key, value) = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
            rows.push(Row::Item { table, key, value });
            last = (size >= bytes).then(|| whole.to_vec());
            if last.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok((rows, last))
    }
}

fn encode(number: u32, is_last: bool, rows: &[Row]) -> Result<Bytes, EngineError> {
    let mut rest = vec![VERSION, u8::from(is_last)];
    rest.extend_from_slice(&number.to_le_bytes());
    rest.extend_from_slice(&[0; 4]);
    let mut chunk = postcard::to_extend(rows, rest).map_err(|error| invalid(&error.to_string()))?;
    let checksum = checksum(&chunk);
    chunk[6..HEADER].copy_from_slice(&checksum.to_le_bytes());
    Ok(chunk.into())
}

/// The CRC-32 of a chunk without the checksum itself.
fn checksum(chunk: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&chunk[..6]);
    hasher.update(&chunk[HEADER..]);
    hasher.finalize()
}

fn decode(number: u32, is_last: bool, chunk: &[u8]) -> Result<Vec<Row>, EngineError> {
    let header = chunk.first_chunk::<HEADER>().ok_or_else(|| invalid("a chunk is cut off"))?;
    if header[6..] != checksum(chunk).to_le_bytes() {
        return Err(invalid("a chunk's checksum does not match"));
    }
    if header[0] > VERSION {
        return Err(EngineError::Newer {
            file: "a snapshot".into(),
            found: header[0].into(),
            known: VERSION.into(),
        });
    }
    if header[2..6] != number.to_le_bytes() || (header[1] == 1) != is_last {
        return Err(invalid("a chunk is missing or out of order"));
    }
    postcard::from_bytes(&chunk[HEADER..]).map_err(|_| invalid("a chunk does not decode"))
}

fn invalid(what: &str) -> EngineError {
    EngineError::Snapshot(what.to_owned())
}

/// Replaces `group` by what `chunks` say.
pub(super) fn install(file: &mut FileTables<'_>, group: GroupId, chunks: Chunks) -> Result<(), EngineError> {
    file.clear(group)?;
    let mut chunks = (0u32..).zip(chunks).peekable();
    if chunks.peek().is_none() {
        return Err(invalid("it has no chunks"));
    }
    while let Some((number, chunk)) = chunks.next() {
        for row in decode(number, chunks.peek().is_none(), &chunk?)? {
            let inserted = match row {
                Row::Applied { index, log_id } => file.applied.insert(group, (index, &*log_id)).map(drop),
                Row::Meta { name, value } => file.meta.insert(&*keys::meta(group, &name), &*value).map(drop),
                Row::Item { table, key, value } => {
                    file.items.insert(&*keys::item(group, table, &key), &*value).map(drop)
                }
            };
            inserted.map_err(refused)?;
        }
    }
    Ok(())
}
