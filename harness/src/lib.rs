//! Jepsen-style consistency and chaos tests: the `growler` command, and a library for tests with your own client.
//!
//! ```no_run
//! use growler::{Client, ClientError, Node, Request, Response, Test, Verdict, json};
//! use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
//! use tokio::net::TcpStream;
//!
//! /// Sends `read` and `write` as lines of JSON.
//! struct Registers;
//!
//! impl Client for Registers {
//!     type Connection = BufReader<TcpStream>;
//!
//!     async fn connect(&self, node: &Node) -> Result<Self::Connection, ClientError> {
//!         Ok(BufReader::new(TcpStream::connect(&node.address).await?))
//!     }
//!
//!     async fn invoke(&self, server: &mut Self::Connection, op: &Request) -> Result<Response, ClientError> {
//!         server.write_all(format!("{}\n", json!([op.function, op.key, op.value])).as_bytes()).await?;
//!         let mut line = String::new();
//!         server.read_line(&mut line).await?;
//!         Ok(Response::Ok(line.parse()?))
//!     }
//! }
//!
//! let outcome = Test::new(Registers).run(["--cluster", "cluster.toml", "--faults", "kill,partition"])?;
//! assert_eq!(outcome.verdict(), Verdict::Pass, "{outcome}");
//! # Ok::<(), growler::Error>(())
//! ```
//!
//! Start at [`Test`]. A [`Model`] describes objects other than the built-in ones. The manual's page is
//! `docs/guides/other-systems.md#tests-in-rust`.
//!
//! # The client
//!
//! Implement [`Client`]: `connect` opens one worker's connection to a node, and `invoke` sends one [`Request`]. The methods
//! must not block; use `tokio::task::spawn_blocking` for a blocking driver. Keep all data under `node.namespace` if the
//! server outlives the run.
//!
//! | what happens | the operation is |
//! |---|---|
//! | `invoke` returns `Response::Ok(result)` | `ok` |
//! | `invoke` returns `Response::Fail(reason)` | `fail`: it had no effect, and never will |
//! | `connect` returns an error, or exceeds `--timeout` | `fail` |
//! | `invoke` returns an error, or exceeds `--timeout` | `info`: unknown. The connection is dropped |
//! | either panics, or a result has the wrong type for a built-in workload | `info`, and the verdict has a note |
//!
//! A panic elsewhere, such as in a model or in a task that the client spawned, makes the verdict `internal`.
//!
//! **Never retry a write.** Without a model, the client serves the workloads, functions and values of external clients
//! (`docs/reference/protocols.md`), whose limits apply too.
//!
//! # A model
//!
//! Implement [`Model`] to test other objects. `apply` changes the state and returns the result that the client must get.
//! Histories, findings, recovery probes and limits are those of a model in another program
//! (`docs/reference/protocols.md#limits-of-models`).
//!
//! - A model is deterministic. Results are compared as JSON, so sort a set in both the client and the model, and avoid
//!   floats: `1` is not `1.0`.
//! - A rejection that depends on the state, such as a full queue, is a result: return it in `Response::Ok`. Built-in
//!   workloads differ: a `cas` whose condition is false is `Response::Fail("condition-failed")`.
//! - The model's name must differ from the built-in ones. It is the default `--workload`; any other workload ignores the
//!   model.
//!
//! # Running
//!
//! [`Test::run`] takes the options of `growler test`, except `--dry-run`, `--quiet` and `--verbose`, with an endpoint or a
//! cluster file. It returns an [`Outcome`] with the results and the report's path.
//!
//! In a cluster file, `{{ growler }}` then means the `growler` on the `PATH`. `run` leaves signals to your program. If that
//! is killed, the nodes that growler started end with it; heal an externally managed cluster with
//! `growler clean --cluster FILE`. Each run's history stays in memory until the process ends.
//!
//! [`Test::main`] instead makes your program a `growler` command whose tests use your client and model. Return
//! `Test::new(client).model(model).main()` from `main`, before any thread or runtime starts.
//!
//! ```sh
//! cargo run -- test --cluster cluster.toml --faults kill,partition
//! cargo run -- shrink runs/latest
//! ```
//!
//! Only `Test::main` handles Ctrl-C, and offers the bundled store and the namespace, clock and disk faults. `suite`,
//! `replay`, `shrink` and `check` work too; `audit` and `watch` do not. Any `growler` can list, compare, export and report
//! such runs.
//!
//! # What stays compatible
//!
//! The interface is [`Test`], [`Outcome`], [`Error`], [`Verdict`], [`Client`], [`ClientError`], [`Node`], [`Request`],
//! [`Response`], [`Model`], [`Value`] and [`json!`]. Of [`Results`], rely only on the JSON that it serializes to.
//!
//! To check a history that you recorded yourself, follow the example on the front page of `growler-checker`. All other items
//! of growler's crates are internal, and may change in any release.

#![warn(missing_docs)]

