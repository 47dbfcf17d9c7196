//! Tests the verdict for each combination of controller, failure and fault, from node events alone. Times are in seconds.

mod second_wait;
mod skew;
mod story;
mod supervised;

use crate::verdict::findings::{run_finding, run_report};
use Controller::{Agent, Commands, External, Local, Stack};
use growler_checker::anomaly::{DIVERGED, LOST_WRITE, STALE_READ, UNAVAILABLE};
use growler_checker::finding::Finding;
use growler_checker::finding::facts::eventual::EventualFacts;
use growler_checker::finding::facts::run::RunFacts;
use growler_checker::verdict::Anomaly;
use growler_plan::ExitKind;

use self::story::Failure::{Exits, Hangs, Rejects, Throttles};
use self::story::{Story, at, busy, client_link, exit, failed_heal, intervention, period, shortage};
use super::*;
use crate::verdict::Verdict;
use crate::verdict::node_events::{EndCause, Occasion, ProcessEnd, Reach};

const CONTROLLERS: [Controller; 5] = [Local, Stack, Agent, Commands, External];
const LATE: &str = "not-recovered";
const CRASH: &str = "node-crashed";
const BOTH: &str = "node-crashed not-recovered";
const OUTSIDE: &str = "environment";

/// A story for each failure of `n1`, concurrent fault and controller, with its expected outcome.
fn table() -> Vec<(Story, &'static str)> {
    let no_fault = None;
    let own_link = Some(client_link("n1"));
    let cluster = Some(Reach::Cluster);
    #[rustfmt::skip]
    let rows = [
        //                        local  stack  agent    commands external
        (Hangs,     &no_fault,   [LATE,  LATE,  OUTSIDE, OUTSIDE, OUTSIDE]),
        (Hangs,     &own_link,   [LATE,  LATE,  LATE,    LATE,    LATE]),
        (Hangs,     &cluster,    [LATE,  LATE,  LATE,    LATE,    LATE]),
        (Rejects,   &no_fault,   [LATE,  LATE,  OUTSIDE, OUTSIDE, OUTSIDE]),
        (Rejects,   &own_link,   [LATE,  LATE,  LATE,    LATE,    LATE]),
        (Rejects,   &cluster,    [LATE,  LATE,  LATE,    LATE,    LATE]),
        (Throttles, &no_fault,   [LATE,  LATE,  OUTSIDE, OUTSIDE, OUTSIDE]),
        (Throttles, &own_link,   [LATE,  LATE,  OUTSIDE, OUTSIDE, OUTSIDE]),
        (Throttles, &cluster,    [LATE,  LATE,  OUTSIDE, OUTSIDE, OUTSIDE]),
        (Exits,     &no_fault,   [CRASH, CRASH, CRASH,   OUTSIDE, OUTSIDE]),
        (Exits,     &own_link,   [CRASH, CRASH, CRASH,   OUTSIDE, OUTSIDE]),
        (Exits,     &cluster,    [BOTH,  BOTH,  BOTH,    LATE,    LATE]),
    ];

    let mut stories = Vec::new();
    for (failure, during, outcomes) in rows {
        for (controller, outcome) in CONTROLLERS.into_iter().zip(outcomes) {
            let mut story = Story::new(controller).fails("n1", failure);
            story.faults.extend(during.clone().map(|reach| (40, reach)));
            stories.push((story, outcome));
        }
    }
    stories
}

#[test]
fn the_verdict_follows_from_the_controller_the_failure_and_the_moment() {
    for controller in CONTROLLERS {
        assert_eq!(Story::new(controller).fault(40, Reach::Cluster).outcome(), "pass");
    }
    for (story, outcome) in table() {
        assert_eq!(
            story.outcome(),
            outcome,
            "{:?} {:?} {:?}",
            story.controller,
            story.failures,
            story.faults
        );
    }
}

#[test]
fn an_unrelated_healed_fault_changes_no_verdict() {
    for (story, outcome) in table() {
        let earlier = story.clone().fault(10, Reach::Cluster);
        let before_it_was_seen = story.clone().fault(50, Reach::Cluster);
        let in_succession = story.clone().fault(50, client_link("n1")).fault(60, Reach::Cluster);
        let elsewhere = story.fault(60, client_link("n2"));
        let after_it_was_seen = elsewhere.clone().fault(80, Reach::Cluster);

        for story in [earlier, before_it_was_seen, in_succession, elsewhere, after_it_was_seen] {
            assert_eq!(
                story.outcome(),
                outcome,
                "{:?} {:?} {:?}",
                story.controller,
                story.failures,
                story.faults
            );
        }
    }
}

