//! `growler agent`: injects faults on this host for a growler elsewhere.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use clap::Args;
use growler_nemesis::agent::server::serve_agent;
use growler_nemesis::agent::watchdog::watch_agent;
use growler_results::verdict::Verdict;

use crate::error::{Blame, CommandError};

/// Options of `growler agent`.
#[derive(Debug, Args)]
pub(crate) struct AgentCommand {
    /// Keep each node's lock and journal here. Only the agent's user may be able to write to it
    #[arg(long, value_name = "DIR", default_value = "/run/growler")]
    state_dir: PathBuf,

    /// Be the watchdog of the agent that started this process
    #[arg(long, hide = true)]
    watchdog: bool,
}

impl AgentCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        // Use a single thread: a child that must die with the agent in fact dies with the thread that spawned it.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().environment()?;
        let outcome = if self.watchdog {
            runtime.block_on(watch_agent(&self.state_dir))
        } else {
            runtime.block_on(serve_agent(&self.state_dir, self.watchdog_command().environment()?))
        };

        // Do not wait for the runtime's tasks, since a read from a silent connection never returns.
        runtime.shutdown_background();
        outcome.environment().map(|()| Verdict::Pass)
    }

    fn watchdog_command(&self) -> std::io::Result<Command> {
        let mut command = Command::new(crate::platform::own_executable()?);
        command.arg0("growler").args(["agent", "--watchdog", "--state-dir"]).arg(&self.state_dir);
        Ok(command)
    }
}
