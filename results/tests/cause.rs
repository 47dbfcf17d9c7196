//! The section "At that moment": faults, leaders and log lines around a finding, also from damaged files.

use std::fs;
use std::os::unix::fs::{FileExt, symlink};

use growler_plan::Plan;
use growler_results::files::stored::end::EndFile;
use growler_results::judge::Checked;
use growler_results::verdict::{Crash, RecoveryMiss, RunEnd};
use growler_results::views::report;
use growler_results::views::repro::Repro;
use growler_results::{Results, RunFolder, TestFile};
use serde_json::json;
use tempfile::TempDir;

use crate::support;

use crate::support::verdicts::results_of_run;

const MS: u64 = 1_000_000;

/// A stale read whose moment is from 5.596 s to 5.719 s, while n1 is cut off (3.001 s to 6.103 s) and n2 is down.
fn stale_read() -> (TempDir, RunFolder) {
    let out = tempfile::tempdir().unwrap();
    let run = support::run(out.path(), 100, true);
    let mut results: Results = run.read_json(&run.results_json()).unwrap().unwrap();
    // The second one is shorter, and would come first.
    results.checks.get_mut("linearizable").unwrap().findings.truncate(1);
    run.write_json(&run.results_json(), &results).unwrap();
    (out, run)
}

/// A run whose only findings come from its end.
fn ended(end: RunEnd) -> (TempDir, RunFolder) {
    let (out, run) = stale_read();
    let test: TestFile = run.read_json(&run.test_json()).unwrap().unwrap();
    let test = TestFile { end: Some(EndFile::new(end.clone(), &[])), ..test };
    run.write_json(&run.test_json(), &test).unwrap();
    let results = results_of_run(&Checked::default(), &test, end);
    run.write_json(&run.results_json(), &results).unwrap();
    (out, run)
}

/// Writes a log whose chunks were captured at these times, in ms.
fn log<B: AsRef<[u8]>>(run: &RunFolder, node: &str, chunks: impl IntoIterator<Item = (u64, B)>) {
    let (mut log, mut times) = (Vec::new(), String::new());
    for (ms, chunk) in chunks {
        log.extend(chunk.as_ref());
        times += &format!("{} {}\n", ms * MS, log.len());
    }
    fs::write(run.node(node).unwrap().join("node.log"), log).unwrap();
    fs::write(run.node(node).unwrap().join("node.times"), times).unwrap();
}

fn leaders(run: &RunFolder, lines: &[(u64, &[(&str, &str)])]) {
    let line = |(ms, claims): &(u64, &[(&str, &str)])| {
        let claims: Vec<_> = claims.iter().map(|(p, node)| json!({"partition": p, "node": node})).collect();
        format!("{}\n", json!({"time": ms * MS, "leaders": claims}))
    };
    fs::write(run.path().join("leaders.jsonl"), lines.iter().map(line).collect::<String>()).unwrap();
}

fn page(run: &RunFolder) -> String {
    fs::read_to_string(report::build(run).unwrap()).unwrap().replace("&#x2f;", "/")
}

/// The first finding's section, as text without tags and wall-clock times.
fn cause(run: &RunFolder) -> String {
    let page = page(run);
    let section = page.split("<details class=\"cause folded\">").nth(1).unwrap();
    let section = section.split("</details>").next().unwrap();
    let pieces = section.split('<').filter(|piece| !piece.starts_with("td class=\"clock"));
    let words = pieces.flat_map(|piece| piece.rsplit('>').next().unwrap().split_whitespace());
    words.collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("no {part:?} in its place in {text}")).1;
    }
}

