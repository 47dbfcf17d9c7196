//! Names the cause of a wrong response, in every data model.
//!
//! A model collects [`Evidence`], and [`causes`] decides. The first row that fits gives the name.
//!
//! | name | the wrong state | and |
//! |---|---|---|
//! | `stale-read` | is not permanent | it once existed, and no write acted on it |
//! | `aborted-read` | is not temporary | a failed write explains it |
//! | `resurrected` | is not temporary | it lacks a delete or a remove |
//! | `double-apply` | is not temporary | it repeats an observed write that was retried or not acknowledged |
//! | `lost-write` | is not temporary | it lacks another write |
//! | `double-apply` | is not temporary | a repeated write explains it |
//! | `nonlinearizable` | | none of these fits |
//!
//! A state is *temporary* if a later response is right again. It is *permanent* if a write acted on it, or if the history
//! ends with two reads that miss the write. After writes of 1 and 2, the reads 1, 2 are a `stale-read`, and the reads 1, 1 a
//! `lost-write`. With less evidence, `also_fits` lists the loss. Whether the last reads came late enough to prove it is
//! decided in [`super::absence`]. A final read is `diverged` if another one disagrees, and otherwise permanent. Some models
//! have their own names, such as `lost-increment`. Transactions name most stale reads after their cycle. A custom model has
//! only `nonlinearizable`.
//!
//! Growler also checks the object again as if reads could lag. If that explains everything, all its findings are stale
//! reads. If each read fits by itself but no order of the writes gives them all, `--allow stale-read` gives `unknown`.
//!
//! Sometimes a read contradicts only a condition or an old image, and either could be the wrong one. Growler blames the
//! read if stale reads explain the key's whole history, and no other key has a wrong condition or image.
//!
//! Equal increments cannot be told apart, so a finding names any one that fits. In a string or `multi-register`, growler
//! finds a cause other than lag only if values are unique.

use crate::anomaly::{
    ABORTED_READ, DIVERGED, DOUBLE_APPLY, LOST_WRITE, NONLINEARIZABLE, RESURRECTED, STALE_READ,
};

/// What a history shows about responses that lack a write, or have one too many.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Evidence {
    /// Whether the responses returned a state that once existed, and no write acted on it.
    pub(crate) is_old_state: bool,
    pub(crate) persistence: Persistence,
    /// The write whose loss would explain the responses.
    pub(crate) missed: Option<MissedWrite>,
    /// Whether a failed write would explain them, had it been applied.
    pub(crate) failed_write_fits: bool,
    /// Whether a write would explain them, had it been applied twice.
    pub(crate) repetition: Option<Repetition>,
}

impl Evidence {
    /// The evidence for an object whose whole history is valid once reads are allowed to lag.
    pub(crate) const PASSING_LAG: Self = Self {
        is_old_state: true,
        persistence: Persistence::Temporary,
        missed: None,
        failed_write_fits: false,
        repetition: None,
    };
}

/// Whether the wrong state lasted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Persistence {
    /// A later response is right again.
    Temporary,
    /// The history does not show whether it lasted.
    Unknown,
    /// It lasted to the end.
    Permanent,
}

impl Persistence {
    /// The persistence of a wrong state that this many responses showed, and that no later one contradicts: `Permanent` with two
    /// or more, unless the missed write `is_overwritten` and so cannot be seen again. Otherwise `Unknown`.
    pub(crate) fn without_recovery(responses: usize, is_overwritten: bool) -> Self {
        if responses >= Self::RESPONSES && !is_overwritten { Self::Permanent } else { Self::Unknown }
    }

    /// How many responses must show a wrong state, with no later one right, for it to count as permanent.
    pub(crate) const RESPONSES: usize = 2;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MissedWrite {
    /// It stored or changed something.
    Update,
    /// It deleted an item or removed an element.
    Delete,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repetition {
    /// Applying a write twice would explain the responses, but there is no other sign of it.
    Possible,
    /// The write was indeterminate or retried, and its effect had been observed before.
    Likely,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Lag,
    FailedWrite,
    UndoneDelete,
    RepeatedWrite,
    LostWrite,
    /// None of the others fits, so the finding keeps the general name of its check.
    Unexplained,
}

impl Cause {
    /// The name of the anomaly. A model may report a special case instead, such as `lost-increment`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Lag => STALE_READ,
            Self::FailedWrite => ABORTED_READ,
            Self::UndoneDelete => RESURRECTED,
            Self::RepeatedWrite => DOUBLE_APPLY,
            Self::LostWrite => LOST_WRITE,
            Self::Unexplained => NONLINEARIZABLE,
        }
    }
}

/// The possible causes of a wrong response: the one that names the finding, and the others that also fit the evidence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Causes {
    /// The one that names the finding.
    pub(crate) main: Cause,
    pub(crate) also_fits: Vec<Cause>,
}

impl Causes {
    /// All of them, the main one first.
    pub(crate) fn all(&self) -> impl Iterator<Item = Cause> {
        std::iter::once(self.main).chain(self.also_fits.iter().copied())
    }

    /// The anomaly names of the causes in `also_fits`.
    pub(crate) fn other_names(&self) -> Vec<&'static str> {
        self.also_fits.iter().map(|cause| cause.name()).collect()
    }
}

/// The causes that fit the evidence, by the table in the module's header. The first that fits names the finding.
pub(crate) fn causes(evidence: Evidence) -> Causes {
    let Evidence { is_old_state, persistence, missed, failed_write_fits, repetition } = evidence;
    let may_pass = persistence != Persistence::Permanent;
    let may_last = persistence != Persistence::Temporary;

    let table = [
        (Cause::Lag, may_pass && is_old_state),
        (Cause::FailedWrite, may_last && failed_write_fits),
        (Cause::UndoneDelete, may_last && missed == Some(MissedWrite::Delete)),
        (Cause::RepeatedWrite, may_last && repetition == Some(Repetition::Likely)),
        (Cause::LostWrite, may_last && missed == Some(MissedWrite::Update)),
        (Cause::RepeatedWrite, may_last && repetition == Some(Repetition::Possible)),
    ];

    let mut fitting = table.into_iter().filter_map(|(cause, fits)| fits.then_some(cause));
    let main = fitting.next().unwrap_or(Cause::Unexplained);
    Causes { main, also_fits: fitting.collect() }
}

/// The anomaly name for a final read that misses a write after the system had settled, so that lag cannot explain it:
/// `diverged` if the nodes disagree, else the first name in `also_fits` other than `stale-read`, else `lost-write`.
pub(crate) fn name_in_final_state(do_nodes_disagree: bool, also_fits: &[String]) -> &str {
    let mut lasting = also_fits.iter().map(String::as_str).filter(|&name| name != STALE_READ);
    if do_nodes_disagree { DIVERGED } else { lasting.next().unwrap_or(LOST_WRITE) }
}
