//! Credentials and AWS settings, end to end: a mock AWS CLI, and a gateway on loopback that expires its tokens.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::json;
use tempfile::TempDir;

use crate::support::http::{self, Message};
use crate::support::store::Store;
use crate::support::{SKIP_SENSITIVITY, TestRun, code, growler, json, latest, stderr, stdout};

/// Logs its call, and issues numbered credentials, or fails from call `FAIL_FROM` on. Every secret contains `Hush`.
const CLI: &str = r#"#!/bin/sh
echo "$* metadata-disabled=$AWS_EC2_METADATA_DISABLED container=$AWS_CONTAINER_CREDENTIALS_FULL_URI" >> "$0.calls"
n=$(wc -l < "$0.calls")
[ "$n" -lt "${FAIL_FROM:-999}" ] || { echo "Token for HushAccessKeyId1 has expired" >&2; exit 255; }
echo "{\"Version\": 1, \"AccessKeyId\": \"HushAccessKeyId$n\", \"SecretAccessKey\": \"HushSecretKey$n\",
  \"SessionToken\": \"HushSessionToken$n\", \"Expiration\": \"2099-01-01T00:00:00+00:00\"}"
"#;

/// A user's home, with the mock CLI and the single sign-on profile `work`.
struct Home(TempDir);

impl Home {
    fn new() -> Self {
        let home = Self(tempfile::tempdir().unwrap());
        fs::create_dir(home.path(".aws")).unwrap();
        fs::write(home.path(".aws/config"), "[profile work]\nsso_session = work\n").unwrap();
        fs::write(home.path("script"), CLI).unwrap();
        // A file that this process had open for writing may be busy, if another test forks meanwhile.
        assert!(
            Command::new("install").args([home.path("script"), home.path("aws")]).status().unwrap().success()
        );
        home
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn growler(&self, arguments: &[&str]) -> Command {
        let mut command = growler(arguments);
        let path = format!("{}:{}", self.0.path().display(), std::env::var("PATH").unwrap());
        command.env_clear().env("PATH", path).env("HOME", self.0.path()).current_dir(self.0.path());
        command
    }

    fn test(&self, url: &str, more: &[&str]) -> Command {
        self.test_of(&["--endpoint", url], more)
    }

    fn test_of(&self, target: &[&str], more: &[&str]) -> Command {
        let mut command = self.growler(&["test"]);
        command.args(TestRun::new("runs").args(target).args(more).arguments()).env(SKIP_SENSITIVITY, "1");
        command
    }

    fn calls(&self) -> Vec<String> {
        fs::read_to_string(self.path("aws.calls")).unwrap_or_default().lines().map(str::to_owned).collect()
    }

    fn assert_no_secret(&self, output: &Output) {
        let files = files(&self.path("runs"));
        assert!(files.len() > 5, "{files:?}");
        for file in files {
            assert!(
                !String::from_utf8_lossy(&fs::read(&file).unwrap()).contains("Hush"),
                "{}",
                file.display()
            );
        }
        assert!(!said(output).contains("Hush"), "{}", said(output));
    }
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries
        .flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] })
        .filter(|p| p.is_file())
        .collect()
}

fn said(output: &Output) -> String {
    stderr(output) + &stdout(output)
}

/// Whether a request is rejected, by the number of its token, its operation, and how many requests that token has signed.
type Expiry = fn(u32, &str, u32) -> bool;

/// Stands in front of a store, and rejects expired tokens with a message that quotes every header it has seen.
struct Gateway {
    url: String,
    log: Arc<Mutex<Log>>,
}

#[derive(Default)]
struct Log {
    uses: BTreeMap<u32, u32>,
    /// The first operation that each expired token was rejected for.
    expired: BTreeMap<u32, String>,
    /// The latest `Authorization` header for each token.
    signatures: BTreeMap<String, String>,
    operations: Vec<String>,
}

impl Gateway {
    fn start(store: &Store, expiry: Expiry) -> Self {
        let log = Arc::new(Mutex::new(Log::default()));
        let shared = Arc::clone(&log);
        let url = http::proxy(store.url(), move |request, store| {
            let rejection = shared.lock().rejection(&request.headers, expiry);
            match rejection {
                Some(body) => Some(Message::response(400, &body)),
                None => store.exchange(request),
            }
        });
        Self { url, log }
    }
}

impl Log {
    /// Logs a request, and returns the error if its token has expired.
    fn rejection(&mut self, headers: &BTreeMap<String, String>, expiry: Expiry) -> Option<String> {
        let (_, operation) = headers["x-amz-target"].split_once('.').unwrap();
        self.operations.push(headers["x-amz-target"].clone());
        let token = headers.get("x-amz-security-token")?;
        self.signatures.insert(token.clone(), headers["authorization"].clone());
        let number = token.trim_start_matches("HushSessionToken").parse().unwrap();
        let uses = self.uses.entry(number).and_modify(|uses| *uses += 1).or_insert(1);
        if expiry(number, operation, *uses) {
            self.expired.entry(number).or_insert_with(|| operation.to_owned());
        }
        let error =
            || json!({"__type": "ExpiredTokenException", "message": format!("{:?}", self.signatures)});
        self.expired.contains_key(&number).then(|| error().to_string())
    }
}

