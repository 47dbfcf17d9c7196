//! Fires and resolves alarms: a log line, a metric, and the user's command with the alarm as JSON on its standard input.
//!
//! [`states`] decides what is sent, and [`outbox`] when it is tried again. Commands run one at a time, in order, on a thread of their own. Firing an alarm never
//! waits for them.

mod command;
mod notification;
mod outbox;
mod runner;
mod states;

use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::Context;
use clap::Args;
use growler_results::files::schema::Versioned;
use growler_results::text::redaction::known::{masked, masked_json, masked_output};
use growler_results::text::visible::without_secrets;
use parking_lot::Mutex;
use serde_json::Value;

pub(crate) use notification::{Alarm, Evidence};
pub(crate) use runner::serve as serve_commands;

use self::notification::{Notification, Status};
use self::outbox::Outbox;
use self::runner::Runner;
use self::states::States;
use super::metrics::Metrics;
use crate::spec::duration;
use crate::spec::secrets::register_commands;
use crate::terminal::warn;

const QUEUE_MAX: usize = 64;

/// The flags of alarms.
#[derive(Debug, Clone, Args)]
#[command(group(clap::ArgGroup::new("alarm_commands").args(["on_alarm", "on_resolve"]).multiple(true)))]
pub(crate) struct AlarmOptions {
    /// Run this shell command when an alarm fires or repeats, with the alarm as JSON on its standard input
    #[arg(long, value_name = "COMMAND", help_heading = "Alarms and metrics")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    on_alarm: Option<String>,

    /// Run this shell command when an alarm resolves, with the same input
    #[arg(long, value_name = "COMMAND", help_heading = "Alarms and metrics")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    on_resolve: Option<String>,

    /// Repeat an alarm that is still firing after this time
    #[arg(long, default_value = "1h", value_parser = interval, value_name = "TIME")]
    #[arg(help_heading = "Alarms and metrics")]
    repeat_alarm: Duration,

    /// Kill either command after this time
    #[arg(long, default_value = "30s", value_parser = timeout, value_name = "TIME", requires = "alarm_commands")]
    #[arg(help_heading = "Alarms and metrics")]
    alarm_timeout: Duration,

    /// Fire and resolve an alarm of type `test`, and exit
    #[arg(
        long,
        requires = "alarm_commands",
        conflicts_with = "dry_run",
        help_heading = "Alarms and metrics"
    )]
    pub(super) test_alarm: bool,
}

impl AlarmOptions {
    /// Finds a command that cannot work now, and not at the first alarm. Runs neither.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        for (flag, command) in [("--on-alarm", &self.on_alarm), ("--on-resolve", &self.on_resolve)] {
            command.as_ref().map_or(Ok(()), |command| command::check(flag, command))?;
        }
        Ok(())
    }

    fn command(&self, status: Status) -> Option<&str> {
        match status {
            Status::Firing => self.on_alarm.as_deref(),
            Status::Resolved => self.on_resolve.as_deref(),
        }
    }
}

fn interval(text: &str) -> Result<Duration, String> {
    let interval = duration(text)?;
    let is_sound = (1..=365 * 24 * 3600).contains(&interval.as_secs());
    is_sound.then_some(interval).ok_or_else(|| "expected at least 1s and at most a year".to_owned())
}

fn timeout(text: &str) -> Result<Duration, String> {
    let limit = duration(text)?;
    let is_sound = !limit.is_zero() && limit <= Duration::from_secs(3600);
    is_sound.then_some(limit).ok_or_else(|| "expected more than 0s and at most 1h".to_owned())
}

/// Logs, counts and delivers alarms. Share it in an `Arc`.
pub(crate) struct Alarms {
    delivery: Arc<Delivery>,
    states: Mutex<States>,
    /// None before the first alarm and after [`Alarms::finish`].
    worker: Mutex<Option<(SyncSender<Notification>, JoinHandle<()>)>>,
}

/// The state of the thread that runs the commands.
struct Delivery {
    options: AlarmOptions,
    metrics: Arc<Metrics>,
    /// Without one, commands start from this process.
    runner: Mutex<Option<Runner>>,
    /// When the last command must end, once the watch is ending.
    deadline: OnceLock<Instant>,
}

impl Alarms {
    /// Starts no thread: call it before growler enters its namespaces.
    pub(crate) fn new(options: &AlarmOptions, metrics: &Arc<Metrics>) -> anyhow::Result<Self> {
        let has_commands = options.on_alarm.is_some() || options.on_resolve.is_some();
        let runner = has_commands.then(Runner::start).transpose();
        let runner = runner.context("cannot start the process for --on-alarm")?;
        Ok(Self::with(options.clone(), Arc::clone(metrics), runner))
    }

