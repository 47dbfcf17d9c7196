//! Probes which fault mechanisms work on this machine.
//!
//! Each mechanism is tried on growler's own sockets and processes, never inferred from the system's name or version. Trials take a
//! fraction of a second and leave nothing behind.

use std::collections::BTreeMap;
use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use std::time::Duration;

use growler_plan::{CLIENTS, Grudge};
use nix::sys::resource::{Resource, getrlimit};
use serde::Serialize;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use crate::clock::page;
use crate::cluster::{Network, ProcessState, Processes};
use crate::fault::registry::kinds;
use crate::network::proxy::{Link, ProxyNetwork};
use crate::process::{self, LocalProcesses, NodeCommand};

/// How long a trial may take.
const TRIAL: Duration = Duration::from_secs(10);
/// A proxied connection takes two file handles, and a run has hundreds.
const MIN_FILE_HANDLES: u64 = 1024;
/// The node of a trial.
const NODE: &str = "n1";

/// Whether a kind of fault works here with one backend.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The kind of fault, or `clean-up` for the mechanism that kills leftover nodes.
    pub fault: &'static str,
    /// The mechanism that injects it.
    pub backend: &'static str,
    /// Whether it works here.
    pub works: bool,
    /// What was tried and seen, or why it does not work.
    pub reason: String,
    /// How to enable it.
    pub unlock: Option<String>,
}

/// Probes the mechanisms. Needs a tokio runtime.
pub async fn probe() -> Vec<Finding> {
    let loopback = "let growler listen on 127.0.0.1 (a sandbox or a firewall forbids it)";
    let handles = format!("raise the limit of open files: ulimit -n {}", 4 * MIN_FILE_HANDLES);
    let signals = "let growler start programs and send them signals (a sandbox forbids it)";
    let temporary = "make the temporary directory writable, or set TMPDIR to another one";
    vec![
        finding(kinds::PARTITION.name, "proxy", trial(cut()).await, loopback),
        finding(kinds::DELAY.name, "proxy", trial(slow()).await, loopback),
        finding("connections", "file handles", file_handles(), &handles),
        finding(kinds::KILL.name, "signals", trial(kill()).await, signals),
        finding(kinds::PAUSE.name, "signals", trial(pause()).await, signals),
        finding(
            "clean-up",
            "parent-death",
            trial(process::nodes_die_with_us()).await.map(|()| "a child died with its parent".to_owned()),
            "use Linux; elsewhere, look for left-over nodes when growler was killed with kill -9",
        ),
        finding(kinds::CLOCK.name, "clock page", clock_page(), temporary),
    ]
}

fn finding(
    fault: &'static str,
    backend: &'static str,
    seen: Result<String, String>,
    unlock: &str,
) -> Finding {
    let works = seen.is_ok();
    let unlock = (!works).then(|| unlock.to_owned());
    Finding { fault, backend, works, reason: seen.unwrap_or_else(|reason| reason), unlock }
}

async fn trial<T>(what: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(TRIAL, what).await.unwrap_or_else(|_| Err(format!("no result within {TRIAL:?}")))
}

/// A client connection through a proxy to a local listener, which acts as the node.
struct ProxiedConnection {
    network: ProxyNetwork,
    client: TcpStream,
    node: TcpStream,
}

impl ProxiedConnection {
    async fn open() -> Result<Self, String> {
        let words = |e: io::Error| format!("cannot use a loopback port: {e}");
        let listener = TcpListener::bind("127.0.0.1:0").await.map_err(words)?;
        let target = listener.local_addr().map_err(words)?;
        let link = Link { from: CLIENTS.to_owned(), to: NODE.to_owned(), target };
        let network = ProxyNetwork::bind(vec![link]).await.map_err(|e| e.to_string())?;
        network.node_up(NODE).map_err(|e| e.to_string())?;
        let address = network.address(CLIENTS, NODE).ok_or("the proxy has no address")?;
        let client = TcpStream::connect(address).await.map_err(words)?;
        let (node, _) = listener.accept().await.map_err(words)?;
        let mut line = Self { network, client, node };
        line.send().await?;
        line.node.read_exact(&mut [0; 4]).await.map_err(words)?;
        Ok(line)
    }

    async fn send(&mut self) -> Result<(), String> {
        self.client.write_all(b"test").await.map_err(|e| format!("cannot send: {e}"))
    }

    /// Waits until this counter of the client's direction is above zero.
    async fn counts(&self, counter: &str) {
        let direction = format!("{CLIENTS}->{NODE}");
        while self.network.counters()[&direction][counter] == 0 {
            sleep(Duration::from_millis(2)).await;
        }
    }
}

