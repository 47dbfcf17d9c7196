//! Which guarantees the findings of an audit break, and what it reports.

use super::*;
use crate::audit::GUARANTEES;

/// Parses `workload anomaly facet call...`.
fn evidence(line: &'static str) -> Evidence {
    let words: Vec<_> = line.split(' ').collect();
    Evidence {
        run: GUARANTEES.iter().find(|guarantee| guarantee.workload == words[0]).unwrap(),
        name: words[1].to_owned(),
        facet: (words[2] != "-").then(|| serde_json::from_value(words[2].into()).unwrap()),
        calls: words[3..].to_vec(),
    }
}

/// `causes -> broken guarantees`.
fn summary(lines: impl IntoIterator<Item = &'static str>) -> String {
    let all = attribute(&lines.into_iter().map(evidence).collect::<Vec<_>>());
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
