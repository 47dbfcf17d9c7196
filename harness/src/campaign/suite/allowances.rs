//! Notes the names in `allow` that no run found. Such a name is a mistake, or would hide the return of a fixed defect.

use std::collections::BTreeMap;

use growler_checker::anomaly::admits;
use growler_checker::finding::Finding;
use growler_checker::model::descriptor::ModelKind;
use growler_results::files::run::read_json;
use growler_results::files::suite::{Row, Run, SuiteFile, SuiteFolder};
use growler_results::verdict::{Results, Verdict};

use super::record;

/// Adds one note for each such name, to the first row that allows it. A shard has too few of the runs to tell.
pub(super) fn note_unused(suite: &mut SuiteFile, folder: &SuiteFolder) {
    if suite.shard.is_some() {
        return;
    }
    // Each name's first row, and whether any row may need it.
    let mut uses: BTreeMap<String, (usize, bool)> = BTreeMap::new();
    for (at, row) in suite.rows.iter().enumerate() {
        let allowed = row.option("allow").unwrap_or_default();
        for name in allowed.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let (_, is_needed) = uses.entry(name.to_owned()).or_insert((at, false));
            *is_needed = *is_needed || may_need(row, name, folder);
        }
    }
    for (name, (row, _)) in uses.into_iter().filter(|(_, (_, is_needed))| !is_needed) {
        let note = format!("no run that allows {name} found it; if it is fixed, remove it from `allow`");
        record::add_note(suite, row, note);
    }
}

fn may_need(row: &Row, allowed: &str, folder: &SuiteFolder) -> bool {
    row.runs.iter().any(|run| complete_results(run, folder).is_none_or(|results| has(&results, allowed)))
}

/// A run's results, if they name everything that it could have found. A finding of `api` groups cases of other names.
fn complete_results(run: &Run, folder: &SuiteFolder) -> Option<Results> {
    let is_decided = matches!(run.verdict, Some(Verdict::Pass | Verdict::Violation)) && run.also.is_empty();
    let directory = folder.directory(run.run.as_ref().filter(|_| is_decided)?)?;
    let results: Results = read_json(&directory.join("results.json")).ok()??;
    (!ModelKind::of(&results.model).is_api()).then_some(results)
}

fn has(results: &Results, allowed: &str) -> bool {
    let mut names = results.of_each_workload().flat_map(|one| &one.findings).flat_map(Finding::names);
    names.any(|name| admits(allowed, name))
}
