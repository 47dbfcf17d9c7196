//! Files that are made to do harm, by what each of them abuses.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

/// A file's name, and what is in it.
type Made = (&'static str, fn() -> Vec<u8>);

/// Files, and what a command must make of them.
#[derive(Clone, Copy)]
pub(crate) struct Case {
    pub(crate) name: &'static str,
    /// One of these exit codes.
    pub(crate) codes: &'static [i32],
    /// Somewhere it says this.
    pub(crate) says: &'static str,
    /// Their names, and what is in them.
    files: &'static [Made],
}

impl Case {
    /// The same for `growler report`, which goes on without what is missing.
    pub(crate) fn reported(&self) -> Self {
        Self { codes: &[0], says: "index.html", ..*self }
    }
}

/// Writes the files of a case into a folder, and gives the path to name: the only file, or the folder.
pub(crate) fn write(case: &Case, folder: &Path) -> PathBuf {
    for (name, text) in case.files {
        fs::write(folder.join(name), text()).unwrap();
    }
    match case.files {
        [(name, _)] => folder.join(name),
        _ => folder.to_owned(),
    }
}

/// Just less than an event may have.
const LONG: usize = 7 << 20;
/// More than an event may have.
const TOO_LONG: usize = 40 << 20;

const fn refused(name: &'static str, says: &'static str, files: &'static [Made]) -> Case {
    Case { name, codes: &[254], says, files }
}

const fn judged(name: &'static str, codes: &'static [i32], files: &'static [Made]) -> Case {
    Case { name, codes, says: "verdict: ", files }
}

fn line(process: u64, kind: &str, f: &str, value: &str) -> String {
    format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n")
}

/// An acknowledged write, whatever is in between, and a read of it.
fn amid(text: impl AsRef<[u8]>) -> Vec<u8> {
    let before = line(0, "invoke", "write", "1") + &line(0, "ok", "write", "1");
    let after = line(0, "invoke", "read", "null") + &line(0, "ok", "read", "1");
    [before.as_bytes(), text.as_ref(), after.as_bytes()].concat()
}

/// A write of such a value, which is never answered.
fn writes(value: &str) -> Vec<u8> {
    amid(line(1, "invoke", "write", value))
}

fn array(element: &str, bytes: usize) -> String {
    format!("[{}0]", element.repeat(bytes / element.len()))
}

fn many(count: u64, one: impl Fn(u64) -> String) -> Vec<u8> {
    (0..count).map(one).collect::<String>().into_bytes()
}

fn edn_line(process: u64, kind: &str, f: &str, value: &str) -> String {
    format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n")
}

/// The same in EDN.
fn edn(value: &str) -> Vec<u8> {
    let said =
        [("invoke", "write", "1"), ("ok", "write", "1"), ("invoke", "read", "nil"), ("ok", "read", "1")]
            .map(|(kind, f, v)| edn_line(0, kind, f, v));
    (said.concat() + &edn_line(1, "invoke", "write", value) + &edn_line(0, "invoke", "read", "nil"))
        .into_bytes()
}

/// A zstd frame of one byte, repeated: four bytes for each 128 KiB.
fn bomb(byte: u8, bytes: u32) -> Vec<u8> {
    const BLOCK: u32 = 128 << 10;
    let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, 0x38];
    for block in 0..bytes / BLOCK {
        let last = u32::from(block + 1 == bytes / BLOCK);
        frame.extend_from_slice(&((BLOCK << 3) | (1 << 1) | last).to_le_bytes()[..3]);
        frame.push(byte);
    }
    frame
}

/// So many times the same text, compressed.
fn packed(text: &str, times: usize) -> Vec<u8> {
    let mut packed = zstd::stream::write::Encoder::new(Vec::new(), 1).unwrap();
    let chunk = text.repeat(10_000);
    (0..times / 10_000).for_each(|_| packed.write_all(chunk.as_bytes()).unwrap());
    packed.finish().unwrap()
}

const FULL: &str = "could exhaust memory";
const EXPANDS: &str = "over 2000 times as many";
const LONGER: &str = "longer than 8 MiB";

