//! An endless test: windows, one after the other, against one running system.
//!
//! ```text
//! window 1 | window 2 | window 3 | …      this process: load, faults, online monitor
//!          | check 1  | check 2  | …      one child process at a time
//! ```
//!
//! If checks are slower than windows, the load waits for them. One [`page`] shows the whole watch.
//!
//! The watch continues after outages, violations (unless `--fail-fast`) and a full disk. It creates its tables again if they
//! vanish, and reports the loss. It ends if the first set-up fails, which needs every endpoint. While a fault is unhealed,
//! each window tries to heal it again, and injects no other.

pub(crate) mod alarm;
mod budget;
mod metrics;
mod objectives;
mod pace;
mod page;
mod reporter;
mod retention;
mod settings;
mod verdicts;

use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_clock::Heartbeat;
use growler_results::verdict::Verdict;
use tokio::sync::mpsc;

pub(crate) use settings::WatchOptions;

use self::alarm::Alarms;
use self::budget::Budget;
use self::metrics::Metrics;
use self::pace::Pacer;
use self::reporter::Reporter;
use self::settings::Settings;
use self::verdicts::{Queued, Verdicts};
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::run::{Session, check_window, hourly_outlook, prepare};
use crate::spec::TestOptions;
use crate::target::enter_namespaces;
use crate::terminal::{print_lines, say, warn};

/// A window that the environment has cut short is followed by a pause, of at most its length.
const FAILURE_PAUSE: Duration = Duration::from_secs(2);

/// Watches until the time is over or a signal comes.
pub(crate) fn watch(options: WatchOptions, test: TestOptions) -> Result<Verdict, CommandError> {
    let mut settings = Settings::resolve(options, test)?;
    let (options, spec) = (&settings.options, &settings.spec);
    if let Some(folder) = &options.check_window {
        return check_window(spec.clone(), folder);
    }
    options.alarms.check().usage()?;
    if options.dry_run {
        crate::run::check(spec)?;
        print_lines(outlook(&settings));
        print_lines(crate::run::watch_permissions(spec));
        return Ok(Verdict::Pass);
    }
    if options.alarms.test_alarm {
        let alarms = Alarms::new(&options.alarms, &Metrics::new()).usage()?;
        return Ok(if alarms.test() { Verdict::Pass } else { Verdict::Environment });
    }

    let mut fallback = prepare(&mut settings.spec)?;
    let mut start_error = None;
    let verdict = watch_in_namespaces(&settings, &mut start_error);
    start_error.iter().for_each(|error| fallback.take(error));
    verdict
}

/// If the system does not start, `start_error` gets the reason, and the metrics' port is free again.
fn watch_in_namespaces(
    settings: &Settings,
    start_error: &mut Option<String>,
) -> Result<Verdict, CommandError> {
    let Settings { options, spec, .. } = settings;
    let metrics = Metrics::new();
    let alarms = Alarms::new(&options.alarms, &metrics).usage()?;
    // Before growler enters its namespaces.
    let listener = options.metrics.bind().environment()?;
    enter_namespaces(&spec.mechanisms())
        .inspect_err(|e| *start_error = Some(format!("{e:#}")))
        .environment()?;
    let _heartbeat = Heartbeat::start().environment()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().environment()?;
    let reporter = Arc::new(Reporter::new(spec, metrics, alarms));
    let serve_metrics = || listener.map_or(Ok(()), |listener| listener.serve(&reporter.metrics));
    let verdict = runtime.block_on(run(settings, &reporter, serve_metrics, start_error));
    reporter.page.finish(verdict.as_ref().map_or_else(CommandError::verdict, |verdict| *verdict));
    reporter.alarms.finish();
    runtime.shutdown_background();
    verdict
}

fn pacer(settings: &Settings) -> Pacer {
    Pacer::new(&settings.spec, settings.options.carried_keys)
}

/// The settings, the cost, and what the hourly caps do to the first window.
fn outlook(settings: &Settings) -> Vec<String> {
    let Settings { options, spec, .. } = settings;
    let budget = Budget::new(&options.budget, pacer(settings), &Metrics::new());
    let (mut lines, mut first) = (vec![settings.describe()], spec.clone());
    if let Some(pace) = budget.pace(settings.total.unwrap_or(Duration::MAX)) {
        pace.apply(&mut first);
        lines.push(pace.to_string());
    }
    lines.extend(hourly_outlook(&first, options.budget.caps()));
    lines.extend(objectives::outlook(&first, settings.total));
    lines
}

