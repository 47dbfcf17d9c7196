//! The archive: a directory that alone is enough to restore tables.
//!
//! ```text
//! SERIES.manifest                    one backup, or one table's continuous backup
//! SERIES.origin                      an early manifest, which names the table if the current one is damaged
//! SERIES.lock, SERIES.restore.lock   empty files to lock
//! SERIES.TIME.pin                    empty; a restore reads the series
//! SERIES.deleted                     the manifest of a deleted series whose data is still there
//! data/SERIES.NUMBER.log             a segment: the changes between two cuts
//! data/SERIES.NUMBER.NONCE.PART      a part of a snapshot that precedes the segment NUMBER
//! ```
//!
//! Every node of a cluster may write. A file counts only once the manifest refers to it, and the manifest is replaced by
//! compare-and-set under a lock. A file's checksum covers its name, so a renamed file is a damaged one.

pub(crate) mod manifest;
pub(crate) mod pin;
pub(crate) mod selection;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use self::manifest::{FORMAT_1_TAIL, Manifest, Segment, is_series, segment_name};
use crate::world::{Disk, DiskLock, OpenMode, World, is_read_only};

/// The beginning of every file, with the format's version. The checksum follows, then postcard.
const MAGIC: &[u8] = b"growler-archive 2\n";

/// The same in format 1, which differs only in that its manifests end earlier.
const FORMAT_1: &[u8] = b"growler-archive 1\n";

const DATA: &str = "data";
const MANIFEST: &str = ".manifest";
const DELETED: &str = "deleted";
const ORIGIN: &str = "origin";

/// No file that the store writes is larger.
const MAX_FILE: u64 = 1 << 30;

const RESTORE_LOCK: &str = "restore.lock";
/// The pause between two attempts to take a lock.
const LOCK_PAUSE: Duration = Duration::from_millis(10);
const WRITE_LOCK_ATTEMPTS: u32 = 100;
/// More, since its holders wait for the catalogue.
const RESTORE_LOCK_ATTEMPTS: u32 = 300;

/// A file of the archive cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ArchiveError {
    #[error("the archive is incomplete: {0} is missing")]
    Missing(String),
    #[error("the archive is damaged: {0} {1}")]
    Damaged(String, &'static str),
    #[error("cannot use {0} in the archive: {1}")]
    Io(String, io::Error),
}

/// A series whose manifest cannot be read.
pub(crate) struct Unreadable {
    pub(crate) series: String,
    /// An early manifest of it, if there is one.
    pub(crate) origin: Option<Manifest>,
    pub(crate) error: ArchiveError,
}

/// Orders the start of a restore and the deletion of its files, which the catalogue and the archive cannot do alone.
///
/// A restore holds it from its last look at the manifest until its table is in the catalogue. A deletion holds it from its
/// search for such tables until the manifest has changed. So the later of the two sees the earlier.
pub(crate) struct RestoreLock {
    /// Deletions go through this handle, whose jobs keep the lock.
    pub(super) archive: Archive,
}

/// One node's access to the archive.
#[derive(Clone)]
pub(crate) struct Archive {
    world: World,
    disk: Arc<dyn Disk>,
    restore_lock: Option<Arc<dyn DiskLock>>,
}

impl Archive {
    pub(crate) fn new(world: World, disk: Arc<dyn Disk>) -> Self {
        Self { world, disk, restore_lock: None }
    }

    async fn blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce(&dyn Disk) -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<T, ArchiveError> {
        let disk = self.disk.clone();
        // A request is cancelled when its client disconnects, but its job goes on.
        let lock = self.restore_lock.clone();

        let outcome = self.world.blocking(move || (job(&*disk), lock).0).await;
        outcome.unwrap_or_else(|| Err(failed(Path::new("."))(io::Error::other("the node is shutting down"))))
    }