#[test]
fn a_node_that_hung_before_a_fault_excuses_only_those_that_may_need_it() {
    let story = Story { late: vec!["n2", "n3"], ..Story::new(External) };
    let two = story.fault(60, Reach::Cluster).fails("n1", Hangs).fails("n2", Hangs);

    let blamed: Vec<_> = two.judged().service.not_recovered().into_iter().map(|miss| miss.node).collect();
    assert_eq!(blamed, ["n2"]);
    assert_eq!(two.fails("n3", Hangs).outcome(), OUTSIDE);
}

#[test]
fn a_stall_before_a_fault_excuses_no_node_that_growler_owns() {
    for (controller, outcome) in [(Local, LATE), (Stack, LATE), (Agent, OUTSIDE)] {
        let all = Story::new(controller).fails("n1", Rejects).fails("n2", Rejects).fails("n3", Rejects);
        assert_eq!(all.fault(60, Reach::Cluster).outcome(), outcome, "{controller:?}");
        assert_eq!(Story::new(controller).judged().must_serve_final_reads, outcome == LATE, "{controller:?}");
    }
}

#[test]
fn reads_through_one_endpoint_can_show_divergence_but_not_convergence() {
    for (check, found, is_allowed, verdict) in [
        ("linearizable", None, false, Verdict::Pass),
        ("convergence", None, false, Verdict::Unknown),
        ("convergence", Some(DIVERGED), false, Verdict::Violation),
        ("convergence", Some(DIVERGED), true, Verdict::Pass),
        ("convergence", Some(LOST_WRITE), false, Verdict::Violation),
        ("convergence", Some(LOST_WRITE), true, Verdict::Unknown),
    ] {
        let finding =
            found.map(|name| run_finding(name, RunFacts::PlacementUnsettled { cell: None }, String::new()));
        let mut input = Story::new(Agent).with(NodeEvent::ReplicasHidden).input();
        input.checked.evaluation.add_report(check, run_report(finding));
        input.checked.expectations.allow.extend(found.filter(|_| is_allowed).map(str::to_owned));

        assert_eq!(input.results().verdict, verdict, "{check} {found:?} {is_allowed}");
    }
}

#[test]
fn a_crash_is_blamed_neither_on_a_later_fault_nor_on_the_final_reads() {
    let story = Story::new(Local).fails("n1", Exits).fault(60, Reach::Cluster);
    assert_eq!(story.outcome(), CRASH);
    assert!(!story.judged().must_serve_final_reads && Story::new(Local).judged().must_serve_final_reads);
}

#[test]
fn a_fault_of_one_client_link_may_wedge_all_nodes_but_stops_none() {
    let story = Story::new(External).fault(40, client_link("n1")).fails("n1", Hangs).fails("n2", Hangs);
    assert_eq!(story.clone().fails("n3", Hangs).outcome(), LATE);
    assert_eq!(story.fails("n3", Exits).outcome(), OUTSIDE);
}

#[test]
fn a_manager_may_restart_a_process_but_not_lose_it() {
    for (noticed, replaced, node_down, outcome, words) in [
        (10, Some(90), None, "pass", "n1 had 1 restart"),
        (10, None, Some(20), "pass", "when it went down"),
        (10, None, Some(90), CRASH, "none replaced it"),
        (108, None, None, OUTSIDE, "has lacked"),
        (10, None, None, CRASH, "`server`, and none replaced it"),
    ] {
        let end = ProcessEnd {
            node: "n1".to_owned(),
            program: "server".to_owned(),
            cause: None,
            noticed: at(noticed),
            waited_until: at(110),
            replaced: replaced.map(at),
            node_down: node_down.map(at),
        };
        let story = Story::new(Agent).with(NodeEvent::ProcessEnd(end));
        assert_eq!(story.outcome(), outcome, "{:?}", story.others);

        let results = story.results();
        assert!([results.reason_texts(), results.note_texts()].concat().concat().contains(words), "{words}");
    }
}

#[test]
fn a_slow_start_is_neither_a_crash_nor_a_pass() {
    let slow = Story::new(Local)
        .fault(40, Reach::Cluster)
        .with(NodeEvent::SlowStart { node: "n1".to_owned(), reason: String::new() });
    assert_eq!(slow.outcome(), OUTSIDE);

    let silent = slow.fails("n1", Hangs);
    assert_eq!(silent.outcome(), LATE);
    assert_eq!(silent.with(busy(0, 110)).outcome(), "vacuous");
}

