//! The model `log`: append-only logs whose records have offsets (`docs/reference/checks.md#logs`).
//!
//! Responses state the order, so nothing is searched: the check takes O(n log n) for n records in all responses.
//!
//! - `append`: a value, unique within its log. It returns `[offset, value]`; the offset is null if the system does not
//!   tell it.
//! - `poll`: the first offset wanted, or null if that is unknown. It returns `[[offset, value], …]`.
//!
//! Offsets are integers from 0, and may have gaps. The consistency model, `append-only`, requires one log that explains
//! every response:
//!
//! - It has each acknowledged append once, at its offset. It has an indeterminate append at most once, and nothing else.
//! - An append gets a higher offset than every record that was acknowledged or polled before it began.
//! - A poll returns the first records at or after its offset, in order. It may stop early or return nothing, so polls may
//!   lag.
//! - An empty final poll (`"via": "final"`) says that its node's log ends there, unless the node returns more later. As
//!   in every model, each node's last read decides: a record that was seen before is lost if no node ends with it and no
//!   later response has it. A poll during a fault proves no loss.
//!
//! A log is `diverged` if one node's log ends before a record that another node ends with. An append without an offset
//! that no poll returns is checked only for loss. Final polls that do not read a log from 0 to its end count as failed.

mod final_polls;
mod misses;
mod records;
mod rules;

use super::descriptor::{
    Access, Descriptor, FinalState, Function, Initial, ModelKind, Shape, Staleness, one,
};
use crate::convergence::final_reads::{QuietPeriods, SETTLE};
use crate::history::{History, Operation, POLL};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report, Validity};
use final_polls::{FinalPolls, is_read_to_end};
use records::{APPEND, Log, acknowledged_offset, record};

const NAME: &str = "log";
const PROMISE: &str = "append-only";

const VALUE: Shape =
    Shape { expected: "a value in its invocation", fits: |append, _| !append.invocation.value.is_null() };
const ACKNOWLEDGEMENT: Shape = Shape {
    expected: "[offset, value], where the offset is a non-negative integer or null",
    fits: |append, value| {
        value.is_null()
            || *value == *append.invocation.value
            || acknowledged_offset(append).is_some()
            || value.get(0).is_some_and(serde_json::Value::is_null)
    },
};
const OFFSET: Shape =
    Shape { expected: "a non-negative integer or null", fits: |_, value| value.is_u64() || value.is_null() };
const RECORDS: Shape = Shape {
    expected: "a list of [offset, value], where each offset is a non-negative integer",
    fits: |_, value| value.as_array().is_some_and(|list| list.iter().all(|pair| record(pair).is_some())),
};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: NAME,
    kind: ModelKind::Objects,
    about: "an append-only log: `append` v returns [offset, v], `poll` from an offset returns [[offset, v], …]",
    functions: &[
        Function { name: APPEND, access: Access::Write, argument: VALUE, result: ACKNOWLEDGEMENT },
        Function { name: POLL, access: Access::Read, argument: OFFSET, result: RECORDS },
    ],
    is_inferred: |used| used.contains(APPEND) && used.contains(POLL),
    initial: Initial::Empty,
    validate: |_| Ok(()),
    promises: &[PROMISE],
    default_promise: PROMISE,
    checks: |_| one(AppendOnly),
    replicated: None,
    provenance: None,
    staleness: Staleness::Undefined("only the final polls of a log must be up to date"),
    final_state: FinalState::Sweep { reads: &[POLL], reaches_end, is_emptied: |_| false },
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: "appends, and polls that return records",
};

fn reaches_end(polls: &[Operation<'_>]) -> bool {
    Log::new(None, polls).is_ok_and(|log| is_read_to_end(&log))
}

struct AppendOnly;

impl Check for AppendOnly {
    fn name(&self) -> &'static str {
        NAME
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let mut findings = Findings::new();
        let (mut logs, mut records, mut polled, mut unpolled, mut unfinished) = (0, 0, 0, 0, 0);
        let quiet = QuietPeriods::new(history.events(), SETTLE);
        for (key, operations) in history.by_key() {
            let log = match Log::new(key, &operations) {
                Ok(log) => log,
                Err(why) => {
                    findings.undecided(why);
                    continue;
                }
            };
            let finals = FinalPolls::new(&log, &operations, &quiet);
            rules::check(&log, &finals, &quiet, &mut findings);
            if let Some(fault) = finals.fault {
                findings
                    .undecided(format!("the fault at event {fault} was still active during the final polls"));
            }

            logs += 1;
            records += log.records.len();
            polled += log.polls.iter().map(|poll| poll.records.len()).sum::<usize>();
            unpolled += log.values.iter().filter(|value| value.is_unpolled()).count();
            if log.values.iter().any(|value| value.last_seen.is_some()) && !is_read_to_end(&log) {
                unfinished += 1;
            }
        }

        findings.stat("logs", logs);
        findings.stat("logs_unfinished", unfinished);
        findings.stat("records", records);
        findings.stat("records_polled", polled);
        findings.stat("appends_unpolled", unpolled);
        let mut report = findings.report();
        if polled == 0 && report.valid == Validity::Valid {
            report.unchecked = Some("no poll returned a record".to_owned());
        }
        report
    }
}
