//! Random bytes for what the bundled store reads from its disk: the log, snapshots, and what stands in their records.
//!
//! Checksums are made to fit, or nothing would get past them.

use std::path::Path;
use std::sync::Arc;

use growler_store::engine::{Engine, EngineOptions, Wal, WalOptions};
use growler_store::item::Item;
use growler_store::leader::protocol::types::Entry;
use growler_store::quorum::replica::Row;
use growler_store::record::Record;
use growler_store::world::{Disk, InlineSpawn, OpenMode, SimDisk};

/// Records of a log, a line each (kind and body); the rows of a snapshot; an item's row; an entry of a log.
pub(crate) const STORED: &[&str] = &[
    "\x01\0\0\0\x01\x01\n\x02\x01\0\0\0\0\0\0\0a\n\x02\x02\0\0\0\0\0\0\0b\n\x03v\n\x04c\n\x05\x02\0\0\0\0\0\0\0\n\x06\x01\0\0\0\0\0\0\0p",
    "\x03\0\x07\x01i\x01\x01m\x01v\x02\x09\x01k\x01v",
    "\x07\x02\x01k\0\x01a\x01l\x05\x02\x01\0\x05\0\x06\x01\x01x\x04",
    "\x01\x01\x07\x01\0\x09\x01t\0\x01a\0\0\x01\x01k\0\x01a\0\x05",
];

/// Any of these.
pub fn stored(bytes: &[u8]) {
    match bytes.split_first() {
        Some((0..16, rows)) => snapshot(rows),
        Some((16..128, lines)) => log(lines),
        Some((_, bytes)) => {
            let _ = postcard::from_bytes::<(u64, Item)>(bytes);
            let _ = postcard::from_bytes::<Entry>(bytes);
            let _ = postcard::from_bytes::<Record>(bytes);
            let _ = postcard::from_bytes::<Row>(bytes);
        }
        None => {}
    }
}

/// A log that is taken has all entries that it names, and is the same when it is opened again.
fn log(lines: &[u8]) {
    let disk = Arc::new(SimDisk::new());
    let open =
        || Wal::open(disk.clone(), Arc::new(InlineSpawn), WalOptions::default()).map(|all| all.group(0));
    open().expect("a log can be begun");
    let mut written = Vec::new();
    for (kind, body) in lines.split(|byte| *byte == b'\n').filter_map(<[u8]>::split_first) {
        let header =
            [crc32fast::hash(body), body.len() as u32, 0, 0, u32::from(*kind)].map(u32::to_le_bytes).concat();
        written.extend([&crc32fast::hash(&header).to_le_bytes(), &header[..], body].concat());
    }
    // The torn tail.
    written.extend(lines);
    let folder = Path::new("wal");
    let file = disk.list(folder).and_then(|names| disk.open(&folder.join(&names[0]), OpenMode::Existing));
    file.and_then(|file| file.write_at(file.len()?, &written)).expect("the segment can be written");
    let Ok(log) = open() else { return };
    assert!(log.read(0..u64::MAX, usize::MAX).into_iter().map(|(index, _)| index).eq(log.bounds().entries));
    assert_eq!(open().expect("what was taken once is taken again").bounds(), log.bounds());
}

/// A snapshot that is taken can be passed on.
fn snapshot(rows: &[u8]) {
    let engine =
        Engine::open(Arc::new(SimDisk::new()), Arc::new(InlineSpawn), "n1", EngineOptions::default());
    let engine = engine.expect("an empty folder can be opened");
    let header = &[1, 1, 0, 0, 0, 0][..];
    let chunk = [header, &crc32fast::hash(&[header, rows].concat()).to_le_bytes(), rows].concat();
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime can be made");
    if runtime.block_on(engine.install(1, vec![chunk.into()])).is_ok() {
        let mut again = engine.snapshot(1);
        let chunks = std::iter::from_fn(|| again.next_chunk(8).expect("its rows can be read")).collect();
        runtime.block_on(engine.install(2, chunks)).expect("a node's own snapshot is whole");
    }
}
