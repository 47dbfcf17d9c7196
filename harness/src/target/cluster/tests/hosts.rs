//! Three simulated hosts with healthy nodes, behind an unreliable control connection. A command is `ACTION NODE`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use growler_nemesis::cluster::ProcessState::{self, Dead, Running, Stopped};
use parking_lot::{Mutex, MutexGuard};
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use crate::target::cluster::transport::{Contact, Failure, FailureKind, Output, Transport};

pub(super) const NODES: [&str; 3] = ["n1", "n2", "n3"];
pub(super) const DEADLINE: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Host {
    pub(super) state: ProcessState,
    pub(super) is_cut: bool,
    pub(super) exists: bool,
}

impl Host {
    pub(super) const RUNNING: Self = Self { state: Running, is_cut: false, exists: true };
    pub(super) const ABSENT: Self = Self { exists: false, ..Self::DEAD };
    pub(super) const DEAD: Self = Self { state: Dead, is_cut: false, exists: true };
}

/// What happens to a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Works,
    Warns,
    /// As ssh fails, with 255.
    Refused,
    /// As kubectl fails, with 1.
    Fails,
    Hangs,
    LosesResponse,
    /// It fails, and takes effect within the deadline.
    ArrivesLate,
}

const BAD_FATES: [Fate; 6] =
    [Fate::Warns, Fate::Refused, Fate::Fails, Fate::Hangs, Fate::LosesResponse, Fate::ArrivesLate];

struct World {
    hosts: [Host; 3],
    rng: ChaCha8Rng,
    failure_rate: f64,
    /// In the order of their arrival.
    late: Vec<(Instant, String)>,
    most_down: usize,
    /// Whether a node that is started crashes at once.
    is_corrupt: bool,
    log: Vec<String>,
}

impl World {
    fn host(&mut self, node: &str) -> &mut Host {
        &mut self.hosts[NODES.iter().position(|name| *name == node).unwrap()]
    }

    /// The command's stdout, or None if it exits with 1.
    fn apply(&mut self, command: &str) -> Option<&'static str> {
        if let Some((first, second)) = command.split_once("; ") {
            self.apply(first.trim_matches(['(', ')']));
            return self.apply(second);
        }

        if command == "true" {
            return Some("");
        }

        let (action, node) = command.split_once(' ').unwrap();
        if action == "start" && self.is_corrupt {
            return Some("");
        }
        if action == "up" {
            self.hosts = [Host::RUNNING; 3];
        }
        if action == "set-up" {
            self.hosts = self.hosts.map(|host| Host { exists: true, ..host });
        }

        let host = self.host(node);
        if !host.exists {
            return None;
        }

        match (action, host.state) {
            ("inspect" | "kill" | "pause" | "resume", Dead) | ("resume", Running) => return None,
            ("status", Dead) => return Some("exited"),
            ("status" | "inspect", Stopped) => return Some("paused"),
            ("is-cut", _) => return host.is_cut.then_some(""),
            ("start", Dead) | ("resume", _) => host.state = Running,
            ("kill" | "shutdown", _) => host.state = Dead,
            ("pause", _) => host.state = Stopped,
            ("cut" | "uncut", _) => host.is_cut = action == "cut",
            _ => (),
        }

        self.most_down = self.most_down.max(self.hosts.iter().filter(|host| host.state != Running).count());
        Some("")
    }

    fn receive(&mut self, command: &str) -> (Fate, Result<&'static str, FailureKind>) {
        let is_hit = self.rng.random_bool(self.failure_rate);
        let fate = if is_hit { *BAD_FATES.choose(&mut self.rng).unwrap() } else { Fate::Works };
        self.log.push(format!("{command}: {fate:?}"));

        match fate {
            Fate::Works | Fate::Warns => return (fate, self.apply(command).ok_or(FailureKind::Negative)),
            Fate::Fails => return (fate, Err(FailureKind::Negative)),
            Fate::Refused | Fate::Hangs => (),
            Fate::LosesResponse => _ = self.apply(command),
            Fate::ArrivesLate => {
                let delay = DEADLINE.mul_f64(self.rng.random_range(0.0..1.0));
                self.late.push((Instant::now() + delay, command.to_owned()));
                self.late.sort();
            }
        }
        (fate, Err(FailureKind::Indeterminate))
    }
}

pub(super) struct Hosts(Mutex<World>);

impl Hosts {
    pub(super) fn new(hosts: [Host; 3], seed: u64, failure_rate: f64) -> Arc<Self> {
        let rng = ChaCha8Rng::seed_from_u64(seed);
        Arc::new(Self(Mutex::new(World {
            hosts,
            rng,
            failure_rate,
            late: Vec::new(),
            most_down: 0,
            is_corrupt: false,
            log: Vec::new(),
        })))
    }

    /// The world, after the late commands that are due.
    fn world(&self) -> MutexGuard<'_, World> {
        let mut world = self.0.lock();
        while world.late.first().is_some_and(|(due, _)| *due <= Instant::now()) {
            let (_, command) = world.late.remove(0);
            world.apply(&command);
            world.log.push(format!("{command} arrives"));
        }
        world
    }

    pub(super) fn now(&self) -> [Host; 3] {
        self.world().hosts
    }

    pub(super) fn corrupt(&self) {
        self.world().is_corrupt = true;
    }

    pub(super) fn crash(&self, node: &str) {
        self.world().host(node).state = Dead;
    }

    /// The most nodes that were down at once since the last call.
    pub(super) fn take_most_down(&self) -> usize {
        std::mem::take(&mut self.world().most_down)
    }

    pub(super) fn log(&self) -> String {
        self.world().log.join(", ")
    }
}

#[async_trait]
impl Transport for Hosts {
    async fn execute(&self, command: &str, _: Option<&str>) -> Result<Output, Failure> {
        let (fate, outcome) = self.world().receive(command);
        tokio::time::sleep(if fate == Fate::Hangs { DEADLINE } else { DEADLINE / 50 }).await;

        let stdout = outcome.map_err(|kind| Failure::new(kind, format!("{fate:?}")))?;
        let stderr = if fate == Fate::Warns { "Warning: added to the known hosts" } else { "" };
        Ok(Output { stdout: stdout.to_owned(), stderr: stderr.to_owned() })
    }

    async fn contact(&self, url: &str) -> Contact {
        match self.world().host(url.trim_start_matches("http://")).state {
            Running => Contact::Responds,
            Stopped => Contact::Silent,
            Dead => Contact::Refuses,
        }
    }

    async fn page(&self, url: &str) -> Result<String, Failure> {
        Err(Failure::new(FailureKind::NotRun, url.to_owned()))
    }
}
