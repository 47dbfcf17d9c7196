//! Every workload against the bundled store: its requests match its IAM policy, and its spending stays within the caps.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use growler_checker::history::{Event, EventType, Number, Process};
use growler_checker::promise::Terms;
use growler_workloads::descriptor::Descriptor;
use growler_workloads::dynamodb::exchange::{self, Exchange};
use growler_workloads::dynamodb::{Caps, Client, ClientConfig, ClientFactory, Endpoint, Identity};
use growler_workloads::permissions::Policy;
use growler_workloads::probe::Canary;
use growler_workloads::tables::{self, Tables};
use growler_workloads::workload::{
    Completion, Context, Deadline, Generator, Invocation, Journal, Mode, Next, Popularity, Service, Shape,
    Workload,
};
use serde_json::{Value, json};

use crate::support::store::Store;
use crate::support::{PATIENCE, code, run, stderr, stdout};

/// On the generator's clock. 120 steps pass the time at which `index` adds an index.
const STEP: Duration = Duration::from_millis(40);

/// The most steps that a workload gets to show that it needs each action of its policy.
const STEPS_MAX: u32 = 100_000;

/// IAM actions, each with its resource.
type Permissions = BTreeSet<(String, String)>;

struct Unrecorded;

impl Journal for Unrecorded {
    fn begin(&self, _: &Invocation) {}

    fn end(&self, _: &Completion) {}
}

fn shape(description: &Descriptor, tables: Tables) -> Shape {
    Shape {
        keys: 4,
        popularity: Popularity::Uniform,
        ops_per_key: 100,
        // Only their races send PartiQL, and those take two clients.
        concurrency: if ["upsert", "rw-register"].contains(&description.name) { 2 } else { 1 },
        seed: 1,
        tables,
        mode: Mode::of(description.promises[0]),
        terms: Terms::default(),
        convergence: Deadline::bound(Duration::from_secs(1)),
        distrusts_images: false,
        clocks_jump: false,
        catch_up: Deadline::bound(Duration::from_secs(1)),
        ..Shape::default()
    }
}

/// Sends the generator's next operation, if it has one. False when it is done.
async fn step(
    workload: &dyn Workload,
    generator: &mut dyn Generator,
    client: &Client,
    time: Duration,
) -> bool {
    let op = match generator.next(&Context { time, client: 0, nodes: 1 }) {
        // That one sleeps for seconds before it repeats its request.
        Next::Op(op) if op.via.as_deref() != Some("later") => op,
        Next::Op(_) | Next::Wait(_) => return true,
        Next::Done => return false,
    };
    let event = |kind, value: Value| Event {
        key: op.key.clone(),
        via: op.via.clone(),
        client: Number::new(0),
        time: u64::try_from(time.as_nanos()).unwrap(),
        ..Event::new(Process::Client(0), kind, op.f.clone(), value)
    };
    generator.update(&event(EventType::Invoke, op.value.clone()));
    let Completion { kind, value, error, .. } = workload.perform(client, &op).await;
    generator.update(&Event { error: error.map(Into::into), ..event(kind, value) });
    true
}

/// All exchanges of a short run, from set-up to clean-up. The load goes on until it has needed the `awaited` permissions.
async fn exchanges(
    store: &Store,
    description: &Descriptor,
    existing: Option<&str>,
    caps: Arc<Caps>,
    mut awaited: Permissions,
) -> Vec<Exchange> {
    let endpoints = vec![Endpoint { name: "n1".to_owned(), url: store.url().to_owned(), connect_to: None }];
    let identity = Identity::from_environment(&endpoints).unwrap();
    let config =
        ClientConfig { endpoints, identity, timeout: PATIENCE, cacert: None, caps: Arc::clone(&caps) };
    let client = ClientFactory::new(config).unwrap().client(0).unwrap();
    let tables =
        Tables { prefix: format!("growler-{}-", description.name), existing: existing.map(Into::into) };
    let canary = Canary::new(&tables);
    let shape = Shape { provokes_races: true, ..shape(description, tables) };
    let mut workload = description.create(&shape).unwrap();
    exchange::capturing(async {
        workload.set_up(&client).await.unwrap();
        canary.create_table(&client).await.unwrap();
        workload.probe(&client, &Unrecorded).await.unwrap();
        for service in [Service::Write, Service::StrongRead] {
            canary.ask(&client, 0, "c0", service).await.unwrap();
        }
        let (mut generator, mut time) = (workload.generator(&shape), Duration::ZERO);
        while time < 120 * STEP && caps.reached().is_none() {
            step(&*workload, &mut *generator, &client, time).await;
            time += STEP;
        }
        let mut all = Vec::new();
        while !awaited.is_empty() && time < STEPS_MAX * STEP {
            step(&*workload, &mut *generator, &client, time).await;
            time += STEP;
            let new = exchange::take();
            awaited = &awaited - &needed(&new);
            all.extend(new);
        }
        caps.begin_end();
        generator.finish();
        let end = time.max(120 * STEP) + 280 * STEP;
        while time < end && step(&*workload, &mut *generator, &client, time).await {
            time += STEP;
        }
        caps.begin_clean_up();
        workload.tear_down(&client).await.unwrap();
        canary.tear_down(&client).await.unwrap();
        // What `growler clean` would ask.
        match existing {
            Some(table) => drop(tables::items(&client, table, "growler-").await.unwrap()),
            None => drop(tables::list(&client, "growler-").await.unwrap()),
        }
        all.extend(exchange::take());
        all
    })
    .await
}

