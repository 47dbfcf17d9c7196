//! Which heals of custom faults are verified, in their own run and from a journal.

use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_nemesis::cluster::CustomFaults;

use super::hosts::{DEADLINE, Host, Hosts};
use super::{file, nodes};
use crate::spec::ClusterFile;
use crate::target::cluster::journal::Journal;

const CUT: Host = Host { is_cut: true, ..Host::RUNNING };

/// A file with the fault `f`.
fn with_fault(keys: &str) -> Arc<ClusterFile> {
    let faults = toml::from_str(&format!("f = {{ {keys} }}")).unwrap();
    Arc::new(ClusterFile { faults, ..Arc::unwrap_or_clone(file("")) })
}

#[tokio::test]
async fn a_heal_is_verified_where_a_probe_can_do_so_also_after_a_kill() {
    let cases = [
        (Host::RUNNING, "proof = 'is-cut n1'", true),
        (Host::RUNNING, "proof = 'is-cut n1', end = 'misspelt n1'", false),
        (Host::RUNNING, "proof = 'is-cut n1', end = 'uncut n1'", true),
        (CUT, "proof = 'status n1', end = 'uncut n1', still-active = 'is-cut n1'", true),
        (CUT, "proof = 'status n1', still-active = 'is-cut n1'", false),
    ];

    for (before, keys, is_healed) in cases {
        let folder = tempfile::tempdir().unwrap();
        let file = with_fault(&format!("begin = 'cut n1', {keys}"));
        let hosts = Hosts::new([before; 3], 0, 0.0);
        let run = || nodes(&file, &hosts, Journal::open(&folder.path().join("c.toml")).unwrap());

        // The second fault overlaps the first, and must not take its effect for an older one.
        let killed = run();
        killed.announce("f", Duration::from_mins(5));
        killed.begin_on("f", "n1").await.unwrap();
        killed.begin_on("f", "n1").await.unwrap();
        drop(killed);

        let report = run().runner.heal_inherited().await;
        assert_eq!(report.unhealed.is_empty(), is_healed, "{keys}: {report:?}");
    }
}

#[tokio::test]
async fn a_released_journal_loses_its_event_or_the_error_names_the_key() {
    for (end, is_healed) in [("true", true), ("misspelt n1", false)] {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("c.broken.json"), format!(r#"{{"fault f": "{end}"}}"#)).unwrap();
        let journal = Journal::open(&folder.path().join("c.toml")).unwrap();
        let file = with_fault(&format!("begin = 'cut n1', end = '{end}', proof = 'is-cut n1'"));

        let report = nodes(&file, &Hosts::new([CUT; 3], 0, 0.0), journal).runner.heal_inherited().await;
        assert_eq!(report.healed.len(), usize::from(is_healed));
        assert_eq!(report.unhealed.concat().contains("`still-active`"), !is_healed);
    }
}

#[tokio::test]
async fn an_event_gets_time_to_pass_only_if_it_may_be_under_way() {
    for (begin, waits) in [("cut n1", false), ("kill n1", true), ("cut-for-{{ duration }} n1", true)] {
        let hosts = Hosts::new([CUT; 3], 0, 0.0);
        let nodes = nodes(
            &with_fault(&format!("begin = '{begin}', proof = 'is-cut n1'")),
            &hosts,
            Journal::default(),
        );
        let began = Instant::now();

        nodes.begin_on("f", "n1").await.unwrap();
        nodes.end_on("f", "n1").await.unwrap();

        assert_eq!(hosts.log().matches("is-cut").count() > 1, waits, "{begin}");
        assert!(!waits || began.elapsed() >= DEADLINE);
    }
}

#[tokio::test]
async fn a_log_line_proves_only_the_fault_that_it_follows() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let file =
        with_fault("begin = 'cut n1', end = 'uncut n1', proof = { log = 'cut' }, still-active = 'is-cut n1'");
    let mut nodes = nodes(&file, &Hosts::new([Host::RUNNING; 3], 0, 0.0), Journal::default());
    Arc::get_mut(&mut nodes).unwrap().node_variables.get_mut("n1").unwrap().log =
        log.path().display().to_string();

    for lines in ["cut\n", "cut\ncut\n"] {
        nodes.begin_on("f", "n1").await.unwrap();
        assert!(!nodes.shows_on("f", "n1").await);

        std::fs::write(&log, lines).unwrap();
        assert!(nodes.shows_on("f", "n1").await);
        nodes.end_on("f", "n1").await.unwrap();
    }
}

#[tokio::test]
async fn a_fault_counts_only_if_a_probe_changes_with_it() {
    // The state before, the keys, whether the fault is injected, and whether it counts.
    let cases = [
        (Host::RUNNING, "proof = 'is-cut n1'", true, true),
        (Host::RUNNING, "proof = 'is-cut n1', end = 'uncut n1'", true, true),
        (CUT, "proof = 'is-cut n1'", true, false),
        (CUT, "proof = 'is-cut n1', end = 'uncut n1'", false, false),
        (Host::RUNNING, "proof = 'status n1', end = 'uncut n1', still-active = 'is-cut n1'", true, true),
        (Host::RUNNING, "proof = 'status n1', end = 'uncut n1', still-active = 'is-cut n2'", true, false),
        (CUT, "proof = 'status n1', end = 'uncut n1', still-active = 'is-cut n1'", true, false),
    ];

    for (before, keys, is_injected, counts) in cases {
        let hosts = Hosts::new([before; 3], 0, 0.0);
        let nodes = nodes(&with_fault(&format!("begin = 'cut n1', {keys}")), &hosts, Journal::default());
        nodes.announce("f", Duration::from_mins(5));

        assert_eq!(nodes.begin_on("f", "n1").await.is_ok(), is_injected, "{keys}");

        assert_eq!(hosts.log().split(", ").any(|sent| sent.starts_with("cut n1")), is_injected, "{keys}");
        assert_eq!(nodes.shows_on("f", "n1").await, counts, "{keys}");
        assert!(counts || nodes.runner.take_proof_notes().len() == 1, "{keys}");
    }
}

#[tokio::test]
async fn a_failed_heal_says_if_the_file_has_another_end_than_the_journal() {
    for (end, has_changed) in [("uncut n1", true), ("misspelt n1", false)] {
        let journal = Journal::default();
        journal.breaks("fault f", "misspelt n1").unwrap();
        let file = with_fault(&format!("begin = 'cut n1', end = '{end}', proof = 'is-cut n1'"));

        let report = nodes(&file, &Hosts::new([CUT; 3], 0, 0.0), journal).runner.heal_inherited().await;
        assert_eq!(report.unhealed[0].contains("another `end`"), has_changed, "{report:?}");
    }
}
