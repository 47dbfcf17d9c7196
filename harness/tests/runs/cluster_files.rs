//! A cluster file's variables, `after-start`, custom faults and client, and faults that wait for a log line.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::runs::namespaces::is_skipped;
use crate::support::{Running, TestRun, code, eventually, growler, json, latest, stderr, stdout};

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/file_client.py");

/// The nodes only listen and log: the client keeps the data in the file's directory.
const NODES: &str = r#"
[node]
ports = ["client"]
run = """
echo booted
{% if node == "n2" %}while sleep 0.05; do echo snapshot begins; done &{% endif %}
exec python3 -c '
import socket
server = socket.create_server(("127.0.0.1", {{ port.client }}))
while True: server.accept()[0].close()'
"""
ready = "touch {{ node }}.ready"
[nodes.n1]
[nodes.n2]
[nodes.n3]
"#;

const LITTLE: &str = "--workload set --concurrency 3 --rate 50 --recovery 60s";

const VARS: &str = r#"
after-start = "ls *.ready >>started; echo '{{ vars.mode }} {{ vars.size + 1 }}{% if vars.sync %} sync{% endif %}' >>seen"
[vars]
mode = "slow"
size = 1
sync = true
db_password = ""
fencing_tokens = true
"#;

struct Cluster(TempDir);

