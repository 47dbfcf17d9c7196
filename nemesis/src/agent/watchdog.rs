//! The agent's watchdog: a detached process that heals what the journal lists once the agent is gone or hangs.
//!
//! Its stdin is a pipe with the agent's heartbeats. Its stdout is the node's lock, which so outlives the agent.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep, timeout};

use super::host::Host;
use super::host::journal::Journal;
use super::host::shell::detach;
use super::protocol::{NodeSpec, Process, encode};

const HEARTBEAT: Duration = Duration::from_millis(250);
/// An agent that is silent for this much longer than the lease is killed.
const GRACE: Duration = Duration::from_secs(1);
const FIRST_BACKOFF: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// After this, a fault is left to the next run or `clean`. A much later start would surprise whoever repairs the node.
const RETRY_FOR: Duration = Duration::from_secs(600);

/// The first line of the pipe.
#[derive(Serialize, Deserialize)]
struct Assignment {
    spec: NodeSpec,
    agent: Option<Process>,
}

/// The agent's end.
pub(super) struct Watchdog(Child);

impl Watchdog {
    pub(super) async fn spawn(
        command: std::process::Command,
        lock: &File,
        spec: &NodeSpec,
    ) -> io::Result<Self> {
        let mut command = Command::from(command);
        command.stdin(Stdio::piped()).stdout(lock.try_clone()?).stderr(Stdio::null());
        detach(&mut command);

        let mut watchdog = Self(command.spawn()?);
        let agent = Process::find(std::process::id());
        watchdog.write(&encode(&Assignment { spec: spec.clone(), agent })).await?;
        Ok(watchdog)
    }

    /// Sends heartbeats. Returns only if the watchdog is gone.
    pub(super) async fn feed(&mut self) {
        while self.write(b"\n").await.is_ok() {
            sleep(HEARTBEAT).await;
        }
    }

    /// Ends a watchdog that has nothing to heal.
    pub(super) async fn dismiss(mut self) {
        let _ = self.0.kill().await;
    }

    async fn write(&mut self, line: &[u8]) -> io::Result<()> {
        self.0.stdin.as_mut().ok_or(io::ErrorKind::BrokenPipe)?.write_all(line).await
    }
}

/// Runs the watchdog that [`serve_agent`](super::server::serve_agent) has started.
pub async fn watch_agent(directory: &Path) -> io::Result<()> {
    // The end of a login session may send this to the agent and the watchdog at once.
    let _ignored = signal(SignalKind::terminate())?;
    let lock = File::from(io::stdout().as_fd().try_clone_to_owned()?);

    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let Some(first) = lines.next_line().await? else { return Ok(()) };
    let Assignment { spec, agent } = serde_json::from_str(&first)?;

    loop {
        match timeout(spec.lease + GRACE, lines.next_line()).await {
            Ok(Ok(Some(_))) => (),
            Ok(_) => return heal(directory, &spec, &lock).await,
            // Its death closes the pipe. Alive, it could wake up and inject a fault after the heal.
            Err(_) => _ = agent.map(|agent| agent.signal(Signal::SIGKILL)),
        }
    }
}

async fn heal(directory: &Path, spec: &NodeSpec, lock: &File) -> io::Result<()> {
    let began = Instant::now();
    let mut backoff = FIRST_BACKOFF;

    loop {
        let journal = Journal::read(directory, spec).map_err(io::Error::other)?;
        let healed = Host::new(spec, journal).heal_all().await;
        if healed.is_ok() || began.elapsed() >= RETRY_FOR {
            return healed.map_err(io::Error::other);
        }

        // Meanwhile, a new agent may take the journal over. It can tell its driver what fails.
        lock.unlock()?;
        sleep(backoff).await;
        backoff = (backoff * 2).min(BACKOFF_MAX);
        if lock.try_lock().is_err() {
            return Ok(());
        }
    }
}
