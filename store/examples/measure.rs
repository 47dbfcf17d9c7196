//! Measures servers side by side: what each operation costs them, how many they do, and how long each takes.
//!
//! `cargo run --release -p growler-store --example measure -- ROUNDS CONNECTIONS NAME=URL[,URL…][@PID[,PID…]] …` has each server do
//! each operation for a second, one server after the other, and so often again as there are `ROUNDS`; each connection sends
//! its next request when the last one was answered. Prints a table: the processor time of the processes `PID` for an
//! operation (the least of all rounds: these machines are shared), the highest rate, and the median and the 99th percentile
//! of that round. After that, requests come at half of that rate whether or not earlier ones have their answer, and the 99th
//! percentile counts from when each was due, over as many rounds together. `tools/measure/resources/run.sh` starts the servers.
//! `ONLY='PutItem;GetItem, strong'` measures the operations with these names.

use std::io::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

type Error = Box<dyn std::error::Error + Send + Sync>;

/// How long each server does each operation in a round.
const TURN: Duration = Duration::from_secs(1);
/// How long the connections have before requests are due.
const SETTLING: Duration = Duration::from_millis(100);
/// How many keys there are.
const KEYS: usize = 1000;
/// A text that makes an item of about a hundred bytes.
const TEXT: &str = "the-quick-brown-fox-jumps-over-the-lazy-dog-and-then-once-more-over-the-dog";

/// An answer as far as it matters here.
struct Answer {
    status: u16,
    /// The partition that gave it, where the server says so.
    partition: String,
}

/// Sends one request on a connection that is kept.
async fn ask(stream: &mut BufReader<TcpStream>, operation: &str, body: &str) -> Result<Answer, Error> {
    let head = format!(
        "POST / HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/x-amz-json-1.0\r\n\
         x-amz-target: DynamoDB_20120810.{operation}\r\n\
         authorization: AWS4-HMAC-SHA256 Credential=measure/20260101/us-east-1/dynamodb/aws4_request, \
         SignedHeaders=host, Signature=00\r\nx-amz-date: 20260101T000000Z\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(head.as_bytes()).await?;
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    let status = line.split(' ').nth(1).ok_or("no status")?.parse()?;
    let (mut length, mut partition) = (0, String::new());
    loop {
        line.clear();
        stream.read_line(&mut line).await?;
        let Some((name, value)) = line.split_once(':') else { break };
        if name.eq_ignore_ascii_case("content-length") {
            length = value.trim().parse()?;
        } else if name.eq_ignore_ascii_case("x-growler-partition") {
            value.trim().clone_into(&mut partition);
        }
    }
    let mut answer = vec![0; length];
    stream.read_exact(&mut answer).await?;
    Ok(Answer { status, partition })
}

async fn connect(address: &str) -> Result<BufReader<TcpStream>, Error> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(BufReader::new(stream))
}

/// What is measured.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Work {
    Put,
    Get,
    Update,
    Query,
    /// Two items with one hash key, which are in one partition.
    WriteOne,
    /// Two items of two partitions, where the server says which they are.
    WriteTwo,
    ReadTwo,
    /// Into a table that has one more thing to keep.
    PutInto(&'static str),
}

const ALL: [(Work, &str); 10] = [
    (Work::Put, "PutItem"),
    (Work::PutInto("global"), "PutItem, a global index"),
    (Work::PutInto("local"), "PutItem, a local index"),
    (Work::PutInto("stream"), "PutItem, a stream"),
    (Work::Get, "GetItem, strong"),
    (Work::Update, "UpdateItem on a condition"),
    (Work::Query, "Query of ten items, strong"),
    (Work::WriteOne, "TransactWriteItems of two, one partition"),
    (Work::WriteTwo, "TransactWriteItems of two, two partitions"),
    (Work::ReadTwo, "TransactGetItems of two, two partitions"),
];