    /// Reads a segment or a part of a snapshot.
    pub(crate) async fn read<T: DeserializeOwned + Send + 'static>(
        &self,
        name: String,
    ) -> Result<T, ArchiveError> {
        self.blocking(move |disk| read(disk, &data(&name))).await
    }

    /// Checks a file without decoding it.
    pub(crate) async fn verify(&self, name: String) -> Result<(), ArchiveError> {
        self.read::<()>(name).await
    }

    /// Whether a segment or a part of a snapshot exists.
    pub(crate) async fn has(&self, name: String) -> Result<bool, ArchiveError> {
        self.blocking(move |disk| exists(disk, &data(&name))).await
    }

    /// Writes a part of a snapshot.
    pub(crate) async fn write<T: Serialize + Send + 'static>(
        &self,
        name: String,
        value: T,
    ) -> Result<(), ArchiveError> {
        self.blocking(move |disk| write(disk, &data(&name), &value)).await
    }

    /// None if there is no such series.
    pub(crate) async fn manifest(&self, series: &str) -> Result<Option<Manifest>, ArchiveError> {
        let path = manifest_path(series);
        self.blocking(move |disk| read_manifest(disk, &path)).await
    }

    /// The names of all series, oldest first.
    pub(crate) async fn series(&self) -> Result<Vec<String>, ArchiveError> {
        self.blocking(series).await
    }

    /// The manifests of all series, oldest first, and the series whose manifests cannot be read.
    pub(crate) async fn manifests(&self) -> Result<(Vec<Manifest>, Vec<Unreadable>), ArchiveError> {
        self.blocking(|disk| {
            let (mut found, mut unreadable) = (Vec::new(), Vec::new());
            for series in series(disk)? {
                let path = manifest_path(&series);
                match read_manifest(disk, &path) {
                    Ok(manifest) => found.extend(manifest),
                    Err(error) => {
                        let origin = read(disk, &path.with_extension(ORIGIN)).ok();
                        unreadable.push(Unreadable { series, origin, error });
                    }
                }
            }
            Ok((found, unreadable))
        })
        .await
    }

    /// Runs a job under a series' lock.
    async fn locked<T: Send + 'static>(
        &self,
        series: &str,
        job: impl FnOnce(&dyn Disk) -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<T, ArchiveError> {
        let path = PathBuf::from(format!("{series}.lock"));
        let lock = self.lock(&path, WRITE_LOCK_ATTEMPTS).await?;
        self.blocking(move |disk| (job(disk), lock).0).await
    }

    async fn lock(&self, path: &Path, attempts: u32) -> Result<Box<dyn DiskLock>, ArchiveError> {
        for _ in 0..attempts {
            let taken = path.to_owned();
            match self.blocking(move |disk| Ok(disk.lock(&taken))).await? {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.world.clock.sleep(LOCK_PAUSE).await;
                }
                outcome => return outcome.map_err(failed(path)),
            }
        }
        Err(failed(path)(io::Error::other("another node holds the lock")))
    }

    /// Takes a series' [`RestoreLock`].
    pub(crate) async fn lock_restores(&self, series: &str) -> Result<RestoreLock, ArchiveError> {
        let path = manifest_path(series).with_extension(RESTORE_LOCK);
        let held = match self.lock(&path, RESTORE_LOCK_ATTEMPTS).await {
            // Nothing can be deleted from a read-only archive, and it must still restore.
            Err(ArchiveError::Io(_, error)) if is_read_only(&error) => None,
            outcome => if_present(outcome)?,
        };
        Ok(RestoreLock { archive: Self { restore_lock: held.map(Arc::from), ..self.clone() } })
    }

    /// Stores a manifest, with the segment that it adds, if it is the next revision. Returns it if so.
    pub(crate) async fn commit(
        &self,
        mut manifest: Manifest,
        segment: Option<Segment>,
    ) -> Result<Option<Manifest>, ArchiveError> {
        let series = manifest.series.clone();
        // A series begins, or begins again, in a directory that may have been removed.
        if manifest.revision == 0 || segment.as_ref().is_some_and(|segment| segment.header.is_gap) {
            self.blocking(|disk| disk.create_dir(Path::new(DATA)).map_err(failed(Path::new(DATA)))).await?;
        }
        self.locked(&series, move |disk| {
            let path = manifest_path(&manifest.series);
            if read_manifest(disk, &path)?.map_or(0, |stored| stored.revision) != manifest.revision {
                return Ok(None);
            }
            // A series from format 1 gets one too.
            let origin = path.with_extension(ORIGIN);
            if !exists(disk, &origin)? {
                write(disk, &origin, &manifest)?;
            }
            if let Some(segment) = segment {
                write(disk, &data(&segment_name(&manifest.series, manifest.next - 1)), &segment)?;
            }
            manifest.revision += 1;
            write(disk, &path, &manifest).map(|()| Some(manifest))
        })
        .await
    }

    /// Deletes the data files of a series whose names, after the series', `matches` accepts.
    pub(crate) async fn remove_data(
        &self,
        series: &str,
        matches: impl Fn(&str) -> bool + Send + 'static,
    ) -> Result<(), ArchiveError> {
        let prefix = format!("{series}.");
        self.blocking(move |disk| {
            let names = list(disk, Path::new(DATA))?;
            let mut names = names.iter().filter(|name| name.strip_prefix(&prefix).is_some_and(&matches));
            names.try_for_each(|name| remove(disk, &data(name)))
        })
        .await
    }

    /// Deletes a series.
    pub(crate) async fn remove(&self, series: &str) -> Result<(), ArchiveError> {
        let path = manifest_path(series);
        let removed = self.locked(series, move |disk| {
            if_present(disk.rename(&path, &path.with_extension(DELETED)).map_err(failed(&path)))?;
            remove(disk, &path.with_extension(ORIGIN))?;
            remove(disk, &path.with_extension("lock"))?;
            remove(disk, &path.with_extension(RESTORE_LOCK))?;
            disk.sync_dir(Path::new("")).map_err(failed(&path))
        });
        if_present(removed.await)?;
        self.purge(series).await
    }
}

