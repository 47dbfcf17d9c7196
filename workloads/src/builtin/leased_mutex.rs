//! The workload `mutex` of external clients: locks with leases, and with fencing tokens if the system has them.
//!
//! Clients compete for a few locks. Some are released at once, so that they are granted often. The others are held for
//! much of the lease, so that a holder spans a fault, and sometimes beyond it, so that a late release meets the next holder.
//! After the recovery, each lock is granted again, or a fault that lasts until the end of the load would be untested.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::descriptor::{Descriptor, External, Object, Scenario, model_checks};
use crate::generator::prelude::*;
use crate::generator::{FinalSweeps, Progress, Sweep};

pub(crate) static MUTEX: Descriptor = Descriptor {
    name: "mutex",
    about: "Locks with leases: one holder at a time, each with a greater fencing token",
    model: "leased-mutex",
    scenario: Scenario { functions: FUNCTIONS, races: true, checks: model_checks },
    // Estimates of its size and needs, and whether it can be watched, are those of its namesake.
    dynamodb: super::mutex::MUTEX.dynamodb,
    external: Some(External {
        position: 7,
        object: Object::Lock(lease),
        needs: FUNCTIONS,
        promises: &["linearizable"],
        generator: |shape| Box::new(HoldGenerator::new(shape)),
    }),
    ..Descriptor::EMPTY
};

const FUNCTIONS: &[&str] = &["acquire", "release"];

const LEASE_MS: u64 = 3_000;

/// The longest hold that ends within the lease.
const LONG_HOLD_MS: u64 = LEASE_MS * 9 / 10;

/// A hold that outlasts the lease.
const OVERSTAY_MS: u64 = LEASE_MS * 3 / 2;

/// One long hold in so many outlasts the lease.
const OVERSTAYS: u32 = 5;

const LOCKS: usize = 4;

/// The first so many locks are held for long.
const SLOW_LOCKS: usize = 2;

/// The argument of an `acquire`.
fn lease() -> Value {
    json!({"lease_ms": LEASE_MS})
}

fn lock(number: usize) -> Key {
    Key::from(format!("m{number}"))
}

/// A client's attempt to hold a lock.
struct Hold {
    lock: Key,
    began: Duration,
    length: Duration,
    /// Some once the lock is granted.
    token: Option<Value>,
}

struct HoldGenerator {
    rng: ChaCha8Rng,
    holds: BTreeMap<u64, Hold>,
    /// How many locks were taken only once.
    fresh_locks: usize,
    is_over: bool,
    final_grants: FinalSweeps<FinalGrant>,
}

impl HoldGenerator {
    fn new(shape: &Shape) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            holds: BTreeMap::new(),
            fresh_locks: 0,
            is_over: false,
            final_grants: FinalSweeps::new(),
        }
    }

    fn acquire(&mut self, context: &Context) -> Invocation {
        let number = self.rng.random_range(0..LOCKS);
        let length = Duration::from_millis(match number < SLOW_LOCKS {
            false => 0,
            true if self.rng.random_ratio(1, OVERSTAYS) => OVERSTAY_MS,
            true => self.rng.random_range(0..LONG_HOLD_MS),
        });
        let lock = lock(number);
        self.holds
            .insert(context.client, Hold { lock: lock.clone(), began: context.time, length, token: None });
        invocation("acquire", lease()).on(lock)
    }

    /// What the client does about the lock that it holds, if anything.
    fn hold_or_release(&mut self, context: &Context) -> Option<Next> {
        let hold = self.holds.get(&context.client)?;
        let age = context.time.saturating_sub(hold.began);
        if hold.token.is_some() && age < hold.length && !self.is_over {
            return Some(Next::Wait(hold.length.saturating_sub(age)));
        }
        let Hold { lock, token, .. } = self.holds.remove(&context.client)?;
        Some(Next::Op(invocation("release", token?).on(lock)))
    }
}

impl Generator for HoldGenerator {
    fn next(&mut self, context: &Context) -> Next {
        let grants = || (0..LOCKS).map(|number| FinalGrant { lock: lock(number), token: None }).collect();
        let next = self.hold_or_release(context).or_else(|| self.final_grants.next(context, grants));
        next.unwrap_or_else(|| Next::Op(self.acquire(context)))
    }

    fn next_write(&mut self, context: &Context) -> Next {
        self.hold_or_release(context).or_else(|| self.fresh_write().map(Next::Op)).unwrap_or(Next::Wait(IDLE))
    }

    /// Nobody releases such a lock, so its lease expires.
    fn fresh_write(&mut self) -> Option<Invocation> {
        self.fresh_locks += 1;
        Some(invocation("acquire", lease()).on(lock(LOCKS + self.fresh_locks)))
    }

    fn update(&mut self, event: &Event) {
        self.final_grants.update(event);
        let hold = event.session().and_then(|client| self.holds.get_mut(&client));
        if let Some(hold) = hold.filter(|_| event.kind == EventType::Ok && event.f == "acquire") {
            hold.token = Some(event.value.to_value());
        }
    }

    fn holds(&self, client: u64) -> bool {
        self.holds.get(&client).is_some_and(|hold| hold.token.is_some())
    }

    fn finish(&mut self) {
        self.is_over = true;
        self.final_grants.end_load();
    }
}

/// Acquires a lock as soon as it is free, and releases it.
#[derive(Clone)]
struct FinalGrant {
    lock: Key,
    token: Option<Value>,
}

impl Sweep for FinalGrant {
    fn request(&self) -> Invocation {
        let release = self.token.clone().map(|token| invocation("release", token));
        release.unwrap_or_else(|| invocation("acquire", lease())).on(self.lock.clone())
    }

    fn advance(&mut self, result: &Value, _now: Duration) -> Progress {
        if self.token.replace(result.clone()).is_none() { Progress::More } else { Progress::Done }
    }

    fn insists(&self) -> bool {
        self.token.is_none()
    }
}
