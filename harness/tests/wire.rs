//! Servers that break HTTP, or what DynamoDB says over it, in every way that we could think of: each run ends in time,
//! with a verdict that is neither green nor a defect of growler, a sentence that helps, and little memory.
//!
//! The list is `support::wire::LIES`. Each lie is told from the first request on, and again only under load.

#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a test may panic")]

mod support;

use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use nix::sys::resource::{UsageWho, getrusage};
use support::hostile::{Habit, Hostile, Since};
use support::wire::{LIES, Lie, at_once};
use support::{TestRun, code, json, latest};

/// What one process of growler may need at most. The largest response that it reads is 2 MiB.
const MOST_MEMORY_KIB: i64 = 300 * 1024;

/// Runs at a time: they wait for most of their time.
const AT_A_TIME: usize = 12;

/// How a short run against this endpoint ended: its exit code, and its reasons with its notes.
fn ended(url: &str, more: &[&str]) -> (i32, String) {
    let out = tempfile::tempdir().unwrap();
    let options = "--seed 1 --concurrency 4 --keys 4 --time 1s --timeout 300ms --recovery 500ms";
    let run = TestRun::new(&out).endpoint(url).options(options).args(more);
    let (status, said) =
        run.unthrottled().without("--min-ok --min-exposure --min-sensitivity").start().wait();
    // The greatest child so far: it is this one, or one beside it.
    let memory_kib = getrusage(UsageWho::RUSAGE_CHILDREN).unwrap().max_rss();
    eprintln!("{memory_kib} KiB at most, {url}");
    assert!(memory_kib < MOST_MEMORY_KIB, "{memory_kib} KiB in {url} {more:?}: {said:#?}");
    let results = json(&latest(out.path()).join("results.json"));
    (code(status), format!("{} {}", results["reasons"], results["notes"]))
}

/// Does this for each lie, several at a time, and gives back what was wrong.
fn for_each_lie(
    check: impl Fn(&'static str, fn() -> Lie, &'static str) -> Option<String> + Sync,
) -> Vec<String> {
    let next = AtomicUsize::new(0);
    let work = || {
        let mine = || LIES.get(next.fetch_add(1, Ordering::Relaxed));
        std::iter::from_fn(mine).filter_map(|&(name, lie, says)| check(name, lie, says)).collect::<Vec<_>>()
    };
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..AT_A_TIME).map(|_| scope.spawn(work)).collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    })
}

#[test]
fn whoever_never_answers_as_dynamodb_does_is_an_environment_that_is_told_with_what_came() {
    let wrong = for_each_lie(|name, lie, says| {
        let server = Hostile::lying((Since::Ever, Arc::new(lie)));
        let (code, told) = ended(server.url(), &[]);
        // On a busy machine any answer may come too late.
        let is_told = told.contains(says) || told.contains("timeout");
        let is_right = code == 4 && told.contains(server.url()) && is_told;
        (!is_right).then(|| format!("{name}: {code}, and not `{says}` in {told}"))
    });
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// An acknowledgement in odd words is one: whoever gives it and stores nothing has lost a write.
#[test]
fn whoever_lies_under_load_is_never_green() {
    let wrong = for_each_lie(|name, lie, _| {
        let (code, told) = ended(Hostile::lying((Since::Load, Arc::new(lie))).url(), &[]);
        (![1, 3, 4].contains(&code) || told.len() < 20).then(|| format!("{name}: {code}, {told}"))
    });
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Whoever speaks first, or speaks TLS where none is expected and the other way round.
#[test]
fn whoever_does_not_wait_for_a_request_or_speaks_another_protocol_is_told_as_that() {
    let honest = Hostile::start(Habit::Honest, false);
    let secure = |url: &str| url.replace("http://", "https://");
    let hello = || Lie::Endless(Vec::new(), b"\x16\x03\x03\x40\x00 and more".into());
    for (url, says) in [
        (secure(honest.url()), "if the server uses plain HTTP, use http://"),
        (format!("https://{}", at_once(hello)), "cannot reach"),
        (format!("https://{}", at_once(|| Lie::End(Vec::new()))), "cannot reach"),
        (format!("https://{}", at_once(|| Lie::Say(Vec::new()))), "cannot reach"),
        (format!("http://{}", at_once(hello)), ""),
        (format!("http://{}", at_once(|| Lie::End(Vec::new()))), "cannot reach"),
        (format!("http://{}", at_once(|| Lie::Reset(Vec::new()))), "cannot reach"),
        (
            format!(
                "http://{}",
                at_once(|| Lie::Say(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}".into()))
            ),
            "",
        ),
    ] {
        let (code, told) = ended(&url, &[]);
        assert_eq!(code, 4, "{url}: {told}");
        let is_told = told.contains(says) || told.contains("timeout");
        assert!(told.contains(&url) && is_told, "{url}: `{says}` is not in {told}");
    }
}

/// Requests go to the endpoints that the user named, whatever these say.
#[test]
fn nobody_is_asked_whom_the_user_did_not_name() {
    let other = TcpListener::bind("127.0.0.1:0").unwrap();
    other.set_nonblocking(true).unwrap();
    let place = format!("http://{}/elsewhere", other.local_addr().unwrap());
    for status in [301, 302, 307, 308] {
        let head =
            format!("HTTP/1.1 {status} X\r\nLocation: {place}?token=t0ken\r\nContent-Length: 0\r\n\r\n");
        for since in [Since::Ever, Since::Load] {
            let head = head.clone();
            let server = Hostile::lying((since, Arc::new(move || Lie::Say(head.clone().into()))));
            let (code, told) = ended(server.url(), &[]);
            assert_eq!(code, 4, "{status}: {told}");
            assert!(!told.contains("t0ken"), "{told}");
            assert!(since == Since::Load || told.contains(&format!("redirects to {place}")), "{told}");
        }
    }
    assert!(other.accept().is_err(), "somebody came");
}

#[test]
fn pages_without_end_are_read_for_a_while_only() {
    let page =
        r#"{"Items":[{"pk":{"S":"a"},"sk":{"S":"b"},"e":{"N":"1"}}],"LastEvaluatedKey":{"pk":{"S":"a"}}}"#;
    let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{page}", page.len());
    let server = Hostile::lying((Since::Load, Arc::new(move || Lie::Say(head.clone().into()))));
    let (code, told) = ended(server.url(), &["--workload", "set"]);
    assert!([1, 2, 3, 4].contains(&code), "{code}: {told}");
}
