//! An oracle that tries every log: each appended value at each offset, or nowhere. `ORACLE_TIMES` multiplies the histories.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::history::{Event, FINAL, HistoryBuilder, Outcome};
use growler_checker::verdict::Validity;
use serde_json::json;

use crate::oracle_scale::sample;

/// Responses use the offsets below this one.
const OFFSETS: u64 = 6;

#[derive(Debug, Clone)]
enum Call {
    Append { value: u64, outcome: Outcome, offset: Option<u64> },
    Poll { from: Option<u64>, records: Vec<(u64, u64)>, is_final: bool },
}

#[derive(Debug, Clone)]
struct Timed {
    call: Call,
    start: u64,
    end: u64,
}

impl Timed {
    /// Whether its response shows that the log has this value.
    fn shows(&self, wanted: u64) -> bool {
        match &self.call {
            Call::Append { value, outcome, .. } => *value == wanted && *outcome == Outcome::Ok,
            Call::Poll { records, .. } => records.iter().any(|record| record.1 == wanted),
        }
    }

    fn is_final(&self) -> bool {
        matches!(self.call, Call::Poll { is_final: true, .. })
    }

    fn appends(&self, wanted: u64) -> bool {
        matches!(self.call, Call::Append { value, .. } if value == wanted)
    }
}

/// Whether a log, as values by offset, explains every response. `only_acknowledged` has the values whose offset no response
/// gives: the model does not order them, so they are not in `log`.
fn explains(log: &BTreeMap<u64, u64>, only_acknowledged: &[u64], calls: &[Timed]) -> bool {
    let seen_before = |value, time| calls.iter().any(|call| call.shows(value) && call.end < time);
    // Only the last round of final polls counts, and each poll is the only one of its process.
    let is_current = |poll: &Timed| {
        let mut appends = calls
            .iter()
            .filter(|call| matches!(call.call, Call::Append { outcome, .. } if outcome != Outcome::Fail));
        poll.is_final()
            && !appends.any(|append| {
                poll.start < append.start
                    && calls.iter().any(|next| next.is_final() && append.start < next.start)
            })
    };
    let finals = || calls.iter().filter(|call| is_current(call));
    // Final polls must agree on a record that was known before all of them. One that none has must show later.
    let is_overdue = |value, poll: &Timed| {
        if finals().any(|call| call.shows(value)) {
            return finals().all(|call| seen_before(value, call.start));
        }
        seen_before(value, poll.start) && !calls.iter().any(|call| call.shows(value) && call.end > poll.start)
    };
    let was_read = |offset: u64| {
        calls.iter().any(|call| match &call.call {
            Call::Poll { from, records, .. } => records.first().is_some_and(|first| {
                from.unwrap_or(first.0) <= offset && records.iter().any(|last| last.0 >= offset)
            }),
            Call::Append { .. } => false,
        })
    };
    calls.iter().all(|timed| match &timed.call {
        Call::Append { value, outcome, offset } => match log.iter().find(|record| record.1 == value) {
            None => *outcome != Outcome::Ok || only_acknowledged.contains(value),
            Some((&at, _)) => {
                *outcome != Outcome::Fail
                    && offset.is_none_or(|offset| offset == at)
                    && log.range(at..).all(|(_, &later)| !seen_before(later, timed.start))
            }
        },
        Call::Poll { from, records, .. } => {
            let Some(from) = from.or(records.first().map(|first| first.0)) else { return true };
            let rest: Vec<_> = log.range(from..).map(|(&offset, &value)| (offset, value)).collect();
            let hides = || {
                rest.iter().any(|record| is_overdue(record.1, timed))
                    || ((0..from).all(was_read)
                        && only_acknowledged.iter().any(|&value| is_overdue(value, timed)))
            };
            rest.starts_with(records) && !(is_current(timed) && records.is_empty() && hides())
        }
    })
}

fn is_valid(calls: &[Timed]) -> bool {
    fn place(
        values: &[u64],
        log: &mut BTreeMap<u64, u64>,
        test: &dyn Fn(&BTreeMap<u64, u64>) -> bool,
    ) -> bool {
        let Some((&value, rest)) = values.split_first() else { return test(log) };
        place(rest, log, test)
            || (0..OFFSETS).any(|offset| {
                if log.contains_key(&offset) {
                    return false;
                }
                log.insert(offset, value);
                let found = place(rest, log, test);
                log.remove(&offset);
                found
            })
    }
    let (mut values, mut only_acknowledged) = (Vec::new(), Vec::new());
    for timed in calls {
        if let Call::Append { value, outcome, offset } = timed.call {
            let is_polled = calls.iter().any(|call| !call.appends(value) && call.shows(value));
            let has_no_offset = outcome == Outcome::Ok && offset.is_none() && !is_polled;
            if has_no_offset { &mut only_acknowledged } else { &mut values }.push(value);
        }
    }
    place(&values, &mut BTreeMap::new(), &|log| explains(log, &only_acknowledged, calls))
}

struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }

    fn one_in(&mut self, chances: u64) -> bool {
        self.below(chances) == 0
    }

    fn place(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).unwrap()
    }
}