#[test]
fn every_outage_quotes_its_most_frequent_error() {
    for (story, _) in table() {
        for story in [story.clone(), story.clone().with(busy(0, 110)), story.with(failed_heal("n1", 0))] {
            let results = story.results();
            let said = [results.reason_texts(), results.note_texts()].concat().join("\n");
            assert!(said.contains(&story.failures[0].1.error().quotation()), "{said}");
        }
    }
}

#[test]
fn an_excuse_covers_only_its_own_nodes_and_period() {
    let lost_host = |node: &str, second| exit(node, ExitKind::WithAgent, second, None);
    let client = |node: &str, second| NodeEvent::ClientFailure {
        node: Some(node.to_owned()),
        period: period(second, Some(110)),
        reason: "the client failed".to_owned(),
    };
    let excuses: [fn(&str, i64) -> NodeEvent; 4] = [shortage, failed_heal, lost_host, client];

    let story = Story::new(Agent).fault(40, Reach::Cluster).fails("n1", Hangs);
    for excuse in excuses {
        for (node, second, outcome) in [("n1", 45, OUTSIDE), ("n2", 45, LATE), ("n1", 70, LATE)] {
            let excuse = excuse(node, second);
            assert_eq!(story.clone().with(excuse.clone()).outcome(), outcome, "{excuse:?}");
        }
    }
    assert_eq!(story.with(exit("n1", ExitKind::WithAgent, 10, Some(20))).outcome(), LATE);
}

#[test]
fn nodes_are_not_blamed_if_all_may_need_an_excused_one() {
    let two = Story::new(Commands)
        .fault(40, Reach::Cluster)
        .fails("n1", Exits)
        .fails("n2", Hangs)
        .with(failed_heal("n1", 50));
    let blamed: Vec<_> = two.judged().service.not_recovered().into_iter().map(|miss| miss.node).collect();
    assert_eq!(blamed, ["n2"]);
    assert_eq!(two.fails("n3", Hangs).outcome(), OUTSIDE);
}

#[test]
fn a_failed_service_of_a_stack_excuses_only_later_outages() {
    let failure =
        |second| NodeEvent::ServiceFailure { at: at(second), reason: "the proxy exited".to_owned() };
    let hung = Story::new(Stack).fault(40, Reach::Cluster).fails("n1", Hangs);

    assert_eq!(hung.clone().with(failure(45)).results().reason_texts(), ["the proxy exited"]);
    assert_eq!(hung.clone().with(failure(45)).outcome(), OUTSIDE);
    assert_eq!(hung.with(failure(70)).outcome(), LATE);

    let unharmed = Story::new(Stack).with(failure(45));
    assert_eq!(unharmed.outcome(), "pass");
    assert!(unharmed.results().note_texts().concat().contains("the proxy exited"));
}

#[test]
fn the_cause_of_lost_agents_precedes_their_undecided_exits() {
    let unseen = Story::new(Stack).with(exit("n1", ExitKind::Unconfirmed, 45, None));
    let story = unseen.with(NodeEvent::AgentsLost { reason: "the helper stopped".to_owned() });

    assert_eq!(story.outcome(), OUTSIDE);
    assert_eq!(story.results().reason_texts()[0], "the helper stopped");
}

#[test]
fn a_failed_client_excuses_no_other_probes() {
    let all = Story::new(Local).fails("n1", Hangs).fails("n2", Hangs).fails("n3", Hangs);
    for node in [None, Some("n1".to_owned())] {
        let failure = NodeEvent::ClientFailure { node, period: period(0, None), reason: String::new() };
        assert_eq!(all.clone().with(failure).outcome(), LATE);
    }
}

