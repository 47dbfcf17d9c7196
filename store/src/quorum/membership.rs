//! A gossip failure detector: SWIM (Das et al. 2002), from the `foca` library.
//!
//! In each probe period a node probes one peer: directly, and after half the period through two others. A peer that does not
//! respond is *suspected*, and is declared down unless it refutes that in time. Updates are piggybacked on all messages. A
//! node that learns that it was declared down rejoins under a new identity. Members come from the roster, and start as up.
//!
//! The probe period is twice the gossip interval. So among n nodes, every connected node sees a stopped one as down within
//! `2·gossip·n + suspect-ms` plus the time to spread that: 1.5 s and a few intervals for five nodes with the defaults. A
//! node that returns is up within a few intervals. The detector can be wrong, so safety must not depend on it.
//!
//! `foca` does no I/O: it is given messages and expired timers, and says what to send and when to wake.
//! The rest of the store knows [`Membership`] only.

use std::collections::BTreeMap;
use std::num::{NonZeroU8, NonZeroUsize};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use foca::{
    AccumulatingRuntime, Foca, Identity, NoCustomBroadcast, OwnedNotification, PeriodicParams, PostcardCodec,
    Timer,
};
use parking_lot::{Mutex, RwLock};
use rand::rngs::ChaCha8Rng;
use serde::{Deserialize, Serialize};

use crate::world::{Seldom, World};

/// One incarnation of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Name {
    node: String,
    /// Greater than at any earlier start of the node.
    life: u64,
    /// How often it has rejoined since this start.
    returns: u32,
}

impl Identity for Name {
    type Addr = String;

    fn renew(&self) -> Option<Self> {
        Some(Self { returns: self.returns.saturating_add(1), ..self.clone() })
    }

    fn addr(&self) -> String {
        self.node.clone()
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        (self.life, self.returns) > (other.life, other.returns)
    }
}

type Detector = Foca<Name, PostcardCodec, ChaCha8Rng, NoCustomBroadcast>;

/// Sends a message to a node, best effort and without blocking.
pub(crate) type Send = Arc<dyn Fn(String, Bytes) + std::marker::Send + Sync>;

/// How fast failures are noticed.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// The gossip interval.
    pub gossip: Duration,
    /// How long a suspected node has to refute the suspicion.
    pub suspect: Duration,
}

/// A node's failure detector. Clones share it.
#[derive(Clone)]
pub struct Membership {
    inner: Arc<Inner>,
}

struct Inner {
    world: World,
    send: Send,
    detector: Mutex<Detector>,
    up: RwLock<BTreeMap<String, bool>>,
    knock_every: Duration,
    /// Limits the log lines about each member's suspicion, which a partial partition repeats.
    suspicions: Mutex<BTreeMap<String, Seldom>>,
}

impl Membership {
    /// Starts watching `members`. `life` is greater than in any former life of this node.
    #[must_use]
    pub fn start(world: World, me: &str, life: u64, members: &[String], pace: Pace, send: Send) -> Self {
        let name = |node: &str, life| Name { node: node.to_owned(), life, returns: 0 };
        let detector = Foca::new(
            name(me, life),
            config(pace, members.len()),
            world.rng.stream("membership"),
            PostcardCodec,
        );
        let knock_every = pace.gossip * 4;
        let (detector, up, suspicions) = (Mutex::new(detector), RwLock::default(), Mutex::default());
        let inner = Inner { world, send, detector, up, knock_every, suspicions };
        let membership = Self { inner: Arc::new(inner) };
        membership.follow(&members.iter().filter(|node| *node != me).cloned().collect::<Vec<_>>());
        membership
    }

    /// Watches exactly these other nodes from now on.
    pub(crate) fn follow(&self, others: &[String]) {
        let mut up = self.inner.up.write();
        up.retain(|node, _| others.contains(node));
        let new = others.iter().filter(|node| !up.contains_key(*node));
        let names: Vec<Name> = new.map(|node| Name { node: node.clone(), life: 0, returns: 0 }).collect();
        up.extend(names.iter().map(|name| (name.node.clone(), true)));
        drop(up);
        if names.is_empty() {
            return;
        }
        self.act(|detector, runtime| {
            detector.apply_many(names.iter().cloned().map(foca::Member::alive), false, &mut *runtime)?;
            // Gossip may have brought a verdict before the roster brought the node.
            for name in &names {
                self.believe(&name.node, detector.iter_members().any(|member| member.id().node == name.node));
            }
            names.into_iter().try_for_each(|name| detector.announce(name, &mut *runtime))
        });
    }

