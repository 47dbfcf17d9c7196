//! `growler store` in the background, and requests to it as any client would send them.

use std::io::{BufRead, BufReader};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, ExitStatus, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use super::http::{self, Message};
use super::ports::bind_without_listening;
use super::{eventually, growler};

/// `growler store`, on ports of its own.
pub struct Store {
    process: Child,
    urls: Vec<String>,
}

/// What came back.
pub struct Answer {
    pub status: u16,
    /// Names in lower case.
    pub headers: Vec<(String, String)>,
    pub body: Value,
}

impl Store {
    /// Starts it with these options, and waits until it says that it is ready.
    pub fn start(options: &[&str]) -> Self {
        let (port, errors) = (free_ports(8).to_string(), tempfile::NamedTempFile::new().unwrap());
        let mut process = growler(&[&["store", "--port", &port], options].concat())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(errors.reopen().unwrap())
            .spawn()
            .unwrap();
        let lines = BufReader::new(process.stdout.take().unwrap()).lines().map_while(Result::ok);
        let nodes = lines.take_while(|line| !line.is_empty());
        let urls = nodes.map(|line| line.split_whitespace().nth(1).unwrap().to_owned()).collect();
        // Shown if the test fails.
        eprint!("{}", std::fs::read_to_string(errors.path()).unwrap());
        Self { process, urls }
    }

    /// Starts `growler store node` as a cluster of one, with its files in `home`, and waits until it serves requests.
    pub fn single_node(home: &Path, options: &[&str]) -> Self {
        let port = free_ports(2);
        let [client, listen] = [port, port + 1].map(|port| format!("127.0.0.1:{port}"));
        let mut command =
            growler(&["store", "node", "-q", "--name", "n1", "--client", &client, "--listen", &listen]);
        command.arg("--data").arg(home.join("n1")).args(options).env("XDG_STATE_HOME", home);
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).spawn().unwrap();
        let store = Self { process, urls: vec![format!("http://{client}")] };
        eventually("the node listens", || TcpStream::connect(&client).is_ok());
        eventually("the node serves", || store.ask(0, "ListTables", "{}", &[]).status == 200);
        store
    }

    /// The first node's.
    pub fn url(&self) -> &str {
        &self.urls[0]
    }

    /// All nodes'.
    pub fn urls(&self) -> &[String] {
        &self.urls
    }

    /// The process that started the nodes.
    pub fn pid(&self) -> Pid {
        Pid::from_raw(self.process.id().cast_signed())
    }

    /// Stops it, and returns its exit code.
    pub fn stop(mut self) -> Option<i32> {
        self.end().code()
    }

    fn end(&mut self) -> ExitStatus {
        if let Some(ended) = self.process.try_wait().unwrap() {
            return ended;
        }
        let _ = kill(self.pid(), Signal::SIGTERM);
        self.process.wait().unwrap()
    }

    pub fn tables(&self) -> Vec<String> {
        let answer = self.ask(0, "ListTables", "{}", &[]);
        let names = answer.body["TableNames"].as_array().unwrap();
        names.iter().map(|name| name.as_str().unwrap().to_owned()).collect()
    }

    /// One request to one node, with these headers besides.
    pub fn ask(&self, node: usize, operation: &str, body: &str, headers: &[(&str, &str)]) -> Answer {
        let api = if ["GetShardIterator", "GetRecords"].contains(&operation) { "Streams" } else { "" };
        let authorization = "AWS4-HMAC-SHA256 Credential=x/20260101/us-east-1/dynamodb/aws4_request, \
                             SignedHeaders=host, Signature=0";
        let mut request = Message::request("POST", "/", body)
            .with_header("x-amz-target", &format!("DynamoDB{api}_20120810.{operation}"))
            .with_header("content-type", "application/x-amz-json-1.0")
            .with_header("authorization", authorization)
            .with_header("x-amz-date", "20260101T000000Z");
        for (name, value) in headers {
            request = request.with_header(name, value);
        }

        let response = http::send(&self.urls[node], request);
        Answer { status: response.status(), body: response.json(), headers: Vec::from_iter(response.headers) }
    }

    /// What a node says of itself.
    pub fn status(&self, node: usize) -> Value {
        http::get(&self.urls[node], "/growler/status").json()
    }
}

impl Answer {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(n, _)| n == name).map(|(_, value)| value.as_str())
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.end();
    }
}

/// The first of so many ports in a row that were free a moment ago.
///
/// They lie below the kernel's range, where any connection could take one before the server binds it. A listener on the port
/// before them keeps other tests away until this process ends.
pub fn free_ports(count: u16) -> u16 {
    const BLOCK: u16 = 10;
    assert!(count < BLOCK);
    let is_free = |start: u16| (1..=count).all(|offset| bind_without_listening(start + offset).is_ok());
    let claim = |start: u16| {
        let listener = TcpListener::bind(("127.0.0.1", start)).ok().filter(|_| is_free(start))?;
        std::mem::forget(listener);
        Some(start + 1)
    };
    (10_000..15_000).step_by(BLOCK.into()).find_map(claim).expect("no free block of ports")
}
