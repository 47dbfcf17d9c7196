//! Compares the CPU time of the workload `api`'s generator and model with that of the server, with one client.
//!
//! `api_cost URL SERVER_PID SECONDS SEED`. `bench/README.md` has the method.

#![allow(clippy::print_stdout, reason = "it is a command")]

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_checker::history::{Event, EventType, History, Names, Process};
use growler_checker::{Options, evaluate};
use growler_workloads::dynamodb::{ClientConfig, ClientFactory, Endpoint, Identity};
use growler_workloads::tables::Tables;
use growler_workloads::workload::{
    Completion, Context, Deadline, Invocation, Journal, Mode, Next, Popularity, Shape,
};
use parking_lot::Mutex;

/// The lines of a history.
#[derive(Default)]
struct Lines(Mutex<(Vec<String>, Option<Event>)>);

impl Lines {
    fn invoke(&self, op: &Invocation) -> Event {
        let event = Event::new(Process::Client(0), EventType::Invoke, op.f.clone(), op.value.clone());
        self.record(Event { key: op.key.clone(), ..event })
    }

    fn complete(&self, completion: Completion) -> Option<Event> {
        let invoked = self.0.lock().1.take()?;
        let error = completion.error.map(Into::into);
        Some(self.record(Event { kind: completion.kind, value: completion.value.into(), error, ..invoked }))
    }

    fn record(&self, mut event: Event) -> Event {
        let (lines, last) = &mut *self.0.lock();
        event.index = lines.len() as u64;
        if event.kind == EventType::Invoke {
            event.process = Process::Client(event.index);
            *last = Some(event.clone());
        }
        lines.extend(serde_json::to_string(&event));
        event
    }
}

impl Journal for Lines {
    fn begin(&self, op: &Invocation) {
        self.invoke(op);
    }

    fn end(&self, completion: &Completion) {
        self.complete(completion.clone());
    }
}

/// The time that all threads of a process have run.
fn cpu(process: &str) -> Result<Duration, Box<dyn Error>> {
    let mut total = 0;
    for thread in std::fs::read_dir(format!("/proc/{process}/task"))? {
        let statistics = std::fs::read_to_string(thread?.path().join("schedstat"))?;
        total += statistics.split(' ').next().unwrap_or_default().parse::<u64>()?;
    }
    Ok(Duration::from_nanos(total))
}

fn timed<T>(total: &mut Duration, work: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    let result = work();
    *total += began.elapsed();
    result
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let [_, url, server, seconds, seed] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: api_cost URL SERVER_PID SECONDS SEED".into());
    };
    let endpoints = vec![Endpoint { name: "n1".to_owned(), url: url.clone(), connect_to: None }];
    let (identity, timeout) = (Identity::from_environment(&endpoints)?, Duration::from_secs(10));
    let client = ClientFactory::new(ClientConfig {
        endpoints,
        identity,
        timeout,
        cacert: None,
        caps: Arc::default(),
    })?
    .client(0)?;
    let shape = Shape {
        keys: 1,
        popularity: Popularity::Uniform,
        ops_per_key: 100,
        concurrency: 1,
        seed: seed.parse()?,
        tables: Tables::own(format!("growler-{}-", std::process::id())),
        mode: Mode::Strong,
        terms: Default::default(),
        convergence: Deadline::bound(timeout),
        distrusts_images: false,
        clocks_jump: false,
        catch_up: Deadline::bound(timeout),
        ..Shape::default()
    };
    let (mut workload, lines) = (growler_workloads::create("api", &shape)?, Lines::default());
    workload.set_up(&client).await?;
    workload.probe(&client, &lines).await?;

    let (mut generator, mut online) = (workload.generator(&shape), Duration::ZERO);
    let (began, before, load) = (Instant::now(), cpu(server)?, Duration::from_secs(seconds.parse()?));
    loop {
        let context = Context { time: began.elapsed(), client: 0, nodes: 1 };
        if context.time > load {
            generator.finish();
        }
        match timed(&mut online, || generator.next(&context)) {
            Next::Done => break,
            Next::Wait(pause) => tokio::time::sleep(pause).await,
            Next::Op(op) => {
                generator.update(&lines.invoke(&op));
                let completion =
                    lines.complete(workload.perform(&client, &op).await).ok_or("no invocation")?;
                timed(&mut online, || generator.update(&completion));
            }
        }
    }
    let served = cpu(server)? - before;
    workload.tear_down(&client).await?;

    let (mut names, mut offline) = (Names::default(), Duration::ZERO);
    let events = lines
        .0
        .into_inner()
        .0
        .iter()
        .map(|line| names.event(line.as_bytes()))
        .collect::<Result<Vec<_>, _>>()?;
    let history = History::new(&events)?;
    let evaluation = timed(&mut offline, || evaluate(&history, &Options::default()))?;
    for finding in evaluation.findings() {
        println!("{} ({}): {}", finding.name(), finding.count, finding.anomaly.explanation);
    }
    evaluation.notes().for_each(|note| println!("{note}"));
    evaluation.reports.values().flat_map(|check| &check.unknown).for_each(|why| println!("unknown: {why}"));
    let count = u32::try_from(history.operations().len())?;
    let [online, offline, served] = [online, offline, served].map(|time| time / count);
    println!(
        "{count} operations. CPU for each: generator and model {online:.1?}, check {offline:.1?}, server {served:.1?}"
    );
    Ok(())
}
