//! Bounds the work of naming further findings, once one is certain to fail the run.
//!
//! Each finding costs a search and a proof, so naming all of them takes time proportional to their number times the length of the
//! history. That is needed only while the run may still pass: an allowed or known finding must not hide the next. The first
//! finding that [fails](Interim::fails) the run starts the bound, which is counted in steps. A check that stops for it says so
//! ([`CUT_SHORT`]), and is then undecided for the rest, so that no later judgement can turn it into a pass.

use super::interim::Interim;
use crate::finding::Finding;

/// The reason for a report's `unknown`.
pub(crate) const CUT_SHORT: &str =
    "naming further findings was cut short, because one already fails the run; allow it to see the others";

/// Further findings get this many steps, which is all that a short history needs, and one more for every `DIVISOR` steps that
/// the check had taken by then.
const FLOOR: u64 = 250_000;
const DIVISOR: u64 = 4;

/// The bound of one object, or of a check that does not divide its history. `steps` always means all steps taken so far.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct NamingShare {
    /// The steps at which the share is used up. `None` until a finding fails the run.
    until: Option<u64>,
    is_cut_short: bool,
}

impl NamingShare {
    /// Starts the bound if `finding` is the first that fails the run.
    pub(crate) fn note(&mut self, finding: &Finding, interim: &Interim<'_>, steps: u64) {
        if self.until.is_none() && interim.fails(finding) {
            self.until = Some(steps + FLOOR + steps / DIVISOR);
        }
    }

    /// Whether a finding has failed the run.
    pub(crate) fn is_bounded(&self) -> bool {
        self.until.is_some()
    }

    /// The steps that further findings may still take.
    pub(crate) fn steps_left(&self, steps: u64) -> u64 {
        self.until.map_or(u64::MAX, |until| until.saturating_sub(steps))
    }

    /// Whether a further finding may be named. Ask only if there is one, because a refusal is reported.
    pub(crate) fn admits_another(&mut self, steps: u64) -> bool {
        self.is_cut_short |= self.until.is_some_and(|until| steps > until);
        !self.is_cut_short
    }

    /// Whether a further finding was refused.
    pub(crate) fn is_cut_short(&self) -> bool {
        self.is_cut_short
    }
}
