//! The test proxy as a program.
//!
//! ```text
//! cargo run --release -p growler-zoo -- --upstream http://127.0.0.1:8000 --port 9000 --breaks lost-add --one-in 1000
//! cargo run --release -p growler-zoo -- --upstream http://127.0.0.1:8000 --port 9000 --mode latency,stream-delay=13
//! ```
//!
//! It runs until standard input ends, and then prints its [summary](Proxy::summary).

#![expect(clippy::print_stdout, reason = "what it has to say goes there")]

use clap::Parser;
use growler_zoo::{Options, Proxy};
use tokio::io::AsyncReadExt;

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let proxy = Proxy::start(&Options::parse()).await?;
    let _ = tokio::io::stdin().read_to_end(&mut Vec::new()).await;
    println!("{}", proxy.summary());
    Ok(())
}
