//! Reads the runs of earlier releases, which recorded less than today's.
//!
//! These signatures of 6af20ac cannot coexist with later ones, which use the same names:
//!
//! - `Load::new` and `Load::work` take other arguments.
//! - In the checker: implement `Check::judge`. `Check::sensitivity` and `validate` take a `History`.
//! - In the checker: `Event::{value, observed, client, intended}`, `Extra::version`, and indexes in `linearizability` and
//!   `evidence` have their own types.
//! - In all crates: struct literals and exhaustive matches need the added fields and variants, for example of `Invocation`,
//!   `Completion`, `Shape`, `TableSchema` and `Command`.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use growler_results::Results;
use growler_results::secrets::REDACTED;
use growler_results::suite::SuiteFolder;
use growler_results::verdict::Limitation;
use growler_workloads::set_up;

use crate::spec::Arguments;

/// The option that visibly lost a secret, for a `test.json` without the list `redacted`.
pub(crate) fn redacted_option(arguments: &Arguments) -> Option<&'static str> {
    arguments.get("client").is_some_and(|command| command.contains(REDACTED)).then_some("client")
}

/// The likely working directories of a run that recorded none: runs are usually stored below it.
pub(crate) fn working_directories(run: &Path) -> impl Iterator<Item = &Path> {
    run.ancestors()
}

/// The limitation of a run whose reasons are only sentences. An audit may resume one that an earlier release began.
pub(crate) fn limitation(results: &Results) -> Option<Limitation> {
    let mut untyped = results.reasons.iter().filter(|_| results.typed_reasons.is_empty());
    untyped.find_map(|reason| set_up::error::Limitation::of(reason)).map(|limitation| match limitation {
        set_up::error::Limitation::NotOffered => Limitation::NotOffered,
        _ => Limitation::Untestable,
    })
}

/// The directory of a run's last attempt in a suite of 32d22bc or earlier, which has no status files. Its runs logged
/// `run DIRECTORY, seed N`.
pub(crate) fn last_attempt(folder: &SuiteFolder, stem: &str) -> Option<String> {
    let log = File::open(folder.file(&format!("logs/{stem}.log"))?).ok()?;
    let lines = BufReader::new(log).split(b'\n').map_while(Result::ok);
    let named = lines.filter_map(|line| {
        let line = String::from_utf8_lossy(&line).into_owned();
        let (path, _) = line.strip_prefix("run ")?.rsplit_once(", seed ")?;
        // The suite may have moved since.
        let mut parts = path.rsplit('/');
        let (start, test) = (parts.next()?, parts.next()?);
        Some(format!("runs/{test}/{start}"))
    });
    named.last()
}
