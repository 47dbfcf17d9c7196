//! Ctrl-C, SIGTERM and SIGHUP.
//!
//! The first one ends the run in order: faults are healed, tables and processes removed, and what was
//! recorded is checked. The second one gives up on everything that may take time (waiting for answers,
//! removing tables, checking), but still heals and stops what growler started. The third ends the process
//! at once; the nodes die with it.
//!
//! Only a repetition of the same signal counts as a further one: GitHub cancels a job with SIGINT and then SIGTERM, and both ask
//! for the same. SIGHUP counts only as a first one, because a closing terminal may send it twice. Under `nohup` it stays ignored.
//!
//! A cluster's own condition (`halt-when`) ends a run like the first one.

use std::io::IsTerminal;
use std::sync::{Arc, OnceLock};

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::platform::is_hangup_ignored;

/// How often the user has interrupted. The default ignores signals.
#[derive(Debug, Clone, Default)]
pub(crate) struct Interrupt {
    count: Arc<watch::Sender<u8>>,
    /// Why, where it was not the user.
    why: Arc<OnceLock<String>>,
}

impl Interrupt {
    /// Takes over the signals. Must be called inside the runtime.
    pub(crate) fn install() -> std::io::Result<Self> {
        Self::listen(true)
    }

    /// Like [`Self::install`], but at a terminal Ctrl-C is only for the children, such as a debugger.
    pub(crate) fn leave_ctrl_c_to_children() -> std::io::Result<Self> {
        Self::listen(!std::io::stdin().is_terminal())
    }

    fn listen(counts_ctrl_c: bool) -> std::io::Result<Self> {
        let mut interrupts = signal(SignalKind::interrupt())?;
        let mut terminates = signal(SignalKind::terminate())?;
        let count = Arc::new(watch::Sender::new(0_u8));
        if !is_hangup_ignored() {
            let (mut hangups, sender) = (signal(SignalKind::hangup())?, Arc::clone(&count));
            tokio::spawn(async move {
                if hangups.recv().await.is_some() {
                    sender.send_modify(|n| *n = (*n).max(1));
                }
            });
        }
        let sender = Arc::clone(&count);
        tokio::spawn(async move {
            let (mut interrupted, mut terminated) = (0, 0);
            loop {
                tokio::select! {
                    Some(()) = interrupts.recv(), if counts_ctrl_c => interrupted += 1,
                    Some(()) = terminates.recv() => terminated += 1,
                    else => return,
                }
                sender.send_modify(|n| *n = (*n).max(interrupted).max(terminated));
                if *sender.borrow() >= 3 {
                    std::process::exit(i32::from(growler_results::verdict::Verdict::Interrupted.exit_code()));
                }
            }
        });
        Ok(Self { count, why: Arc::default() })
    }

    /// Interrupts for this reason, unless that has been done already.
    pub(crate) fn halt(&self, why: String) {
        if !self.requested() && self.why.set(why).is_ok() {
            self.count.send_modify(|n| *n = n.saturating_add(1));
        }
    }

    /// Why the run was interrupted, where it was not the user.
    pub(crate) fn why(&self) -> Option<&str> {
        self.why.get().map(String::as_str)
    }

    /// True once the user wants the run to end.
    pub(crate) fn requested(&self) -> bool {
        *self.count.borrow() >= 1
    }

    /// Waits for the first interruption; for ever, where none comes.
    pub(crate) async fn wait(&self) {
        self.reached(1).await;
    }

    /// Waits for the second one.
    pub(crate) async fn wait_insisted(&self) {
        self.reached(2).await;
    }

    async fn reached(&self, level: u8) {
        // It cannot fail: the sender is here.
        let _ = self.count.subscribe().wait_for(|n| *n >= level).await;
    }
}
