//! The load's side of checkpoints: it sends their reads, pauses for them, and tells the generator of the active faults.
//!
//! A *checkpoint* reads the keys that a scenario touched, until their replicas agree. Like final reads, its reads ignore `--rate`.
//! Half of the workers send them, and the others go on with the load, unless the checkpoint pauses it.

use std::time::Duration;

use growler_checker::convergence::faults::{Fault, faults};
use growler_checker::history::{Event, FINAL};
use growler_nemesis::fault::outage::Outage;
use growler_workloads::workload::{Disturbance, Next};

use super::process_ids::Processes;
use super::{Load, NextRequest, Source};

/// What the load knows of its checkpoints.
#[derive(Debug, Default)]
pub(super) struct Checkpoints {
    /// The nemesis' events since the last time that no fault was active.
    faults: Vec<Event>,
    is_skewed: bool,
    /// Whether a cap limits the load. It reserves nothing for the keys that an isolated node would get.
    is_capped: bool,
    /// When the current pause began.
    paused_at: Option<Duration>,
    /// The start and end of each earlier pause.
    pauses: Vec<[Duration; 2]>,
    /// Whether the current checkpoint has made final reads.
    is_concluding: bool,
    /// Whether a pause has ended since `take_pause` last said so.
    has_paused: bool,
}

impl Checkpoints {
    pub(super) fn has_fault(&self) -> bool {
        !self.faults.is_empty()
    }

    /// Records a pause that had another cause.
    pub(super) fn note_pause(&mut self, period: [Duration; 2]) {
        self.pauses.push(period);
    }

    /// Begins a pause of the load, unless one is under way.
    pub(super) fn pause(&mut self, now: Duration) {
        self.paused_at.get_or_insert(now);
    }
}

impl Load {
    pub(crate) fn note_cap(&self) {
        self.source.lock().checkpoints.is_capped = true;
    }

    /// Begins a checkpoint, unless a fault is active or the workload has none.
    pub(crate) fn begin_checkpoint(&self) {
        let mut source = self.source.lock();
        if source.checkpoints.faults.is_empty() && !source.is_ending {
            source.generator.begin_checkpoint();
        }
    }

    pub(crate) fn is_at_checkpoint(&self) -> bool {
        self.source.lock().generator.checkpoint().is_some()
    }

    /// The start and end of each pause so far. One that goes on ends now.
    pub(crate) fn pauses(&self) -> Vec<[Duration; 2]> {
        let Checkpoints { paused_at, pauses, .. } = &self.source.lock().checkpoints;
        pauses.iter().copied().chain(paused_at.map(|since| [since, self.clock.elapsed()])).collect()
    }

    /// How long the current pause has lasted, if it waits for the replicas.
    pub(crate) fn paused_for(&self) -> Option<Duration> {
        let source = self.source.lock();
        let since = source.checkpoints.paused_at.filter(|_| !source.emptying.is_active())?;
        Some(self.clock.elapsed().saturating_sub(since))
    }

    /// How long checkpoints have paused the load so far.
    pub(crate) fn paused(&self) -> Duration {
        self.pauses().iter().map(|[from, to]| to.saturating_sub(*from)).sum()
    }

    /// Whether a checkpoint has paused the load since the last call, and so may have closed keys that nobody may touch again.
    pub(crate) fn take_pause(&self) -> bool {
        std::mem::take(&mut self.source.lock().checkpoints.has_paused)
    }

    /// Whether a fault has made a clock wrong.
    pub(crate) fn is_skewed(&self) -> bool {
        self.source.lock().checkpoints.is_skewed
    }

    /// Records an event of the nemesis. A fault that begins ends the checkpoint that is under way.
    pub(crate) fn record_fault(&self, event: Event) {
        let mut source = self.source.lock();
        let event = self.recorder.record(event);
        self.feed.iter().for_each(|feed| feed.send(event.clone()));

        let checkpoints = &mut source.checkpoints;
        checkpoints.faults.push(event);
        let active: Vec<_> =
            faults(&checkpoints.faults).into_iter().filter(|fault| fault.healed.is_none()).collect();
        checkpoints.is_skewed = active.iter().any(Fault::moves_clocks);
        if active.is_empty() {
            checkpoints.faults.clear();
        } else if let Some(checkpoint) = source.generator.checkpoint() {
            checkpoint.abandon();
            source.checkpoints.is_concluding = false;
            self.end_checkpoint(&mut source);
        }
        self.tell_disturbance(&mut source);
    }

    pub(super) fn tell_disturbance(&self, source: &mut Source) {
        let nodes = self.nodes.len();
        let healthy = source.outages.with_only(None, nodes);
        let away: Vec<usize> = (0..nodes).filter(|node| !healthy.contains(node)).collect();
        let mut isolated = source.outages.with_only(Some(Outage::CutOff), nodes);
        isolated.retain(|_| !source.checkpoints.is_capped);
        source.generator.follow(&Disturbance {
            away: source.rerouting.visible(away),
            isolated: source.rerouting.visible(isolated),
            is_skewed: source.checkpoints.is_skewed,
        });
    }

    /// A worker's next step at a checkpoint, whose invocation is recorded if it is a read. `None` if it should go on with the load.
    pub(super) fn begin_checkpoint_read(
        &self,
        client: u64,
        processes: &mut Processes,
        home: usize,
    ) -> Option<NextRequest> {
        let context = self.context(client);
        let mut source = self.source.lock();
        let Source { generator, rerouting, .. } = &mut *source;
        let checkpoint = generator.checkpoint()?;
        if !checkpoint.pauses_load() && client % 2 == 1 {
            return None;
        }

        let next = if self.has_choice() {
            rerouting.next(|context| checkpoint.read(context), &context)
        } else {
            checkpoint.read(&context)
        };
        let is_paused = checkpoint.pauses_load();
        if is_paused {
            source.checkpoints.pause(context.time);
        }
        match next {
            Next::Op(mut read) => {
                source.checkpoints.is_concluding |= read.via.as_deref() == Some(FINAL);
                read.node = Some(self.destination(&source, &read, client, home, true));
                Some(NextRequest::Op(Box::new(self.invoke(&mut source, read, &context, processes, None))))
            }
            Next::Wait(longest) => is_paused.then_some(NextRequest::Wait(longest)),
            Next::Done => {
                self.end_checkpoint(&mut source);
                None
            }
        }
    }

    /// Resumes the load, and has the online monitor judge the final reads that the checkpoint made.
    fn end_checkpoint(&self, source: &mut Source) {
        if !source.emptying.is_active() {
            self.end_pause(source);
        }
        if std::mem::take(&mut source.checkpoints.is_concluding) {
            self.feed.iter().for_each(|feed| feed.end_checkpoint());
        }
    }

    pub(super) fn end_pause(&self, source: &mut Source) {
        let now = self.clock.elapsed();
        let checkpoints = &mut source.checkpoints;
        if let Some(since) = checkpoints.paused_at.take() {
            checkpoints.pauses.push([since, now]);
            checkpoints.has_paused = true;
            self.arrivals.iter().for_each(|arrivals| arrivals.lock().resume(now));
        }
    }
}
