//! Writes a converted copy of the table file for a migration.

use std::io;
use std::ops::{Bound, ControlFlow};
use std::path::Path;

use redb::Database;

use super::backend::Backend;
use super::buffer::{Buffered, Direction, Saving};
use super::read_view::FileTables;
use super::{FILE, Tables, keys};
use crate::engine::EngineError;
use crate::engine::staging::{self, Converter, Value};
use crate::world::{Disk, OpenMode};

impl Tables {
    /// Stages the last checkpoint. redb spills a large transaction to the file, so `cache_bytes` bounds the memory.
    pub(in crate::engine) fn stage(
        &self,
        disk: &dyn Disk,
        convert: Converter,
        cache_bytes: usize,
    ) -> Result<(), EngineError> {
        let path = staging::path(FILE);
        let file = disk.open(&path, OpenMode::New).map_err(EngineError::io("create", &path))?;
        let backend = Backend::new(file.clone());
        let database = Database::builder()
            .set_cache_size(cache_bytes)
            .create_with_backend(backend)
            .map_err(unwritable)?;
        let transaction = database.begin_write().map_err(unwritable)?;
        let (old, mut new) = (self.inner.durable.lock(), FileTables::open(&transaction)?);
        for (group, (index, log_id)) in &old.applied {
            new.applied.insert(group, (*index, &**log_id)).map_err(unwritable)?;
        }
        copy(&old.meta, &mut new.meta, &|key, value| convert(Value::Meta(&keys::meta_name(key)), value))?;
        copy(&old.items, &mut new.items, &|_, value| convert(Value::Row, value))?;
        drop(new);
        transaction.commit().map_err(unwritable)?;
        drop(database);
        file.sync().and_then(|()| disk.sync_dir(Path::new(""))).map_err(EngineError::io("sync", &path))
    }
}

fn unwritable(error: impl Into<redb::Error>) -> EngineError {
    let error: redb::Error = error.into();
    EngineError::io("write the migrated copy of", FILE)(io::Error::other(error.to_string()))
}

fn copy(
    old: &Buffered,
    new: &mut Saving<'_>,
    convert: &impl Fn(&[u8], &[u8]) -> postcard::Result<Vec<u8>>,
) -> Result<(), EngineError> {
    let damaged =
        |error| EngineError::Tables { file: FILE.into(), what: format!("a row is damaged ({error})") };
    let mut outcome = Ok(());
    old.scan(&(Bound::Unbounded, Bound::Unbounded), Direction::Forward, &mut |key, value| {
        let converted = convert(key, value).map_err(damaged);
        outcome = converted.and_then(|value| new.insert(key, &*value).map(drop).map_err(unwritable));
        if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    outcome
}
