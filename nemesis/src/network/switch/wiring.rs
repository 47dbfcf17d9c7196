//! Network namespaces, and the veth pairs that connect them to the switch.
//!
//! There is no ARP, so nothing has to be resolved again after a heal: every `eth0` has the same hardware address, to which Linux also
//! sends when ARP is off. The switch's ends have other addresses, so its own kernel ignores the packets.

use std::fs::{self, File};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use futures_util::TryStreamExt;
use nix::errno::Errno;
use nix::libc;
use nix::sched::{CloneFlags, setns, unshare};
use rtnetlink::packet_route::link::{InfoData, InfoVeth, LinkFlags};
use rtnetlink::{Handle, LinkUnspec, LinkVeth, RouteMessageBuilder};

use crate::cluster::Unavailable;
use crate::namespace::{configure, loopback_up, refused};

const INTERFACE: &str = "eth0";
/// Above those of the tunnel devices that some kernels add to every namespace.
const INTERFACE_INDEX: u32 = 100;
const HARDWARE_ADDRESS: [u8; 6] = [2, 0, 10, 77, 0, 0];
const LINK_TIMEOUT: Duration = Duration::from_secs(10);
const ETHTOOL_STXCSUM: u32 = 0x17;

/// Settings of each namespace, under /proc/sys/net. One that this kernel lacks or a container protects is left out.
const SYSCTLS: [(&str, &str); 6] = [
    // TCP doubles its pause after each lost retransmission, so a connection could stay silent after a heal for as long as it was cut.
    // That would use up the calm between faults, and count as the system's recovery time. Linux 6.15 can cap the pause.
    ("ipv4/tcp_rto_max_ms", "1000"),
    // With that cap, TCP would give up after 15 s. These keep its timeout at minutes.
    ("ipv4/tcp_retries2", "255"),
    ("ipv4/tcp_syn_retries", "127"),
    // New connections must not inherit the round-trip times of a fault that is over.
    ("ipv4/tcp_no_metrics_save", "1"),
    ("ipv4/ip_unprivileged_port_start", "0"),
    // The switch carries IPv4 only, so nodes must not find an IPv6 address to advertise. The loopback keeps its own.
    ("ipv6/conf/default/disable_ipv6", "1"),
];

/// Keeps a network namespace alive.
#[derive(Debug, Clone)]
pub(super) struct NetworkNamespace(Arc<File>);

impl NetworkNamespace {
    pub(super) fn create() -> Result<Self, Unavailable> {
        let create = || {
            unshare(CloneFlags::CLONE_NEWNET)?;
            Self::current()
        };
        on_new_thread(create).map_err(|e| refused("create a network namespace", e))
    }

    fn current() -> io::Result<Self> {
        Ok(Self(Arc::new(File::open("/proc/thread-self/ns/net")?)))
    }

    /// Runs a short function inside. Sockets that it opens stay there.
    pub(super) fn run<T: Send>(&self, function: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        on_new_thread(|| {
            setns(&self.0, CloneFlags::CLONE_NEWNET)?;
            function()
        })
    }

    /// Makes the command start in the namespace, or fail if there is none.
    #[allow(unsafe_code)]
    pub(super) fn enter_at_start(namespace: Option<Self>, command: &mut Command) {
        let hook = move || Ok(setns(&namespace.as_ref().ok_or(Errno::ENODEV)?.0, CloneFlags::CLONE_NEWNET)?);
        // SAFETY: between fork and exec, the hook makes one system call, and neither allocates nor locks.
        unsafe {
            command.pre_exec(hook);
        }
    }

    /// A connection that configures this namespace. It closes with the handle.
    fn netlink(&self) -> io::Result<Handle> {
        let runtime = tokio::runtime::Handle::current();
        self.run(|| {
            let _runtime = runtime.enter();
            let (connection, handle, _) = rtnetlink::new_connection()?;
            runtime.spawn(connection);
            Ok(handle)
        })
    }
}

