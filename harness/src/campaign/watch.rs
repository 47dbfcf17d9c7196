//! An endless test: windows, one after the other, against one running system.
//!
//! ```text
//! window 1 | window 2 | window 3 | …      this process: load, faults, online monitor
//!          | check 1  | check 2  | …      one child process at a time
//! ```
//!
//! If checks are slower than windows, the load waits for them.

pub(crate) mod alarm;
mod budget;
mod metrics;
mod reporter;
mod retention;
mod settings;
mod verdicts;

use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_results::verdict::Verdict;
use tokio::sync::mpsc;

pub(crate) use settings::WatchOptions;

use self::alarm::Alarms;
use self::budget::Budget;
use self::metrics::Metrics;
use self::reporter::Reporter;
use self::settings::Settings;
use self::verdicts::Verdicts;
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::run::{Session, Unchecked, check_window, hourly_outlook, prepare};
use crate::spec::{Secrets, TestOptions};
use crate::terminal::{print_lines, say, warn};

/// A window that could not be set up is followed by a pause, of at most its length.
const SET_UP_PAUSE: Duration = Duration::from_secs(2);

/// Watches until the time is over or a signal comes.
pub(crate) fn watch(options: WatchOptions, test: TestOptions) -> Result<Verdict, CommandError> {
    let settings = Settings::resolve(options, test)?;
    let (options, spec) = (&settings.options, &settings.spec);
    if let Some(folder) = &options.check_window {
        return check_window(spec.clone(), folder);
    }
    if options.dry_run {
        crate::run::check(spec)?;
        print_lines([settings.describe()].into_iter().chain(hourly_outlook(spec, options.budget.caps())));
        return Ok(Verdict::Pass);
    }
    let metrics = Metrics::new();
    let urls = spec.target.access().into_iter().flat_map(|access| &access.urls);
    let alarms = Alarms::new(&options.alarms, Secrets::of(urls.map(String::as_str)), &metrics).usage()?;
    // Before growler enters its namespaces.
    let listener = options.metrics.bind().environment()?;
    prepare(spec)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().environment()?;
    let reporter = Arc::new(Reporter::new(metrics, alarms));
    let verdict = runtime.block_on(async {
        listener.map(|listener| listener.serve(&reporter.metrics)).transpose().environment()?;
        run(&settings, &reporter).await
    });
    reporter.alarms.finish();
    runtime.shutdown_background();
    verdict
}

async fn run(settings: &Settings, reporter: &Arc<Reporter>) -> Result<Verdict, CommandError> {
    let Settings { options, spec, .. } = settings;
    let interrupt = Interrupt::install().environment()?;
    say(&settings.describe());
    hourly_outlook(spec, options.budget.caps()).iter().for_each(|line| say(line));
    let carried = options.carried_keys.into();
    let session = tokio::select! {
        session = Session::start(spec, carried, options.outage_after, reporter.clone(), interrupt.clone()) => session?,
        () = interrupt.wait() => return Ok(Verdict::Interrupted),
    };
    let (queue, queued) = mpsc::channel(1);
    let verdicts = Verdicts::new(settings, Arc::clone(reporter), interrupt.clone());
    let checks = tokio::spawn(verdicts.check_all(queued));
    let ended = windows(settings, &session, reporter, &interrupt, queue).await;
    let left = session.end().await;
    left.iter().for_each(|what| warn(&format!("warning: {what}")));
    let verdict = checks.await.internal()?;
    match ended {
        Err(e) if verdict == Verdict::Violation => warn(&format!("growler: {}", e.describe())),
        Err(e) => return Err(e),
        Ok(()) if verdict == Verdict::Pass && interrupt.why().is_some() => return Ok(Verdict::Interrupted),
        Ok(()) => (),
    }
    Ok(verdict)
}

/// Runs windows, and queues each for its check.
async fn windows(
    settings: &Settings,
    session: &Session,
    reporter: &Reporter,
    interrupt: &Interrupt,
    queue: mpsc::Sender<(u64, Unchecked)>,
) -> Result<(), CommandError> {
    let mut budget = Budget::new(&settings.options.budget, &reporter.metrics);
    let began = Instant::now();
    let left = || settings.total.map_or(Duration::MAX, |total| total.saturating_sub(began.elapsed()));
    for number in 1.. {
        let mut spec = settings.window(number);
        spec.load.caps = tokio::select! {
            biased;
            () = interrupt.wait() => break,
            caps = budget.grant(spec.load.caps) => caps,
            () = tokio::time::sleep(left()) => break,
        };
        let window = session.window(number, spec).await.inspect_err(|e| reporter.stopped(e.describe()))?;
        let [requests, write_units, read_units] = window.spent;
        // Without caps the client counts nothing.
        let operations = reporter.take_operations();
        budget.spend([if requests > 0 { requests } else { operations }, write_units, read_units]);
        let (had_load, fatal) = (window.had_load, window.fatal.clone());
        if queue.send((number, window)).await.is_err() || (number == 1 && !had_load) {
            break;
        }
        if let Some(why) = fatal {
            reporter.stopped(why);
            break;
        }
        if !had_load {
            let _ = tokio::time::timeout(SET_UP_PAUSE.min(settings.spec.load.time), interrupt.wait()).await;
        }
        if left().is_zero() {
            break;
        }
    }
    Ok(())
}