/// Calls `once_started` when the system has started. Otherwise `start_error` gets the reason.
async fn run(
    settings: &Settings,
    reporter: &Arc<Reporter>,
    once_started: impl FnOnce() -> anyhow::Result<()>,
    start_error: &mut Option<String>,
) -> Result<Verdict, CommandError> {
    let Settings { options, spec, .. } = settings;
    let interrupt = Interrupt::install().environment()?;
    outlook(settings).iter().for_each(|line| say(line));
    let carried = options.carried_keys.into();
    let session = tokio::select! {
        session = Session::start(spec, carried, options.outage_after, reporter.clone(), interrupt.clone()) => session,
        () = interrupt.wait(), if spec.target.can_abandon_start() => return Ok(Verdict::Interrupted),
    };
    if let Err(CommandError::Environment(error)) = &session {
        *start_error = Some(format!("{error:#}")).filter(|_| !interrupt.requested());
    }
    let session = session?;
    let (queue, queued) = mpsc::channel(1);
    let verdicts = Verdicts::new(settings, Arc::clone(reporter), interrupt.clone());
    let checks = tokio::spawn(verdicts.check_all(queued));
    let page = tokio::spawn(Arc::clone(&reporter.page).keep_current());
    let beside = async { tokio::join!(session.follow_health(), reporter.keep_time(options.untested_after)) };
    let testing = async {
        once_started().environment()?;
        windows(settings, &session, reporter, &interrupt, queue).await
    };
    let ended = tokio::select! {
        ended = testing => ended,
        _ = beside => Ok(()),
    };
    let (tables, troubles) = session.end().await;
    tables.iter().chain(&troubles).for_each(|what| warn(&format!("warning: {what}")));
    reporter.unhealed(&troubles);

    let verdict = match checks.await.internal()? {
        verdict if troubles.is_empty() => verdict,
        Verdict::Interrupted => Verdict::Environment,
        verdict => verdict.combine(Verdict::Environment),
    };
    page.abort();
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
    queue: mpsc::Sender<Queued>,
) -> Result<(), CommandError> {
    let mut budget = Budget::new(&settings.options.budget, pacer(settings), &reporter.metrics);
    let began = Instant::now();
    let left = || settings.total.map_or(Duration::MAX, |total| total.saturating_sub(began.elapsed()));
    // The windows in a row that ended early.
    let mut early = 0_u64;
    for number in 1.. {
        let mut spec = settings.window(number);
        spec.load.caps = tokio::select! {
            biased;
            () = interrupt.wait() => break,
            caps = budget.grant(spec.load.caps) => caps,
            () = tokio::time::sleep(left()) => break,
        };
        budget.pace(left()).inspect(|pace| pace.apply(&mut spec));
        reporter.expect_rate(spec.load.rate);
        let (started, time, keys) = (Instant::now(), spec.load.time, spec.load.keys);
        let window = match session.window(number, spec).await {
            Ok(window) => Ok(window),
            // Such as a full disk, which may pass.
            Err(e @ CommandError::Environment(_)) if number > 1 => Err(e.describe()),
            Err(e) => {
                reporter.stopped(e.describe());
                return Err(e);
            }
        };
        reporter.page.record(|timeline, now| timeline.end_window(number, now));
        let (operations, ran) = (reporter.take_operations(), window.as_ref().ok());
        let (had_load, fatal) = (ran.is_some_and(|ran| ran.had_load), ran.and_then(|ran| ran.fatal.clone()));
        ran.inspect(|ran| reporter.unhealed(&ran.unhealed));
        let was_capped = ran.is_some_and(|ran| ran.was_capped);
        let is_early = !had_load || (started.elapsed() < time && !was_capped);
        let was_cut = !had_load || (is_early && !ran.is_some_and(|ran| ran.had_alarm));
        early = if is_early { early + 1 } else { 0 };
        let spent = ran.map_or([0; 3], |ran| ran.spent);
        budget.spend(spent, operations, session.take_probes());
        if !was_cut && ran.is_some_and(|ran| !ran.had_outage) {
            budget.learn(spent, operations, keys, was_capped);
        }
        if queue.send((number, window)).await.is_err() || (number == 1 && !had_load) {
            break;
        }
        if let Some(why) = fatal {
            reporter.stopped(why);
            break;
        }
        let pause = if was_cut { FAILURE_PAUSE.min(settings.spec.load.time) } else { Duration::ZERO };
        let period = if early > 1 { budget.period(spent) } else { Duration::ZERO };
        let pause = pause.max(period.saturating_sub(started.elapsed())).min(left());
        if pause > FAILURE_PAUSE {
            reporter.metrics.paused.set(1);
            warn(&format!(
                "waiting {} s to stay within the hourly caps: windows keep ending early",
                pause.as_secs()
            ));
        }
        let _ = tokio::time::timeout(pause, interrupt.wait()).await;
        reporter.metrics.paused.set(0);
        if left().is_zero() {
            break;
        }
    }
    Ok(())
}
