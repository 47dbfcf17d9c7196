//! Runs against a control plane that is as slow as AWS's, and under the policy that they print.

use serde_json::Value;

use super::{Proxy, Service, proxy_options};
use crate::support::{TestRun, code, growler, run, stdout};

const INDEX: &str = "--workload index --allow-remote --time 8s --rate 50";

#[test]
#[ignore = "long"]
fn enabling_recovery_obeys_the_table_wait() {
    let service = Service::start("--mode slow-recovery=600");
    let output = service.test("--workload restore --restore-tolerance 1s --time 6s --table-wait 2s");
    service.assert_ended(&output, 4);
    assert!(stdout(&output).contains("UpdateContinuousBackups within 2s"), "{output:?}");
}

#[test]
#[ignore = "long"]
fn a_short_remote_run_adds_no_index_and_says_so() {
    let service = Service::start("--mode slow-index=600");
    // Growler takes this address for a remote one, and Linux connects it to loopback.
    let remote = service.proxy.url().replace("127.0.0.1", "0.0.0.0");
    let local = service.test_run(INDEX).command();
    let arguments = local.get_args().map(|word| word.to_str().unwrap().replace(service.proxy.url(), &remote));
    let mut command = growler(&[]);
    command.args(arguments).envs([("AWS_ACCESS_KEY_ID", "made-up"), ("AWS_SECRET_ACCESS_KEY", "made-up")]);
    let output = command.output().unwrap();
    service.assert_ended(&output, 0);
    assert!(stdout(&output).contains("index that is added under load (AWS needs"), "{output:?}");
    assert!(!service.history().contains("gsi-added-live"));
}

#[test]
#[ignore = "long"]
fn a_local_run_adds_an_index_also_with_allow_remote() {
    let service = Service::start("");
    service.assert_ended(&service.test(INDEX), 0);
    assert!(service.history().contains("gsi-added-live"));
}

#[test]
#[ignore = "long"]
fn the_printed_clean_command_works_under_the_printed_policy() {
    let service = Service::start("");
    let under = |actions: &[&str]| {
        let options = proxy_options(service.store.url(), &format!("--mode iam={}", actions.join("+")));
        service.runtime.block_on(Proxy::start(&options)).unwrap()
    };
    let said = stdout(&service.test("--dry-run -v"));
    let policy: Value =
        serde_json::from_str(&said[said.find('{').unwrap()..=said.rfind('}').unwrap()]).unwrap();
    let actions =
        policy["Statement"].as_array().unwrap().iter().flat_map(|one| one["Action"].as_array().unwrap());
    let mut actions: Vec<_> =
        actions.map(|one| one.as_str().unwrap().trim_start_matches("dynamodb:")).collect();
    let allowing = under(&actions);
    actions.retain(|action| *action != "DeleteTable");
    let denying = under(&actions);
    let said =
        stdout(&TestRun::new(&service.out).endpoint(denying.url()).options("--time 1s --rate 20").output());
    let (_, command) = said.lines().find_map(|line| line.split_once("; to clean up: growler ")).unwrap();
    let command = format!("{} --watch 10ms", command.replace(denying.url(), allowing.url()));
    let cleaned = run(&Vec::from_iter(command.split_whitespace()));
    assert_eq!((code(cleaned.status), service.store.tables()), (0, vec![]), "{cleaned:?}");
}
