//! How audits divide their time and caps.

use super::*;
use crate::spec::TestSpec;

fn plan(runs: usize, seconds: Option<u64>, is_serial: bool) -> Plan {
    let overlap = if is_serial { Overlap::Serial } else { Overlap::Parallel };
    Plan::new(GUARANTEES[..runs].iter().collect(), seconds.map(Duration::from_secs), overlap)
}

fn specs(plan: &Plan, options: &RunOptions) -> Vec<TestSpec> {
    plan.suite(options, 1).unwrap().0.specs().unwrap()
}

#[test]
fn load_and_checking_fit_the_time() {
    for (runs, seconds, is_serial) in [(18, 120, false), (18, 300, true), (3, 30, false), (1, 10, false)] {
        let plan = plan(runs, Some(seconds), is_serial);
        let specs = specs(&plan, &RunOptions::default());
        let rounds = specs.chunks(plan.parallel as usize);
        let total: Duration =
            rounds.map(|runs| runs[0].load.time + runs[0].options.check_time.unwrap()).sum();
        let time = Duration::from_secs(seconds);
        assert!(specs.len() == runs && total <= time && total > time * 9 / 10, "{total:?} of {time:?}");
    }
    assert_eq!(plan(1, None, false).load, plan(19, Some(300), false).load);
    let (suite, limits, _) = plan(18, Some(5), false).suite(&RunOptions::default(), 1).unwrap();
    assert_eq!(suite.specs().unwrap()[0].load.time, FALLBACK.0);
    assert!(limits[0].contains("--time is too short"), "{limits:?}");
}

#[test]
fn optional_rows_run_where_they_are_free_and_fit() {
    let left_out = |endpoints: &[&str], include: &[&str], is_remote: bool| {
        let mut options = RunOptions::default();
        if !endpoints.is_empty() {
            options.set("endpoint", json!(endpoints));
        }
        if is_remote {
            options.set("allow-remote", json!(true));
        }
        let include = include.iter().map(|name| (*name).to_owned()).collect();
        let mut selection = Selection { include, ..Selection::default() };
        let plan = |selection: &Selection| Plan::new(selection.guarantees(), None, Overlap::Parallel);
        plan(&selection).leave_out(&mut selection, &options, 1);
        let specs = specs(&plan(&selection), &options);
        assert_eq!(specs.len() + selection.skip.len(), GUARANTEES.len());
        selection.skip.join(" ")
    };
    let regions = ["us-east-1=http://127.0.0.1:1", "us-west-2=http://127.0.0.1:2"];
    assert_eq!(left_out(&[], &[], false), "");
    assert_eq!(left_out(&["http://127.0.0.1:1"], &[], false), "global-table global-table-strong restore");
    assert_eq!(left_out(&regions, &[], false), "global-table-strong restore");
    assert_eq!(left_out(&regions, &["restore"], true), "global-table global-table-strong");
}

#[test]
fn the_wait_for_expiry_takes_no_slot() {
    let plan = |only: &[&str], overlap| {
        let guarantees = GUARANTEES.iter().filter(|row| only.contains(&row.workload)).collect();
        Plan::new(guarantees, Some(Duration::from_secs(30)), overlap)
    };
    let three = plan(&["register", "set", "ttl"], Overlap::BesideExpiry);
    assert_eq!((three.beside, three.peak(), three.load.as_secs()), (Some(2), 3, 20));
    let options = RunOptions(vec![
        ("endpoint", Sharing::Same, "http://127.0.0.1:1".into()),
        ("wait", Sharing::First, "7s".into()),
    ]);
    assert_eq!(specs(&three, &options)[2].target.endpoints().unwrap().wait.as_secs(), 7);
    assert_eq!(plan(&["register", "ttl"], Overlap::BesideExpiry).peak(), 2);
    assert_eq!(plan(&["register", "set", "ttl"], Overlap::Serial).peak(), 1);
}

#[test]
fn api_runs_last_and_alone_on_a_server_that_it_may_crash() {
    let plan = |overlap| {
        let selection = Selection { only: vec!["register".into(), "api".into()], ..Selection::default() };
        let plan = Plan::new(selection.guarantees(), Some(Duration::from_secs(30)), overlap);
        (plan.last, plan.load.as_secs())
    };
    assert_eq!([plan(Overlap::BesideExpiry), plan(Overlap::Parallel)], [(Some(0), 10), (None, 20)]);
}

