//! The run directory: the paths of its files, and how they are written.
//!
//! `<out>/<test name>/<start time>/` belongs to one run. Creating it succeeds for exactly one caller, so two runs that start
//! in the same millisecond get different directories. `<out>/latest` names the newest run. It is a symbolic link, but a
//! plain file that holds the path is accepted too. Anything else of that name is the user's. No directory is created then,
//! because commands that are given `<out>/latest` would not get the new run.
//!
//! `<out>` may be world-writable, so another user's files are never followed or replaced. Their link in place of a test's
//! directory is an error, a temporary name that is taken is skipped, and their `latest` is left alone.
//!
//! Files other than the history are written under a temporary name and then renamed. A reader sees the whole old file or the
//! whole new one.
//!
//! The `.jsonl` files and the logs are appended to. Besides the files that have a schema, a run has:
//!
//! | file | contents |
//! |---|---|
//! | `leaders.jsonl` | each change of leaders: `{"time":NS,"leaders":[{"partition":"p0","node":"n1"}]}` |
//! | `nodes/<node>/node.log`, `node.times` | a node's output; lines `NS BYTES`, which give its length at that time |
//! | `clients/` | the standard error of external clients |
//! | `workloads/<name>/` | the run of each further workload |
//! | `diagnostics.json`, `node-events.jsonl` | internal |

use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;
use tempfile::NamedTempFile;

use crate::files::input::read_json_text;
use crate::files::schema::{SCHEMA, Versioned, too_new};
use crate::files::write_permit::if_permitted;
use crate::text::advice;
use crate::text::escape::json_file;
use crate::text::values::is_name_character;
use crate::verdict::Verdict;

const LATEST: &str = "latest";

/// The name of a run's directory. It may get a suffix such as `-02`.
const START_FORMAT: &str = "%Y%m%dT%H%M%S.%3fZ";

/// A run directory (`docs/reference/interface.md#run-directory`).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RunFolder {
    path: PathBuf,
}

/// Why a run directory could not be created, found, read or written.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// An I/O error.
    #[error("cannot {doing} {}: {source}; {}", path.display(), advice(source))]
    Io {
        /// The action that failed: `create`, `read`, `write`.
        doing: &'static str,
        /// The file or directory concerned.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The path is not a run directory.
    #[error(
        "{} is not a run: it has neither history.jsonl nor test.json; pass the directory that a test \
         printed on its last line, or <out>/latest", path.display()
    )]
    NotARun {
        /// The path as given.
        path: PathBuf,
    },
    /// Something that growler did not make has the name of a file that it would replace.
    #[error("{} is in the way, and growler did not make it; move it, or use another directory", path.display())]
    InTheWay {
        /// The user's file, link or directory.
        path: PathBuf,
    },
    /// The test's name cannot be used as a directory name.
    #[error(
        "{name:?} is not a valid directory name: use letters, digits, '-', '_' and '.', and not \"latest\""
    )]
    TestName {
        /// The name as given.
        name: String,
    },
    /// A file of the run is malformed.
    #[error("{} is malformed: {reason}; it was edited, or written by another version of growler", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// What is wrong, and where.
        reason: String,
    },
    /// A file of the run exceeds the size limit.
    #[error("cannot read {}: {reason}", path.display())]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// A clause that names the limit.
        reason: String,
    },
    /// A file of the run has a newer schema version than this growler reads.
    #[error(
        "{} was written by a newer growler (its schema is {schema}, and this one reads up to {SCHEMA}): update growler",
        path.display()
    )]
    Newer {
        /// The file.
        path: PathBuf,
        /// Its version.
        schema: u64,
    },
}

impl RunError {
    /// The verdict of a command that ends with this error: `usage` for a missing file or invalid input, `environment` for any
    /// other I/O error.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Io { source, .. } if source.kind() == io::ErrorKind::NotFound => Verdict::Usage,
            Self::Io { .. } | Self::InTheWay { .. } => Verdict::Environment,
            Self::NotARun { .. }
            | Self::TestName { .. }
            | Self::Malformed { .. }
            | Self::TooLarge { .. }
            | Self::Newer { .. } => Verdict::Usage,
        }
    }
}

