//! What a watch does around its windows: metrics, the alarm command, retention and hourly caps. Also the warning that
//! sends a long test to `growler watch`.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::TempDir;

use super::shortages::Disk;
use crate::support::hostile::{Habit, Hostile};
use crate::support::http::{self, Connection, Message};
use crate::support::{code, eventually, exists, growler, json, run, stderr};

/// A watch with short windows, in a directory of its own.
struct Watch {
    process: Child,
    folder: TempDir,
    _server: Hostile,
}

impl Watch {
    fn start(habit: Habit, options: &[&str]) -> Self {
        let server = Hostile::start(habit, false);
        let url = server.url().to_owned();
        Self::through(&url, server, options)
    }

    fn through(url: &str, server: Hostile, options: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let log = std::fs::File::create(folder.path().join("log")).unwrap();
        let mut command = growler(&["watch", "--endpoint", url, "--window", "1s", "--rate", "100"]);
        command.args(["--seed", "1", "--keys", "2", "--concurrency", "2", "--timeout", "30s"]);
        let out = if options.contains(&"--out") { &[][..] } else { &["--out", "runs"] };
        command.args(["--metrics", "0"]).args(out).args(options).current_dir(folder.path());
        command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        Self { process: command.spawn().unwrap(), folder, _server: server }
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(name)).unwrap_or_default()
    }

    /// What a command has appended to this file.
    fn received(&self, name: &str) -> Vec<Value> {
        self.read(name).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn wait_for_windows(&mut self, more: f64) {
        let count = self.metric("growler_windows_total") + more;
        eventually("more windows", || self.metric("growler_windows_total") >= count);
    }

    /// Waits for a line with this text, and returns what follows it.
    fn after(&mut self, text: &str) -> String {
        let mut rest = None;
        eventually(text, || {
            let (has_ended, log) = (self.process.try_wait().unwrap().is_some(), self.read("log"));
            rest = log.split_once(text).and_then(|(_, rest)| Some(rest.split_once('\n')?.0.to_owned()));
            assert!(rest.is_some() || !has_ended, "no `{text}` in: {log}");
            rest.is_some()
        });
        rest.unwrap()
    }

    fn metrics_address(&mut self) -> String {
        self.after("metrics: http://").trim_end_matches("/metrics").to_owned()
    }

    fn get(&mut self, path: &str) -> Message {
        http::get(&self.metrics_address(), path)
    }

    /// The sum of the series that begin so.
    fn metric(&mut self, series: &str) -> f64 {
        let text = self.get("/metrics").body;
        let lines = text.lines().filter(|line| line.starts_with(series));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
    }

    fn stop(&mut self) -> i32 {
        if self.process.try_wait().unwrap().is_none() {
            kill(Pid::from_raw(self.process.id().cast_signed()), Signal::SIGTERM).unwrap();
        }
        code(self.process.wait().unwrap())
    }

    /// The run directory of a window.
    fn window(&mut self, number: u64) -> PathBuf {
        let line = self.after(&format!("\nwindow {number}: "));
        self.folder.path().join(line.split("  ").nth(2).unwrap())
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.stop();
    }
}

const COMMANDS: [&str; 4] = ["--on-alarm", "cat >> alarms", "--on-resolve", "cat >> resolved"];

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Serves,
    /// Only in the load's table: that of the canary still takes them.
    DeniesWrites,
    /// Likewise, and not those of the set-up.
    DeniesReads,
    /// It closes every connection.
    Dead,
}

/// An endpoint in front of the server, and the switch for its mode.
fn front(server: &Hostile) -> (String, Arc<Mutex<Mode>>) {
    let switch = Arc::new(Mutex::new(Mode::Serves));
    let shared = Arc::clone(&switch);
    let url = http::proxy(server.url(), move |request, server| {
        let mode = *shared.lock().unwrap();
        relay(request, server, mode)
    });
    (url, switch)
}

