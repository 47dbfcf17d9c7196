//! Well-formed HTTP/1.1 on loopback, for the tests' clients, servers and proxies. Malformed responses are in `wire`.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use serde_json::Value;

/// A request or a response.
#[derive(Debug, Clone)]
pub struct Message {
    pub start_line: String,
    /// Names are in lower case. `content-length` follows from the body.
    pub headers: BTreeMap<String, String>,
    pub body: String,
}

impl Message {
    pub fn request(method: &str, path: &str, body: &str) -> Self {
        Self::new(format!("{method} {path} HTTP/1.1"), body)
    }

    pub fn response(status: u16, body: &str) -> Self {
        Self::new(format!("HTTP/1.1 {status} X"), body)
    }

    fn new(start_line: String, body: &str) -> Self {
        Self { start_line, headers: BTreeMap::new(), body: body.to_owned() }
    }

    pub fn with_header(mut self, name: &str, value: &str) -> Self {
        self.headers.insert(name.to_lowercase(), value.to_owned());
        self
    }

    pub fn status(&self) -> u16 {
        self.start_line.split(' ').nth(1).unwrap().parse().unwrap()
    }

    /// The DynamoDB operation of a request, such as `GetItem`.
    pub fn operation(&self) -> &str {
        self.headers.get("x-amz-target").and_then(|target| target.rsplit('.').next()).unwrap_or_default()
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|e| panic!("{self:?}: {e}"))
    }

    /// The whole message, as it is sent.
    pub fn text(&self) -> String {
        let mut text = format!("{}\r\ncontent-length: {}\r\n", self.start_line, self.body.len());
        for (name, value) in &self.headers {
            text.extend([name, ": ", value, "\r\n"]);
        }
        text + "\r\n" + &self.body
    }

    /// None if the connection ends first.
    pub fn read(reader: &mut impl BufRead) -> Option<Self> {
        let mut lines = reader.lines().map_while(Result::ok);
        let mut message = Self::new(lines.next()?, "");
        while let Some((name, value)) = lines.next()?.split_once(':') {
            message = message.with_header(name, value.trim());
        }

        let length = message.headers.remove("content-length").map_or(0, |length| length.parse().unwrap());
        let mut body = vec![0; length];
        reader.read_exact(&mut body).ok()?;
        message.body = String::from_utf8(body).unwrap();
        Some(message)
    }
}

pub struct Connection(BufReader<TcpStream>);

impl Connection {
    fn open(url: &str) -> Option<Self> {
        TcpStream::connect(url.trim_start_matches("http://")).ok().map(Self::new)
    }

    fn new(stream: TcpStream) -> Self {
        Self(BufReader::new(stream))
    }

    fn write(&mut self, message: &Message) -> Option<()> {
        self.0.get_mut().write_all(message.text().as_bytes()).ok()
    }

    /// Sends a request, and reads its response.
    pub fn exchange(&mut self, request: &Message) -> Option<Message> {
        self.write(request)?;
        Message::read(&mut self.0)
    }

    fn serve(mut self, mut respond: impl FnMut(&Message) -> Option<Message>) -> Option<()> {
        loop {
            let request = Message::read(&mut self.0)?;
            self.write(&respond(&request)?)?;
        }
    }
}

/// Sends one request on a new connection.
pub fn send(url: &str, request: Message) -> Message {
    let request = request.with_header("host", url.trim_start_matches("http://"));
    Connection::open(url).unwrap().exchange(&request).unwrap()
}

pub fn get(url: &str, path: &str) -> Message {
    send(url, Message::request("GET", path, ""))
}

/// Handles each connection to a new port on a thread of its own. Returns the URL.
pub fn listen(handle: impl Fn(TcpStream) + Send + Sync + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let handle = Arc::new(handle);
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let handle = Arc::clone(&handle);
            std::thread::spawn(move || handle(stream));
        }
    });
    url
}

/// Starts a server, and returns its URL.
pub fn server(respond: impl Fn(&Message) -> Message + Send + Sync + 'static) -> String {
    listen(move |stream| {
        Connection::new(stream).serve(|request| Some(respond(request)));
    })
}

/// As [`server`], with a connection to `upstream` for each client. Without a response, the client is disconnected.
pub fn proxy(
    upstream: &str,
    respond: impl Fn(&Message, &mut Connection) -> Option<Message> + Send + Sync + 'static,
) -> String {
    let upstream = upstream.to_owned();
    listen(move |stream| {
        if let Some(mut upstream) = Connection::open(&upstream) {
            Connection::new(stream).serve(|request| respond(request, &mut upstream));
        }
    })
}

/// A proxy that gives this response to the requests whose text matches, and forwards the rest.
pub fn intercepting(
    upstream: &str,
    matches: impl Fn(&str) -> bool + Send + Sync + 'static,
    status: u16,
    body: &str,
) -> String {
    let response = Message::response(status, body);
    proxy(upstream, move |request, upstream| {
        if matches(&request.text()) { Some(response.clone()) } else { upstream.exchange(request) }
    })
}

/// A proxy that gives this response to the requests of one operation.
pub fn answering(upstream: &str, operation: &'static str, status: u16, body: &str) -> String {
    intercepting(upstream, move |request| request.contains(operation), status, body)
}