impl Cluster {
    /// A file with these top-level keys and tables. `arguments` follow the client's own.
    fn new(arguments: &str, more: &str) -> Self {
        let cluster = Self(tempfile::tempdir().unwrap());
        let client = format!("client = \"exec python3 '{CLIENT}' . {arguments}\"");
        fs::write(cluster.path("c.toml"), format!("failover = '300ms'\n{client}\n{more}\n{NODES}")).unwrap();
        cluster
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// Runs growler in the file's directory, and checks its exit code. `~` stands for a space.
    fn growler(&self, expected: i32, words: &str) -> String {
        let words: Vec<_> = words.split(' ').map(|word| word.replace('~', " ")).collect();
        let mut command = growler(&[]);
        let output = command.args(&words).current_dir(&self.0).env("TMPDIR", self.0.path()).output().unwrap();
        let said = stdout(&output) + &stderr(&output);
        assert_eq!(code(output.status), expected, "{words:?}: {said}");
        said
    }

    fn test(&self, expected: i32, more: &str) -> String {
        let test = TestRun::new("runs").options("--cluster c.toml").options(LITTLE).options(more);
        self.growler(expected, &format!("test {}", test.arguments().join(" ")))
    }

    fn recorded(&self, name: &str) -> Value {
        json(&latest(&self.path("runs")).join(name))
    }

    /// Runs these faults, all in one window, and returns them as recorded.
    fn inject(&self, expected: i32, mut faults: Value) -> Value {
        for fault in faults.as_array_mut().unwrap() {
            fault["planned"] = json!([0, 3_000_000_000_u64]);
        }
        fs::write(self.path("p.json"), json!({ "main_start_ns": 0, "faults": faults }).to_string()).unwrap();
        self.test(expected, "--plan p.json --time 5s");
        self.recorded("plan.json")["faults"].take()
    }
}

fn files_with(directory: &Path, text: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let search = |path: PathBuf| match path.is_dir() {
        true => files_with(&path, text),
        false => {
            Vec::from_iter(String::from_utf8_lossy(&fs::read(&path).unwrap()).contains(text).then_some(path))
        }
    };
    entries.flat_map(search).collect()
}

#[test]
#[ignore = "long"]
fn variables_reach_the_commands_and_are_replayed() {
    let cluster = Cluster::new("", VARS);
    cluster.test(0, "--faults none --time 2s --var mode=very~fast --var sync=false");
    assert_eq!(cluster.read("started"), "n1.ready\nn2.ready\nn3.ready\n");
    let test = cluster.recorded("test.json");
    assert_eq!(
        test["options"]["var"],
        json!({"mode": "very fast", "size": "1", "sync": "false", "db_password": "", "fencing_tokens": "true"})
    );
    assert!(test["command"].as_array().unwrap().contains(&json!("mode=very fast")), "{test:#}");
    assert!(cluster.growler(254, "replay runs/latest").contains("`--var=mode=very fast`"));
    let trusted_file = cluster.growler(254, "replay runs/latest -- --cluster c.toml");
    assert!(trusted_file.contains("`--var=mode=very fast`"), "{trusted_file}");
    cluster.growler(0, "replay runs/latest --allow-commands -- --var size=4");
    assert_eq!(cluster.read("seen"), "very fast 2\nvery fast 5\n");
}

#[test]
fn a_wrong_variable_or_pattern_is_a_usage_error() {
    let cluster = Cluster::new("", VARS);
    for (given, error) in [
        ("mod=x", "did you mean `mode`"),
        ("size=big", "--var size: expected an integer"),
        ("sync=no", "expected true or false"),
        ("mode", "expected KEY=VALUE"),
    ] {
        assert!(cluster.test(254, &format!("--var {given}")).contains(error), "{given}");
    }
    assert!(cluster.growler(254, "test --var a=b").contains("needs --cluster"));
    assert!(cluster.growler(254, "audit --var a=b --dry-run").contains("needs --cluster"));
    for (arguments, more, error) in [
        ("", "[vars]\na-b = 1", "cannot be called `a-b`"),
        ("", "[vars]\na = [1]", "c.toml:4: a variable's default"),
        ("", "after-start = '{{ vars.b }}'\n[vars]\na = 1", "[vars] has: a"),
        ("", "disks = false\ncorrupt-files = ['wal/*']", "c.toml:4: `corrupt-files` needs `disks = true`"),
        ("", "disks = true\ncorrupt-files = ['/wal']", "relative to the data directory"),
        ("{{ node }}", "[vars]\na = 1", "c.toml:2: client"),
    ] {
        assert!(Cluster::new(arguments, more).test(254, "--faults none").contains(error), "{more}");
    }
}

#[test]
#[ignore = "long"]
fn a_secret_variable_is_not_stored_and_a_replay_asks_for_it() {
    let fault = "[faults.f]\nbegin = 'echo {{ vars.db_password }} | tee got; false'\nproof = 'false'";
    let cluster = Cluster::new("honest {{ vars.db_password }}", &format!("{VARS}{fault}"));
    let said = cluster.test(3, "--faults custom --time 3s --var mode=x --var db_password=open~hunter2");
    assert_eq!(cluster.read("got"), "open hunter2\n");
    assert!(said.contains("echo REDACTED") && !said.contains("hunter2"), "{said}");
    assert_eq!(files_with(&cluster.path("runs"), "hunter2"), [] as [PathBuf; 0]);
    assert!(cluster.test(0, "--dry-run --var db_password=hunter2").contains("honest REDACTED"));
    let replay = "replay runs/latest --allow-commands --dry-run";
    assert!(cluster.growler(254, replay).contains("-- --var db_password=VALUE"));
    assert!(cluster.growler(0, &format!("{replay} -- --var db_password=other")).contains("mode=x"));
}

#[test]
#[ignore = "long"]
fn a_secret_variable_that_the_client_prints_is_not_stored() {
    let model = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/register_model.py");
    for workload in ["set", &format!("custom --model-command python3~{model}~honest")] {
        let cluster = Cluster::new("", VARS);
        let printing = "client = \"echo denied {{ vars.db_password }} >&2; exit; ";
        fs::write(cluster.path("c.toml"), cluster.read("c.toml").replace("client = \"", printing)).unwrap();
        let options = "--cluster c.toml --faults none --var db_password=hunter22";
        let said = cluster.growler(4, &format!("test {options} --workload {workload}"));
        assert!(said.contains("denied REDACTED") && !said.contains("hunter2"), "{said}");
        assert_eq!(files_with(&cluster.path("runs"), "hunter2"), [] as [PathBuf; 0]);
    }
}

#[test]
#[ignore = "long"]
fn an_audit_takes_the_last_value_of_a_variable() {
    let cluster = Cluster::new("", "");
    fs::write(cluster.path("c.toml"), format!("[vars]\nsize = 1\n{NODES}")).unwrap();
    cluster.growler(0, "audit --cluster c.toml --dry-run --var size=big --var size=2");
}

#[test]
#[ignore = "long"]
fn corruption_hits_only_the_listed_files() {
    if is_skipped(&["fuse"]) {
        return;
    }
    // `corrupt` prefers the files that were written last.
    let files = "disks = true\ncorrupt-files = ['wal/*']\n\
                 after-start = 'cd {{ data }}; mkdir wal; for f in wal/1 a b c d e f wal.conf; do echo data >$f; done'";
    let faults = Cluster::new("", files).inject(0, json!([{"fault": "corrupt", "targets": ["n1"]}]));
    let change = faults[0]["evidence"]["files"]["n1"][0].as_str().unwrap();
    assert!(change.starts_with("wal/1: "), "{faults:#}");
}

#[test]
#[ignore = "long"]
fn a_suite_varies_a_variable() {
    let cluster = Cluster::new("", VARS);
    let suite = "name = 's'\nparallel = 1\nseeds = [1]\n[defaults]\ncluster = 'c.toml'\nworkload = 'set'\nfaults = 'none'\n\
                 time = '2s'\nconcurrency = 3\nrate = 50\nmin-ok = 1\nmin-sensitivity = 0\nrecovery = '60s'\n\
                 var = { size = 7, db_password = 'hunter2' }\n\
                 [[test]]\nname = 'row'\nmatrix = { var = { sync = [true, false] } }";
    fs::write(cluster.path("s.toml"), suite).unwrap();
    cluster.growler(0, "suite s.toml");
    assert_eq!(cluster.read("seen"), "slow 8 sync\nslow 8\n");
    let row = &cluster.recorded("suite.json")["rows"][1];
    assert_eq!(row["name"], "row sync=false");
    assert_eq!(row["options"]["var"], json!({"size": 7, "sync": false, "db_password": "REDACTED"}));
    assert_eq!(files_with(&cluster.path("runs"), "hunter2"), [] as [PathBuf; 0]);
}

#[test]
#[ignore = "long"]
fn a_failed_after_start_ends_the_run() {
    let cluster =
        Cluster::new("", "after-start = 'echo no quorum; false'\ntear-down = 'touch done'\nexists = 'false'");
    let said = cluster.test(4, "--faults none");
    assert!(said.contains("after-start: ") && said.contains("no quorum"), "{said}");
    assert!(cluster.path("done").exists());
}

#[test]
fn tear_down_without_exists_is_refused_before_set_up() {
    let cluster = Cluster::new("", "set-up = 'touch begun'\ntear-down = 'touch done'");
    assert!(cluster.test(254, "--faults none").contains("`tear-down` needs `exists`"));
    assert!(cluster.growler(0, "clean --cluster c.toml").contains("0 faults healed"));
    assert!(!cluster.path("begun").exists() && !cluster.path("done").exists());
}

#[test]
fn doctor_gives_external_nodes_only_the_named_faults() {
    let cluster =
        Cluster::new("", "[faults.f]\nbegin = 'touch on begun'\nend = 'rm -f on'\nproof = 'test -e on'");
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let node = "start = 'true'\nkill = 'touch killed'\nstatus = 'echo running'";
    let attached = format!("[nodes.n1]\nendpoint = 'http://{}'\n{node}", server.local_addr().unwrap());
    let text = cluster.read("c.toml").replace(NODES, &attached);
    fs::write(cluster.path("c.toml"), format!("max-unavailable = 1\n{text}")).unwrap();

    assert!(cluster.growler(0, "doctor --cluster c.toml").contains("--faults"));
    assert!(!cluster.path("begun").exists());

    cluster.growler(0, "doctor --cluster c.toml --faults custom");
    assert!(cluster.path("begun").exists() && !cluster.path("killed").exists());
}

#[test]
#[ignore = "long"]
fn an_interrupted_set_up_is_torn_down() {
    for command in ["test", "doctor"] {
        let cluster =
            Cluster::new("", "set-up = 'touch begun; sleep 2'\ntear-down = 'touch done'\nexists = 'false'");
        let mut command = growler(&[command, "--cluster", "c.toml"]);
        command.current_dir(&cluster.0).env("TMPDIR", cluster.0.path());
        let running = Running::of(command);

        eventually("set-up has begun", || cluster.path("begun").exists());
        running.signal(Signal::SIGINT);
        let (_, said) = running.wait();
        assert!(cluster.path("done").exists(), "{said:?}");
    }
}

#[test]
#[ignore = "long"]
fn doctor_leaves_no_empty_directory_after_a_failed_set_up() {
    let cluster = Cluster::new("", "set-up = 'false'");
    let temporary = tempfile::tempdir().unwrap();
    let mut command = growler(&["doctor", "--cluster", "c.toml"]);
    let output = command.current_dir(&cluster.0).env("TMPDIR", temporary.path()).output().unwrap();

    assert_eq!(output.status.code(), Some(4), "{output:?}");
    let names = fs::read_dir(temporary.path()).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(names.filter(|name| name.to_string_lossy().starts_with("growler-doctor")).count(), 0);
}

const MARK: &str = "[faults.mark]\nbegin = 'echo {{ node }} >>begun; touch {{ port.client }}'\n\
                    end = 'echo {{ node }} >>ended; rm -f {{ port.client }}'\n\
                    proof = 'test -e {{ port.client }}'\n";

fn sorted_lines(text: &str) -> Vec<&str> {
    let mut lines: Vec<_> = text.lines().collect();
    lines.sort_unstable();
    lines
}

#[test]
fn a_custom_fault_hits_the_nodes_that_it_records() {
    let whole = "[faults.whole]\nbegin = 'echo x >>whole; touch {{ shared }}/on'\nend = 'rm -f {{ shared }}/on'\n\
         proof = 'test {{ node }} = n1 -a -e {{ shared }}/on'\n";
    let partial = "[faults.partial]\nbegin = 'test {{ node }} != n2 || touch n2.on'\nend = 'rm -f {{ node }}.on'\nproof = 'test -e {{ node }}.on'\n";
    let old =
        "[faults.old]\nbegin = 'echo {{ index }} >>old; touch on'\nend = 'rm -f on'\nproof = 'test -e on'\n";
    let cluster = Cluster::new("", &[MARK, whole, partial, old].concat());
    let fault =
        |name, targets: &[&str]| json!({"fault": "custom", "targets": targets, "detail": {"name": name}});
    let two = ["n2", "n3"];
    let faults = cluster.inject(
        0,
        json!([fault("mark", &two), fault("whole", &two), fault("partial", &two), fault("old", &[])]),
    );
    let recorded = |at: usize| json!([faults[at]["targets"], faults[at]["outcome"]]);
    assert_eq!(recorded(0), json!([two, "installed"]));
    assert_eq!(sorted_lines(&cluster.read("begun")), two);
    assert_eq!(sorted_lines(&cluster.read("ended")), two);
    assert_eq!((recorded(1), &*cluster.read("whole")), (json!([[], "installed"]), "x\n"));
    assert_eq!(recorded(2), json!([two, "indeterminate"]));
    assert_eq!((recorded(3), &*cluster.read("old")), (json!([["n1"], "installed"]), "1\n"));
    assert!(!cluster.path("c.broken.json").exists());
}

#[test]
#[ignore = "long"]
fn a_random_plan_spreads_a_custom_fault_over_the_nodes() {
    let cluster = Cluster::new("", MARK);
    cluster.test(0, "--faults custom --fault-window 200ms --time 5s --seed 1");
    let plan = cluster.recorded("plan.json");
    let faults = plan["faults"].as_array().unwrap().iter().filter(|fault| !fault["actual"].is_null());
    let mut targets: Vec<_> = faults.map(|fault| fault["targets"][0].as_str().unwrap()).collect();
    targets.sort_unstable();
    assert_eq!(sorted_lines(&cluster.read("begun")), targets);
    assert_ne!(targets.first(), targets.last());
}

#[test]
#[ignore = "long"]
fn a_fault_waits_for_a_log_line() {
    let cluster = Cluster::new("", MARK);
    let after = |line: Value| json!({"fault": "pause", "targets": ["n3"], "detail": {"after_log": line}});
    let faults = cluster.inject(
        0,
        json!([
            {"fault": "custom", "targets": ["n1"], "detail": {"name": "mark", "role": "logger", "after_log": {"text": "snapshot"}}},
            after(json!({"text": "snapshot begins", "node": "n2"})),
            after(json!({"text": "snapshot begins", "node": "n1"})),
            after(json!({"text": "booted"})),
        ]),
    );
    for (at, target) in [(0, "n2"), (1, "n3")] {
        let found = json!([faults[at]["outcome"], faults[at]["targets"], faults[at]["detail"]["logged_by"]]);
        assert_eq!(found, json!(["installed", [target], "n2"]), "{faults:#}");
    }
    assert_eq!(cluster.read("begun"), "n2\n");
    let reasons = ["n1 did not log `snapshot begins`", "no node logged `booted`"];
    for (at, reason) in (2..).zip(reasons) {
        assert_eq!(faults[at]["outcome"], "skipped");
        assert!(faults[at]["reason"].as_str().unwrap().contains(reason), "{faults:#}");
    }
}

#[test]
fn a_plan_with_an_impossible_trigger_or_custom_fault_is_a_usage_error() {
    let cluster = Cluster::new("", MARK);
    for (fault, detail, error) in [
        ("kill", json!({"after_log": {"text": ""}}), "the text is empty"),
        ("kill", json!({"after_log": {"text": "a", "node": "n9"}}), "there is no node n9"),
        ("kill", json!({"after_log": "a"}), "an object with `text`"),
        ("kill", json!({"role": "logger"}), "needs `after_log`"),
        ("custom", json!({"name": "mak"}), "the cluster file's faults: mark"),
    ] {
        let plan = json!({"faults": [{"fault": fault, "detail": detail, "planned": [0, 1]}]});
        fs::write(cluster.path("p.json"), plan.to_string()).unwrap();
        assert!(cluster.test(254, "--plan p.json --dry-run").contains(error), "{detail}");
    }
}

#[test]
fn doctor_starts_the_client() {
    let cluster = Cluster::new("{{ vars.habit }}", "[vars]\nhabit = 'honest'");
    let line = |said: String| said.lines().find(|line| line.starts_with("client ")).unwrap().to_owned();
    let ready = line(cluster.growler(0, "doctor --cluster c.toml --var habit=no-write"));
    assert!(ready.contains("works") && ready.contains("set") && !ready.contains(" register"), "{ready}");
    assert!(
        line(cluster.growler(4, "doctor --cluster c.toml --var habit=newer")).contains("speaks protocol 2")
    );
    fs::write(cluster.path("c.toml"), cluster.read("c.toml").replace("file_client", "absent")).unwrap();
    let absent = line(cluster.growler(4, "doctor --cluster c.toml"));
    assert!(absent.contains("NO") && absent.contains("absent.py"), "{absent}");
}

#[test]
#[ignore = "long"]
fn doctor_starts_a_client_that_knows_only_the_custom_workload() {
    let cluster = Cluster::new("", "");
    let client = r#"read -r init; case $init in *'"custom"'*) ;; *) exit 1 ;; esac
        echo '{"type":"ready","protocol":1,"functions":["propose","push"]}'"#;
    fs::write(cluster.path("client.sh"), client).unwrap();
    fs::write(cluster.path("c.toml"), format!("failover = '300ms'\nclient = 'sh client.sh'\n{NODES}"))
        .unwrap();
    let said = cluster.growler(0, "doctor --cluster c.toml");
    assert!(said.contains("with the functions of: custom\n"), "{said}");
}

#[test]
#[ignore = "long"]
fn a_fault_that_outlasts_its_end_is_reported_until_it_is_healed() {
    let fault = "deadline = '5s'\n[faults.f]\nbegin = 'echo {{ duration }} >on'\nend = ': undo'\nproof = 'test -e on'";
    let cluster = Cluster::new("", fault);
    // On a busy machine, no node would start within that deadline.
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let attached = format!("[nodes.n1]\nendpoint = 'http://{}'", server.local_addr().unwrap());
    fs::write(cluster.path("c.toml"), cluster.read("c.toml").replace(NODES, &attached)).unwrap();
    let faults = cluster.inject(4, json!([{"fault": "custom", "detail": {"name": "f"}}]));

    let planned_ns = faults[0]["planned"][1].as_u64().unwrap() - faults[0]["planned"][0].as_u64().unwrap();
    assert!(cluster.read("on").trim().parse::<u64>().unwrap() * 1_000_000_000 > planned_ns);
    assert_eq!(cluster.recorded("test.json")["heal_failed"], true);
    assert!(cluster.growler(4, "check runs/latest").contains("heal it with `: undo`"));
    assert!(cluster.growler(4, "clean --cluster c.toml").contains("heal it with `: undo`"));

    fs::remove_file(cluster.path("on")).unwrap();
    cluster.growler(0, "clean --cluster c.toml");
    assert!(!cluster.path("c.broken.json").exists());
}