    /// Takes a message from another node.
    pub(crate) fn hear(&self, message: &[u8]) {
        self.act(|detector, runtime| detector.handle_data(message, runtime));
    }

    /// Whether a node is believed to be up. This one is.
    #[must_use]
    pub fn is_up(&self, node: &str) -> bool {
        self.inner.up.read().get(node).copied().unwrap_or(true)
    }

    /// The other nodes, and whether each is believed to be up.
    #[must_use]
    pub(crate) fn view(&self) -> BTreeMap<String, bool> {
        self.inner.up.read().clone()
    }

    /// Announces this node to those that are down, for as long as it is polled. `foca` does so only while some member is up,
    /// so nodes that have all lost each other would never reconnect.
    pub(crate) async fn knock(&self) {
        loop {
            self.inner.world.clock.sleep(self.inner.knock_every).await;
            let down = self.view().into_iter().filter(|(_, is_up)| !is_up);
            for (node, _) in down {
                // It receives an announcement under any of its identities.
                let name = Name { node, life: 0, returns: 0 };
                self.act(|detector, runtime| detector.announce(name, runtime));
            }
        }
    }

    /// Calls the detector, and then performs the I/O that it asks for.
    fn act(
        &self,
        act: impl FnOnce(&mut Detector, &mut AccumulatingRuntime<Name>) -> Result<(), foca::Error>,
    ) {
        let mut runtime = AccumulatingRuntime::new();
        let mut detector = self.inner.detector.lock();
        if let Err(error) = act(&mut detector, &mut runtime) {
            tracing::debug!(%error, "the failure detector passed over something");
        }
        while let Some(news) = runtime.to_notify() {
            match news {
                OwnedNotification::MemberUp(name) => self.believe(&name.node, true),
                OwnedNotification::MemberDown(name) => self.believe(&name.node, false),
                OwnedNotification::Rejoin(name) if self.may_log(&name) => {
                    tracing::info!("rejoining: another member declared this node down");
                }
                _ => {}
            }
        }
        drop(detector);
        while let Some((name, message)) = runtime.to_send() {
            (self.inner.send)(name.node, message);
        }
        while let Some((after, timer)) = runtime.to_schedule() {
            if let Timer::ChangeSuspectToDown { member_id, .. } = &timer
                && self.may_log(member_id)
            {
                tracing::info!("member {} is suspected: it did not respond to a probe", member_id.node);
            }
            let later = Arc::downgrade(&self.inner);
            let sleep = self.inner.world.clock.sleep(after);
            self.inner.world.spawn.task(Box::pin(async move {
                sleep.await;
                if let Some(inner) = later.upgrade() {
                    Membership { inner }.wake(timer);
                }
            }));
        }
    }

    /// A timer of the detector has expired.
    fn wake(&self, timer: Timer<Name>) {
        self.act(|detector, runtime| detector.handle_timer(timer, runtime));
    }

    fn believe(&self, node: &str, is_up: bool) {
        if let Some(known) = self.inner.up.write().get_mut(node).filter(|known| **known != is_up) {
            tracing::info!("member {node} is {}", if is_up { "back" } else { "down" });
            *known = is_up;
        }
    }

    fn may_log(&self, name: &Name) -> bool {
        self.inner.suspicions.lock().entry(name.node.clone()).or_default().is_due()
    }
}

fn config(pace: Pace, members: usize) -> foca::Config {
    let all = NonZeroUsize::new(members).unwrap_or(NonZeroUsize::MIN);
    let periodic = |frequency, num_members| Some(PeriodicParams { frequency, num_members });
    foca::Config {
        probe_period: pace.gossip * 2,
        probe_rtt: pace.gossip,
        num_indirect_probes: NonZeroUsize::MIN.saturating_add(1),
        max_transmissions: NonZeroU8::MIN.saturating_add(9),
        suspect_to_down_after: pace.suspect,
        remove_down_after: None,
        max_packet_size: NonZeroUsize::MIN.saturating_add(1 << 15),
        notify_down_members: true,
        periodic_announce: periodic(pace.gossip * 20, NonZeroUsize::MIN),
        periodic_announce_to_down_members: periodic(pace.gossip * 2, all),
        periodic_gossip: periodic(pace.gossip, NonZeroUsize::MIN),
    }
}
