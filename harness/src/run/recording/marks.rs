//! Annotations of a running test, such as "failover by hand". `growler mark` sends one to a socket in the run's directory.
//! It appears in the history, the plan and the report as a fault of the kind `told`.

mod watch;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use growler_checker::history::{Event, EventType, Process};
use growler_plan::{FaultEntry, FaultOutcome, TOLD};
use growler_results::history::Recorder;
use growler_results::text::secrets::redacted;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixListener;
use tokio::task::JoinHandle;

pub(crate) use self::watch::WatchMarks;
use crate::clock::RunClock;
use crate::platform::with_socket;

const SOCKET: &str = "marks.sock";

/// The function name of the history event that ends an annotation.
const END_OF_MARK: &str = "end-told";

/// How long either side may take to send its line.
const LINE_TIMEOUT: Duration = Duration::from_secs(5);

/// The most bytes of a line.
const LONGEST: u64 = 4096;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mark {
    pub(crate) text: String,
    pub(crate) part: Part,
}

/// Whether an annotation is a moment, or begins or ends an interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Part {
    Moment,
    Begin,
    End,
}

impl Mark {
    /// Fails if it ends an interval that is not open, or is a beginning or a moment with the text of an open interval.
    fn check(&self, is_open: bool) -> anyhow::Result<()> {
        let text = &self.text;
        match (self.part, is_open) {
            (Part::End, false) => bail!("no interval called `{text}` has begun in this run"),
            (Part::Begin | Part::Moment, true) => bail!("`{text}` has begun already: end it with --end"),
            _ => Ok(()),
        }
    }
}

/// The annotations of one load.
pub(crate) struct Marks {
    heard: Arc<Annotations>,
    /// None in a watch, which has its own.
    _socket: Option<Socket>,
}

/// The socket in a run's directory. Dropping it closes and removes it.
struct Socket {
    listening: JoinHandle<()>,
    path: PathBuf,
}

impl Socket {
    /// Spawns a task that redacts each annotation that arrives, passes it to `accept`, and sends back any error.
    fn open(
        folder: &Path,
        accept: impl Fn(&Mark) -> anyhow::Result<()> + Send + Sync + 'static,
    ) -> std::io::Result<Self> {
        let listener = with_socket(folder, SOCKET, UnixListener::bind)?;
        let listening = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let _ = tokio::time::timeout(LINE_TIMEOUT, answer(stream, &accept)).await;
            }
        });
        Ok(Self { listening, path: folder.join(SOCKET) })
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.listening.abort();
        let _ = std::fs::remove_file(&self.path);
    }
}

async fn answer(
    stream: tokio::net::UnixStream,
    accept: &(impl Fn(&Mark) -> anyhow::Result<()> + Sync),
) -> std::io::Result<()> {
    let (read, mut write) = stream.into_split();
    let mut line = String::new();
    tokio::io::BufReader::new(read.take(LONGEST)).read_line(&mut line).await?;
    let mark = serde_json::from_str::<Mark>(&line).context("not a valid mark");
    let heard = mark.and_then(|mark| accept(&Mark { text: redacted(&mark.text), ..mark }));
    let answer = heard.err().map_or_else(String::new, |why| format!("{why:#}"));
    write.write_all(format!("{answer}\n").as_bytes()).await
}

struct Annotations {
    /// One for each workload.
    recorders: Vec<Recorder>,
    clock: RunClock,
    /// The next free index in the plan.
    next_index: Arc<AtomicUsize>,
    /// `None` once the run has taken them, so that no later mark is acknowledged.
    annotations: Mutex<Option<BTreeMap<usize, FaultEntry>>>,
}

impl Marks {
    /// Records each annotation that arrives in the run's directory `folder`, or that the run's `watch` passes on.
    /// Annotations take their indexes in the fault plan from `next_index`.
    pub(crate) fn listen(
        folder: &Path,
        watch: Option<&WatchMarks>,
        recorders: Vec<Recorder>,
        clock: RunClock,
        next_index: Arc<AtomicUsize>,
    ) -> std::io::Result<Self> {
        let annotations = Mutex::new(Some(BTreeMap::new()));
        let heard = Arc::new(Annotations { recorders, clock, next_index, annotations });
        if let Some(watch) = watch {
            watch.pass_on_to(&heard);
            return Ok(Self { heard, _socket: None });
        }
        let hears = Arc::clone(&heard);
        Ok(Self { heard, _socket: Some(Socket::open(folder, move |mark| hears.accept(mark))?) })
    }

