//! Selects the exchanges of each finding from the log.
//!
//! An *exchange* is one API call: a request and its response. The log has all those of a run. An operation may make several
//! calls.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::dynamodb::redaction::redact;
use growler_checker::history::{Operation, Outcome};
use growler_checker::verdict::Anomaly;

use super::body::{abbreviate, shorten};
use super::items::{ItemKey, Relevance, WRITE_APIS, keys_in};
use super::log::{ClosedLog, Entry, ExchangeLog, RawExchange};
use super::{Exchange, ExchangesFile, FindingExchanges, Role};
use crate::text::redaction::known::with_masked_messages;
use crate::text::words::clip;
use crate::verdict::{Results, Verdict};

/// The most findings that keep their exchanges. Findings are numbered so that one of each type precedes the second of any, so
/// this limit and the next drop repeated types first.
const FINDINGS_MAX: usize = 100;
const FILE_BYTES_MAX: usize = 12 << 20;
const FINDING_BYTES_MAX: usize = 512 << 10;
const OPERATIONS_MAX: usize = 60;
const CALLS_PER_OPERATION_MAX: usize = 16;
const OVERLAPPING_WRITES_MAX: usize = 4;
const PRECEDING_WRITES_MAX: usize = 2;
/// How many operations are read from the log in each search for nearby writes.
const CANDIDATES_MAX: usize = 64;

/// Closes the log, frees its disk space, and returns the exchanges of the findings in `results`, with `secrets` removed.
/// `operations` is the history, and `nodes` has the nodes' names by index. Findings beyond `FINDINGS_MAX` or `FILE_BYTES_MAX` are
/// dropped. `None` if the run passed or has no findings.
#[must_use]
pub fn collect(
    log: &ExchangeLog,
    results: &Results,
    operations: &[Operation<'_>],
    nodes: &[String],
    secrets: &[String],
) -> Option<ExchangesFile> {
    let mut collector = Collector { log: log.close(), operations, nodes, secrets };
    if results.verdict == Verdict::Pass {
        return None;
    }
    let set_up = collector.log.set_up.iter().map(|raw| collector.exchange(raw, Role::SetUp, None)).collect();
    let mut file = ExchangesFile { set_up, findings: Vec::new() };
    let mut bytes = json_length(&file);
    for (at, found) in results.numbered().take(FINDINGS_MAX).enumerate() {
        let finding = FindingExchanges {
            number: at + 1,
            check: found.check.clone(),
            ..collector.finding(&found.anomaly)
        };
        bytes += json_length(&finding);
        if bytes > FILE_BYTES_MAX {
            break;
        }
        file.findings.push(finding);
    }
    (!file.findings.is_empty()).then_some(file)
}

fn json_length(value: &impl serde::Serialize) -> usize {
    serde_json::to_vec_pretty(value).map_or(0, |json| json.len())
}

struct Collector<'a> {
    log: ClosedLog,
    operations: &'a [Operation<'a>],
    nodes: &'a [String],
    secrets: &'a [String],
}

/// A finding's exchanges while they are collected.
#[derive(Default)]
struct Selection {
    key: Option<String>,
    exchanges: Vec<Exchange>,
    bytes: usize,
    /// The operations whose exchanges are already included. A request for several items is several operations, and is kept once.
    covered: BTreeSet<u64>,
    /// The operations whose exchanges are missing, by reason.
    missing: BTreeMap<String, BTreeSet<u64>>,
}

impl Selection {
    fn omit(&mut self, op: u64) {
        let reason = "some calls are omitted, to limit the size of this finding";
        self.missing.entry(reason.to_owned()).or_default().insert(op);
    }
}

