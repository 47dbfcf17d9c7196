//! A queue with many faults: all are counted, in a number of passes that does not grow with the history.

use growler_checker::history::{History, HistoryBuilder};
use growler_checker::{Options, evaluate};

use crate::support::Anomalies;

/// Appends enqueues, and dequeues with these results, of elements from `first` on.
fn round(mut history: HistoryBuilder, first: u64, enqueued: u64, dequeued: &[Option<u64>]) -> HistoryBuilder {
    for element in first..first + enqueued {
        history = history.invoke(0, "enqueue", element).ok(0, element);
    }
    for result in dequeued {
        history = history.invoke(1, "dequeue", ()).ok(1, result.map(|nth| first + nth));
    }
    history
}

#[test]
fn every_fault_is_counted_without_a_pass_for_each() {
    let both = ["queue", "unordered-queue"];
    for (models, name, enqueued, dequeued) in [
        (&both[..], "lost-enqueue", 2, &[Some(0), None][..]),
        (&both, "double-dequeue", 2, &[Some(0), Some(0), Some(1)]),
        (&both, "false-empty", 1, &[None, Some(0), None]),
        (&["queue"], "lost-enqueue", 2, &[Some(1)]),
        (&["queue"], "out-of-order-dequeue", 3, &[Some(1), Some(2), Some(0)]),
        (&["queue"], "out-of-order-dequeue", 3, &[Some(2), Some(0), Some(1)]),
    ] {
        for &model in models {
            let passes = [20, 200].map(|rounds| {
                let faulty = |history, nth: u64| round(history, 10 * nth, enqueued, dequeued);
                let events = (0..rounds).fold(HistoryBuilder::new(), faulty).events();
                let options = Options { model: Some(model.to_owned()), ..Options::default() };
                let evaluation = evaluate(&History::new(&events).unwrap(), &options).unwrap();
                assert_eq!(evaluation.defects, [""; 0]);
                let result = &evaluation.reports["linearizable"];
                assert!(result.anomalies().iter().all(|found| found.kind == name), "{model} {dequeued:?}");
                assert_eq!(result.stats[name], rounds, "{model} {dequeued:?}");
                assert_eq!(result.unknown, [""; 0]);
                result.stats["steps"].as_u64().unwrap() / result.stats["operations"].as_u64().unwrap()
            });
            assert!(passes[1] <= passes[0] + 1, "{model} {dequeued:?}: {passes:?}");
        }
    }
}

#[test]
fn each_indeterminate_dequeue_excuses_one_of_many_losses() {
    let lossy = |history: HistoryBuilder, nth: u64| {
        round(history.invoke(2 + nth, "dequeue", ()).info(2 + nth), 10 * nth, 3, &[Some(2), None])
    };
    let events = (0..50).fold(HistoryBuilder::new(), lossy).events();
    let evaluation = evaluate(&History::new(&events).unwrap(), &Options::default()).unwrap();
    assert_eq!(evaluation.defects, [""; 0]);
    assert_eq!(evaluation.reports["linearizable"].stats["lost-enqueue"], 50);
}
