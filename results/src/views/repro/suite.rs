//! Bug reports and scripts for the distinct findings of a suite or an audit. A *row* is one test of it, with a run per seed.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::finding::Finding;

use super::{Repro, ReproError, Scope, Source};
use crate::files::contents::results_of;
use crate::files::run::{RunFolder, folder_name};
use crate::files::suite::{Row, SuiteFile, SuiteFolder};
use crate::text::narrative::api::ApiStory;
use crate::verdict::{Companion, Verdict};

/// One distinct finding of a suite or an audit, or why a run with a violation yields none.
#[derive(Debug)]
pub struct SuiteRepro {
    /// The run's row, and its seed if the row has several runs. It is unique, and usable as a relative path.
    pub name: String,
    /// The bug report and script.
    pub repro: Result<Repro, ReproError>,
}

impl SuiteRepro {
    /// The distinct findings of each row: one for each anomaly, and for the check `api` one for each headline. If the
    /// row has several seeds, a run that yields a script is preferred. Also returns whether `scope` left a finding out.
    #[must_use]
    pub fn all(folder: &SuiteFolder, suite: &SuiteFile, scope: Scope) -> (Vec<Self>, bool) {
        let (mut all, mut names, mut has_others) = (Vec::new(), BTreeSet::new(), false);
        for (index, row) in suite.rows.iter().enumerate() {
            let mut name = folder_name(&row.name).unwrap_or_else(|_| "row".to_owned());
            while !names.insert(name.clone()) {
                name += &format!("-{}", index + 1);
            }
            let mut covers = |finding: &Finding| {
                has_others |= !scope.covers(finding);
                scope.covers(finding)
            };
            all.extend(Self::of_row(folder, row, &name, &mut covers));
        }
        (all, has_others)
    }

    fn of_row(
        folder: &SuiteFolder,
        row: &Row,
        name: &str,
        covers: &mut dyn FnMut(&Finding) -> bool,
    ) -> Vec<Self> {
        let (mut all, mut chosen) = (Vec::<Self>::new(), BTreeMap::new());
        for run in &row.runs {
            let name = if row.runs.len() > 1 { format!("{name}/seed-{}", run.seed) } else { name.to_owned() };
            let Some(path) = run.run.as_ref().and_then(|path| folder.directory(path)) else { continue };
            let added = RunFolder::open(&path).map_err(ReproError::from).and_then(|run| {
                for (name, run) in workloads(run, &name)? {
                    add_distinct(&Source::read(&run)?, &name, covers, &mut all, &mut chosen);
                }
                Ok(())
            });
            let is_violation =
                run.verdict.iter().chain(&run.also).any(|verdict| *verdict == Verdict::Violation);
            all.extend(added.err().filter(|_| is_violation).map(|error| Self { name, repro: Err(error) }));
        }
        all
    }
}

/// The directory of each workload of a run, with the name of its bug reports.
fn workloads(run: RunFolder, name: &str) -> Result<Vec<(String, RunFolder)>, ReproError> {
    let mut all = Vec::new();
    for Companion { workload, .. } in results_of(&run)?.companions {
        all.push((format!("{name}/{}", folder_name(&workload)?), run.of_companion(&workload)?));
    }
    all.insert(0, (name.to_owned(), run));
    Ok(all)
}

/// Adds the findings of `source` that `covers` selects and that `all` lacks, or has only without a script. `chosen` has the
/// position in `all` of each anomaly and headline.
fn add_distinct(
    source: &Source<'_>,
    name: &str,
    covers: &mut dyn FnMut(&Finding) -> bool,
    all: &mut Vec<SuiteRepro>,
    chosen: &mut BTreeMap<(String, Option<String>), usize>,
) {
    for (number, finding) in (1..).zip(source.results.numbered()).filter(|(_, finding)| covers(finding)) {
        let cause = ApiStory::of(&finding.facts).map(|story| story.headline);
        let at = *chosen.entry((finding.name().to_owned(), cause)).or_insert(all.len());
        let has_script = |one: &SuiteRepro| one.repro.as_ref().is_ok_and(|repro| repro.script.is_ok());
        if all.get(at).is_none_or(|known| !has_script(known) && source.script(number, finding).is_ok()) {
            let repro = SuiteRepro { name: name.to_owned(), repro: source.repro(number) };
            match all.get_mut(at) {
                Some(known) => *known = repro,
                None => all.push(repro),
            }
        }
    }
}