impl Collector<'_> {
    fn finding(&mut self, anomaly: &Anomaly) -> FindingExchanges {
        let mut selection =
            Selection { key: anomaly.key.as_ref().map(ToString::to_string), ..Selection::default() };
        let proof = anomaly.ops.iter().map(|op| (*op, Role::Proof));
        for (at, (op, role)) in proof.chain(anomaly.context.iter().map(|op| (*op, Role::Context))).enumerate()
        {
            if selection.covered.contains(&op) {
                continue;
            }
            match (at < OPERATIONS_MAX).then(|| self.log.find(op)) {
                Some(Ok(entry)) => self.add(&mut selection, op, role, &entry),
                Some(Err(reason)) => drop(selection.missing.entry(reason).or_default().insert(op)),
                None => selection.omit(op),
            }
        }
        self.add_nearby_writes(&mut selection, anomaly);
        selection.exchanges.index_sort_by_key(|exchange| exchange.op);
        let sentence = |(reason, ops): (String, BTreeSet<u64>)| {
            let list = ops.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
            format!("Operation{} {}: {reason}.", if ops.len() == 1 { "" } else { "s" }, clip(&list, 100))
        };
        FindingExchanges {
            kind: anomaly.kind.clone(),
            ops: anomaly.ops.clone(),
            exchanges: selection.exchanges,
            missing: selection.missing.into_iter().map(sentence).collect(),
            ..FindingExchanges::default()
        }
    }

    /// Adds the calls in `entry`, which operation `op` made, to `selection`, those most relevant to the finding's key first. If
    /// the limits on calls or bytes leave some out, it records that.
    fn add(&self, selection: &mut Selection, op: u64, role: Role, entry: &Entry) {
        selection.covered.extend(&entry.ops);
        let (key, count) = (selection.key.clone(), entry.exchanges.len());
        let relevance = |raw: &RawExchange| {
            let Some(key) = key.as_ref().filter(|_| count > 1) else { return Relevance::None };
            let bodies = raw.response.iter().chain([&raw.request]);
            Relevance::of(&bodies.flat_map(|body| keys_in(body)).collect::<Vec<_>>(), key)
        };
        let mut calls: Vec<_> = entry.exchanges.iter().map(relevance).zip(0..).collect();
        calls.sort_unstable();
        for (kept, &(relevance, at)) in calls.iter().enumerate() {
            // The first call of an operation gets more room, so that the pages of one do not crowd out the others.
            let room = if kept == 0 { FINDING_BYTES_MAX } else { FINDING_BYTES_MAX / 4 };
            if kept == CALLS_PER_OPERATION_MAX || selection.bytes > room {
                return selection.omit(op);
            }
            let exchange = Exchange {
                op: Some(op),
                call: (count > 1).then_some([at + 1, count]),
                secondary: relevance != calls[0].0,
                ..self.exchange(&entry.exchanges[at], role, key.as_deref())
            };
            selection.bytes += json_length(&exchange);
            selection.exchanges.push(exchange);
        }
    }

    /// Adds a few writes to the same items that overlap or precede the counterexample. A counterexample may be a single read,
    /// such as that of a torn item, and a script that reproduces it must repeat those writes.
    fn add_nearby_writes(&mut self, selection: &mut Selection, anomaly: &Anomaly) {
        let all = self.operations;
        let position = |op: &u64| all.binary_search_by_key(op, |op| op.index).ok();
        let proof: Vec<usize> = anomaly.ops.iter().take(OPERATIONS_MAX).filter_map(position).collect();
        let Some(&first) = proof.iter().min() else { return };
        // An item is relevant if it is the finding's key or, without a key, if the counterexample's requests name it.
        let requests = selection.exchanges.iter().filter(|exchange| exchange.role == Role::Proof);
        let requested: BTreeSet<_> =
            requests.flat_map(|exchange| keys_in(exchange.request.as_bytes())).collect_tree();
        let key = selection.key.clone();
        let concerns =
            |item: &ItemKey| key.as_ref().map_or_else(|| requested.contains(item), |key| item.is(key));

        // Choose candidates from the history first, because reading the log is expensive.
        let overlapping = proof.iter().flat_map(|&at| {
            let (start, end) = (all[at].start_ns(), all[at].last_event_ns());
            let around = all[at.saturating_sub(1_000)..].iter().take_while(move |op| op.start_ns() <= end);
            around.filter(move |op| op.end_ns().is_some_and(|other_end| other_end >= start))
        });
        let preceding = all[..first].iter().rev().take(200_000).filter(|op| op.outcome() == Outcome::Ok);
        let may_concern = |op: &&Operation<'_>| {
            !matches!(op.f(), "read" | FINAL_READ)
                && op.key().zip(anomaly.key.as_ref()).is_none_or(|(its, ours)| its == ours)
        };
        let searches: [(Vec<_>, _); 2] = [
            (overlapping.filter(may_concern).take(CANDIDATES_MAX).collect(), OVERLAPPING_WRITES_MAX),
            (preceding.filter(may_concern).take(CANDIDATES_MAX).collect(), PRECEDING_WRITES_MAX),
        ];
        // Keep the first candidates whose logged requests do write a relevant item.
        let writes_it = |entry: &Rc<Entry>| {
            let mut writes = entry.exchanges.iter().filter(|raw| WRITE_APIS.contains(&&*raw.api));
            writes.any(|raw| keys_in(&raw.request).iter().any(concerns))
        };
        for (candidates, mut wanted) in searches {
            for op in candidates {
                if wanted > 0
                    && !selection.covered.contains(&op.index)
                    && let Some(entry) = self.log.find(op.index).ok().filter(writes_it)
                {
                    self.add(selection, op.index, Role::Nearby, &entry);
                    wanted -= 1;
                }
            }
        }
    }

    fn exchange(&self, raw: &RawExchange, role: Role, key: Option<&str>) -> Exchange {
        // Requests are redacted too, because a cursor or a shard iterator is text that came from the server.
        let clean = |text: &[u8]| redact(&abbreviate(text), self.secrets);
        let (mut request, mut response) = (clean(&raw.request), raw.response.as_deref().map(clean));
        if raw.error.is_some() {
            response = response.map(|body| with_masked_messages(&body));
        }
        let discarded = raw.status.is_some();
        let shortened =
            shorten(&mut request, None) | response.as_mut().map_or(discarded, |body| shorten(body, key));
        Exchange {
            api: raw.api.to_string(),
            role,
            node: self.nodes.get(raw.node).cloned().unwrap_or_default(),
            sent_ns: raw.sent_ns,
            received_ns: raw.received_ns,
            request,
            status: raw.status,
            request_id: raw.request_id.as_ref().map(|id| clean(id.as_bytes())),
            response,
            error: raw.error.as_ref().map(|error| clip(&clean(error.as_bytes()), 200)),
            shortened,
            ..Exchange::default()
        }
    }
}
