//! Transactions that are sent again with the same idempotency token, as an SDK does when it retries.

use growler_checker::api::{Action, Call, Change, Request, Write};

use super::Sweep;
use super::notation::{Address, equals, number, overwrite, path};

fn transaction(token: u32, writes: &[&Write]) -> Request {
    Request { token: Some(token), ..Call::TransactWrite(writes.iter().copied().cloned().collect()).into() }
}

pub(super) fn add(sweep: &mut Sweep) {
    let address = Address::first();
    let increment = Change::Update(vec![Action::Add(path("a"), number("1"))]);
    let other_change = address.update(&[Action::Add(path("a"), number("2"))]);
    let other_item = Address::plain(2).write(overwrite());
    let reset = address.store(number("5"));

    for (verb, change) in [("put", overwrite()), ("update", increment), ("delete", Change::Delete)] {
        let write = address.write(change.clone());
        let first = transaction(1, &[&write]);
        let guarded = transaction(1, &[&address.write_if(change.clone(), equals("a", number("1")))]);
        let early = transaction(1, &[&address.write_if(change, equals("a", number("5")))]);
        let sequences = [
            ("repeated/at-once", vec![first.clone(), first.clone()]),
            ("repeated/after-write", vec![first.clone(), reset.clone(), address.read(), first.clone()]),
            (
                "repeated/after-other-token",
                vec![first.clone(), transaction(2, &[&other_change]), address.read(), first.clone()],
            ),
            ("repeated/condition-now-false", vec![guarded.clone(), guarded.clone()]),
            ("repeated/still-cancelled", vec![early.clone(), early.clone()]),
            ("repeated/condition-now-true", vec![early.clone(), reset.clone(), early]),
            ("changed/token", vec![first.clone(), reset.clone(), transaction(2, &[&write])]),
            ("changed/change", vec![first.clone(), transaction(1, &[&other_change])]),
            ("changed/condition", vec![guarded, first.clone()]),
            ("changed/members", vec![first, transaction(1, &[&write, &other_item])]),
        ];

        for (name, requests) in sequences {
            sweep.add(
                format!("token/{name}/{verb}"),
                [vec![address.store(number("1"))], requests, vec![address.read()]].concat(),
            );
        }
    }
}
