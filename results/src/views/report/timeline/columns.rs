//! The format of the history in the page: base64 of a zlib stream, which holds a line of JSON and then ten columns.
//!
//! The JSON has the dictionaries and the columns' lengths. Each column holds similar numbers, mostly as differences, so
//! it compresses well. Browsers inflate zlib themselves. Only `page/history.js` reads this format, and each report
//! embeds that script, so the format may change freely.

use std::io::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use growler_checker::history::Operation;
use serde::Serialize;

use super::form::{Form, Splitter};
use super::priority::Citations;
use super::slots::{Column, Dictionary, Slots};
use crate::text::visible::visible;

/// The data may be at most this many times the size limit before compression. This bounds memory, here and in the
/// browser.
const INFLATION_MAX: usize = 4;

#[derive(Serialize)]
struct Header<'a> {
    count: usize,
    all: usize,
    sentence: &'a str,
    clients: Vec<String>,
    nodes: Vec<String>,
    keys: Vec<String>,
    words: Vec<String>,
    forms: Vec<Form<'a>>,
    /// The position of each operation that findings cite, with the numbers of those findings.
    findings: Vec<(usize, &'a [usize])>,
    columns: [usize; 10],
    key_slots: usize,
    value_slots: usize,
}

#[derive(Default)]
struct Table<'h> {
    /// The index of the invocation minus that of the previous invocation.
    index: Column,
    /// The index of the completion minus that of the invocation. An operation without a completion has no entry.
    completion: Column,
    /// Microseconds since the previous start.
    start: Column,
    /// The duration in microseconds plus 1, or 0 if there is no completion.
    length: Column,
    form: Column,
    client: Column,
    node: Column,
    slots: Slots,
    forms: Dictionary<Form<'h>>,
    clients: Dictionary<Option<u64>>,
    nodes: Dictionary<String>,
    splitter: Splitter<'h>,
    count: usize,
    last_index: u64,
    last_start: u64,
}

/// Encodes `operations` as base64 of at most `limit` bytes. The header also gets `all`, the number of operations in the
/// whole history, `citations`, the findings that cite each operation, and `sentence`, which tells the reader which
/// operations are included.
///
/// # Errors
/// If they do not fit, an estimate of how many would. It is less than their number, unless that is 0.
pub(super) fn encode<'a>(
    operations: impl Iterator<Item = &'a Operation<'a>>,
    all: usize,
    citations: &Citations,
    sentence: &str,
    limit: usize,
) -> Result<String, usize> {
    let mut table = Table { slots: Slots::new(), ..Table::default() };
    let mut findings = Vec::new();
    let mut complete = true;
    for op in operations {
        findings.extend(citations.get(&op.index).map(|numbers| (table.count, numbers.as_slice())));
        table.push(op);
        if table.bytes() > limit.saturating_mul(INFLATION_MAX) {
            complete = false;
            break;
        }
    }
    let count = table.count;
    // Writing to memory cannot fail.
    let deflated = table.deflate(all, sentence, findings).unwrap_or_default();
    let size = (deflated.len() * 4).div_ceil(3);
    if size > limit {
        Err((count as u128 * limit as u128 / size as u128) as usize)
    } else if complete {
        Ok(STANDARD_NO_PAD.encode(deflated))
    } else {
        Err(count - 1)
    }
}

impl<'h> Table<'h> {
    fn push(&mut self, op: &Operation<'h>) {
        let start = op.start_ns() / 1000;
        self.index.push_difference(op.index, self.last_index);
        self.start.push_difference(start, self.last_start);
        (self.last_index, self.last_start) = (op.index, start);
        self.length.push(op.end_ns().map_or(0, |end| end / 1000 - start + 1));
        if let Some(completion) = op.completion {
            // In a history without usable indexes, positions replace them.
            let usable = op.index == op.invocation.index && completion.index > op.index;
            let index = if usable { completion.index } else { op.ret.unwrap_or(op.call) as u64 };
            self.completion.push_difference(index, op.index);
        }
        self.client.push(self.clients.id(&op.session(), |_| 16) as u64);
        self.node.push(self.nodes.id(op.node().unwrap_or_default(), str::len) as u64);
        self.slots.begin_operation();
        let form = self.splitter.split(op, &mut |slot| self.slots.push(slot));
        self.form.push(self.forms.id(form, Form::size) as u64);
        self.count += 1;
    }

    fn columns(&self) -> [&[u8]; 10] {
        let Self { index, completion, start, length, form, client, node, slots, .. } = self;
        let Slots { key_codes, atom_codes, edit_codes, .. } = slots;
        [index, completion, start, length, form, client, node, key_codes, atom_codes, edit_codes]
            .map(|column| column.0.as_slice())
    }

    /// The approximate size before compression.
    fn bytes(&self) -> usize {
        let names = self.clients.bytes + self.nodes.bytes + self.slots.keys.bytes + self.slots.words.bytes;
        self.columns().into_iter().map(<[u8]>::len).sum::<usize>() + self.forms.bytes + names
    }

    fn deflate(
        mut self,
        all: usize,
        sentence: &str,
        findings: Vec<(usize, &[usize])>,
    ) -> io::Result<Vec<u8>> {
        use std::mem::take;
        let names =
            |names: Dictionary<String>| names.into_entries().map(|name| visible(&name).into()).collect();
        let client =
            |session: Option<u64>| session.map(|number| format!("client {number}")).unwrap_or_default();
        let header = Header {
            count: self.count,
            all,
            sentence,
            clients: take(&mut self.clients).into_entries().map(client).collect(),
            nodes: names(take(&mut self.nodes)),
            keys: names(take(&mut self.slots.keys)),
            words: names(take(&mut self.slots.words)),
            forms: take(&mut self.forms).into_entries().collect(),
            findings,
            columns: self.columns().map(<[u8]>::len),
            key_slots: self.slots.key_slots,
            value_slots: self.slots.value_slots,
        };
        // Higher levels spend more time searching for repeats, which random latencies do not have.
        let mut stream = ZlibEncoder::new(Vec::new(), Compression::new(2));
        stream.write_all(&serde_json::to_vec(&header)?)?;
        stream.write_all(b"\n")?;
        for column in self.columns() {
            // Flushing starts a new deflate block, so that each column gets its own Huffman code.
            stream.flush()?;
            stream.write_all(column)?;
        }
        stream.finish()
    }
}
