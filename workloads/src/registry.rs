//! The workloads that there are, by name.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::builtin::append::{LIST_APPEND, Lists, RING};
use crate::builtin::bank::{BANK, Bank};
use crate::builtin::cart::{CART, Carts};
use crate::builtin::counter::{COUNTER, Counters};
use crate::builtin::global_table::{GLOBAL_TABLE, GlobalTable};
use crate::builtin::indexes::{INDEX, Indexes};
use crate::builtin::items::{
    BATCHES, CANCEL, Habits, ITEM, Items, LONG_FORK, RW_REGISTER, Transactions, UPSERT,
};
use crate::builtin::mutex::{Locks, MUTEX};
use crate::builtin::pagination::{Pagination, SCAN_PAGES};
use crate::builtin::register::neighbours::{NOISY_NEIGHBOUR, Neighbours};
use crate::builtin::register::strong::{GLOBAL_TABLE_STRONG, StrongRegisters};
use crate::builtin::register::{CAS_REGISTER, LWW, REGISTER, Registers, SESSION};
use crate::builtin::restore::{RESTORE, Restores};
use crate::builtin::set::{SET, Sets};
use crate::builtin::stream::{STREAM, Streamed};
use crate::builtin::ttl::{Expiring, TTL};
use crate::workload::{Description, Options, Shape, Workload};

/// Every workload, in the order in which they are listed.
static WORKLOADS: [&Description; 25] = [
    &REGISTER,
    &CAS_REGISTER,
    &UPSERT.description,
    &COUNTER,
    &ITEM.description,
    &SCAN_PAGES.description,
    &BATCHES.description,
    &INDEX.description,
    &SET,
    &CART,
    &SESSION,
    &LWW,
    &BANK,
    &LIST_APPEND,
    &RING,
    &RW_REGISTER.description,
    &LONG_FORK.description,
    &CANCEL.description,
    &MUTEX,
    &TTL,
    &STREAM,
    &NOISY_NEIGHBOUR,
    &GLOBAL_TABLE,
    &GLOBAL_TABLE_STRONG,
    &RESTORE,
];

/// Those that differ only in how items are asked.
static OF_ITEMS: [&Habits; 4] = [&UPSERT, &ITEM, &BATCHES, &CANCEL];

/// Those that make transactions of items.
static OF_TRANSACTIONS: [&Habits; 2] = [&RW_REGISTER, &LONG_FORK];

/// No workload has this name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("no workload is called {name:?}; there are: {}", names().join(", "))]
pub struct UnknownWorkload {
    /// The name that was asked for.
    pub name: String,
}

impl Description {
    /// How many regions it runs in. None if it uses one region and no replicas.
    #[must_use]
    pub fn regions(&self) -> Option<RangeInclusive<usize>> {
        match self.name {
            name if name == GLOBAL_TABLE.name => Some(2..=usize::MAX),
            name if name == GLOBAL_TABLE_STRONG.name => Some(3..=3),
            _ => None,
        }
    }

    /// Whether the bundled store needs an archive for it.
    #[must_use]
    pub fn needs_archive(&self) -> bool {
        self.name == RESTORE.name
    }

    /// Whether a remote endpoint gets it only on request, because it creates replicas or backups.
    #[must_use]
    pub fn is_opt_in(&self) -> bool {
        self.regions().is_some() || self.needs_archive()
    }

    /// The shortest load that can decide anything. A restore needs writes before and after the tolerated window.
    #[must_use]
    pub fn min_duration(&self, restore_tolerance: Duration) -> Duration {
        if self.name == RESTORE.name {
            restore_tolerance.saturating_mul(2).saturating_add(Duration::from_secs(4))
        } else {
            Duration::ZERO
        }
    }
}

/// What `growler list workloads` shows.
#[must_use]
pub fn workloads() -> &'static [&'static Description] {
    &WORKLOADS
}

/// The workload of this name.
///
/// # Errors
/// When there is none; the message lists the names.
pub fn create(name: &str, shape: &Shape) -> Result<Box<dyn Workload>, UnknownWorkload> {
    create_with(name, shape, &Options::default())
}

