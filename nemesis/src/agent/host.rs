//! A node on this host, and the faults on it. Each is journaled before it is injected, and forgotten after its heal.

mod claims;
mod clock;
mod firewall;
pub(super) mod journal;
mod listing;
mod logs;
mod members;
mod namespace;
mod private_file;
mod process;
mod ruleset;
mod service;
pub(super) mod shell;
mod sockets;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use self::clock::Clock;
use self::firewall::Firewall;
use self::journal::Journal;
use self::logs::LogFollower;
use self::service::Service;
use super::protocol::{Effect, Facility, NodeSpec, Request, Response, Status};
use super::traffic::TrafficReport;

pub(super) struct Host {
    pub(super) journal: Arc<Journal>,
    pub(super) service: Arc<Service>,
    pub(super) firewall: Firewall,
    pub(super) logs: LogFollower,
    clock: Clock,
    is_tracing: AtomicBool,
    ssh_port: Option<u16>,
    boot_id: Option<String>,
}

impl Host {
    /// The caller must hold the node's lock.
    pub(super) fn new(spec: &NodeSpec, journal: Journal) -> Self {
        let journal = Arc::new(journal);
        let service = Arc::new(Service::new(spec.clone(), Arc::clone(&journal)));

        Self {
            firewall: Firewall::new(spec, Arc::clone(&service), Arc::clone(&journal)),
            clock: Clock::new(&spec.name, Arc::clone(&service), Arc::clone(&journal)),
            logs: LogFollower::default(),
            is_tracing: AtomicBool::new(false),
            ssh_port: process::ssh_port(),
            boot_id: std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok(),
            journal,
            service,
        }
    }

    pub(super) fn status(&self) -> Status {
        let entries = self.journal.entries();
        let process = self.service.main();
        let companions = self.service.companions();
        Status {
            process,
            ended: self.service.follow_companions(&companions),
            companions,
            members: self.service.members(),
            roots: self.service.roots(),
            boot_id: self.boot_id.clone(),
            is_down: self.service.is_down(),
            is_held_down: entries.restart.is_some(),
            is_upgraded: entries.is_upgraded,
            stopped: entries.stopped,
            log: self.logs.status(),
            addresses: self.service.addresses(),
            ssh_port: self.ssh_port,
        }
    }

    /// None unless the driver has asked for reports.
    pub(super) async fn take_traffic(&self) -> Option<TrafficReport> {
        if !self.is_tracing.load(Ordering::Relaxed) {
            // Or they would count for a later fault.
            self.firewall.take_dropped();
            return None;
        }

        let processes = self.service.processes().unwrap_or_default();
        let sockets = self.service.main().map(|main| sockets::own(main, &processes)).unwrap_or_default();
        Some(TrafficReport {
            sockets,
            cuts: self.firewall.cuts().await,
            dropped: self.firewall.take_dropped(),
        })
    }

    pub(super) async fn execute(&self, request: Request) -> Result<Response, String> {
        match request {
            Request::Stop { is_graceful, restart } => return self.service.stop(is_graceful, restart).await,
            Request::Start { command, is_upgrade, is_heal } => {
                return self.service.start(&command, is_upgrade, is_heal).await;
            }
            Request::ReadClock => return Ok(Response::Clock { offset_ns: self.clock.offset_ns().await? }),
            Request::ListSockets => {
                let main = self.service.find_cheaply().await?.ok_or("it is down")?;
                return sockets::list(main, &self.service.processes()?).map(Response::Sockets);
            }
            Request::Look => _ = self.service.find_unpaused().await?,
            Request::ListProcesses => _ = self.service.find_all().await?,
            Request::Check(Facility::Signals) => {
                self.service.check_no_stranger()?;
                self.service.check_signals()?;
            }
            Request::Check(Facility::Firewall) => self.firewall.check().await?,
            Request::Check(Facility::Clocks) => self.clock.check().await?,
            Request::Retire => self.journal.update(|entries| entries.restart = None)?,
            Request::Pause => self.service.pause().await?,
            Request::Filter(filter) => self.firewall.set(filter).await?,
            Request::Trace(is_on) => self.is_tracing.store(is_on, Ordering::Relaxed),
            Request::ReportTraffic => (),
            Request::Skew(setting) => self.clock.skew(setting).await?,
            Request::Heal(Effect::Filtered) => {
                self.firewall.read_counters().await;
                self.heal(Effect::Filtered).await?;
            }
            Request::Heal(effect) => self.heal(effect).await?,
        }
        Ok(Response::Done)
    }

    /// Does nothing unless the journal lists the effect.
    async fn heal(&self, effect: Effect) -> Result<(), String> {
        match effect {
            Effect::Paused => self.service.resume(),
            Effect::Filtered => self.firewall.clear().await,
            Effect::Skewed => self.clock.reset().await,
            Effect::Upgraded => self.service.roll_back().await,
            Effect::Down => self.service.restart().await,
        }
    }

    /// Tries once to heal all that the journal lists. One failure does not keep the rest from being healed.
    pub(super) async fn heal_all(&self) -> Result<(), String> {
        let effects = self.journal.entries().effects();
        if effects.is_empty() {
            return Ok(());
        }

        let mut failures = Vec::new();
        for effect in effects {
            if let Err(why) = self.heal(effect).await {
                failures.push(format!("cannot heal the {effect}: {why}"));
            }
        }
        if failures.is_empty() { self.journal.note_heal() } else { Err(failures.join("; ")) }
    }
}