pub(crate) const HISTORIES: &[Case] = &[
    // JSON Lines: length.
    refused("a line without end", LONGER, &[("h", || vec![b'a'; TOO_LONG])]),
    refused("a text without end", LONGER, &[("h", || writes(&format!("\"{}\"", "a".repeat(TOO_LONG))))]),
    refused("a file of zeros", LONGER, &[("h", || vec![0; TOO_LONG])]),
    refused("blank lines", "no client operations", &[("h", || vec![b'\n'; TOO_LONG])]),
    judged("a long text", &[0], &[("h", || writes(&format!("\"{}\"", "a".repeat(LONG))))]),
    judged(
        "a long text of escapes",
        &[0],
        &[("h", || writes(&format!("\"{}\"", "\\u0000".repeat(LONG / 6))))],
    ),
    judged("a long number", &[0], &[("h", || writes(&"9".repeat(LONG)))]),
    judged("a long fraction", &[0], &[("h", || writes(&format!("0.{}", "9".repeat(LONG))))]),
    judged(
        "a long text that nobody wrote",
        &[1],
        &[("h", || {
            amid(
                line(1, "invoke", "read", "null")
                    + &line(1, "ok", "read", &format!("\"{}\"", "a".repeat(LONG))),
            )
        })],
    ),
    judged(
        "a long key",
        &[1],
        &[("h", || {
            let read = line(1, "invoke", "read", "null") + &line(1, "ok", "read", "7");
            read.replace("\"value\"", &format!("\"key\":\"{}\",\"value\"", "k".repeat(LONG / 2))).into_bytes()
        })],
    ),
    refused("a long function", "", &[("h", || line(0, "invoke", &"f".repeat(LONG), "1").into_bytes())]),
    refused("a long type", "not an event", &[("h", || amid(line(0, &"t".repeat(LONG), "read", "1")))]),
    // JSON Lines: values.
    refused("a list of small numbers", FULL, &[("h", || writes(&array("0,", LONG)))]),
    refused("a list of lists", FULL, &[("h", || writes(&array("[0],", LONG)))]),
    refused("a list of objects", FULL, &[("h", || writes(&array("{\"\":0},", LONG)))]),
    refused(
        "many lists of small numbers",
        FULL,
        &[("h", || many(200, |n| line(n, "invoke", "write", &array("0,", 100_000))))],
    ),
    refused(
        "many lists of objects",
        FULL,
        &[("h", || many(9_000, |n| line(n, "invoke", "write", &array("{\"\":0},", 2_000))))],
    ),
    judged(
        "many nested lists",
        &[3],
        // Just within what a single parser allows.
        &[("h", || many(17_000, |n| line(n, "invoke", "write", &("[".repeat(100) + &"]".repeat(100)))))],
    ),
    refused(
        "many contexts",
        FULL,
        &[("h", || {
            let context = line(0, "ok", "write", "1")
                .replace("\"value\"", &format!("\"context\":{},\"value\"", array("{\"a\":{}},", 1_000)));
            context.repeat(20_000).into_bytes()
        })],
    ),
    refused("lists in lists", "recursion limit", &[("h", || writes(&"[".repeat(LONG)))]),
    refused(
        "lists in lists where nobody looks",
        "not JSON",
        &[("h", || amid(format!("{{\"process\":1,\"x\":{}\n", "[".repeat(LONG))))],
    ),
    refused("a number beyond all bounds", "not JSON", &[("h", || writes("1e999999999"))]),
    // Numbers that something is counted with.
    refused(
        "the last time that there is",
        "292 years",
        &[("h", || {
            amid(
                line(1, "invoke", "read", "1")
                    .replace("\"value\"", "\"time\":18446744073709551615,\"value\""),
            )
        })],
    ),
    refused(
        "the last index that there is",
        "comes after index",
        &[("h", || {
            amid(
                line(1, "invoke", "read", "1")
                    .replace("\"value\"", "\"index\":18446744073709551615,\"value\""),
            )
        })],
    ),
    judged(
        "the last process that there is",
        &[0],
        &[("h", || amid(line(u64::MAX, "invoke", "read", "null") + &line(u64::MAX, "ok", "read", "1")))],
    ),
    judged(
        "a counter beyond its bounds",
        &[0, 1],
        &[("h", || {
            let add = line(0, "invoke", "add", "9223372036854775807")
                + &line(0, "ok", "add", "9223372036854775807");
            (add.repeat(3) + &line(0, "invoke", "read", "null") + &line(0, "ok", "read", "-2")).into_bytes()
        })],
    ),
    // Many of everything.
    judged(
        "many keys",
        &[3],
        &[("h", || {
            many(30_000, |n| {
                line(n, "invoke", "write", "1")
                    .replace("\"value\"", &format!("\"key\":\"{n:0>200}\",\"value\""))
            })
        })],
    ),
    judged(
        "many operations that are never answered",
        &[0, 3],
        &[("h", || many(50_000, |n| line(n, "invoke", "write", &n.to_string())))],
    ),
    // Compressed.
    refused("compressed zeros", "read error", &[("h", || bomb(0, 4_000_000_000))]),
    refused("compressed line ends", EXPANDS, &[("h", || bomb(b'\n', 4_000_000_000))]),
    refused(
        "compressed events",
        EXPANDS,
        &[("h", || packed(&["invoke", "ok"].map(|kind| line(0, kind, "read", "null")).concat(), 2_000_000))],
    ),
    refused(
        "compressed EDN",
        EXPANDS,
        &[("h", || packed("{:process :nemesis :type :info :f :x}\n", 2_000_000))],
    ),
    refused(
        "a compressed comment",
        EXPANDS,
        &[("h", || [&packed(";", 10_000)[..], &bomb(b'a', 4_000_000_000)].concat())],
    ),
    refused("a window without end", "", &[("h", || vec![0x28, 0xb5, 0x2f, 0xfd, 0, 0xff, 1, 0, 0])]),
    // EDN.
    refused("EDN: a text without end", LONGER, &[("h", || edn(&format!("\"{}\"", "a".repeat(TOO_LONG))))]),
    refused("EDN: vectors in vectors", "nested", &[("h", || edn(&"[".repeat(LONG)))]),
    refused("EDN: tags on tags", "nested", &[("h", || edn(&"#a ".repeat(LONG / 3)))]),
    refused("EDN: a vector of small numbers", "forms", &[("h", || edn(&array("0 ", LONG)))]),
    refused("EDN: a vector of vectors", "forms", &[("h", || edn(&array("[]", LONG)))]),
    refused("EDN: a vector of maps", FULL, &[("h", || edn(&array("{0 0}", 1 << 20)))]),
    refused(
        "EDN: many vectors of small numbers",
        FULL,
        &[("h", || many(200, |n| edn_line(n, "invoke", "write", &array("0 ", 50_000))))],
    ),
    refused(
        "EDN: many errors full of maps",
        FULL,
        &[("h", || {
            let told = edn_line(0, "info", "write", "1")
                .replace(":value", &format!(":error {} :value", array("{0 0}", 2_000)));
            (edn_line(0, "invoke", "write", "1") + &told).repeat(3_000).into_bytes()
        })],
    ),
    judged("EDN: a long number", &[0], &[("h", || edn(&"9".repeat(LONG)))]),
    judged("EDN: a long ratio", &[0], &[("h", || edn(&format!("{0}/{0}", "9".repeat(LONG / 2))))]),
    refused("EDN: a long word that is nothing", "", &[("h", || edn(&format!("9{}", "x".repeat(LONG))))]),
    judged(
        "EDN: a long comment",
        &[0],
        &[("h", || [&b";"[..], &[b'a'; 9 << 20], b"\n", &edn("1")].concat())],
    ),
    refused(
        "EDN: discards of discards",
        "nested",
        &[("h", || [&b"#_".repeat(LONG / 2)[..], &edn("1")].concat())],
    ),
    judged("EDN: many discards", &[0], &[("h", || [&b"#_ 1 ".repeat(1 << 20)[..], &edn("1")].concat())]),
    judged(
        "EDN: many processes with names",
        &[0, 3],
        &[("h", || {
            many(30_000, |n| edn_line(n, "invoke", "write", "1").replace(":process ", ":process :p"))
        })],
    ),
    refused(
        "EDN: many operations of nobody",
        "give every operation a :process",
        &[("h", || {
            many(30_000, |n| edn_line(n, "invoke", "write", "1").replace(&format!(":process {n}"), ""))
        })],
    ),
    refused(
        "EDN: a time beyond all bounds",
        "292 years",
        &[("h", || edn_line(0, "invoke", "write", "1").replace(":value", ":time 1e300 :value").into_bytes())],
    ),
    // Logs.
    refused("a log with a line without end", LONGER, &[("h.log", || vec![b'a'; TOO_LONG])]),
    refused(
        "a log with too many parts",
        "unexpected extra field",
        &[("h.log", || {
            format!("INFO jepsen.util - 0 :invoke :write {}\n", "1 ".repeat(LONG / 4)).into_bytes()
        })],
    ),
    refused("a log of loggers", "", &[("h.log", || b"jepsen.util - ".repeat(LONG / 14))]),
    refused(
        "a history.txt with vectors in vectors",
        "nested",
        &[("h.txt", || format!("0 :invoke :write {}\n", "[".repeat(LONG)).into_bytes())],
    ),
    // JSON in one array.
    refused(
        "an array without end",
        LONGER,
        &[("h.json", || ["[{\"a\":\"", &"a".repeat(TOO_LONG)].concat().into_bytes())],
    ),
    refused(
        "an array of lists in lists",
        "recursion limit",
        &[("h.json", || {
            format!("[{{\"process\":0,\"value\":{}{}}}]", "[".repeat(LONG / 4), "]".repeat(LONG / 4))
                .into_bytes()
        })],
    ),
    refused(
        "an array of objects of objects",
        FULL,
        &[("h.json", || {
            let event = line(0, "ok", "write", &array("{\"\":0},", 100_000));
            format!("[{}{event}]", format!("{event},").repeat(100)).into_bytes()
        })],
    ),
];

