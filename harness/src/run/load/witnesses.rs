//! Witness keys: keys that are written or deleted around the steps of a scenario, and from then on only read.
//!
//! The ordinary load overwrites a lost write within seconds, or hides it behind a timeout on the same key. A witness
//! has one write, and perhaps one delete, so a loss stays visible. Its operations are recorded and checked like all
//! others. A *sweep* reads the latest witnesses back.
//!
//! Witnesses have clients of their own, which are idle otherwise. So they also notice a failover while the workers
//! still wait for the old leader. A job that finds no idle client is dropped.
//!
//! The workloads of registers, sets, carts, counters and lists have witnesses, and so do `upsert` and an external
//! client's `rw-register`. In `mutex`, their clients take fresh locks instead. A run with a spending cap has none.
//!
//! A *scenario* is a short sequence of faults that waits for the cluster's reactions. A *job* is one task for a witness client:
//! to write a new witness, or to read one.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use growler_checker::history::EventType;
use growler_nemesis::fault::outage::Outage;
use growler_nemesis::scenario::messages::WitnessOrder;
use growler_workloads::dynamodb::exchange;
use growler_workloads::workload::{BACK_OFF, Executor, Generator, Invocation, Service, Witness};
use parking_lot::Mutex;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;

use super::process_ids::Processes;
use super::{Load, Member};

/// How many witnesses a step of a scenario writes at its start. It also limits the jobs of one kind that start together.
const WRITES: usize = 4;
/// The most witnesses that a step of a scenario deletes.
const DELETES: usize = 2;

/// How many of the latest written and deleted witnesses a sweep reads. The final reads cover all.
const SWEPT_WRITES: usize = 32;
const SWEPT_DELETES: usize = 12;

/// A sweep gives up on a key after this many reads.
const ATTEMPTS: u8 = 3;

/// The interval between writes is the step's age divided by this, so that a long step creates few keys.
const AGE_DIVISOR: u32 = 10;
const INTERVAL_MIN: Duration = Duration::from_millis(80);

#[derive(Clone, Copy)]
enum Job {
    Write,
    /// Reads the nth latest witness.
    Read(usize),
    /// Reads the nth latest deleted witness, which a stale node would still have.
    ReadDeleted(usize),
    Sweep,
}

/// The acknowledged witnesses, the latest first.
#[derive(Default)]
struct Keys {
    written: VecDeque<Witness>,
    count: usize,
    /// How many more this step deletes. Each delete follows a successful write, so that none is spent on a timeout.
    deletes_left: usize,
    /// The read operations of the deleted witnesses.
    deleted: VecDeque<Invocation>,
    /// The reads that the sweep has yet to make, each with its number of failed attempts.
    unread: VecDeque<(Invocation, u8)>,
    open_sweep_reads: usize,
}

#[derive(Clone, Copy)]
struct Stream {
    order: WitnessOrder,
    since: Instant,
    due: Instant,
    turn: usize,
}

struct Handle {
    jobs: UnboundedSender<Job>,
    is_busy: Arc<AtomicBool>,
}

/// Assigns witness jobs to their clients, which end when this is dropped.
pub(crate) struct Witnesses {
    load: Arc<Load>,
    keys: Arc<Mutex<Keys>>,
    /// The clients of each node.
    clients: Vec<Vec<Handle>>,
    stream: Mutex<Stream>,
}

impl Witnesses {
    /// Spawns a task into `workers` for each of `members`, the witness clients. They are idle until they get a job.
    pub(super) fn start(load: &Arc<Load>, members: Vec<Member>, workers: &mut JoinSet<()>) -> Self {
        let keys = Arc::<Mutex<Keys>>::default();
        let mut clients: Vec<Vec<Handle>> = load.nodes().iter().map(|_| Vec::new()).collect();
        for (number, processes, executor) in members {
            let (jobs, queue) = unbounded_channel();
            let is_busy = Arc::<AtomicBool>::default();
            clients[executor.home()].push(Handle { jobs, is_busy: Arc::clone(&is_busy) });

            let client =
                Client { load: Arc::clone(load), keys: Arc::clone(&keys), number, processes, executor };
            workers.spawn(exchange::capturing(client.work(queue, is_busy)));
        }

        let now = Instant::now();
        let stream = Mutex::new(Stream { order: WitnessOrder::Rest, since: now, due: now, turn: 0 });
        Self { load: Arc::clone(load), keys, clients, stream }
    }

