//! Writes a simulated history (or one of etcd's logs) for benchmarks: as plain operations for
//! `tools/measure/peers`, or as the JSON lines of a run's `history.jsonl`.

use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::{Parser, ValueEnum};
use growler_bench::operations::Operations;
use growler_bench::simulation::{Bursts, Mix, Simulation};
use growler_bench::simulation_replicas::{Replicas, Versions};
use growler_bench::simulation_transactions::Transactions;
use growler_bench::{etcd, lines};
use growler_checker::history::Event;

/// Write a simulated history of items, honest unless told otherwise.
#[derive(Debug, Parser)]
struct Options {
    /// Operations that say something (reads without an answer come on top).
    #[arg(long, default_value_t = 1_000_000)]
    operations: u32,
    /// Keys, equally popular.
    #[arg(long, default_value_t = 1)]
    keys: u32,
    /// Clients, each with one operation open at a time.
    #[arg(long, default_value_t = 100)]
    clients: u32,
    /// Which operations.
    #[arg(long, value_enum, default_value_t = MixName::Item)]
    mix: MixName,
    /// The share of the operations that is never answered.
    #[arg(long, default_value_t = 0.1)]
    unanswered: f64,
    /// Lose half of the writes, in bursts (give 0.05 for --unanswered).
    #[arg(long)]
    bursts: bool,
    /// Let one read at 60 % return an old value; of transactions, one in a hundred that read.
    #[arg(long)]
    stale: bool,
    #[arg(long, default_value_t = 1)]
    seed: u64,
    #[arg(long, value_enum, default_value_t = Format::Operations)]
    format: Format,
    /// Let replicas answer, each in its own time, and say by which versions; as JSON lines. Only --operations, --keys,
    /// --clients and --seed count then.
    #[arg(long, value_enum)]
    replicas: Option<VersionsName>,
    /// Make transactions of one or two steps, as JSON lines. Only --operations, --unanswered,
    /// --stale and --seed count then.
    #[arg(long, value_enum)]
    transactions: Option<ObjectsName>,
    /// Convert this log of Jepsen's etcd runs instead.
    #[arg(long, conflicts_with_all = ["stale", "bursts"])]
    etcd: Option<PathBuf>,
    /// Where to.
    out: PathBuf,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum MixName {
    /// Half reads, half blind writes.
    Rw,
    /// Half reads, a quarter blind writes, a quarter conditional ones.
    Casx,
    /// All that an item can be asked.
    Item,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum VersionsName {
    /// Each answer has a clock and dots.
    Clocks,
    /// Each answer has a timestamp, and the greatest wins.
    Timestamps,
}

#[derive(Debug, Clone, Copy, PartialEq, ValueEnum)]
enum ObjectsName {
    /// Appends to lists.
    Lists,
    /// Writes to registers.
    Registers,
    /// The same, and each write says what it replaces.
    Replaced,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    /// Plain operations, one a line.
    Operations,
    /// The events of a run's history, as JSON lines.
    Jsonl,
}

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let create = || {
        let file = File::create(&options.out);
        file.with_context(|| format!("cannot create {}", options.out.display())).map(BufWriter::new)
    };
    if let Some(log) = &options.etcd {
        let mut out = create()?;
        converted(log)?.write(&mut out)?;
        return Ok(out.flush()?);
    }
    if let Some(versions) = options.replicas {
        let versions = match versions {
            VersionsName::Clocks => Versions::Clocks,
            VersionsName::Timestamps => Versions::Timestamps,
        };
        let (operations, keys, clients) = (options.operations, options.keys, options.clients);
        let events = Replicas { operations, keys, clients, versions, ..Replicas::HEALTHY }.run(options.seed);
        return write_events(&events, create()?);
    }
    if let Some(objects) = options.transactions {
        let (transactions, unanswered) = (options.operations, options.unanswered);
        let (lists, replaces) = (objects == ObjectsName::Lists, objects == ObjectsName::Replaced);
        let stale = if options.stale { 0.01 } else { 0.0 };
        let plan = Transactions { transactions, lists, replaces, unanswered, stale, ..Transactions::HEALTHY };
        return write_events(&plan.run(options.seed), create()?);
    }
    let plan = Simulation {
        operations: options.operations,
        keys: options.keys,
        clients: options.clients,
        mix: match options.mix {
            MixName::Rw => Mix::RW,
            MixName::Casx => Mix::CASX,
            MixName::Item => Mix::ITEM,
        },
        unanswered: options.unanswered,
        bursts: options.bursts.then_some(Bursts::HALF),
    };
    let mut history = plan.run(options.seed);
    if options.stale && history.stale_read(0.6).is_none() {
        bail!("no read of this history can be made stale for certain: try more operations or another seed");
    }
    let mut out = create()?;
    match options.format {
        Format::Operations => Operations::from(&history).write(&mut out)?,
        Format::Jsonl => lines::write(&history, &mut out)?,
    }
    Ok(out.flush()?)
}

fn write_events(events: &[Event], mut out: impl Write) -> anyhow::Result<()> {
    for event in events {
        serde_json::to_writer(&mut out, event)?;
        writeln!(out)?;
    }
    Ok(out.flush()?)
}

fn converted(log: &Path) -> anyhow::Result<Operations> {
    let text = fs::read_to_string(log).with_context(|| format!("cannot read {}", log.display()))?;
    etcd::operations(&text).with_context(|| format!("{} is no log of Jepsen's etcd runs", log.display()))
}
