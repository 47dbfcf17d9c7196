//! A burst against registers whose paused node answers the requests that waited for it from its old state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;

use async_trait::async_trait;
use growler_checker::history::{CONDITION_FAILED, EventType, Key, Process};
use growler_results::history::Recorder;
use growler_workloads::tables::Tables;
use growler_workloads::workload::{self, Completion, Deadline, Invocation, Popularity, Shape};
use serde_json::Value;

use super::*;
use crate::clock::RunClock;
use crate::run::load::Mode;

const WORKERS: u64 = 9;

#[derive(Default)]
struct Store {
    registers: Mutex<BTreeMap<Key, Value>>,
    /// What the first node holds while it is paused.
    paused: Mutex<Option<BTreeMap<Key, Value>>>,
    stale_reads: AtomicU64,
}

struct Fake {
    store: Arc<Store>,
    home: usize,
    is_prepared: AtomicBool,
}

#[async_trait]
impl Executor for Fake {
    fn home(&self) -> usize {
        self.home
    }

    async fn prepare(&self) {
        self.is_prepared.store(true, Ordering::Relaxed);
    }

    async fn invoke(&self, op: &Invocation) -> Completion {
        assert!(self.is_prepared.swap(false, Ordering::Relaxed));
        let key = op.key.clone().unwrap();
        let paused = self.store.paused.lock().clone().filter(|_| op.node == Some(0));
        tokio::task::yield_now().await;
        until(|| paused.is_none() || self.store.paused.lock().is_none()).await;
        let mut registers = self.store.registers.lock();
        let register = registers.entry(key.clone()).or_default();
        let (mut kind, mut value, mut error) = (EventType::Ok, op.value.clone(), None);
        match op.f.as_str() {
            "read" => {
                value = paused.map_or(register.clone(), |old| old.get(&key).cloned().unwrap_or_default());
                self.store.stale_reads.fetch_add(u64::from(value != *register), Ordering::Relaxed);
            }
            "write" => *register = value.clone(),
            _ if value[0] == *register => *register = value[1].clone(),
            _ => (kind, error) = (EventType::Fail, Some(CONDITION_FAILED.into())),
        }
        let (observed, partition, versioning, sent) = (None, None, None, None);
        Completion { kind, value, error, observed, partition, versioning, sent, with: Vec::new() }
    }

    fn arrives_again(&self, _op: &Invocation) -> bool {
        false
    }
}

async fn until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(Instant::now() < deadline, "the condition never held");
        tokio::task::yield_now().await;
    }
}

fn shape() -> Shape {
    Shape {
        keys: 32,
        popularity: Popularity::Zipf(1.0),
        ops_per_key: 100,
        concurrency: WORKERS as usize,
        seed: 1,
        tables: Tables::own(""),
        mode: workload::Mode::Strong,
        terms: Default::default(),
        convergence: Deadline::bound(Duration::ZERO),
        distrusts_images: false,
        clocks_jump: false,
        catch_up: Deadline::bound(Duration::ZERO),
        ..Shape::default()
    }
}

/// Runs a load through one pause of the first node, and returns its invocations.
async fn pause_once(store: &Arc<Store>, before: &[Event]) -> Vec<Value> {
    let (directory, clock) = (tempfile::tempdir().unwrap(), RunClock::start());
    let path = directory.path().join("history.jsonl");
    let recorder = Recorder::create(&path, move || clock.now_ns()).unwrap();
    let generator = growler_workloads::create("cas-register", &shape()).unwrap().generator(&shape());
    let (nodes, (mode, watched)) = (["n1", "n2", "n3"].map(String::from), watch::channel(Mode::Go));
    let load = Load::new(generator, recorder.clone(), clock, nodes.to_vec(), WORKERS as usize, None, watched);
    let (load, mut workers) = (Arc::new(load), JoinSet::new());
    let fake = |home| Fake { store: Arc::clone(store), home, is_prepared: AtomicBool::new(false) };
    for client in 0..WORKERS {
        let (load, fake) = (Arc::clone(&load), fake(client as usize % 3));
        workers.spawn(async move { load.work(client, fake).await });
    }
    let settings = Settings {
        clients: CLIENTS,
        witnesses: 0,
        flooders: 0,
        others: 0,
        readers: 0,
        notice: NOTICE,
        seed: 1,
    };
    let executor = |node| Ok(Box::new(fake(node)) as Box<dyn Executor>);
    let bursts = Bursts::start(&load, settings, before, &mut workers, executor, executor).unwrap();
    let served = || load.counters.ok.load(Ordering::Relaxed);

    until(|| served() > 200).await;
    bursts.outage_begins(0, Outage::Paused, &nodes[..1]);
    *store.paused.lock() = Some(store.registers.lock().clone());
    until(|| served() > 1_000).await;
    bursts.heal_is_near(0);
    until(|| bursts.waiting(0) == Some(CLIENTS as u64 / 2)).await;
    *store.paused.lock() = None;
    bursts.outage_ends(0);
    drop(bursts);
    // Nine workers are left once the clients of the burst have ended.
    while workers.len() > WORKERS as usize {
        workers.join_next().await.unwrap().unwrap();
    }

    mode.send_replace(Mode::Stop);
    workers.join_all().await;
    recorder.finish().unwrap();
    let history = std::fs::read_to_string(path).unwrap();
    let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    events.filter(|event| event["type"] == "invoke").collect()
}

#[tokio::test]
async fn a_burst_reads_overwritten_keys_from_a_waking_node() {
    let store = Arc::default();
    // The probing client has used two process numbers.
    let probes = [WORKERS, 2 * WORKERS + 1];
    let before =
        probes.map(|number| Event::new(Process::Client(number), EventType::Info, "write", Value::Null));
    let invoked = pause_once(&store, &before).await;
    let stale_reads = store.stale_reads.load(Ordering::Relaxed);
    assert!(stale_reads >= 8, "{stale_reads}");

    let number = |event: &Value, field: &str| event[field].as_u64().unwrap();
    let burst: Vec<_> = invoked.iter().filter(|event| number(event, "client") > WORKERS).collect();
    assert_eq!(burst.len(), CLIENTS / 2 + CLIENTS);
    assert!(burst.iter().all(|event| event["node"] == "n1" && event["f"] != "write"));
    assert!(burst.iter().any(|event| event["f"] == "cas"));
    let nodes_of = |client| -> BTreeSet<_> {
        invoked.iter().filter(|event| event["client"] == client).filter_map(|e| e["node"].as_str()).collect()
    };
    assert_eq!((nodes_of(0), nodes_of(3)), (["n1"].into(), ["n1", "n3"].into()));

    let (mut clients, mut values, mut lives) = (BTreeMap::new(), BTreeSet::new(), BTreeMap::new());
    for event in &invoked {
        let (process, client) = (number(event, "process"), number(event, "client"));
        assert!(*clients.entry(process).or_insert(client) == client && !probes.contains(&process), "{event}");
        let written = event["value"].as_i64().or(event["value"][1].as_i64());
        assert!(written.is_none_or(|value| values.insert(value)), "{event}");
        *lives.entry(event["key"].to_string()).or_insert(0) += 1;
    }
    assert_eq!(lives.values().max(), Some(&shape().ops_per_key));
}
