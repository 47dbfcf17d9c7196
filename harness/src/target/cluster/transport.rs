//! How growler reaches a cluster: shell commands with a deadline, and requests to its endpoints. Tests simulate this layer.
//!
//! A *mark* is a variable in a command's environment, by which its processes are recognized later.

use std::convert::Infallible;
use std::fs::{File, OpenOptions};
use std::io::{ErrorKind, Read, Seek};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use growler_clock::timeout;
use growler_nemesis::network::switch::SwitchNetwork;
use growler_nemesis::platform::mark::Mark;
use growler_results::text::redaction::known::masked_output;
use nix::errno::Errno;
use tokio::net::TcpStream;

use super::port_probe::{Reply, probe};
use crate::platform::supervisor::{DaemonStarter, shell};
use crate::spec::ClusterFile;
use crate::target::endpoints::resolve;
use crate::target::probe_client::ProbeClient;
use crate::target::shortage;

/// An endpoint that takes longer to respond is silent.
const RESPONDS_WITHIN: Duration = Duration::from_secs(1);
/// The most bytes of a command's output that are read.
const OUTPUT_MAX: u64 = 64 * 1024;
const TRIM_EVERY: Duration = Duration::from_millis(10);
/// The most bytes of an HTTP response that are read. Metrics pages are long.
const PAGE_MAX: usize = 16 * 1024 * 1024;
/// The most characters of a command's output that an error quotes.
const QUOTED_MAX: usize = 300;

#[derive(Debug, Default)]
pub(super) struct Output {
    pub(super) stdout: String,
    /// Parsed only if stdout has no result: ssh and Compose print warnings here.
    pub(super) stderr: String,
}

impl Output {
    pub(super) fn both(&self) -> String {
        format!("{}\n{}", self.stdout, self.stderr).trim().to_owned()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FailureKind {
    /// The command or probe ran, and its result is "no".
    Negative,
    /// It could not be run.
    NotRun,
    /// It timed out or lost its connection, and may still take effect.
    Indeterminate,
}

impl FailureKind {
    fn of_exit(code: Option<i32>) -> Self {
        match code {
            Some(126 | 127) => Self::NotRun,
            // The codes of timeout(1), of signals and of ssh.
            None | Some(124 | 129..) => Self::Indeterminate,
            Some(_) => Self::Negative,
        }
    }
}

#[derive(Debug)]
pub(super) struct Failure {
    pub(super) kind: FailureKind,
    pub(super) reason: String,
    pub(super) shortage: Option<Errno>,
}

impl Failure {
    pub(super) fn new(kind: FailureKind, reason: String) -> Self {
        Self { kind, reason, shortage: None }
    }
}

/// The outcome of a request to a node's endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Contact {
    Responds,
    /// Something accepts connections, but it may be a proxy in front of a dead node.
    Accepts,
    Silent,
    Refuses,
    /// The name does not resolve, or there is no route.
    Unreachable,
}

#[async_trait]
pub(super) trait Transport: Send + Sync {
    /// Runs a command to its end; with `inside`, in that node's network namespace if it has one.
    async fn execute(&self, command: &str, inside: Option<&str>) -> Result<Output, Failure>;

    /// Runs a command that brings a node back, with the mark in its environment. Its processes may be the node, so they are not
    /// killed at the deadline.
    async fn restart(&self, command: &str, _: Mark) -> Result<Output, Failure> {
        self.execute(command, None).await
    }

    /// The ID of a live process with this mark, if there is one.
    fn survivor(&self, _: Mark) -> Option<u32> {
        None
    }

    async fn contact(&self, url: &str) -> Contact;

    /// Whether a server gives an HTTP response on a new connection.
    async fn responds(&self, url: &str) -> bool {
        self.contact(url).await == Contact::Responds
    }

    /// Sends a GET request to `url`, and returns the response body. Fails on an error status, or without a response.
    async fn page(&self, url: &str) -> Result<String, Failure>;
}

/// What happens to a command that is still running at its deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AtDeadline {
    Kill,
    Leave,
}