/// The action of a PartiQL statement, and its table and index.
fn parse_statement(statement: &str) -> (&'static str, &str, Option<&str>) {
    let action = match statement[..6].to_uppercase().as_str() {
        "INSERT" => "PartiQLInsert",
        "UPDATE" => "PartiQLUpdate",
        "DELETE" => "PartiQLDelete",
        "SELECT" | "EXISTS" => "PartiQLSelect",
        _ => panic!("{statement}"),
    };
    let mut names = statement[statement.find("\"growler-").unwrap() + 1..].split('"');
    let table = names.next().unwrap();
    (action, table, names.next().filter(|between| *between == ".").and_then(|_| names.next()))
}

/// The actions of these requests, each with its resource, as AWS's Service Authorization Reference has them.
fn needed(exchanges: &[Exchange]) -> Permissions {
    let mut needed = BTreeSet::new();
    for exchange in exchanges {
        let request: Value = serde_json::from_slice(&exchange.request).unwrap();
        if exchange.api == "ListTables" {
            needed.insert(("dynamodb:ListTables".to_owned(), "*".to_owned()));
            continue;
        }
        let mut need = |action: &str, table: &str, below: &str| {
            let table = if table.starts_with("growler-") { "growler-*" } else { table };
            needed
                .insert((format!("dynamodb:{action}"), format!("arn:aws:dynamodb:*:*:table/{table}{below}")));
        };
        if exchange.api.contains("Execute") {
            let several = request["Statements"].as_array().or(request["TransactStatements"].as_array());
            for member in several.map_or(std::slice::from_ref(&request), Vec::as_slice) {
                let (action, table, index) = parse_statement(member["Statement"].as_str().unwrap());
                need(action, table, "");
                if index.is_some() {
                    need(action, table, "/index/*");
                }
            }
        } else if let Some(parts) = request["TransactItems"].as_array() {
            for (kind, part) in parts.iter().flat_map(|part| part.as_object().unwrap()) {
                need(&format!("{kind}Item"), part["TableName"].as_str().unwrap(), "");
            }
        } else if let Some(batches) = request["RequestItems"].as_object() {
            batches.keys().for_each(|table| need(exchange.api, table, ""));
        } else if let Some(table) = request["TableName"].as_str() {
            need(exchange.api, table, "");
            if request.get("IndexName").is_some() {
                need(exchange.api, table, "/index/*");
            }
        } else {
            need(exchange.api, "growler-", "/stream/*");
        }
    }
    needed
}

fn allowed(policy: &Value) -> Permissions {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let mut allowed = BTreeSet::new();
    for statement in policy["Statement"].as_array().unwrap() {
        let actions = statement["Action"].as_array().unwrap();
        allowed.extend(actions.iter().map(|action| (text(action), text(&statement["Resource"]))));
    }
    allowed
}

/// The write and read units that the store reported, and the least that AWS bills for failed conditions.
fn spent(exchanges: &[Exchange]) -> [f64; 2] {
    let mut spent = [0.0; 2];
    for exchange in exchanges {
        let is_read = exchange.api.contains("Get") || ["Query", "Scan"].contains(&exchange.api);
        let request: Value = serde_json::from_slice(&exchange.request).unwrap();
        let reported = exchange.parsed.as_ref().map_or(&Value::Null, |parsed| &parsed["ConsumedCapacity"]);
        let tables = reported.as_array().map_or(std::slice::from_ref(reported), Vec::as_slice);
        spent[usize::from(is_read)] += match exchange.error.as_deref() {
            Some("condition-failed") => 1.0,
            Some("TransactionCanceledException") => {
                2.0 * request["TransactItems"].as_array().unwrap().len() as f64
            }
            _ => tables.iter().filter_map(|table| table["CapacityUnits"].as_f64()).sum(),
        };
    }
    spent
}

