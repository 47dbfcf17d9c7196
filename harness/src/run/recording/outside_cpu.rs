//! Samples the CPU that processes outside the run take, to tell a busy machine from a slow system.

use std::path::Path;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use growler_results::test_file::OutsideCpu;

use super::cpu_times::CpuTimes;
use crate::clock::{RunClock, nanoseconds};

/// The kernel counts in hundredths of a second, so much shorter intervals are mostly rounding.
const INTERVAL: Duration = Duration::from_millis(500);

/// Samples until it is stopped or dropped.
pub(crate) struct CpuSampler {
    stop: Sender<()>,
    /// A thread, since a busy runtime would make the samples late.
    thread: JoinHandle<Option<OutsideCpu>>,
}

impl CpuSampler {
    /// `None` if no thread can start.
    pub(crate) fn start(clock: RunClock) -> Option<Self> {
        let (stop, stopped) = channel();
        let sample = move || {
            let read = || Some((CpuTimes::read(Path::new("/proc"))?, clock.now_ns()));
            let (mut before, mut from_ns) = read()?;
            let mut measured = OutsideCpu::default();
            loop {
                let is_last = stopped.recv_timeout(INTERVAL) != Err(RecvTimeoutError::Timeout);
                if let Some((now, to_ns)) = read().filter(|(_, at)| at - from_ns >= nanoseconds(INTERVAL) / 2)
                {
                    if let Some((outside, idle)) = now.shares_since(&before) {
                        measured.record([from_ns, to_ns], outside, idle);
                    }
                    (before, from_ns) = (now, to_ns);
                }
                if is_last {
                    return (measured.measured_ns > 0).then_some(measured);
                }
            }
        };
        Some(Self { stop, thread: thread::Builder::new().name("cpu-sampler".to_owned()).spawn(sample).ok()? })
    }

    /// `None` if this machine does not report CPU times.
    pub(crate) fn stop(self) -> Option<OutsideCpu> {
        drop(self.stop);
        // The panic hook reports a panic.
        self.thread.join().ok()?
    }
}
