//! Reads the runs of earlier releases, which recorded less than today's.

use std::path::Path;

use growler_results::Results;
use growler_results::secrets::REDACTED;
use growler_results::verdict::Limitation;
use growler_workloads::audit;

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
    untyped.find_map(|reason| audit::Limitation::of(reason)).map(|limitation| match limitation {
        audit::Limitation::NotOffered => Limitation::NotOffered,
        _ => Limitation::Untestable,
    })
}