fn relay(request: &Message, server: &mut Connection, mode: Mode) -> Option<Message> {
    let is_denied = match request.operation() {
        "PutItem" | "DeleteItem" | "BatchWriteItem" => mode == Mode::DeniesWrites,
        "GetItem" => mode == Mode::DeniesReads && !request.body.contains("probe-"),
        _ => false,
    };
    match mode {
        Mode::Dead => None,
        _ if is_denied && request.body.contains(r#"-watch""#) => {
            Some(Message::response(400, r#"{"__type":"x#AccessDeniedException"}"#))
        }
        _ => server.exchange(request),
    }
}

/// Waits for the resolution of the only outage, and returns its firing.
fn only_outage(watch: &mut Watch) -> Value {
    watch.after("the outage is over");
    eventually("all is up", || watch.metric("growler_endpoint_up") == 1.0);
    assert_eq!(watch.stop(), 4, "{}", watch.read("log"));
    // A busy machine can make a window vacuous.
    let [alarms, resolved] = ["alarms", "resolved"].map(|name| {
        Vec::from_iter(watch.received(name).into_iter().filter(|one| one["type"] != "window-vacuous"))
    });
    let ([alarm], [resolved]) = (&alarms[..], &resolved[..]) else { panic!("{}", watch.read("log")) };
    assert!(alarm["status"] == "firing" && alarm["ends_at"].is_null(), "{alarm}");
    assert!(resolved["status"] == "resolved" && resolved["ends_at"].is_string(), "{resolved}");
    assert!(["key", "starts_at", "endpoint"].iter().all(|field| alarm[field] == resolved[field]));
    alarm.clone()
}

#[test]
#[ignore = "long"]
fn testing_goes_on_while_one_endpoint_is_dead() {
    let server = Hostile::start(Habit::Honest, false);
    // The first endpoint is the home of the set-up.
    let ((dying, mode), live) = (front(&server), server.url().to_owned());
    let mut watch = Watch::through(&dying, server, &[&COMMANDS[..], &["--endpoint", &live]].concat());
    watch.window(1);
    *mode.lock().unwrap() = Mode::Dead;
    watch.after(": endpoint-down: ");
    watch.wait_for_windows(2.0);
    let writes = r#"growler_operations_total{function="write",outcome="ok"}"#;
    let before = watch.metric(writes);
    eventually("more writes", || watch.metric(writes) > before + 50.0);
    let serving = |url| format!(r#"growler_endpoint_serving{{endpoint="{url}""#);
    assert_eq!([watch.metric(&serving(&dying)), watch.metric(&serving(&live))], [0.0, 2.0]);
    assert_eq!(watch.metric("growler_endpoint_up"), 0.0);
    assert!(!watch.read("log").contains("is over"));
    *mode.lock().unwrap() = Mode::Serves;
    let alarm = only_outage(&mut watch);
    assert!(alarm["key"] == format!("outage:{dying}") && alarm["endpoint"] == dying, "{alarm}");
}

#[test]
#[ignore = "long"]
fn denied_writes_are_one_outage_although_reads_succeed() {
    let server = Hostile::start(Habit::Honest, false);
    let (url, mode) = front(&server);
    let mut watch = Watch::through(&url, server, &[&COMMANDS[..], &["--recovery", "2s"]].concat());
    watch.window(1);
    *mode.lock().unwrap() = Mode::DeniesWrites;
    assert!(watch.after("outage: no write succeeded").contains("AccessDeniedException"));
    watch.wait_for_windows(2.0);
    let serving = |access| format!(r#"growler_endpoint_serving{{endpoint="{url}",access="{access}"}}"#);
    assert_eq!([watch.metric(&serving("read")), watch.metric(&serving("write"))], [1.0, 0.0]);
    assert!(watch.metric("growler_untested_seconds_total") > 0.0);
    assert!(!watch.read("log").contains("is over"), "{}", watch.read("log"));
    *mode.lock().unwrap() = Mode::Serves;
    assert_eq!(only_outage(&mut watch)["key"], "outage");
}

#[test]
#[ignore = "long"]
fn final_reads_wait_while_reads_are_denied() {
    let server = Hostile::start(Habit::Honest, false);
    let (url, mode) = front(&server);
    *mode.lock().unwrap() = Mode::DeniesReads;
    let options = ["--max-requests-per-hour", "400", "--time", "2s", "--outage-after", "5s"];
    let mut watch = Watch::through(&url, server, &options);
    watch.after("outage: no read succeeded");
    *mode.lock().unwrap() = Mode::Serves;
    let results = json(&watch.window(1).join("results.json"));
    // Without the wait, they would have used up the cap.
    assert!(results["stats"]["fail"].as_u64().is_some_and(|failed| failed < 100), "{results}");
    assert_eq!(results["verdict"], "environment", "{results}");
}

#[test]
#[ignore = "long"]
fn a_watch_that_cannot_begin_says_that_it_has_stopped() {
    let server = Hostile::start(Habit::Honest, false);
    let (url, mode) = front(&server);
    *mode.lock().unwrap() = Mode::Dead;
    let mut watch = Watch::through(&url, server, &COMMANDS);
    assert_eq!(code(watch.process.wait().unwrap()), 4);
    assert_eq!(Vec::from_iter(watch.received("alarms").iter().map(|alarm| &alarm["key"])), ["watch-stopped"]);
}

#[test]
fn a_test_alarm_reaches_both_commands_and_tells_if_one_fails() {
    let mut watch = Watch::start(Habit::Honest, &[&COMMANDS[..], &["--test-alarm"]].concat());
    assert_eq!(code(watch.process.wait().unwrap()), 0, "{}", watch.read("log"));
    for (file, status) in [("alarms", "firing"), ("resolved", "resolved")] {
        let received = watch.received(file);
        assert!(received.len() == 1 && received[0]["type"] == "test" && received[0]["status"] == status);
    }
    let options =
        ["--test-alarm", "--on-alarm", "sleep 600", "--on-resolve", "false", "--alarm-timeout", "1s"];
    let output = run(&[&["watch"][..], &options].concat());
    assert_eq!(code(output.status), 4);
    assert!(
        stderr(&output).contains("was killed") && !stderr(&output).contains("not run"),
        "{}",
        stderr(&output)
    );
}

#[test]
#[ignore = "long"]
fn alarms_reach_the_command_and_disk_stays_bounded_when_every_window_fails() {
    let command = "cat >> alarms # hunter2";
    let mut watch = Watch::start(Habit::ShowsTheFirst, &["--on-alarm", command, "--keep-failing", "2"]);
    let removed = watch.after("\nremoved ");
    assert!(watch.metric("growler_alarms_total") >= 1.0);
    assert!(watch.metric(r#"growler_windows_total{verdict="violation"}"#) >= 3.0);
    assert_eq!(watch.stop(), 1);

    let (log, alarms) = (watch.read("log"), watch.read("alarms"));
    assert_eq!(alarms.lines().count(), log.matches("ALARM ").count(), "{log}");
    let alarms: Vec<Value> = alarms.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(alarms.iter().all(|alarm| alarm["schema"] == 1 && alarm["type"].is_string()), "{alarms:?}");
    let violations = Vec::from_iter(alarms.iter().filter(|alarm| alarm["key"] == "violation"));
    assert_eq!(violations.iter().filter(|alarm| alarm["repeat"] == 0).count(), 1, "{log}");
    let findings = violations.iter().filter(|alarm| alarm["anomaly"].is_object());
    let types: std::collections::BTreeSet<_> = findings.map(|alarm| alarm["type"].to_string()).collect();
    assert!(violations.len() <= types.len() + 1, "{log}");
    let finding = alarms.iter().find(|alarm| alarm["anomaly"]["ops"].is_array()).unwrap();
    let first = PathBuf::from(finding["run"].as_str().unwrap());
    assert!(first.join("index.html").is_file(), "{log}");
    for file in std::fs::read_dir(&first).unwrap() {
        let text = std::fs::read(file.unwrap().path()).unwrap_or_default();
        assert!(!String::from_utf8_lossy(&text).contains("hunter2"));
    }
    assert!(!log.contains("hunter2"), "{log}");
    assert!(!watch.folder.path().join(removed.split(' ').next().unwrap()).exists(), "{log}");
}

#[test]
#[ignore = "long"]
fn a_hanging_command_is_killed_with_its_children_and_reported() {
    let command = "sleep 600 & echo $! >> children; wait";
    let mut watch = Watch::start(Habit::ShowsTheFirst, &["--on-alarm", command, "--alarm-timeout", "500ms"]);
    assert!(watch.after("warning: the alarm command").contains("was killed after"));
    assert!(watch.metric("growler_alarm_command_failures_total") >= 1.0);
    eventually("a command has started its child", || !watch.read("children").is_empty());
    watch.stop();
    for child in watch.read("children").lines() {
        eventually("the child has ended", || !exists(Pid::from_raw(child.parse().unwrap())));
    }
}

#[test]
#[ignore = "long"]
fn metrics_are_served_beside_a_silent_client_and_old_passing_windows_go() {
    let mut watch = Watch::start(Habit::Honest, &["--keep-passing", "1"]);
    let mut silent = TcpStream::connect(watch.metrics_address()).unwrap();
    let first = watch.window(1);
    eventually("the first window is removed", || !first.exists());
    assert!(watch.get("/metrics").headers["content-type"].starts_with("application/openmetrics-text"));
    assert_eq!(watch.get("/").status(), 404);
    for series in [
        r#"growler_operations_total{function="write",outcome="ok"}"#,
        r#"growler_operation_duration_seconds_count{function="read"}"#,
        "growler_windows_total",
        "growler_last_window_timestamp_seconds",
        "growler_endpoint_up",
    ] {
        assert!(watch.metric(series) > 0.0, "{series}: {}", watch.get("/metrics").body);
    }
    // Returns only once growler has closed the connection.
    let _ = silent.read_to_end(&mut Vec::new());
}

#[test]
#[ignore = "long"]
fn an_hourly_cap_lowers_the_rate_and_a_dead_endpoint_still_alarms() {
    let mut plan = Watch::start(Habit::Honest, &["--max-requests-per-hour", "150", "--dry-run"]);
    plan.after("the hourly caps lower this to 0.00");
    let requests: u64 = plan.after("per hour: about ").split(' ').next().unwrap().parse().unwrap();
    assert!((20..150).contains(&requests), "{requests}");
    let store = crate::support::store::Store::start(&["--nodes", "1"]);
    let mut watch = Watch::through(
        store.url(),
        Hostile::start(Habit::Honest, false),
        &["--max-requests-per-hour", "150"],
    );
    eventually("the set-up", || watch.metric("growler_endpoint_up") == 1.0);
    assert!(watch.metric("growler_target_rate") * 3600.0 < 150.0);
    store.stop();
    watch.after(": endpoint-down: ");
    assert_eq!(watch.metric("growler_paused"), 0.0);
}

#[test]
#[ignore = "long"]
fn a_watch_that_is_stopped_during_its_first_set_up_does_not_pass() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", silent.local_addr().unwrap());
    let mut watch = Watch::through(&url, Hostile::start(Habit::Honest, false), &[]);
    // A connection without a request only tests the port.
    let request = silent.incoming().flatten().find(|stream| stream.peek(&mut [0]).is_ok_and(|read| read > 0));
    kill(Pid::from_raw(watch.process.id().cast_signed()), Signal::SIGTERM).unwrap();
    drop((request, silent));
    assert_ne!(code(watch.process.wait().unwrap()), 0, "{}", watch.read("log"));
}

#[test]
#[ignore = "long"]
fn a_slowed_window_has_its_load_to_the_end_and_stays_under_the_cap() {
    let options = ["--max-requests-per-hour", "400", "--time", "5s", "--min-sensitivity", "0"];
    let mut watch = Watch::start(Habit::Honest, &options);
    let folder = watch.window(1);
    assert_eq!(code(watch.process.wait().unwrap()), 0, "{}", watch.read("log"));
    let (test, results) = (json(&folder.join("test.json")), json(&folder.join("results.json")));
    let main = test["timings"]["phases"].as_array().unwrap().iter().find(|phase| phase["name"] == "main");
    assert!(main.unwrap()["end_ns"].as_u64() >= Some(4_000_000_000), "{test}");
    // The requested rate would take 400 in four seconds.
    assert!(results["stats"]["ok"].as_u64().is_some_and(|ok| ok <= 100), "{results}");
    assert_eq!(test["end"]["coverage"].get("cut"), Some(&Value::Null), "{test}");
}

#[test]
#[ignore = "long"]
fn a_cap_that_pays_for_one_window_pauses_the_watch_and_sigterm_ends_the_pause() {
    let mut watch = Watch::start(Habit::Honest, &["--max-requests-per-hour", "80"]);
    watch.after("only one window in an hour");
    assert!(watch.after("paused for ").contains("--max-requests-per-hour 80"));
    assert_eq!(watch.metric("growler_paused"), 1.0);
    let (requests, operations) =
        (watch.metric("growler_requests_total"), watch.metric("growler_operations_total"));
    assert!(operations > 0.0 && requests > 0.0 && requests <= 80.0, "{operations} {requests}");
    watch.stop();
    assert!(!watch.read("log").contains("resumed"));
}

#[test]
#[ignore = "long"]
fn under_a_cap_only_the_third_vacuous_window_is_an_alarm() {
    let options = ["--min-ok", "100000", "--outage-after", "1h", "--max-requests-per-hour", "100000000"];
    for (options, window) in [(&options[..4], 1), (&options[..], 3)] {
        let alarm = Watch::start(Habit::Honest, options).after("ALARM ");
        assert!(alarm.contains(&format!(" window {window}: window-vacuous")), "{alarm}");
    }
}

#[test]
#[ignore = "long"]
fn a_full_disk_is_one_alarm_that_names_it() {
    let Some(disk) = Disk::new("64m") else { return };
    let (out, filler) = (disk.0.path().to_str().unwrap(), disk.0.path().join("filler"));
    let options = [
        "--out",
        out,
        "--keep-passing",
        "999",
        "--min-sensitivity",
        "0",
        "--min-ok",
        "1",
        "--outage-after",
        "1h",
    ];
    let mut watch = Watch::start(Habit::Honest, &[&COMMANDS[..], &options].concat());
    watch.window(1);
    let mut file = std::fs::File::create(&filler).unwrap();
    // The watch frees space when it replaces or removes a file.
    eventually("three windows on a full disk", || {
        while file.write_all(&[1; 4096]).is_ok() {}
        watch.metric(r#"growler_windows_total{verdict="environment"}"#) >= 3.0
    });
    file.set_len(0).unwrap();
    watch.after("had no such problem");
    assert_eq!(watch.stop(), 4, "{}", watch.read("log"));
    let (alarms, resolved) = (watch.received("alarms"), watch.received("resolved"));
    let ([alarm], [resolved]) = (&alarms[..], &resolved[..]) else { panic!("{}", watch.read("log")) };
    assert!(alarm["type"] == "window-environment" && alarm["key"] == resolved["key"], "{alarm}");
    assert!(alarm["explanation"].to_string().contains("No space left"), "{alarm}");
}

#[test]
#[ignore = "long"]
fn time_without_testing_is_an_alarm() {
    let server = Hostile::start(Habit::Honest, false);
    let (url, mode) = front(&server);
    let options =
        ["--outage-after", "1h", "--untested-after", "1s", "--min-ok", "1", "--min-sensitivity", "0"];
    let mut watch = Watch::through(&url, server, &options);
    watch.window(1);
    *mode.lock().unwrap() = Mode::Dead;
    // On a busy machine it may have fired and resolved before.
    eventually("the alarm", || watch.metric(r#"growler_alarms_firing{key="not-testing"}"#) == 1.0);
    watch.after(&format!(": not-testing: {url}: no operation has succeeded"));
    *mode.lock().unwrap() = Mode::Serves;
    watch.after("not-testing: operations succeed again");
}

#[test]
#[ignore = "long"]
fn the_operators_second_signal_pages_nobody() {
    let mut watch = Watch::start(Habit::Honest, &[]);
    watch.window(1);
    eventually("the end", || {
        kill(Pid::from_raw(watch.process.id().cast_signed()), Signal::SIGINT).unwrap();
        watch.process.try_wait().unwrap().is_some()
    });
    assert!(!watch.read("log").contains("window-unknown"), "{}", watch.read("log"));
}

#[test]
#[ignore = "long"]
fn a_port_in_use_and_a_broken_command_are_reported_at_the_start() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    for (options, expected, message) in [
        (["--metrics", &address], 4, "choose another address with --metrics"),
        (["--on-alarm", "echo 'open"], 254, "--on-alarm is not a valid shell command"),
        (["--on-resolve", "./absent.sh"], 254, "`./absent.sh` is not an executable file"),
    ] {
        let output = run(&[&["watch"][..], &options].concat());
        assert_eq!(code(output.status), expected, "{}", stderr(&output));
        assert!(stderr(&output).contains(message), "{}", stderr(&output));
    }
}

#[test]
#[ignore = "long"]
fn a_test_warns_only_if_its_history_will_not_fit() {
    let said = |options: &str| {
        let script = format!("ulimit -d 2000000; exec \"$0\" test --dry-run --faults none {options}");
        let output =
            Command::new("sh").args(["-c", &script, env!("CARGO_BIN_EXE_growler")]).output().unwrap();
        assert_eq!(code(output.status), 0, "{}", stderr(&output));
        stderr(&output)
    };
    assert_eq!(said("--workload bank --time 1h --rate 200"), "", "its epochs are checked in batches");

    // A session level needs the whole history.
    let whole = "--workload bank --promise strong-session-serializable --time 1h";
    let warning = said(&format!("{whole} --rate 200"));
    assert!(warning.contains("about 3.4 GB") && warning.contains("`growler watch`"), "{warning}");
    assert!(said(whole).contains("assuming a latency of 5ms"));
    assert_eq!(said(&format!("{whole} --rate 10")), "");
    assert_eq!(said(&format!("{whole} --max-requests 10000")), "");

    // Registers are checked in batches.
    let warning = said("--time 20000h --rate 100000");
    assert!(warning.contains("fit on the disk") && !warning.contains("fit in memory"), "{warning}");
}
