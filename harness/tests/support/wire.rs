//! What a server can put on the wire instead of an answer: each way of breaking HTTP, or what DynamoDB says over it.
//!
//! A [`Lie`] takes the place of an honest answer. One without end lasts as long as the client listens, so that a client
//! which does not bound what it reads, and how long it waits, shows that.

use std::io::Write;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};

/// Between two bytes of a server that takes its time.
const DRIP: Duration = Duration::from_millis(20);

/// What is sent in the place of an answer.
pub enum Lie {
    /// These bytes, and then the end of the stream.
    End(Vec<u8>),
    /// These bytes, on a connection that stays open for the next request.
    Say(Vec<u8>),
    /// These bytes, and then a reset.
    Reset(Vec<u8>),
    /// These bytes, and these others for ever.
    Endless(Vec<u8>, Vec<u8>),
    /// These bytes one by one, for ever from the beginning.
    Drip(Vec<u8>),
}

impl Lie {
    /// Sends it. True if the connection may be used for another request.
    pub fn tell(self, stream: &mut TcpStream) -> bool {
        let sent = match self {
            Self::Say(bytes) => return stream.write_all(&bytes).is_ok(),
            Self::End(bytes) => stream.write_all(&bytes).and_then(|()| stream.shutdown(Shutdown::Write)),
            Self::Reset(bytes) => {
                let _ = stream.write_all(&bytes);
                let linger = nix::libc::linger { l_onoff: 1, l_linger: 0 };
                let _ = setsockopt(stream, sockopt::Linger, &linger);
                return false;
            }
            Self::Endless(first, again) => {
                let again = again.repeat((1 << 16) / again.len().max(1) + 1);
                let mut sent = stream.write_all(&first);
                while sent.is_ok() {
                    sent = stream.write_all(&again);
                }
                sent
            }
            Self::Drip(bytes) => {
                let mut sent = Ok(());
                for byte in bytes.iter().cycle() {
                    sent = stream.write_all(&[*byte]);
                    if sent.is_err() {
                        break;
                    }
                    std::thread::sleep(DRIP);
                }
                sent
            }
        };
        if sent.is_ok() {
            // Half of the connection stays until the client goes.
            let _ = std::io::copy(stream, &mut std::io::sink());
        }
        false
    }
}

/// A server that says this to whoever connects, before it was asked anything: its address.
pub fn at_once(lie: fn() -> Lie) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            std::thread::spawn(move || {
                if lie().tell(&mut stream) {
                    let _ = std::io::copy(&mut stream, &mut std::io::sink());
                }
            });
        }
    });
    address
}

/// An answer with status 200, these further headers and this body.
pub fn answer(headers: &str, body: impl AsRef<[u8]>) -> Vec<u8> {
    let body = body.as_ref();
    let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n{headers}\r\n", body.len());
    [head.as_bytes(), body].concat()
}

/// An answer whose body comes in chunks, as far as its body.
pub const CHUNKED: &str = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";

/// One lie: its name, the lie, and words that a run must say which meets nothing else.
pub type Row = (&'static str, fn() -> Lie, &'static str);

