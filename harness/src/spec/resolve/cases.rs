//! `--case`: which cases of `api` a run sends, and whether its time or its last case ends it.
//!
//! A *case* is a short sequence of requests that is sent as one test, and the *sweep* is the fixed list of cases. A *baseline* is
//! a file of known defects, and the *gate* compares a run with it.

use std::collections::BTreeSet;

use anyhow::{anyhow, bail, ensure};
use growler_results::baseline::{Gate, expand_case_pattern, is_pattern};
use growler_workloads::builtin::api::{is_case, is_hazard, sweep_ids};
use growler_workloads::case_plan::{CasePlan, Extent};
use growler_workloads::dynamodb::transport::aws_host::is_aws_host;
use wildmatch::WildMatch;

use crate::spec::{API, TestOptions, sweep_of};

/// The ids of the sweep's cases that match an id or a pattern. Fails if the pattern is malformed or nothing matches.
pub(crate) fn matching_cases(pattern: &str) -> anyhow::Result<BTreeSet<String>> {
    let expanded = expand_case_pattern(pattern).map_err(|why| anyhow!("the pattern `{pattern}` {why}"))?;
    let (wildcards, exact): (BTreeSet<_>, BTreeSet<_>) =
        expanded.into_iter().partition(|one| one.contains('*'));
    let wildcards: Vec<_> = wildcards.iter().map(|wildcard| WildMatch::new(wildcard)).collect();

    let mut ids = BTreeSet::new();
    for id in sweep_ids() {
        if exact.contains(id) || wildcards.iter().any(|wildcard| wildcard.matches(id)) {
            ids.insert(id.to_owned());
        }
    }

    if ids.is_empty() && is_pattern(pattern) {
        bail!("no case matches `{pattern}`; `growler list cases` lists them");
    }
    ensure!(!ids.is_empty(), "there is no case `{pattern}`; {}", advice_on_id(pattern));
    Ok(ids)
}

fn advice_on_id(id: &str) -> String {
    let similarities = sweep_ids().map(|other| (strsim::jaro_winkler(id, other), other));
    let (_, nearest) = similarities.max_by(|one, other| one.0.total_cmp(&other.0)).unwrap_or_default();

    let area = format!("{}/", id.trim_end_matches('/'));
    if sweep_ids().any(|other| other.starts_with(&area)) {
        format!("the nearest is `{nearest}`, and '{area}*' selects all that begin so")
    } else {
        format!("the nearest is `{nearest}`")
    }
}

/// Builds the `CasePlan`, which says which cases `api` runs, skips and records, from `--case` and the baseline. A pattern also
/// narrows `gate` to its cases. `owns_nodes` says that growler runs all the nodes. Fails if `--case` matches nothing or conflicts
/// with another option.
pub(super) fn case_plan(
    options: &TestOptions,
    mut gate: Option<&mut Gate>,
    has_faults: bool,
    owns_nodes: bool,
) -> anyhow::Result<CasePlan> {
    check_update(options)?;
    let mut plan = CasePlan {
        extent: extent(options),
        concurrency: options.concurrency,
        owns_nodes,
        ..CasePlan::default()
    };
    if let Some(case) = &options.case {
        ensure!(options.lead() == API, "--case needs --workload {API}");
        select(case, options, &mut plan)?;
    }
    if let Some((gate, selected)) = gate.as_deref_mut().zip(plan.selected.as_ref()) {
        let withheld = sweep_ids().filter(|id| is_hazard(id) && !plan.allows_hazards());
        gate.select(selected, &withheld.map(str::to_owned).collect());
    }

    // Record the outcomes even without a baseline, since the run may become one as part of an `audit.json`.
    let Some(gate) = gate else { return Ok(CasePlan { is_recording: plan.only.is_none(), ..plan }) };

    // Faults, objectives and minimums need a load, whatever its cases show.
    let needs_load = has_faults || !options.slo.is_empty() || options.min_ok.is_some_and(|least| least > 0);
    let has_only_recorded = !needs_load
        && !plan.requests_hazards
        && gate.needs_only_recorded(&sweep_of(&gate.workload), is_hazard);

    let working = gate.record.features.iter().filter(|(_, is_supported)| **is_supported);
    Ok(CasePlan {
        recorded: gate.record.recorded.clone(),
        known: gate.record.failures.clone(),
        skipped: gate.record.skip.clone(),
        suspects: gate.record.suspects.clone(),
        features: working.map(|(name, _)| name.clone()).collect(),
        is_recording: gate.update,
        is_update: gate.update,
        has_only_recorded,
        ..plan
    })
}