#[test]
fn only_its_own_shortage_or_disk_fault_excuses_a_crash() {
    let alarm = NodeEvent::Alarm { node: "n1".to_owned(), at: at(45), line: "panic".to_owned() };
    for failure in [exit("n1", ExitKind::OfStartedNode, 45, None), alarm] {
        for (event, outcome) in [
            (shortage("n1", 40), OUTSIDE),
            (shortage("n1", 50), CRASH),
            (shortage("n2", 40), CRASH),
            (failed_heal("n1", 40), CRASH),
            (busy(0, 110), CRASH),
            (intervention("n1", Action::DiskErrors, 40, Some(50)), "pass"),
            (intervention("n2", Action::DiskErrors, 40, Some(50)), CRASH),
            (intervention("n1", Action::DiskErrors, 40, Some(44)), CRASH),
            (intervention("n1", Action::Corruption, -10, None), "pass"),
            (intervention("n1", Action::Corruption, 46, None), CRASH),
            (intervention("n1", Action::CustomFault("f".to_owned()), 40, None), CRASH),
        ] {
            let story = Story::new(Local).with(failure.clone()).with(event.clone());
            assert_eq!(story.outcome(), outcome, "{failure:?} {event:?}");
            assert!(
                outcome == CRASH || story.results().note_texts().concat().contains("n1 "),
                "{event:?} left no note"
            );
        }
    }
}

#[test]
fn an_outage_under_a_corrupted_leader_is_no_finding_and_no_pass() {
    let claim = |node: &str, second, partitions: &[&str]| NodeEvent::Leads {
        node: node.to_owned(),
        at: at(second),
        partitions: partitions.iter().map(ToString::to_string).collect(),
    };

    for (corrupted_at, claims, outcome) in [
        (40, vec![claim("n3", 44, &[""])], OUTSIDE),
        (40, vec![claim("n2", 44, &[""])], LATE),
        (40, vec![claim("n3", 44, &[""]), claim("n3", 48, &[])], LATE),
        (70, vec![claim("n3", 44, &[""])], LATE),
    ] {
        let story =
            Story { others: claims, ..Story::new(Local) }.fault(40, Reach::Cluster).fails("n1", Hangs);
        let story = story.with(intervention("n3", Action::Corruption, corrupted_at, None));
        assert_eq!(story.outcome(), outcome, "{:?}", story.others);
    }
}

#[test]
fn a_busy_machine_excuses_only_retryable_errors_in_its_own_period() {
    for (failure, until, outcome) in
        [(Hangs, 110, "vacuous"), (Throttles, 110, "vacuous"), (Rejects, 110, "unknown"), (Hangs, 60, LATE)]
    {
        let story = Story::new(Local).fault(40, Reach::Cluster).fails("n1", failure).with(busy(50, until));
        assert_eq!(story.outcome(), outcome, "{failure:?} {until}");

        let mut allowed = story.input();
        allowed.checked.expectations.expect.push(LATE.to_owned());
        assert_eq!(allowed.results().verdict, Verdict::Pass);
    }
}

#[test]
fn a_busy_machine_does_not_excuse_the_outage_of_a_crashed_node() {
    let idle = Story::new(Local).fault(40, Reach::Cluster).fails("n1", Rejects);
    let idle = idle.with(exit("n1", ExitKind::OfStartedNode, 45, None));

    for story in [idle.clone(), idle.with(busy(0, 110))] {
        let results = story.results();
        assert_eq!(results.checks["recovery"].valid, growler_checker::verdict::Validity::Invalid);
        assert!(!results.reason_texts().concat().contains("busy"), "{:?}", results.reason_texts());
    }
}

