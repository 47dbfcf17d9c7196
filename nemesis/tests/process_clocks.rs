//! Clock skew of real, unmodified programs. They print each reading between two readings of the real clock, which they take by
//! system call, so the expected values are exact however busy the machine is.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "tests, and helpers of tests")]

#[path = "../../tools/support/test-modules/skip.rs"]
mod skip;

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use growler_nemesis::clock::process::{ProcessClocks, probe};
use growler_nemesis::cluster::{ClockSetting, Clocks, Cluster, ProcessState, Processes};
use growler_nemesis::fault::registry;
use growler_nemesis::planner::{Capabilities, PlanRequest};
use growler_nemesis::process::{LocalProcesses, NodeCommand};
use growler_nemesis::run::Nemesis;
use growler_plan::{FaultEntry, FaultOutcome, Plan};
use nix::sys::ptrace;
use nix::unistd::Pid;
use serde_json::json;
use tempfile::TempDir;
use tokio::time::sleep;

const SECOND: i64 = 1_000_000_000;
const SOON: Duration = Duration::from_secs(30);
const C: &[&str] = &["cc", "-pthread", "-o", "program", "clocks.c"];
const STATIC_C: &[&str] = &["cc", "-pthread", "-static", "-o", "program", "clocks.c"];
const GO: &[&str] = &["go", "build", "-o", "program", "clocks.go"];

/// The nodes `n1` and `n2`, each a line of shell.
struct Nodes {
    processes: Arc<LocalProcesses>,
    clocks: ProcessClocks,
    folder: TempDir,
    /// Stands in for the nodes' ports.
    _ready: TcpListener,
}

fn skipped<T>(prerequisite: &str, reason: impl std::fmt::Display) -> Option<T> {
    skip::skip(prerequisite, reason);
    None
}

fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos().try_into().unwrap()
}

/// Whether a line's reading has this offset.
fn has_offset(line: &[i64], offset: i64) -> bool {
    (line[0]..=line[line.len() - 1]).contains(&(line[1] - offset))
}

impl Nodes {
    /// Builds `./program`, and starts `n1`.
    async fn start(build: &[&str], line: &str) -> Option<Self> {
        // Only a refusal skips the tests; a wrong reading has no remedy, and fails them.
        if let Err(e) = probe().await {
            assert!(e.remedy.is_some() || e.reason.contains("vDSO"), "{e}");
            return skipped("vdso", e);
        }
        let folder = tempfile::tempdir().unwrap();
        let source = build[build.len() - 1];
        let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/process_clocks");
        std::fs::copy(sources.join(source), folder.path().join(source)).unwrap();
        match Command::new(build[0]).args(&build[1..]).current_dir(&folder).output() {
            Err(e) => return skipped(build[0], e),
            Ok(output) if !output.status.success() && build == STATIC_C => {
                return skipped("static-libc", "`cc -static` fails");
            }
            Ok(output) => assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr)),
        }
        let ready = TcpListener::bind("127.0.0.1:0").unwrap();
        let names = ["n1", "n2"].map(str::to_owned);
        let command = |node: &String| NodeCommand {
            node: node.clone(),
            program: "/bin/sh".into(),
            args: vec!["-c".into(), format!("cd \"$0\" || exit; {line}").into(), folder.path().into()],
            env: Vec::new(),
            log: folder.path().join(node),
            ready: ready.local_addr().unwrap(),
            start_timeout: SOON,
        };
        let processes =
            Arc::new(LocalProcesses::followed_by(names.iter().map(command).collect(), None).unwrap());
        let clocks = ProcessClocks::create(&names).unwrap();
        clocks.follow(&processes);
        processes.start("n1").await.unwrap();
        Some(Self { processes, clocks, folder, _ready: ready })
    }

    fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    fn lines(&self, log: &str) -> Vec<Vec<i64>> {
        let text = std::fs::read_to_string(self.path(log)).unwrap_or_default();
        let whole = text.rsplit_once('\n').map_or("", |(whole, _)| whole);
        whole.lines().map(|line| line.split(' ').map(|n| n.parse().expect(line)).collect()).collect()
    }

    async fn find(&self, log: &str, wanted: impl Fn(&[i64]) -> bool) -> Vec<i64> {
        let deadline = Instant::now() + SOON;
        loop {
            let lines = self.lines(log);
            if let Some(line) = lines.iter().find(|line| wanted(line)) {
                return line.clone();
            }
            assert!(Instant::now() < deadline, "{log} ends in {:?}", lines.last());
            sleep(Duration::from_millis(10)).await;
        }
    }

    /// The first line that is begun from now on.
    async fn next(&self, log: &str) -> Vec<i64> {
        let since = now();
        self.find(log, |line| line[0] > since).await
    }

    async fn jump(&self, offset_ns: i64) {
        self.clocks.set("n1", ClockSetting { offset_ns, drift_ppm: 0 }).await.unwrap();
    }

    async fn assert_offset(&self, log: &str, offset: i64) -> Vec<i64> {
        let line = self.next(log).await;
        assert!(has_offset(&line, offset), "{log} should be off by {offset}: {line:?}");
        line
    }

    /// Moves `n1` forward, back and to the host's time, and returns a line for each offset.
    async fn assert_jumps(&self, log: &str) -> Vec<(i64, Vec<i64>)> {
        self.assert_offset(log, 0).await;
        let mut lines = Vec::new();
        for offset in [3600 * SECOND + 987_654_321, -7200 * SECOND - 123_456_789, 0] {
            self.jump(offset).await;
            lines.push((offset, self.assert_offset(log, offset).await));
            let deadline = Instant::now() + SOON;
            let (reported, took) = loop {
                let asked = now();
                match self.clocks.reported_offset_ns("n1").await {
                    Ok(reported) => break (reported, now() - asked),
                    Err(e) => assert!(Instant::now() < deadline, "{e}"),
                }
            };
            assert!((reported - offset).abs() <= took, "{reported} for {offset}");
        }
        assert!(self.processes.unexpected_exits().is_empty());
        lines
    }
}