    /// Stops listening, ends the open intervals, and returns the annotations by their indexes in the plan.
    pub(crate) fn end(self) -> BTreeMap<usize, FaultEntry> {
        let mut annotations = self.heard.annotations.lock().take().unwrap_or_default();
        let open: Vec<_> = annotations.values().filter(|fault| fault.actual.is_none()).map(text_of).collect();
        for text in open {
            let _ = self.heard.record(&Mark { text, part: Part::End }, &mut annotations);
        }
        annotations
    }
}

fn text_of(fault: &FaultEntry) -> String {
    fault.detail["text"].as_str().unwrap_or_default().to_owned()
}

impl Annotations {
    fn accept(&self, mark: &Mark) -> anyhow::Result<()> {
        self.record(mark, self.annotations.lock().as_mut().context("the run has ended")?)
    }

    /// Records an annotation in the history, and keeps it in `annotations` as a fault for the plan. Fails as [`Mark::check`] does.
    fn record(&self, mark: &Mark, annotations: &mut BTreeMap<usize, FaultEntry>) -> anyhow::Result<()> {
        let (Mark { text, part }, now) = (mark, self.clock.now_ns());
        let is_open = |fault: &FaultEntry| fault.actual.is_none() && text_of(fault) == *text;
        let open = annotations.iter().find(|(_, fault)| is_open(fault)).map(|(index, _)| *index);
        mark.check(open.is_some())?;
        let at = open.unwrap_or_else(|| {
            let detail = json!({ "text": text });
            let (outcome, evidence) = (Some(FaultOutcome::Installed), json!({ "told": true }));
            let planned = Some([now, now]);
            let index = self.next_index.fetch_add(1, Ordering::Relaxed);
            annotations.insert(
                index,
                FaultEntry {
                    fault: TOLD.to_owned(),
                    detail,
                    planned,
                    outcome,
                    evidence,
                    ..FaultEntry::default()
                },
            );
            index
        });
        let event = |f: &str| {
            let value = json!({ "text": text, "targets": [], "fault": at });
            for recorder in &self.recorders {
                recorder.record(Event::new(Process::Nemesis, EventType::Info, f, value.clone()));
            }
        };
        if *part != Part::End {
            event(TOLD);
        }
        if let Some(fault) = annotations.get_mut(&at).filter(|_| *part != Part::Begin) {
            event(END_OF_MARK);
            let [began, _] = fault.due();
            (fault.planned, fault.actual) = (Some([began, now]), Some((began, Some(now))));
        }
        Ok(())
    }
}

/// Connects to the active run in this directory.
pub(crate) fn connect(folder: &Path) -> anyhow::Result<UnixStream> {
    File::open(folder).with_context(|| format!("cannot open {}", folder.display()))?;
    let stream = with_socket(folder, SOCKET, UnixStream::connect);
    stream.map_err(|e| anyhow!("no run is active in {} ({e})", folder.display()))
}

/// Sends an annotation to a run, and waits until that has recorded it. Fails if the text is empty or too long, or the run
/// rejects it.
pub(crate) fn tell(mut stream: &UnixStream, mark: &Mark) -> anyhow::Result<()> {
    if mark.text.trim().is_empty() {
        bail!("the text is empty; for example: growler mark \"failover by hand\"");
    }
    stream.set_read_timeout(Some(LINE_TIMEOUT))?;
    let line = serde_json::to_string(mark)?;
    if line.len() as u64 >= LONGEST {
        bail!("the mark is too long: {} bytes", line.len());
    }
    stream.write_all(format!("{line}\n").as_bytes())?;
    let mut answer = String::new();
    BufReader::new(stream.take(2 * LONGEST)).read_line(&mut answer)?;
    match answer.strip_suffix('\n') {
        Some("") => Ok(()),
        Some(why) => Err(anyhow!("{why}")),
        None => Err(anyhow!("the run ended before it recorded the mark")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_mark_is_either_in_the_plan_or_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let clock = RunClock::start();
        let recorder =
            Recorder::create(&folder.path().join("history.jsonl"), move || clock.now_ns()).unwrap();
        let marks = Marks::listen(folder.path(), None, vec![recorder], clock, Arc::default()).unwrap();
        let heard = Arc::clone(&marks.heard);
        let begin = |text: &str| heard.accept(&Mark { text: text.to_owned(), part: Part::Begin });

        begin("in time").unwrap();
        let planned: Vec<_> =
            marks.end().values().map(|fault| (text_of(fault), fault.actual.is_some())).collect();

        assert_eq!(planned, [("in time".to_owned(), true)]);
        assert_eq!(begin("too late").unwrap_err().to_string(), "the run has ended");
    }
}
