//! What comes around the load: the system is brought up, the workload's tables are made, and all of it goes again.

use std::sync::Arc;

use growler_workloads::Observer;
use growler_workloads::dynamodb::{ClientFactory, exchange};
use growler_workloads::probe::Canary;
use growler_workloads::tables::Tables;
use growler_workloads::workload::{SetUpError, Workload};
use tokio::task::JoinSet;

use super::clients::{clients, shape};
use super::phases::Scene;
use super::probing::Probing;
use super::recovery::Probes;
use super::{Run, SET_UP, adaptation};
use crate::clean::{keep_marking, table_prefix};
use crate::target::System;

impl Run {
    /// Brings the system up, uses it, and takes it down.
    pub(super) async fn with_system(&mut self) {
        let began = self.begin_phase(SET_UP, "starting the system under test");
        let system = tokio::select! {
            system = System::start(&self.spec, self.folder.path().join("nodes")) => system,
            () = self.interrupt.wait() => return self.end_phase(SET_UP, began),
        };
        let system = match system {
            Ok(system) => system,
            Err(e) => return self.notes.environment.push(format!("{e:#}")),
        };
        self.test.system = system.describe();
        self.test.nodes = system.nodes();
        if let Err(e) = self.with_tables(&system, began).await {
            self.notes.environment.push(format!("{e:#}"));
        }
        for crash in system.crashes(&self.clock) {
            // The nemesis may have met the same death before.
            if !self.notes.crashes.iter().any(|c| c.node == crash.node) {
                self.notes.crashes.push(crash);
            }
        }
        self.notes.warnings.extend(system.excused());
        self.notes.shortage = self.notes.shortage.take().or_else(|| system.shortage_told());
        self.notes.environment.extend(system.shut_down().await);
    }

    /// Makes the workload's tables, runs the load, and removes the tables.
    async fn with_tables(&mut self, system: &System, began: u64) -> anyhow::Result<()> {
        let clients = clients(&self.spec, system, &self.connector)?;
        let client = Arc::new(clients.client(0)?);
        let existing = self.spec.target.access().and_then(|access| access.table.clone());
        let tables = Tables { prefix: table_prefix(self.folder.path()), existing };
        let canary = Arc::new(Canary::new(&tables));
        let mut workload = growler_workloads::create(self.spec.workload.name, &shape(&self.spec, tables))?;
        self.exchanges.observer = Observer::new(&*workload, &clients);
        let nodes = system.nodes();
        // Ends with this scope, also in the middle of a mark.
        let mut marks = JoinSet::new();
        let journal =
            Probing::new(&self.recorder, &self.exchanges, nodes.first(), self.spec.load.concurrency);
        let set_up = exchange::capturing(async {
            workload.set_up(&client).await?;
            canary.set_up(&client).await?;
            marks.spawn(keep_marking(Arc::clone(&canary), Arc::clone(&client)));
            let keys = canary.discover(&client, nodes.len()).await?;
            let not_offered = workload.probe(&client, &journal).await?;
            self.exchanges.record_set_up(exchange::take());
            Ok((keys, not_offered))
        });
        let tracker = self.table_tracker();
        let found = tokio::select! {
            found = tracker.track(set_up) => found,
            () = self.interrupt.wait() => Ok(Default::default()),
        };
        let workload: Arc<dyn Workload> = Arc::from(workload);
        self.workload = Some(Arc::clone(&workload));
        match found {
            Err(e @ SetUpError::Unsupported { .. }) => self.notes.usage.push(e.to_string()),
            Err(e) => self.notes.environment.push(e.to_string()),
            Ok(_) if self.interrupt.requested() => self.end_phase(SET_UP, began),
            Ok((keys, not_offered)) => {
                self.end_phase(SET_UP, began);
                self.notes.warnings.extend(not_offered);
                let probes = self.probes(&canary, &clients, keys, workload.as_ref(), system);
                let scene = Scene {
                    system,
                    clients: &clients,
                    workload: &workload,
                    probes: &probes,
                    before: journal.into_events(),
                };
                if let Err(e) = self.under_load(&scene).await {
                    self.notes.environment.push(format!("{e:#}"));
                }
            }
        }
        clients.caps().begin_clean_up();
        marks.shutdown().await;
        self.tear_down(&tracker, workload.as_ref(), &canary, &client).await;
        self.notes.warnings.extend(adaptation::odd_shapes(&clients.odd_shapes()));
        Ok(())
    }

    /// Who asks after each heal whether the system serves again.
    fn probes(
        &self,
        canary: &Arc<Canary>,
        clients: &ClientFactory,
        keys: Vec<(String, String)>,
        workload: &dyn Workload,
        system: &System,
    ) -> Probes {
        Probes {
            canary: Arc::clone(canary),
            clients: clients.clone(),
            keys,
            services: workload.services(),
            nodes: system.nodes(),
            excuses: system.excuses(),
            clock: self.clock,
            deadline: self.spec.recovery,
            refusals: Arc::default(),
        }
    }
}
