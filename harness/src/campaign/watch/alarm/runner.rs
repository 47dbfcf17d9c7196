//! The process that runs alarm commands: `growler alarm-runner`.
//!
//! With kernel network faults, growler moves into a private network namespace, where a command could reach no webhook.
//! The runner starts before that and stays on the host. It takes a job per line, responds to each with a
//! `Result`, both in JSON, and ends with its input, so it enforces the time limit even if growler is killed.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::command;
use crate::terminal::print_json_line;

#[derive(Serialize, Deserialize)]
struct Job {
    command: String,
    input: String,
    limit: Duration,
}

pub(crate) fn serve() -> anyhow::Result<()> {
    for line in std::io::stdin().lock().lines() {
        let job: Job = serde_json::from_str(&line?)?;
        print_json_line(&command::run(&job.command, job.input.as_bytes(), job.limit))?;
    }
    Ok(())
}

/// The watch's handle on the runner process.
pub(super) struct Runner {
    process: Child,
    results: BufReader<ChildStdout>,
}

impl Runner {
    pub(super) fn start() -> std::io::Result<Self> {
        let mut command = Command::new(std::env::current_exe()?);
        // In a group of its own, it outlasts Ctrl-C, and delivers the last alarms.
        command.arg("alarm-runner").process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.stderr(Stdio::null()).spawn()?;
        let results = BufReader::new(process.stdout.take().expect("it is piped"));
        Ok(Self { process, results })
    }

    /// What [`command::run`] returned there. The outer error means that the runner is gone.
    pub(super) fn run(
        &mut self,
        command: &str,
        input: &str,
        limit: Duration,
    ) -> std::io::Result<Result<(), String>> {
        let job = Job { command: command.to_owned(), input: input.to_owned(), limit };
        let jobs = self.process.stdin.as_mut().expect("it is piped");
        jobs.write_all((serde_json::to_string(&job)? + "\n").as_bytes())?;
        let mut line = String::new();
        self.results.read_line(&mut line)?;
        Ok(serde_json::from_str(&line)?)
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        // It is idle, so nothing is lost.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
