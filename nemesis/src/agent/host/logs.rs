//! Streams the output of a node's `logs` command.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tokio::time::sleep;

use super::process::await_condition;
use super::service::Service;
use super::shell::{group, shell};
use crate::platform::Tripwire;

const CHUNK: usize = 16 * 1024;
/// The pause after a chunk. It limits a log to 1.6 MB/s, because heartbeats queue behind it.
const PACE: Duration = Duration::from_millis(10);
/// How soon a command that ended is repeated for the same process.
const RETRY: Duration = Duration::from_secs(5);

/// Never returns. The command is repeated when it ends, as that of a container does with the container.
pub(crate) async fn follow(command: &str, service: &Service, send: impl Fn(String)) {
    loop {
        let followed = service.pid();
        if let Err(e) = stream(command, &send).await {
            tracing::warn!("cannot follow the log: {e}");
        }
        await_condition(RETRY, || service.pid().is_some_and(|pid| Some(pid) != followed)).await;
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
