//! Starts a node.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{LAG, Lookup, Service};
use crate::agent::host::process::await_exit;
use crate::agent::host::shell::Job;
use crate::agent::protocol::{Process, Response};

const POLL: Duration = Duration::from_millis(100);

impl Service {
    /// Starts the node, unless it runs. Also succeeds if a new process has crashed at once, which the status then shows.
    pub(in crate::agent::host) async fn start(
        &self,
        command: &str,
        is_upgrade: bool,
    ) -> Result<Response, String> {
        self.complete_interrupted().await?;

        let before = match self.look_up().await {
            // `pid` may fail just because the node is dead, which is no reason to skip its heal.
            Err(_) if self.journal.entries().restart.is_some() => Lookup::Absent,
            lookup => lookup?,
        };
        let response = match before {
            Lookup::Alive(main) => {
                // A stop that has failed does not explain every later exit.
                self.journal.update(|entries| _ = entries.stopped.take_if(|stopped| *stopped == main))?;
                Response::Unchanged
            }
            before => {
                self.journal.update(|entries| entries.is_upgraded = is_upgrade)?;
                let launched = self.launch(command, before).await;
                self.journal.update(|entries| entries.starting = None)?;
                launched?
            }
        };

        if response != Response::StayedDown {
            self.journal.update(|entries| entries.restart = None)?;
        }
        Ok(response)
    }

    /// Completes a stop or a start that the end of a lease has interrupted.
    async fn complete_interrupted(&self) -> Result<(), String> {
        let entries = self.journal.entries();

        // A graceful stop gets its full time: the node may be saving its data.
        let patience = if entries.is_stop_graceful { self.spec.shutdown_timeout } else { Duration::ZERO };
        if !await_exit(&entries.stopping, patience).await {
            self.kill(&entries.stopping).await?;
        }
        if let Some(shell) = entries.starting {
            await_exit(&[shell], self.spec.deadline).await;
            sleep(LAG).await;
        }

        self.journal.update(|entries| {
            entries.stopping.clear();
            entries.starting = None;
        })
    }

    async fn launch(&self, command: &str, before: Lookup) -> Result<Response, String> {
        let job = Job::spawn(command, &self.journal.directory)?;
        self.journal.update(|entries| entries.starting = job.pid().and_then(Process::find))?;
        job.wait(self.spec.deadline).await?.success(command)?;

        let began = Instant::now();
        let mut previous = Ok(before);
        while began.elapsed() < self.spec.deadline {
            let lookup = self.look_up().await;
            let has_settled = lookup != Ok(before) && lookup == previous && began.elapsed() >= LAG;
            match lookup {
                Ok(Lookup::Alive(_)) => {
                    self.seen.lock().has_started = true;
                    return Ok(Response::Done);
                }
                Ok(Lookup::Stale(_)) if has_settled => break,
                Ok(Lookup::Absent) if has_settled => {
                    return Err(format!("`{command}` ran before the node's manager had noticed its death"));
                }
                _ => previous = lookup,
            }
            sleep(POLL).await;
        }

        let has_crashed = previous.is_ok() && self.seen.lock().has_started;
        Ok(if has_crashed { Response::Done } else { Response::StayedDown })
    }

    /// Starts the node, if a fault holds it down.
    pub(in crate::agent::host) async fn restart(&self) -> Result<(), String> {
        let Some(command) = self.journal.entries().restart else { return Ok(()) };
        self.start(&command, false).await?.into_started().map(drop)
    }

    /// Restarts the node with its own version, if it runs the other.
    pub(in crate::agent::host) async fn roll_back(&self) -> Result<(), String> {
        if !self.journal.entries().is_upgraded {
            // An earlier attempt may have stopped it, and failed to start it.
            return self.restart().await;
        }

        self.complete_interrupted().await?;
        self.stop(false, Some(self.spec.start.clone())).await?;
        self.start(&self.spec.start, false).await?.into_started().map(drop)
    }
}
