//! The schedule of backups and restores, against a scripted clock.

use growler_checker::history::Process;

use super::*;
use crate::registry::tests::shape;

const STEP: Duration = Duration::from_millis(10);
/// How many steps a backup or restore takes.
const SLOW: u32 = 150;

/// The backups and restores of a run with their start, and whether they belong to its final phase.
fn tasks(
    tolerance: Duration,
    duration: Duration,
    fails_during_load: bool,
) -> Vec<(Duration, bool, Invocation)> {
    let shape = Shape { restore_tolerance: tolerance, duration, ..shape() };
    let mut generator = RestoreGenerator::new(&shape, true);
    let (mut tasks, mut open) = (Vec::new(), None::<(u32, u64, Invocation)>);
    for step in 0..100_000 {
        let time = STEP * step;
        let event = |kind, op: &Invocation| Event {
            time: u64::try_from(time.as_nanos()).unwrap(),
            ..Event::new(Process::Client(0), kind, op.f.clone(), op.value.clone())
        };
        if time >= duration {
            generator.finish();
        }
        if let Some((.., op)) = open.take_if(|(began, ..)| step >= *began + SLOW) {
            let fails = fails_during_load && time < duration;
            generator.update(&event(if fails { EventType::Info } else { EventType::Ok }, &op));
        }
        let client = u64::from(open.as_ref().is_some_and(|(_, client, _)| *client == 0));
        match generator.next(&Context { time, client, nodes: 1 }) {
            Next::Op(op) if op.f == BACKUP || op.f == RESTORE => {
                assert!(open.replace((step, client, op.clone())).is_none(), "two tasks at once");
                tasks.push((time, time >= duration, op));
            }
            Next::Op(op) => generator.update(&event(EventType::Ok, &op)),
            Next::Wait(_) => {}
            Next::Done => return tasks,
        }
    }
    panic!("the final phase does not end");
}

fn source(op: &Invocation) -> Option<Source> {
    Request::from_value(&op.value).map(|request| request.source)
}

#[test]
fn writes_precede_and_follow_the_window_of_every_restore() {
    for (tolerance, duration) in [(100, 30), (60_000, 124)] {
        let (tolerance, duration) = (Duration::from_millis(tolerance), Duration::from_secs(duration));
        let tasks = tasks(tolerance, duration, false);
        let taken = |id: u64| tasks.iter().find(|(.., op)| op.f == BACKUP && op.value == id).unwrap().0;
        for (time, _, op) in &tasks {
            let (from, to) = match source(op) {
                Some(Source::Time(ns)) => (Duration::from_nanos(ns), Duration::from_nanos(ns)),
                Some(Source::Backup(id)) => (taken(id), taken(id) + STEP * SLOW),
                None => continue,
            };
            assert!(
                from > tolerance + STEP && to + tolerance + STEP < duration.min(*time),
                "{op:?} at {time:?}"
            );
        }
        let last: Vec<_> =
            tasks.iter().filter(|(_, is_final, _)| *is_final).map(|(.., op)| source(op)).collect();
        assert!(matches!(last[..], [Some(Source::Backup(1)), Some(Source::Time(_))]), "{last:?}");
        assert!(tasks.len() <= TASKS_MAX as usize + 2);
    }
}

#[test]
fn a_run_whose_backups_all_failed_still_ends_with_both_kinds_of_restore() {
    let tasks = tasks(STEP, Duration::from_secs(20), true);
    let [(.., backup), (.., first), (.., second)] = tasks.last_chunk().unwrap();
    assert_eq!(source(first), backup.value.as_u64().map(Source::Backup));
    assert!(matches!(source(second), Some(Source::Time(_))));
}
