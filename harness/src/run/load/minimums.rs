//! Tracks whether a load without `--time` has reached `--min-ok` and `--min-exposure`, so that it can end. The verdict
//! measures both again, on the history.
//!
//! `--min-ok` counts successful operations. `--min-exposure` counts *contention*: writes that overlap another write of their key.
//! An operation is *open* from its invocation until its completion.

use std::sync::atomic::Ordering;

use growler_checker::history::{Event, pair};
use growler_results::verdict::{Exposure, OPEN_MIN};

use super::Load;

/// Contention is no longer awaited after this many events: a load that still has too little will not get enough.
const EVENTS_MAX: usize = 100_000;

/// Contention is measured each time the events have grown by this factor.
const GROWTH: f64 = 1.1;

/// Contention is awaited even if the mean number of open operations is this far below `OPEN_MIN`, from which the verdict
/// requires it under `--rate`, because the final reads raise that mean.
const OPEN_MARGIN: f64 = 0.5;

#[derive(Debug, Default)]
pub(crate) struct Minimums {
    ok: u64,
    /// `None` if contention is not required, is sufficient, or is no longer awaited.
    contention: Option<Contention>,
}

#[derive(Debug, Default)]
struct Contention {
    required: u64,
    events: Vec<Event>,
    measured: usize,
    exposure: Exposure,
}

impl Minimums {
    pub(crate) fn new(ok: u64, contended_writes: Option<u64>) -> Self {
        Self {
            ok,
            contention: contended_writes.map(|required| Contention { required, ..Contention::default() }),
        }
    }

    pub(super) fn note(&mut self, event: &Event) {
        let Some(contention) = &mut self.contention else { return };
        contention.events.push(event.clone());

        let count = contention.events.len();
        if count as f64 > contention.measured as f64 * GROWTH {
            contention.measured = count;
            contention.exposure = Exposure::of(&pair(&contention.events).unwrap_or_default(), []);
        }
        if contention.exposure.acknowledged() >= contention.required || count >= EVENTS_MAX {
            self.contention = None;
        }
    }
}

impl Load {
    pub(crate) fn require(&self, minimums: Minimums) {
        self.source.lock().minimums = minimums;
    }

    /// Whether the load has not yet reached `--min-ok` or `--min-exposure`, and so should continue. The latter is ignored if
    /// `--rate` keeps too few operations open. False if nothing has succeeded: more time would not help.
    pub(crate) fn lacks_minimums(&self) -> bool {
        let minimums = &self.source.lock().minimums;
        let lacks_contention = minimums.contention.as_ref().is_some_and(|contention| {
            self.arrivals.is_none() || contention.exposure.open >= OPEN_MIN - OPEN_MARGIN
        });

        let ok = self.counters.ok.load(Ordering::Relaxed);
        ok > 0 && (ok < minimums.ok || lacks_contention)
    }
}
