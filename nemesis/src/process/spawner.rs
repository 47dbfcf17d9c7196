//! The one thread that forks all children; see [`super::die_with_parent`] for why there is only one. It ends when the
//! spawner is dropped.

use std::io;
use std::process::{Child, Command};
use std::sync::mpsc;
use std::thread;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::sync::oneshot;

struct Job {
    command: Command,
    reply: oneshot::Sender<io::Result<Child>>,
}

/// Spawns commands from its own thread.
#[derive(Debug)]
pub(super) struct Spawner {
    jobs: mpsc::Sender<Job>,
}

impl Spawner {
    pub(super) fn start() -> io::Result<Self> {
        let (jobs, waiting) = mpsc::channel::<Job>();
        thread::Builder::new().name("growler-spawner".to_owned()).spawn(move || {
            for mut job in waiting {
                if let Err(Ok(mut unwanted)) = job.reply.send(job.command.spawn()) {
                    // The caller is gone, so nothing else would reap it.
                    kill_and_reap(&mut unwanted);
                }
            }
        })?;
        Ok(Self { jobs })
    }

    pub(super) async fn spawn(&self, command: Command) -> io::Result<Child> {
        let gone = || io::Error::other("the thread that starts processes is gone");
        let (reply, answer) = oneshot::channel();
        self.jobs.send(Job { command, reply }).map_err(|_| gone())?;
        answer.await.unwrap_or_else(|_| Err(gone()))
    }
}

/// Kills an unwanted child's process group, and reaps the child.
pub(super) fn kill_and_reap(child: &mut Child) {
    let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
    let _ = child.wait();
}
