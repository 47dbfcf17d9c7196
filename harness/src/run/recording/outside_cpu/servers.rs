//! Finds the processes of nodes that are not growler's descendants. Their CPU use must not count as outside load, or a
//! node's own load would excuse its slowness.
//!
//! They are the processes that listen on the nodes' ports, their descendants, and in turn those that these connect to,
//! such as peers and the server behind a proxy.
//!
//! A part of the server that is reached otherwise, as through a Unix socket, counts as outside. Nothing is excused while a node
//! that growler did not start is down, or if the server connects to another machine or is the program that started growler.
//!
//! None of this applies to a Compose stack, whose processes are found by their [`containers`].

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::time::Duration;

use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::platform::proc_net::{add_inodes, read_table};
use procfs_core::net::{TcpNetEntry, TcpState};

use super::containers;
use super::processes::Processes;
use crate::target::{OwnCluster, System};

/// Name prefixes of programs that forward connections into containers, where the search cannot follow them.
const FORWARDERS: [&str; 9] =
    ["docker", "com.docker", "rootless", "slirp4netns", "pasta", "passt", "conmon", "gvproxy", "qemu"];

/// How long the result of a search for an externally managed server stays valid, unless one of its processes ends.
const SEARCH_LASTS: Duration = Duration::from_secs(20);

/// Caches the last search for the servers. A search reads the descriptors of every process, which is costly on a busy machine.
#[derive(Default)]
pub(super) struct Search {
    at: Option<Duration>,
    /// The process IDs that the last successful search found.
    found: BTreeSet<u32>,
    has_failed: bool,
}

impl Search {
    pub(super) fn known(&self) -> &BTreeSet<u32> {
        &self.found
    }

    /// The IDs of the servers' processes, or `None` if they cannot all be identified. It searches only if the
    /// cached result is out of date at `now`, the time since the run began.
    pub(super) fn servers(
        &mut self,
        location: &Location,
        root: &Path,
        processes: &Processes,
        now: Duration,
    ) -> Option<&BTreeSet<u32>> {
        if !self.is_current(location, processes, now) {
            let found = match location {
                Location::Ports(ports) => ports.servers(root, processes),
                Location::Containers(ids) => containers::processes_of(ids, root, processes),
            };
            self.at = Some(now);
            self.has_failed = found.is_none();
            self.found = found.unwrap_or_else(|| std::mem::take(&mut self.found));
        }
        (!self.has_failed).then_some(&self.found)
    }

    /// Whether the cached result is still valid. It never is for nodes that growler starts, since faults restart those.
    fn is_current(&self, location: &Location, processes: &Processes, now: Duration) -> bool {
        let is_foreign = matches!(location, Location::Ports(ports) if ports.is_foreign);
        let is_recent = self.at.is_some_and(|at| now < at + SEARCH_LASTS);
        is_foreign && is_recent && self.found.iter().all(|id| processes.has(*id))
    }
}

/// Where to look for the servers' processes.
pub(super) enum Location {
    Ports(Ports),
    /// The full IDs of a Compose stack's containers.
    Containers(Vec<String>),
}

impl Location {
    /// `None` if a node may be on another machine.
    pub(super) fn of(system: &System) -> Option<Self> {
        match system.own_cluster().and_then(OwnCluster::container_ids) {
            Some(ids) => Some(Self::Containers(ids.to_vec())),
            None => Ports::of(system).map(Self::Ports),
        }
    }
}

/// The loopback ports at which the nodes listen.
pub(super) struct Ports {
    numbers: BTreeSet<u16>,
    /// Whether any node is externally managed. If such a node is not listening, it may be starting as an unknown process.
    is_foreign: bool,
}

