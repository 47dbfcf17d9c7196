//! Indeterminate writes must not blind a workload for the rest of its run.
//!
//! Each generator runs against a simulated server, which first drops writes without a response, and then, in a quiet phase,
//! acknowledges one write and drops it. A second server gets that write. The loss is *visible* if their responses differ
//! where they must not: in an eventually consistent workload, only in the final reads.

mod server;

use std::time::Duration;

use growler_checker::history::{CONDITION_FAILED, Event, EventType, History, Number, Process};
use growler_checker::promise::Terms;
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Budget, Check, Validity};
use growler_workloads::descriptor::Descriptor;
use growler_workloads::external::ExternalWorkload;
use growler_workloads::tables::Tables;
use growler_workloads::workload::{Context, Deadline, Generator, Invocation, Mode, Next, Popularity, Shape};
use server::{Response, Server};

const INDETERMINATE_WRITES: usize = 2_000;

/// The requests of the quiet phase. The write is lost in its second half, and at its very end if only a lasting loss counts.
const QUIET_REQUESTS: usize = 800;

const TRIALS: u64 = 10;

const CLIENTS: u64 = 4;

const REGIONS: [&str; 3] = ["east", "west", "north"];

/// The workloads that the server cannot simulate, and why.
const LEFT_OUT: [(&str, &str); 5] = [
    ("api", "it needs the whole API, and each case has items of its own"),
    ("api-concurrent", "it needs the whole API"),
    ("restore", "it needs backups"),
    ("mutex", "it writes no data that could be lost"),
    ("unique-ids", "it writes no data"),
];

#[derive(Clone, Copy, PartialEq)]
enum Fate {
    Served,
    Indeterminate,
    Lost,
}

struct Simulation {
    generator: Box<dyn Generator>,
    checks: Vec<Box<dyn Check>>,
    server: Server,
    /// From the lost write on, the server that has it.
    correct: Option<Server>,
    may_lag: bool,
    is_loss_visible: bool,
    events: Vec<Event>,
    time: Duration,
    requests: u64,
}

fn is_write(op: &Invocation) -> bool {
    match op.f.as_str() {
        "txn" => op.value.as_array().unwrap().iter().any(|step| step[0] != "r"),
        f => ["write", "cas", "add", "remove", "enqueue", "append", "transfer", "open"].contains(&f),
    }
}

impl Simulation {
    fn new(workload: &Descriptor, is_external: bool, seed: u64) -> Self {
        let promise = workload.promises.iter().find(|promise| **promise == "dynamodb-region");
        let promise = promise.unwrap_or(&workload.promises[0]);
        let shape = Shape {
            keys: 8,
            popularity: Popularity::Uniform,
            ops_per_key: 400,
            concurrency: CLIENTS as usize,
            seed,
            tables: Tables::own("run-"),
            mode: Mode::of(promise),
            terms: Terms::default(),
            convergence: Deadline::bound(Duration::from_secs(3)),
            distrusts_images: true,
            clocks_jump: false,
            catch_up: Deadline::bound(Duration::from_secs(3)),
            ..Shape::default()
        };
        let (generator, checks) = if is_external {
            let workload = ExternalWorkload::new(workload.name, &shape).unwrap();
            (workload.generator(&[]), workload.checks(promise))
        } else {
            let shape = Shape { regions: REGIONS.map(str::to_owned).into(), ..shape };
            (workload.create(&shape).unwrap().generator(&shape), workload.checks(&shape, promise))
        };

        let server = Server::new(workload.name, workload.model);
        let (correct, is_loss_visible, events, time, requests) = Default::default();
        let may_lag = shape.mode == Mode::Eventual || workload.model == "global-table";
        Self { generator, checks, server, correct, may_lag, is_loss_visible, events, time, requests }
    }

    fn client(&self) -> u64 {
        self.requests % CLIENTS
    }

    /// None after the final reads.
    fn next(&mut self) -> Option<Invocation> {
        loop {
            self.requests += 1;
            self.time += Duration::from_millis(1);
            match self.generator.next(&Context {
                time: self.time,
                client: self.client(),
                nodes: REGIONS.len(),
            }) {
                Next::Op(op) => return Some(op),
                Next::Wait(pause) => self.time += pause,
                Next::Done => return None,
            }
        }
    }

    fn send(&mut self, op: &Invocation, fate: Fate) {
        let request: Vec<_> = std::iter::once(op).chain(&op.with).filter(|op| op.after.is_none()).collect();
        let responses = match fate {
            Fate::Indeterminate => Vec::new(),
            Fate::Lost => self.correct.insert(self.server.clone()).serve(&request),
            Fate::Served => self.server.serve(&request),
        };
        if let Some(correct) = self.correct.as_mut().filter(|_| fate == Fate::Served) {
            // A transaction may abort for any reason.
            let is_aborted = op.f == "txn" && responses[0].is_none();
            self.is_loss_visible |= correct.serve(&request) != responses && !is_aborted;
        }

        let node = op.node.unwrap_or(self.client() as usize % REGIONS.len());
        let invocations: Vec<_> = request.iter().map(|op| self.invoke(op, node)).collect();
        for (place, invocation) in invocations.into_iter().enumerate() {
            self.record(completion(invocation, responses.get(place)));
        }
    }