fn store() -> Store {
    Store::start(&["--nodes", "1"])
}

#[test]
#[ignore = "long"]
fn a_run_outlives_expiries_in_set_up_load_and_tear_down_and_keeps_no_secret() {
    let (store, home) = (store(), Home::new());
    let gateway = Gateway::start(&store, |token, operation, uses| match token {
        1 => operation == "CreateTable",
        2 => uses > 100,
        3 => operation == "DeleteTable",
        _ => false,
    });
    let mut test = home.test(&gateway.url, &["--time", "4s", "--profile", "work", "--region", "eu-north-1"]);
    test.env("RUST_LOG", "trace").env("AWS_CONTAINER_CREDENTIALS_FULL_URI", &gateway.url);
    let output = test.output().unwrap();
    assert_eq!(code(output.status), 0, "{}", said(&output));
    assert_eq!(store.tables(), Vec::<String>::new());
    home.assert_no_secret(&output);

    let log = gateway.log.lock();
    assert_eq!(log.expired.keys().collect::<Vec<_>>(), [&1, &2, &3]);
    assert!(log.signatures.values().all(|header| header.contains("/eu-north-1/dynamodb/")));
    let call = "configure export-credentials --format=process --profile=work --region=eu-north-1 \
                metadata-disabled=true container=";
    assert_eq!(home.calls(), [call; 4]);
    let run = latest(&home.path("runs"));
    assert!(fs::read_to_string(run.join("history.jsonl")).unwrap().contains("ExpiredTokenException"));
    let command = json(&run.join("test.json"))["command"].to_string();
    assert!(command.contains(r#""--profile","work","--region","eu-north-1""#), "{command}");
}

#[test]
#[ignore = "long"]
fn credentials_that_cannot_be_refreshed_end_the_run_without_blaming_the_system() {
    let store = store();
    let keys = [
        ("AWS_ACCESS_KEY_ID", "HushAccessKeyId1"),
        ("AWS_SECRET_ACCESS_KEY", "HushSecretKey1"),
        ("AWS_SESSION_TOKEN", "HushSessionToken1"),
    ];
    for (profile, variables, expected) in [
        (&[][..], &keys[..], "credentials from the environment have expired"),
        (
            &["--profile", "work"],
            &[("FAIL_FROM", "2")],
            "failed (exit status: 255): Token for (redacted) has expired",
        ),
    ] {
        let (home, gateway) = (Home::new(), Gateway::start(&store, |_, _, uses| uses > 100));
        let options = [&["--time", "10m", "--faults", "delay", "--recovery", "1s"], profile].concat();
        let output = home.test(&gateway.url, &options).envs(variables.iter().copied()).output().unwrap();
        assert_eq!(code(output.status), 4, "{}", said(&output));
        assert!(stdout(&output).contains(expected), "{}", said(&output));
        home.assert_no_secret(&output);
    }
}

#[test]
fn a_missing_or_failing_cli_is_a_usage_error_before_anything_is_sent() {
    let home = Home::new();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", server.local_addr().unwrap());
    for command in ["test", "doctor", "clean"] {
        for (name, value, expected) in
            [("PATH", "", "`aws` is not in PATH"), ("FAIL_FROM", "1", "has expired")]
        {
            let output =
                home.growler(&[command, "--endpoint", &url, "--profile", "work"]).env(name, value).output();
            let output = output.unwrap();
            assert_eq!(code(output.status), 254, "{}", said(&output));
            assert!(stderr(&output).contains(expected), "{}", said(&output));
        }
    }
    server.set_nonblocking(true).unwrap();
    assert!(server.accept().is_err() && !home.path("runs").exists());
}

#[test]
#[ignore = "long"]
fn a_credential_process_outranks_old_keys_with_any_cli_or_none() {
    let (store, home) = (store(), Home::new());
    let keys = json!({"Version": 1, "AccessKeyId": "ProcessKey", "SecretAccessKey": "p", "SessionToken": "HushSessionToken7"});
    let config = format!(
        "[profile work]\ncredential_process = /bin/echo '{keys}'\naws_access_key_id = StaleKey\naws_secret_access_key = s\n"
    );
    fs::write(home.path(".aws/config"), config).unwrap();
    fs::write(home.path("script"), "#!/bin/sh\necho 'argument subcommand: Invalid choice' >&2; exit 2\n")
        .unwrap();
    let installed =
        Command::new("install").arg("-D").args([home.path("script"), home.path("old/aws")]).status();
    assert!(installed.unwrap().success());
    for (path, expected) in
        [(None, "HushAccessKeyId1"), (Some("old"), "ProcessKey"), (Some("none"), "ProcessKey")]
    {
        let gateway = Gateway::start(&store, |_, _, _| false);
        let mut clean = home.growler(&["clean", "--endpoint", &gateway.url, "--profile", "work"]);
        let output = clean.envs(path.map(|path| ("PATH", home.path(path)))).output().unwrap();
        assert_eq!(code(output.status), 0, "{}", said(&output));
        let signatures = gateway.log.lock().signatures.clone();
        assert!(signatures.values().any(|header| header.contains(expected)), "{path:?}: {signatures:?}");
    }
}

/// A server that refuses every request: its URL, and their first lines.
fn refusing_server() -> (String, Arc<Mutex<Vec<String>>>) {
    let lines = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&lines);
    let url = http::server(move |request| {
        log.lock().push(request.start_line.clone());
        Message::response(403, "")
    });
    (url, lines)
}

#[test]
#[ignore = "long"]
fn variables_alone_never_make_a_local_run_leave_its_target() {
    let (store, home, (elsewhere, requests)) = (store(), Home::new(), refusing_server());
    let probe = format!("halt-when = {{ url = '{}/growler/status', line = ['never'] }}", store.url());
    let cluster = format!("{probe}\n[nodes.n1]\nendpoint = '{}'\n", store.url());
    fs::write(home.path("cluster.toml"), cluster).unwrap();
    let names = [
        "AWS_ENDPOINT_URL",
        "AWS_ENDPOINT_URL_DYNAMODB",
        "AWS_CONTAINER_CREDENTIALS_FULL_URI",
        "AWS_EC2_METADATA_SERVICE_ENDPOINT",
        "HTTP_PROXY",
        "HTTPS_PROXY",
        "ALL_PROXY",
    ];
    for target in [&["--endpoint", store.url()], &["--cluster", "cluster.toml"], &["--nodes", "1"]] {
        let mut test = home.test_of(target, &["--time", "1s"]);
        let output =
            test.envs(names.map(|name| (name, &elsewhere))).env("AWS_PROFILE", "work").output().unwrap();
        assert_eq!(code(output.status), 0, "{}", said(&output));
        assert_eq!((home.calls(), requests.lock().clone()), (vec![], vec![]));
    }
}

#[test]
#[ignore = "long"]
fn a_remote_endpoint_is_reached_through_the_proxy_also_under_faults() {
    let (home, (proxy, requests)) = (Home::new(), refusing_server());
    let mut test = home.test(
        "https://db.invalid",
        &["--allow-remote", "--faults", "delay", "--time", "30s", "--wait", "1s"],
    );
    let output = test.env("HTTPS_PROXY", proxy.replace("//", "//me:Hush@")).output().unwrap();
    assert_eq!(code(output.status), 4, "{}", said(&output));
    assert!(stdout(&output).contains("(through HTTPS_PROXY)"), "{}", said(&output));
    assert_eq!(requests.lock()[0], "CONNECT db.invalid:443 HTTP/1.1");
    assert_eq!(
        home.calls(),
        ["configure export-credentials --format=process --region=us-east-1 metadata-disabled= container="]
    );
    home.assert_no_secret(&output);
}

#[test]
#[ignore = "long"]
fn streams_are_read_from_the_streams_endpoint_which_is_guarded_like_any_other() {
    let (store, home) = (store(), Home::new());
    let [tables, streams] = [(); 2].map(|()| Gateway::start(&store, |_, _, _| false));
    let options = ["--workload", "stream", "--time", "2s", "--streams-endpoint", &streams.url];
    let output = home.test(&tables.url, &options).output().unwrap();
    assert_eq!(code(output.status), 0, "{}", said(&output));
    for (gateway, api) in [(&tables, "DynamoDB_"), (&streams, "DynamoDBStreams_")] {
        let operations = &gateway.log.lock().operations;
        assert!(
            !operations.is_empty() && operations.iter().all(|name| name.starts_with(api)),
            "{operations:?}"
        );
    }
    let output =
        home.test(&tables.url, &["--streams-endpoint", "http://db.invalid", "--dry-run"]).output().unwrap();
    assert_eq!(code(output.status), 254);
    assert!(stderr(&output).contains("--streams-endpoint http://db.invalid is not on this machine"));
}

#[test]
fn the_container_image_has_the_cli_that_roles_need() {
    let file = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../Containerfile")).unwrap();
    let (_, image) = file.rsplit_once("\nFROM ").unwrap();
    assert!(image.lines().any(|line| line.contains("apt-get install") && line.contains(" awscli ")));
}
