//! What checks cost from recorded events to a verdict, on one core: time and memory, as a table of
//! `bench/README.md` that a whole run rewrites.
//!
//! Times are processor times of the one thread that works, so that a busy machine does not count. Memory is the
//! kernel's high-water mark during one check, less what was there before: the events themselves, which the
//! table shows apart. It is measured in a process of its own, since what the allocator keeps of one check would
//! hide what the next one takes.
#![allow(clippy::print_stderr, reason = "it reports its measurements there")]

use std::cell::{LazyCell, RefCell};
use std::fmt::Write as _;
use std::io::Write as _;
use std::process::Command;
use std::time::Duration;

use criterion::measurement::WallTime;
use criterion::{BenchmarkGroup, Criterion};
use growler_checker::history::{Event, History};
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Budget, Check, Report};

use crate::memory::{forget_peak, processor_time, resident};
use crate::report::{self, megabytes, time};

/// Operations of each history if nothing is to be measured.
const TRIED: u32 = 10_000;
/// Tells a process that it is to measure the memory of one case and one of its checks, by their numbers.
const MEASURE_MEMORY: &str = "GROWLER_BENCH_MEMORY";
/// What each check must keep to.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    /// Of a history of so many operations.
    pub operations: u32,
    /// The time that it may take.
    pub must: Duration,
    /// The time that it should take, where less is asked for than it may.
    pub aim: Option<Duration>,
    /// The memory that it may take beside the events, in bytes.
    pub bytes: u64,
}

impl Bounds {
    /// Those of the checks of weak consistency.
    pub const USUAL: Self =
        Self { operations: 1_000_000, must: Duration::from_secs(2), aim: None, bytes: 1_000_000_000 };
}

/// Checks of one history.
pub struct Case {
    /// Which history, for people.
    pub about: &'static str,
    /// The history, of so many operations.
    pub events: Box<dyn Fn(u32) -> Vec<Event>>,
    /// What judges it.
    pub checks: Vec<Box<dyn Check>>,
}

struct Measured {
    bounds: Bounds,
    check: &'static str,
    about: &'static str,
    verdict: String,
    median_s: f64,
    memory: Memory,
}

/// What is in memory, in bytes: the events, and the most that a check takes beside them.
struct Memory {
    input_bytes: u64,
    beside_bytes: u64,
}

/// Measures every check of every case, and rewrites the section of the page if nothing was left out.
///
/// # Panics
///
/// If the kernel does not tell time and memory, or the page cannot be written.
pub fn measure(section: &str, bounds: Bounds, cases: &[Case]) {
    measure_each(section, &cases.iter().map(|case| (bounds, case)).collect::<Vec<_>>());
}

/// The same, where each case has bounds of its own.
///
/// # Panics
///
/// See [`measure`].
pub fn measure_each(section: &str, cases: &[(Bounds, &Case)]) {
    if let Ok(which) = std::env::var(MEASURE_MEMORY) {
        let Memory { input_bytes, beside_bytes } = take_memory(cases, &which).expect("a case and its check");
        writeln!(std::io::stdout(), "{input_bytes} {beside_bytes}").expect("somebody reads it");
        return;
    }
    let mut criterion = Criterion::default().sample_size(10).configure_from_args();
    let is_test = std::env::args().any(|argument| argument == "--test" || argument == "--list");
    let mut group = criterion.benchmark_group(section);
    group.warm_up_time(Duration::from_millis(1)).measurement_time(Duration::from_secs(3));
    let mut measured = Vec::new();
    for (number, (bounds, Case { about, events, checks })) in cases.iter().enumerate() {
        let events = LazyCell::new(|| events(if is_test { TRIED } else { bounds.operations }));
        let timed = checks.iter().map(|check| {
            let timed = Meter::time(&mut group, &format!("{}: {about}", check.name()), &**check, &events);
            timed.filter(|_| !is_test)
        });
        let timed: Vec<_> = timed.collect();
        // The memory is measured elsewhere, and may not be there twice.
        drop(events);
        for ((at, check), timed) in checks.iter().enumerate().zip(timed) {
            let Some((verdict, median_s)) = timed else { continue };
            let memory = ask_memory(number, at);
            measured.push(Measured {
                bounds: *bounds,
                check: check.name(),
                about,
                verdict,
                median_s,
                memory,
            });
        }
    }
    group.finish();
    criterion.final_summary();
    let content = format!("Measured on {}.\n\n{}", report::machine(), table(&measured));
    eprintln!("{content}");
    measured.iter().for_each(warn_if_slow);
    if is_test || measured.len() < cases.iter().map(|(_, case)| case.checks.len()).sum() {
        eprintln!("not everything was measured: bench/README.md is left as it is");
        return;
    }
    report::replace_section(&report::page(), section, &content).expect("the page can be written");
}

