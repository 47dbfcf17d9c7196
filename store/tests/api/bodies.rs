//! Request bodies that the client packed.

use std::io::Write;

use flate2::Compression;
use flate2::write::{GzEncoder, ZlibEncoder};
use http::StatusCode;
use http::header::CONTENT_ENCODING;
use serde_json::json;

use crate::api::server::{Answer, Server, item, key, request, send, with_table};

async fn put(server: &Server, encoding: &str, body: Vec<u8>) -> Answer {
    let mut request = request("PutItem", body);
    request.headers_mut().insert(CONTENT_ENCODING, encoding.parse().unwrap());
    send(&mut server.connect().await, request).await
}

fn gzip(text: &str) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(text.as_bytes()).unwrap();
    packed.finish().unwrap()
}

fn deflate(text: &str) -> Vec<u8> {
    let mut packed = ZlibEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(text.as_bytes()).unwrap();
    packed.finish().unwrap()
}

#[tokio::test]
async fn packed_bodies_are_unpacked() {
    let server = with_table().await;
    let text = |value: &str| json!({"TableName": "tab", "Item": item("k", 1, value)}).to_string();
    let halves = [gzip(&text("halves")[..20]), gzip(&text("halves")[20..])].concat();
    for (encoding, value, body) in [
        ("gzip", "gzip", gzip(&text("gzip"))),
        ("GZIP", "upper", gzip(&text("upper"))),
        ("gzip", "halves", halves),
        ("deflate", "deflate", deflate(&text("deflate"))),
        ("identity", "plain", text("plain").into_bytes()),
    ] {
        assert_eq!(put(&server, encoding, body).await.status, StatusCode::OK, "{value}");
        let got = server.ok("GetItem", json!({"TableName": "tab", "Key": key("k", 1)})).await;
        assert_eq!(got, json!({"Item": item("k", 1, value)}));
    }
}

#[tokio::test]
async fn what_cannot_be_unpacked_is_refused_and_does_nothing() {
    let server = with_table().await;
    let text = json!({"TableName": "tab", "Item": item("k", 1, "x")}).to_string();
    let packed = gzip(&text);
    let bomb = gzip(&format!("{text}{}", " ".repeat(16 * 1024 * 1024)));
    for (encoding, body, told) in [
        ("gzip", text.clone().into_bytes(), "not what its Content-Encoding says"),
        ("gzip", packed[..packed.len() - 1].to_vec(), "not what its Content-Encoding says"),
        ("gzip", Vec::new(), "not what its Content-Encoding says"),
        ("deflate", packed.clone(), "not what its Content-Encoding says"),
        ("br", packed, "send gzip, deflate or none"),
        ("gzip", bomb, "more than 16777216 bytes"),
    ] {
        let answer = put(&server, encoding, body).await;
        let (kind, message) = answer.error();
        assert_eq!(
            (answer.status, kind.as_str()),
            (StatusCode::INTERNAL_SERVER_ERROR, "InternalServerError")
        );
        assert!(message.contains(told), "{message}");
    }
    assert_eq!(server.ok("Scan", json!({"TableName": "tab"})).await["Count"], 0);
}