    fn invoke(&mut self, op: &Invocation, node: usize) -> Event {
        let process = Process::Client(self.events.len() as u64);
        let mut event = Event::new(process, EventType::Invoke, op.f.clone(), op.value.clone());
        event.client = Number::new(self.client());
        event.key.clone_from(&op.key);
        event.via.clone_from(&op.via);
        event.consistency = op.consistency;
        event.node = Some(format!("n{node}").into());
        event.extra_mut().region = Some(REGIONS[node].into());
        self.record(event)
    }

    fn record(&mut self, event: Event) -> Event {
        let event = Event { index: self.events.len() as u64, time: self.time.as_nanos() as u64, ..event };
        self.generator.update(&event);
        self.events.push(event.clone());
        event
    }

    /// Three of four writes get no response, until there are so many. Nor do a few openings of accounts.
    fn gather_indeterminate(&mut self, count: usize) {
        let mut writes = 0;
        while writes < count * 4 / 3 {
            let op = self.next().unwrap();
            writes += usize::from(is_write(&op) && op.f != "open");
            let times_out = if op.f == "open" { self.requests.is_multiple_of(11) } else { writes % 4 > 0 };
            self.send(&op, if is_write(&op) && times_out { Fate::Indeterminate } else { Fate::Served });
        }
    }

    /// Loses the first write from this request on, and goes on to the end of the run.
    fn run_quietly(&mut self, loses_from: Option<usize>) {
        for request in 0..QUIET_REQUESTS {
            let op = self.next().unwrap();
            let is_lost = loses_from.is_some_and(|first| request >= first)
                && self.correct.is_none()
                && self.would_apply(&op);
            self.send(&op, if is_lost { Fate::Lost } else { Fate::Served });
        }
        self.is_loss_visible &= !self.may_lag;
        self.generator.finish();
        self.time += Duration::from_secs(10);
        while let Some(op) = self.next() {
            self.send(&op, Fate::Served);
        }
    }

    fn would_apply(&self, op: &Invocation) -> bool {
        is_write(op) && op.f != "open" && self.server.clone().serve(&[op])[0].is_some()
    }

    fn has_violation(&self) -> bool {
        let history = History::new(&self.events).unwrap();
        self.checks.iter().any(|check| {
            check.check(&history, &Budget::default(), &Interim::default()).valid == Validity::Invalid
        })
    }
}

/// An operation without a response is indeterminate.
fn completion(invocation: Event, response: Option<&Response>) -> Event {
    match response {
        None => Event { kind: EventType::Info, ..invocation },
        Some(None) => Event { kind: EventType::Fail, error: Some(CONDITION_FAILED.into()), ..invocation },
        Some(Some(result)) => Event { kind: EventType::Ok, value: result.clone().into(), ..invocation },
    }
}

/// Of the visible losses after so many indeterminate writes, how many were found and how many were missed.
fn found_and_missed(workload: &Descriptor, is_external: bool, indeterminate: usize) -> (u64, u64) {
    let (mut found, mut missed) = (0, 0);
    for seed in 0..TRIALS {
        let mut simulation = Simulation::new(workload, is_external, seed);
        simulation.gather_indeterminate(indeterminate);
        // The first trial is the control, and loses nothing.
        let from_end = if simulation.may_lag { 4 + seed } else { 200 + 20 * seed };
        simulation.run_quietly((seed > 0).then_some(QUIET_REQUESTS - from_end as usize));

        let has_violation = simulation.has_violation();
        assert!(seed > 0 || !has_violation, "{}: a false alarm", workload.name);
        found += u64::from(simulation.is_loss_visible && has_violation);
        missed += u64::from(simulation.is_loss_visible && !has_violation);
    }
    (found, missed)
}

#[test]
#[ignore = "long"]
fn a_lost_write_is_found_as_often_after_many_indeterminate_ones() {
    let built_in = growler_workloads::workloads().iter().map(|workload| (*workload, false));
    let external = growler_workloads::external::workloads().iter().map(|workload| (workload, true));

    let mut blind = Vec::new();
    for (workload, is_external) in built_in.chain(external) {
        if LEFT_OUT.iter().any(|(name, _)| *name == workload.name) {
            continue;
        }
        let fresh = found_and_missed(workload, is_external, 0);
        let aged = found_and_missed(workload, is_external, INDETERMINATE_WRITES);
        if fresh.0 == 0 || aged.0 == 0 || aged.1 > fresh.1 {
            blind
                .push(format!("{} (external: {is_external}): {fresh:?} fresh, {aged:?} aged", workload.name));
        }
    }
    assert!(blind.is_empty(), "found and missed: {blind:#?}");
}

#[test]
fn a_bank_whose_openings_time_out_has_a_valid_history() {
    let bank = growler_workloads::workloads().iter().find(|workload| workload.name == "bank").unwrap();
    let mut simulation = Simulation::new(bank, false, 1);
    simulation.gather_indeterminate(60);
    simulation.run_quietly(None);

    let history = History::new(&simulation.events).unwrap();
    let sizes: Vec<_> = history
        .operations()
        .iter()
        .filter(|op| op.f() == "read")
        .filter_map(|read| Some(read.result()?.as_object()?.len()))
        .collect();
    assert!(sizes.contains(&4) && sizes.contains(&8), "banks shrink, and grow again");
    for check in &simulation.checks {
        assert_eq!(
            check.check(&history, &Budget::default(), &Interim::default()).valid,
            Validity::Valid,
            "{}",
            check.name()
        );
    }
}