fn on_new_thread<T: Send>(function: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().spawn_scoped(scope, function)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// The claim on this process's own namespace, which can be connected to one switch at a time.
#[derive(Debug)]
pub(super) struct Hub(());

static HUB_CLAIMED: AtomicBool = AtomicBool::new(false);

impl Hub {
    pub(super) fn claim() -> Result<Self, Unavailable> {
        if HUB_CLAIMED.swap(true, Ordering::SeqCst) {
            return Err(Unavailable::new("this process already runs a cluster in network namespaces"));
        }
        Ok(Self(()))
    }

    /// Connects this process to port 0. The first address is its default source.
    pub(super) async fn connect(
        &self,
        switch: &NetworkNamespace,
        addresses: &[Ipv4Addr],
    ) -> Result<(), Unavailable> {
        let failed = |e| refused("configure a network namespace", e);
        let namespace = NetworkNamespace::current().map_err(failed)?;
        // The kernel removes the link to an earlier switch only some time after that is gone.
        let _ = namespace.netlink().map_err(failed)?.link().del(INTERFACE_INDEX).execute().await;
        connect(switch, 0, &namespace, addresses).await
    }
}

impl Drop for Hub {
    fn drop(&mut self) {
        HUB_CLAIMED.store(false, Ordering::SeqCst);
    }
}

/// The index of a port's interface in the switch's namespace.
pub(super) fn port_index(port: usize) -> u32 {
    INTERFACE_INDEX + 1 + port as u32
}

/// Gives the namespace an interface with these addresses, at a port of the switch.
pub(super) async fn connect(
    switch: &NetworkNamespace,
    port: usize,
    namespace: &NetworkNamespace,
    addresses: &[Ipv4Addr],
) -> Result<(), Unavailable> {
    let connected = async {
        namespace.run(|| {
            for (name, value) in SYSCTLS {
                if let Err(e) = fs::write(format!("/proc/sys/net/{name}"), value) {
                    tracing::debug!("cannot set net/{name}: {e}");
                }
            }
            loopback_up()
        })?;
        let (outer, inner) = (switch.netlink()?, namespace.netlink()?);
        add_pair(&outer, port, namespace).await.map_err(os_error)?;
        namespace.run(disable_offloads)?;
        bring_up(&inner, addresses).await.map_err(os_error)?;
        running(&outer, port_index(port)).await.map_err(os_error)?;
        running(&inner, INTERFACE_INDEX).await.map_err(os_error)
    };
    let connected = tokio::time::timeout(LINK_TIMEOUT, connected).await;
    connected.unwrap_or_else(|late| Err(late.into())).map_err(|e| refused("create a veth link", e))
}

async fn add_pair(
    switch: &Handle,
    port: usize,
    namespace: &NetworkNamespace,
) -> Result<(), rtnetlink::Error> {
    let peer = LinkUnspec::new_with_name(INTERFACE)
        .index(INTERFACE_INDEX)
        .address(HARDWARE_ADDRESS.to_vec())
        .setns_by_fd(namespace.0.as_raw_fd());
    let pair = LinkVeth::new(&format!("port{port}"), INTERFACE)
        .set_info_data(InfoData::Veth(InfoVeth::Peer(peer.build())))
        .index(port_index(port))
        .up();
    switch.link().add(pair.build()).execute().await
}

async fn bring_up(netlink: &Handle, addresses: &[Ipv4Addr]) -> Result<(), rtnetlink::Error> {
    netlink.link().set(LinkUnspec::new_with_index(INTERFACE_INDEX).arp(false).up().build()).execute().await?;
    for address in addresses {
        netlink.address().add(INTERFACE_INDEX, (*address).into(), 24).execute().await?;
    }
    // There is no default route, so that connections to the outside fail at once.
    let multicast = RouteMessageBuilder::<Ipv4Addr>::new()
        .destination_prefix(Ipv4Addr::new(224, 0, 0, 0), 4)
        .output_interface(INTERFACE_INDEX);
    netlink.route().add(multicast.build()).execute().await
}

/// An interface discards packets until the kernel has noticed its carrier.
async fn running(netlink: &Handle, index: u32) -> Result<(), rtnetlink::Error> {
    loop {
        let links: Vec<_> = netlink.link().get().match_index(index).execute().try_collect().await?;
        if links.iter().any(|link| link.header.flags.contains(LinkFlags::Running)) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Makes the kernel compute checksums, and with that split large segments, before packets reach the switch.
#[allow(unsafe_code)]
fn disable_offloads() -> io::Result<()> {
    let mut setting = [ETHTOOL_STXCSUM, 0];
    let argument = libc::__c_anonymous_ifr_ifru { ifru_data: setting.as_mut_ptr().cast() };
    // SAFETY: this command takes a pointer to a `struct ethtool_value`, two 32-bit words, which outlive the call.
    unsafe { configure(INTERFACE, libc::SIOCETHTOOL as libc::Ioctl, argument) }
}

fn os_error(error: rtnetlink::Error) -> io::Error {
    match error {
        rtnetlink::Error::NetlinkError(message) => message.to_io(),
        other => io::Error::other(other),
    }
}
