//! Heals of nodes that take longer to start than `deadline`.

use std::fs;
use std::time::Duration;

use growler_nemesis::agent::protocol::Effect;
use growler_nemesis::agent::remote_node::RemoteNode;
use serde_json::{Value, json};

use super::Host;
use crate::support::{PATIENCE, code, eventually, run, stderr};

/// The node writes its pid file only once `slow` is gone. The command waits for that.
const START: &str = "echo >>starts; sh -c 'while test -e slow; do sleep 0.1; done; echo $$ >pid; exec sleep 600' & \
                     while test -e slow; do sleep 0.1; done";

impl Host {
    fn finish_start(&self) {
        fs::remove_file(self.path("slow")).unwrap();
        eventually("the node runs", || self.runs());
    }

    fn starts(&self) -> usize {
        fs::read(self.path("starts")).unwrap().len()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn an_agent_neither_kills_nor_repeats_a_slow_start() {
    let without_wait = START.split_inclusive('&').next().unwrap();
    tokio::join!(heal_slowly(START), heal_slowly(without_wait));
}

async fn heal_slowly(start: &str) {
    let host = Host::new();
    host.start(PATIENCE).await.close().await;
    let mut config = host.config(PATIENCE);
    config.spec.deadline = Duration::from_secs(3);
    config.spec.start = start.to_owned();
    let node = RemoteNode::connect(config).await.unwrap();

    fs::write(host.path("slow"), "").unwrap();
    node.stop(false, start.to_owned()).await.unwrap();
    for _ in 0..2 {
        assert!(node.heal(Effect::Down).await.unwrap_err().contains("raise `deadline`"));
    }
    assert!(node.remove().await.unwrap_err().contains("may still be starting"));

    host.finish_start();
    node.heal(Effect::Down).await.unwrap();
    assert_eq!(host.starts(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_that_comes_up_during_its_rollback_is_still_rolled_back() {
    let host = Host::new();
    let mut config = host.config(PATIENCE);
    config.spec.pid = "rm hidden-once 2>/dev/null || cat pid 2>/dev/null".to_owned();
    let node = RemoteNode::connect(config).await.unwrap();
    node.start().await.unwrap();

    node.stop(false, super::START.to_owned()).await.unwrap();
    node.select_start(format!("{}; touch hidden-once; false", super::START), true);
    node.start().await.unwrap_err();

    if let Err(why) = node.heal(Effect::Upgraded).await {
        assert!(why.contains("during the rollback"), "{why}");
        node.heal(Effect::Upgraded).await.unwrap();
    }
    assert!(!node.status().is_upgraded);
}

#[test]
#[ignore = "long"]
fn clean_neither_kills_nor_repeats_a_slow_start_without_an_agent() {
    clean_slowly(&json!({ "kill n1": START }));
    clean_slowly(&json!({ "upgrade n1": format!("(false); {START}") }));
}

fn clean_slowly(journal: &Value) {
    let host = Host::new();
    let file = host.path("cluster.toml");
    let text = format!(
        "deadline = '1s'\n[nodes.n1]\nendpoint = 'http://127.0.0.1:0'\nstart = {START:?}\nkill = 'false'\n\
         status = 'test -e pid || echo down'"
    );
    fs::write(&file, &text).unwrap();
    fs::write(host.path("cluster.broken.json"), journal.to_string()).unwrap();
    fs::write(host.path("slow"), "").unwrap();
    let clean = ["clean", "--cluster", file.to_str().unwrap()];

    let output = run(&clean);
    assert_eq!(code(output.status), 4, "{}", stderr(&output));

    host.finish_start();
    fs::write(&file, text.replace("'1s'", "'60s'")).unwrap();
    assert_eq!(code(run(&clean).status), 0);
    assert_eq!(host.starts(), 1);
    assert!(!host.path("cluster.broken.n1.start").exists());
}
