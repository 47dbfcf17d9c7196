//! A history gives the same results from a temporary file, in batches of any size, as in memory. A prefix raises no false alarm.

use growler_checker::evaluation::Plan;
use growler_checker::evaluation::batches::{Observer, Standing, Storage, evaluate_stored};
use growler_checker::history::{Event, EventType, History, HistoryBuilder, Process};
use growler_checker::verdict::{Budget, Validity};
use growler_checker::{Evaluation, Options, evaluate};
use growler_results::files::formats::bounded::Interpretation;
use growler_results::files::recording::{Reading, Recording, RecordingError};
use growler_results::files::run::RunFolder;
use growler_results::files::write_permit::WritePermit;
use growler_results::history::Order;
use growler_results::history::limits::Limits;
use growler_results::history::long::Operations;
use growler_results::judge::Checked;
use growler_results::verdict::{FailureReason, OpCounts, Results};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::support::verdicts::{outcomes, results_of};

const KEYS: usize = 8;
pub(crate) const AMPLE: u64 = 1 << 40;

pub(crate) fn lines(events: &[Event]) -> Vec<u8> {
    events.iter().flat_map(|event| (serde_json::to_string(event).unwrap() + "\n").into_bytes()).collect()
}

pub(crate) fn read(
    bytes: &[u8],
    order: Option<Order>,
    batch_bytes: u64,
    room_bytes: u64,
) -> Result<Recording, RecordingError> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("history");
    std::fs::write(&path, bytes).unwrap();
    let limits = Limits { room_bytes, batch_bytes, short_events: 0, short_bytes: 1, indivisible_bytes: 1 };
    let read =
        Interpretation { order, ..Default::default() }.read(&path, Reading { limits, ..Reading::default() });
    let recording = read?.recording;
    recording.long.as_ref().unwrap().batches().unwrap();
    assert_eq!(folder.path().read_dir().unwrap().count(), 1, "the temporary files have no names");
    Ok(recording)
}

struct Latest(Standing);

impl Observer for Latest {
    fn allow(&mut self, usual: Budget) -> Option<Budget> {
        Some(usual)
    }

    fn advanced(&mut self, standing: Standing) {
        self.0 = standing;
    }
}

pub(crate) fn evaluate_long(recording: &Recording, options: &Options) -> Evaluation {
    let long = recording.long.as_ref().unwrap();
    let sample = History::new(&recording.events).unwrap();
    let plan = Plan::new(&sample, options).unwrap();
    let mut latest = Latest(Standing::new(&plan, long.extent()));
    evaluate_stored(plan, &sample, long, &mut latest).unwrap();
    latest.0.conclude("too large")
}

pub(crate) fn against(promise: &str) -> Options {
    Options { promise: Some(promise.to_owned()), ..Options::default() }
}

/// Applies an operation to the values that were written, and returns its function, argument and result.
fn apply(model: &str, state: &mut Vec<u64>, writes: bool, unique: u64) -> (&'static str, Value, Value) {
    let (f, argument) = match (model, writes) {
        ("mutex", _) if state.pop().is_some() => return ("release", Value::Null, Value::Null),
        ("mutex", _) => ("acquire", Value::Null),
        ("queue", true) => ("enqueue", json!(unique)),
        ("queue", false) => {
            return ("dequeue", Value::Null, json!((!state.is_empty()).then(|| state.remove(0))));
        }
        ("set" | "counter", true) => ("add", json!(unique)),
        ("set", false) => return ("read", Value::Null, json!(state)),
        ("counter", false) => return ("read", Value::Null, json!(state.iter().sum::<u64>())),
        ("cas-register", true) if unique.is_multiple_of(2) => ("cas", json!([state.last(), unique])),
        (_, true) => ("write", json!(unique)),
        (_, false) => return ("read", Value::Null, json!(state.last())),
    };
    state.push(unique);
    (f, argument.clone(), argument)
}

