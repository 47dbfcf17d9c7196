//! Backups and point-in-time recovery: the archive, and how tables are written to it and restored from it.
//!
//! A *series* is one backup, or the continuous backup of one table. A *cut* archives the changes since the previous cut. A
//! restore or `DescribeContinuousBackups` first archives what is outstanding. That needs every partition and a writable
//! archive. Without them, the changes wait in the partitions, and `LatestRestorableDateTime` falls behind.
//!
//! A new snapshot is taken daily, and whenever the log outgrows the last one. Times older than `RecoveryPeriodInDays` are
//! rejected, and their files are deleted. Disabling continuous backups deletes their files at once. Backups stay until they
//! are deleted; at most four of a table can be `CREATING`.
//!
//! # Restores
//!
//! A restore checks all files that it needs before it creates the table. If it finds a live table's latest files damaged, it
//! also causes a new snapshot, so it can succeed a few seconds later. If a file fails afterwards, the table is deleted and
//! the node logs why. Partitions that the table would fill are split first, and deleting it cancels the restore. Its source
//! cannot be deleted meanwhile, except by another cluster; the files then stay until the restore ends, for up to seven days.
//!
//! # Gaps
//!
//! The archive has a gap when it cannot continue a table's history:
//!
//! - More than 256 MB of changes were waiting.
//! - The archive was removed, or was absent for a start, as with an empty mount point. The store creates the directory
//!   again, so the last state of a table that is deleted meanwhile does not reach the real archive.
//! - The archive or the data directories were put back from a copy.
//! - The table's manifest is damaged, or its latest files are missing.
//!
//! The node logs a warning and takes a new snapshot. Earlier times can still be restored if their files are there, even
//! those before `EarliestRestorableDateTime`, which describes only the current series. For a few seconds after the gap,
//! restores of later times and `DeleteTable` may get a 503. A backup whose manifest is lost before it is complete is
//! abandoned.
//!
//! `ListBackups` omits a backup whose manifest is damaged, and its files stay. Other tables are not affected, unless the
//! series lacks its `.origin` file, as in archives of format 1. The store then cannot tell which table was damaged, so it
//! restores older deleted tables only to an explicit time.

pub(crate) mod archive;
pub(crate) mod archiver;
pub(crate) mod consistent_cut;
mod deletion;
pub(crate) mod operations;
mod recovery;
pub(crate) mod restorer;
mod retention;