/// Measures the first check of a case on histories of these lengths, and writes into a section of its own how its time grows.
///
/// # Panics
///
/// See [`measure`].
pub fn measure_growth(section: &str, case: &Case, lengths: &[u32]) {
    if std::env::var_os(MEASURE_MEMORY).is_some() {
        return;
    }
    let mut criterion = Criterion::default().sample_size(10).configure_from_args();
    let is_test = std::env::args().any(|argument| argument == "--test" || argument == "--list");
    let mut group = criterion.benchmark_group(section);
    group.warm_up_time(Duration::from_millis(1)).measurement_time(Duration::from_secs(3));
    let mut growth = Vec::new();
    for &length in lengths {
        let events = LazyCell::new(|| (case.events)(if is_test { TRIED } else { length }));
        let timed = Meter::time(&mut group, &format!("growth: {length}"), &*case.checks[0], &events);
        growth.extend(timed.map(|(_, median_s)| (length, median_s)));
    }
    group.finish();
    if !is_test && growth.len() == lengths.len() {
        let content = report::growing(&growth);
        report::replace_section(&report::page(), section, &content).expect("the page can be written");
    }
}

/// The work that is measured: pairing the events, checking them, and putting the findings into words.
///
/// # Panics
///
/// If the events are not a well-formed history.
#[must_use]
pub fn run(check: &dyn Check, events: &[Event]) -> Report {
    let history = History::new(events).expect("the events are a history");
    let mut report = check.check(&history, &Budget::default(), &Interim::default());
    report.explain(&history);
    report
}

/// What one check takes of the memory, in this process.
fn take_memory(cases: &[(Bounds, &Case)], which: &str) -> Option<Memory> {
    let mut numbers = which.split(' ').map(|number| number.parse::<usize>().ok());
    let (bounds, case) = cases.get(numbers.next()??)?;
    let check = case.checks.get(numbers.next()??)?;
    let before = resident().ok()?.now;
    let events = (case.events)(bounds.operations);
    forget_peak().ok()?;
    let held = resident().ok()?.now;
    std::hint::black_box(run(&**check, &events));
    let peak = resident().ok()?.peak;
    Some(Memory { input_bytes: held.saturating_sub(before), beside_bytes: peak.saturating_sub(held) })
}

/// The same, in a process of its own, which runs this program anew: so it must call [`measure`] once only.
fn ask_memory(case: usize, check: usize) -> Memory {
    let program = std::env::current_exe().expect("the kernel tells the program");
    let mut command = Command::new(program);
    // The allocator gives back at once what the making of the events left: a check must not live on that.
    command.env(MEASURE_MEMORY, format!("{case} {check}")).env("MIMALLOC_PURGE_DELAY", "0");
    let output = command.output();
    let output = output.expect("the program runs again");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8_lossy(&output.stdout);
    let mut bytes = text.split_whitespace().map(|bytes| bytes.parse().expect("a number"));
    let mut next = || bytes.next().expect("two numbers");
    Memory { input_bytes: next(), beside_bytes: next() }
}

/// What one check of one history costs, sample by sample.
#[derive(Default)]
struct Meter {
    seconds_a_pass: RefCell<Vec<f64>>,
    verdict: RefCell<String>,
}

impl Meter {
    /// Times a check, unless the user's filter leaves it out: the verdict and the median of the seconds.
    fn time(
        group: &mut BenchmarkGroup<'_, WallTime>,
        name: &str,
        check: &dyn Check,
        events: &LazyCell<Vec<Event>, impl FnOnce() -> Vec<Event>>,
    ) -> Option<(String, f64)> {
        let meter = Self::default();
        group.bench_function(name, |b| b.iter_custom(|passes| meter.spend(check, events, passes)));
        meter.measured()
    }

    fn spend(&self, check: &dyn Check, events: &[Event], passes: u64) -> Duration {
        let now = || processor_time().expect("the kernel tells the time");
        let mut spent = Duration::ZERO;
        for _ in 0..passes {
            let began = now();
            let result = run(check, events);
            spent += now() - began;
            *self.verdict.borrow_mut() = format!("{:?}", result.valid).to_lowercase();
        }
        self.seconds_a_pass.borrow_mut().push(spent.as_secs_f64() / passes as f64);
        spent
    }

    /// The verdict and the median of the seconds; nothing if the user's filter left this one out.
    fn measured(self) -> Option<(String, f64)> {
        let mut samples = self.seconds_a_pass.into_inner();
        samples.sort_by(f64::total_cmp);
        Some((self.verdict.into_inner(), *samples.get(samples.len() / 2)?))
    }
}

fn table(measured: &[Measured]) -> String {
    let mut text = String::from(
        "| check | history | verdict | CPU time | memory (input + check) |\n|---|---|---|---|---|\n",
    );
    for Measured { check, about, verdict, median_s, memory, .. } in measured {
        let memory = report::memory(memory.input_bytes, memory.beside_bytes);
        let _ = writeln!(text, "| {check} | {about} | {verdict} | {} | {memory} |", time(*median_s));
    }
    text
}

/// Budgets concern whoever runs the benchmark, so they go to the terminal and not into the manual.
fn warn_if_slow(Measured { bounds, check, about, median_s, memory, .. }: &Measured) {
    if *median_s >= bounds.must.as_secs_f64() || memory.beside_bytes >= bounds.bytes {
        eprintln!("OVER BUDGET ({:?}, {}): {check}: {about}", bounds.must, megabytes(bounds.bytes));
    } else if let Some(aim) = bounds.aim.filter(|aim| *median_s >= aim.as_secs_f64()) {
        eprintln!("within budget, above the target of {aim:?}: {check}: {about}");
    }
}