/// Overlapping operations and some final reads. With the probability `wrong`, one is applied to an old state or another key's.
fn simulate(
    model: &str,
    initial: Option<u64>,
    operations: u64,
    wrong: f64,
    rng: &mut ChaCha8Rng,
) -> Vec<Event> {
    let mut states = vec![Vec::from_iter(initial); KEYS];
    let mut events = vec![Event::new(Process::Nemesis, EventType::Info, "stop", Value::Null)];
    for number in 1..=operations + KEYS as u64 {
        let is_final = number > operations;
        let key = rng.random_range(0..KEYS);
        let mut other = states[if rng.random() { key } else { rng.random_range(0..KEYS) }].clone();
        other.pop();
        let kind = *[EventType::Fail, EventType::Info].get(rng.random_range(0..30)).unwrap_or(&EventType::Ok);
        let state =
            if kind == EventType::Fail || rng.random_bool(wrong) { &mut other } else { &mut states[key] };
        let (f, argument, result) = apply(model, state, !is_final && rng.random(), number);

        let event = |kind, value, time: u64| Event {
            time: time * 1_000_000,
            key: Some(if key < 2 { (key as i64 - 1).into() } else { format!("k{key}").into() }),
            via: is_final.then(|| "final".into()),
            node: Some(format!("n{}", number % 3).into()),
            error: matches!(kind, EventType::Fail | EventType::Info)
                .then(|| json!(["timeout", "late"]).into()),
            ..Event::new(Process::Client(number), kind, f, value)
        };
        events.push(event(EventType::Invoke, argument.clone(), 4 * number));
        events.push(event(
            kind,
            if kind == EventType::Ok { result } else { argument },
            4 * number + rng.random_range(1..12),
        ));
    }
    events.sort_by_key(|event| event.time);
    events.iter_mut().zip(0..).for_each(|(event, index)| event.index = 3 * index);
    events
}

pub(crate) fn results(evaluation: Evaluation, events: &[Event]) -> Results {
    results_of(&Checked { evaluation, outcomes: outcomes(events), ..Checked::default() })
}

/// Without what may differ: the order of sentences, the effort of searches, and the number of sessions.
fn comparable(mut evaluation: Evaluation, events: &[Event]) -> Value {
    for report in evaluation.reports.values_mut() {
        report.unknown.sort();
        report.notes.sort_by_key(ToString::to_string);
        report.stats.retain(|name, _| !matches!(name.as_str(), "steps" | "certificate_steps" | "sessions"));
    }
    json!(results(evaluation, events))
}

fn difference(one: &Value, other: &Value) -> Option<String> {
    match (one, other) {
        _ if one == other => None,
        (Value::Object(a), Value::Object(b)) => a
            .keys()
            .chain(b.keys())
            .find_map(|name| Some(format!("{name}.{}", difference(&one[name], &other[name])?))),
        _ => Some(format!(" {one} != {other}")),
    }
}

