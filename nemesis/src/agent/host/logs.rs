//! Streams the output of a node's `logs` command.
//!
//! The first second of the output is its *first message*, which may be the command's own error. The command fails if it ends
//! within ten seconds, twice in a row, while the node runs. One that ends with an error may have hung, so its ten seconds
//! begin only once it has printed more than a first message, or has run for three minutes.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::AsyncReadExt;
use tokio::time::{Instant, sleep};

use super::process::await_condition;
use super::service::Service;
use super::shell::{group, shell};
use crate::agent::protocol::LogStatus;
use crate::platform::Tripwire;

const CHUNK: usize = 16 * 1024;
/// The pause after a chunk. It limits a log to 1.6 MB/s, because heartbeats queue behind it.
const PACE: Duration = Duration::from_millis(10);
/// How soon a command that ended is repeated for the same process.
const RETRY: Duration = Duration::from_secs(1);
/// The first output may be the command's own for so long, as when `tail -F` waits for a missing file.
const FIRST_MESSAGE: Duration = Duration::from_secs(1);
/// A command that has worked for so long may end, as some do when the log is rotated.
const STEADY_AFTER: Duration = Duration::from_secs(10);
/// How long a command may hang before its error. Linux gives up a connection attempt after about two minutes.
const HANG_MAX: Duration = Duration::from_mins(3);

/// One run of the command.
#[derive(Clone, Copy, Default)]
struct Attempt {
    worked_for: Duration,
    /// The node's process, if it lived throughout.
    survivor: Option<u32>,
}

impl Attempt {
    /// A command may end early once for each process, as while a container starts.
    fn fails_after(self, previous: Self) -> bool {
        let are_short = self.worked_for.max(previous.worked_for) < STEADY_AFTER;
        are_short && self.survivor.is_some() && self.survivor == previous.survivor
    }
}

#[derive(Default)]
pub(crate) struct LogFollower(Mutex<LogStatus>);

impl LogFollower {
    pub(super) fn status(&self) -> LogStatus {
        *self.0.lock()
    }

    /// Never returns. The command is repeated when it ends, as that of a container does with the container.
    pub(crate) async fn follow(&self, command: &str, service: &Service, send: impl Fn(String)) {
        let mut previous = Attempt::default();
        loop {
            let followed = service.pid();
            let worked_for = self.run(command, &send).await;

            let attempt = Attempt { worked_for, survivor: followed.filter(|_| service.pid() == followed) };
            self.0.lock().failures += u64::from(attempt.fails_after(previous));
            previous = attempt;

            await_condition(RETRY, || service.pid().is_some_and(|pid| Some(pid) != followed)).await;
            let may_have_missed_lines = followed.is_some() || service.pid().is_some();
            self.0.lock().interruptions += u64::from(may_have_missed_lines);
        }
    }

    /// Returns how long the command worked. One that ends with an error may have hung until it printed the log.
    async fn run(&self, command: &str, send: &impl Fn(String)) -> Duration {
        let began = Instant::now();
        let first_output = OnceLock::new();
        let later_output = OnceLock::new();
        let forward = |text: String| {
            if first_output.get_or_init(Instant::now).elapsed() > FIRST_MESSAGE {
                later_output.get_or_init(Instant::now);
                self.0.lock().has_printed = true;
            }
            self.0.lock().has_partial_line = !text.ends_with('\n');
            send(text);
        };

        let exit =
            stream(command, &forward).await.inspect_err(|e| tracing::warn!("cannot follow the log: {e}"));
        self.0.lock().has_printed = false;
        self.0.lock().has_partial_line = false;
        if exit.is_ok_and(|status| status.success()) {
            return began.elapsed();
        }
        let since_output = later_output.get().map_or(Duration::ZERO, Instant::elapsed);
        since_output.max(began.elapsed().saturating_sub(HANG_MAX))
    }
}

async fn stream(command: &str, send: &impl Fn(String)) -> io::Result<ExitStatus> {
    let mut child = shell(&format!("exec 2>&1\n{command}")).stdout(Stdio::piped()).spawn()?;
    let _tripwire = group(&child).and_then(Tripwire::arm);
    let mut output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;

    let mut pending = Vec::with_capacity(CHUNK);
    while output.read_buf(&mut pending).await? > 0 {
        send(take_text(&mut pending));
        sleep(PACE).await;
    }
    child.wait().await
}

/// Takes all but a character that may be incomplete.
fn take_text(bytes: &mut Vec<u8>) -> String {
    let incomplete = bytes.utf8_chunks().last().map_or(0, |chunk| chunk.invalid().len());
    let complete = bytes.drain(..bytes.len() - incomplete);
    String::from_utf8_lossy(complete.as_slice()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_fails_only_by_ending_early_twice_for_one_process() {
        for (attempts, fails) in [
            ([(0, Some(7)), (3, Some(7))], true),
            ([(0, None), (0, Some(7))], false),
            ([(0, None), (0, None)], false),
            ([(0, Some(7)), (0, Some(8))], false),
            ([(60, Some(7)), (0, Some(7))], false),
            ([(0, Some(7)), (60, Some(7))], false),
        ] {
            let [previous, latest] = attempts
                .map(|(seconds, survivor)| Attempt { worked_for: Duration::from_secs(seconds), survivor });
            assert_eq!(latest.fails_after(previous), fails, "{attempts:?}");
        }
    }

    #[tokio::test]
    async fn a_command_with_an_error_has_worked_only_since_its_output() {
        for (command, has_worked) in [
            ("exit 0", true),
            ("exit 1", false),
            ("sleep 1.1; echo error; exit 1", false),
            ("echo line; sleep 5; echo line; exit 1", true),
        ] {
            let follower = LogFollower::default();
            let worked_for = follower.run(command, &drop).await;
            assert_eq!(!worked_for.is_zero(), has_worked, "{command}");
            assert!(!follower.status().has_printed, "it would vouch for the next attempt");
        }
    }

    #[test]
    fn a_character_survives_the_end_of_a_chunk() {
        let mut bytes = b"\xffgr\xc3".to_vec();
        assert_eq!(take_text(&mut bytes), "\u{fffd}gr");

        bytes.extend(b"\xbcn");
        assert_eq!(take_text(&mut bytes), "ün");
    }
}
