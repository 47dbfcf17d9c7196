//! Tests the verdict on a node that exits while clocks are wrong.

use super::story::{Story, at, exit};
use super::*;

#[test]
fn an_exit_under_an_unpromised_skew_is_unknown_without_an_alarm() {
    let alarm = |node: &str| NodeEvent::Alarm { node: node.to_owned(), at: at(45), line: "panic".to_owned() };
    let death = |signal: &str| {
        let cause = EndCause::Crash(signal.to_owned());
        NodeEvent::ServerEnd { node: "n1".to_owned(), at: at(45), program: "db".to_owned(), cause }
    };
    // n1 exits at 45 s. None stands for a file that promises to tolerate the skew.
    for (skew, other, outcome) in [
        (None, None, CRASH),
        (Some([40, 50]), None, "unknown"),
        (Some([30, 44]), None, "unknown"),
        (Some([46, 50]), None, "unknown"),
        (Some([30, 40]), None, CRASH),
        (Some([50, 60]), None, CRASH),
        (Some([40, 50]), Some(alarm("n1")), CRASH),
        (Some([40, 50]), Some(alarm("n2")), CRASH),
        (Some([40, 50]), Some(death("SIGABRT")), "unknown"),
        (Some([40, 50]), Some(death("SIGSEGV")), CRASH),
    ] {
        let mut story = Story::new(Local).with(exit("n1", ExitKind::OfStartedNode, 45, None));
        for (second, is_active) in skew.into_iter().flatten().zip([true, false]) {
            story = story.with(NodeEvent::UnpromisedSkew { at: at(second), is_active });
        }
        story.others.extend(other.clone());

        assert_eq!(story.outcome(), outcome, "{skew:?}, {other:?}");
        let names_key = story.results().reasons.iter().any(|reason| reason.text.contains("`max-skew`"));
        assert!(names_key || outcome == CRASH, "{skew:?}");
    }
}
