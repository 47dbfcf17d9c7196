//! Behind an AWS-like and an Alternator-like combination of modes, a healthy store passes and planted bugs are still found.

use std::fs;
use std::process::{Command, Output};

use super::Service;
use crate::support::stdout;

/// The durations are short, to keep the tests quick.
const AWS: &str = "--streams-port 0 --mode latency=10-30,region=eu-north-1,slow-table=1,slow-index=3,\
                   conflicts,throttle=100,describe-limit,empty-pages";
const ALTERNATOR: &str = "--mode latency=4-10,no-transactions,lsi-view,many-shards=120,stream-delay=2";

fn test(service: &Service, options: &str) -> Output {
    let streams = service.proxy.streams_url();
    service
        .test(&format!("--region eu-north-1 --streams-endpoint {streams} --concurrency 8 --keys 8 {options}"))
}

fn passes(combination: &str, workload: &str) {
    let service = Service::with_store(combination, &["--set", "ttl-delay=48h"]);
    service.assert_ended(&test(&service, &format!("--workload {workload}")), 0);
}

/// The run ends at its first violation, long before its time unless the machine is very busy.
fn finds(combination: &str, bug: &str, workload: &str, anomalies: &[&str]) {
    let service = Service::with_store(combination, &["--bug", bug]);
    let output = test(&service, &format!("--workload {workload} --time 60s --fail-fast"));
    service.assert_ended(&output, 1);
    assert!(anomalies.iter().any(|name| stdout(&output).contains(name)), "{}", stdout(&output));
}

#[test]
#[ignore = "long"]
fn stream_passes_behind_aws() {
    passes(AWS, "stream");
}

#[test]
#[ignore = "long"]
fn index_passes_behind_aws() {
    passes(AWS, "index");
}

#[test]
#[ignore = "long"]
fn api_passes_behind_aws_without_a_warning() {
    let service = Service::start(AWS);
    service.assert_ended(&test(&service, "--workload api --promise dynamodb-exact --time 4s"), 0);
}

#[test]
#[ignore = "long"]
fn api_concurrent_passes_behind_aws() {
    passes(AWS, "api-concurrent");
}

#[test]
#[ignore = "long"]
fn stream_passes_behind_alternator() {
    passes(ALTERNATOR, "stream");
}

#[test]
#[ignore = "long"]
fn a_lost_record_is_found_behind_aws() {
    finds(AWS, "stream-record-lost", "stream", &["lost-stream-record"]);
}

#[test]
#[ignore = "long"]
fn a_lost_record_is_found_behind_alternator() {
    finds(ALTERNATOR, "stream-record-lost", "stream", &["lost-stream-record"]);
}

#[test]
#[ignore = "long"]
fn an_ignored_condition_is_found_behind_both() {
    for combination in [AWS, ALTERNATOR] {
        finds(
            combination,
            "condition-ignored",
            "cas-register",
            &["condition-held-though-it-failed", "phantom-value"],
        );
    }
}

/// Stands for `aws configure export-credentials`: each call issues the next token.
const AWS_CLI: &str = r#"#!/bin/sh
echo >> "$0.calls"
echo "{\"Version\": 1, \"AccessKeyId\": \"key\", \"SecretAccessKey\": \"secret\",
  \"SessionToken\": \"token$(wc -l < "$0.calls")\", \"Expiration\": \"2099-01-01T00:00:00+00:00\"}"
"#;

#[test]
#[ignore = "long"]
fn a_run_outlives_tokens_that_expire_but_not_a_session_that_ends() {
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join(name);
    fs::create_dir(path(".aws")).unwrap();
    fs::write(path(".aws/config"), "[profile work]\nsso_session = work\n").unwrap();
    fs::write(path("script"), AWS_CLI).unwrap();
    // A copy, since a file that this process wrote may be busy if another test forks meanwhile.
    assert!(Command::new("install").args([path("script"), path("aws")]).status().unwrap().success());
    let search_path = format!("{}:{}", home.path().display(), std::env::var("PATH").unwrap());
    let run = |service: &Service, time: &str| {
        let mut command = service.test_run(&format!("--profile work --time {time}")).command();
        command.env_clear().env("HOME", home.path()).env("PATH", &search_path).output().unwrap()
    };

    let service = Service::start("--mode token-expiry=1");
    service.assert_ended(&run(&service, "4s"), 0);
    let tokens = fs::read_to_string(path("aws.calls")).unwrap().lines().count();
    assert!(tokens >= 3, "only {tokens} tokens were issued");

    let output = run(&Service::start("--mode expiry=1"), "60s");
    assert_eq!(output.status.code(), Some(4), "{output:?}");
}
