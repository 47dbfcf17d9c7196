//! What the current format promises of a data directory.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use growler_store::engine::{Direction, Engine, EngineOptions, GroupRows, KeyRange};
use growler_store::leader::options::Options;
use growler_store::world::{Disk, InlineSpawn, OpenMode};

use crate::clusters::cluster::leader::{LeaderCluster, defaults, put};

#[tokio::test]
async fn a_trailer_after_a_row_is_ignored_and_a_leftover_spool_is_deleted() {
    let mut cluster = LeaderCluster::alone(Options { partitions: 1, ..defaults() }).await;
    cluster.eventually("a put", async || put(cluster.node("n1"), "k", 7).await.ok()).await;
    cluster.end("n1").await;
    let disk = cluster.disk("n1").clone();
    let engine = Engine::open(Arc::new(disk.clone()), Arc::new(InlineSpawn), "n1", EngineOptions::default());
    let (engine, mut rows) = (engine.unwrap(), Vec::new());
    let trailer = postcard::to_stdvec(&(1_u8, 5_u64, 6_u32, "eu-west-1", Some([9_u8; 16]))).unwrap();
    for table in 0..20 {
        let mut extend = |key: &[u8], row: &[u8]| {
            rows.push((table, key.to_vec(), [row, &trailer].concat()));
            ControlFlow::Continue(())
        };
        engine.read(1).scan(table, KeyRange::ALL, Direction::Forward, &mut extend).unwrap();
    }
    let [(table, key, row)] = &rows[..] else { panic!("{rows:?}") };
    engine.write(1, |rows| rows.put(*table, key, row)).await.unwrap();
    engine.checkpoint().await.unwrap();
    drop(engine);
    disk.open(Path::new("0.spool"), OpenMode::New).unwrap();

    cluster.begin("n1").await;
    assert_eq!(cluster.eventually("a read", async || cluster.get_via("n1", "k").await.ok()).await, Some(7));
    assert_eq!(put(cluster.node("n1"), "k", 8).await.unwrap(), Some(7));
    assert!(!disk.list(Path::new("")).unwrap().contains(&"0.spool".to_owned()));
}