#[test]
#[ignore = "long"]
fn any_batch_size_gives_the_same_results() {
    let cases = [
        ("register", "linearizable", None),
        ("register", "linearizable", Some(9_999)),
        ("cas-register", "linearizable", None),
        ("register", "eventual", None),
        ("register", "causal", None),
        ("mutex", "linearizable", None),
        ("queue", "linearizable", None),
        ("counter", "linearizable", None),
        ("counter", "bounded", None),
        ("counter", "eventual", None),
        ("set", "linearizable", None),
        ("set", "eventual", None),
    ];
    let mut differences = Vec::new();
    for (model, promise, initial) in cases {
        let mut options = against(promise);
        options.initial = initial.map(Value::from);
        options.terms.rules.ordered_writes = true;
        let mut invalid = 0;
        for seed in 0..12 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            options.terms.rules.lww = rng.random();
            let events = simulate(model, initial, 160, [0.0, 0.03, 0.4][seed as usize % 3], &mut rng);
            let whole = evaluate(&History::new(&events).unwrap(), &options).unwrap();
            invalid += u32::from(whole.validity() == Validity::Invalid);
            let expected = comparable(whole, &events);

            for batch_bytes in [1, rng.random_range(20_000..80_000)] {
                let recording = read(&lines(&events), None, batch_bytes, AMPLE).unwrap();
                let found = difference(&expected, &comparable(evaluate_long(&recording, &options), &events));
                differences.extend(found.map(|found| {
                    format!("{model}, {promise}, {initial:?}, seed {seed}, {batch_bytes}: {found}")
                }));
            }
        }
        assert!((1..12).contains(&invalid), "{model}, {promise}: {invalid}");
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn writes_that_only_real_time_calls_lost_are_added_up_and_any_batch_may_have_the_key_that_proves_a_loss() {
    let read_last = |history: HistoryBuilder, value| {
        history.invoke(9, "read", ()).edit(|event| event.via = Some("final".into())).ok(9, value)
    };
    let overwritten = |history: HistoryBuilder, key| read_last(history.on(key).write(0, 1).write(1, 2), 1);
    let unproved = ["a", "b", "c"].into_iter().fold(HistoryBuilder::new(), overwritten);
    let proved = read_last(unproved.clone().on("once").write(0, 3), 3);

    let mut options = against("eventual");
    options.terms.rules.ordered_writes = false;
    for (history, validity) in [(unproved, Validity::Unknown), (proved, Validity::Valid)] {
        let events = history.events();
        let batched = evaluate_long(&read(&lines(&events), None, 1, AMPLE).unwrap(), &options);
        assert_eq!(batched.validity(), validity);
        assert_eq!(batched.notes().filter(|note| note.text.contains("in real time: 3;")).count(), 1);

        let whole = evaluate(&History::new(&events).unwrap(), &options).unwrap();
        assert_eq!(difference(&comparable(whole, &events), &comparable(batched, &events)), None);
    }
}

#[test]
fn a_value_of_a_key_in_another_batch_is_traced_to_it() {
    let events = HistoryBuilder::new().on("a").write(0, 1).on("b").write(0, 2).read(1, 1).events();
    let batched = evaluate_long(&read(&lines(&events), None, 1, AMPLE).unwrap(), &Options::default());
    assert!(
        batched
            .findings()
            .any(|finding| finding.anomaly.explanation.contains("may belong to another request"))
    );
    let whole = evaluate(&History::new(&events).unwrap(), &Options::default()).unwrap();
    assert_eq!(results(batched, &events), results(whole, &events));
}

#[test]
fn a_prefix_of_a_valid_history_neither_passes_nor_fails() {
    let cases = [
        ("cas-register", "linearizable"),
        ("cas-register", "sequential"),
        ("register", "causal"),
        ("queue", "linearizable"),
        ("set", "eventual"),
    ];
    for ((model, promise), seed) in cases.into_iter().cycle().zip(0..30) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let events = simulate(model, None, 400, 0.0, &mut rng);
        let recording = read(&lines(&events), None, 1, rng.random_range(1_000..25_000)).unwrap();
        assert_eq!(
            evaluate_long(&recording, &against(promise)).validity(),
            Validity::Unknown,
            "{model}, {promise}, {seed}"
        );
    }
}

#[test]
fn a_later_write_may_explain_a_read_without_real_time() {
    let stale = HistoryBuilder::new().write(0, 1).write(0, 2).read(0, 1);
    let padded = (0..200).fold(stale, |history, _| history.read(2, 2));
    let validity = |history: HistoryBuilder| {
        evaluate_long(&read(&lines(&history.events()), None, 1, 40_000).unwrap(), &against("sequential"))
            .validity()
    };
    assert_eq!(validity(padded.clone()), Validity::Invalid);
    assert_eq!(validity(padded.write(1, 1)), Validity::Unknown);
}

#[test]
fn a_prefix_of_transactions_refutes_only_what_no_later_one_explains() {
    let run = |history: HistoryBuilder, steps: Value| history.invoke(0, "txn", steps.clone()).ok(0, steps);
    let validity = |start: HistoryBuilder, last: u64| {
        let read_first = run(start, json!([["r", 1, [1]]]));
        let padded = (2..200).fold(read_first, |history, key| run(history, json!([["append", key, 1]])));
        let events = run(padded, json!([["append", 1, last]])).events();
        evaluate_long(&read(&lines(&events), None, 1, 40_000).unwrap(), &against("serializable")).validity()
    };
    // Each key is a group that fits. `key_groups` has the same test for one that does not.
    assert_eq!(validity(HistoryBuilder::new(), 1), Validity::Valid);
    assert_eq!(
        validity(HistoryBuilder::new().invoke(1, "txn", json!([["append", 1, 1]])).fail(1), 2),
        Validity::Invalid
    );
}

