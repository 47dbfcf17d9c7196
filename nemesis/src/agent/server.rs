//! `growler agent`: serves one driver on stdin and stdout, for one lease, and then heals the node.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::io::{AsyncBufReadExt, BufReader, Lines, Stdin};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{Instant, sleep, timeout};

use super::host::Host;
use super::host::journal::{self, Journal};
use super::lease::Lease;
use super::protocol::{
    AgentMessage, ConnectError, DriverMessage, Effect, NodeSpec, Opened, Request, VERSION, encode,
};
use super::watchdog::Watchdog;

const HEARTBEAT: Duration = Duration::from_millis(200);
const LOCK_POLL: Duration = Duration::from_millis(50);
const PROCESS_POLL: Duration = Duration::from_secs(1);
const FIREWALL_POLL: Duration = Duration::from_millis(250);
/// How long the agent waits for its driver's first message.
const OPEN_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the last messages may take to leave.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

type Input = Lines<BufReader<Stdin>>;
type Output = UnboundedSender<AgentMessage>;

/// Requests of one queue run in order, so that none overtakes its heal. A slow start delays no other queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Queue {
    Process,
    Firewall,
    Clock,
    Queries,
}

impl Queue {
    const ALL: [Self; 4] = [Self::Process, Self::Firewall, Self::Clock, Self::Queries];

    fn of(request: &Request) -> Self {
        match request {
            Request::Filter(_)
            | Request::Trace(_)
            | Request::ReportTraffic
            | Request::Heal(Effect::Filtered) => Self::Firewall,
            Request::Skew(_) | Request::Heal(Effect::Skewed) => Self::Clock,
            Request::ReadClock
            | Request::ListSockets
            | Request::Check(_)
            | Request::Look
            | Request::ListProcesses => Self::Queries,
            Request::Stop { .. }
            | Request::Start { .. }
            | Request::Retire
            | Request::Pause
            | Request::Heal(Effect::Paused | Effect::Upgraded | Effect::Down) => Self::Process,
        }
    }

    /// Work in the kernel or on another thread cannot be cancelled, and so must finish before the heal.
    fn is_cancellable(self) -> bool {
        matches!(self, Self::Process | Self::Queries)
    }
}

/// Runs an agent. `watchdog` must call [`watch_agent`](super::watchdog::watch_agent) with the same state directory.
pub async fn serve_agent(directory: &Path, watchdog: Command) -> io::Result<()> {
    let (output, messages) = unbounded_channel();
    // On a thread, since a silent connection blocks it.
    let writer = tokio::task::spawn_blocking(move || write_all(messages));

    let served = serve(directory, watchdog, output).await;
    let _ = timeout(FLUSH_TIMEOUT, writer).await;
    served
}

fn write_all(mut messages: UnboundedReceiver<AgentMessage>) -> io::Result<()> {
    // A login script may have left a line unfinished.
    io::stdout().write_all(b"\n")?;
    while let Some(message) = messages.blocking_recv() {
        io::stdout().write_all(&encode(&message))?;
    }
    Ok(())
}

async fn read(input: &mut Input) -> io::Result<Option<DriverMessage>> {
    let Some(line) = input.next_line().await? else { return Ok(None) };
    serde_json::from_str(&line).map(Some).map_err(|e| io::Error::other(format!("invalid message: {e}")))
}

async fn serve(directory: &Path, watchdog: Command, output: Output) -> io::Result<()> {
    let mut input = BufReader::new(tokio::io::stdin()).lines();
    let _ = output.send(AgentMessage::Hello { version: VERSION.to_owned() });
    let spec = match timeout(OPEN_TIMEOUT, read(&mut input)).await?? {
        Some(DriverMessage::Open(spec)) => spec,
        Some(_) => return Err(io::Error::other("the first message must name the node")),
        None => return Ok(()),
    };

    let (lock, host, opened) = match open(directory, &spec).await {
        Ok(open) => open,
        Err(refusal) => {
            let _ = output.send(AgentMessage::Refused(refusal.clone()));
            return Err(io::Error::other(refusal));
        }
    };
    let mut watchdog = Watchdog::spawn(watchdog, &lock, &spec).await?;

    let server = Server { host, lease: Lease::new(spec.lease), output };
    server.send(AgentMessage::Opened(opened));
    let mut session = Box::pin(server.run(input, spec.logs.as_deref()));
    let healed = tokio::select! {
        healed = &mut session => healed,
        () = watchdog.feed() => {
            server.lease.revoke("its watchdog has died");
            session.await
        }
    };

    // After a failure, the watchdog keeps trying.
    healed.map_err(io::Error::other)?;
    watchdog.dismiss().await;
    Ok(())
}