impl Cluster for Nodes {
    fn nodes(&self) -> Vec<String> {
        vec!["n1".to_owned()]
    }

    fn clocks(&self) -> Option<&dyn Clocks> {
        Some(&self.clocks)
    }
}

#[tokio::test]
async fn all_wall_clock_functions_jump_and_the_monotonic_clock_does_not() {
    let Some(nodes) = Nodes::start(C, "exec ./program").await else { return };
    for (offset, line) in nodes.assert_jumps("n1").await {
        let [before, _, coarse, timeofday, time, real_monotonic, monotonic, after] = line[..] else {
            panic!()
        };
        for (reading, resolution) in [(coarse, SECOND), (timeofday, 1_000), (time, 2 * SECOND)] {
            assert!((before - resolution..=after).contains(&(reading - offset)), "{offset}: {line:?}");
        }
        assert!((0..=after - before).contains(&(monotonic - real_monotonic)), "{line:?}");
    }
}

#[tokio::test]
async fn a_static_program_jumps() {
    let Some(nodes) = Nodes::start(STATIC_C, "exec ./program").await else { return };
    nodes.assert_jumps("n1").await;
}

#[tokio::test]
async fn a_go_program_jumps() {
    let Some(nodes) = Nodes::start(GO, "exec ./program").await else { return };
    nodes.assert_jumps("n1").await;
}

#[tokio::test]
async fn children_orphans_and_those_that_leave_the_group_jump() {
    let line = "./program > child & (./program > orphan &); ./program fork > session; wait";
    let Some(nodes) = Nodes::start(C, line).await else { return };
    for log in ["child", "orphan", "session"] {
        nodes.assert_jumps(log).await;
    }
}