#[test]
fn only_a_remote_exit_that_nothing_else_explains_is_a_crash() {
    use ExitKind::{AfterFailedStop, OfForeignNode, OfStartedNode, Unconfirmed, WithAgent};
    let fault = || Action::CustomFault("reboot".to_owned());
    let ended = |action| vec![intervention("n1", action, 0, Some(0))];
    let open = |action| vec![intervention("n1", action, 0, None)];
    let later = || vec![intervention("n1", fault(), 1, Some(1))];

    for (kind, others, returned, outcome) in [
        (OfStartedNode, vec![], None, CRASH),
        (OfStartedNode, vec![], Some(0), CRASH),
        (OfForeignNode, vec![], None, OUTSIDE),
        (OfForeignNode, vec![], Some(9), "pass"),
        (AfterFailedStop, vec![], None, OUTSIDE),
        (WithAgent, vec![], Some(0), OUTSIDE),
        (Unconfirmed, vec![], None, OUTSIDE),
        (OfStartedNode, ended(Action::Command), None, CRASH),
        (OfStartedNode, ended(Action::Command), Some(5), "pass"),
        (OfStartedNode, ended(Action::Command), Some(6), CRASH),
        (WithAgent, ended(Action::Command), Some(0), OUTSIDE),
        (OfStartedNode, ended(fault()), None, CRASH),
        (OfStartedNode, ended(fault()), Some(30), "pass"),
        (OfStartedNode, open(fault()), None, OUTSIDE),
        (OfStartedNode, vec![intervention("n1", fault(), 0, Some(81))], None, OUTSIDE),
        (OfStartedNode, later(), Some(1), CRASH),
        (OfStartedNode, [ended(fault()), later()].concat(), Some(1), OUTSIDE),
        (WithAgent, later(), Some(1), OUTSIDE),
        (WithAgent, ended(fault()), Some(30), "pass"),
        (WithAgent, ended(fault()), Some(31), OUTSIDE),
        (OfStartedNode, open(Action::Join), None, "pass"),
        (OfStartedNode, open(Action::Leave), None, "pass"),
        (OfStartedNode, ended(Action::Leave), None, "pass"),
        (OfStartedNode, vec![intervention("n1", Action::Leave, -2, Some(-1))], None, CRASH),
        (OfStartedNode, open(Action::Replace), None, OUTSIDE),
        (OfStartedNode, ended(Action::Replace), None, "pass"),
        (Unconfirmed, ended(Action::Join), None, OUTSIDE),
    ] {
        let story = Story { others, ..Story::new(Agent) }.with(exit("n1", kind, 0, returned));
        assert_eq!(story.outcome(), outcome, "{:?}", story.others);

        let unchecked = story.results().checks["crashes"].unchecked.clone();
        assert_eq!(unchecked.as_deref(), (outcome == OUTSIDE).then_some("a node may have crashed unseen"));
    }
}

#[test]
fn the_events_of_one_crash_are_one_finding_at_its_earliest_time() {
    let found = NodeEvent::FoundDown {
        node: "n1".to_owned(),
        at: at(100),
        reason: "no start; see /a/node.log".to_owned(),
    };
    let reason = "it exited with an unknown status; no start; see /a/node.log".to_owned();
    let crashes = Story::new(Local).with(found).fails("n1", Exits).judged().crashes;
    assert_eq!(crashes, [Crash { node: "n1".to_owned(), at_ns: at(45).ns(), reason }]);
}

#[test]
fn an_outside_outage_is_named_after_what_most_requests_met() {
    for (failure, words) in [
        (
            Hangs,
            "the endpoint is overloaded or stuck, with no injected fault active: no write was served by n1",
        ),
        (Rejects, "the endpoint stopped serving"),
        (Throttles, "the endpoint throttles growler"),
        (Exits, "the endpoint became unreachable: cannot connect to n1"),
    ] {
        let reasons = Story::new(External).fails("n1", failure).results().reason_texts();
        assert!(reasons[0].starts_with(words), "{reasons:?}");
    }
}

#[test]
fn final_reads_are_made_where_they_can_show_a_loss() {
    let hung = |controller| Story::new(controller).fails("n1", Hangs);
    for (story, readability) in [
        (Story::new(External), Readability::Full),
        (hung(External).fault(40, Reach::Cluster), Readability::Full),
        (hung(External), Readability::IfStrong),
        (hung(Local), Readability::IfStrong),
        (hung(External).fails("n2", Hangs).fails("n3", Exits), Readability::None),
        (Story::new(External).fails("n1", Throttles), Readability::None),
    ] {
        assert_eq!(story.judged().readability, readability, "{:?}", story.failures);
    }
    assert_eq!(Story::new(Local).with(NodeEvent::FinalReadsSkipped).outcome(), "vacuous");
}

#[test]
fn a_failed_heal_excuses_neither_wrong_data_nor_an_earlier_partition() {
    let other = |name| run_finding(name, RunFacts::PlacementUnsettled { cell: None }, String::new());
    let unavailable = |second| {
        let partition_ns = at(second).ns();
        let facts = EventualFacts::Unavailable {
            side: String::new(),
            partition_ns,
            requests: 1,
            served: 0,
            required: 1.0,
            writes_only: true,
        };
        Finding::of(Anomaly::claim(UNAVAILABLE, &[]), facts)
    };

    for (finding, stands) in [
        (other(STALE_READ), true),
        (other(DIVERGED), false),
        (unavailable(10), true),
        (unavailable(40), false),
    ] {
        let mut input = Story::new(Agent).fault(10, Reach::Cluster).with(failed_heal("n1", 50)).input();
        input.checked.evaluation.add_report("check", run_report([finding.clone()]));
        let expected = if stands { Verdict::Violation } else { Verdict::Environment };
        assert_eq!(input.results().verdict, expected, "{finding:?}");
    }
}