impl Ports {
    /// Collects the ports of the system's endpoints. `None` if a node that does not descend from growler has no loopback
    /// endpoint.
    fn of(system: &System) -> Option<Self> {
        let is_foreign = system.is_foreign();
        let mut numbers = BTreeSet::new();
        // The bundled nodes are children. Other nodes that growler starts may have addresses in namespaces.
        for endpoint in system.endpoints().iter().filter(|_| !matches!(system, System::Bundled(_))) {
            let url = reqwest::Url::parse(&endpoint.url).ok().filter(|_| endpoint.is_loopback());
            match url.and_then(|url| url.port_or_known_default()) {
                None if is_foreign => return None,
                port => numbers.extend(port),
            }
        }
        Some(Self { numbers, is_foreign })
    }

    /// The IDs of the servers' processes that do not descend from growler, found through `proc` under `root`. `None` if some
    /// of the nodes' work may be done by processes that cannot be identified.
    fn servers(&self, root: &Path, processes: &Processes) -> Option<BTreeSet<u32>> {
        let mut servers = BTreeSet::new();
        if self.numbers.is_empty() {
            return Some(servers);
        }
        let proc = root.join("proc");
        let sockets = sockets(&proc);
        let listeners: Vec<_> = sockets.iter().filter(|socket| socket.state == TcpState::Listen).collect();
        let is_open = |port: &u16| listeners.iter().any(|listener| listener.local_address.port() == *port);
        if self.is_foreign && !self.numbers.iter().all(is_open) {
            return None;
        }
        let held: BTreeMap<u32, _> = processes.ids().map(|id| (id, socket_inodes(&proc, id))).collect_tree();
        // Repeat until no port is new: add the owners of the known ports, then the ports that those connect to.
        let (ours, mut ports) = (processes.tree([processes.own_id]), self.numbers.clone());
        loop {
            for listener in listeners.iter().filter(|listener| ports.contains(&listener.local_address.port()))
            {
                let mut owners = held.iter().filter(|(_, held)| held.contains(&listener.inode)).peekable();
                // Give up if a listener has no visible owner: another user's descriptors cannot be read.
                owners.peek()?;
                servers.extend(owners.map(|(id, _)| *id).filter(|id| !ours.contains(id)));
            }
            servers = processes.tree(servers);
            // Give up behind a forwarder, or if a server is growler's ancestor, whose descendants may be anything.
            if servers.contains(&processes.own_id) || servers.iter().any(|id| is_forwarder(&proc, *id)) {
                return None;
            }
            // A node that growler started may be a proxy too.
            let followed = servers.iter().chain(ours.iter().filter(|&&id| id != processes.own_id));
            let inodes: BTreeSet<&u64> = followed.filter_map(|id| held.get(id)).flatten().collect();
            let known = ports.len();
            for socket in
                sockets.iter().filter(|s| inodes.contains(&s.inode) && !is_open(&s.local_address.port()))
            {
                let (address, port) = (socket.remote_address.ip(), socket.remote_address.port());
                if !address.is_loopback() && address != socket.local_address.ip() {
                    return None;
                }
                ports.insert(port);
            }
            if ports.len() == known {
                return Some(servers);
            }
        }
    }
}

/// The TCP sockets that listen or are connected.
fn sockets(proc: &Path) -> Vec<TcpNetEntry> {
    let all = ["tcp", "tcp6"].into_iter().flat_map(|name| read_table(proc, name));
    all.filter(|socket| matches!(socket.state, TcpState::Listen | TcpState::Established)).collect()
}

/// Empty if the process has ended, or is another user's.
fn socket_inodes(proc: &Path, id: u32) -> BTreeSet<u64> {
    let mut inodes = BTreeSet::new();
    let _ = add_inodes(&proc.join(id.to_string()), &mut inodes);
    inodes
}