pub(crate) fn io_error(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> RunError {
    let path = path.to_owned();
    move |source| RunError::Io { doing, path, source }
}

impl RunFolder {
    /// Creates the directory of a new run, `<out>/<test name>/<start time>/`, and points `<out>/latest` at it.
    ///
    /// Characters in the name other than letters, digits and `-_.` become `-`.
    ///
    /// # Errors
    /// [`RunError::Io`] when a directory or the link cannot be created, [`RunError::TestName`] when the name is not usable,
    /// [`RunError::InTheWay`] when `<out>/latest` is not growler's link.
    pub fn create(out: &Path, test_name: &str, started: jiff::Timestamp) -> Result<Self, RunError> {
        create_folder(out, test_name, started).map(|path| Self { path })
    }

    /// Opens an existing run, given its directory, `<out>/latest`, or any file directly in it. Links are resolved, so the
    /// path keeps naming this run.
    ///
    /// # Errors
    /// [`RunError::Io`] when the path does not exist, [`RunError::NotARun`] when it is not a run.
    pub fn open(path: &Path) -> Result<Self, RunError> {
        let meta = fs::metadata(path).map_err(io_error("open", path))?;
        let folder = if meta.is_dir() {
            path.to_owned()
        } else if path.file_name().is_some_and(|name| name == LATEST) {
            path.with_file_name(read_flattened_link(path).map_err(io_error("read", path))?)
        } else {
            path.parent().unwrap_or(Path::new("")).to_owned()
        };
        let run = Self::at(real(&folder));
        if run.find_history().is_some() || run.test_json().is_file() {
            Ok(run)
        } else {
            Err(RunError::NotARun { path: path.to_owned() })
        }
    }

    /// The directory at this path, unchecked.
    pub(crate) fn at(path: PathBuf) -> Self {
        Self { path }
    }

    /// The directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// A warning for the user, if `<out>/latest` belongs to another user and so does not point to this run.
    #[must_use]
    pub fn latest_elsewhere(&self) -> Option<String> {
        let latest = self.path.parent()?.with_file_name(LATEST);
        is_foreign(&latest).then(|| {
            let latest = latest.display();
            format!(
                "{latest} belongs to another user and does not point to this run; choose your own \
                 directory with --out"
            )
        })
    }

    /// The path of the test's description: options, seed, versions, timings.
    #[must_use]
    pub fn test_json(&self) -> PathBuf {
        self.path.join("test.json")
    }

    /// Where the history is recorded. A finished one may be compressed instead: see [`Self::find_history`].
    #[must_use]
    pub fn history(&self) -> PathBuf {
        self.path.join("history.jsonl")
    }

    /// The path of the history that exists: `history.jsonl`, or else `history.jsonl.zst`. `None` if neither does.
    #[must_use]
    pub fn find_history(&self) -> Option<PathBuf> {
        crate::history::find_own(&self.path)
    }

    /// The path of the file with the verdict and the findings.
    #[must_use]
    pub fn results_json(&self) -> PathBuf {
        self.path.join("results.json")
    }

    /// The path of the file with the requests and responses of the findings.
    #[must_use]
    pub fn exchanges_json(&self) -> PathBuf {
        self.path.join("exchanges.json")
    }

    /// The path of the file with the run's fault plan.
    #[must_use]
    pub fn plan_json(&self) -> PathBuf {
        self.path.join("plan.json")
    }

    /// The path of the redacted copy of the run's cluster file.
    #[must_use]
    pub fn cluster_toml(&self) -> PathBuf {
        self.path.join("cluster.toml")
    }

    /// Writes that copy.
    ///
    /// # Errors
    /// [`RunError::Io`] when it cannot be written.
    pub fn write_cluster(&self, text: &str) -> Result<(), RunError> {
        self.write_bytes(&self.cluster_toml(), text.as_bytes())
    }

    /// The path of the HTML report.
    #[must_use]
    pub fn index_html(&self) -> PathBuf {
        self.path.join("index.html")
    }

    /// The path of the verdict as JUnit XML.
    #[must_use]
    pub fn junit_xml(&self) -> PathBuf {
        self.path.join("junit.xml")
    }

    /// The path of the verdict in Markdown.
    #[must_use]
    pub fn summary_md(&self) -> PathBuf {
        self.path.join("summary.md")
    }

    /// The directory of a node's logs, created if necessary.
    ///
    /// # Errors
    /// [`RunError::Io`] when it cannot be created, [`RunError::TestName`] when the node's name is not usable.
    pub fn node(&self, node: &str) -> Result<PathBuf, RunError> {
        let path = self.path.join("nodes").join(folder_name(node)?);
        fs::create_dir_all(&path).map_err(io_error("create", &path))?;
        Ok(path)
    }

    /// Replaces a file with `value` as indented JSON, and adds the schema version. `value` must serialize as an object.
    ///
    /// # Errors
    /// [`RunError::Io`] when it cannot be written. The old file is then unchanged.
    pub fn write_json<T: Serialize>(&self, path: &Path, value: &T) -> Result<(), RunError> {
        let json = json_file(&Versioned::new(value))
            .map_err(|e| RunError::Malformed { path: path.to_owned(), reason: e.to_string() })?;
        self.write_bytes(path, json.as_bytes())
    }

    /// Replaces a file with `bytes`.
    ///
    /// # Errors
    /// [`RunError::Io`] when it cannot be written. The old file is then unchanged.
    pub(crate) fn write_bytes(&self, path: &Path, bytes: &[u8]) -> Result<(), RunError> {
        replace_file(path, bytes)
    }

    /// Reads a JSON file of the run with [`read_json`]. `None` if it does not exist.
    ///
    /// # Errors
    /// Those of [`read_json`].
    pub fn read_json<T: DeserializeOwned>(&self, path: &Path) -> Result<Option<T>, RunError> {
        read_json(path)
    }
}

/// Reads a JSON file of a run, a suite or an audit. `None` if it does not exist.
///
/// # Errors
/// [`RunError::Io`] when it cannot be read, [`RunError::Newer`] when only a newer growler can read it,
/// [`RunError::TooLarge`] when it exceeds the size limit, [`RunError::Malformed`] when it is not valid.
pub fn read_json<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, RunError> {
    json_text(path)?.map(|text| parse_json(path, &text)).transpose()
}

/// The first half of [`read_json`], for a caller that parses the text twice. A pipe can be read only once.
pub(super) fn json_text(path: &Path) -> Result<Option<String>, RunError> {
    read_json_text(path).map(Some).or_else(|error| {
        let reason = error.to_string();
        match error.kind() {
            io::ErrorKind::NotFound => Ok(None),
            io::ErrorKind::InvalidData => Err(RunError::Malformed { path: path.to_owned(), reason }),
            io::ErrorKind::FileTooLarge => Err(RunError::TooLarge { path: path.to_owned(), reason }),
            _ => Err(io_error("read", path)(error)),
        }
    })
}

/// The second half of [`read_json`].
pub(super) fn parse_json<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, RunError> {
    let malformed =
        |e: serde_json::Error| RunError::Malformed { path: path.to_owned(), reason: e.to_string() };
    if let Some(schema) = too_new(text.as_bytes()).map_err(malformed)? {
        return Err(RunError::Newer { path: path.to_owned(), schema });
    }
    serde_json::from_slice(text.as_bytes()).map_err(malformed)
}

/// The length of the longest path that a file system accepts.
const PATH_BYTES_MAX: u64 = 4096;

/// Returns `path` with its symbolic links resolved, or unchanged if that fails. A relative path stays relative if it is below
/// the current directory. An empty path means `.`.
pub(crate) fn real(path: &Path) -> PathBuf {
    let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
    let Ok(real) = path.canonicalize() else { return path.to_owned() };
    let here = std::env::current_dir().and_then(|here| here.canonicalize());
    let below = here.ok().filter(|_| path.is_relative()).and_then(|here| real.strip_prefix(here).ok());
    match below {
        Some(below) if below.as_os_str().is_empty() => PathBuf::from("."),
        Some(below) => below.to_owned(),
        None => real,
    }
}

/// Creates a new `<out>/<name>/<start time>/`, points `<out>/latest` at it, and returns its path. If that name is taken, a
/// suffix is added: `-02`, `-03`, and so on.
pub(crate) fn create_folder(out: &Path, name: &str, started: jiff::Timestamp) -> Result<PathBuf, RunError> {
    let name = folder_name(name)?;
    let link = out.join(LATEST);
    if !may_replace_latest(out) && !is_foreign(&link) {
        return Err(RunError::InTheWay { path: link });
    }

    let tests = out.join(&name);
    if tests.is_symlink() && is_foreign(&tests) {
        let why =
            io::Error::new(io::ErrorKind::PermissionDenied, "a symbolic link there belongs to another user");
        return Err(io_error("create", &tests)(why));
    }
    fs::create_dir_all(&tests).map_err(io_error("create", &tests))?;
    let moment = started.strftime(START_FORMAT).to_string();
    let mut start = moment.clone();
    let mut attempt = 1;
    loop {
        let path = tests.join(&start);
        match fs::create_dir(&path) {
            Ok(()) => {
                point_latest(out, &Path::new(&name).join(&start))?;
                return Ok(path);
            }
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => {
                attempt += 1;
                start = format!("{moment}-{attempt:02}");
            }
            Err(e) => return Err(io_error("create", &path)(e)),
        }
    }
}

/// Checks that a test's or suite's name can be used as a directory name.
///
/// # Errors
/// [`RunError::TestName`] when it cannot.
pub fn check_name(name: &str) -> Result<(), RunError> {
    folder_name(name).map(drop)
}

/// Turns `name` into a directory name, in which unsafe characters become `-`. Fails if the result has no letter or digit, starts
/// with a dot, or is `latest`.
pub(crate) fn folder_name(name: &str) -> Result<String, RunError> {
    let clean: String =
        name.chars().map(|c| if is_name_character(c) || "-_.".contains(c) { c } else { '-' }).collect();
    let usable = clean.chars().any(char::is_alphanumeric) && !clean.starts_with('.');
    if usable && clean != LATEST { Ok(clean) } else { Err(RunError::TestName { name: name.to_owned() }) }
}

/// Replaces a file atomically: writes a temporary file next to it, and renames that.
pub(crate) fn replace_file(path: &Path, bytes: &[u8]) -> Result<(), RunError> {
    let replace = || {
        let mut draft = if_permitted(|| make_beside(path, |path| fs::File::create_new(path)))?;
        draft.as_file_mut().write_all(bytes)?;
        draft.as_file().sync_data()?;
        if_permitted(|| Ok(draft.persist(path)?)).map(drop)
    };
    replace().map_err(io_error("write", path))
}

/// Creates a temporary entry next to `path`, which is removed unless it is persisted. `make` creates the entry, and must fail
/// if its path exists. So the umask decides a file's permissions, where tempfile's own would be private.
///
/// # Errors
/// Those of `make`, except `AlreadyExists`.
pub fn make_beside<T>(path: &Path, make: impl Fn(&Path) -> io::Result<T>) -> io::Result<NamedTempFile<T>> {
    let prefix = format!(".{}.", path.file_name().unwrap_or_default().to_string_lossy());
    tempfile::Builder::new().prefix(&prefix).suffix(".tmp").make_in(path.parent().unwrap_or(path), make)
}

/// Whether the entry at this path belongs to another user. Links are not followed.
fn is_foreign(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|found| found.uid() != nix::unistd::geteuid().as_raw())
}

