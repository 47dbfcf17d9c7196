//! Runs a workload with one client, and checks its history as a run would.

use std::sync::Arc;
use std::time::Duration;

use growler_checker::dynamodb::add_checks;
use growler_checker::history::{Event, EventType, History, Number, Process};
use growler_checker::promise::Terms;
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Budget, Validity};
use growler_workloads::Observer;
use growler_workloads::descriptor::Descriptor;
use growler_workloads::dynamodb::{Caps, Client, ClientConfig, ClientFactory, Endpoint, Identity, exchange};
use growler_workloads::tables::Tables;
use growler_workloads::workload::{
    Completion, Deadline, Invocation, Journal, Mode, Popularity, Shape, Workload,
};
use parking_lot::Mutex;

pub(super) struct Session {
    descriptor: &'static Descriptor,
    pub(super) shape: Shape,
    pub(super) workload: Box<dyn Workload>,
    pub(super) observer: Observer,
    pub(super) client: Client,
    clients: ClientFactory,
    /// The events of each request.
    pub(super) history: Vec<Vec<Event>>,
}

struct Probes(Mutex<Vec<Invocation>>, Mutex<Vec<Completion>>);

impl Journal for Probes {
    fn begin(&self, op: &Invocation) {
        self.0.lock().push(op.clone());
    }

    fn end(&self, completion: &Completion) {
        self.1.lock().push(completion.clone());
    }
}

impl Session {
    pub(super) async fn set_up(url: &str, name: &str, prefix: &str) -> Self {
        let endpoints = vec![Endpoint { name: "n1".to_owned(), url: url.to_owned(), connect_to: None }];
        let identity = Identity::from_environment(&endpoints).unwrap();
        // A cap that is never reached keeps the large items out.
        let caps = Arc::new(Caps::new(None, Some(1 << 40), None));
        let config =
            ClientConfig { endpoints, identity, timeout: crate::support::PATIENCE, cacert: None, caps };
        let clients = ClientFactory::new(config).unwrap();
        let shape = Shape {
            keys: 4,
            popularity: Popularity::Uniform,
            ops_per_key: 1_000,
            concurrency: 1,
            seed: 1,
            tables: Tables::own(prefix),
            mode: Mode::Strong,
            terms: Terms::default(),
            convergence: Deadline::bound(Duration::from_millis(if name == "stream" { 200 } else { 600_000 })),
            distrusts_images: false,
            clocks_jump: true,
            catch_up: Deadline::bound(Duration::from_millis(if name == "stream" { 200 } else { 600_000 })),
            ..Shape::default()
        };
        let (mut workload, client) =
            (growler_workloads::create(name, &shape).unwrap(), clients.client(0).unwrap());
        workload.set_up(&client).await.unwrap();
        let probes = Probes(Mutex::default(), Mutex::default());
        workload.probe(&client, &probes).await.unwrap();
        let probes = probes.0.into_inner().into_iter().zip(probes.1.into_inner()).enumerate();
        let history = probes.map(|(at, (op, completion))| events(at, &op, &completion)).collect();
        let descriptor = growler_workloads::find(name).unwrap();
        Self {
            descriptor,
            shape,
            observer: Observer::new(&*workload, &clients).unwrap(),
            workload,
            client,
            clients,
            history,
        }
    }

    /// Sends the next operation, and returns its events without recording them.
    pub(super) async fn send(&self, op: &Invocation) -> Vec<Event> {
        let _ = exchange::take();
        let mut events = events(self.history.len(), op, &self.workload.perform(&self.client, op).await);
        let first = events.iter_mut().find(|event| event.kind != EventType::Invoke).unwrap();
        first.value = first.value.clone().derived_from(self.observer.observe(&mut exchange::take()));
        // Through JSON, as a history is stored.
        events
            .iter()
            .map(|event| serde_json::from_str(&serde_json::to_string(event).unwrap()).unwrap())
            .collect()
    }

    /// How many responses got a note so far.
    pub(super) fn notes(&self) -> u64 {
        self.clients.odd_shapes().values().sum()
    }

    /// The result of the checks, with the events of one request replaced.
    pub(super) fn check(&self, replaced: Option<(usize, &[Event])>) -> Validity {
        let requests = self.history.iter().enumerate().flat_map(|(at, events)| match replaced {
            Some((place, other)) if place == at => other,
            _ => events,
        });
        let events: Vec<_> = requests
            .zip(0..)
            .map(|(event, index)| Event { index, time: index * 100_000_000, ..event.clone() })
            .collect();
        let history = History::new(&events).unwrap();
        let mut checks = self.descriptor.checks(&self.shape, self.descriptor.promises[0]);
        add_checks(&mut checks, &history, false);
        let mut worst = Validity::Valid;
        for check in checks.iter().rev() {
            if worst != Validity::Invalid {
                worst = worst.max(check.check(&history, &Budget::default(), &Interim::default()).valid);
            }
        }
        worst
    }
}

fn events(request: usize, op: &Invocation, completion: &Completion) -> Vec<Event> {
    let ops = std::iter::once(op).chain(&op.with).zip(1_000 * request as u64..);
    let invocations = ops.map(|(op, process)| Event {
        key: op.key.clone(),
        via: op.via.clone(),
        consistency: op.consistency,
        client: Number::new(0),
        node: Some("n1".into()),
        ..Event::new(Process::Client(process), EventType::Invoke, op.f.clone(), op.value.clone())
    });
    let completions = invocations.clone().enumerate().map(|(at, invocation)| {
        let own = if at == 0 { Some(completion) } else { completion.with.get(at - 1) };
        let Completion { kind, observed, error, .. } = own.unwrap_or(completion).clone();
        let value = own.map_or(invocation.value.clone(), |own| own.value.clone().into());
        Event { kind, value, observed: observed.map(Box::new), error: error.map(Into::into), ..invocation }
    });
    invocations.clone().chain(completions).collect()
}
