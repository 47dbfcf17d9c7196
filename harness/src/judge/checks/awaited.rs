//! The checks of a history, as somebody waits for them who will not wait for ever.
//!
//! A search can take minutes, and nobody can know beforehand. So the checks run one after the other in a thread of their
//! own. Who waits hears of each that takes long, and may go at any time: what has not been answered by then is *unknown*.
//! The thread ends with the check that it is at, or with the process; that is why it takes a history that stays.

use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use growler_checker::history::History;
use growler_checker::verdict::Check;
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::{Instant, sleep};

use super::{Checked, run_check};

/// Between two signs of life.
const SAID_EVERY: Duration = Duration::from_secs(10);

/// What is to be checked.
pub(crate) struct Checks {
    /// By what.
    pub(crate) checks: Vec<Box<dyn Check>>,
    /// The model that the history is of.
    pub(crate) model: String,
    /// The history.
    pub(crate) history: &'static History<'static>,
    /// Where it is kept.
    pub(crate) file: PathBuf,
}

impl Checks {
    /// Runs the checks. Those that are not answered when `over` ends are unknown, for the reason that it gives. `say` is
    /// told which check is being waited for, and how long.
    pub(crate) async fn run(
        self,
        over: impl Future<Output = String>,
        say: impl Fn(&str, Duration),
    ) -> Checked {
        let names: Vec<_> = self.checks.iter().map(|check| check.name()).collect();
        let (done, mut answers) = unbounded_channel();
        let work = move || {
            // Nobody listens any more when the time is over.
            self.checks
                .iter()
                .all(|check| done.send(run_check(&**check, &self.model, self.history, &self.file)).is_ok())
        };
        let mut checked = Checked::default();
        if let Err(e) = std::thread::Builder::new().name("checks".to_owned()).spawn(work) {
            let why = format!("no thread could be started for it: {e}");
            names.iter().for_each(|name| checked.add(Checked::unanswered(name, &why)));
            return checked;
        }
        let mut over = pin!(over);
        let mut open = names.iter();
        while let Some(name) = open.as_slice().first() {
            let began = Instant::now();
            let answer = loop {
                tokio::select! {
                    biased;
                    answer = answers.recv() => break answer,
                    why = &mut over => {
                        open.for_each(|name| checked.add(Checked::unanswered(name, &why)));
                        return checked;
                    }
                    () = sleep(SAID_EVERY) => say(name, began.elapsed()),
                }
            };
            checked.add(answer.unwrap_or_else(|| Checked {
                defects: vec![format!("the check {name} crashed")],
                ..Checked::unanswered(name, "it did not finish")
            }));
            open.next();
        }
        checked
    }
}
