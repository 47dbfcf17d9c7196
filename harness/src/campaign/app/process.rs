//! The processes of one run, and the end of their output.
//!
//! A watchdog leads their process group. When its pipe from growler closes, also after `kill -9`, it kills the group. It also
//! kills processes that left the group, which it knows by a variable in their environment.

use std::collections::VecDeque;
use std::io::{self, PipeWriter};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::platform::KILL_MARKED;

const MARK: &str = "GROWLER_APP_RUN";

/// It survives a script that signals its own group. The second pass catches what was started during the first.
fn watchdog_script() -> String {
    format!("trap '' HUP INT QUIT TERM; read -r _\nfor pass in 1 2; do {KILL_MARKED}; done\nkill -s KILL 0")
}

/// How much of the output is kept.
const OUTPUT_BYTES: usize = 64 << 10;

/// How long the watchdog gets to finish, and then the last output to arrive.
const GRACE: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(1));

pub(super) struct Processes {
    watchdog: Child,
    mark: String,
    /// None if the processes use growler's terminal.
    writer: Option<PipeWriter>,
    output: Arc<Mutex<VecDeque<u8>>>,
    reader: JoinSet<()>,
}

impl Processes {
    /// If `is_attached`, processes keep growler's standard input and process group, as a debugger needs.
    pub(super) fn new(is_attached: bool) -> io::Result<Self> {
        let mark = format!("{:032x}", rand::random::<u128>());
        let mut watchdog = Command::new("/bin/sh");
        watchdog.args(["-c", &watchdog_script(), "growler-watchdog", MARK, &mark]).process_group(0);
        let watchdog = watchdog.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let (output, mut reader) = (Arc::<Mutex<VecDeque<u8>>>::default(), JoinSet::new());
        let mut writer = None;
        if !is_attached {
            let ends = io::pipe()?;
            writer = Some(ends.1);
            reader.spawn(keep_end(pipe::Receiver::from_owned_fd(ends.0.into())?, Arc::clone(&output)));
        }
        Ok(Self { watchdog, mark, writer, output, reader })
    }

    pub(super) fn spawn(&self, mut command: Command) -> io::Result<Child> {
        command.env(MARK, &self.mark).kill_on_drop(true);
        match &self.writer {
            Some(writer) => {
                let group = self.watchdog.id().ok_or(io::ErrorKind::NotFound)?.cast_signed();
                command
                    .process_group(group)
                    .stdin(Stdio::null())
                    .stdout(writer.try_clone()?)
                    .stderr(writer.try_clone()?)
            }
            // Standard output is for growler's result.
            None => command.stdout(io::stderr()),
        }
        .spawn()
    }

    /// Kills whatever is left, and returns the end of the output.
    pub(super) async fn stop(mut self) -> String {
        // Waiting closes its input.
        let _ = timeout(GRACE.0, self.watchdog.wait()).await;
        self.writer = None;
        let _ = timeout(GRACE.1, self.reader.join_next()).await;
        let mut output = self.output.lock();
        // Part of a secret in a cut line could not be recognized.
        let cut = output.iter().position(|&byte| byte == b'\n').filter(|_| output.len() == OUTPUT_BYTES);
        String::from_utf8_lossy(&output.make_contiguous()[cut.map_or(0, |at| at + 1)..]).into_owned()
    }
}

async fn keep_end(mut pipe: pipe::Receiver, output: Arc<Mutex<VecDeque<u8>>>) {
    let mut buffer = vec![0; OUTPUT_BYTES];
    while let Ok(length @ 1..) = pipe.read(&mut buffer).await {
        let mut output = output.lock();
        let excess = (output.len() + length).saturating_sub(OUTPUT_BYTES);
        output.drain(..excess);
        output.extend(&buffer[..length]);
    }
}