pub(super) struct Shell {
    file: Arc<ClusterFile>,
    /// Holds the output of running commands.
    scratch: PathBuf,
    /// Counts output files, to name them.
    outputs: AtomicU64,
    switch: Option<Arc<SwitchNetwork>>,
    http: ProbeClient,
}

impl Shell {
    pub(super) fn new(file: &Arc<ClusterFile>, scratch: &Path, switch: Option<Arc<SwitchNetwork>>) -> Self {
        Self {
            file: Arc::clone(file),
            scratch: scratch.to_owned(),
            outputs: AtomicU64::default(),
            http: match file.compose {
                Some(_) => ProbeClient::without_proxy(),
                None => ProbeClient::new(switch.as_ref().map(|_| SwitchNetwork::CONTROL.into())),
            },
            switch,
        }
    }

    /// Creates an unlinked file for a command's output. A pipe would not do, since a background process could hold it
    /// open for ever.
    fn output_file(&self) -> std::io::Result<File> {
        let path = self.scratch.join(format!("said-{}", self.outputs.fetch_add(1, Ordering::Relaxed)));
        let file = OpenOptions::new().read(true).append(true).create_new(true).open(&path)?;
        std::fs::remove_file(path)?;
        Ok(file)
    }

    async fn run(
        &self,
        command: &str,
        mut shell: Command,
        at_deadline: AtDeadline,
    ) -> Result<Output, Failure> {
        let shown = masked_output(command);
        let not_run = |e: std::io::Error| Failure {
            kind: FailureKind::NotRun,
            reason: format!("`{shown}` cannot be run: {e}"),
            shortage: shortage::of_os_error(e.raw_os_error()),
        };
        let lost = |e: std::io::Error| Failure::new(FailureKind::Indeterminate, format!("`{shown}`: {e}"));

        let stdout = self.output_file().map_err(not_run)?;
        let stderr = self.output_file().map_err(not_run)?;
        shell.current_dir(self.file.folder()).stdin(Stdio::null());
        shell.stdout(stdout.try_clone().map_err(not_run)?).stderr(stderr.try_clone().map_err(not_run)?);

        let deadline = self.file.deadline;
        let ending = async {
            Ok(match at_deadline {
                // A process that it leaves in the background may be the node itself.
                AtDeadline::Kill => DaemonStarter::spawn(shell).map_err(not_run)?.wait(deadline).await,
                AtDeadline::Leave => {
                    // Its own process group keeps Ctrl-C from reaching it.
                    shell.process_group(0);
                    let mut child = tokio::process::Command::from(shell).spawn().map_err(not_run)?;
                    timeout(deadline, child.wait()).await.ok().transpose()
                }
            })
        };
        let status: Result<_, Failure> = tokio::select! {
            status = ending => status,
            never = keep_short([&stdout, &stderr]) => match never {},
        };
        let Some(status) = status?.map_err(lost)? else {
            let fate = if at_deadline == AtDeadline::Kill { "stopped" } else { "left running" };
            let reason = format!("`{shown}` timed out after {deadline:?} and was {fate}");
            return Err(Failure::new(FailureKind::Indeterminate, reason));
        };

        let output = Output { stdout: read(stdout).map_err(lost)?, stderr: read(stderr).map_err(lost)? };
        if status.success() {
            return Ok(output);
        }

        let quoted: String = masked_output(&output.both()).chars().take(QUOTED_MAX).collect();
        Err(Failure {
            kind: FailureKind::of_exit(status.code()),
            reason: format!("`{shown}` failed ({status}): {quoted}"),
            shortage: shortage::in_output(&output.both()),
        })
    }