/// What a run's history is, where another file does the harm.
fn honest() -> Vec<u8> {
    amid("")
}

fn options(value: &str) -> Vec<u8> {
    format!("{{\"options\":{{\"a\":{value}}}}}").into_bytes()
}

const HONEST: Made = ("history.jsonl", honest);

pub(crate) const RUNS: &[Case] = &[
    refused(
        "a phase without end",
        "292 years",
        &[
            HONEST,
            ("test.json", || {
                br#"{"timings":{"phases":[{"name":"main","start_ns":0,"end_ns":18446744073709551615}]}}"#
                    .to_vec()
            }),
        ],
    ),
    judged(
        "a phase of centuries",
        &[130],
        &[
            HONEST,
            ("test.json", || {
                br#"{"timings":{"phases":[{"name":"main","start_ns":0,"end_ns":9223372036854775807}]}}"#
                    .to_vec()
            }),
        ],
    ),
    refused(
        "a test.json without end",
        "exceeds the limit of 128 MiB",
        &[HONEST, ("test.json", || vec![b' '; 129 << 20])],
    ),
    refused("options of small numbers", FULL, &[HONEST, ("test.json", || options(&array("0,", LONG)))]),
    refused("options of objects", FULL, &[HONEST, ("test.json", || options(&array("{\"\":0},", LONG)))]),
    refused("options in options", "malformed", &[HONEST, ("test.json", || options(&"[".repeat(LONG)))]),
    refused(
        "a miss without end",
        "292 years",
        &[
            HONEST,
            ("test.json", || {
                br#"{"end":{"crashed":[{"node":"n1","at_ns":18446744073709551615,"reason":""}]}}"#.to_vec()
            }),
        ],
    ),
    judged(
        "a plan without end",
        &[0],
        &[
            HONEST,
            ("plan.json", || {
                br#"{"faults":[{"fault":"kill","actual":[0,18446744073709551615],"outcome":"installed"}]}"#
                    .to_vec()
            }),
        ],
    ),
    judged(
        "a plan of many faults",
        &[0],
        &[
            HONEST,
            ("plan.json", || format!("{{\"faults\":{}", array("{\"fault\":\"\"},", LONG)).into_bytes()),
        ],
    ),
    judged(
        "centuries on a node",
        &[0],
        &[
            ("history.jsonl", || {
                let late = "\"node\":\"n1\",\"time\":9223372036854775807,\"value\"";
                amid(
                    line(1, "invoke", "read", "null").replace("\"value\"", "\"node\":\"n1\",\"value\"")
                        + &line(1, "ok", "read", "1").replace("\"value\"", late),
                )
            }),
            ("plan.json", || b"{}".to_vec()),
        ],
    ),
    judged(
        "many nodes for a long time",
        // It has only writes.
        &[3],
        &[
            ("history.jsonl", || {
                let on = |n: u64, time: u64, line: String| {
                    line.replace("\"value\"", &format!("\"node\":\"n{n}\",\"time\":{time},\"value\""))
                };
                many(5_000, |n| {
                    on(n, n * 1_000_000_000_000, line(n, "invoke", "write", "1"))
                        + &on(n, n * 1_000_000_000_000 + 900_000_000_000, line(n, "ok", "write", "1"))
                })
            }),
            ("plan.json", || b"{}".to_vec()),
        ],
    ),
];

pub(crate) const SUITES: &[Case] = &[
    refused("a suite without end", "exceeds the limit of 1 MiB", &[("s.toml", || vec![b'\n'; TOO_LONG])]),
    refused(
        "a matrix without end",
        "too many combinations",
        &[("s.toml", || {
            let options: String = (0..30).map(|n| format!("o{n} = [1, 2, 3, 4]\n")).collect();
            format!("name = \"s\"\n[[test]]\nname = \"t\"\n[test.matrix]\n{options}").into_bytes()
        })],
    ),
    refused(
        "many rows of long options",
        "too many combinations",
        &[("s.toml", || {
            let rows = "a = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]\n".replace("a =", "b =")
                + "a = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]\n"
                + "c = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]\nd = [1, 2, 3, 4, 5, 6, 7, 8, 9]\n";
            let long = "x".repeat(200_000);
            format!(
                "name = \"s\"\n[[test]]\nname = \"t\"\n[test.options]\nx = \"{long}\"\n[test.matrix]\n{rows}"
            )
            .into_bytes()
        })],
    ),
    refused("lists in lists", "", &[("s.toml", || format!("name = {}", "[".repeat(200_000)).into_bytes())]),
];
