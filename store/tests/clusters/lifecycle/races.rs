//! Control-plane requests that conflict, sent at once through random nodes. The store may reject any of them, but must keep the
//! items. Each race has a table of its own with one item, and is prepared for as long as the faults make necessary.

use futures_util::future::{join, join_all};
use rand::seq::SliceRandom;
use serde_json::{Value, json};

use super::history::{Ms, Violation};
use super::run::{Response, Run};
use super::scenario::Mode;
use super::tables::definition;

/// The region that creates the tables.
const HOME: char = 'a';
/// How long after a restore the deletion of its source is sent, in each round.
const DELAYS: [Ms; 3] = [0, 1, 3];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Race {
    RestoreAndDeleteBackup,
    RestoreAndDisableRecovery,
    /// Two regions delete each other's replica, and any third deletes its own.
    MutualReplicaDeletions,
    /// Each region deletes the next one's replica.
    CyclicReplicaDeletions,
}

const IN_ONE_REGION: [Race; 2] = [Race::RestoreAndDeleteBackup, Race::RestoreAndDisableRecovery];
const AMONG_REGIONS: [Race; 2] = [Race::MutualReplicaDeletions, Race::CyclicReplicaDeletions];

pub(super) fn kinds() -> Vec<String> {
    IN_ONE_REGION.iter().chain(&AMONG_REGIONS).map(|race| format!("{race:?}")).collect()
}

pub(super) async fn contend(run: &Run) {
    let races = match run.scenario.mode {
        Mode::Leader => IN_ONE_REGION,
        Mode::Regions => AMONG_REGIONS,
        Mode::Quorum { .. } => return,
    };
    join_all(races.map(async |race| {
        let table = Contested { run, name: format!("{race:?}") };
        match table.race(race).await {
            Ok(()) => run.count(race),
            Err(violation) => run.report(violation),
        }
    }))
    .await;
}

/// An operation and its body.
type Request = (&'static str, Value);

/// The table of one race.
struct Contested<'a> {
    run: &'a Run,
    name: String,
}

