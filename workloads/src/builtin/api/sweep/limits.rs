//! Requests on either side of DynamoDB's limits. Only the few cases `limits/large` have large items, which cost much.

use growler_checker::api::{
    Action, AttributeValue, Call, Change, Condition, Operand, Request, Search, Select,
};
use itertools::iproduct;

use super::notation::{Address, assign, at, item, list, map, number, overwrite, path, string, touch};
use super::{Sweep, syntax};
use crate::builtin::api::tables::{HASH, PLAIN};

const ITEM_BYTES_MAX: usize = 400 * 1024;

/// Enough for the key and the other attributes of a large item.
const OTHER_BYTES: usize = 64;

/// Eleven items of this size exceed a page. A page includes the item that does so, but no twelfth.
const PAGE_ITEM_BYTES: usize = 96_000;
const PAGE_ITEMS: usize = 12;

pub(super) fn add(sweep: &mut Sweep) {
    item_size(sweep);
    page_size(sweep);
    depth(sweep);
    key_length(sweep);
    counts(sweep);
}

fn padding(bytes: usize) -> AttributeValue {
    string(&"x".repeat(bytes))
}

fn item_size(sweep: &mut Sweep) {
    let address = Address::first();
    let copy = Call::Write(address.update(&[Action::Set(path("b"), at("a"))]));
    let cases = [
        ("largest-item", vec![address.store(padding(ITEM_BYTES_MAX - OTHER_BYTES))]),
        // The limit is on bytes, not on characters.
        ("oversized-put", vec![address.store(string(&"é".repeat(ITEM_BYTES_MAX / 2)))]),
        ("oversized-update", vec![address.store(padding(ITEM_BYTES_MAX / 2)), copy.into()]),
    ];

    for (name, mut steps) in cases {
        steps.push(address.read());
        sweep.add(format!("limits/large/{name}"), steps);
    }
}

/// The limit applies to what a page evaluates, whatever it returns and whatever `Limit` allows.
fn page_size(sweep: &mut Sweep) {
    let query = Address::first().query();
    let searches = [
        Search { limit: Some(100), ..query.clone() },
        Search { descending: true, projection: vec![path("sk")], ..query.clone() },
        Search { select: Some(Select::Count), ..query },
        Search { filter: Some(Condition::NotExists(path("a"))), ..Search::scan(&PLAIN.into()) },
    ];
    let puts = (1..=PAGE_ITEMS).map(|position| Address::plain(position).store(padding(PAGE_ITEM_BYTES)));

    sweep.add(
        "limits/large/page".to_owned(),
        puts.chain(searches.map(|search| Call::Search(search).into())).collect(),
    );
}

/// A string on this level, inside maps and lists in turn.
fn nested(levels: usize) -> AttributeValue {
    (1..levels).fold(
        string("leaf"),
        |inner, level| if level % 2 == 0 { list(&[inner]) } else { map(&[("x", inner)]) },
    )
}

fn depth(sweep: &mut Sweep) {
    let address = Address::first();

    for levels in [32, 33] {
        let changes = [
            ("put", Change::Put(item(&[("a", nested(levels))]))),
            ("update", Change::Update(vec![assign("a", nested(levels))])),
            ("nested-update", Change::Update(vec![assign("a.x", nested(levels - 1))])),
        ];

        for (verb, change) in changes {
            let steps =
                vec![address.store(map(&[])), Call::Write(address.write(change)).into(), address.read()];

            sweep.add(format!("limits/depth/{levels}/{verb}"), steps);
        }
    }
}

fn key_length(sweep: &mut Sweep) {
    let indexed = Address { table: HASH.into(), key: item(&[("pk", string("p"))]) };

    for ((name, excess), (encoding, pair)) in
        iproduct!([("longest", ""), ("too-long", "x")], [("ascii", "kk"), ("multibyte", "é")])
    {
        let partition = string(&(pair.repeat(1024) + excess));
        let sort = string(&(pair.repeat(512) + excess));
        let puts = [
            ("pk", Address::new(PLAIN, partition.clone(), string("1")), item(&[])),
            ("sk", Address::new(PLAIN, string("p"), sort.clone()), item(&[])),
            ("g1", indexed.clone(), item(&[("g1", partition), ("g2", string("1"))])),
            ("g2", indexed.clone(), item(&[("g1", string("1")), ("g2", sort)])),
        ];

        // With a Scan, the case gets the whole table, and its keys get no prefix.
        for (part, address, attributes) in puts {
            let scan = Request::from(Call::Search(Search::scan(&address.table)));

            sweep.add(format!("limits/key/{name}/{part}/{encoding}"), vec![address.put(attributes), scan]);
        }
    }
}

fn counts(sweep: &mut Sweep) {
    let address = Address::first();
    let addresses: Vec<_> = (1..=101).map(Address::plain).collect();
    let puts: Vec<_> = addresses.iter().map(|address| address.write(overwrite())).collect();
    let gets: Vec<_> = addresses.iter().map(Address::get).collect();
    let mut calls = vec![
        ("batch/25".to_owned(), Call::BatchWrite(puts[..25].into())),
        ("batch-get/100".to_owned(), Call::BatchGet(gets[..100].into())),
    ];

    for count in [100, 101] {
        // Checks of absent items leave nothing to clean up.
        let checks = addresses[1..count]
            .iter()
            .map(|other| other.write_if(Change::Check, Condition::NotExists(path("a"))));

        calls.push((
            format!("transaction/{count}"),
            Call::TransactWrite(checks.chain([puts[0].clone()]).collect()),
        ));
        calls.push((format!("transaction-get/{count}"), Call::TransactGet(gets[..count].into())));
    }

    for count in [99, 101] {
        let options = (1..=count).map(|option| Operand::Value(number(&option.to_string())));

        calls.push((
            format!("in/{count}"),
            Call::Write(address.write_if(touch(), Condition::In(at("a"), options.collect()))),
        ));
    }

    for (name, call) in calls {
        let reads = [Call::Search(address.query()).into()];

        sweep.add_in(
            syntax::EXPRESSION,
            &format!("limits/count/{name}"),
            &[address.store(number("99"))],
            &call,
            &reads,
        );
    }
}
