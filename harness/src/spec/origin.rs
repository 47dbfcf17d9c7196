//! Where a run was started, and which paths here correspond to the paths that it recorded.
//!
//! A *checkout* is the nearest directory with a `.git`, at or above the working directory. If the run was started in one, and this
//! process is too, a path below the run's checkout means the same path below this one.

use std::path::{Component, Path, PathBuf};

use growler_results::TestFile;
use serde_json::{Value, json};

// The keys in `host` of `test.json`. Each may be absent.
const DIRECTORY: &str = "directory";
const IN_CHECKOUT: &str = "directory-in-checkout";
/// Where the cluster file belongs, if `--cluster` named another run's copy of it.
const CLUSTER: &str = "cluster-file";

fn checkout(directory: &Path) -> Option<&Path> {
    directory.ancestors().find(|directory| directory.join(".git").exists())
}

/// What a run that starts here records in `host`. `cluster` is where its cluster file belongs, if it reads a copy.
pub(crate) fn facts(cluster: Option<&Path>) -> Vec<(String, Value)> {
    let Ok(here) = std::env::current_dir() else { return Vec::new() };
    let below = checkout(&here).and_then(|root| here.strip_prefix(root).ok());
    let below = below.map(|below| Path::new(".").join(below));
    let facts = [(DIRECTORY, Some(&*here)), (IN_CHECKOUT, below.as_deref()), (CLUSTER, cluster)];
    let fact = |(name, path): (&str, Option<&Path>)| Some((name.to_owned(), json!(path?.to_string_lossy())));
    facts.into_iter().filter_map(fact).collect()
}

/// A recorded run's working directory, as seen from this process's.
pub(crate) struct Origin {
    here: PathBuf,
    /// The run's own directory, as an absolute path.
    run: PathBuf,
    then: Option<PathBuf>,
    /// The run's checkout, and this one.
    checkouts: Option<(PathBuf, PathBuf)>,
    cluster: Option<PathBuf>,
}

impl Origin {
    pub(crate) fn of(test: &TestFile, run: &Path) -> Self {
        let fact = |name| test.host.get(name).and_then(Value::as_str).map(PathBuf::from);
        let (here, then) = (std::env::current_dir().unwrap_or_default(), fact(DIRECTORY));
        let theirs = then.as_ref().zip(fact(IN_CHECKOUT)).and_then(|(then, below)| {
            let depth = below.components().filter(|part| matches!(part, Component::Normal(_))).count();
            then.ancestors().nth(depth).map(Path::to_owned)
        });
        let checkouts = theirs.zip(checkout(&here).map(Path::to_owned));
        let cluster = fact(CLUSTER).or_else(|| test.values_of("cluster").pop().map(PathBuf::from));
        Self { run: here.join(run), here, then, checkouts, cluster }
    }

    /// The path in this checkout that corresponds to an absolute path in the run's.
    fn moved(&self, path: &Path) -> Option<PathBuf> {
        let (theirs, ours) = self.checkouts.as_ref()?;
        Some(ours.join(path.strip_prefix(theirs).ok()?))
    }

    /// Where a recorded path may be now, the likeliest place first.
    pub(crate) fn places(&self, recorded: &Path) -> Vec<PathBuf> {
        let absolute = self.then.as_ref().map(|then| then.join(recorded));
        let moved = absolute.as_ref().and_then(|path| self.moved(path));
        // The working directory may be unrecorded or gone, but runs are usually stored below it.
        let relative =
            self.then.as_ref().and_then(|then| recorded.strip_prefix(then).ok()).unwrap_or(recorded);
        let guesses = std::iter::once(&*self.here).chain(self.run.ancestors().skip(1));
        moved.into_iter().chain(absolute).chain(guesses.map(|directory| directory.join(relative))).collect()
    }

    /// The directory that corresponds to the run's working directory. `None` if that is the current one, or if there is none.
    pub(crate) fn other_directory(&self) -> Option<PathBuf> {
        let then = self.then.as_ref()?;
        let found = self.moved(then).into_iter().chain([then.clone()]).find(|path| path.is_dir());
        found.filter(|found| *found != self.here)
    }

    /// Where the run's cluster file belongs, whether or not it is there. Without its directory, that is in the current one.
    pub(crate) fn cluster_file(&self) -> Option<PathBuf> {
        let recorded = self.cluster.as_ref()?;
        let found = self.places(recorded).into_iter().find(|path| path.parent().is_some_and(Path::is_dir));
        found.or_else(|| Some(self.here.join(recorded.file_name()?)))
    }
}