/// The path in a plain file that stands for a link, as some archives and checkouts leave it.
fn read_flattened_link(path: &Path) -> io::Result<PathBuf> {
    let mut target = String::new();
    fs::File::open(path)?.take(PATH_BYTES_MAX).read_to_string(&mut target)?;
    Ok(target.trim().into())
}

/// Whether `<out>/latest` is absent, or is growler's own link. Only that holds `<name>/<start time>`.
fn may_replace_latest(out: &Path) -> bool {
    let link = out.join(LATEST);
    let target = match link.symlink_metadata() {
        Ok(found) if found.is_symlink() => link.read_link(),
        Ok(found) if found.is_file() => read_flattened_link(&link),
        Ok(_) => return false,
        // If the directory cannot be searched, writing to it fails with the better message.
        Err(_) => return true,
    };
    let is_start = |name: &str| {
        let time = name.split_once('-').map_or(name, |(time, _)| time);
        jiff::civil::DateTime::strptime(START_FORMAT, time).is_ok()
    };
    target.is_ok_and(|target| {
        target.to_str().and_then(|target| target.split_once('/')).is_some_and(|(_, start)| is_start(start))
    })
}

/// Points `<out>/latest` at `target`, unless something that growler did not make has that name.
pub(crate) fn point_latest(out: &Path, target: &Path) -> Result<(), RunError> {
    if !may_replace_latest(out) {
        return Ok(());
    }

    let link = out.join(LATEST);
    let draft = make_beside(&link, |path| std::os::unix::fs::symlink(target, path))
        .map_err(io_error("write", &link))?;
    let Err(why) = draft.persist(&link).map_err(io::Error::from) else { return Ok(()) };
    // In a shared directory, another user's link cannot be replaced. That must not fail the run.
    if why.kind() == io::ErrorKind::PermissionDenied && is_foreign(&link) {
        return Ok(());
    }
    Err(io_error("write", &link)(why))
}
