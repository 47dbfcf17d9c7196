//! Tests a toy stack server with a client and a model of our own, while growler kills the server.
//!
//! `cargo run --example stack` finds that the server loses acknowledged operations, and exits with 1.
//! With `STACK_SYNC=1` the server saves before it responds, and the test passes.

#![allow(clippy::print_stdout, clippy::print_stderr)]

use std::process::ExitCode;

use growler::{Client, ClientError, Model, Node, Request, Response, Test, Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

/// How a stack behaves when operations run one at a time.
struct Stack;

impl Model for Stack {
    type State = Vec<Value>;

    const NAME: &str = "stack";
    const WRITES: &[&str] = &["push", "pop"];
    const READS: &[&str] = &["list"];

    fn argument(&self, function: &str, unique: u64, _random: u64) -> Value {
        if function == "push" { json!(unique) } else { Value::Null }
    }

    fn apply(&self, stack: &mut Vec<Value>, function: &str, argument: &Value) -> Value {
        match function {
            "push" => {
                stack.push(argument.clone());
                Value::Null
            }
            "pop" => stack.pop().unwrap_or(Value::Null),
            _ => json!(stack),
        }
    }
}

/// Speaks the server's protocol: one line of JSON for each request and each response.
struct StackClient;

impl Client for StackClient {
    type Connection = BufReader<TcpStream>;

    async fn connect(&self, node: &Node) -> Result<Self::Connection, ClientError> {
        Ok(BufReader::new(TcpStream::connect(&node.address).await?))
    }

    async fn invoke(
        &self,
        server: &mut Self::Connection,
        request: &Request,
    ) -> Result<Response, ClientError> {
        let line = format!("{}\n", json!([request.function, request.key, request.value]));
        // After an error, growler records that the outcome is unknown, and connects again.
        server.write_all(line.as_bytes()).await?;
        let mut line = String::new();
        if server.read_line(&mut line).await? == 0 {
            return Err("closed".into());
        }
        Ok(Response::Ok(line.parse()?))
    }
}

fn main() -> ExitCode {
    let cluster = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/stack/cluster.toml");
    let options = "--faults kill --time 15s --concurrency 4 --rate 200 --ops-per-key 24".split(' ');
    let options = options.chain(["--cluster", cluster]);
    match Test::new(StackClient).model(Stack).run(options) {
        Ok(outcome) => {
            println!("{outcome}");
            ExitCode::from(outcome.verdict().exit_code())
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(error.verdict.exit_code())
        }
    }
}
