//! `growler store` behind the test proxy (`tools/support/test-proxy`), which behaves as DynamoDB or Alternator may.

mod baseline;
mod combinations;
mod control_plane;
mod healthy;
mod modes;

use std::process::Output;

use clap::Parser;
use growler_zoo::{Options, Proxy};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::support::store::Store;
use crate::support::{TestRun, code, json, latest, stderr, stdout};

/// A store with a proxy in front of it.
struct Service {
    proxy: Proxy,
    runtime: Runtime,
    store: Store,
    out: TempDir,
}

impl Service {
    /// A healthy store behind a proxy with these options.
    fn start(options: &str) -> Self {
        Self::with_store(options, &[])
    }

    fn with_store(options: &str, store_options: &[&str]) -> Self {
        let store = Store::start(&[&["--nodes", "1"], store_options].concat());
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let proxy = runtime.block_on(Proxy::start(&proxy_options(store.url(), options))).unwrap();
        Self { proxy, runtime, store, out: tempfile::tempdir().unwrap() }
    }

    /// `growler test` through the proxy. It is patient, since the machine may be busy.
    fn test_run(&self, options: &str) -> TestRun {
        let test = TestRun::new(&self.out).endpoint(self.proxy.url());
        test.options("--seed 1 --timeout 30s --recovery 60s").options(options)
    }

    fn test(&self, options: &str) -> Output {
        self.test_run(options).output()
    }

    /// Asserts that the run ended with this exit code and removed its tables.
    #[track_caller]
    fn assert_ended(&self, output: &Output, expected: i32) {
        assert_eq!(code(output.status), expected, "{}{}", stdout(output), stderr(output));
        assert_eq!(self.store.tables(), Vec::<String>::new(), "{}", stderr(output));
    }

    /// Asserts a pass, unless most requests were throttled, which depends on the machine's speed.
    #[track_caller]
    fn assert_passed_unless_throttled(&self, output: &Output) {
        let results = json(&latest(self.out.path()).join("results.json"));
        let failures = &results["failed_requests"];
        let are_most = failures["failed"].as_u64().map(|failed| 2 * failed) > failures["requests"].as_u64();
        self.assert_ended(output, if are_most { 3 } else { 0 });
        assert_eq!(results["reasons"].as_array().unwrap().len(), usize::from(are_most), "{results:#}");
        let is_throttling =
            |error: &str| error.contains("Throttling") || error.contains("ThroughputExceeded");
        assert!(!are_most || failures["error"].as_str().is_some_and(is_throttling), "{failures}");
    }

    /// The history of the latest run.
    fn history(&self) -> String {
        std::fs::read_to_string(latest(self.out.path()).join("history.jsonl")).unwrap()
    }
}

fn proxy_options(upstream: &str, options: &str) -> Options {
    let fixed = ["growler-zoo", "--upstream", upstream, "--port", "0"];
    Options::try_parse_from(fixed.into_iter().chain(options.split_whitespace())).unwrap()
}
