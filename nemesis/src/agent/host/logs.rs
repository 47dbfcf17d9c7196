//! Streams the output of a node's `logs` command.

use std::io;
use std::pin::pin;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tokio::time::{sleep, timeout};

use super::process::await_condition;
use super::service::Service;
use super::shell::{group, shell};
use crate::platform::Tripwire;

const CHUNK: usize = 16 * 1024;
/// The pause after a chunk. It limits a log to 1.6 MB/s, because heartbeats queue behind it.
const PACE: Duration = Duration::from_millis(10);
/// How soon a command that ended is repeated for the same process.
const RETRY: Duration = Duration::from_secs(1);
/// A command that has run for so long works.
const STEADY_AFTER: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct LogFollower {
    is_failing: AtomicBool,
}

impl LogFollower {
    /// Whether the command has ended early twice in a row while one process lived, and has not worked since. It may do so once
    /// while a container starts.
    pub(super) fn is_failing(&self) -> bool {
        self.is_failing.load(Ordering::Relaxed)
    }

    /// Never returns. The command is repeated when it ends, as that of a container does with the container.
    pub(crate) async fn follow(&self, command: &str, service: &Service, send: impl Fn(String)) {
        let mut missed_before = None;
        loop {
            let followed = service.pid();
            let was_steady = self.run(command, &send).await;

            let missed = followed.filter(|_| !was_steady && service.pid() == followed);
            if missed.is_some() && missed == missed_before {
                self.is_failing.store(true, Ordering::Relaxed);
            }
            missed_before = missed;

            await_condition(RETRY, || service.pid().is_some_and(|pid| Some(pid) != followed)).await;
        }
    }

    /// Runs the command to its end, and returns whether it worked for a while.
    async fn run(&self, command: &str, send: &impl Fn(String)) -> bool {
        let mut streaming = pin!(async {
            if let Err(e) = stream(command, send).await {
                tracing::warn!("cannot follow the log: {e}");
            }
        });

        let is_steady = timeout(STEADY_AFTER, &mut streaming).await.is_err();
        if is_steady {
            self.is_failing.store(false, Ordering::Relaxed);
            streaming.await;
        }
        is_steady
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
    fn a_character_survives_the_end_of_a_chunk() {
        let mut bytes = b"\xffgr\xc3".to_vec();
        assert_eq!(take_text(&mut bytes), "\u{fffd}gr");

        bytes.extend(b"\xbcn");
        assert_eq!(take_text(&mut bytes), "ün");
    }
}
