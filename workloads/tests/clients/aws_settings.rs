//! Refreshing credentials, the region, the streams endpoint, proxies and CA bundles, against loopback mocks.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use growler_workloads::dynamodb::request::{DeleteTable, GetRecords};
use growler_workloads::dynamodb::{
    Client, ClientConfig, ClientFactory, ClientOptions, CredentialCache, Endpoint, Failure, HttpsProxy,
    Settings,
};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::clients::support::{DEADLINE, Reply, Seen, Server, endpoint, factory};

/// Issues `token-1`, `token-2`, …, each valid for `LIFETIME` seconds.
const CLI: &str = r#"#!/bin/sh
echo call >> "$0.calls"
n=$(wc -l < "$0.calls")
expiry=$(date -u -d "@$(($(date +%s) + LIFETIME))" +%Y-%m-%dT%H:%M:%S+00:00)
echo "{\"AccessKeyId\": \"id-$n\", \"SecretAccessKey\": \"secret-$n\", \"SessionToken\": \"token-$n\", \"Expiration\": \"$expiry\"}"
"#;

/// Clients of `endpoint`, with these variables and this `--profile`.
async fn connect(
    endpoint: Endpoint,
    variables: &[(&str, &str)],
    profile: Option<&str>,
) -> (ClientFactory, Arc<CredentialCache>) {
    let get = |name: &str| variables.iter().find(|v| v.0 == name).map(|v| v.1.to_owned());
    let endpoints = vec![endpoint];
    let settings = Settings::resolve(&get, &endpoints, profile, None, None).unwrap();
    let cache = settings.credentials().await.unwrap();
    let options = ClientOptions {
        credentials: Some(Arc::clone(&cache)),
        proxy: HttpsProxy::resolve(&get),
        streams_endpoint: get("--streams-endpoint"),
        ..ClientOptions::default()
    };
    let (identity, cacert) = (cache.identity().clone(), settings.cacert);
    let config = ClientConfig { endpoints, identity, timeout: DEADLINE, cacert, caps: Arc::default() };
    (ClientFactory::with_options(config, options).unwrap(), cache)
}

/// Clients whose credentials come from a mock CLI in `folder`.
async fn with_cli(server: &Server, folder: &Path, lifetime: u32) -> (ClientFactory, Arc<CredentialCache>) {
    std::fs::write(folder.join("script"), CLI.replace("LIFETIME", &lifetime.to_string())).unwrap();
    // A file that this process had open for writing may be busy, if another test forks meanwhile.
    let installed =
        std::process::Command::new("install").args(["script", "aws"]).current_dir(folder).status();
    assert!(installed.unwrap().success());
    let config = folder.join("config");
    std::fs::write(&config, "[profile work]\nsso_session = work\n").unwrap();
    let variables = [("PATH", folder.to_str().unwrap()), ("AWS_CONFIG_FILE", config.to_str().unwrap())];
    connect(endpoint(&server.url(), None), &variables, Some("work")).await
}

async fn write(client: &Client) -> Result<(), Failure> {
    client.send(0, &DeleteTable { table_name: "t" }).await.outcome.into_result().map(drop)
}

fn token(seen: &Seen) -> &str {
    seen.header("x-amz-security-token").unwrap()
}

fn tokens(server: &Server) -> Vec<String> {
    server.seen.lock().unwrap().iter().map(|seen| token(seen).to_owned()).collect()
}

fn accept(_: &Seen) -> Reply {
    Reply::json(200, &json!({}))
}

fn reject_first_token(seen: &Seen) -> Reply {
    match token(seen) {
        "token-1" => Reply::json(400, &json!({"__type": "ExpiredTokenException", "message": "expired"})),
        _ => accept(seen),
    }
}

#[tokio::test]
async fn a_rejected_request_is_not_sent_again_and_all_clients_share_one_refresh() {
    let (server, folder) = (Server::start(reject_first_token).await, tempfile::tempdir().unwrap());
    let (factory, cache) = with_cli(&server, folder.path(), 3600).await;
    let clients: Vec<_> = (0..8).map(|_| factory.client(0).unwrap()).collect();
    for result in join_all(clients.iter().map(write)).await {
        assert_eq!(result.unwrap_err().error, "ExpiredTokenException");
    }
    assert!(join_all(clients.iter().map(write)).await.iter().all(Result::is_ok));
    assert_eq!(tokens(&server), [["token-1"; 8], ["token-2"; 8]].concat());
    assert_eq!(std::fs::read_to_string(folder.path().join("aws.calls")).unwrap().lines().count(), 2);
    assert_eq!(cache.secrets(), ["id-1", "id-2", "secret-1", "secret-2", "token-1", "token-2"]);
}

