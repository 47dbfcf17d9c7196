//! The table of how long each kind of fault interrupted service.

use std::ops::Range;

use growler_plan::TOLD;
use minijinja::{Value, context};

use crate::files::contents::Contents;
use crate::text::words::{grouped, seconds};

/// A row for each kind of fault that was active. An interruption counts for each kind that it overlaps, from the start of the
/// first such fault until service resumed.
pub(super) fn by_kind(contents: &Contents<'_>, interruptions: &[Range<u64>]) -> Value {
    let faults = contents.faults().filter(|fault| fault.fault != TOLD);
    let kinds = grouped(faults.filter_map(|fault| Some((fault.fault.as_str(), fault.window(u64::MAX)?))));
    let row = |(kind, windows): (&str, Vec<(u64, u64)>)| {
        let length = |period: &Range<u64>| {
            let met = windows.iter().filter(|&&(from, to)| from < period.end && to >= period.start);
            met.map(|&(from, _)| period.end - from.max(period.start)).max()
        };
        let lengths: Vec<u64> = interruptions.iter().filter_map(length).collect();
        context! {
            kind,
            total => seconds(lengths.iter().sum()),
            longest => lengths.iter().copied().max().map_or_else(|| "–".to_owned(), seconds),
            interruptions => lengths.len(),
            faults => windows.len(),
        }
    };
    kinds.into_iter().map(row).collect()
}
