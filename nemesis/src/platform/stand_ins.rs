//! Stand-ins for the modules that need Linux, so that their users need no conditions.
//!
//! Probes and constructors fail, and say why. The types have no values, so their methods cannot be reached.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use async_trait::async_trait;
use growler_plan::undone::Undone;
use growler_plan::{Grudge, NodeName};

use crate::cluster::file_patterns::FilePatterns;
use crate::cluster::trap::{CrashPoints, SiteUse, Trap};
use crate::cluster::{
    ClockSetting, Clocks, ClusterError, Corruption, DiskErrors, Disks, Network, Unavailable,
};

pub mod namespace {
    pub use super::enter;

    /// # Errors
    /// Always, since there are no namespaces to stay out of.
    pub fn single_thread() -> Result<(), super::Unavailable> {
        enter(false)
    }
}

pub mod switch {
    pub use super::{SwitchNetwork, probe};
}

pub mod process {
    pub use super::{ProcessClocks, probe};
}

pub mod disk {
    pub use super::{FuseDisks, probe};
}

pub mod server {
    pub use super::serve_agent;
}

pub mod watchdog {
    pub use super::watch_agent;
}

pub(crate) mod container {
    pub(crate) use super::spawn;
}

fn needs_linux<T>() -> Result<T, Unavailable> {
    Err(Unavailable::new("needs Linux").with_remedy("run growler in a Linux virtual machine"))
}

pub fn enter(_network: bool) -> Result<(), Unavailable> {
    needs_linux()
}

pub async fn probe() -> Result<String, Unavailable> {
    needs_linux()
}

pub async fn serve_agent(_directory: &std::path::Path, _watchdog: Command) -> io::Result<()> {
    needs_linux().map_err(io::Error::other)
}

pub async fn watch_agent(_directory: &std::path::Path) -> io::Result<()> {
    needs_linux().map_err(io::Error::other)
}

pub(crate) async fn spawn<T>(_: Command) -> io::Result<T> {
    needs_linux().map_err(io::Error::other)
}

#[derive(Debug)]
pub enum SwitchNetwork {}

impl SwitchNetwork {
    pub const CONTROL: Ipv4Addr = Ipv4Addr::UNSPECIFIED;
    pub const MAX_NODES: usize = 200;

    pub fn address(_index: usize) -> Ipv4Addr {
        Ipv4Addr::UNSPECIFIED
    }

    pub async fn create(_: &[NodeName], _seed: u64) -> Result<Self, Unavailable> {
        needs_linux()
    }

    pub fn run_on(&self, _node: &str, _: &mut Command) {}
}

#[async_trait]
impl Network for SwitchNetwork {
    async fn set_grudge(&self, _: &Grudge) -> Result<(), ClusterError> {
        match *self {}
    }

    async fn set_delay(&self, _: &Grudge, _: u64) -> Result<(), ClusterError> {
        match *self {}
    }

    fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        match *self {}
    }
}

#[derive(Debug)]
pub enum ProcessClocks {}

impl ProcessClocks {
    pub fn create(_: &[NodeName]) -> Result<Self, Unavailable> {
        needs_linux()
    }

    pub fn follow<P>(&self, _processes: &P) {}
}

#[async_trait]
impl Clocks for ProcessClocks {
    async fn set(&self, _: &str, _: ClockSetting) -> Result<(), ClusterError> {
        match *self {}
    }

    async fn reported_offset_ns(&self, _: &str) -> Result<i64, ClusterError> {
        match *self {}
    }
}

#[derive(Debug)]
pub enum FuseDisks {}

impl FuseDisks {
    pub fn mount(_: &BTreeMap<NodeName, PathBuf>) -> Result<Self, Unavailable> {
        needs_linux()
    }
}

impl FilePatterns {
    pub fn apply_to(&self, _: &FuseDisks) {}
}

#[async_trait]
impl Disks for FuseDisks {
    async fn set_errors(&self, _: &str, _: DiskErrors) -> Result<(), ClusterError> {
        match *self {}
    }

    async fn sync(&self, _: &str) -> Result<(), ClusterError> {
        match *self {}
    }

    async fn lose_unsynced(&self, _: &str, _: Option<u64>) -> Result<(), ClusterError> {
        match *self {}
    }

    async fn corrupt(&self, _: &str, _: Corruption, _: u64) -> Result<Vec<String>, ClusterError> {
        match *self {}
    }

    fn counters(&self, _: &str) -> BTreeMap<String, u64> {
        match *self {}
    }
}

impl CrashPoints for FuseDisks {
    fn take_sites(&self) -> Vec<SiteUse> {
        match *self {}
    }

    fn arm(&self, _: &str, _: &Arc<Trap>) {}

    fn disarm(&self, _: &str, _: &Arc<Trap>) {}

    fn set_dying(&self, _: &str, _: bool) {}

    fn discard_failed_writes(&self, _: &str) {}

    fn set_turn(&self, _: &str, _: usize) {}

    fn tear_latest_write(&self, _: &str) {}

    fn take_undone(&self, _: &str) -> Option<Undone> {
        match *self {}
    }
}