    pub(crate) fn order(&self, order: WitnessOrder) {
        let now = Instant::now();
        let mut stream = self.stream.lock();
        *stream = Stream { order, since: now, due: now, ..*stream };
        self.keys.lock().unread.clear();

        match order {
            WitnessOrder::Rest => (),
            WitnessOrder::Read => self.keys.lock().begin_sweep(),
            WitnessOrder::Write | WitnessOrder::Flood => {
                self.keys.lock().allow_deletes();
                (1..WRITES).for_each(|_| self.assign_in_turn(&mut stream, Service::Write, Job::Write));
                self.assign_to_isolated(
                    Job::Write,
                    if order == WitnessOrder::Flood { usize::MAX } else { WRITES },
                );
            }
        }
    }

    /// Assigns the jobs that the scenario's current order calls for now: the next reads of a sweep, or periodically a new
    /// witness's write and reads of the latest one. Call it regularly.
    pub(crate) fn tick(&self) {
        let now = Instant::now();
        let mut stream = self.stream.lock();
        match stream.order {
            WitnessOrder::Read => {
                let unread = self.keys.lock().unread.len();
                (0..unread.min(WRITES))
                    .for_each(|_| self.assign_in_turn(&mut stream, Service::StrongRead, Job::Sweep));
            }
            WitnessOrder::Write | WitnessOrder::Flood if now >= stream.due => {
                // Three operations in each interval take at most half of `--rate`.
                stream.due = now
                    + ((now - stream.since) / AGE_DIVISOR)
                        .max(INTERVAL_MIN)
                        .max(self.load.arrival_interval() * 6);
                self.assign_in_turn(&mut stream, Service::Write, Job::Write);
                // A new leader may not have applied its predecessor's last commit.
                self.assign_in_turn(&mut stream, Service::StrongRead, Job::Read(0));
                // Read at isolated nodes too, since their ordinary clients are soon all waiting for writes.
                self.assign_to_isolated(Job::Read(0), 1);
                stream.turn += 1;
            }
            _ => (),
        }
    }

    /// Forgets all witnesses so far, so that none of them is read or deleted again.
    pub(crate) fn forget(&self) {
        let keys = &mut *self.keys.lock();
        keys.written.clear();
        keys.deleted.clear();
        keys.unread.clear();
    }

    /// Whether a witness has ever been acknowledged.
    pub(crate) fn has_any(&self) -> bool {
        self.keys.lock().count > 0
    }

    pub(crate) fn is_reading(&self) -> bool {
        let keys = self.keys.lock();
        !keys.unread.is_empty() || keys.open_sweep_reads > 0
    }

    /// Sends writes and reads to nodes that are about to return, so that these requests are waiting there at the heal.
    pub(super) fn precede_return(&self, nodes: &[usize]) {
        for node in nodes {
            for nth in 0..WRITES {
                self.assign(*node, Job::ReadDeleted(nth), 0);
                self.assign(*node, Job::Write, 0);
                self.assign(*node, Job::Read(nth), 0);
            }
        }
    }

    fn assign_to_isolated(&self, job: Job, count: usize) {
        let isolated = self.load.source.lock().outages.with_only(Some(Outage::CutOff), self.clients.len());
        for node in isolated {
            let clients = self.clients[node].len();
            // Keep a third of the clients idle for the node's return.
            (0..count.min(clients)).for_each(|_| self.assign(node, job, clients.div_ceil(3)));
        }
    }

    /// Gives a job to the next node without an outage that serves this kind of request. Drops it if there is none.
    fn assign_in_turn(&self, stream: &mut Stream, service: Service, job: Job) {
        let mut nodes = self.load.source.lock().outages.with_only(None, self.clients.len());
        let route = &self.load.route;
        nodes.retain(|node| route.is_owed_by_each_node(service) || route.entry(*node) == *node);

        stream.turn += 1;
        if !nodes.is_empty() {
            self.assign(nodes[stream.turn % nodes.len()], job, 0);
        }
    }

    /// Gives a job to the node's first idle client, so that few client processes start. The job is dropped unless
    /// `spare` other clients remain idle.
    fn assign(&self, node: usize, job: Job, spare: usize) {
        let mut idle = self.clients[node].iter().filter(|client| !client.is_busy.load(Ordering::Relaxed));
        if let Some(client) = idle.next().filter(|_| idle.count() >= spare) {
            client.is_busy.store(true, Ordering::Relaxed);
            // The client's task has ended only if the run was aborted.
            let _ = client.jobs.send(job);
        }
    }
}

impl Keys {
    fn begin_sweep(&mut self) {
        let reads = self.deleted.iter().chain(self.written.iter().map(|witness| &witness.read));
        self.unread = reads.map(|read| (read.clone(), 0)).collect();
    }

