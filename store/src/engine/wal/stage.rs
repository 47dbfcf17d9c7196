//! Writes converted copies of the log's segments for a migration.

use super::record::Record;
use super::{replay, segment};
use crate::engine::EngineError;
use crate::engine::staging::{self, Converter, Value};
use crate::world::Disk;

/// Stages every segment with its entries converted and all other records unchanged.
pub(in crate::engine) fn stage(disk: &dyn Disk, convert: Converter) -> Result<(), EngineError> {
    // Replaying tells damage from a torn tail.
    let Some((last, end)) = replay::replay(disk)?.end else { return Ok(()) };
    for number in segment::list(disk)? {
        let (bytes, staged) = (replay::read(disk, number)?, staging::path(segment::path(number)));
        let end = if number == last { end as usize } else { bytes.len() };
        let (mut at, mut records) = (segment::HEADER, Vec::with_capacity(end));
        while at < end {
            let damaged =
                |what| EngineError::Damaged { file: segment::path(number), offset: at as u64, what };
            let mut decoded =
                Record::decode(&bytes.slice(at..)).map_err(|_| damaged("invalid record".to_owned()))?;
            if let Record::Entry { body, .. } = &mut decoded.record {
                let converted = convert(Value::LogEntry, body);
                *body = converted.map_err(|error| damaged(format!("invalid entry ({error})")))?.into();
            }
            decoded
                .record
                .encode(decoded.group, 0, &mut records)
                .map_err(EngineError::io("write", &staged))?;
            at += decoded.length;
        }
        segment::write(disk, &staged, number, &records).map_err(EngineError::io("write", &staged))?;
    }
    disk.sync_dir(segment::FOLDER.as_ref()).map_err(EngineError::io("sync", segment::FOLDER))
}
