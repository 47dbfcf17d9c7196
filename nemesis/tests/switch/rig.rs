//! A switch with three nodes, and sockets inside their namespaces.

use std::fs::File;
use std::net::{Ipv4Addr, UdpSocket};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_nemesis::cluster::{Cluster, Network};
use growler_nemesis::network::switch::SwitchNetwork;
use growler_plan::{Grudge, NodeName};
use nix::sched::{CloneFlags, setns};
use serde_json::Value;

pub(crate) const SOON: Duration = Duration::from_secs(30);

pub(crate) struct Rig(pub(crate) Arc<SwitchNetwork>);

impl Rig {
    pub(crate) async fn new() -> Self {
        Self(Arc::new(SwitchNetwork::create(&nodes(), 1).await.unwrap()))
    }

    /// Opens something in the namespace of the node with this number.
    pub(crate) fn inside<T: Send>(&self, node: usize, open: impl FnOnce(Ipv4Addr) -> T + Send) -> T {
        let mut command = Command::new("cat");
        self.0.run_on(&format!("n{node}"), command.stdin(Stdio::piped()));
        let mut child = command.spawn().unwrap();
        let namespace = File::open(format!("/proc/{}/ns/net", child.id())).unwrap();
        child.wait().unwrap();
        std::thread::scope(|scope| {
            let inside = scope.spawn(|| {
                setns(&namespace, CloneFlags::CLONE_NEWNET).unwrap();
                open(SwitchNetwork::address(node))
            });
            inside.join().unwrap()
        })
    }

    /// A socket on the same port in every node.
    pub(crate) fn udp(&self, node: usize) -> UdpSocket {
        self.inside(node, |_| udp(Ipv4Addr::UNSPECIFIED, 5353))
    }

    pub(crate) fn count(&self, link: &str, counter: &str) -> u64 {
        self.0.counters()[link][counter]
    }
}

impl Cluster for Rig {
    fn nodes(&self) -> Vec<NodeName> {
        nodes()
    }

    fn network(&self) -> Option<&dyn Network> {
        Some(&*self.0)
    }
}

fn nodes() -> Vec<NodeName> {
    ["n1", "n2", "n3"].map(str::to_owned).into()
}

pub(crate) fn udp(address: Ipv4Addr, port: u16) -> UdpSocket {
    let socket = UdpSocket::bind((address, port)).unwrap();
    socket.set_read_timeout(Some(SOON)).unwrap();
    socket
}

pub(crate) fn grudge(value: Value) -> Grudge {
    serde_json::from_value(value).unwrap()
}

/// Whether the condition comes true in time.
pub(crate) fn soon(condition: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + SOON;
    while !condition() {
        if Instant::now() > deadline {
            return false;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    true
}