/// As [`create`], with options.
///
/// # Errors
/// The same.
pub fn create_with(
    name: &str,
    shape: &Shape,
    options: &Options,
) -> Result<Box<dyn Workload>, UnknownWorkload> {
    if let Some(habits) = OF_ITEMS.iter().find(|habits| habits.description.name == name) {
        return Ok(Box::new(Items::new(habits, shape)));
    }
    if let Some(habits) = OF_TRANSACTIONS.iter().find(|habits| habits.description.name == name) {
        return Ok(Box::new(Transactions::new(habits, shape)));
    }
    match WORKLOADS.iter().find(|description| description.name == name) {
        Some(description) if description.name == BANK.name => Ok(Box::new(Bank::new(shape))),
        Some(description) if [LIST_APPEND.name, RING.name].contains(&description.name) => {
            Ok(Box::new(Lists::new(description, shape)))
        }
        Some(description) if description.name == COUNTER.name => Ok(Box::new(Counters::new(shape))),
        Some(description) if description.name == SET.name => Ok(Box::new(Sets::new(shape))),
        Some(description) if description.name == CART.name => Ok(Box::new(Carts::new(shape))),
        Some(description) if description.name == MUTEX.name => Ok(Box::new(Locks::new(shape))),
        Some(_) if name == SCAN_PAGES.description.name => Ok(Box::new(Pagination::new(shape))),
        Some(_) if name == INDEX.description.name => Ok(Box::new(Indexes::new(shape))),
        Some(description) if description.name == TTL.name => Ok(Box::new(Expiring::new(shape))),
        Some(description) if description.name == STREAM.name => Ok(Box::new(Streamed::new(shape))),
        Some(_) if name == NOISY_NEIGHBOUR.name => Ok(Box::new(Neighbours::new(shape))),
        Some(_) if name == GLOBAL_TABLE.name => Ok(Box::new(GlobalTable::new(shape, options))),
        Some(_) if name == GLOBAL_TABLE_STRONG.name => Ok(Box::new(StrongRegisters::new(shape, options))),
        Some(_) if name == RESTORE.name => Ok(Box::new(Restores::new(shape, options))),
        Some(description) => Ok(Box::new(Registers::new(description, shape))),
        None => Err(UnknownWorkload { name: name.to_owned() }),
    }
}

fn names() -> Vec<&'static str> {
    WORKLOADS.iter().map(|description| description.name).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::tables::Tables;
    use crate::workload::{Mode, Popularity};
    use growler_checker::promise::Terms;

    /// A small load.
    pub(crate) fn shape() -> Shape {
        Shape {
            keys: 4,
            popularity: Popularity::Uniform,
            ops_per_key: 100,
            concurrency: 4,
            seed: 1,
            tables: Tables::own("t-"),
            mode: Mode::Strong,
            terms: Terms::default(),
            convergence: Duration::from_secs(10),
            distrusts_images: false,
            clocks_jump: false,
        }
    }

    #[test]
    fn every_name_in_the_list_makes_the_workload_that_it_describes() {
        for description in workloads() {
            assert_eq!(create(description.name, &shape()).unwrap().description(), *description);
        }
    }

    #[test]
    fn every_listed_promise_is_checked_and_no_other() {
        for description in workloads() {
            let workload = create(description.name, &shape()).unwrap();
            for promise in growler_checker::promise::catalogue() {
                let listed = description.promises.contains(&promise.name);
                assert_eq!(!workload.checks(promise.name).is_empty(), listed, "{}", promise.name);
            }
        }
    }

    #[test]
    fn an_unknown_name_is_answered_with_the_known_ones() {
        let message = create("registers", &shape()).err().unwrap().to_string();
        assert!(
            message.contains("\"registers\"")
                && message.contains(
                    "register, cas-register, upsert, counter, item, scan, batch, index, set, cart, session"
                ),
            "{message}"
        );
    }
}