impl Contested<'_> {
    async fn race(&self, race: Race) -> Result<(), Violation> {
        self.create().await?;
        match race {
            Race::RestoreAndDeleteBackup => self.delete_backups().await,
            Race::RestoreAndDisableRecovery => self.disable_recovery().await,
            Race::MutualReplicaDeletions => self.delete_replicas(2).await,
            Race::CyclicReplicaDeletions => self.delete_replicas(self.run.scenario.regions.len()).await,
        }
    }

    async fn send(&self, region: char, (operation, body): Request) -> Response {
        self.run.control(&self.name, &self.run.node_in(region), operation, body).await
    }

    /// Repeats a step that precedes a race until it succeeds.
    async fn prepare<T>(&self, attempt: impl AsyncFnMut() -> Result<T, String>) -> Result<T, Violation> {
        self.run.eventually("race-stuck", &self.name, attempt).await
    }

    async fn create(&self) -> Result<(), Violation> {
        let mut table = definition(false);
        table["TableName"] = json!(self.name);
        let put = json!({"TableName": self.name, "Item": {"k": {"S": "kept"}, "v": {"N": "1"}}});

        self.prepare(async || {
            self.send(HOME, ("CreateTable", table.clone())).await;
            self.send(HOME, ("PutItem", put.clone())).await.result().map(drop)
        })
        .await
    }

    /// Succeeds if a table is active in a region, and has the item.
    async fn check_whole(&self, region: char, table: &str) -> Result<(), String> {
        let node = self.run.node_in(region);
        self.run.active(&node, table).await?;

        let rows = self.run.scan(&node, table, None).await?;
        if rows == [(String::from("kept"), 1)] {
            Ok(())
        } else {
            Err(format!("{node} has {rows:?} in {table}"))
        }
    }

    async fn delete_backups(&self) -> Result<(), Violation> {
        let create = ("CreateBackup", json!({"TableName": self.name, "BackupName": "backup"}));
        for delay in DELAYS {
            let created = self.prepare(async || self.send(HOME, create.clone()).await.result()).await?;
            let backup = json!({"BackupArn": created["BackupDetails"]["BackupArn"]});
            self.prepare(async || self.check_available(&backup).await).await?;

            self.restore_against(("RestoreTableFromBackup", backup.clone()), ("DeleteBackup", backup), delay)
                .await?;
        }
        Ok(())
    }

    async fn check_available(&self, backup: &Value) -> Result<(), String> {
        let described = self.send(HOME, ("DescribeBackup", backup.clone())).await.result()?;
        let status = &described["BackupDescription"]["BackupDetails"]["BackupStatus"];
        if status == "AVAILABLE" { Ok(()) } else { Err(format!("the backup is {status}")) }
    }

    async fn disable_recovery(&self) -> Result<(), Violation> {
        let latest = json!({"SourceTableName": self.name, "UseLatestRestorableTime": true});
        for delay in DELAYS {
            self.prepare(async || self.send(HOME, self.recovery(true)).await.result()).await?;
            // Usually enough for the first snapshot. Without it, the restore is rejected.
            self.run.sleep(400).await;

            self.restore_against(("RestoreTableToPointInTime", latest.clone()), self.recovery(false), delay)
                .await?;
        }
        Ok(())
    }

    fn recovery(&self, is_enabled: bool) -> Request {
        let setting = json!({"PointInTimeRecoveryEnabled": is_enabled});
        (
            "UpdateContinuousBackups",
            json!({"TableName": self.name, "PointInTimeRecoverySpecification": setting}),
        )
    }

    /// An acknowledged restore must complete, whatever became of the deletion of its source.
    async fn restore_against(
        &self,
        mut restore: Request,
        deletion: Request,
        delay: Ms,
    ) -> Result<(), Violation> {
        let target = self.run.new_name("raced");
        restore.1["TargetTableName"] = json!(target);

        let delete = async {
            self.run.sleep(delay).await;
            self.send(HOME, deletion).await
        };
        let (response, _) = join(self.send(HOME, restore), delete).await;
        if !response.is_ok() {
            return Ok(());
        }

        self.run.eventually("lost-restore", &self.name, async || self.check_whole(HOME, &target).await).await
    }

    /// The regions of a cycle each delete the next one's replica, and the others their own. The former all mean to keep the
    /// table, so one of them must.
    async fn delete_replicas(&self, cycle_length: usize) -> Result<(), Violation> {
        self.replicate().await?;

        let mut regions = self.run.scenario.regions.to_vec();
        regions.shuffle(&mut self.run.scenario.rng(&self.name));
        let (cycle, others) = regions.split_at(cycle_length);

        let mut requests = Vec::new();
        for (region, next) in cycle.iter().zip(cycle.iter().cycle().skip(1)) {
            requests.push(self.send(*region, self.replica_update("Delete", *next)));
        }
        for region in others {
            requests.push(self.send(*region, ("DeleteTable", json!({"TableName": self.name}))));
        }
        join_all(requests).await;

        self.run.eventually("lost-table", &self.name, async || self.check_survivor(cycle).await).await
    }

    /// Gives every region an active replica.
    async fn replicate(&self) -> Result<(), Violation> {
        let regions = self.run.scenario.regions;
        for &region in regions.iter().filter(|region| **region != HOME) {
            self.prepare(async || {
                self.send(HOME, self.replica_update("Create", region)).await;
                self.check_whole(region, &self.name).await
            })
            .await?;
        }

        for &region in regions {
            self.prepare(async || self.check_whole(region, &self.name).await).await?;
        }
        Ok(())
    }

    fn replica_update(&self, action: &str, region: char) -> Request {
        ("UpdateTable", json!({"TableName": self.name, "ReplicaUpdates": [{action: {"RegionName": region}}]}))
    }

    /// Succeeds if no deletion is under way in these regions, and one has the table.
    async fn check_survivor(&self, regions: &[char]) -> Result<(), String> {
        let mut outcome = Err(format!("none of {regions:?} has the table"));
        for &region in regions {
            if self.run.describe(&self.run.node_in(region), &self.name).await?.is_some() {
                self.check_whole(region, &self.name).await?;
                outcome = Ok(());
            }
        }
        outcome
    }
}