#[tokio::test]
async fn a_later_exec_and_a_restart_get_the_skew() {
    let line = "until [ -e go ]; do sleep 0.01; done; exec ./program";
    let Some(nodes) = Nodes::start(C, line).await else { return };
    nodes.jump(900 * SECOND).await;
    std::fs::write(nodes.path("go"), "").unwrap();
    nodes.find("n1", |line| has_offset(line, 900 * SECOND)).await;

    nodes.processes.kill("n1").await.unwrap();
    nodes.jump(-900 * SECOND).await;
    assert!(nodes.clocks.reported_offset_ns("n1").await.is_err());
    nodes.processes.start("n1").await.unwrap();
    nodes.find("n1", |line| has_offset(line, -900 * SECOND)).await;
    assert!(nodes.processes.unexpected_exits().is_empty());
}

#[tokio::test]
async fn a_paused_node_stays_paused_gives_no_reading_and_wakes_with_the_skew() {
    let Some(nodes) = Nodes::start(C, "exec ./program").await else { return };
    nodes.next("n1").await;
    nodes.processes.pause("n1").await.unwrap();
    let lines = nodes.lines("n1").len();
    nodes.jump(900 * SECOND).await;
    assert!(nodes.clocks.reported_offset_ns("n1").await.is_err());
    assert_eq!((nodes.processes.state("n1"), nodes.lines("n1").len()), (ProcessState::Stopped, lines));
    nodes.processes.resume("n1").await.unwrap();
    nodes.find("n1", |line| has_offset(line, 900 * SECOND)).await;
}

#[tokio::test]
async fn drift_accumulates_carries_over_and_ends_at_the_reset() {
    let Some(nodes) = Nodes::start(C, "exec ./program").await else { return };
    nodes.next("n1").await;
    for drift_ppm in [50_000, -50_000] {
        let earliest = now();
        nodes.clocks.set("n1", ClockSetting { offset_ns: SECOND, drift_ppm }).await.unwrap();
        let latest = now();
        let assert_gain = |line: &[i64], from: i64, to: i64| {
            let [a, b] = [from - latest, to - earliest].map(|elapsed| elapsed * drift_ppm / 1_000_000);
            let range = line[0] + a.min(b) - 1..=line[7] + a.max(b) + 1;
            assert!(range.contains(&(line[1] - SECOND)), "{drift_ppm}: {line:?} {range:?}");
        };
        let line = nodes.find("n1", |line| line[0] > latest + SECOND / 4).await;
        assert_gain(&line, line[0], line[7]);
        let from = now();
        nodes.jump(SECOND).await;
        let to = now();
        assert_gain(&nodes.next("n1").await, from, to);
        nodes.jump(0).await;
        nodes.assert_offset("n1", 0).await;
    }
}

#[tokio::test]
async fn other_nodes_and_this_process_keep_the_hosts_time() {
    let Some(nodes) = Nodes::start(C, "exec ./program").await else { return };
    nodes.processes.start("n2").await.unwrap();
    nodes.next("n1").await;
    nodes.jump(900 * SECOND).await;
    // `next` compares this process's clock with the real one.
    nodes.assert_offset("n1", 900 * SECOND).await;
    nodes.assert_offset("n2", 0).await;
}

#[tokio::test]
async fn busy_threads_survive_patches_and_updates_between_pauses_and_kills() {
    let Some(nodes) = Nodes::start(C, "exec ./program spin").await else { return };
    for round in 0..10 {
        nodes.next("n1").await;
        let jumps = async {
            for step in 1..=20 {
                nodes.jump(step * 0x01_0101_0101_0101).await;
            }
        };
        let signals = async {
            nodes.processes.pause("n1").await.unwrap();
            nodes.processes.resume("n1").await.unwrap();
        };
        tokio::join!(jumps, signals);
        nodes.find("n1", |line| has_offset(line, 20 * 0x01_0101_0101_0101)).await;
        // The next kill meets the patching of a fresh process.
        for _ in 0..2 {
            nodes.processes.kill("n1").await.unwrap();
            nodes.processes.start("n1").await.unwrap();
            sleep(Duration::from_millis(round % 4)).await;
        }
        nodes.jump(0).await;
        nodes.processes.kill("n1").await.unwrap();
        nodes.processes.start("n1").await.unwrap();
    }
    assert!(nodes.processes.unexpected_exits().is_empty(), "{:?}", nodes.processes.unexpected_exits());
}

