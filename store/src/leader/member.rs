//! Starts, reports on and stops one node of the leader mode.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::{OptionFuture, join_all, join3, join4};
use parking_lot::Mutex;
use serde_json::{Map, Value, json};

use super::background::expiry::Expiry;
use super::background::index_updater::Feeder;
use super::capacity::Capacity;
use super::extensions::Extensions;
use super::item_store::LeaderItems;
use super::options::{GroupOptions, Options};
use super::protocol::group::Role;
use super::protocol::types::NodeId;
use super::protocol::wire::{CATALOGUE, group_name};
use super::raft::raft_group::RaftGroup;
use super::raft::snapshot_transfer::Transfers;
use super::route::Router;
use super::service::PeerService;
use super::store::LeaderStore;
use super::tables::Tables;
use super::topology::founding::Confirmation;
use super::topology::hosting::{Duties, Hosting};
use super::topology::joining;
use super::topology::reconciler::Reconciler;
use super::topology::splitter::Splitter;
use super::transactions::coordinator::Coordinator;
use crate::admin::Administered;
use crate::api::Features;
use crate::api::backend::Backend;
use crate::bugs::{Bug, Bugs};
use crate::member::{Foundation, Member, MemberError, Plan};
use crate::world::World;

/// How long a stopping node waits for a leadership transfer.
const HAND_OVER: Duration = Duration::from_millis(300);

/// How often a node checks its groups for failure.
const HEALTH: Duration = Duration::from_millis(200);

/// A running member of a leader store.
pub struct LeaderMember {
    pub(crate) store: Arc<LeaderStore>,
    router: Arc<Router>,
    feeder: Arc<Feeder>,
    /// Why the node cannot host replicas.
    hosting_failure: Arc<Mutex<Option<std::io::Error>>>,
    foundation: Foundation,
}

#[async_trait]
impl Member for LeaderMember {
    type Options = Options;

    async fn start(plan: Plan<Options>, world: World) -> Result<Self, MemberError> {
        let Plan { options, bugs, .. } = plan;
        let mut foundation = Foundation::lay(&plan, options.partitions, None, &world).await?;
        let record = joining::enter(&foundation, &plan, &world).await?;
        if foundation.nonce.is_some() {
            foundation.connector.identity.node = format!("{}#{}", plan.name, record.me);
        }
        let connector = foundation.connector.clone();
        let router = Arc::new(Router::new(record.me, record.map.clone(), connector, &options));
        let tables = Arc::new(Tables { router: router.clone() });
        let capacity = Arc::new(Capacity::new(router.clone(), tables.clone(), &options.throughput));
        let feeder = Arc::new(Feeder::new(router.clone(), tables.clone()));
        let expiry =
            Arc::new(Expiry { router: router.clone(), ages: options.ages(), delay: options.ttl_delay });
        let coordinator = Arc::new(Coordinator::new(&world, router.clone(), tables.clone(), &options));
        let splitter = Arc::new(Splitter::new(&world, router.clone(), tables.clone(), &options.splits));
        let replace_after = options.replace_after;
        let reconciler =
            Arc::new(Reconciler { router: router.clone(), splitter: splitter.clone(), replace_after });
        let parts = (&router, &tables, &splitter);
        let extensions = Arc::new(Extensions::new(&plan, &foundation.connector, parts));
        let duties =
            duties(router.clone(), feeder.clone(), expiry, coordinator.clone(), splitter, extensions.clone());
        let node = (world.clone(), foundation.engine.clone(), foundation.shutdown.clone());
        let mut hosting = Hosting::new(node, router.clone(), group_options(&options, bugs), record, duties);
        hosting.step().await?;
        let transfers = Arc::new(Transfers::new(foundation.engine.clone(), world.clock.clone()));
        foundation.background(transfers.clone().sweep());
        let confirmation = Arc::new(Confirmation::load(&foundation, &world)?);
        let service = Arc::new(PeerService {
            router: router.clone(),
            capacity: capacity.clone(),
            transfers,
            confirmation: confirmation.clone(),
            extensions: extensions.clone(),
        });
        let service = Administered { service, administration: reconciler.clone() };
        foundation.answer(&plan.peer_listen, Arc::new(service)).await?;

        let hosting_failure = Arc::new(Mutex::new(None));
        let (failure, confirming) = (hosting_failure.clone(), confirmation.clone());
        foundation.background(async move {
            let error = match confirming.obtain().await {
                Ok(()) => hosting.run().await,
                Err(error) => error,
            };
            *failure.lock() = Some(error);
        });
        let (repairing, opening, forgetting) = (tables.clone(), feeder.clone(), coordinator.clone());
        foundation.background(async move { repairing.repair().await });
        foundation.background(async move { opening.open_filled().await });
        foundation.background(async move { forgetting.forget_settled().await });
        foundation.background(async move {
            // Or it would record its own start, and take that for an earlier one.
            confirmation.given().await;
            reconciler.run().await;
        });
        let (extending, admitting) = (extensions.clone(), capacity.clone());
        foundation.background(async move { extending.run().await });
        foundation.background(async move { admitting.run().await });
        let items = LeaderItems {
            router: router.clone(),
            tables: tables.clone(),
            coordinator,
            capacity,
            extensions,
            pages: 0.into(),
        };
        let store = Arc::new(LeaderStore { router: router.clone(), tables, items });
        Ok(Self { store, router, feeder, hosting_failure, foundation })
    }