    fn with(options: AlarmOptions, metrics: Arc<Metrics>, runner: Option<Runner>) -> Self {
        let (runner, deadline) = (Mutex::new(runner), OnceLock::new());
        let states = Mutex::new(States::new(options.repeat_alarm));
        let delivery = Arc::new(Delivery { options, metrics, runner, deadline });
        Self { delivery, states, worker: Mutex::default() }
    }

    /// Fires the alarm. If its key is firing, it only replaces what the next repeat says, unless it is a new finding.
    pub(crate) fn fire(&self, alarm: Alarm) {
        self.change(|states, now| Vec::from_iter(states.fire(now, alarm)));
    }

    /// Resolves the alarm with this key, if it is firing.
    pub(crate) fn resolve(&self, key: &str, explanation: String) {
        self.change(|states, now| {
            states.resolve(now, key, explanation);
            states.take_due(now)
        });
    }

    pub(super) fn is_firing(&self, key: &str) -> bool {
        self.states.lock().is_firing(key)
    }

    /// Sends the repeats, and whatever else was waiting for its time.
    pub(super) fn send_due(&self) {
        self.change(States::take_due);
    }

    /// Fires and resolves a test alarm. False if a command failed.
    pub(super) fn test(&self) -> bool {
        self.fire(Alarm::new("test", "a test of the alarm command; nothing is wrong".to_owned(), 0, None));
        self.resolve("test", "the test is over".to_owned());
        self.join();
        self.delivery.metrics.undelivered.get() == 0
    }

    /// Logs and counts what a change sends, and queues its commands. The lock keeps them in order.
    fn change(&self, change: impl FnOnce(&mut States, Instant) -> Vec<Notification>) {
        let (delivery, mut states) = (&self.delivery, self.states.lock());
        for notification in change(&mut states, Instant::now()) {
            let Notification { alarm, status, .. } = &notification;
            if notification.is_news {
                delivery.metrics.alarm(&alarm.kind);
            }
            delivery.metrics.firing(&redact(&alarm.key), *status == Status::Firing);
            warn(&redact(&notification.line()));
            if delivery.options.command(*status).is_some()
                && let Err(why) = self.enqueue(notification.clone())
            {
                delivery.report(&notification, &format!("was not run: {why}"));
            }
        }
    }

    fn enqueue(&self, notification: Notification) -> Result<(), String> {
        let mut worker = self.worker.lock();
        let (queue, _) = match &mut *worker {
            Some(worker) => worker,
            None if self.delivery.deadline.get().is_some() => return Err("the watch has ended".to_owned()),
            none => {
                let (queue, queued) = sync_channel(QUEUE_MAX);
                let delivery = Arc::clone(&self.delivery);
                let thread = std::thread::Builder::new().spawn(move || delivery.work(&queued));
                none.insert((queue, thread.map_err(|e| e.to_string())?))
            }
        };
        queue.try_send(notification).map_err(|_| format!("{QUEUE_MAX} alarms are already waiting for it"))
    }

    /// Blocks until the queued commands have run, for at most one `--alarm-timeout` in all.
    pub(crate) fn finish(&self) {
        self.change(States::take_unsent);
        self.delivery.deadline.get_or_init(|| Instant::now() + self.delivery.options.alarm_timeout);
        self.join();
        self.delivery.runner.lock().take();
    }

    /// Blocks until each queued command has been tried.
    fn join(&self) {
        let worker = self.worker.lock().take();
        if let Some((queue, thread)) = worker {
            drop(queue);
            if thread.join().is_err() {
                warn("warning: the thread that runs alarm commands has crashed");
            }
        }
    }
}

impl Drop for Alarms {
    fn drop(&mut self) {
        self.finish();
    }
}

impl Delivery {
    fn work(&self, queued: &Receiver<Notification>) {
        let mut outbox = Outbox::default();
        loop {
            let wait = outbox.next_due().map(|due| due.saturating_duration_since(Instant::now()));
            match queued.recv_timeout(wait.unwrap_or(Duration::MAX)) {
                Ok(notification) => outbox.add(Instant::now(), notification),
                Err(RecvTimeoutError::Timeout) => (),
                Err(RecvTimeoutError::Disconnected) => break,
            }
            // One at a time, so that commands that hang do not keep new notifications unread.
            if let Some(entry) = outbox.take_due(Instant::now())
                && let Err(failure) = self.deliver(&entry.notification)
            {
                self.report(&entry.notification, &failure);
                outbox.retry(Instant::now(), entry);
            }
        }
        // Each gets a last try. Those that failed before have been reported.
        for entry in outbox.into_entries() {
            if let Err(failure) = self.deliver(&entry.notification)
                && entry.failures == 0
            {
                self.report(&entry.notification, &failure);
            }
        }
    }