#[tokio::test]
async fn a_process_that_reads_no_clock_gives_no_evidence() {
    let Some(nodes) = Nodes::start(C, "exec ./program idle").await else { return };
    nodes.find("n1", |_| true).await;
    nodes.jump(SECOND).await;
    let error = nodes.clocks.reported_offset_ns("n1").await.unwrap_err();
    assert!(error.reason.contains("none of its processes read a clock"), "{error}");
}

#[tokio::test]
async fn what_cannot_be_skewed_is_an_error_with_the_reason() {
    let Some(nodes) = Nodes::start(C, "exec ./program").await else { return };
    nodes.next("n1").await;
    let set = |offset_ns| nodes.clocks.set("n1", ClockSetting { offset_ns, drift_ppm: 0 });
    assert!(set(i64::MIN).await.unwrap_err().reason.contains("1970"));
    let pid = nodes.processes.pid("n1").unwrap();
    ptrace::seize(Pid::from_raw(pid.cast_signed()), ptrace::Options::empty()).unwrap();
    let error = set(SECOND).await.unwrap_err();
    assert!(
        error.reason.contains(&format!("process {pid} (program)")) && error.reason.contains("debugger"),
        "{error}"
    );
    assert!(nodes.clocks.reported_offset_ns("n1").await.is_err());
    set(0).await.unwrap();
}

#[tokio::test]
async fn a_strobe_alternates_until_the_heal() {
    let Some(nodes) = Nodes::start(C, "exec ./program").await else { return };
    let (nodes, offset) = (Arc::new(nodes), -900 * SECOND);
    nodes.next("n1").await;
    let detail = json!({ "strobes": { "n1": { "offset_ns": offset, "period_ms": 20 } } });
    let strobe = FaultEntry {
        fault: "clock".to_owned(),
        detail,
        planned: Some([0, u64::MAX]),
        ..FaultEntry::default()
    };
    let begun = Instant::now();
    let clock = Arc::new(move || begun.elapsed().as_nanos() as u64);
    let nemesis =
        Nemesis::new(Plan { seed: 1, faults: vec![strobe] }, nodes.clone(), clock, Arc::new(|_| ()));
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let watch = async {
        let mut since = 0;
        for offset in [offset, 0].repeat(60) {
            since = nodes.find("n1", |line| line[0] > since && has_offset(line, offset)).await[0];
        }
        stop.send_replace(true);
    };
    let (report, ()) = tokio::join!(nemesis.run(stopped), watch);
    let strobe = &report.plan.faults[0];
    assert_eq!(
        (strobe.outcome, &strobe.targets[..]),
        (Some(FaultOutcome::Installed), &["n1".to_owned()][..]),
        "{strobe:?}"
    );
    let expected =
        ["on", "off"].map(|phase| strobe.evidence["strobes"]["n1"][phase]["expected_offset_ns"].as_i64());
    assert_eq!(expected, [Some(offset), Some(0)]);
    for _ in 0..10 {
        nodes.assert_offset("n1", 0).await;
    }
}

#[test]
fn some_random_clock_faults_strobe_and_bad_strobes_are_refused() {
    let request = PlanRequest {
        seed: 1,
        kinds: vec!["clock".to_owned()],
        nodes: ["n1", "n2", "n3"].map(str::to_owned).into(),
        window: [0, 600_000_000_000],
        min_window_ns: 1_000_000_000,
        cover: 0.4,
        can: Capabilities { roles: true, peer_links: true, most_away: 3 },
        custom: Vec::new(),
        zones: Vec::new(),
    };
    let faults = request.random_plan().unwrap().faults;
    let strobing = faults.iter().filter(|fault| fault.detail["strobes"].is_object()).count();
    assert!((faults.len() / 8..faults.len() / 2).contains(&strobing), "{strobing} of {}", faults.len());
    for detail in [json!({}), json!({ "strobes": { "n1": { "offset_ns": 1, "period_ms": 0 } } })] {
        assert!(registry::build(0, &FaultEntry { detail, ..faults[0].clone() }).is_err());
    }
}