#[tokio::test]
async fn credentials_with_an_expiry_are_refreshed_without_a_rejection() {
    let (server, folder) = (Server::start(accept).await, tempfile::tempdir().unwrap());
    let client = with_cli(&server, folder.path(), 8).await.0.client(0).unwrap();
    let began = Instant::now();
    while !tokens(&server).contains(&"token-2".to_owned()) {
        assert!(began.elapsed() < 3 * DEADLINE, "no refresh");
        write(&client).await.unwrap();
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test]
async fn a_profile_is_read_again_after_a_rejection() {
    let (server, folder) = (Server::start(reject_first_token).await, tempfile::tempdir().unwrap());
    let file = folder.path().join("credentials");
    let keys =
        |token| format!("[default]\naws_access_key_id=a\naws_secret_access_key=b\naws_session_token={token}");
    std::fs::write(&file, keys("token-1")).unwrap();
    let variables = [("AWS_SHARED_CREDENTIALS_FILE", file.to_str().unwrap())];
    let client = connect(endpoint(&server.url(), None), &variables, None).await.0.client(0).unwrap();
    write(&client).await.unwrap_err();
    std::fs::write(&file, keys("token-2")).unwrap();
    write(&client).await.unwrap();
}

#[tokio::test]
async fn requests_are_signed_for_the_region_in_the_host_name() {
    let server = Server::start(accept).await;
    let endpoints = vec![endpoint("http://dynamodb.eu-west-1.amazonaws.com", Some(server.address))];
    write(&factory(endpoints, DEADLINE, None).client(0).unwrap()).await.unwrap();
    assert!(server.seen.lock().unwrap()[0].header("authorization").unwrap().contains("/eu-west-1/dynamodb/"));
}

#[tokio::test]
async fn only_streams_requests_go_to_the_streams_endpoint() {
    let (tables, streams) = (Server::start(accept).await, Server::start(accept).await);
    let url = streams.url();
    let factory = connect(endpoint(&tables.url(), None), &[("--streams-endpoint", &url)], None).await.0;
    let client = factory.client(0).unwrap();
    write(&client).await.unwrap();
    client.send(0, &GetRecords { shard_iterator: "i" }).await;
    for (server, operation) in [(tables, "DeleteTable"), (streams, "GetRecords")] {
        let seen = server.seen.lock().unwrap();
        let seen: Vec<_> = seen.iter().map(|seen| (&*seen.operation, seen.header("host").unwrap())).collect();
        assert_eq!(seen, [(operation, &*server.address.to_string())]);
    }
    assert_eq!(client.nodes(), 1);
}

/// A proxy that tunnels everything to `server`: its address, and the heads of the requests that it got.
async fn start_proxy(server: &Server) -> (std::net::SocketAddr, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, target) = (listener.local_addr().unwrap(), server.address);
    let heads = Arc::<Mutex<Vec<String>>>::default();
    let log = Arc::clone(&heads);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (mut stream, mut head) = (BufReader::new(stream), String::new());
            while stream.read_line(&mut head).await.unwrap() > 2 {}
            log.lock().unwrap().push(head);
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
            let mut upstream = TcpStream::connect(target).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut stream, &mut upstream).await });
        }
    });
    (address, heads)
}

#[tokio::test]
async fn https_uses_the_ca_bundle_and_the_proxy_except_on_loopback() {
    let made = rcgen::generate_simple_self_signed(["db.invalid".to_owned(), "127.0.0.1".to_owned()]).unwrap();
    let bundle = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&bundle, made.cert.pem()).unwrap();
    let config =
        rustls::ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(
                vec![made.cert.der().clone()],
                made.signing_key.serialize_der().try_into().unwrap(),
            );
    let server = Server::start_tls(Arc::new(config.unwrap()), accept).await;
    let (proxy, heads) = start_proxy(&server).await;
    let local = format!("https://{}", server.address);
    // With a link of growler's, the proxy's own name is not dialled.
    for (url, host, link, tunnels) in [
        (&*local, proxy.to_string(), None, 0),
        ("https://db.invalid", proxy.to_string(), None, 1),
        ("https://db.invalid", "proxy.invalid".to_owned(), Some(proxy), 2),
    ] {
        let variables = [
            ("HTTPS_PROXY", &*format!("http://me:hunter2@{host}")),
            ("AWS_CA_BUNDLE", bundle.path().to_str().unwrap()),
            ("AWS_ACCESS_KEY_ID", "id"),
            ("AWS_SECRET_ACCESS_KEY", "secret"),
        ];
        write(&connect(endpoint(url, link), &variables, None).await.0.client(0).unwrap()).await.unwrap();
        assert_eq!(heads.lock().unwrap().len(), tunnels, "{url}");
    }
    for head in heads.lock().unwrap().iter() {
        assert!(
            head.starts_with("CONNECT db.invalid:443 ") && head.contains("Basic bWU6aHVudGVyMg=="),
            "{head}"
        );
    }
}