    /// Tries a plain TCP connection, for an endpoint that gave no HTTP response. With the user's own client, which may not speak
    /// HTTP, an accepted connection counts as `Responds`.
    async fn connect(&self, url: &str) -> Contact {
        let Ok(address) = resolve(url).await else { return Contact::Unreachable };

        match timeout(RESPONDS_WITHIN, TcpStream::connect(address)).await {
            // The user's client may speak another protocol, so an accepted connection is all that can be expected.
            Ok(Ok(_)) if self.file.has_user_client() => Contact::Responds,
            Ok(Ok(_)) => Contact::Accepts,
            Ok(Err(e)) if e.kind() == ErrorKind::ConnectionRefused => Contact::Refuses,
            Ok(Err(_)) => Contact::Unreachable,
            Err(_) => Contact::Silent,
        }
    }
}

#[async_trait]
impl Transport for Shell {
    async fn execute(&self, command: &str, inside: Option<&str>) -> Result<Output, Failure> {
        let mut shell = shell(command);
        if let Some((switch, node)) = self.switch.as_ref().zip(inside) {
            switch.run_on(node, &mut shell);
        }
        self.run(command, shell, AtDeadline::Kill).await
    }

    async fn restart(&self, command: &str, mark: Mark) -> Result<Output, Failure> {
        let mut shell = shell(command);
        mark.apply_to(&mut shell);
        self.run(command, shell, AtDeadline::Leave).await
    }

    fn survivor(&self, mark: Mark) -> Option<u32> {
        mark.oldest_process()
    }

    async fn contact(&self, url: &str) -> Contact {
        match self.http.get(url).timeout(RESPONDS_WITHIN).send().await {
            Ok(response) if matches!(response.status().as_u16(), 502..=504) => Contact::Accepts,
            Ok(_) => Contact::Responds,
            Err(e) if e.is_timeout() => Contact::Silent,
            Err(_) => self.connect(url).await,
        }
    }

    async fn responds(&self, url: &str) -> bool {
        probe(url).await == Reply::Response
    }

    async fn page(&self, url: &str) -> Result<String, Failure> {
        let failure = |e: reqwest::Error| {
            let kind = if e.is_timeout() { FailureKind::Indeterminate } else { FailureKind::Negative };
            Failure::new(kind, format!("{url}: {}", e.without_url()))
        };
        let response = self.http.get(url).timeout(self.file.deadline).send().await;
        let mut response = response.and_then(reqwest::Response::error_for_status).map_err(failure)?;

        let mut body = Vec::new();
        while let Some(part) = response.chunk().await.map_err(failure)?.filter(|_| body.len() < PAGE_MAX) {
            body.extend_from_slice(&part);
        }
        Ok(String::from_utf8_lossy(&body).into_owned())
    }
}

/// Repeatedly truncates the files to `OUTPUT_MAX` bytes, so that a command that floods its output cannot fill the disk.
async fn keep_short(outputs: [&File; 2]) -> Infallible {
    loop {
        tokio::time::sleep(TRIM_EVERY).await;
        for output in
            outputs.iter().filter(|output| output.metadata().is_ok_and(|file| file.len() > OUTPUT_MAX))
        {
            let _ = output.set_len(OUTPUT_MAX);
        }
    }
}

fn read(mut output: File) -> std::io::Result<String> {
    let mut bytes = Vec::new();
    output.rewind()?;
    output.take(OUTPUT_MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[tokio::test]
    async fn a_flood_is_cut_to_what_is_read() {
        let [mut flooded, quiet] = [(); 2].map(|()| tempfile::tempfile().unwrap());
        flooded.write_all(&vec![b'x'; 3 * OUTPUT_MAX as usize]).unwrap();
        let is_cut = async {
            while flooded.metadata().unwrap().len() > OUTPUT_MAX {
                tokio::time::sleep(TRIM_EVERY).await;
            }
        };

        tokio::select! {
            cut = timeout(Duration::from_secs(60), is_cut) => cut.unwrap(),
            never = keep_short([&flooded, &quiet]) => match never {},
        }
        assert_eq!([flooded, quiet].map(|file| read(file).unwrap().len() as u64), [OUTPUT_MAX, 0]);
    }
}
