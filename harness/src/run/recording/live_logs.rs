//! The directory that running nodes log to, outside the run's directory.
//!
//! `alarms`, log probes and commands that read `{{ log }}` see these logs as the nodes wrote them. The run's directory gets only
//! redacted copies, so it holds no secret even if growler is killed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread::{self, JoinHandle};
use std::{fs, io};

use anyhow::Context;
use growler_nemesis::process::kept_log::keep_logs_in;

use super::log_copy::LogCopy;
use super::log_times::LogTimes;
use crate::clock::RunClock;
use crate::spec::secrets::register_aws_credentials;
use crate::target::{Connector, Scratch};

/// A private temporary directory with a `NODE/node.log` for each node. It is removed when this value is dropped.
pub(crate) struct LiveLogs {
    scratch: Scratch,
    /// Has the credentials that the nodes receive, which change during a long run.
    connector: Option<Arc<Connector>>,
}

/// The threads that timestamp and copy the live logs, until they are stopped.
pub(crate) struct Copying {
    times: LogTimes,
    /// A thread of its own, so that copying a flood of lines makes no time late.
    copier: io::Result<JoinHandle<Vec<String>>>,
}

impl LiveLogs {
    pub(crate) fn create(connector: Option<Arc<Connector>>) -> anyhow::Result<Self> {
        let scratch = Scratch::create().context("cannot create a scratch directory for the nodes' logs")?;
        Ok(Self { scratch, connector })
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.scratch.path().join("nodes")
    }

    /// From now on, messages say that the logs are in `kept`.
    pub(crate) fn announce(&self, kept: &Path) {
        // Without the link, they name the live logs.
        let _ = keep_logs_in(&self.path(), kept);
    }

    /// Starts copying the logs of `nodes` to `kept/NODE/`. Any other log, such as that of a stack's failed service, is copied at
    /// the end.
    pub(crate) fn copy_to(&self, kept: &Path, nodes: &[String], clock: RunClock) -> Copying {
        let (live, kept, connector) = (self.path(), kept.to_owned(), self.connector.clone());
        self.announce(&kept);
        let (grown, growths) = channel::<(String, u64, u64)>();
        let times = LogTimes::reporting_to(&live, nodes, clock, Some(&grown));

        let copy = move || {
            let learn =
                || connector.iter().for_each(|one| register_aws_credentials(&one.credentials.secrets()));
            let new = |node: &String| LogCopy::new(&live.join(node), &kept.join(node));
            let mut copies = BTreeMap::new();
            for (node, length, ns) in growths {
                learn();
                copies.entry(node).or_insert_with_key(new).advance(length, ns);
            }
            learn();
            for entry in fs::read_dir(&live).into_iter().flatten().flatten() {
                copies.entry(entry.file_name().to_string_lossy().into_owned()).or_insert_with_key(new);
            }
            copies.into_values().flat_map(|copy| copy.finish(|| clock.now_ns())).collect()
        };
        Copying { times, copier: thread::Builder::new().name("log-copy".to_owned()).spawn(copy) }
    }
}

impl Copying {
    /// Copies the rest, and empties the live logs. Returns notes on the files that could not be written.
    pub(crate) fn stop(self) -> Vec<String> {
        let mut notes = self.times.stop();
        match self.copier {
            // The panic hook reports a panic.
            Ok(thread) => notes.extend(thread.join().unwrap_or_default()),
            Err(e) => notes.push(format!("cannot keep the nodes' logs: {e}")),
        }
        notes
    }
}