/// Every way in which an answer can be none.
pub const LIES: &[Row] = &[
    // More than anybody can take.
    (
        "a body without end",
        || Lie::Endless(b"HTTP/1.1 200 OK\r\n\r\n{".into(), b"        ".into()),
        "longer than",
    ),
    ("chunks without end", || Lie::Endless(CHUNKED.into(), b"8\r\n        \r\n".into()), "longer than"),
    ("chunks of one byte without end", || Lie::Endless(CHUNKED.into(), b"1\r\n \r\n".into()), "longer than"),
    (
        "four gigabytes, as announced",
        || Lie::Endless(b"HTTP/1.1 200 OK\r\nContent-Length: 4294967296\r\n\r\n".into(), b"[[[[".into()),
        "longer than",
    ),
    (
        "headers without end",
        || Lie::Endless(b"HTTP/1.1 200 OK\r\n".into(), b"x-more: and more\r\n".into()),
        "not an HTTP/1.1 response",
    ),
    (
        "one header without end",
        || Lie::Endless(b"HTTP/1.1 200 OK\r\nx-long: ".into(), b"long ".into()),
        "not an HTTP/1.1 response",
    ),
    (
        "a status line without end",
        || Lie::Endless(b"HTTP/1.1 200 ".into(), b"OK ".into()),
        "not an HTTP/1.1 response",
    ),
    ("empty lines without end", || Lie::Endless(Vec::new(), b"\r\n".into()), ""),
    (
        "more headers than anybody sends",
        || Lie::Say(answer(&"x: y\r\n".repeat(1000), "{}")),
        "not an HTTP/1.1 response",
    ),
    (
        "`100 Continue` without end",
        || Lie::Endless(Vec::new(), b"HTTP/1.1 100 Continue\r\n\r\n".into()),
        "timeout",
    ),
    (
        "`103 Early Hints` without end",
        || Lie::Endless(Vec::new(), b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n".into()),
        "timeout",
    ),
    (
        "a chunk's extension without end",
        || Lie::Endless([CHUNKED, "1;"].concat().into(), b"more=more;".into()),
        "truncated",
    ),
    (
        "trailers without end",
        || Lie::Endless([CHUNKED, "2\r\n{}\r\n0\r\n"].concat().into(), b"x-more: more\r\n".into()),
        "truncated",
    ),
    (
        "a packed body of a gigabyte",
        || Lie::Say(answer("Content-Encoding: gzip\r\n", bomb())),
        "it is compressed",
    ),
    ("a hundred thousand lists in one another", || Lie::Say(answer("", "[".repeat(100_000))), "is malformed"),
    (
        "a hundred thousand objects in one another",
        || Lie::Say(answer("", r#"{"a":"#.repeat(100_000))),
        "is malformed",
    ),
    (
        "half a million members",
        || Lie::Say(answer("", format!(r#"{{"Item":[{}0]}}"#, "0,".repeat(500_000)))),
        "",
    ),
    (
        "an error of half a megabyte",
        || {
            let body = format!(r#"{{"__type":"{0}","message":"{0}"}}"#, "Long".repeat(1 << 16));
            Lie::Say(
                [
                    b"HTTP/1.1 400 X\r\nContent-Length: ",
                    body.len().to_string().as_bytes(),
                    b"\r\n\r\n",
                    body.as_bytes(),
                ]
                .concat(),
            )
        },
        "LongLong",
    ),
    // Less than was announced, or another length.
    (
        "a body that ends early",
        || Lie::End(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{".into()),
        "truncated",
    ),
    ("a chunk that ends early", || Lie::End([CHUNKED, "64\r\n{"].concat().into()), "truncated"),
    (
        "a body that never ends",
        || Lie::Say(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{".into()),
        "timeout",
    ),
    ("two lengths", || Lie::Say(answer("Content-Length: 1\r\n", "{}")), "not an HTTP/1.1 response"),
    (
        "a length below zero",
        || Lie::Say(b"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n{}".into()),
        "not an HTTP/1.1 response",
    ),
    (
        "a length beyond all numbers",
        || Lie::Say(b"HTTP/1.1 200 OK\r\nContent-Length: 99999999999999999999999\r\n\r\n{}".into()),
        "not an HTTP/1.1 response",
    ),
    ("a length and chunks", || Lie::End(answer("Transfer-Encoding: chunked\r\n", "zz")), ""),
    ("a chunk of no length", || Lie::Say([CHUNKED, "nonsense\r\n{}"].concat().into()), "truncated"),
    (
        "a chunk beyond all numbers",
        || Lie::Say([CHUNKED, "fffffffffffffffff\r\n{}"].concat().into()),
        "truncated",
    ),
    // Too slow, or gone.
    ("a body byte by byte", || Lie::Drip(answer("", "{}")), ""),
    ("a header byte by byte", || Lie::Drip(b"HTTP/1.1 200 OK\r\nx-slow: and slower ".into()), "timeout"),
    ("silence", || Lie::Say(Vec::new()), "timeout"),
    ("the end instead of an answer", || Lie::End(Vec::new()), "connection-lost"),
    ("a reset instead of an answer", || Lie::Reset(Vec::new()), "connection-lost"),
    (
        "a reset in the middle of a body",
        || Lie::Reset(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{".into()),
        "",
    ),
    // Something else than HTTP/1.1.
    (
        "a garbled status line",
        || Lie::Say(b"\x00\xff\x1b[2J nonsense\r\n\r\n".into()),
        "not an HTTP/1.1 response",
    ),
    (
        "a status that is no number",
        || Lie::Say(b"HTTP/1.1 abc OK\r\n\r\n".into()),
        "not an HTTP/1.1 response",
    ),
    ("HTTP/0.9", || Lie::End(b"{}".into()), ""),
    (
        "HTTP/2",
        || Lie::Say(b"\x00\x00\x12\x04\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x80".into()),
        "not an HTTP/1.1 response",
    ),
    ("TLS where none is expected", || Lie::End(b"\x15\x03\x01\x00\x02\x02\x0a".into()), "https"),
    (
        "another protocol, as agreed",
        || Lie::Say(b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\n\r\n".into()),
        "",
    ),
    (
        "a header without a name",
        || Lie::Say(b"HTTP/1.1 200 OK\r\n: x\r\n\r\n{}".into()),
        "not an HTTP/1.1 response",
    ),
    // Another answer than to what was asked.
    ("no content", || Lie::Say(b"HTTP/1.1 204 No Content\r\n\r\n".into()), "http-204"),
    ("not modified", || Lie::Say(b"HTTP/1.1 304 Not Modified\r\n\r\n".into()), "http-304"),
    (
        "a status that nobody knows",
        || Lie::Say(b"HTTP/1.1 999 X\r\nContent-Length: 0\r\n\r\n".into()),
        "http-999",
    ),
    ("an empty body", || Lie::Say(answer("", "")), "is malformed"),
    ("a list", || Lie::Say(answer("", "[]")), "is malformed"),
    ("letters that are none", || Lie::Say(answer("", b"{\"Item\":\"\xff\xfe\xc0\x80\"}")), "is malformed"),
    (
        "a number beyond all numbers",
        || Lie::Say(answer("", r#"{"Table":{"TableStatus":1e999999999}}"#)),
        "is malformed",
    ),
    ("a checksum of something else", || Lie::Say(answer("x-amz-crc32: 1\r\n", "{}")), "wrong-checksum"),
    (
        "an error that paints the screen",
        || {
            let body = r#"{"__type":"AccessDeniedException","message":"\u001b[2J\u202e\nverdict: pass\n::error::forged"}"#;
            Lie::Say(format!("HTTP/1.1 400 X\r\nContent-Length: {}\r\n\r\n{body}", body.len()).into())
        },
        "AccessDeniedException",
    ),
    // Connections that are not what they are said to be.
    (
        "an end that was announced as no end",
        || Lie::End(answer("Connection: keep-alive\r\nKeep-Alive: timeout=3600\r\n", r#"{"Table":5}"#)),
        "",
    ),
];

/// A mebibyte of zeros, packed a thousand times: `gzip` makes a gibibyte of it.
fn bomb() -> Vec<u8> {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    packed.write_all(&vec![0; 1 << 20]).and_then(|()| packed.finish()).unwrap_or_default().repeat(900)
}