mod campaign;
mod checking;
mod clean;
mod cli;
mod clock;
mod docker;
mod error;
mod interrupt;
mod library;
mod linked;
mod mechanism;
mod memory;
mod panics;
mod platform;
mod run;
mod spec;
mod status_file;
mod supported_workloads;
mod target;
mod terminal;

use std::process::ExitCode;

pub use growler_checker::finding::Finding;
pub use growler_results::verdict::{Results, Verdict};
pub use library::{Error, Outcome, Test};
pub use linked::client::{Client, ClientError, Node, Request, Response};
pub use linked::model::Model;
pub use serde_json::{Value, json};

// For the binary, the benchmarks and the fuzzer.
#[doc(hidden)]
pub use {
    campaign::suite::rows_of_suite,
    clock::RunClock,
    memory::Allocator,
    run::{Counters, Load, Mode},
};

/// The definition of the command line, from which the manual's reference of options is generated.
#[doc(hidden)]
#[must_use]
pub fn command() -> clap::Command {
    <cli::Cli as clap::CommandFactory>::command()
}

/// Runs the `growler` command with the process's own arguments.
#[must_use]
pub fn main() -> ExitCode {
    spec::secrets::register_environment();
    let arguments = match cli::parse() {
        Ok(arguments) => arguments,
        Err(e) => {
            cli::tell(&e);
            return exit(if e.use_stderr() { Verdict::Usage } else { Verdict::Pass });
        }
    };
    if arguments.quiet {
        terminal::be_quiet();
    }
    if arguments.verbose > 0 {
        terminal::be_verbose();
    }
    if let Some(path) = &arguments.status_file
        && let Err(e) = status_file::open(path)
    {
        terminal::warn(&format!("growler: cannot write {}: {e}", path.display()));
        return exit(Verdict::Environment);
    }
    start_logging(arguments.verbose, arguments.quiet, arguments.status_file.is_some());
    run::prepare_process();
    match std::panic::catch_unwind(|| cli::run(arguments)) {
        Ok(Ok(verdict)) => exit(verdict),
        Ok(Err(e)) => {
            terminal::warn(&format!("growler: {}", e.describe()));
            if matches!(e, error::CommandError::Internal(_)) {
                terminal::warn("This is a bug in growler, not in the system under test: please report it.");
            }
            exit(e.verdict())
        }
        // The panic hook has already printed the message.
        Err(_) => exit(Verdict::Internal),
    }
}

fn exit(verdict: Verdict) -> ExitCode {
    ExitCode::from(terminal::final_verdict(verdict).exit_code())
}

/// Sends logs to standard error: warnings and a store node's events, unless `-q`, `-v` or `RUST_LOG` sets another
/// level. Warnings also go to the status file.
fn start_logging(verbose: u8, quiet: bool, has_status_file: bool) {
    use tracing_subscriber::filter::{Targets, filter_fn};
    use tracing_subscriber::layer::{Layer, SubscriberExt};
    use tracing_subscriber::util::SubscriberInitExt;
    let default = match verbose {
        0 if quiet => "warn,openraft=error,fuser=error,rustls_platform_verifier=off",
        // The store runs only in `growler store node`.
        0 => "warn,growler_store=info,openraft=error,fuser=error,rustls_platform_verifier=off",
        1 => "info,openraft=error,fuser=error,rustls_platform_verifier=off",
        2 => "debug,openraft=warn,fuser=warn",
        _ => "trace",
    };
    // An invalid `RUST_LOG` is ignored.
    let asked = std::env::var("RUST_LOG").ok().filter(|filter| !filter.is_empty());
    let filter = asked.and_then(|filter| filter.parse::<Targets>().ok());
    let filter = filter.unwrap_or_else(|| default.parse().unwrap_or_default());
    // The signer's trace includes the access key ID.
    let filter = filter.with_target("aws_sigv4", tracing::level_filters::LevelFilter::OFF);
    // `tracing_subscriber` must not report a failed write: it does so on standard error, and panics if that is closed.
    let lines = || {
        tracing_subscriber::fmt::layer()
            .with_writer(|| terminal::Log)
            .with_ansi(false)
            .log_internal_errors(false)
    };
    let plain = lines().with_target(false).with_filter(filter_fn(is_for_users));
    let others = lines().with_filter(filter_fn(|line| !is_for_users(line)));
    let warnings =
        lines().with_writer(|| terminal::Warnings).without_time().with_level(false).with_target(false);
    let warnings =
        warnings.with_filter(filter_fn(move |line| has_status_file && *line.level() <= tracing::Level::WARN));
    tracing_subscriber::registry().with(plain.and_then(others).and_then(warnings).with_filter(filter)).init();
}

/// Whether a log line is a store node's event or a warning of the harness. Such lines are printed without their module's name.
fn is_for_users(line: &tracing::Metadata<'_>) -> bool {
    match line.target().split("::").next() {
        Some("growler_store") => *line.level() == tracing::Level::INFO,
        Some("growler" | "growler_nemesis") => *line.level() == tracing::Level::WARN,
        _ => false,
    }
}
