//! Raises alarms: a log line, a metric, and the user's command with the alarm as JSON on its standard input.
//!
//! Commands run one at a time, in order, on a thread of their own. Raising an alarm never waits for them.

mod command;
mod runner;

use std::path::PathBuf;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::Context;
use clap::Args;
use growler_checker::verdict::Anomaly;
use growler_results::schema::Versioned;
use growler_results::visible::without_secrets;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value;

pub(crate) use runner::serve as serve_commands;

use self::runner::Runner;
use super::metrics::Metrics;
use crate::spec::{Secrets, duration};
use crate::terminal::warn;

const QUEUE_MAX: usize = 64;

/// The flags of alarms.
#[derive(Debug, Clone, Args)]
pub(crate) struct AlarmOptions {
    /// Run this shell command for each alarm, with the alarm as JSON on its standard input
    #[arg(long, value_name = "COMMAND", help_heading = "Alarms and metrics")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    on_alarm: Option<String>,

    /// Kill the alarm command after this time
    #[arg(long, default_value = "30s", value_parser = timeout, value_name = "TIME", requires = "on_alarm")]
    #[arg(help_heading = "Alarms and metrics")]
    alarm_timeout: Duration,
}

fn timeout(text: &str) -> Result<Duration, String> {
    let limit = duration(text)?;
    let is_sound = !limit.is_zero() && limit <= Duration::from_secs(3600);
    is_sound.then_some(limit).ok_or_else(|| "expected more than 0s and at most 1h".to_owned())
}

/// What the command reads, after `schema`.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Alarm {
    /// An anomaly's name, or another kebab-case word such as `endpoint-down`.
    #[serde(rename = "type")]
    pub(crate) kind: String,
    /// When it was raised, in RFC 3339.
    pub(crate) time: String,
    pub(crate) window: u64,
    /// The window's run directory. Its report may not be written yet.
    pub(crate) run: Option<PathBuf>,
    /// One sentence.
    pub(crate) explanation: String,
    /// As in `results.json`.
    pub(crate) anomaly: Option<Anomaly>,
}

impl Alarm {
    pub(crate) fn new(kind: &str, explanation: String, window: u64, run: Option<PathBuf>) -> Self {
        let time = jiff::Timestamp::now().to_string();
        // The command may change its directory. JSON cannot hold a path that is not UTF-8.
        let run = run.map(|run| std::path::absolute(&run).unwrap_or(run).to_string_lossy().as_ref().into());
        Self { kind: kind.to_owned(), time, window, run, explanation, anomaly: None }
    }

    pub(crate) fn of(anomaly: &Anomaly, window: u64, run: Option<PathBuf>) -> Self {
        let alarm = Self::new(&anomaly.kind, anomaly.explanation.clone(), window, run);
        Self { anomaly: Some(anomaly.clone()), ..alarm }
    }

    fn line(&self) -> String {
        let key = self.anomaly.as_ref().and_then(|anomaly| anomaly.key.as_ref());
        let key = key.map_or(String::new(), |key| format!(" on {key}"));
        let run = self.run.as_ref().map_or(String::new(), |run| format!(" ({})", run.display()));
        format!("ALARM {} window {}: {}{key}: {}{run}", self.time, self.window, self.kind, self.explanation)
    }
}

/// Logs, counts and delivers alarms. Share it in an `Arc`.
pub(crate) struct Alarms {
    delivery: Arc<Delivery>,
    /// None before the first alarm and after [`Alarms::finish`].
    worker: Mutex<Option<(SyncSender<Alarm>, JoinHandle<()>)>>,
}

/// The state of the thread that runs the commands.
struct Delivery {
    options: AlarmOptions,
    secrets: Secrets,
    metrics: Arc<Metrics>,
    /// Without one, commands start from this process.
    runner: Mutex<Option<Runner>>,
    /// When the last command must end, once the watch is ending.
    deadline: OnceLock<Instant>,
}

impl Alarms {
    /// Starts no thread: call it before growler enters its namespaces. `secrets` are those of the client, the
    /// endpoints and the environment (`Secrets::of`).
    pub(crate) fn new(
        options: &AlarmOptions,
        secrets: Secrets,
        metrics: &Arc<Metrics>,
    ) -> anyhow::Result<Self> {
        let mut runner = None;
        if let Some(command) = &options.on_alarm {
            command::check(command)?;
            runner = Some(Runner::start().context("cannot start the process for --on-alarm")?);
        }
        Ok(Self::with(options.clone(), secrets, Arc::clone(metrics), runner))
    }

