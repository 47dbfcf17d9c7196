//! Backups and point-in-time recovery: the archive, and how tables are written to it and restored from it.

pub(crate) mod archive;
pub(crate) mod archiver;
pub(crate) mod consistent_cut;
mod deletion;
pub(crate) mod operations;
mod recovery;
pub(crate) mod restorer;
mod retention;