#[test]
fn lines_of_all_nodes_are_merged_with_operations_and_faults() {
    let (_out, run) = stale_read();
    log(&run, "n1", [(100, "too early\n"), (5_300, "lost quorum\n"), (5_900, "stepped down\n")]);
    log(&run, "n3", [(5_500, "won ele"), (5_600, "ction\n"), (9_000, "too late\n")]);
    log(&run, "n2", [(100, "started\n")]);
    let text = cause(&run);
    assert_in_order(
        &text,
        &[
            "Active faults partition of n1, from 3.001 s to 6.103 s",
            "3.001 s fault partition n1 begins",
            "5.201 s fault kill n2 begins",
            "5.300 s n1 lost quorum",
            "5.500 s n3 won election",
            "client 5 wrote 17",
            "client 3 read k7-17",
            "5.900 s n1 stepped down",
            "Nothing was captured from n2 from 3.001 s to 5.969 s.",
        ],
    );
    assert!(!text.contains("too ") && !text.contains("left out"), "{text}");
    assert_in_order(
        &page(&run),
        &["data-finding=\"1\"", "<td>5.300 s</td><td class=\"clock\">03:04:10.300</td>"],
    );
}

#[test]
fn a_finding_is_dated_by_its_moment_and_not_by_its_oldest_operation() {
    let (_out, run) = stale_read();
    assert_in_order(&page(&run), &["<p class=\"when\">5.596 s to 5.719 s"]);
    assert_in_order(&page(&run), &["The counterexample, operation by operation", "5.420 s"]);
}

#[test]
fn a_late_poll_shows_no_second_leader() {
    let (_out, run) = stale_read();
    let claim = |node| json!({"partition": "p0", "node": node});
    for (confirmed, expected) in [(5_599, "changed from n3 to n1"), (5_601, "n1 and n3 both claimed")] {
        let lines = [
            json!({"time": 0, "leaders": [claim("n3")]}),
            json!({"time": 5_600 * MS, "leaders": [claim("n1"), claim("n3")], "confirmed": 5_350 * MS}),
            json!({"time": 6_500 * MS, "leaders": [claim("n1")], "confirmed": confirmed * MS}),
        ];
        fs::write(run.path().join("leaders.jsonl"), lines.map(|line| line.to_string()).join("\n")).unwrap();
        assert_in_order(&page(&run), &[expected]);
    }
}

#[test]
fn overlapping_claims_differ_from_a_change_of_leader() {
    let (_out, run) = stale_read();
    let (old, new) = (("p0", "n3"), ("p0", "n1"));
    leaders(&run, &[(0, &[old]), (5_000, &[old, new]), (6_000, &[new])]);
    assert_in_order(&cause(&run), &["n1 and n3 both claimed to lead p0 from 5.000 s to 5.750 s"]);
    assert_in_order(
        &page(&run),
        &["During partition n1 and kill n2; n1 and n3 both claimed to lead p0; n1 was first seen"],
    );
    let bug_report = Repro::of(&run, 1).unwrap().bug_report;
    assert_in_order(
        &bug_report,
        &["## Active faults", "n1 and n3 both claimed to lead p0; n1 was first seen", "- partition of n1"],
    );
    leaders(&run, &[(0, &[old, new])]);
    assert!(!cause(&run).contains("claimed to lead"), "the leaders of shards are no split brain");
    leaders(&run, &[(0, &[old]), (5_650, &[new])]);
    assert_in_order(&cause(&run), &["the leader of p0 changed from n3 to n1"]);
    leaders(&run, &[(0, &[old]), (1_000, &[old, new]), (2_000, &[new])]);
    assert_in_order(&cause(&run), &["n1 reported itself as the leader of p0 (n1 from 1.000 s"]);
    leaders(&run, &[(0, &[("", "n1")]), (1_000, &[])]);
    assert_in_order(&page(&run), &["; no node was known to lead."]);
}

#[test]
fn an_election_that_polls_notice_after_the_wrong_response_is_told() {
    let (_out, run) = stale_read();
    let (old, new) = (("p0", "n3"), ("p0", "n1"));
    leaders(&run, &[(0, &[old]), (5_900, &[new])]);
    assert_in_order(&page(&run), &["n1 was first seen to lead 181 ms after its response"]);

    leaders(&run, &[(0, &[old]), (7_000, &[new])]);
    assert!(!page(&run).contains("first seen to lead"));
    leaders(&run, &[(5_500, &[new])]);
    assert!(!page(&run).contains("first seen to lead"));
}