fn select(case: &str, options: &TestOptions, plan: &mut CasePlan) -> anyhow::Result<()> {
    plan.requests_hazards = expand_case_pattern(case).is_ok_and(|all| all.iter().any(|one| is_hazard(one)));
    if is_pattern(case) {
        plan.selected = Some(matching_cases(case).map_err(|error| anyhow!("--case: {error}"))?);
        return Ok(());
    }

    if options.faults.iter().any(|kind| kind != "none") {
        bail!("--case runs without faults: omit --faults");
    }
    for (is_given, option) in
        [(options.known.baseline.is_some(), "--baseline"), (options.plan.is_some(), "--plan")]
    {
        ensure!(!is_given, "--case with one id cannot be used with {option}; a pattern can");
    }
    if !is_case(case) {
        matching_cases(case).map_err(|error| anyhow!("--case: {error}"))?;
    }
    plan.only = Some(case.to_owned());
    Ok(())
}

/// Rejects an update of `api` that would record an arbitrary part of the cases, to which every later gate would be limited. On AWS,
/// all cases cost money, so they must be asked for.
fn check_update(options: &TestOptions) -> anyhow::Result<()> {
    if options.lead() != API || !options.known.baseline_update {
        return Ok(());
    }
    ensure!(
        options.time.is_none(),
        "--baseline-update runs {API} to its last case: omit --time, and name a part with --case if all take too long"
    );
    ensure!(
        options.case.is_some() || !options.endpoint.iter().any(|url| is_aws_host(url)),
        "--baseline-update runs every case of {API}, which AWS bills: add --case '*' or name a part; --dry-run gives the cost"
    );
    Ok(())
}

/// Decides whether time or the last case ends the load. Without `--time`, a pattern or a baseline update runs all its cases. With
/// a spending cap, such a run is `Capped` instead of `Whole`.
fn extent(options: &TestOptions) -> Extent {
    let wants_all = options.case.as_deref().map_or(options.known.baseline_update, is_pattern);
    let has_cap = [options.max_requests, options.max_write_units, options.max_read_units] != [None; 3];

    if options.lead() != API || options.time.is_some() || !wants_all {
        Extent::Timed
    } else if has_cap {
        Extent::Capped
    } else {
        Extent::Whole
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::Arguments;

    fn plan(words: &str) -> anyhow::Result<CasePlan> {
        let words = Vec::from_iter(format!("--workload api {words}").split_whitespace().map(str::to_owned));
        case_plan(&Arguments::parse(&words)?.options()?, None, false, false)
    }

    #[test]
    fn only_an_update_or_a_pattern_without_a_time_runs_to_its_last_case() {
        let update = "--baseline b.json --baseline-update";
        let aws = "--endpoint https://dynamodb.eu-west-1.amazonaws.com";
        for (words, extent) in [
            (String::new(), Extent::Timed),
            ("--baseline b.json".to_owned(), Extent::Timed),
            (update.to_owned(), Extent::Whole),
            (format!("{update} --endpoint http://10.0.0.1:8000"), Extent::Whole),
            (format!("{update} --max-requests 5000"), Extent::Capped),
            (format!("{update} {aws} --case *"), Extent::Whole),
            ("--case *".to_owned(), Extent::Whole),
            ("--case * --time 5s".to_owned(), Extent::Timed),
            ("--case random/1".to_owned(), Extent::Timed),
        ] {
            assert_eq!(plan(&words).unwrap().extent, extent, "{words}");
        }
        for (more, advice) in
            [("--time 30s", "omit --time"), ("--case * --time 30s", "omit --time"), (aws, "--case '*'")]
        {
            let error = plan(&format!("{update} {more}")).unwrap_err().to_string();
            assert!(error.contains(advice), "{error}");
        }
    }

    #[test]
    fn a_pattern_has_wildcards_and_the_braces_of_a_baseline() {
        assert_eq!(matching_cases("*").unwrap().len(), sweep_ids().count());
        assert_eq!(matching_cases("hazard/*").unwrap().len(), 5);
        assert_eq!(matching_cases("hazard/{in,begins-with}/missing-*").unwrap().len(), 2);

        for (text, advice) in
            [("hazard", "'hazard/*' selects"), ("x*", "no case matches"), ("a/{b", "needs a name")]
        {
            let error = matching_cases(text).unwrap_err().to_string();
            assert!(error.contains(advice), "{error}");
        }
    }

    #[test]
    fn only_a_pattern_that_names_hazards_requests_them() {
        for (case, is_named) in [
            ("hazard/*", true),
            ("hazard/copy-into-itself/expression", true),
            ("{stream,hazard}/*", true),
            ("*", false),
            ("*copy*", false),
            ("*/copy-into-itself/expression", false),
        ] {
            assert_eq!(plan(&format!("--case {case}")).unwrap().allows_hazards(), is_named, "{case}");
        }
    }
}
