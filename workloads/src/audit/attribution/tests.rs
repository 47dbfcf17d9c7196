//! Which guarantees the findings of an audit break, and what it reports.

use growler_checker::api::{Feature, Kind};

use super::*;
use crate::audit::request_defect::RequestDefect;
use crate::registry::GUARANTEES;

/// Parses `workload anomaly facet call...`.
fn evidence(line: &'static str) -> Evidence {
    let words: Vec<_> = line.split(' ').collect();
    Evidence {
        run: GUARANTEES.iter().find(|guarantee| guarantee.workload == words[0]).unwrap(),
        name: words[1].to_owned(),
        facet: (words[2] != "-").then(|| serde_json::from_value(words[2].into()).unwrap()),
        calls: words[3..].to_vec(),
        request: None,
    }
}

/// `causes -> broken guarantees`.
fn summary(lines: impl IntoIterator<Item = &'static str>) -> String {
    summary_of(&lines.into_iter().map(evidence).collect::<Vec<_>>())
}

fn summary_of(findings: &[Evidence]) -> String {
    let all = attribute(findings);
    let causes: BTreeSet<_> = all.iter().map(|one| one.cause.name()).collect();
    let broken: BTreeSet<_> = all.iter().flat_map(|one| one.breaks.clone()).collect();
    format!("{} -> {}", Vec::from_iter(causes).join(" "), Vec::from_iter(broken).join(" "))
}

#[test]
fn a_server_with_one_defect_breaks_only_the_guarantees_concerned() {
    let servers: Vec<_> = include_str!("single_causes.txt").split("\n\n").skip(1).collect();
    assert!(servers.len() >= 5);
    for server in servers {
        let mut lines = server.lines();
        let (defect, expected) = lines.next().unwrap().split_once(": ").unwrap();
        assert_eq!(summary(lines), expected, "{defect}");
    }
}

#[test]
fn a_defect_does_not_hide_one_that_it_cannot_explain() {
    let image = "register wrong-return-values images PutItem";
    assert_eq!(
        summary([image, "scan skipped-item reads Query PutItem"]),
        "pagination return-values -> register scan"
    );
    let race = ["upsert torn-item reads GetItem", "upsert lost-update conditions UpdateItem conditional"];
    assert_eq!(summary(race), "conditions torn-items -> cas-register item upsert");
    let lost = "register lost-write acknowledgements PutItem GetItem";
    assert_eq!(
        summary([lost, "counter lost-increment reads UpdateItem"]),
        "counters lost-writes -> counter register"
    );
    assert_eq!(summary([lost, "scan repeated-item - Query"]), "lost-writes pagination -> register scan");
}

#[test]
fn a_rollback_is_blamed_only_if_writes_survive_elsewhere() {
    let erased = "cancel lost-write acknowledgements PutItem GetItem";
    assert_eq!(summary([erased]), "cancellation -> cancel");
    assert_eq!(summary([erased, "register lost-write acknowledgements PutItem"]), "lost-writes -> register");
}

#[test]
fn a_sweep_is_blamed_only_if_writes_survive_elsewhere() {
    let swept = "ttl lost-write acknowledgements PutItem GetItem";
    assert_eq!(summary([swept]), "expiry -> ttl");
    assert_eq!(summary([swept, "register lost-write acknowledgements PutItem"]), "lost-writes -> register");
}

#[test]
fn a_defect_between_regions_or_in_a_restore_breaks_only_its_own_guarantee() {
    let strong = "global-table-strong stale-read reads GetItem";
    assert_eq!(summary([strong]), "strong-replication -> global-table-strong");
    assert_eq!(summary([strong, "register stale-read reads GetItem"]), "reads -> register");
    assert_eq!(summary(["global-table aborted-read reads GetItem"]), "replication -> global-table");
    assert_eq!(summary(["restore restore-future-write -"]), "restores -> restore");
}

/// The summary of a finding of `api` and one of another run.
fn beside(kind: Kind, features: &[Feature], is_reproduced: bool, other: &'static str) -> String {
    let request = Some(RequestDefect { kind, features: features.to_vec().into(), is_reproduced });
    summary_of(&[Evidence { request, ..evidence("api wrong-item - UpdateItem") }, evidence(other)])
}

#[test]
fn a_defect_of_one_client_explains_only_the_runs_that_use_its_features() {
    use Feature::{
        Add, Condition, Fraction, ListIndex, Minus, Number, PutItem, Remove, Set, SetValue, UpdateItem,
    };
    let (counter, bank) = ("counter lost-increment reads UpdateItem", "bank money-lost - TransactGetItems");
    let lock = "mutex lock-held-twice - UpdateItem conditional";
    let cases: [(&[Feature], _, _); 8] = [
        (&[UpdateItem, Add, Number], counter, "requests -> api"),
        (&[UpdateItem, Add, SetValue], counter, "counters requests -> api counter"),
        (&[UpdateItem, Set, Minus, Number], bank, "requests -> api"),
        (&[UpdateItem, Set, Minus, Number, Fraction], bank, "atomicity requests -> api bank"),
        (&[UpdateItem, Remove, Condition], lock, "requests -> api"),
        (&[UpdateItem, Remove, ListIndex], lock, "conditions requests -> api cas-register mutex"),
        // The lock was released without it.
        (&[UpdateItem, Remove], lock, "conditions requests -> api cas-register mutex"),
        (&[PutItem], "register stale-read reads GetItem", "reads requests -> api register"),
    ];
    for (features, other, expected) in cases {
        assert_eq!(beside(Kind::WrongItem, features, true, other), expected, "{features:?}");
    }
}

#[test]
fn a_wrong_condition_still_breaks_the_guarantee_of_conditions() {
    let features = [Feature::PutItem, Feature::Condition, Feature::Equal];
    let ignored = "cas-register condition-held-though-it-failed conditions PutItem conditional";
    assert_eq!(
        beside(Kind::WrongConditionResult, &features, true, ignored),
        "conditions requests -> api cas-register"
    );
}

#[test]
fn a_mismatch_that_did_not_recur_explains_nothing_and_may_be_a_side_effect() {
    let features = [Feature::UpdateItem, Feature::Add];
    let beside = |other| beside(Kind::WrongItem, &features, false, other);
    assert_eq!(beside("counter lost-increment reads UpdateItem"), "counters requests -> api counter");
    assert_eq!(beside("register lost-write acknowledgements UpdateItem"), "lost-writes -> register");
}