#[test]
fn faults_that_do_not_overlap_are_told_in_sequence() {
    let (_out, run) = stale_read();
    assert_in_order(&page(&run), &["During partition n1 and kill n2"]);

    let mut plan: Plan = run.read_json(&run.plan_json()).unwrap().unwrap();
    plan.faults[0].actual = Some((3_000 * MS, Some(5_650 * MS)));
    plan.faults[1].actual = Some((5_700 * MS, Some(8_000 * MS)));
    run.write_json(&run.plan_json(), &plan).unwrap();
    assert_in_order(&page(&run), &["During partition n1 and then kill n2"]);
}

#[test]
fn damaged_lines_of_leaders_are_skipped_with_a_note() {
    let (_out, run) = stale_read();
    let lines =
        "\u{feff}{\"time\":9,\"leaders\":[{\"node\":\"n2\"}]}\r\n\r\n{\"time\":8,\"leaders\":[]}\r\n{\"ti";
    fs::write(run.path().join("leaders.jsonl"), lines).unwrap();
    assert_in_order(&cause(&run), &["n2 reported itself as the leader ("]);
    assert_in_order(&page(&run), &["which were skipped: 2, from line 3 on"]);
}

#[test]
fn repetitions_are_folded_and_other_numbers_are_not() {
    let (_out, run) = stale_read();
    let retries = (0..50).map(|n| (4_000 + n, format!("12:00:04.{n:03} dialing\n12:00:04.{n:03} refused\n")));
    log(&run, "n1", retries.chain([(4_100, "term 2\nterm 3\n".to_owned())]));
    let folded = ["dialing 50 times, until 4.049 s", "refused 50 times", "n1 term 2", "n1 term 3"];
    assert_in_order(&cause(&run), &folded);
}

#[test]
fn a_long_excerpt_keeps_what_is_near_the_operations_and_counts_the_rest() {
    let (_out, run) = stale_read();
    log(&run, "n1", (4_000..6_000).map(|ms| (ms, format!("request {ms};\n"))));
    let text = cause(&run);
    assert_in_order(&text, &["request 5201;", "request 5590;", "request 5716;"]);
    let count = |gap: &str| gap.split(' ').next().unwrap().replace('\u{202f}', "").parse::<usize>().unwrap();
    let page = page(&run);
    let table = page.split("<table class=\"cause-log\">").nth(1).unwrap().split("</table>").next().unwrap();
    let left_out: usize = table.split("left out: ").skip(1).map(count).sum();
    assert_eq!((text.matches("request ").count(), left_out), (90, 1_880));
}

#[test]
fn a_log_of_gigabytes_without_line_ends_is_not_read_whole() {
    const HOLE: u64 = 64 << 30;
    let (_out, run) = stale_read();
    let node = run.node("n1").unwrap();
    fs::File::create(node.join("node.log")).unwrap().write_all_at(b"\nat last\n", HOLE).unwrap();
    fs::write(node.join("node.times"), format!("{} {HOLE}\n{} {}\n", 4_000 * MS, 5_600 * MS, HOLE + 9))
        .unwrap();
    assert_in_order(&cause(&run), &["left out: 68.7 GB of n1", "5.600 s n1 at last"]);
}

#[test]
fn log_text_stays_text_and_loses_its_secrets() {
    let (_out, run) = stale_read();
    let cut = format!("dial db://me:hunter2{}@host\n", "x".repeat(9_000));
    let lines: [&[u8]; 5] = [
        b"\x1b[1;31mred\x1b[0m \xff\x07 <img src=x>\r\n",
        b"dial http:\x1b[0m//me:hunter2@host/?token=hunter2\n",
        b"starting with --password hunter2 and API_KEY=hunter2\n",
        cut.as_bytes(),
        b"torn",
    ];
    log(&run, "n1", lines.map(|line| (5_000, line)));
    let shown = ["n1 red \u{fffd} &lt;img src=x&gt; 5.000 s", "dial http://host/ ", "db://…", "n1 torn"];
    assert_in_order(&cause(&run), &shown);
    assert!(!page(&run).contains("hunter2"));
}

