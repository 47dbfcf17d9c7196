//! The processes of one run, and the end of their output.

use std::io::{self, PipeWriter};
use std::process::Stdio;
use std::sync::Arc;

use tokio::net::unix::pipe;
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::platform::output_tail::OutputTail;
use crate::platform::supervisor::{GRACE, Supervisor};

pub(super) struct Processes {
    supervisor: Supervisor,
    /// None if the processes use growler's terminal.
    writer: Option<PipeWriter>,
    output: Arc<OutputTail>,
    reader: JoinSet<()>,
}

impl Processes {
    /// If `is_attached`, processes keep growler's standard input and process group, as a debugger needs.
    pub(super) fn new(is_attached: bool) -> io::Result<Self> {
        let supervisor = Supervisor::start()?;
        let mut processes = Self { supervisor, writer: None, output: Arc::default(), reader: JoinSet::new() };

        if !is_attached {
            let (reader, writer) = io::pipe()?;
            let reader = pipe::Receiver::from_owned_fd(reader.into())?;
            let output = Arc::clone(&processes.output);
            processes.reader.spawn(async move { output.follow(reader).await });
            processes.writer = Some(writer);
        }
        Ok(processes)
    }

    pub(super) fn spawn(&self, mut command: Command) -> io::Result<Child> {
        if let Some(writer) = &self.writer {
            self.supervisor.adopt(command.as_std_mut());
            command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer.try_clone()?);
        } else {
            self.supervisor.adopt_in_foreground(command.as_std_mut());
            // Standard output is for growler's result.
            command.stdout(io::stderr());
        }
        command.kill_on_drop(true).spawn()
    }

    /// Kills whatever is left, and returns the end of the output.
    pub(super) async fn stop(mut self) -> String {
        self.supervisor.stop().await;
        drop(self.writer);
        let _ = timeout(GRACE, self.reader.join_next()).await;
        self.output.text()
    }
}
