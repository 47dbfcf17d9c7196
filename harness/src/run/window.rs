//! Runs in a row against one system that stays up: the windows of a watch.
//!
//! A window goes through the phases of any run, up to its tear-down. A child process checks it ([`checking`]), so that no
//! history stays in this one.

mod checking;

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use growler_nemesis::internal::Property;
use growler_results::run::RunFolder;

pub(crate) use checking::{Unchecked, check_window};

use super::driver::Tenancy;
use super::health::{Health, Listener};
use super::progress::Progress;
use super::recording::log_times::LogTimes;
use super::{Run, SET_UP};
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::spec::TestSpec;
use crate::target::{Connector, System};

/// A system that is up, and what its windows share.
pub(crate) struct Session {
    spec: TestSpec,
    system: System,
    connector: Arc<Connector>,
    tenancy: Arc<Tenancy>,
    interrupt: Interrupt,
    /// Where the nodes log until a window takes the lines.
    logs: PathBuf,
}

impl Session {
    /// Starts the system. [`super::prepare`] must have been called.
    pub(crate) async fn start(
        spec: &TestSpec,
        carried_keys: usize,
        outage_after: Duration,
        listener: Arc<dyn Listener>,
        interrupt: Interrupt,
    ) -> Result<Self, CommandError> {
        if Property::ChangesMembers.holds_for_any(&spec.faults.kinds) {
            let why = "a watch cannot add or remove nodes: use `growler test` for `membership` and `replace`";
            return Err(anyhow::anyhow!(why)).usage();
        }
        let access = spec.target.access().cloned().unwrap_or_default();
        let connector = Arc::new(Connector::new(&access).await.usage()?);
        let logs = spec.out.join(format!(".watch-{}", std::process::id()));
        // Left by a killed watch that had the same process id, as is usual in containers.
        let _ = fs::remove_dir_all(&logs);
        let system = System::start(spec, logs.clone()).await.environment()?;
        let health = Health::new(listener, outage_after);
        let tenancy = match Tenancy::new(spec, &system, &connector, carried_keys, health) {
            Ok(tenancy) => Arc::new(tenancy),
            Err(e) => {
                system.shut_down().await;
                return Err(e).environment();
            }
        };
        Ok(Self { spec: spec.clone(), system, connector, tenancy, interrupt, logs })
    }

    /// Runs window `number`, counted from 1.
    pub(crate) async fn window(&self, number: u64, spec: TestSpec) -> Result<Unchecked, CommandError> {
        let connector = Some(Arc::clone(&self.connector));
        let mut run = Run::begin(spec, connector, self.interrupt.clone(), Progress::silent())?;
        run.window = Some((number, Arc::clone(&self.tenancy)));
        run.write_test();
        self.tenancy.health.listener.window_begins(number, run.folder.path());

        let nodes = self.system.nodes();
        let has_logs = self.spec.target.endpoints().is_none();
        let times = has_logs.then(|| LogTimes::start(&self.logs, &nodes, run.clock));
        let began = run.begin_phase(SET_UP, "");
        run.use_system(&self.system, began).await;
        if let Some(times) = times {
            run.notes.warnings.extend(times.stop());
            for node in &nodes {
                let error = cut_log(&self.logs.join(node), &run.folder, node).err();
                run.notes.warnings.extend(error.map(|e| format!("cannot keep the log of {node}: {e}")));
            }
            self.system.excuses().logs_were_cut();
        }
        let outage = self.tenancy.health.end_window();
        let had_outage = outage.is_some();
        run.notes.environment.extend(outage);
        Ok(Unchecked::of(run, had_outage))
    }

    /// Removes the tables and stops the system. Returns what is left behind.
    pub(crate) async fn end(self) -> Vec<String> {
        let mut left = Vec::from_iter(self.tenancy.vacate(&self.spec, &self.interrupt).await);
        left.extend(self.system.shut_down().await);
        // Endpoints have no logs.
        let _ = fs::remove_dir_all(&self.logs);
        left
    }
}

/// Moves what a running node has logged into the window's directory. Nodes append, so a log can be copied and then
/// truncated. As with logrotate's `copytruncate`, a line that is written between the two system calls is lost.
fn cut_log(from: &Path, folder: &RunFolder, node: &str) -> io::Result<()> {
    let mut log = match OpenOptions::new().read(true).write(true).open(from.join("node.log")) {
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(()),
        log => log?,
    };
    let to = folder.node(node).map_err(io::Error::other)?;
    io::copy(&mut log, &mut File::create(to.join("node.log"))?)?;
    log.set_len(0)?;
    match fs::rename(from.join("node.times"), to.join("node.times")) {
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(()),
        moved => moved,
    }
}