#[test]
fn times_that_go_backwards_or_past_the_end_are_skipped() {
    let (_out, run) = stale_read();
    log(&run, "n1", [(0, "a\nb\nc\n")]);
    let times = "5000000000 2\r\n4000000000 4\n5100000000 1\n5200000000 999\n\u{0}\n5300000000 4\n54";
    fs::write(run.node("n1").unwrap().join("node.times"), times).unwrap();
    let parts =
        ["5.000 s n1 a", "5.300 s n1 b", "times of n1 are damaged", "The last 2 B of n1’s log have no"];
    assert_in_order(&cause(&run), &parts);
}

#[test]
fn only_regular_files_inside_the_run_directory_are_read() {
    let (out, run) = stale_read();
    for node in ["n1", "n2", "n3", "n4"] {
        log(&run, node, [(5_000, "private\n")]);
    }
    let nodes = run.path().join("nodes");
    for (inside, outside) in [("n1/node.log", "file"), ("n2", "directory")] {
        fs::rename(nodes.join(inside), out.path().join(outside)).unwrap();
        symlink(out.path().join(outside), nodes.join(inside)).unwrap();
    }
    for fifo in ["n3/node.log", "n4/node.times", "../leaders.jsonl"].map(|path| nodes.join(path)) {
        let _ = fs::remove_file(&fifo);
        nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
    }
    let page = page(&run);
    assert!(!page.contains("private") && !page.contains("href=\"nodes/n1"));
    let notes = [
        "n1/node.log: it is a link out of the run directory",
        "n2/node.log: it is a link out of the run directory",
        "n3/node.log: it is not a regular file",
        "leaders.jsonl: it is not a regular file",
        "capture times of n4: it is not a regular file",
    ];
    assert_in_order(&page, &notes);
}

#[test]
fn logs_without_times_are_linked_also_from_a_pass() {
    let out = tempfile::tempdir().unwrap();
    for is_violation in [true, false] {
        let run = support::run(out.path(), 100, is_violation);
        fs::create_dir_all(run.path().join("nodes/a #?\"b")).unwrap();
        fs::write(run.path().join("nodes/a #?\"b/node.log"), "old\n").unwrap();
        fs::create_dir(run.path().join("clients")).unwrap();
        fs::write(run.path().join("clients/n1-3.log"), "").unwrap();
        let links = ["id=\"node-logs\"", "\"nodes/a%20%23%3F%22b/node.log\"", "4 B", "\"clients/n1-3.log\""];
        assert_in_order(&page(&run), &links);
        if is_violation {
            assert_in_order(&cause(&run), &["n1-3.log empty", "There are no capture times for a #?"]);
        }
    }
}

#[test]
fn a_crash_shows_its_panic_above_a_long_stack_trace() {
    let crash = Crash { node: "n2".to_owned(), at_ns: 9_500 * MS, reason: "exit status 2".to_owned() };
    let (_out, run) = ended(RunEnd { crashed: vec![crash], ..RunEnd::default() });
    let stack: String = (0..500).map(|n| format!("\tframe {n}\n")).collect();
    let chunks =
        [(7_000, "opening\n"), (7_100, "panic: bad page\n"), (7_100, &stack), (12_000, "restarted\n")];
    log(&run, "n2", chunks);
    let text = cause(&run);
    let parts = [
        "Healed 1.50 s earlier: kill of n2",
        "Crashed n2 at 9.500 s",
        "7.000 s n2 opening",
        "left out: 477 lines of n2",
        "frame 499",
        "9.500 s crash",
    ];
    assert_in_order(&text, &parts);
    assert!(!text.contains("restarted"), "{text}");
    assert_in_order(&page(&run), &["1.50 s after kill n2 ended.", "n2 logged <code>panic: bad page"]);
    fs::remove_file(run.node("n2").unwrap().join("node.times")).unwrap();
    assert_in_order(&cause(&run), &["may be later than the crash", "restarted"]);
}

