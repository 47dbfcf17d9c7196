//! The fault mechanisms that depend on the machine, and whether they work on this one.
//!
//! Each is tried for real, in a child process: a probe enters namespaces, which a process cannot leave again.

use std::process::{Command, Stdio};
use std::sync::OnceLock;

use clap::ValueEnum;
use growler_nemesis::cluster::Unavailable;
use growler_nemesis::fault::registry::faults;
use growler_nemesis::stage::Capability;
use growler_nemesis::{clock, disk, namespace, network};
use serde::{Deserialize, Serialize};

/// What a cluster file can put around its nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Mechanism {
    Namespaces,
    Clocks,
    Disks,
}

/// What a probing process prints.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ProbeResult {
    works: bool,
    reason: String,
    remedy: Option<String>,
}

impl Mechanism {
    /// The mechanism that gives a cluster file's nodes this capability.
    pub(crate) fn of(capability: Capability) -> Option<Self> {
        match capability {
            Capability::Packets => Some(Self::Namespaces),
            Capability::Clocks => Some(Self::Clocks),
            Capability::Disks => Some(Self::Disks),
            _ => None,
        }
    }

    /// Whether this kind of fault needs it.
    pub(crate) fn is_needed_by(self, kind: &str) -> bool {
        faults()
            .iter()
            .any(|known| known.name == kind && known.needs.iter().any(|need| Self::of(*need) == Some(self)))
    }

    /// The kind of fault that it adds to a run's default ones, if any.
    pub(crate) fn default_kind(self) -> Option<&'static str> {
        match self {
            Self::Namespaces => None,
            Self::Clocks => Some("clock"),
            Self::Disks => Some("power-loss"),
        }
    }

    /// The line of a cluster file that asks for it.
    pub(crate) fn setting(self) -> &'static str {
        match self {
            Self::Namespaces => "network = \"namespaces\"",
            Self::Clocks => "clocks = true",
            Self::Disks => "disks = true",
        }
    }

    /// The result of its probe, which runs once per process.
    pub(crate) fn probe(self) -> Result<String, Unavailable> {
        static RESULTS: [OnceLock<Result<String, Unavailable>>; 3] = [const { OnceLock::new() }; 3];
        RESULTS[self as usize].get_or_init(|| self.probe_in_child()).clone()
    }

    fn probe_in_child(self) -> Result<String, Unavailable> {
        let name = format!("{self:?}").to_lowercase();
        let failed = |why: String| Unavailable::new(format!("the probe of {name} failed: {why}"));
        let program = std::env::current_exe().map_err(|e| failed(e.to_string()))?;
        let output = Command::new(program).args(["doctor", "--probe", &name]).stdin(Stdio::null()).output();
        let output = output.map_err(|e| failed(e.to_string()))?;
        let ProbeResult { works, reason, remedy } = serde_json::from_slice(&output.stdout).map_err(|_| {
            failed(format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr).trim()))
        })?;
        match (works, remedy) {
            (true, _) => Ok(reason),
            (false, None) => Err(Unavailable::new(reason)),
            (false, Some(remedy)) => Err(Unavailable::new(reason).with_remedy(remedy)),
        }
    }

    /// Probes it in this process, which must have a single thread and ends afterwards.
    pub(crate) fn probe_here(self) -> ProbeResult {
        match self.try_out() {
            Ok(reason) => ProbeResult { works: true, reason, remedy: None },
            Err(e) => ProbeResult { works: false, reason: e.reason, remedy: e.remedy },
        }
    }

    fn try_out(self) -> Result<String, Unavailable> {
        if self != Self::Clocks {
            namespace::enter(self == Self::Namespaces)?;
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|e| Unavailable::new(e.to_string()))?;
        match self {
            Self::Namespaces => runtime.block_on(network::switch::probe()),
            Self::Clocks => runtime.block_on(clock::process::probe()),
            Self::Disks => runtime.block_on(disk::probe()),
        }
    }
}