#[tokio::test]
#[ignore = "long"]
async fn every_workload_sends_exactly_what_its_policy_allows() {
    let stores = [Store::start(&["--nodes", "1"]), Store::start(&["--nodes", "3", "--store", "quorum"])];
    let check = async |description: &'static Descriptor| {
        let store = &stores[usize::from(!description.stores.contains(&"leader"))];
        // A cap that is never reached keeps the large items out.
        let caps = Arc::new(Caps::new(None, Some(1 << 40), None));
        let allowed = allowed(&json!(Policy::new(&[description], store.url(), None)));
        // Generated requests need some actions only rarely. Tables are deleted after the load.
        let mut awaited = allowed.clone();
        awaited.retain(|(action, _)| {
            description.model.starts_with("api")
                && (!action.contains("Table") || action.ends_with("UpdateTable"))
        });
        let needed = needed(&exchanges(store, description, None, caps, awaited).await);
        assert_eq!(needed, allowed, "{}", description.name);
    };
    // The others need regions, or a clock that is the store's own.
    let plain = growler_workloads::workloads().iter().filter(|description| !description.is_opt_in());
    join_all(plain.map(|description| check(description))).await;
}

#[tokio::test]
#[ignore = "long"]
async fn spending_stays_within_the_caps_and_an_existing_table_is_emptied() {
    let store = Store::start(&["--nodes", "1"]);
    let table = json!({
        "TableName": "ours",
        "BillingMode": "PAY_PER_REQUEST",
        "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}, {"AttributeName": "sk", "KeyType": "RANGE"}],
        "AttributeDefinitions": (["pk", "sk"].map(|name| json!({"AttributeName": name, "AttributeType": "S"}))),
    });
    assert_eq!(store.ask(0, "CreateTable", &table.to_string(), &[]).status, 200);
    for (name, existing, at, cap) in [
        ("batch", None, 1, 120),
        ("batch", Some("ours"), 0, 150),
        ("index", None, 0, 120),
        ("cancel", None, 0, 60),
        ("bank", Some("ours"), 1, 120),
        ("long-fork", Some("ours"), 0, 80),
        ("scan", Some("ours"), 1, 80),
        ("cas-register", Some("ours"), 0, 60),
    ] {
        let description = growler_workloads::workloads().iter().find(|one| one.name == name).unwrap();
        let caps = Arc::new(Caps::new(None, (at == 0).then_some(cap), (at == 1).then_some(cap)));
        let exchanges = exchanges(&store, description, existing, Arc::clone(&caps), Permissions::new()).await;
        // The last one is that of `growler clean`, which has no caps.
        let spent = spent(&exchanges[..exchanges.len() - 1])[at];
        assert!(caps.reached().is_some(), "{name}: {spent}");
        assert!((0.3 * cap as f64..=cap as f64).contains(&spent), "{name}: {spent} of {cap}");
        let allowed = allowed(&json!(Policy::new(&[description], store.url(), existing)));
        assert!(needed(&exchanges).is_subset(&allowed), "{name}: {:?}", needed(&exchanges));
        assert_eq!(store.ask(0, "Scan", r#"{"TableName": "ours"}"#, &[]).body["Count"], 0, "{name}");
    }
}

#[test]
#[ignore = "long"]
fn a_dry_run_prints_a_policy_and_an_estimate_that_follows_the_caps() {
    let dry =
        ["test", "--dry-run", "--endpoint", "http://127.0.0.1:1", "--workload", "batch", "--rate", "500"];
    let output = run(&[&dry[..], &["-v", "--table", "ours", "--max-read-units", "1500"]].concat());
    let said = stdout(&output);
    assert_eq!(code(output.status), 0, "{}", stderr(&output));
    assert!(said.contains("(--max-read-units 1500)") && said.contains("about 1500 read units"), "{said}");
    let policy = &said[said.find('{').unwrap()..=said.rfind('}').unwrap()];
    let delete = ("dynamodb:DeleteItem".to_owned(), "arn:aws:dynamodb:*:*:table/ours".to_owned());
    assert!(allowed(&serde_json::from_str(policy).unwrap()).contains(&delete), "{said}");
}