fn data(name: &str) -> PathBuf {
    Path::new(DATA).join(name)
}

fn manifest_path(series: &str) -> PathBuf {
    PathBuf::from(format!("{series}{MANIFEST}"))
}

/// The files in a directory, which may have been removed.
fn list(disk: &dyn Disk, path: &Path) -> Result<Vec<String>, ArchiveError> {
    Ok(if_present(disk.list(path).map_err(failed(&Path::new(".").join(path))))?.unwrap_or_default())
}

fn series(disk: &dyn Disk) -> Result<Vec<String>, ArchiveError> {
    let names = list(disk, Path::new(""))?;
    let series = names.iter().filter_map(|name| name.strip_suffix(MANIFEST));
    Ok(series.filter(|series| is_series(series)).map(str::to_owned).collect())
}

fn exists(disk: &dyn Disk, path: &Path) -> Result<bool, ArchiveError> {
    Ok(if_present(disk.open(path, OpenMode::Existing).map_err(failed(path)))?.is_some())
}

fn if_present<T>(result: Result<T, ArchiveError>) -> Result<Option<T>, ArchiveError> {
    match result {
        Err(ArchiveError::Missing(_)) => Ok(None),
        other => other.map(Some),
    }
}

fn failed(path: &Path) -> impl Fn(io::Error) -> ArchiveError {
    move |error| match error.kind() {
        io::ErrorKind::NotFound => ArchiveError::Missing(path.display().to_string()),
        _ => ArchiveError::Io(path.display().to_string(), error),
    }
}

fn checksum(path: &Path, body: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(path.as_os_str().as_encoded_bytes());
    hasher.update(body);
    hasher.finalize().to_be_bytes()
}

fn read<T: DeserializeOwned>(disk: &dyn Disk, path: &Path) -> Result<T, ArchiveError> {
    let damaged = |why| ArchiveError::Damaged(path.display().to_string(), why);
    let file = disk.open(path, OpenMode::Existing).map_err(failed(path))?;
    let length = Some(file.len().map_err(failed(path))?).filter(|length| *length <= MAX_FILE);
    let mut bytes = vec![0; length.ok_or_else(|| damaged("is too large"))? as usize];
    file.read_at(0, &mut bytes).map_err(failed(path))?;
    let rest = bytes.strip_prefix(MAGIC).or_else(|| bytes.strip_prefix(FORMAT_1));
    let rest = rest.ok_or_else(|| damaged("is not a file of this archive format"))?;
    let intact = rest.split_first_chunk().filter(|(sum, body)| **sum == checksum(path, body));
    let start = bytes.len() - intact.ok_or_else(|| damaged("has a wrong checksum"))?.1.len();
    // Other files are unaffected, since decoding ignores what follows a value.
    if bytes.starts_with(FORMAT_1) {
        bytes.extend(FORMAT_1_TAIL);
    }
    postcard::from_bytes(&bytes[start..]).map_err(|_| damaged("cannot be decoded"))
}

fn read_manifest(disk: &dyn Disk, path: &Path) -> Result<Option<Manifest>, ArchiveError> {
    if_present(read(disk, path))
}

/// Replaces a file atomically and durably.
fn write<T: Serialize>(disk: &dyn Disk, path: &Path, value: &T) -> Result<(), ArchiveError> {
    let temporary = path.with_added_extension("tmp");
    let replace = || {
        let body = postcard::to_stdvec(value).map_err(io::Error::other)?;
        let (file, head) =
            (disk.open(&temporary, OpenMode::Create)?, [MAGIC, &checksum(path, &body)].concat());
        file.set_len(0)?;
        file.write_at(0, &head)?;
        file.write_at(head.len() as u64, &body)?;
        file.sync()?;
        disk.rename(&temporary, path)?;
        disk.sync_dir(path.parent().unwrap_or(Path::new("")))
    };
    replace()
        .inspect_err(|_| drop(disk.remove(&temporary)))
        .map_err(|error| ArchiveError::Io(path.display().to_string(), error))
}

fn remove(disk: &dyn Disk, path: &Path) -> Result<(), ArchiveError> {
    if_present(disk.remove(path).map_err(failed(path))).map(drop)
}
