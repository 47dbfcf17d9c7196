//! The state of one run: chooses each request's deviation by the policy, and writes the journal.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::context::{Context, TtlEvidence, is_failed_condition, unix_seconds};
use super::effect::Effect;
use super::items::Items;
use super::journal::{Applied, Exchange, Journal};
use super::literal_shapes::Aliases;
use super::names::Names;
use super::policy::{Policy, Precedent};
use super::request::{ApiRequest, Call};
use super::retries::{Retries, Retry};
use super::rule::{CallRecord, Hit, Matcher, Rule};
use super::shape::{Outline, Shape};
use super::tables::hash;
use super::values::Values;
use crate::relay::json;

/// These bound the memory. Beyond the first, a clean run lists only calls with a new outline.
const CALLS_MAX: usize = 20_000;
const NAMES_MAX: usize = 10_000;

/// How many hits are recorded of a rule for every request, which may meet an endless loop.
const HITS_MAX: usize = 256;

/// Exchanges are kept for this many deviations.
const DETAILED: usize = 1_024;

/// How many rejected requests are kept.
const REJECTIONS_MAX: usize = 5;

/// How many later requests are kept with a deviation.
const NEXT_MAX: usize = 3;

/// One request in so many deviates at random.
const ONE_IN: u64 = 10;

/// What a request turned out to be.
#[derive(Default)]
pub(super) struct Arrival {
    pub(super) retry: Option<Retry>,
    /// None if it cannot deviate.
    pub(super) call: Option<CallRecord>,
    pub(super) hit: Option<Hit>,
}

#[derive(Debug, Default)]
pub(super) struct Recorder {
    pub(super) journal: Journal,
    /// False during the set-up, whose requests do not deviate.
    pub(super) has_begun: bool,
    /// How often the application was given a reason to wait.
    pub(super) delays: usize,
    pub(super) items: Items,
    names: Option<Arc<Names>>,
    aliases: Option<Aliases>,
    matcher: Matcher,
    retries: Retries,
    outlines: HashSet<Arc<Outline>>,
    /// For the random policy, the number of calls of each shape.
    occurrences: HashMap<u64, u32>,
    /// Each single write's index and item. It can conflict if a transaction has the item at any time in the run.
    single_writes: Vec<(usize, u64)>,
    /// The index of each table's last update.
    last_updates: HashMap<u64, usize>,
    reads_streams: bool,
    /// For each table with TTL, the earliest expiry that may have been written.
    expiries: BTreeMap<String, f64>,
    /// The exchange that best shows late TTL.
    ttl_evidence: Option<(Exchange, TtlEvidence)>,
}

impl Recorder {
    pub(super) fn new(policy: &Policy, precedent: Precedent) -> Self {
        let mut recorder = Self { matcher: Matcher::new(policy.rules()), ..Self::default() };
        match precedent {
            Precedent::Unknown => {}
            Precedent::Names(names) => recorder.names = Some(names),
            Precedent::Tables(tables) => recorder.aliases = Some(Aliases::new(tables)),
        }
        recorder
    }

    pub(super) fn arrive(&mut self, policy: &Policy, context: &Context<'_>) -> Arrival {
        let request = context.request;
        let retry = self.retries.recognize(request, &context.subjects);
        let written = self.items.note_request(context, retry.is_some());
        if !self.has_begun || request.operation.is_empty() {
            return Arrival::default();
        }

        self.journal.requests += 1;
        self.reads_streams |= request.call == Call::Streams;
        self.delays += usize::from(retry.is_some_and(|retry| retry.fails));

        let mut effects: Vec<_> =
            Effect::ALL.into_iter().filter(|&effect| self.allows(policy, context, effect)).collect();
        // Otherwise the records would never come.
        effects.retain(|&effect| effect != Effect::NoRecordsYet || retry.is_none());
        if effects.is_empty() && !is_always_counted(policy, request) {
            self.journal.statements += u64::from(request.call == Call::Statement);
            self.journal.stream_requests += u64::from(request.call == Call::Streams);
            return Arrival { retry, ..Arrival::default() };
        }

        let is_fresh = request.call == Call::TransactWrite
            && !context.subjects.iter().any(|&item| self.items.exists(item));
        let call = CallRecord {
            outline: Arc::new(Outline::of(request)),
            values: Values::of(request),
            table: context.actions.first().map_or(0, |(_, table)| table.id),
            // A finding with literal shapes may give an item two ambiguous writes.
            written: if self.aliases.is_some() { Vec::new() } else { written },
            neighbours: Vec::new(),
            fresh_keys: if is_fresh { context.keys() } else { Vec::new() },
            effects,
            lacks_data_for: None,
        };
        let hit = match policy {
            Policy::Plan(_) => self.choose(request, &call, retry),
            Policy::Random { seed, .. } if retry.is_none() => self.draw(*seed, &call),
            _ => None,
        };
        Arrival { retry, call: Some(call), hit }
    }