#[test]
fn a_run_takes_load_from_others_but_does_not_outlast_the_audit() {
    let options = RunOptions(vec![
        ("endpoint", Sharing::Same, "http://127.0.0.1:1".into()),
        ("rate", Sharing::Same, "40".into()),
    ]);
    let loads = |is_serial, seconds| {
        let specs = specs(&plan(2, Some(seconds), is_serial), &options);
        Vec::from_iter(specs.iter().map(|spec| spec.load.time.as_secs()))
    };
    assert_eq!((loads(true, 90), loads(false, 45)), (vec![17, 42], vec![30, 30]));
}

#[test]
fn runs_share_the_caps_and_wait_once() {
    let options = |cap: &str| {
        RunOptions(vec![
            ("endpoint", Sharing::Same, "http://127.0.0.1:1".into()),
            ("wait", Sharing::First, "7s".into()),
            ("max-requests", Sharing::Cap("requests"), cap.into()),
        ])
    };
    let runs: Vec<_> = specs(&plan(3, None, false), &options("6000"))
        .iter()
        .map(|spec| (spec.load.caps[0], spec.target.endpoints().unwrap().wait.as_secs()))
        .collect();
    let (caps, waits): (Vec<_>, Vec<_>) = runs.into_iter().map(|(cap, wait)| (cap.unwrap(), wait)).unzip();
    // Most operations of cas-register fail, so it needs more than register.
    assert!(caps[1] > caps[0] && (5997..=6000).contains(&caps.iter().sum::<u64>()), "{caps:?}");
    assert_eq!(waits, [7, 7, 0]);
    assert!(plan(3, None, false).suite(&options("2"), 1).is_err());
}

fn on_own_cluster(only: &[&str]) -> Vec<TestSpec> {
    let selection =
        Selection { only: only.iter().map(|name| (*name).to_owned()).collect(), ..Selection::default() };
    let mut guarantees = selection.guarantees();
    guarantees.retain(|guarantee| !is_opt_in(guarantee));
    specs(&Plan::in_groups(&guarantees, None, Overlap::BesideExpiry), &RunOptions::default())
}

#[test]
fn every_guarantee_that_can_share_a_run_meets_the_scenarios_within_ten_minutes() {
    let specs = on_own_cluster(&[]);
    let (groups, others): (Vec<_>, Vec<_>) = specs.iter().partition(|spec| spec.faults.scenarios.is_some());
    let names = |spec: &TestSpec| Vec::from_iter(spec.lanes().iter().map(|lane| lane.workload.name));
    assert_eq!(names(groups[0]), ["register", "cas-register", "set", "bank", "list-append"]);
    assert!(others.iter().all(|spec| !spec.workload.can_share_a_run()));
    let tested = Vec::from_iter(specs.iter().flat_map(names));
    assert!(GUARANTEES.iter().all(|one| is_opt_in(one) || tested.contains(&one.workload)), "{tested:?}");

    let longest = groups[0].load.longest.unwrap();
    let api = others.iter().find(|spec| spec.workload.name == API).unwrap();
    let total =
        longest * groups.len().div_ceil(2) as u32 * 4 / 3 + api.load.time + api.options.check_time.unwrap();
    assert!(longest > Duration::from_secs(150) && total < Duration::from_secs(10 * 60), "{longest:?}");
}

#[test]
fn a_few_workloads_get_as_long_as_a_test() {
    let specs = on_own_cluster(&["bank", "set"]);
    assert!(specs.iter().all(|spec| spec.load.longest == Some(crate::spec::LONGEST)));
}

#[test]
fn the_cases_of_api_run_to_their_end() {
    let api = Selection { only: vec![API.to_owned()], ..Selection::default() }.guarantees();
    let plan = Plan::new(api, None, Overlap::Parallel).with_cases(Some(ApiCases::Pattern("*".to_owned())));
    let spec = &specs(&plan, &RunOptions::default())[0];
    assert!(spec.ends_with_cases() && spec.options.check_time.is_none());
}