fn is_forwarder(proc: &Path, id: u32) -> bool {
    let name = fs::read(proc.join(format!("{id}/comm"))).unwrap_or_default();
    FORWARDERS.iter().any(|forwarder| name.starts_with(forwarder.as_bytes()))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::os::fd::OwnedFd;
    use std::process::Command;

    use super::super::processes::tests::machine;
    use super::*;

    const ANY: &str = "00000000:0000";

    /// The servers of port 1, given each socket's owner, local port and remote address. Process 2 started us, 11 is our
    /// child, 21 is that of 20, 40 is a forwarder, and the descriptors of 99 cannot be read.
    fn servers(is_foreign: bool, sockets: &[(u32, u16, &str)]) -> Option<Vec<u32>> {
        let line = |(inode, (_, port, remote)): (usize, &(u32, u16, &str))| {
            let state = if *remote == ANY { "0A" } else { "01" };
            format!("{inode}: 0100007F:{port:04X} {remote} {state} 0:0 0:0 0 0 0 {inode} 1\n")
        };
        let table = String::from("header\n") + &sockets.iter().enumerate().map(line).collect::<String>();
        let parents = [(2, 1), (10, 2), (11, 10), (20, 1), (21, 20), (30, 1), (40, 1), (50, 1), (99, 1)];
        let files = [("proc/net/tcp", &*table), ("proc/40/comm", "docker-proxy\n")];
        let root = machine(&parents.map(|(id, parent)| [id, parent, 0, 0]), &files);
        for (inode, (owner, ..)) in sockets.iter().enumerate().filter(|(_, socket)| socket.0 != 99) {
            let descriptors = root.path().join(format!("proc/{owner}/fd"));
            fs::create_dir_all(&descriptors).unwrap();
            std::os::unix::fs::symlink(format!("socket:[{inode}]"), descriptors.join(inode.to_string()))
                .unwrap();
        }
        let processes = Processes::read(&root.path().join("proc")).unwrap();
        Some(
            Ports { numbers: [1].into(), is_foreign }.servers(root.path(), &processes)?.into_iter().collect(),
        )
    }

    #[test]
    fn a_server_includes_its_children_and_what_it_connects_to_but_not_its_clients() {
        let sockets = [
            (20, 1, ANY),
            (20, 1, "0A00000A:9000"),
            (21, 700, "0000000000000000FFFF00000100007F:0002"),
            (30, 2, ANY),
            (50, 3, ANY),
            (50, 701, "0100007F:0001"),
        ];
        assert_eq!(servers(true, &sockets), Some(vec![20, 21, 30]));
        assert_eq!(servers(false, &[(11, 1, ANY), (11, 700, "0100007F:0002"), (30, 2, ANY)]), Some(vec![30]));
        assert_eq!(servers(false, &[(11, 1, ANY), (11, 700, "0A00000A:0050")]), None, "our node is a tunnel");
        assert_eq!(servers(false, &[]), Some(vec![]), "our node is down");
    }

    #[test]
    fn nothing_is_found_if_a_part_of_the_server_is_unknown() {
        for (why, sockets) in [
            ("it is down", &[(20, 2, ANY)][..]),
            ("another user's", &[(99, 1, ANY)]),
            ("in a container", &[(40, 1, ANY)]),
            ("our ancestor", &[(2, 1, ANY)]),
            ("a tunnel", &[(20, 1, ANY), (20, 700, "0A00000A:0016")]),
            ("a proxy for another user's", &[(20, 1, ANY), (20, 700, "0100007F:0002"), (99, 2, ANY)]),
        ] {
            assert_eq!(servers(true, sockets), None, "{why}");
        }
        assert_eq!(servers(false, &[(40, 1, ANY)]), None, "our node's command starts a container");
    }

    #[test]
    fn the_owner_of_a_real_socket_is_found() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut child = Command::new("sleep").arg("600").stdin(OwnedFd::from(listener)).spawn().unwrap();
        let held = socket_inodes(Path::new("/proc"), child.id());
        let found = sockets(Path::new("/proc")).into_iter().find(|socket| held.contains(&socket.inode));
        child.kill().and_then(|()| child.wait()).unwrap();
        assert_eq!(
            found.map(|socket| (socket.local_address, socket.state)),
            Some((([127, 0, 0, 1], port).into(), TcpState::Listen))
        );
    }
}