    fn backend(&self) -> Arc<dyn Backend> {
        self.store.clone()
    }

    fn features(&self) -> Features {
        self.store.items.extensions.features()
    }

    /// The status of each replica, with the catalogue's listed apart.
    fn status(&self) -> Map<String, Value> {
        let mut replicas = self.replicas().into_iter().map(|group| self.replica(&group));
        let fields = [
            ("style", Value::from("leader")),
            ("catalogue", replicas.next().unwrap_or_default()),
            ("partitions", replicas.collect()),
            ("tables", self.store.tables.known_names().into()),
            ("indexes", self.feeder.status()),
            ("unindexed_since_ms", self.feeder.unindexed_since().into()),
        ];
        fields.map(|(name, value)| (name.to_owned(), value)).into_iter().collect()
    }

    async fn failed(&self) -> MemberError {
        loop {
            if let Some(error) = self.hosting_failure.lock().take() {
                return error.into();
            }
            for group in self.replicas() {
                // One that is being removed has stopped too.
                if self.router.member(group.id()).is_some()
                    && let Some(reason) = group.failure()
                {
                    return MemberError::Group { group: group.id(), reason };
                }
            }
            self.router.clock.sleep(HEALTH).await;
        }
    }

    /// Transfers leadership first.
    async fn stop(self) {
        join_all(self.replicas().iter().map(|group| self.hand_over(group))).await;
        self.foundation.shutdown.cancel();
        for group in self.replicas() {
            group.stop().await;
        }
        self.foundation.close().await;
    }
}

impl LeaderMember {
    /// This node's replicas now, the catalogue's first.
    #[must_use]
    pub fn replicas(&self) -> Vec<Arc<RaftGroup>> {
        self.router.groups()
    }

    fn replica(&self, group: &RaftGroup) -> Value {
        let (status, map, (members, _)) = (group.status(), self.router.map(), group.members());
        let voters: BTreeSet<_> = members.configs.into_iter().flatten().collect();
        let names =
            |nodes: &BTreeSet<NodeId>| nodes.iter().map(|node| map.name_of(*node)).collect::<Vec<_>>();
        json!({
            "id": group_name(group.id()),
            "role": status.role,
            "leader": status.leader.map(|leader| map.name_of(leader)),
            "voters": names(&voters),
            "learners": names(&(&members.nodes - &voters)),
            "term": status.term,
            "last_log": status.last_log,
            "committed": status.committed,
            "applied": status.applied,
            "snapshot": status.snapshot,
        })
    }

    /// Asks the next member to lead a group that this one leads, and waits a little until it does.
    async fn hand_over(&self, group: &RaftGroup) {
        let voters = self.router.map().replicas(group.id()).map(|replicas| replicas.voters.clone());
        let (voters, me) = (voters.unwrap_or_default(), group.member());
        let next = voters.range(me + 1..).chain(voters.range(..me)).next();
        let Some(&next) = next.filter(|_| group.status().role == Role::Leader) else { return };
        group.transfer(next).await;
        let deadline = self.router.clock.now() + HAND_OVER;
        while group.status().role == Role::Leader && self.router.clock.now() < deadline {
            self.router.clock.sleep(HAND_OVER / 20).await;
        }
    }
}

/// What a node does in the background for each of its replicas.
fn duties(
    router: Arc<Router>,
    feeder: Arc<Feeder>,
    expiry: Arc<Expiry>,
    coordinator: Arc<Coordinator>,
    splitter: Arc<Splitter>,
    extensions: Arc<Extensions>,
) -> Duties {
    let parts = (router, feeder, expiry, coordinator, splitter, extensions);
    Box::new(move |replica| {
        let (router, feeder, expiry, coordinator, splitter, extensions) = parts.clone();
        Box::pin(async move {
            let elections = replica.log_elections(|node| router.map().name_of(node));
            if replica.id() == CATALOGUE {
                return elections.await;
            }
            let (feeding, expiring) = (feeder.feed(&replica), expiry.watch(&replica));
            let replicating = OptionFuture::from(extensions.replicator.as_ref().map(|all| all.run(&replica)));
            let serving = join4(feeding, expiring, coordinator.finish(&replica), splitter.watch(&replica));
            join3(elections, replicating, serving).await;
        })
    })
}

fn group_options(options: &Options, bugs: Bugs) -> GroupOptions {
    GroupOptions {
        reads: options.reads,
        timing: options.timing,
        // A store that never calls fsync takes no durable snapshots either.
        snapshot_entries: if bugs.has(Bug::NoFsync) { u64::MAX / 2 } else { options.snapshot_entries },
        bugs,
    }
}
