//! The clients of each node, and the executors that own them.
//!
//! A *client* here is one instance of the user's client program. An *executor* sends the operations of one worker of the load, by
//! default to its *home* node.
//!
//! A client is bound to one node. An operation for another node, such as a final read, borrows a client there, so that a
//! run needs one process for each worker, and not one for each worker and node.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use async_trait::async_trait;
use futures_util::future::select_all;
use growler_checker::dynamodb::error_class::ClientFailure;
use growler_checker::history::EventType;
use growler_clock::timeout;
use growler_workloads::external::unsuccessful;
use growler_workloads::workload::{Completion, Executor, Invocation, Service};
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::Instant;

use super::binding::Binding;
use super::client::{Client, Launcher, Trouble};
use crate::interrupt::Interrupt;
use crate::target::{Leader, Route};

/// A client that serves one call at a time.
pub(super) type Shared = Arc<Mutex<Client>>;

/// All clients of a run.
pub(super) struct Pool {
    pub(super) launcher: Arc<Launcher>,
    pub(super) workload: Box<dyn Binding>,
    pub(super) interrupt: Interrupt,
    /// For each node, the client of its recovery probes.
    pub(super) probers: Vec<Shared>,
    /// The executors' clients, with their nodes.
    pub(super) workers: parking_lot::Mutex<Vec<(usize, Weak<Mutex<Client>>)>>,
}

impl Pool {
    /// Creates a client of `node` that others may borrow. It stays in the pool as long as the caller keeps it.
    pub(super) fn add(&self, node: usize) -> Shared {
        let client = Arc::new(Mutex::new(Client::new(&self.launcher, node)));
        let mut workers = self.workers.lock();
        workers.retain(|(_, client)| client.strong_count() > 0);
        workers.push((node, Arc::downgrade(&client)));
        client
    }

    /// Locks a worker's client of `node`: an idle and running one, or else the first busy one to become idle, or else one that
    /// is not running. If no worker has a client there, it uses the client of the node's probes.
    async fn borrow(&self, node: usize) -> OwnedMutexGuard<Client> {
        let of_node = |(at, client): &(usize, Weak<_>)| client.upgrade().filter(|_| *at == node);
        let mut clients: Vec<Shared> = self.workers.lock().iter().filter_map(of_node).collect();
        if clients.is_empty() {
            clients.push(Arc::clone(&self.probers[node]));
        }
        let mut busy = Vec::new();
        for client in &clients {
            match Arc::clone(client).try_lock_owned() {
                Ok(idle) if idle.is_running() => return idle,
                Ok(_) => (),
                Err(_) => busy.push(Arc::clone(client)),
            }
        }
        let awaited = if busy.is_empty() { clients } else { busy };
        select_all(awaited.into_iter().map(|client| Box::pin(client.lock_owned()))).await.0
    }
}

/// The executor of one worker.
pub(super) struct Worker {
    pool: Arc<Pool>,
    home: usize,
    /// The worker's own clients, by node index.
    clients: BTreeMap<usize, Shared>,
    route: Route,
    /// The session of its last call, which may be that of a borrowed client.
    session: parking_lot::Mutex<Option<u64>>,
}

impl Worker {
    pub(super) fn new(pool: &Arc<Pool>, home: usize, client: Shared) -> Self {
        let clients = [(home, client)].into();
        Self { pool: Arc::clone(pool), home, clients, route: Route::EachNode, session: Default::default() }
    }

    /// Creates a worker that follows the leader. It has a client for each node, which starts once that node leads,
    /// because the leader has too few clients for all workers to borrow.
    pub(super) fn following(
        pool: &Arc<Pool>,
        home: usize,
        clients: Vec<Shared>,
        leader: &Arc<Leader>,
    ) -> Self {
        let clients = clients.into_iter().enumerate().collect();
        let route = Route::Leader(Arc::clone(leader));
        Self { pool: Arc::clone(pool), home, clients, route, session: Default::default() }
    }

    fn own_client(&self, node: usize) -> Option<OwnedMutexGuard<Client>> {
        let is_used = nodes_in_use(&self.route, self.home).contains(&node);
        Arc::clone(self.clients.get(&node).filter(|_| is_used)?).try_lock_owned().ok()
    }
}

/// The indexes of the nodes at which a worker needs a client of its own now: the node that `route` sends its requests to, such
/// as the leader, and also `home` if every node must serve strong reads.
pub(super) fn nodes_in_use(route: &Route, home: usize) -> Vec<usize> {
    let entry = route.entry(home);
    let reads_at_home = entry != home && route.is_owed_by_each_node(Service::StrongRead);
    if reads_at_home { vec![entry, home] } else { vec![entry] }
}

#[async_trait]
impl Executor for Worker {
    fn home(&self) -> usize {
        self.home
    }

    async fn prepare(&self) {
        for node in nodes_in_use(&self.route, self.home) {
            // If the client is borrowed, its borrower starts it if necessary.
            let Some(mut client) = self.own_client(node) else { continue };
            tokio::select! {
                biased;
                // `start` records its own failure, and the next operation then fails.
                _ = client.start() => (),
                () = self.pool.interrupt.wait() => (),
            }
        }
    }

    async fn invoke(&self, op: &Invocation) -> Completion {
        let Pool { launcher, workload, .. } = &*self.pool;
        let unsent = |name| unsuccessful(op, EventType::Fail, name, "");
        let Some(call) = workload.call(op) else { return unsent("unsendable") };
        let node = op.node.map_or(self.home, |node| node % launcher.nodes.len());
        let mut client = match self.own_client(node) {
            Some(own) => own,
            None => match timeout(launcher.deadline(), self.pool.borrow(node)).await {
                Ok(borrowed) => borrowed,
                Err(_) => return unsent(ClientFailure::Busy.name()),
            },
        };
        if !client.is_running() && Instant::now() < client.rests_until {
            return unsent(Trouble::NotRunning.name());
        }
        let reply = client.call(&call, launcher.deadline()).await;
        *self.session.lock() = Some(client.session.number);
        match reply {
            Ok(reply) => workload.completion(op, reply),
            Err(e) => {
                let was_sent = matches!(e.trouble, Trouble::Breach(_) | Trouble::Bug);
                unsuccessful(
                    op,
                    if was_sent { EventType::Info } else { EventType::Fail },
                    e.trouble.name(),
                    &e.what,
                )
            }
        }
    }

    fn arrives_again(&self, _op: &Invocation) -> bool {
        false
    }

    fn session(&self) -> Option<u64> {
        *self.session.lock()
    }
}
