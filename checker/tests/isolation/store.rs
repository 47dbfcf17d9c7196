//! A simulated store with blind writes and a choice of isolation, for histories whose verdict is known by construction.

use growler_checker::history::{Event, EventType, Number, Process};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use serde_json::{Value, json};

/// What the store guarantees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Guarantee {
    /// Writers run atomically; read-only transactions may lag.
    Serializable,
    /// Reads come from a snapshot that may lag, and the first committer wins.
    Snapshots,
    /// Each client sees a growing prefix of the commits, and its own writes.
    Causal,
    /// Each read lags on its own.
    Committed,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Store {
    pub(crate) guarantee: Guarantee,
    /// `w` or `append`.
    pub(crate) write: &'static str,
    pub(crate) transactions: usize,
    pub(crate) clients: usize,
    /// Keys in use at a time. The oldest is retired every 32 transactions.
    pub(crate) keys: usize,
    /// The most commits that a snapshot is behind.
    pub(crate) lag: usize,
    pub(crate) indeterminate: f64,
}

#[derive(Debug, Clone, Default)]
struct Client {
    crashes: usize,
    snapshot: usize,
    request: Vec<Value>,
    response: Option<(EventType, Vec<Value>)>,
}

/// For each key, its writes: the commit's number, the client and the value.
type Log = Vec<Vec<(usize, usize, Value)>>;

impl Store {
    pub(crate) fn run(&self, random: &mut ChaCha8Rng) -> Vec<Event> {
        let mut clients = vec![Client::default(); self.clients];
        let mut log: Log = vec![Vec::new(); self.keys + self.transactions / 32];
        let (mut events, mut begun, mut commits) = (Vec::<Event>::new(), 0, 0_usize);
        while events.len() < 2 * self.transactions {
            let id = random.random_range(0..self.clients);
            let client = &mut clients[id];
            let process = (id + client.crashes * self.clients) as u64;
            let (kind, steps) = if let Some((kind, response)) = client.response.take() {
                let request = std::mem::take(&mut client.request);
                let kind = if random.random_bool(self.indeterminate) { EventType::Info } else { kind };
                client.crashes += usize::from(kind == EventType::Info);
                (kind, if kind == EventType::Ok { response } else { request })
            } else if !client.request.is_empty() {
                client.response = Some(self.execute((id, client), commits, &mut log, random));
                commits += 1;
                continue;
            } else if begun < self.transactions {
                for step in 0..random.random_range(1..=4) {
                    let key = (begun / 32 + random.random_range(0..self.keys)).to_string();
                    let is_read = random.random_bool(0.5);
                    client.request.push(if is_read {
                        json!(["r", key, null])
                    } else {
                        json!([self.write, key, 4 * begun + step])
                    });
                }
                let oldest = if self.guarantee == Guarantee::Causal { client.snapshot } else { 0 };
                client.snapshot = commits.saturating_sub(random.random_range(0..=self.lag)).max(oldest);
                begun += 1;
                (EventType::Invoke, client.request.clone())
            } else {
                continue;
            };
            let mut event = Event::new(Process::Client(process), kind, "txn", json!(steps));
            (event.index, event.client) = (events.len() as u64, Number::new(process));
            events.push(event);
        }
        events
    }

    fn execute(
        &self,
        (id, client): (usize, &Client),
        now: usize,
        log: &mut Log,
        random: &mut ChaCha8Rng,
    ) -> (EventType, Vec<Value>) {
        let key = |step: &Value| step[1].as_str().unwrap().parse::<usize>().unwrap();
        let written: Vec<usize> = client.request.iter().filter(|step| step[0] != "r").map(key).collect();
        let conflicts = |&key: &usize| log[key].last().is_some_and(|write| write.0 >= client.snapshot);
        if self.guarantee == Guarantee::Snapshots && written.iter().any(conflicts) {
            return (EventType::Fail, Vec::new());
        }
        let mut steps = client.request.clone();
        for step in &mut steps {
            let writes = &mut log[key(step)];
            if step[0] != "r" {
                writes.push((now, id, step[2].clone()));
                continue;
            }
            let snapshot = match self.guarantee {
                Guarantee::Serializable if !written.is_empty() => now,
                Guarantee::Committed => now.saturating_sub(random.random_range(0..=self.lag)),
                _ => client.snapshot,
            };
            let is_own = |&(commit, by, _): &(usize, usize, Value)| {
                commit == now || (self.guarantee == Guarantee::Causal && by == id)
            };
            let mut visible = writes
                .iter()
                .filter(|write| write.0 < snapshot || is_own(write))
                .map(|write| write.2.clone());
            step[2] =
                if self.write == "w" { visible.next_back().unwrap_or_default() } else { visible.collect() };
        }
        (EventType::Ok, steps)
    }
}
