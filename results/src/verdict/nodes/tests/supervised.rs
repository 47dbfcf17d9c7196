//! Tests the verdict on a process that ends under a supervisor, for each way to end and each occasion.

use super::story::{Story, at, intervention, period};
use super::*;

const PASS: &str = "pass";
const UNKNOWN: &str = "unknown";

fn causes() -> [EndCause; 5] {
    let [crash, kill] = ["SIGABRT", "SIGKILL"].map(str::to_owned);
    [
        EndCause::Exit,
        EndCause::Crash(crash),
        EndCause::Failure(101),
        EndCause::Killed(kill),
        EndCause::Unknown,
    ]
}

/// The end of a process of `n1` at 45 s: as that of its server, and as that of another process which was replaced.
fn ends(cause: &EndCause) -> [NodeEvent; 2] {
    let (node, program) = ("n1".to_owned(), "db".to_owned());
    let other = ProcessEnd {
        node: node.clone(),
        program: program.clone(),
        cause: Some(cause.clone()),
        noticed: at(45),
        waited_until: at(110),
        replaced: Some(at(80)),
        node_down: None,
    };
    [NodeEvent::ServerEnd { node, at: at(45), program, cause: cause.clone() }, NodeEvent::ProcessEnd(other)]
}

fn maintenance(node: &str, from: i64) -> NodeEvent {
    let period = period(from, Some(from + 5));
    NodeEvent::Maintenance { name: "rotate".to_owned(), node: node.to_owned(), period, error: None }
}

#[test]
fn an_end_is_a_crash_unless_its_occasion_explains_it() {
    for controller in [Local, Stack, Agent] {
        let quiet = || Story::new(controller);
        let during = |node, action| quiet().with(intervention(node, action, 40, Some(50)));
        let custom = || Action::CustomFault("f".to_owned());
        #[rustfmt::skip]
        let rows = [
            //                                                           exit  crash  failure killed unknown
            ("nothing",          quiet(),                               [PASS, CRASH, CRASH,  CRASH, UNKNOWN]),
            ("a fault",          quiet().fault(40, Reach::Cluster),     [PASS, CRASH, CRASH,  PASS,  PASS]),
            ("its recovery",     quiet().fault(30, Reach::Cluster),     [PASS, CRASH, CRASH,  PASS,  PASS]),
            ("an earlier fault", quiet().fault(20, Reach::Cluster),     [PASS, CRASH, CRASH,  CRASH, UNKNOWN]),
            ("a later fault",    quiet().fault(46, Reach::Cluster),     [PASS, CRASH, CRASH,  CRASH, UNKNOWN]),
            ("maintenance",      quiet().with(maintenance("n1", 42)),   [PASS, CRASH, PASS,   PASS,  PASS]),
            ("past maintenance", quiet().with(maintenance("n1", 30)),   [PASS, CRASH, CRASH,  CRASH, UNKNOWN]),
            ("another node's",   quiet().with(maintenance("n2", 42)),   [PASS, CRASH, CRASH,  CRASH, UNKNOWN]),
            ("a command",        during("n1", Action::Command),         [PASS, CRASH, PASS,   PASS,  PASS]),
            ("a custom fault",   during("n1", custom()),                [PASS; 5]),
            ("one elsewhere",    during("n2", custom()),                [PASS, CRASH, CRASH,  CRASH, UNKNOWN]),
            ("disk errors",      during("n1", Action::DiskErrors),      [PASS; 5]),
            ("its join",         during("n1", Action::Join),            [PASS; 5]),
            ("its leave",        during("n1", Action::Leave),           [PASS; 5]),
        ];

        for (occasion, story, outcomes) in rows {
            for (cause, outcome) in causes().iter().zip(outcomes) {
                for end in ends(cause) {
                    let story = story.clone().with(end);
                    assert_eq!(story.outcome(), outcome, "{controller:?}, {cause:?}, {occasion}");

                    let results = story.results();
                    let said = [results.reason_texts(), results.note_texts()].concat().concat();
                    assert!(said.contains("n1 "), "{cause:?}, {occasion}: {said}");
                }
            }
        }
    }
}

#[test]
fn crashes_count_as_checked_only_if_each_end_has_a_known_cause() {
    for cause in causes() {
        let [end, _] = ends(&cause);
        let quiet = Story::new(Local).with(end);

        for story in [quiet.clone(), quiet.fault(40, Reach::Cluster)] {
            let is_checked = story.results().checks["crashes"].unchecked.is_none();
            assert_eq!(is_checked, cause != EndCause::Unknown, "{cause:?}");
        }
    }
}

#[test]
fn a_brief_life_prevents_a_pass_unless_a_fault_explains_it() {
    let [end, _] = ends(&EndCause::Brief);
    let quiet = Story::new(Local).with(end);
    assert_eq!(quiet.outcome(), UNKNOWN);
    assert!(quiet.results().reasons[0].text.contains("too soon to rule out a crash"));

    let starting = quiet.clone().with(intervention("n1", Action::Join, 40, Some(50)));
    assert!(starting.results().checks["crashes"].unchecked.is_none());

    let recovering = quiet.fault(30, Reach::Cluster);
    assert_eq!(recovering.outcome(), PASS);
    assert!(recovering.results().checks["crashes"].unchecked.is_some());
}

#[test]
fn a_restart_with_an_unknown_status_passes_if_crashes_are_allowed() {
    let [end, _] = ends(&EndCause::Unknown);
    let mut input = Story::new(Local).with(end).input();
    assert!(input.results().reasons[0].text.contains("only Linux 6.15 or later can tell"));

    input.checked.expectations.allow.push(CRASH.to_owned());
    let results = input.results();
    assert_eq!(results.verdict, Verdict::Pass);
    assert!(results.note_texts().concat().contains("n1 lost its process `db`"), "{:?}", results.note_texts());
}