    fn allows(&self, policy: &Policy, context: &Context<'_>, effect: Effect) -> bool {
        if !policy.has(|other| other == effect) || !context.fits(effect) {
            return false;
        }

        match (effect, context.request.call, &context.subjects[..]) {
            (Effect::Conflict, Call::Write, _) if self.aliases.is_some() => true,
            // A rule rests on the clean runs, which also saw the later transactions.
            (Effect::Conflict, Call::Write, &[item]) => {
                self.items.exists(item)
                    && (self.items.is_transactional(item) || !matches!(policy, Policy::Random { .. }))
            }
            (Effect::Conflict | Effect::CancelledForThrottling, ..) => {
                !self.items.is_committed(context.request)
            }
            _ => true,
        }
    }

    fn choose(&mut self, request: &ApiRequest, call: &CallRecord, retry: Option<Retry>) -> Option<Hit> {
        let shape = match &self.aliases {
            Some(aliases) => aliases.shape(request),
            None => call.outline.shape(self.names.as_deref()),
        };
        if retry.is_some_and(|retry| retry.is_guess) {
            self.matcher.doubt(&shape);
        }
        self.matcher.choose(&shape, call, retry.is_some())
    }

    fn draw(&mut self, seed: u64, call: &CallRecord) -> Option<Hit> {
        let shape = Arc::new(call.outline.shape(None));
        let number = self.count(&shape);
        let draw = Some(hash((seed, &shape, number))).filter(|draw| draw.is_multiple_of(ONE_IN))? / ONE_IN;
        let at = usize::try_from(draw.checked_rem(call.effects.len() as u64)?).ok()?;

        let rule = Rule { effect: call.effects[at], shape, filter: None, numbers: vec![number] };
        Some(Hit { rule: Arc::new(rule), number, table: call.table, is_doubtful: false })
    }

    fn count(&mut self, shape: &Shape) -> u32 {
        if self.occurrences.len() == CALLS_MAX {
            self.occurrences.clear();
        }

        let count = self.occurrences.entry(hash(shape)).or_default();
        *count = count.wrapping_add(1);
        *count
    }

    /// Lists a call of a clean run.
    pub(super) fn list(&mut self, context: &Context<'_>, mut call: CallRecord) {
        let index = self.journal.calls.len();
        match self.outlines.get(&call.outline) {
            Some(outline) if index < CALLS_MAX => call.outline = Arc::clone(outline),
            None if index < 2 * CALLS_MAX => _ = self.outlines.insert(Arc::clone(&call.outline)),
            _ => {
                self.journal.unlisted += 1;
                return;
            }
        }

        if context.request.call == Call::Write {
            self.single_writes.extend(context.subjects.iter().map(|&item| (index, item)));
        }
        if context.request.operation == "UpdateItem"
            && let Some(last) = self.last_updates.insert(call.table, index)
        {
            let last = &mut self.journal.calls[last];
            last.neighbours.extend(&call.written);
            call.neighbours.extend(&last.written);
        }
        self.journal.calls.push(call);
    }

    /// Notes a deviation. `awaited` is what the application should ask for again.
    pub(super) fn note_deviation(
        &mut self,
        policy: &Policy,
        hit: Hit,
        request: &ApiRequest,
        response: Option<&Response<Bytes>>,
        awaited: Vec<u64>,
    ) {
        let effect = hit.rule.effect;
        let applied = &mut self.journal.applied;
        let earlier = applied.iter().filter(|one| Arc::ptr_eq(&one.hit.rule, &hit.rule)).count();
        self.delays += usize::from(!effect.is_blanket());

        let mut index = None;
        if let Policy::Random { announce, .. } = policy {
            announce(&hit.rule);
        } else if earlier < HITS_MAX || !effect.is_blanket() {
            let is_detailed = applied.len() < DETAILED && earlier < HITS_MAX;
            let exchanges = Vec::from_iter(is_detailed.then(|| Exchange::new(request, response, false)));
            index = Some(applied.len());
            let is_empty_page = effect.cuts_pages() && response.is_some_and(|page| json(page)["Count"] == 0);
            applied.push(Applied {
                hit,
                is_recovered: false,
                is_empty_page,
                tables: request.tables(),
                exchanges,
            });
        }
        self.retries.expect(request, effect, awaited, index);
    }