    fn with(options: AlarmOptions, secrets: Secrets, metrics: Arc<Metrics>, runner: Option<Runner>) -> Self {
        let (runner, deadline) = (Mutex::new(runner), OnceLock::new());
        let delivery = Arc::new(Delivery { options, secrets, metrics, runner, deadline });
        Self { delivery, worker: Mutex::default() }
    }

    /// Logs and counts the alarm, and queues its command.
    pub(crate) fn raise(&self, alarm: Alarm) {
        let delivery = &self.delivery;
        delivery.metrics.alarm(&alarm.kind);
        warn(&delivery.redact(&alarm.line()));
        if delivery.options.on_alarm.is_some() {
            let (kind, window) = (alarm.kind.clone(), alarm.window);
            if let Err(why) = self.enqueue(alarm) {
                delivery.report(&kind, window, &format!("was not run: {why}"));
            }
        }
    }

    fn enqueue(&self, alarm: Alarm) -> Result<(), String> {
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
        queue.try_send(alarm).map_err(|_| format!("{QUEUE_MAX} alarms are already waiting for it"))
    }

    /// Blocks until the queued commands have run, for at most one `--alarm-timeout` in all.
    pub(crate) fn finish(&self) {
        self.delivery.deadline.get_or_init(|| Instant::now() + self.delivery.options.alarm_timeout);
        let worker = self.worker.lock().take();
        if let Some((queue, thread)) = worker {
            drop(queue);
            if thread.join().is_err() {
                warn("warning: the thread that runs alarm commands has crashed");
            }
        }
        self.delivery.runner.lock().take();
    }
}

impl Drop for Alarms {
    fn drop(&mut self) {
        self.finish();
    }
}

impl Delivery {
    fn work(&self, queued: &Receiver<Alarm>) {
        for alarm in queued {
            if let Err(failure) = self.deliver(&alarm) {
                self.report(&alarm.kind, alarm.window, &failure);
            }
        }
    }

    fn deliver(&self, alarm: &Alarm) -> Result<(), String> {
        let left = self.deadline.get().map(|end| end.saturating_duration_since(Instant::now()));
        let limit = left.unwrap_or(self.options.alarm_timeout);
        if limit.is_zero() {
            return Err("was not run: the watch has ended".to_owned());
        }
        let input = self.json(alarm).map_err(|e| format!("was not run: {e}"))?;
        let command = self.options.on_alarm.as_deref().unwrap_or_default();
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
    fn json(&self, alarm: &Alarm) -> serde_json::Result<String> {
        let mut alarm = alarm.clone();
        alarm.explanation = self.redact(&alarm.explanation);
        if let Some(anomaly) = &mut alarm.anomaly {
            let mut value = serde_json::to_value(&*anomaly)?;
            self.redact_strings(&mut value);
            *anomaly = serde_json::from_value(value)?;
        }
        Ok(serde_json::to_string(&Versioned::new(&alarm))? + "\n")
    }

    fn redact_strings(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.redact(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.redact_strings(item)),
            Value::Object(fields) => fields.values_mut().for_each(|field| self.redact_strings(field)),
            Value::Null | Value::Bool(_) | Value::Number(_) => (),
        }
    }

    fn redact(&self, text: &str) -> String {
        without_secrets(&self.secrets.redact(text))
    }

    /// The command's text is never printed: it may hold a webhook's token.
    fn report(&self, kind: &str, window: u64, failure: &str) {
        self.metrics.undelivered.inc();
        let failure = Secrets::of(self.options.on_alarm.as_deref().into_iter()).redact(failure);
        warn(&self.redact(&format!("warning: the alarm command for {kind} in window {window} {failure}")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn alarms(command: &str, limit: Duration) -> (Alarms, Arc<Metrics>) {
        let options = AlarmOptions { on_alarm: Some(command.to_owned()), alarm_timeout: limit };
        let (metrics, secrets) = (Metrics::new(), Secrets::of(["client --secret hunter2"].into_iter()));
        (Alarms::with(options, secrets, Arc::clone(&metrics), None), metrics)
    }

    #[test]
    fn alarms_arrive_in_order_as_text_and_without_secrets() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("alarms");
        let (alarms, metrics) = alarms(&format!("cat >> '{}'", file.display()), Duration::from_secs(60));
        for window in 0..3 {
            alarms.raise(Alarm::new("stale-read", "'$(exit 1)' hunter2".to_owned(), window, None));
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
    fn every_alarm_behind_a_hanging_command_is_accounted_for() {
        let (alarms, metrics) = alarms("sleep 600", Duration::from_millis(100));
        for window in 0..70 {
            alarms.raise(Alarm::new("stale-read", String::new(), window, None));
        }
        alarms.finish();
        assert!(metrics.text().contains("growler_alarm_command_failures_total 70\n"));
    }
}
