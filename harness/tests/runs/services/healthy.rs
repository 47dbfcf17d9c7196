//! Legal behaviour of items and transactions causes no false alarm.

use super::Service;
use crate::support::stdout;

/// Runs a workload that has to pass, although it gets all of these errors.
fn passes(modes: &str, options: &str, errors: &[&str]) {
    let service = Service::start(&format!("--mode {modes}"));
    // The proxy's latency limits the rate.
    let output = service.test_run(options).options("--concurrency 8").unthrottled().output();
    if modes.contains("throttle") {
        service.assert_passed_unless_throttled(&output);
    } else {
        service.assert_ended(&output, 0);
    }
    let history = service.history();
    for error in errors {
        assert!(history.contains(error), "{modes} never caused {error}");
    }
}

#[test]
#[ignore = "long"]
fn list_append_passes_with_conflicts() {
    passes("latency=10-30,conflicts=20", "--workload list-append --keys 4", &["TransactionCanceled"]);
}

#[test]
#[ignore = "long"]
fn rw_register_passes_with_conflicts_and_throttling() {
    passes(
        "latency=10-30,throttle=10,conflicts",
        "--workload rw-register --keys 4",
        &["TransactionCanceled"],
    );
}

#[test]
#[ignore = "long"]
fn batch_passes_with_throttling() {
    passes("latency=20-40,throttle=10", "--workload batch", &["nprocessed"]);
}

#[test]
#[ignore = "long"]
fn index_passes_with_a_lagging_local_index() {
    passes("latency=10-30,lsi-view=20", "--workload index --keys 8", &[]);
}

#[test]
#[ignore = "long"]
fn a_workload_with_transactions_is_rejected_where_there_are_none() {
    let service = Service::start("--mode no-transactions");
    let output = service.test("--workload bank --time 2s");
    service.assert_ended(&output, 254);
    assert!(stdout(&output).contains("does not support Transact"), "{}", stdout(&output));
}

#[test]
#[ignore = "long"]
fn throttled_transactions_are_reported_as_throttling() {
    // One transaction per key and second, which even a busy machine exceeds many times over.
    let service = Service::start("--mode throttle=2");
    let output = service.test("--workload ring --keys 2 --time 5s --rate 200");
    service.assert_passed_unless_throttled(&output);
    let report = stdout(&output);
    assert!(report.contains("the commonest error is ThrottlingError"), "{report}");
}

#[test]
#[ignore = "long"]
fn a_throttled_transaction_of_the_set_up_is_repeated() {
    let service = Service::start("--mode throttle=2");
    // The proxy admits one transfer a second, and the set-up's is the first.
    service.assert_passed_unless_throttled(
        &service.test("--workload bank --keys 8 --rate 100 --time 5s --concurrency 8"),
    );
    assert!(service.history().contains("ThrottlingError"));
}
