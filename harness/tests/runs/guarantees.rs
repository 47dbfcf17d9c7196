//! The histories in examples/violations.txt show the anomalies that their headings name.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use crate::support::run;

#[test]
fn every_example_history_breaks_its_guarantee() {
    let examples: Vec<_> = include_str!("../../../examples/violations.txt").split("\n\n").skip(1).collect();
    assert!(examples.len() >= 18, "{}", examples.len());
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("history.jsonl");
    for example in examples {
        let (heading, history) = example.split_once('\n').unwrap();
        let words: Vec<_> = heading.split(' ').collect();
        let ["#", _, options @ .., "finds", anomaly] = &words[..] else { panic!("{heading}") };
        std::fs::write(&file, format!("{}\n", history.trim_end())).unwrap();
        let checked = run(&[&["check", file.to_str().unwrap()], options].concat());
        let output = String::from_utf8_lossy(&checked.stdout);
        assert_eq!(checked.status.code(), Some(1), "{heading}: {output}");
        assert!(output.lines().any(|line| line.trim_start().starts_with(anomaly)), "{heading}: {output}");
    }
}