#[test]
fn a_crash_is_quoted_by_its_error_and_not_by_its_frames() {
    let crash = Crash { node: "n2".to_owned(), at_ns: 9_500 * MS, reason: "exit status 1".to_owned() };
    let (_out, run) = ended(RunEnd { crashed: vec![crash], ..RunEnd::default() });
    let frames = "\tat toy.Store.open(Store.java:11)\n".repeat(9) + "\t... 4 more\n";
    log(&run, "n2", [(9_400, "java.io.IOException: term file is empty\n"), (9_400, &frames)]);
    assert_in_order(&page(&run), &["n2 logged <code>java.io.IOException: term file is empty"]);
}

#[test]
fn a_missed_recovery_shows_the_time_after_the_heal_for_its_partition() {
    let miss = RecoveryMiss {
        healed_ns: 25_010 * MS,
        allowed_ns: 3_000 * MS,
        node: "n1".to_owned(),
        partition: "p1".to_owned(),
        asked: "write".to_owned(),
        recovered_ns: None,
    };
    let (_out, run) = ended(RunEnd { not_recovered: vec![miss], ..RunEnd::default() });
    log(&run, "n1", [(26_000, "no quorum\n")]);
    leaders(&run, &[(0, &[("p0", "n1"), ("p1", "n2")]), (20_000, &[("p0", "n1")])]);
    let text = cause(&run);
    let parts = [
        "25.010 s to 28.010 s",
        "7.00 ms earlier: clock of n2",
        "no node was known to lead p1",
        "all faults are healed",
        "n1 no quorum",
        "the deadline passes",
    ];
    assert_in_order(&text, &parts);
    assert!(!text.contains("p0"), "{text}");
}

#[test]
fn a_fault_without_evidence_is_called_unconfirmed() {
    for (at_ms, clause) in
        [(7_500, "During kill n2 (unconfirmed)"), (9_500, "after kill n2 (unconfirmed) ended")]
    {
        let crash = Crash { node: "n3".to_owned(), at_ns: at_ms * MS, reason: "exit status 2".to_owned() };
        let (_out, run) = ended(RunEnd { crashed: vec![crash], ..RunEnd::default() });
        let plan = fs::read_to_string(run.plan_json()).unwrap();
        fs::write(run.plan_json(), plan.replace("installed", "indeterminate")).unwrap();
        assert_in_order(&page(&run), &[clause]);
    }
}

#[test]
fn a_run_whose_faults_lack_evidence_is_not_called_free_of_faults() {
    let (_out, run) = stale_read();
    let plan = fs::read_to_string(run.plan_json()).unwrap();
    fs::write(run.plan_json(), plan.replace("installed", "indeterminate")).unwrap();
    assert_in_order(&page(&run), &["without a confirmed fault"]);
}

#[test]
fn a_maintenance_command_comes_before_the_faults_only_if_it_is_rarer() {
    let command = "maintenance command `move` ran on n2";
    let faults = "uring partition n1";
    for (starts_ms, order) in [
        (vec![5_600], [command, faults]),
        (Vec::from_iter((0..100).map(|nth| 200 + 300 * nth)), [faults, command]),
    ] {
        let (_out, run) = stale_read();
        let line = |ms: &u64| {
            let period = json!({"from": ms * MS, "until": (ms + 40) * MS});
            format!("{}\n", json!({"event": "maintenance", "name": "move", "node": "n2", "period": period}))
        };
        fs::write(run.path().join("node-events.jsonl"), String::from_iter(starts_ms.iter().map(line)))
            .unwrap();

        let page = page(&run);
        let situation = page.split("explanation situation\">").nth(1).unwrap().split('<').next().unwrap();
        assert_in_order(situation, &order);
    }
}
