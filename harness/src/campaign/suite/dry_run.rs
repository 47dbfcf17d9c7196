//! Describes a suite without starting or sending anything (`--dry-run`).

use std::collections::BTreeMap;

use growler_results::files::suite::Row;

use super::Ready;
use crate::error::{Blame, CommandError};
use crate::run::{minutes_of_load, on_aws, shortfall, size_warnings};
use crate::spec::{Seeds, Target, TestSpec, redacted};
use crate::terminal::{counted, warn};

/// A line for each row that has runs, then the total time and the cost at each endpoint.
pub(crate) fn outlook(ready: &Ready) -> Result<Vec<String>, CommandError> {
    let (suite, specs) = (&ready.suite, ready.specs().internal()?);
    let mut lines = vec!["dry run: nothing was started or sent".to_owned()];
    let mut runs = Vec::new();
    let mut billed: BTreeMap<_, Vec<TestSpec>> = BTreeMap::new();
    for (row, spec) in suite.rows.iter().zip(&specs).filter(|(row, _)| !row.runs.is_empty()) {
        lines.push(describe(row, spec));
        for warning in size_warnings(spec).into_iter().chain(shortfall(spec)) {
            warn(&format!("row `{}`: {warning}", row.name));
        }
        for run in &row.runs {
            runs.push(spec);
            if let Some(endpoints) = spec.target.endpoints().filter(|_| spec.client.is_none()) {
                let seeded = TestSpec { seeds: Seeds::new(run.seed), ..spec.clone() };
                billed.entry((endpoints.values(), endpoints.table.clone())).or_default().push(seeded);
            }
        }
    }
    let load = minutes_of_load(&runs, suite.parallel);
    lines.push(format!(
        "total: {}, {} at a time: about {load}, plus set-up and checking",
        counted(runs.len(), "run"),
        suite.parallel
    ));
    for ((urls, _), specs) in &billed {
        lines.push(format!("{} at {}:", counted(specs.len(), "run"), urls.join(", ")));
        lines.extend(specs[0].target.endpoints().into_iter().flat_map(|endpoints| on_aws(specs, endpoints)));
    }
    Ok(lines)
}

fn describe(row: &Row, spec: &TestSpec) -> String {
    let target = match &spec.target {
        Target::Bundled(store) => format!("the bundled {} store", store.style),
        Target::Cluster(file) => format!("the cluster of {}", file.path.display()),
        Target::Endpoints(endpoints) => {
            endpoints.urls.iter().map(|url| redacted(url)).collect::<Vec<_>>().join(", ")
        }
    };
    let faults = if spec.faults.kinds.is_empty() { "none".to_owned() } else { spec.faults.kinds.join(", ") };
    let (runs, time, workload) = (counted(row.runs.len(), "run"), spec.load.time, spec.workload.name);
    format!("{}: {runs} of {time:?}, {workload} on {target}; faults: {faults}", row.name)
}
