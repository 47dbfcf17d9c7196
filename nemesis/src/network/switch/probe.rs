//! Tries out whether the switch works on this machine.

use std::io;
use std::time::Duration;

use growler_plan::Grudge;
use tokio::net::UdpSocket;
use tokio::time::{sleep, timeout};

use super::SwitchNetwork;
use crate::cluster::{Network, Unavailable};
use crate::network::grudge::one_way;

const TRIAL: Duration = Duration::from_secs(10);

/// Cuts a real link between namespaces of its own, and says what it saw. Needs [`crate::namespace::enter`] with a network.
pub async fn probe() -> Result<String, Unavailable> {
    let nodes = ["n1", "n2"].map(str::to_owned);
    let network = SwitchNetwork::build(&nodes, 0, None).await?;
    let cut = one_way(&nodes[..1], &nodes[1..]);
    match timeout(TRIAL, cut_and_heal(&network, &cut)).await {
        Ok(Ok(())) => {
            Ok("a link between two network namespaces dropped packets only while it was cut".to_owned())
        }
        Ok(Err(e)) => Err(Unavailable::new(format!("cannot cut a link between network namespaces: {e}"))),
        Err(_) => Err(Unavailable::new(format!("no packet crossed the switch within {TRIAL:?}"))),
    }
}

async fn cut_and_heal(network: &SwitchNetwork, cut: &Grudge) -> io::Result<()> {
    let bind = |port: usize| {
        let namespace = &network.namespaces[&network.ports[port]];
        let socket = namespace.run(|| std::net::UdpSocket::bind((SwitchNetwork::address(port), 0)))?;
        socket.set_nonblocking(true)?;
        UdpSocket::from_std(socket)
    };
    let (sender, receiver) = (bind(1)?, bind(2)?);
    sender.connect(receiver.local_addr()?).await?;
    network.set_grudge(cut).await.map_err(io::Error::other)?;
    sender.send(b"cut").await?;
    while network.counters()["n1->n2"]["packets_dropped"] == 0 {
        sleep(Duration::from_millis(1)).await;
    }
    network.set_grudge(&Grudge::new()).await.map_err(io::Error::other)?;
    sender.send(b"healed").await?;
    let mut first = [0; 8];
    let length = receiver.recv(&mut first).await?;
    if &first[..length] == b"healed" { Ok(()) } else { Err(io::Error::other("a packet crossed the cut")) }
}
