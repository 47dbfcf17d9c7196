//! Chooses the lines of one log that a finding shows, folds repetitions, and counts the rest.
//!
//! Lines are chosen by their distance from the *markers*: the operations, faults and other events around the finding.

use std::io;
use std::ops::Range;

use crate::files::node_log::{Line, Log, TAIL_BYTES, Times};

/// How many preceding distinct messages are searched for a repetition. It is more than one, because a retry loop often
/// logs several messages in turn.
const FOLD_DISTANCE: usize = 4;
/// Lines are ranked by their distance from a marker. The distance of an ordinary line is multiplied by this, which favours
/// those that `Line::is_notable` selects by their words.
const NOTABLE_WEIGHT: usize = 8;
/// How many lines of a crashed node's log are shown before the fatal line, from that line on, and at the very end.
const TAIL_LINES: (usize, usize, usize) = (8, 20, 4);
/// Fatal lines within this many lines of each other belong to one crash.
const FATAL_DISTANCE: usize = 12;

#[derive(Debug)]
pub(super) enum Entry {
    Line {
        text: String,
        is_fatal: bool,
        /// How often it was repeated, and the offset of the last repetition.
        repeats: Option<(usize, u64)>,
    },
    /// Omitted text. `lines` is `None` if part of it was not read, so that its lines could not be counted.
    Gap { lines: Option<u64>, bytes: u64 },
}

/// The lines shown of a log and the gaps between them, each with its byte offset.
pub(super) type Excerpt = Vec<(u64, Entry)>;

/// How much of a log a finding may read and show.
#[derive(Debug, Clone, Copy)]
pub(super) struct Budget {
    pub(super) bytes: u64,
    pub(super) lines: usize,
}

/// An excerpt of the lines of `log` that were captured between the times `from` and `to`, ns, with repetitions folded. `times`
/// maps times to offsets in the log. If the lines exceed the budget, those nearest to `points`, the markers' sorted times, are
/// kept, with a preference for notable lines.
pub(super) fn around(
    log: &Log,
    times: &Times,
    (from, to): (u64, u64),
    points: &[u64],
    budget: Budget,
) -> io::Result<Excerpt> {
    // Convert the window and the points into byte offsets in the log.
    let range = from.checked_sub(1).map_or(0, |before| times.length_at(before))..times.length_at(to);
    let mut offsets: Vec<u64> =
        points.iter().map(|ns| times.length_at(*ns).clamp(range.start, range.end)).collect();
    offsets.dedup();
    // Read the whole window if it fits the budget, or else an equal number of bytes around each point.
    let reach = match range.end - range.start {
        all if all <= budget.bytes => all,
        _ => budget.bytes / (2 * offsets.len().max(1) as u64),
    };
    let (mut lines, mut read) = (Vec::new(), range.start);
    for offset in &offsets {
        let end = offset.saturating_add(reach).min(range.end);
        lines.extend(log.lines(offset.saturating_sub(reach).max(read)..end)?);
        read = end;
    }
    // Fold repetitions, and keep the groups of lines that are nearest to a point.
    let groups = fold(&lines, &offsets);
    let anchors: Vec<usize> = offsets
        .iter()
        .map(|offset| groups.partition_point(|group| lines[group[0]].bytes.start < *offset))
        .collect();
    let mut ranked: Vec<usize> = (0..groups.len()).collect();
    ranked.sort_by_cached_key(|&at| {
        let distance = |&anchor: &usize| if at < anchor { anchor - at } else { at - anchor + 1 };
        let weight = if lines[groups[at][0]].is_notable() { 1 } else { NOTABLE_WEIGHT };
        anchors.iter().map(distance).min().map(|distance| distance * weight)
    });
    ranked.truncate(budget.lines);
    Ok(entries(&lines, &groups, &ranked, range, None))
}

