//! Opens a TCP connection to any address of a host name.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::net::{TcpStream, lookup_host};

const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Connects to `HOST:PORT`.
pub(crate) async fn dial(authority: &str) -> io::Result<TcpStream> {
    let addresses: Vec<_> = lookup_host(authority).await?.collect();
    connect_any(&addresses).await
}

/// Connects to the first address that accepts. As in RFC 8305, a silent one delays the next only briefly.
async fn connect_any(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut untried = addresses.iter().copied();
    let mut attempts = FuturesUnordered::new();
    let mut error = io::Error::other("the host name resolves to no address");
    loop {
        attempts.extend(untried.next().map(TcpStream::connect));
        match tokio::time::timeout(ATTEMPT_DELAY, attempts.next()).await {
            Ok(Some(Ok(stream))) => return Ok(stream),
            // A refusal says more than an address family without a route.
            Ok(Some(Err(e))) if error.kind() != io::ErrorKind::ConnectionRefused => error = e,
            Ok(None) => return Err(error),
            Ok(Some(Err(_))) | Err(_) => (),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpSocket;

    use super::*;

    fn bound() -> TcpSocket {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        socket
    }

    #[tokio::test]
    async fn neither_a_refusing_nor_a_silent_address_hides_the_next() {
        let refusing = bound();
        let open = bound().listen(8).unwrap();
        // A full backlog drops further handshakes.
        let silent = bound().listen(0).unwrap();
        let _queued = TcpStream::connect(silent.local_addr().unwrap()).await.unwrap();

        let addresses = [refusing.local_addr(), silent.local_addr(), open.local_addr()].map(Result::unwrap);
        assert_eq!(connect_any(&addresses).await.unwrap().peer_addr().unwrap(), addresses[2]);
        assert_eq!(connect_any(&addresses[..1]).await.unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
    }
}