#[test]
fn what_cannot_be_streamed_is_checked_as_far_as_it_fits() {
    for (value, expected) in [(1, Validity::Invalid), (2, Validity::Unknown)] {
        let start = HistoryBuilder::new().write(0, 1).write(0, 2).read(1, value);
        let mut events = (0..200).fold(start, |history, _| history.read(1, 2)).events();
        let form = |event: &Event| {
            let kind = if event.kind == EventType::Ok { "ok" } else { "invoke" };
            format!("{{:process {} :type :{kind} :f :{} :value {}}}\n", event.process, event.f, event.value)
                .replace("null", "nil")
        };
        let edn: String = events.iter().map(form).collect();
        events.sort_by_key(|event| std::cmp::Reverse(event.process));
        for event in &mut events {
            event.index = 0;
            event.time += 1;
        }

        for (bytes, order) in [(edn.into_bytes(), None), (lines(&events), Some(Order::Time))] {
            let recording = read(&bytes, order, 1, 40_000).unwrap();
            assert!(recording.is_cut());
            assert_eq!(evaluate_long(&recording, &Options::default()).validity(), expected, "{order:?}");
        }
    }
}

#[test]
fn concatenated_logs_that_do_not_fit_raise_no_false_alarm() {
    let operation = |process: u64, f: &str, ms: u64| {
        ["invoke", "ok"]
            .map(|kind| format!("{{:process {process} :type :{kind} :f :{f} :value 1 :time {ms}000000}}\n"))
            .concat()
    };
    let edn = operation(0, "read", 1_050)
        + &operation(0, "read", 5_000).repeat(200)
        + &operation(1, "write", 1_000);
    let options = Options { model: Some("register".to_owned()), ..Options::default() };
    for order in [None, Some(Order::Time)] {
        assert_eq!(
            evaluate_long(&read(edn.as_bytes(), order, 1, 40_000).unwrap(), &options).validity(),
            Validity::Unknown
        );
    }
}

#[test]
fn many_chunks_keep_the_events_the_figures_and_the_errors() {
    let mut events = simulate("cas-register", None, 15_000, 0.0, &mut ChaCha8Rng::seed_from_u64(1));
    events[7].extra_mut().token = Some("rare".to_owned());
    let text = lines(&events);
    let recording = read(&text, None, 1 << 20, AMPLE).unwrap();
    assert!(recording.long.as_ref().unwrap().load(None, AMPLE).unwrap() == events);
    assert_eq!(recording.outcomes.counts(), OpCounts::of(&events));
    assert_eq!(recording.outcomes.failures(), FailureReason::table(&events, |_, _| false));
    let figures =
        |operations: Operations<'_>| operations.assess(&[], None, None).performance().cloned().unwrap();
    assert_eq!(
        figures(recording.operations(&[])),
        figures(Operations::Short(History::new(&events).unwrap().operations()))
    );

    let page = tempfile::NamedTempFile::new().unwrap();
    recording.write_page("history".as_ref(), &results(Evaluation::default(), &events), page.path()).unwrap();
    assert!(std::fs::read_to_string(page.path()).unwrap().contains("since the history is long"));

    let packed = zstd::encode_all(text.as_slice(), 1).unwrap();
    let truncated = read(&packed[..packed.len() / 2], None, 1, AMPLE).unwrap();
    assert!(truncated.warnings[0].contains("the compressed file is truncated"));

    let info = events.iter().find(|event| event.kind == EventType::Info && event.key.is_some()).unwrap();
    events.push(Event { index: 1 << 40, time: 1 << 40, kind: EventType::Invoke, ..info.clone() });
    let error = read(&lines(&events), None, 1, AMPLE).unwrap_err().to_string();
    assert!(error.ends_with(&History::new(&events).unwrap_err().to_string()), "{error}");
}

/// A directory with a history of these events.
pub(crate) fn stored(events: &[Event]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("history.jsonl"), [b"\n".to_vec(), lines(events)].concat()).unwrap();
    folder
}

fn two_operations() -> Vec<Event> {
    HistoryBuilder::new().on("a").write(0, 1).read(0, 1).events()
}

#[test]
fn an_indivisible_history_stays_in_memory_while_it_fits() {
    let folder = stored(&two_operations());
    for (promise, indivisible_bytes, is_long) in
        [("linearizable", AMPLE, true), ("sequential", AMPLE, false), ("sequential", 1, true)]
    {
        let limits = Limits { short_events: 0, indivisible_bytes, ..Limits::within(AMPLE) };
        let reading = Reading { limits, promise: Some(promise), ..Reading::default() };
        let recording = Interpretation::default().read(folder.path(), reading).unwrap().recording;
        assert_eq!((recording.long.is_some(), recording.events.len()), (is_long, 4), "{promise}");
    }
}