/// An excerpt of the end of a crashed node's log: the last lines before byte offset `end`, and the lines around the last fatal
/// error, which may be followed by a long stack trace. Only the last `TAIL_BYTES` before `end` are read.
pub(super) fn tail(log: &Log, end: u64) -> io::Result<Excerpt> {
    let start = end.saturating_sub(TAIL_BYTES);
    let lines = log.lines(start..end)?;
    let groups = fold(&lines, &[]);
    let mut fatal = None;
    for at in (0..groups.len()).rev().filter(|at| lines[groups[*at][0]].is_fatal()) {
        if fatal.is_some_and(|later| later - at > FATAL_DISTANCE) {
            break;
        }
        fatal = Some(at);
    }
    // An exception need not have a telling word, but its frames follow it.
    let is_frame = |at: usize| lines[groups[at][0]].is_frame();
    let fatal =
        fatal.or_else(|| (1..groups.len()).rfind(|&at| is_frame(at) && !is_frame(at - 1)).map(|at| at - 1));
    let (before, after, last) = TAIL_LINES;
    let anchor = fatal.unwrap_or(groups.len().saturating_sub(after));
    let is_shown = |at: &usize| (at + before >= anchor && *at < anchor + after) || at + last >= groups.len();
    let shown: Vec<usize> = (0..groups.len()).filter(is_shown).collect();
    let start = shown.first().map_or(start, |first| lines[groups[*first][0]].bytes.start);
    Ok(entries(&lines, &groups, &shown, start..end, fatal))
}

/// Groups the indexes of nearby lines that have the same message, and skips blank lines. No group spans one of `offsets`, the
/// sorted byte offsets of the markers, because it matters that a line recurs after a marker.
fn fold(lines: &[Line], offsets: &[u64]) -> Vec<Vec<usize>> {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    let mut recent: Vec<(String, usize)> = Vec::new();
    let mut section = 0;
    for (at, line) in lines.iter().enumerate().filter(|(_, line)| !line.is_blank()) {
        let passed = offsets.partition_point(|offset| *offset <= line.bytes.start);
        if std::mem::replace(&mut section, passed) != passed {
            recent.clear();
        }
        let message = line.message();
        if let Some((_, group)) = recent.iter().find(|(other, _)| *other == message) {
            groups[*group].push(at);
            continue;
        }
        if recent.len() == FOLD_DISTANCE {
            recent.remove(0);
        }
        recent.push((message, groups.len()));
        groups.push(vec![at]);
    }
    groups
}

/// Builds an excerpt of the bytes `range` with one line for each of the groups in `shown`, and gaps for everything else. A
/// group has the indexes in `lines` of a line and its repetitions. `shown` and `fatal`, the group to mark as the fatal error,
/// are indexes into `groups`.
fn entries(
    lines: &[Line],
    groups: &[Vec<usize>],
    shown: &[usize],
    range: Range<u64>,
    fatal: Option<usize>,
) -> Excerpt {
    let mut group_of = vec![None; lines.len()];
    for group in shown {
        groups[*group].iter().for_each(|at| group_of[*at] = Some(*group));
    }
    let (mut excerpt, mut next) = (Excerpt::new(), range.start);
    for (at, line) in lines.iter().enumerate().filter(|(_, line)| line.bytes.start >= range.start) {
        let Range { start, end } = line.bytes;
        add_gap(&mut excerpt, next..start, None);
        next = end;
        match group_of[at] {
            Some(group) if groups[group][0] == at => {
                let repetitions = &groups[group][1..];
                let repeats = repetitions.last().map(|last| (repetitions.len(), lines[*last].bytes.start));
                excerpt.push((
                    start,
                    Entry::Line { text: line.text(), is_fatal: fatal == Some(group), repeats },
                ));
            }
            None if !line.is_blank() => add_gap(&mut excerpt, start..end, Some(1)),
            _ => {}
        }
    }
    add_gap(&mut excerpt, next..range.end, None);
    excerpt
}

fn add_gap(excerpt: &mut Excerpt, range: Range<u64>, count: Option<u64>) {
    match excerpt.last_mut() {
        _ if range.is_empty() => {}
        Some((_, Entry::Gap { lines, bytes })) => {
            *lines = lines.zip(count).map(|(a, b)| a + b);
            *bytes += range.end - range.start;
        }
        _ => excerpt.push((range.start, Entry::Gap { lines: count, bytes: range.end - range.start })),
    }
}