    /// Adds an acknowledged witness, and keeps only the latest `SWEPT_WRITES`. Every second one is never deleted, since a delete
    /// would hide the loss of its write.
    fn add(&mut self, mut witness: Witness) {
        self.count += 1;
        witness.delete.take_if(|_| self.count.is_multiple_of(2));
        self.written.push_front(witness);
        self.written.truncate(SWEPT_WRITES);
    }

    /// Sets the number of deletes for a scenario's step that begins: at most `DELETES`, and no more than there are deletable
    /// witnesses now, so that it deletes only those of earlier steps.
    fn allow_deletes(&mut self) {
        self.deletes_left =
            self.written.iter().filter(|witness| witness.delete.is_some()).take(DELETES).count();
    }

    /// Takes the oldest deletable witness, since all nodes are likely to have it. `None` once the step has used up its deletes.
    fn take_deletable(&mut self) -> Option<Witness> {
        self.deletes_left = self.deletes_left.checked_sub(1)?;
        let oldest = self.written.iter().rposition(|witness| witness.delete.is_some())?;
        self.written.remove(oldest)
    }
}

struct Client {
    load: Arc<Load>,
    keys: Arc<Mutex<Keys>>,
    number: u64,
    processes: Processes,
    executor: Box<dyn Executor>,
}

impl Client {
    async fn work(mut self, mut jobs: UnboundedReceiver<Job>, is_busy: Arc<AtomicBool>) {
        while let Some(job) = jobs.recv().await {
            match job {
                Job::Write => self.write().await,
                Job::Read(nth) => self.read(nth).await,
                Job::ReadDeleted(nth) => self.read_deleted(nth).await,
                Job::Sweep => self.sweep().await,
            }
            is_busy.store(false, Ordering::Relaxed);
        }
    }

    async fn write(&mut self) {
        let Some(witness) = self.load.new_witness() else {
            if let Some(write) = self.load.unless_idle(|generator| generator.fresh_write()) {
                self.send(&write).await;
            }
            return;
        };
        if self.send(&witness.write).await {
            self.keys.lock().add(witness);
            self.delete().await;
        }
    }

    async fn delete(&mut self) {
        let Some(Witness { delete: Some(delete), read, .. }) = self.keys.lock().take_deletable() else {
            return;
        };
        if self.send(&delete).await {
            let deleted = &mut self.keys.lock().deleted;
            deleted.push_front(read);
            deleted.truncate(SWEPT_DELETES);
        }
    }

    async fn read(&mut self, nth: usize) {
        let Some(read) = self.keys.lock().written.get(nth).map(|witness| witness.read.clone()) else {
            return;
        };
        self.send(&read).await;
    }

    async fn read_deleted(&mut self, nth: usize) {
        let Some(read) = self.keys.lock().deleted.get(nth).cloned() else { return };
        self.send(&read).await;
    }

    async fn sweep(&mut self) {
        let (read, failures) = {
            let mut keys = self.keys.lock();
            let Some(next) = keys.unread.pop_front() else { return };
            keys.open_sweep_reads += 1;
            next
        };

        if !self.send(&read).await && failures + 1 < ATTEMPTS {
            tokio::time::sleep(BACK_OFF).await;
            self.keys.lock().unread.push_back((read, failures + 1));
        }
        self.keys.lock().open_sweep_reads -= 1;
    }

    /// Sends and records one operation. Returns whether it was sent and succeeded.
    async fn send(&mut self, op: &Invocation) -> bool {
        let Self { load, number, processes, executor, .. } = self;
        load.prepare(&**executor).await;
        match load.begin_aimed(*number, processes, executor.home(), |_| Some(op.clone())) {
            Some(begun) => load.deliver(begun, *number, processes, &**executor).await.kind == EventType::Ok,
            None => false,
        }
    }
}

impl Load {
    fn new_witness(&self) -> Option<Witness> {
        self.unless_idle(|generator| generator.witness())
    }

    /// Asks the generator, unless the final reads have begun or the store is being emptied.
    fn unless_idle<T>(&self, ask: impl FnOnce(&mut dyn Generator) -> Option<T>) -> Option<T> {
        let mut source = self.source.lock();
        if source.is_ending || source.emptying.is_active() { None } else { ask(&mut *source.generator) }
    }

    /// The mean time between two operations under `--rate`. Zero without a rate.
    fn arrival_interval(&self) -> Duration {
        self.arrivals.as_ref().map_or(Duration::ZERO, |arrivals| arrivals.lock().mean)
    }
}
