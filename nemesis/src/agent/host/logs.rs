//! Streams the output of a node's `logs` command.

use std::io;
use std::pin::pin;
use std::process::Stdio;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::AsyncReadExt;
use tokio::time::{Instant, sleep, timeout};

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
/// Until then, output may be the command's own, as when `tail -F` waits for a missing file.
const START_UP: Duration = Duration::from_secs(1);
/// A command may end after so long, as some do when the log is rotated.
const STEADY_AFTER: Duration = Duration::from_secs(10);
/// A command works again once it has outlasted its failed attempt by so much.
const RECOVERY_MARGIN: Duration = Duration::from_secs(2);

/// One run of the command.
#[derive(Clone, Copy, Default)]
struct Attempt {
    lasted: Duration,
    /// The node's process, if it lived throughout.
    survivor: Option<u32>,
}

impl Attempt {
    /// A command may end early once for each process, as while a container starts.
    fn fails_after(self, previous: Self) -> bool {
        let are_short = self.lasted.max(previous.lasted) < STEADY_AFTER;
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
            let began = Instant::now();
            if let Err(e) = self.run(command, previous.lasted + RECOVERY_MARGIN, &send).await {
                tracing::warn!("cannot follow the log: {e}");
            }

            let attempt =
                Attempt { lasted: began.elapsed(), survivor: followed.filter(|_| service.pid() == followed) };
            if attempt.fails_after(previous) {
                let mut status = self.0.lock();
                status.is_failing = true;
                status.failures += 1;
            }
            previous = attempt;

            await_condition(RETRY, || service.pid().is_some_and(|pid| Some(pid) != followed)).await;
        }
    }

    async fn run(&self, command: &str, works_after: Duration, send: &impl Fn(String)) -> io::Result<()> {
        let began = Instant::now();
        let forward = |text| {
            self.0.lock().has_printed |= began.elapsed() > START_UP;
            send(text);
        };
        let mut streaming = pin!(stream(command, &forward));
        if let Ok(ended) = timeout(works_after, &mut streaming).await {
            return ended;
        }

        self.0.lock().is_failing = false;
        streaming.await
    }
}

async fn stream(command: &str, send: &impl Fn(String)) -> io::Result<()> {
    let mut child = shell(&format!("exec 2>&1\n{command}")).stdout(Stdio::piped()).spawn()?;
    let _tripwire = group(&child).and_then(Tripwire::arm);
    let mut output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;

    let mut pending = Vec::with_capacity(CHUNK);
    while output.read_buf(&mut pending).await? > 0 {
        send(take_text(&mut pending));
        sleep(PACE).await;
    }
    Ok(())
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
                .map(|(seconds, survivor)| Attempt { lasted: Duration::from_secs(seconds), survivor });
            assert_eq!(latest.fails_after(previous), fails, "{attempts:?}");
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