#[test]
fn a_streamed_event_has_a_line() {
    let place = Interpretation::default().locate(stored(&two_operations()).path(), 2).unwrap();
    assert!(place.ends_with("history.jsonl:4"), "{place}");
}

#[test]
fn a_long_unpaired_history_gets_a_report() {
    let folder = stored(&two_operations()[1..]);
    let limits = Limits { short_events: 0, indivisible_bytes: 1, ..Limits::within(AMPLE) };
    let page =
        Reading { limits, ..Reading::default() }.build_report(&RunFolder::open(folder.path()).unwrap());
    assert!(std::fs::read_to_string(page.unwrap()).unwrap().contains("because the history is invalid"));
}

#[test]
fn abandoned_work_writes_no_report() {
    let folder = stored(&two_operations());
    let run = RunFolder::open(folder.path()).unwrap();
    let permit = WritePermit::default();
    let work = permit.bind(move || {
        let error = Reading::default().build_report(&run).unwrap_err().to_string();
        assert!(error.contains("abandoned"), "{error}");
    });

    drop(permit);
    std::thread::spawn(work).join().unwrap();
    assert_eq!(folder.path().read_dir().unwrap().count(), 1);
}

#[test]
fn a_global_table_in_batches_has_the_figures_and_findings_of_the_whole() {
    let mut history = HistoryBuilder::new();
    for number in 0..12_u64 {
        let [home, other] = if number % 3 == 0 { ["east", "west"] } else { ["west", "east"] };
        let via = |region: &'static str| move |event: &mut Event| event.via = Some(region.into());
        history = history.on(format!("k{number}").as_str());
        history = history.invoke(0, "write", number).edit(via(home)).ok(0, number).edit(via(home));
        let last = if number == 5 { Value::Null } else { json!(number) };
        for (f, region, value) in [
            ("read", other, Value::Null),
            ("read", other, json!(number)),
            ("final-read", home, json!(number)),
            ("final-read", other, last),
        ] {
            history = history.invoke(1, f, ()).edit(via(region)).ok(1, value).edit(via(region));
        }
    }
    // Alone in its batch, this key names one region.
    let lonely = |event: &mut Event| event.via = Some("east".into());
    let events = history.on("unwritten").invoke(1, "read", ()).edit(lonely).ok(1, ()).edit(lonely).events();

    let options = Options::default();
    let whole = evaluate(&History::new(&events).unwrap(), &options).unwrap();
    assert_eq!(whole.validity(), Validity::Invalid);
    assert_eq!(whole.reports["global-table"].stats["lag"].as_array().map(Vec::len), Some(2));
    let divided = evaluate_long(&read(&lines(&events), None, 1, AMPLE).unwrap(), &options);
    assert_eq!(difference(&comparable(whole, &events), &comparable(divided, &events)), None);
}

#[test]
fn a_page_may_return_the_items_of_other_batches_but_no_unwritten_one() {
    let names = |returned: &str| {
        let item = json!({"pk": {"S": returned}, "sk": {"S": "00"}});
        let response = json!({"Items": [item], "Count": 1, "ScannedCount": 1});
        let calls = json!({"table": {"layout": "composite"}, "list": [{"api": "Scan", "request": {}, "response": response}]});
        let mut events = HistoryBuilder::new().on("g0/00").write(0, 1).on("g1/00").read(0, ()).events();
        let mut page = json!(events[3]);
        (page["api"], page["calls"]) = ("Scan".into(), calls);
        events.truncate(3);

        let bytes = [lines(&events), format!("{page}\n").into_bytes()].concat();
        let recording = read(&bytes, None, 1, AMPLE).unwrap();
        assert_eq!(recording.long.as_ref().unwrap().batches().unwrap().len(), 2);
        let report = &evaluate_long(&recording, &Options::default()).reports["pagination"];
        (report.valid, report.findings.iter().map(|finding| finding.name().to_owned()).collect::<Vec<_>>())
    };
    assert_eq!(names("g0"), (Validity::Valid, Vec::new()));
    assert_eq!(names("g7"), (Validity::Invalid, vec!["phantom-item".to_owned()]));
}