impl Work {
    /// The request with a number; `pairs` are keys of two partitions.
    fn request(self, number: usize, pairs: &[(usize, usize)]) -> (&'static str, String) {
        let key = number % KEYS;
        let (one, other) = pairs[number % pairs.len()];
        let change = |table: &str, key: String| {
            format!(
                r#"{{"Update":{{"TableName":"{table}","Key":{{{key}}},"UpdateExpression":"ADD n :n","ExpressionAttributeValues":{{":n":{{"N":"1"}}}}}}}}"#
            )
        };
        let get = |key| format!(r#"{{"Get":{{"TableName":"single","Key":{{"k":{{"S":"k{key}"}}}}}}}}"#);
        match self {
            Self::Put => ("PutItem", put(key, number)),
            Self::PutInto(table) => (
                "PutItem",
                format!(
                    r#"{{"TableName":"{table}","Item":{{"p":{{"S":"k{key}"}},"s":{{"N":"0"}},"n":{{"N":"{number}"}},"t":{{"S":"{TEXT}"}}}}}}"#
                ),
            ),
            Self::Get => (
                "GetItem",
                format!(r#"{{"TableName":"single","Key":{{"k":{{"S":"k{key}"}}}},"ConsistentRead":true}}"#),
            ),
            Self::Update => (
                "UpdateItem",
                format!(
                    r#"{{"TableName":"single","Key":{{"k":{{"S":"k{key}"}}}},"UpdateExpression":"SET n = :n","ConditionExpression":"attribute_exists(k)","ExpressionAttributeValues":{{":n":{{"N":"{number}"}}}}}}"#
                ),
            ),
            Self::Query => (
                "Query",
                format!(
                    r#"{{"TableName":"sorted","ConsistentRead":true,"KeyConditionExpression":"p = :p","ExpressionAttributeValues":{{":p":{{"S":"p{}"}}}}}}"#,
                    key % 100
                ),
            ),
            Self::WriteOne => {
                let item = |s| change("sorted", format!(r#""p":{{"S":"p{}"}},"s":{{"N":"{s}"}}"#, key % 100));
                ("TransactWriteItems", format!(r#"{{"TransactItems":[{},{}]}}"#, item(0), item(1)))
            }
            Self::WriteTwo => {
                let item = |key| change("single", format!(r#""k":{{"S":"k{key}"}}"#));
                ("TransactWriteItems", format!(r#"{{"TransactItems":[{},{}]}}"#, item(one), item(other)))
            }
            Self::ReadTwo => {
                ("TransactGetItems", format!(r#"{{"TransactItems":[{},{}]}}"#, get(one), get(other)))
            }
        }
    }
}

/// What CreateTable is asked for: a table with a simple key, and one with a sort key; that again with each sort of index,
/// whose entry every write moves, and with a stream.
fn tables() -> [String; 5] {
    let key = |name: &str, kind| format!(r#"{{"AttributeName":"{name}","KeyType":"{kind}"}}"#);
    let attribute = |name: &str, kind| format!(r#"{{"AttributeName":"{name}","AttributeType":"{kind}"}}"#);
    let table = |name: &str, keys: String, attributes: String, more: &str| {
        format!(
            r#"{{"TableName":"{name}","KeySchema":[{keys}],"AttributeDefinitions":[{attributes}],"BillingMode":"PAY_PER_REQUEST"{more}}}"#
        )
    };
    let (pair, pair_attributes) = (
        format!("{},{}", key("p", "HASH"), key("s", "RANGE")),
        format!("{},{}", attribute("p", "S"), attribute("s", "N")),
    );
    let with_number = format!("{pair_attributes},{}", attribute("n", "N"));
    let index = |sort: &str, keys: String| {
        format!(
            r#","{sort}SecondaryIndexes":[{{"IndexName":"entries","KeySchema":[{keys}],"Projection":{{"ProjectionType":"ALL"}}}}]"#
        )
    };
    let stream = r#","StreamSpecification":{"StreamEnabled":true,"StreamViewType":"NEW_AND_OLD_IMAGES"}"#;
    [
        table("single", key("k", "HASH"), attribute("k", "S"), ""),
        table("sorted", pair.clone(), pair_attributes.clone(), ""),
        table("global", pair.clone(), with_number.clone(), &index("Global", key("n", "HASH"))),
        table(
            "local",
            pair.clone(),
            with_number,
            &index("Local", format!("{},{}", key("p", "HASH"), key("n", "RANGE"))),
        ),
        table("stream", pair, pair_attributes, stream),
    ]
}

fn put(key: usize, number: usize) -> String {
    format!(
        r#"{{"TableName":"single","Item":{{"k":{{"S":"k{key}"}},"n":{{"N":"{number}"}},"t":{{"S":"{TEXT}"}}}}}}"#
    )
}

/// A server, and what was measured of it.
struct Server {
    name: String,
    addresses: Vec<Arc<str>>,
    processes: Vec<String>,
    pairs: Arc<Vec<(usize, usize)>>,
    measured: Vec<Measured>,
}

/// The best of all rounds of one sort of work.
#[derive(Clone, Default)]
struct Measured {
    cpu: Option<Duration>,
    rate: f64,
    median: Duration,
    slowest: Duration,
    /// How long the requests of all rounds took at half of that rate, sorted.
    at_half: Vec<Duration>,
    refused: f64,
}

impl Server {
    fn read(argument: &str) -> Result<Self, Error> {
        let (name, rest) = argument.split_once('=').ok_or("NAME=URL is wanted")?;
        let (urls, processes) = rest.split_once('@').unwrap_or((rest, ""));
        Ok(Self {
            name: name.to_owned(),
            addresses: urls.split(',').map(|url| url.trim_start_matches("http://").into()).collect(),
            processes: processes.split(',').filter(|pid| !pid.is_empty()).map(str::to_owned).collect(),
            pairs: Arc::default(),
            measured: vec![Measured::default(); ALL.len()],
        })
    }

    /// Makes the tables and their items.
    async fn fill(&mut self) -> Result<(), Error> {
        let mut stream = connect(&self.addresses[0]).await?;
        // Those that are there from before are as good.
        for table in tables() {
            ask(&mut stream, "CreateTable", &table).await?;
        }
        let mut partitions = Vec::new();
        for key in 0..KEYS {
            let answer = ask(&mut stream, "PutItem", &put(key, 0)).await?;
            if answer.status != 200 {
                return Err(format!("{} answers PutItem with {}", self.name, answer.status).into());
            }
            partitions.push(answer.partition);
            let (p, s) = (key % 100, key / 100);
            let item = format!(
                r#"{{"TableName":"sorted","Item":{{"p":{{"S":"p{p}"}},"s":{{"N":"{s}"}},"t":{{"S":"{TEXT}"}}}}}}"#
            );
            ask(&mut stream, "PutItem", &item).await?;
        }
        let is_apart =
            |one: usize, other: usize| partitions[one] != partitions[other] || partitions[one].is_empty();
        let other = |one| {
            (1..KEYS).map(|by| (one + by * 7) % KEYS).find(|other| *other != one && is_apart(one, *other))
        };
        self.pairs = Arc::new((0..KEYS).filter_map(|one| Some((one, other(one)?))).collect());
        if self.pairs.is_empty() {
            self.pairs = Arc::new(vec![(0, 1)]);
        }
        Ok(())
    }

    /// The processor time that the server has had.
    fn cpu(&self) -> Option<Duration> {
        let time = |pid: &String| {
            let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
            let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
            let ticks = fields.get(11)?.parse::<u64>().ok()? + fields.get(12)?.parse::<u64>().ok()?;
            // A tick is a hundredth of a second wherever Linux tells them.
            Some(Duration::from_millis(10 * ticks))
        };
        if self.processes.is_empty() { None } else { self.processes.iter().map(time).sum() }
    }

    /// Has it do this work for a turn: how long each request took, sorted, and how many were refused.
    ///
    /// With a `pace`, each connection's requests are due so long after one another.
    async fn load(
        &self,
        at: usize,
        connections: usize,
        pace: Option<Duration>,
    ) -> Result<(Vec<Duration>, u32), Error> {
        let began = Instant::now();
        let mut drivers = JoinSet::new();
        for connection in 0..connections {
            let address = self.addresses[connection % self.addresses.len()].clone();
            let share = u32::try_from(connection)? * pace.unwrap_or_default() / u32::try_from(connections)?;
            let pace = pace.map(|pace| (began + SETTLING + share, pace));
            drivers.spawn(drive(address, ALL[at].0, connection, self.pairs.clone(), began + TURN, pace));
        }
        let (mut latencies, mut refused) = (Vec::new(), 0_u32);
        while let Some(driver) = drivers.join_next().await {
            let (some, failures) = driver??;
            latencies.extend(some);
            refused += failures;
        }
        latencies.sort();
        Ok((latencies, refused))
    }

    /// Sends requests at half of the rate that it can do.
    async fn take_it_easy(&mut self, at: usize, connections: usize) -> Result<(), Error> {
        let pace = Duration::from_secs_f64(2.0 * connections as f64 / self.measured[at].rate.max(1.0));
        let (latencies, _) = self.load(at, connections, Some(pace)).await?;
        self.measured[at].at_half.extend(latencies);
        self.measured[at].at_half.sort();
        Ok(())
    }

    async fn take_a_turn(&mut self, at: usize, connections: usize) -> Result<(), Error> {
        let (before, began) = (self.cpu(), Instant::now());
        let (latencies, refused) = self.load(at, connections, None).await?;
        let count = u32::try_from(latencies.len()).unwrap_or(u32::MAX).max(1);
        let rate = f64::from(count) / began.elapsed().as_secs_f64();
        let best = &mut self.measured[at];
        if rate > best.rate {
            let quantile = |permille: usize| latencies[(latencies.len() - 1) * permille / 1000];
            (best.rate, best.median, best.slowest) = (rate, quantile(500), quantile(990));
            best.refused = f64::from(refused) / f64::from(count);
        }
        if let (Some(before), Some(after)) = (before, self.cpu()) {
            let each = (after - before) / count;
            let best = &mut self.measured[at].cpu;
            *best = Some(best.map_or(each, |best| best.min(each)));
        }
        Ok(())
    }
}

/// Asks on one connection until the time is over: the latencies, and how many answers were not 200.
async fn drive(
    address: Arc<str>,
    work: Work,
    connection: usize,
    pairs: Arc<Vec<(usize, usize)>>,
    until: Instant,
    pace: Option<(Instant, Duration)>,
) -> Result<(Vec<Duration>, u32), Error> {
    let mut stream = connect(&address).await?;
    let (mut latencies, mut refused) = (Vec::new(), 0);
    for round in 0.. {
        let (operation, body) = work.request(connection * 7919 + round * 104_729, &pairs);
        let mut began = Instant::now();
        if let Some((first, pace)) = pace {
            began = first + pace * u32::try_from(round)?;
            tokio::time::sleep_until(began.into()).await;
        }
        let answer = ask(&mut stream, operation, &body).await?;
        latencies.push(began.elapsed());
        refused += u32::from(answer.status != 200);
        if Instant::now() >= until {
            break;
        }
    }
    Ok((latencies, refused))
}

#[tokio::main]
#[allow(clippy::print_stdout)]
async fn main() -> Result<(), Error> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [rounds, connections, servers @ ..] = arguments.as_slice() else {
        return Err("measure ROUNDS CONNECTIONS NAME=http://HOST:PORT@PID …".into());
    };
    let (rounds, connections): (usize, usize) = (rounds.parse()?, connections.parse()?);
    let mut servers: Vec<Server> =
        servers.iter().map(|server| Server::read(server)).collect::<Result<_, _>>()?;
    for server in &mut servers {
        server.fill().await?;
    }
    let only = std::env::var("ONLY").unwrap_or_default();
    let asked = |at: &usize| only.is_empty() || only.split(';').any(|name| name == ALL[*at].1);
    for _ in 0..rounds {
        for at in (0..ALL.len()).filter(asked) {
            for server in &mut servers {
                server.take_a_turn(at, connections).await?;
            }
        }
    }
    for at in (0..rounds).flat_map(|_| 0..ALL.len()).filter(asked) {
        for server in &mut servers {
            server.take_it_easy(at, connections).await?;
        }
    }
    println!(
        "| operation, {connections} at once | server | CPU time | ops/s | p50 | p99 | p99 at 50 % load | rejected |"
    );
    println!("|---|---|---|---|---|---|---|---|");
    for at in (0..ALL.len()).filter(asked) {
        let name = ALL[at].1;
        for Server { name: server, measured, .. } in &servers {
            let Measured { cpu, rate, median, slowest, at_half, refused } = &measured[at];
            let cpu = cpu.map_or_else(|| String::from("?"), |cpu| format!("{} µs", cpu.as_micros()));
            println!(
                "| {name} | {server} | {cpu} | {rate:.0} | {:.2} ms | {:.2} ms | {:.2} ms | {:.1} % |",
                median.as_secs_f64() * 1000.0,
                slowest.as_secs_f64() * 1000.0,
                at_half[(at_half.len() - 1) * 99 / 100].as_secs_f64() * 1000.0,
                100.0 * refused
            );
        }
    }
    let (median, slowest) = bare_fsync()?;
    println!(
        "\nA bare fsync in {} takes {:.2} ms, and one in a hundred more than {:.2} ms.",
        std::env::temp_dir().display(),
        median.as_secs_f64() * 1000.0,
        slowest.as_secs_f64() * 1000.0
    );
    Ok(())
}

/// What the disk allows: the median and the 99th percentile of appending a little and syncing it, for a turn.
fn bare_fsync() -> Result<(Duration, Duration), Error> {
    let path = std::env::temp_dir().join(format!("growler-measure-{}", std::process::id()));
    let mut file = std::fs::File::create(&path)?;
    let (end, mut took) = (Instant::now() + TURN, Vec::new());
    while Instant::now() < end {
        let began = Instant::now();
        file.write_all(&[0; 256])?;
        file.sync_data()?;
        took.push(began.elapsed());
    }
    std::fs::remove_file(path)?;
    took.sort();
    Ok((took[took.len() / 2], took[(took.len() - 1) * 99 / 100]))
}