    /// Adds an exchange to the earlier deviations on its tables. A retry goes to its own, however many came between.
    pub(super) fn note_next(
        &mut self,
        request: &ApiRequest,
        response: Option<&Response<Bytes>>,
        retry: Option<Retry>,
    ) {
        let tables = request.tables();
        for (index, applied) in self.journal.applied.iter_mut().enumerate() {
            let is_retry = retry.is_some_and(|retry| retry.applied == Some(index));
            applied.is_recovered |=
                is_retry && response.is_some_and(|response| response.status().is_success());

            let is_first_retry = is_retry && !applied.exchanges.iter().any(|exchange| exchange.is_retry);
            let is_related = !applied.tables.is_disjoint(&tables)
                || (applied.hit.rule.effect == Effect::Rollover && request.call == Call::Streams);
            let kept = applied.exchanges.len();
            if kept > 0 && (is_first_retry || (is_related && kept <= NEXT_MAX)) {
                applied.exchanges.push(Exchange::new(request, response, is_retry));
            }
        }
    }

    /// Notes what a response says of tables, items and TTL.
    pub(super) fn learn(&mut self, context: &Context<'_>, response: &Response<Bytes>) {
        let request = context.request;
        if let Some(evidence) = context.ttl_evidence(response)
            && self.ttl_evidence.as_ref().is_none_or(|(_, kept)| evidence.replaces(*kept))
        {
            self.ttl_evidence = Some((Exchange::new(request, Some(response), false), evidence));
        }
        if !response.status().is_success() {
            self.note_rejection(request, &json(response));
            return;
        }

        self.items.note_success(context);
        if request.is_creation() {
            self.note_table(request.table());
        }
        for (table, expiry) in context.expiries() {
            if self.expiries.len() < NAMES_MAX {
                let earliest = self.expiries.entry(table.to_owned()).or_insert(expiry);
                *earliest = earliest.min(expiry);
            }
        }
    }

    fn note_rejection(&mut self, request: &ApiRequest, body: &Value) {
        let error = body["__type"].as_str().and_then(|name| name.rsplit('#').next()).unwrap_or_default();
        // Programs ask for a table to learn whether it exists.
        let is_probe = error == "ResourceNotFoundException" && request.is_for_tables();
        if is_probe || is_failed_condition(body) || !self.journal.applied.is_empty() {
            return;
        }

        let shape = Outline::bare(&request.operation, request.named_tables()).shape(None);
        let message = body["message"].as_str().or(body["Message"].as_str()).unwrap_or_default();
        let rejection = format!("{shape}: {error}: {message}");

        let rejections = &mut self.journal.rejections;
        rejections.retain(|earlier| *earlier != rejection);
        rejections.push(rejection);
        if rejections.len() > REJECTIONS_MAX {
            rejections.remove(0);
        }
    }

    fn note_table(&mut self, name: &str) {
        let tables = &mut self.journal.tables;
        if tables.len() == NAMES_MAX || tables.iter().any(|table| table == name) {
            return;
        }

        tables.push(name.to_owned());
        if let Some(aliases) = &mut self.aliases {
            aliases.create(name);
        }
    }

    pub(super) fn finish(mut self, policy: &Policy) -> Journal {
        if let Policy::Observe(effects) = policy {
            self.complete_calls(effects);
        }

        let late_ttl = policy.rules().iter().find(|rule| rule.effect == Effect::ExpiredItemsStay);
        if let Some((rule, (exchange, evidence))) = late_ttl.zip(self.ttl_evidence) {
            let hit = Hit { rule: Arc::new(rule.clone()), number: 1, table: 0, is_doubtful: false };
            let is_recovered = evidence == TtlEvidence::Enabled;
            let applied = Applied {
                hit,
                is_recovered,
                is_empty_page: false,
                tables: BTreeSet::new(),
                exchanges: vec![exchange],
            };
            self.journal.applied.insert(0, applied);
        }

        self.journal.equivalent_calls = self.matcher.equivalent_calls();
        self.journal
    }

    /// Decides the effects that depend on the whole run.
    fn complete_calls(&mut self, listed: &[Effect]) {
        let calls = &mut self.journal.calls;
        for &(index, item) in &self.single_writes {
            calls[index]
                .effects
                .retain(|&effect| effect != Effect::Conflict || self.items.is_transactional(item));
        }
        for call in &mut *calls {
            call.effects.retain(|&effect| effect != Effect::Rollover || self.reads_streams);
        }

        self.expiries.retain(|_, expiry| *expiry <= unix_seconds());
        if listed.contains(&Effect::ExpiredItemsStay) && !self.expiries.is_empty() {
            let outline =
                Arc::new(Outline::bare("UpdateTimeToLive", self.expiries.keys().cloned().collect()));
            calls.push(CallRecord {
                outline,
                effects: vec![Effect::ExpiredItemsStay],
                ..CallRecord::default()
            });
        }
    }
}

/// Whether a request counts as a call even if no effect fits it. The calls of the clean runs decide the names in shapes, which
/// baselines store, so the kinds that are not selected must not add any.
fn is_always_counted(policy: &Policy, request: &ApiRequest) -> bool {
    request.is_for_items() || request.is_creation() || matches!(policy, Policy::Plan(_))
}