async fn open(directory: &Path, spec: &NodeSpec) -> Result<(File, Host, Opened), ConnectError> {
    let began = Instant::now();
    let lock = loop {
        match journal::lock(directory, spec) {
            // The holder may have lost its driver, and be about to notice.
            Err(ConnectError::Locked(_)) if began.elapsed() < spec.lease => sleep(LOCK_POLL).await,
            locked => break locked?,
        }
    };

    let host = Host::new(spec, Journal::read(directory, spec).map_err(ConnectError::Failed)?);
    host.service.discover().await?;

    let entries = host.journal.entries();
    let opened =
        Opened { status: host.status(), effects: entries.effects(), healed_ago: entries.healed_ago() };
    Ok((lock, host, opened))
}

struct Server {
    host: Host,
    lease: Lease,
    output: Output,
}

impl Server {
    /// Serves until the lease ends, and heals.
    async fn run(&self, input: Input, logs: Option<&str>) -> Result<(), String> {
        let mut queues = Vec::new();
        let mut workers = Vec::new();
        for queue in Queue::ALL {
            let (sender, requests) = unbounded_channel();
            queues.push(sender);
            workers.push(self.work(queue, requests));
        }

        let background = self.lease.during(async {
            tokio::join!(
                self.dispatch(input, &queues),
                self.send_heartbeats(),
                self.send_log(logs),
                self.poll_process(),
                self.watch_server(),
                self.await_signal(),
            )
        });
        tokio::join!(background, join_all(workers), self.poll_firewall());

        self.send(AgentMessage::Ended(self.lease.ended().await));
        self.host.heal_all().await
    }

    fn send(&self, message: AgentMessage) {
        if self.output.send(message).is_err() {
            self.lease.revoke("its output was closed");
        }
    }

    async fn dispatch(&self, mut input: Input, queues: &[UnboundedSender<(u64, Request)>]) {
        let reason = loop {
            match read(&mut input).await {
                Ok(Some(DriverMessage::Renew { sent })) => self.lease.renew(sent),
                Ok(Some(DriverMessage::Request { id, request })) => {
                    let _ = queues[Queue::of(&request) as usize].send((id, request));
                }
                Ok(Some(DriverMessage::Open(_))) => break "it was opened twice".to_owned(),
                Ok(None) => break "its input was closed".to_owned(),
                Err(e) => break e.to_string(),
            }
        };
        self.lease.revoke(reason);
    }

    async fn work(&self, queue: Queue, mut requests: UnboundedReceiver<(u64, Request)>) {
        while let Some((id, request)) = self.lease.during(requests.recv()).await.flatten() {
            if matches!(request, Request::ReportTraffic) {
                self.send_traffic().await;
            }
            let work = self.host.execute(request);
            let result =
                if queue.is_cancellable() { self.lease.during(work).await } else { Some(work.await) };
            if let Some(result) = result {
                self.send(AgentMessage::Response { id, result, status: self.host.status() });
            }
        }
    }

    async fn send_heartbeats(&self) {
        loop {
            self.send(AgentMessage::Heartbeat { sent: self.lease.age(), status: self.host.status() });
            sleep(HEARTBEAT).await;
        }
    }

    async fn send_log(&self, command: Option<&str>) {
        if let Some(command) = command {
            self.host
                .logs
                .follow(command, &self.host.service, |text| self.send(AgentMessage::Log(text)))
                .await;
        }
    }

    async fn poll_process(&self) {
        loop {
            sleep(PROCESS_POLL).await;
            self.host.service.poll().await;
        }
    }

    async fn watch_server(&self) {
        loop {
            for end in self.host.service.poll_server() {
                self.send(AgentMessage::ServerEnd(end));
            }
            sleep(self.host.service.server_pause()).await;
        }
    }

    async fn poll_firewall(&self) {
        while self.lease.during(sleep(FIREWALL_POLL)).await.is_some() {
            // The kernel will end the cut, and the driver must learn of that.
            if let Err(why) = self.host.firewall.poll().await {
                self.lease.revoke(format!("it cannot renew a cut: {why}"));
            }
            self.send_traffic().await;
        }
    }

    async fn send_traffic(&self) {
        if let Some(report) = self.host.take_traffic().await {
            self.send(AgentMessage::Traffic(report));
        }
    }

    /// Any other fatal signal leaves the heal to the watchdog.
    async fn await_signal(&self) {
        if let Ok(mut terminate) = signal(SignalKind::terminate()) {
            terminate.recv().await;
            self.lease.revoke("it got SIGTERM");
        }
    }
}