/// The calls to a correct log, of which up to two are then changed.
fn random_calls(random: &mut Random) -> Vec<Timed> {
    let (mut log, mut calls, mut value) = (Vec::<(u64, u64)>::new(), Vec::new(), 0);
    let length = 3 + random.below(6);
    for step in 0..length {
        let next = log.last().map_or(0, |last| last.0 + 1) + u64::from(random.one_in(4));
        let call = if value < 4 && next < OFFSETS && random.below(length) >= step {
            value += 1;
            let outcome =
                [Outcome::Ok, Outcome::Ok, Outcome::Ok, Outcome::Info, Outcome::Fail][random.place(5)];
            if outcome == Outcome::Ok || (outcome == Outcome::Info && random.one_in(2)) {
                log.push((next, value));
            }
            Call::Append {
                value,
                outcome,
                offset: (outcome == Outcome::Ok && !random.one_in(4)).then_some(next),
            }
        } else {
            let from = if random.one_in(2) { 0 } else { random.below(next + 1) };
            let mut records: Vec<_> = log.iter().copied().filter(|record| record.0 >= from).collect();
            if random.one_in(3) {
                records.truncate(random.place(3));
            }
            let is_final = step + 3 >= length && random.one_in(2);
            Call::Poll { from: (!random.one_in(8)).then_some(from), records, is_final }
        };
        // No two events share a time.
        let (instant, spread) = (10 + 2 * step, if random.one_in(3) { 6 } else { 1 });
        let start = (instant - random.below(spread)) * 100 + step;
        calls.push(Timed { call, start, end: (instant + random.below(spread)) * 100 + 50 + step });
    }
    for _ in 0..random.below(3) {
        let at = random.place(calls.len());
        change(&mut calls[at], random);
    }
    calls
}

fn change(timed: &mut Timed, random: &mut Random) {
    let (offset, value) = (random.below(OFFSETS), 1 + random.below(5));
    match (&mut timed.call, random.below(7)) {
        (_, 0) => {
            let shift = 100 * random.below(12);
            (timed.start, timed.end) = (timed.start + shift, timed.end + shift);
        }
        (Call::Append { outcome, offset, .. }, 1) => (*outcome, *offset) = (Outcome::Fail, None),
        (Call::Append { outcome, offset, .. }, 2) => (*outcome, *offset) = (Outcome::Ok, None),
        (Call::Append { outcome, offset: at, .. }, _) => (*outcome, *at) = (Outcome::Ok, Some(offset)),
        (Call::Poll { from, .. }, 1) => *from = Some(offset),
        (Call::Poll { records, .. }, kind) if kind == 2 || records.is_empty() => {
            records.insert(random.place(records.len() + 1), (offset, value));
        }
        (Call::Poll { records, .. }, kind) => {
            let at = random.place(records.len());
            match kind {
                3 => records.swap(0, at),
                4 => records[at].0 = offset,
                5 => records.push(records[at]),
                _ => drop(records.remove(at)),
            }
        }
    }
}

fn events(calls: &[Timed]) -> Vec<Event> {
    let mut moments: Vec<_> = (0_u64..)
        .zip(calls)
        .flat_map(|(process, timed)| {
            [(timed.start, process, true, timed), (timed.end, process, false, timed)]
        })
        .collect();
    moments.sort_by_key(|moment| moment.0);
    let add =
        |history: HistoryBuilder, (_, process, begins, timed): (u64, u64, bool, &Timed)| match &timed.call {
            Call::Append { value, .. } if begins => history.invoke(process, "append", *value),
            Call::Append { outcome: Outcome::Fail, .. } => history.fail(process),
            Call::Append { outcome: Outcome::Info, .. } => history.info(process),
            Call::Append { value, offset, .. } => history.ok(process, json!([offset, value])),
            Call::Poll { from, is_final, .. } if begins => history
                .invoke(process, "poll", *from)
                .edit(|event| event.via = is_final.then(|| FINAL.into())),
            Call::Poll { records, .. } => history.ok(process, json!(records)),
        };
    moments.into_iter().fold(HistoryBuilder::new(), add).events()
}

#[test]
fn the_check_agrees_with_the_oracle() {
    let histories = sample(4000);
    let (mut random, mut invalid, mut names) = (Random(61), 0, BTreeSet::new());
    for _ in 0..histories {
        let calls = random_calls(&mut random);
        let evaluation = super::evaluated(&events(&calls));
        let found: Vec<_> = evaluation.findings().map(|finding| &finding.anomaly.explanation).collect();
        let is_invalid = evaluation.validity() == Validity::Invalid;
        assert_eq!(is_invalid, !is_valid(&calls), "{calls:#?} {found:?}");
        invalid += u64::from(is_invalid);
        names.extend(evaluation.findings().map(|finding| finding.name().to_owned()));
    }
    assert!(invalid > histories / 4 && invalid < histories * 3 / 4, "{invalid} of {histories} are invalid");
    assert_eq!(names.len(), 10, "{names:?}");
}
