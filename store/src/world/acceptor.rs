//! Taking TCP connections from whoever comes, whatever the system has left to give.
//!
//! A process that may open no more files cannot take another connection. The next attempt fails as fast as the last
//! one, so a loop that only tries again keeps a processor busy and fills the log. A [`Door`] waits a moment instead,
//! says what is missing once a second at most ([`Seldom`]), and goes on as soon as there is a file to open. The
//! connections that there are do not notice.
//!
//! Time is the host's here, not the node's: what is waited for is the host, and nothing is decided by it.

use std::io;
use std::time::{Duration, Instant};

use nix::sys::socket::{setsockopt, sockopt::TcpUserTimeout};
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};

/// How long to wait before a connection is taken after one could not be.
const PAUSE: Duration = Duration::from_millis(50);

/// How long the other side may leave unread what it was sent, before the connection ends, in milliseconds.
const UNREAD_MS: u32 = 60_000;

/// A listener that only ever gives connections.
#[derive(Debug)]
pub(crate) struct Door {
    listener: TcpListener,
    trouble: Seldom,
}

impl Door {
    pub(crate) fn new(listener: TcpListener) -> Self {
        Self { listener, trouble: Seldom::default() }
    }

    /// The next connection. Nothing is lost when this is given up and asked again.
    pub(crate) async fn next(&self) -> TcpStream {
        loop {
            match self.listener.accept().await {
                Ok((stream, _)) => {
                    if let Err(error) = set_up(&stream) {
                        tracing::debug!(%error, "a connection keeps the system's settings");
                    }
                    return stream;
                }
                Err(error) => {
                    if self.trouble.is_due() {
                        tracing::warn!(
                            "no connection can be taken: {error}; it is tried again and again, and those that there are \
                             go on. If too many files are open, raise the limit (`ulimit -n`)"
                        );
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }

    pub(crate) fn listener(&self) -> &TcpListener {
        &self.listener
    }
}

fn set_up(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    Ok(setsockopt(stream, TcpUserTimeout, &UNREAD_MS)?)
}

/// Lets something be said once a second, however often strangers make it happen.
#[derive(Debug, Default)]
pub(crate) struct Seldom(Mutex<Option<Instant>>);

impl Seldom {
    /// Whether it may be said now; if so, it counts as said.
    pub(crate) fn is_due(&self) -> bool {
        let mut last = self.0.lock();
        let is_due = last.is_none_or(|last| last.elapsed() >= Duration::from_secs(1));
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_happens_often_is_said_once() {
        let seldom = Seldom::default();
        assert_eq!([seldom.is_due(), seldom.is_due(), seldom.is_due()], [true, false, false]);
        *seldom.0.lock() = Instant::now().checked_sub(Duration::from_secs(1));
        assert!(seldom.is_due());
    }
}