    fn deliver(&self, notification: &Notification) -> Result<(), String> {
        let left = self.deadline.get().map(|end| end.saturating_duration_since(Instant::now()));
        let limit = left.unwrap_or(self.options.alarm_timeout);
        if limit.is_zero() {
            return Err("was not run: the watch has ended".to_owned());
        }
        let input = self.json(notification).map_err(|e| format!("was not run: {e}"))?;
        let command = self.options.command(notification.status).unwrap_or_default();
        let mut runner = self.runner.lock();
        match runner.as_mut().map(|runner| runner.run(command, &input, limit)) {
            Some(Ok(result)) => return result,
            // A second notification is better than none.
            Some(Err(_)) => {
                warn("warning: `growler alarm-runner` has ended; growler runs the command itself");
            }
            None => (),
        }
        *runner = None;
        command::run(command, input.as_bytes(), limit)
    }

    /// One line.
    fn json(&self, notification: &Notification) -> serde_json::Result<String> {
        let mut notification = notification.clone();
        let alarm = &mut notification.alarm;
        for text in [&mut alarm.explanation, &mut alarm.key].into_iter().chain(&mut alarm.endpoint) {
            *text = redact(text);
        }
        if let Some(anomaly) = &mut alarm.anomaly {
            let mut value = serde_json::to_value(&*anomaly)?;
            redact_strings(&mut value);
            *anomaly = serde_json::from_value(value)?;
        }
        Ok(masked_json(serde_json::to_string(&Versioned::new(&notification))?) + "\n")
    }

    /// The command's text is never printed: it may hold a webhook's token.
    fn report(&self, notification: &Notification, failure: &str) {
        let Notification { alarm: Alarm { kind, window, .. }, status, .. } = notification;
        self.metrics.undelivered.inc();
        let name = if *status == Status::Firing { "alarm" } else { "resolve" };
        register_commands(self.options.command(*status));
        let failure = masked_output(failure);
        warn(&redact(&format!("warning: the {name} command for {kind} in window {window} {failure}")));
    }
}

fn redact_strings(value: &mut Value) {
    match value {
        Value::String(text) => *text = without_secrets(text),
        Value::Array(items) => items.iter_mut().for_each(redact_strings),
        Value::Object(fields) => fields.values_mut().for_each(redact_strings),
        Value::Null | Value::Bool(_) | Value::Number(_) => (),
    }
}

fn redact(text: &str) -> String {
    without_secrets(&masked(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn alarms(command: &str, limit: Duration) -> (Alarms, Arc<Metrics>) {
        let options = AlarmOptions {
            on_alarm: Some(command.to_owned()),
            on_resolve: None,
            repeat_alarm: Duration::from_secs(3600),
            alarm_timeout: limit,
            test_alarm: false,
        };
        register_commands(["client --secret hunter22"]);
        let metrics = Metrics::new();
        (Alarms::with(options, Arc::clone(&metrics), None), metrics)
    }

    #[test]
    fn alarms_arrive_in_order_as_text_and_without_secrets() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("alarms");
        let (alarms, metrics) = alarms(&format!("cat >> '{}'", file.display()), Duration::from_secs(60));
        for window in 0..3 {
            alarms.fire(Alarm::new(&format!("a{window}"), "'$(exit 1)' hunter22".to_owned(), window, None));
        }
        alarms.finish();
        let text = std::fs::read_to_string(file).unwrap();
        assert_eq!(text.lines().count(), 3);
        for (window, line) in text.lines().enumerate() {
            assert!(line.starts_with(r#"{"schema":"#), "{line}");
            let alarm: Value = serde_json::from_str(line).unwrap();
            assert_eq!(alarm["window"], window);
            assert_eq!(alarm["explanation"], "'$(exit 1)' REDACTED");
        }
        assert!(metrics.text().contains("growler_alarm_command_failures_total 0\n"));
    }

    #[test]
    fn an_alarm_whose_command_failed_is_tried_again_when_the_watch_ends() {
        let folder = tempfile::tempdir().unwrap();
        let command =
            format!("cd '{}'; mkdir failed 2>/dev/null && exit 1; cat > alarm", folder.path().display());
        let (alarms, _) = alarms(&command, Duration::from_secs(60));
        alarms.fire(Alarm::new("stale-read", String::new(), 1, None));
        alarms.finish();
        assert!(std::fs::read_to_string(folder.path().join("alarm")).unwrap().contains("stale-read"));
    }

    #[test]
    fn every_alarm_behind_a_hanging_command_is_accounted_for() {
        let (alarms, metrics) = alarms("sleep 600", Duration::from_millis(100));
        for window in 0..70 {
            alarms.fire(Alarm::new(&format!("a{window}"), String::new(), window, None));
        }
        alarms.finish();
        assert!(metrics.text().contains("growler_alarm_command_failures_total 70\n"));
    }
}
