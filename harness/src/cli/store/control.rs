//! The socket in the data directory at which `growler store` takes requests from its owner: one JSON line each way.

use std::fs::{self, Permissions};
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;

use crate::platform::with_socket;
use crate::spec::StoreNode;

const SOCKET: &str = "control.sock";
/// The most bytes of a line.
const LONGEST: u64 = 1 << 20;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Nodes,
    Add { zone: Option<String>, cell: Option<String> },
    Remove { node: String },
}

/// The store's nodes after a request, in the order in which they were added.
pub(super) type Response = Result<Vec<NodeStatus>, String>;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct NodeStatus {
    pub(super) node: StoreNode,
    pub(super) url: String,
    pub(super) peer: SocketAddr,
    pub(super) is_running: bool,
}

fn connect(data: &Path) -> io::Result<std::os::unix::net::UnixStream> {
    with_socket(data, SOCKET, std::os::unix::net::UnixStream::connect)
}

/// Whether a store is running in this directory.
pub(super) fn is_served(data: &Path) -> bool {
    connect(data).is_ok()
}

pub(super) async fn request(data: &Path, request: &Request) -> anyhow::Result<Vec<NodeStatus>> {
    let stream = connect(data).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => {
            anyhow!("no store is running in {}", data.display())
        }
        io::ErrorKind::PermissionDenied => anyhow!("the store in {} belongs to another user", data.display()),
        _ => anyhow!("cannot reach the store in {}: {error}", data.display()),
    })?;
    stream.set_nonblocking(true)?;
    let mut stream = UnixStream::from_std(stream)?;
    ensure!(is_own(&stream), "the store in {} belongs to another user", data.display());
    send(&mut stream, request).await?;
    let response: Response =
        receive(&mut stream, RESPONSE_TIMEOUT).await.context("the store did not respond")?;
    response.map_err(anyhow::Error::msg)
}

pub(super) struct Listener {
    listener: UnixListener,
    socket: PathBuf,
}

impl Listener {
    /// Binds the control socket in `data`, for this user only. It replaces an existing socket: the caller's nodes hold the
    /// directory's locks, so only a killed store can have left one.
    pub(super) fn bind(data: &Path) -> io::Result<Self> {
        let socket = data.join(SOCKET);
        if socket.symlink_metadata().is_ok_and(|found| found.file_type().is_socket()) {
            let _ = fs::remove_file(&socket);
        }
        let listener = Self { listener: with_socket(data, SOCKET, UnixListener::bind)?, socket };
        fs::set_permissions(&listener.socket, Permissions::from_mode(0o600))?;
        Ok(listener)
    }

    /// Waits for a connection, and returns its request and the stream for the response. Fails if the peer is another user, or
    /// sends no valid request in time.
    pub(super) async fn accept(&self) -> anyhow::Result<(Request, UnixStream)> {
        let (mut stream, _) = self.listener.accept().await?;
        // Check the peer too, since the socket's mode is restricted only after it has been created.
        ensure!(is_own(&stream), "a connection from another user");
        Ok((receive(&mut stream, REQUEST_TIMEOUT).await?, stream))
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.socket);
    }
}

fn is_own(stream: &UnixStream) -> bool {
    stream.peer_cred().is_ok_and(|peer| peer.uid() == nix::unistd::geteuid().as_raw())
}

pub(super) async fn send(stream: &mut UnixStream, message: &impl Serialize) -> anyhow::Result<()> {
    Ok(stream.write_all(format!("{}\n", serde_json::to_string(message)?).as_bytes()).await?)
}

async fn receive<T: DeserializeOwned>(stream: &mut UnixStream, within: Duration) -> anyhow::Result<T> {
    let mut line = String::new();
    timeout(within, BufReader::new(stream.take(LONGEST)).read_line(&mut line)).await??;
    ensure!(!line.is_empty(), "the connection was closed");
    Ok(serde_json::from_str(&line)?)
}