fn towards_node() -> Grudge {
    Grudge::from([(NODE.to_owned(), [CLIENTS.to_owned()].into())])
}

async fn cut() -> Result<String, String> {
    let mut line = ProxiedConnection::open().await?;
    line.network.set_grudge(&towards_node()).await.map_err(|e| e.to_string())?;
    line.send().await?;
    line.counts("bytes_dropped").await;
    Ok("a cut link dropped the bytes sent through a proxy".to_owned())
}

async fn slow() -> Result<String, String> {
    let mut line = ProxiedConnection::open().await?;
    line.network.set_delay(&towards_node(), 1).await.map_err(|e| e.to_string())?;
    line.send().await?;
    line.counts("bytes_delayed").await;
    Ok("a proxy delayed the bytes sent through it".to_owned())
}

fn file_handles() -> Result<String, String> {
    let (soft, _) = getrlimit(Resource::RLIMIT_NOFILE).map_err(|e| e.to_string())?;
    if soft < MIN_FILE_HANDLES {
        return Err(format!(
            "a process may open {soft} files here; a run through proxies needs {MIN_FILE_HANDLES}"
        ));
    }
    Ok(format!("a process may open {soft} files"))
}

/// Starts a `sleep` process as a node. The listener makes it count as ready.
async fn sleeper() -> Result<(LocalProcesses, TcpListener), String> {
    let listener = TcpListener::bind("127.0.0.1:0").await.map_err(|e| e.to_string())?;
    let command = NodeCommand {
        node: NODE.to_owned(),
        program: "sleep".into(),
        args: vec!["600".into()],
        env: Vec::new(),
        log: "/dev/null".into(),
        ready: listener.local_addr().map_err(|e| e.to_string())?,
        start_timeout: TRIAL,
    };
    let ignore = || Arc::new(|_: &str| ());
    let processes = LocalProcesses::new(vec![command], ignore(), ignore()).map_err(|e| e.to_string())?;
    processes.start(NODE).await.map_err(|e| e.to_string())?;
    Ok((processes, listener))
}

async fn kill() -> Result<String, String> {
    let (processes, _listener) = sleeper().await?;
    processes.kill(NODE).await.map_err(|e| e.to_string())?;
    expect(&processes, ProcessState::Dead, "a process was killed and reaped")
}

async fn pause() -> Result<String, String> {
    let (processes, _listener) = sleeper().await?;
    processes.pause(NODE).await.map_err(|e| e.to_string())?;
    let seen = expect(&processes, ProcessState::Stopped, "a process was stopped and resumed")?;
    processes.resume(NODE).await.map_err(|e| e.to_string())?;
    Ok(seen)
}

fn expect(processes: &LocalProcesses, state: ProcessState, seen: &str) -> Result<String, String> {
    match processes.state(NODE) {
        is if is == state => Ok(seen.to_owned()),
        is => Err(format!("a process that should be {state:?} is {is:?}")),
    }
}

fn clock_page() -> Result<String, String> {
    // A new private directory, so that no link that another user planted is followed.
    let folder = tempfile::Builder::new()
        .prefix("growler-doctor-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir()
        .map_err(|e| e.to_string())?;
    let path = folder.path().join("clock");
    let no_node = Arc::new(|_| Box::pin(async { Err("no node".to_owned()) }) as _);
    page::ClockPages::create(BTreeMap::from([(NODE.to_owned(), path.clone())]), no_node)
        .map_err(|e| e.to_string())?;
    match std::fs::read(&path) {
        Ok(bytes) if bytes.starts_with(&page::MAGIC.to_le_bytes()) => Ok(format!(
            "a page was written to {}; the bundled store reads such pages",
            std::env::temp_dir().display()
        )),
        Ok(_) => Err(format!("{} does not hold what was written to it", path.display())),
        Err(e) => Err(format!("cannot read {}: {e}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn every_default_fault_has_a_finding_and_works_where_tests_run() {
        let findings = probe().await;
        for fault in crate::fault::registry::DEFAULT_FAULTS {
            assert!(findings.iter().any(|f| f.fault == fault), "{fault}");
        }
        for finding in &findings {
            assert!(finding.works && finding.unlock.is_none(), "{finding:?}");
        }
    }

    #[test]
    fn what_fails_is_a_finding_with_its_reason_and_a_way_out() {
        let finding = finding("kill", "signals", Err("operation not permitted".to_owned()), "do this");
        assert!(!finding.works);
        assert_eq!(
            (finding.reason.as_str(), finding.unlock.as_deref()),
            ("operation not permitted", Some("do this"))
        );
    }
}
