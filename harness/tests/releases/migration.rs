//! A migration that is interrupted loses nothing, and data that cannot be opened is rejected with the reason.

use std::ops::ControlFlow;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use growler_store::engine::{Direction, Engine, EngineOptions, GroupRows, KeyRange};
use growler_store::migration::migrate;
use growler_store::world::{Crash, Disk, InlineSpawn, OpenMode, SimDisk};

use crate::releases::data::read_back;
use crate::support::fixture::{names_in, unpack};
use crate::support::store::free_ports;
use crate::support::{Running, code};

const FORMAT_1: &str = "6af20ac";
const SEGMENT: &str = "wal/000000000001.wal";

fn load(node: &Path) -> SimDisk {
    let disk = SimDisk::new();
    disk.create_dir(Path::new("wal")).unwrap();
    for name in ["VERSION", "tables.redb", SEGMENT].map(Path::new) {
        let file = disk.open(name, OpenMode::New).unwrap();
        file.write_at(0, &std::fs::read(node.join(name)).unwrap()).unwrap();
        file.sync().unwrap();
        disk.sync_dir(name.parent().unwrap()).unwrap();
    }
    disk.restart(Crash::Clean)
}

/// The file names, logs, metadata and rows of a migrated leader node.
fn contents(disk: SimDisk) -> Vec<Vec<u8>> {
    let names = ["", "wal"].map(|directory| disk.list(Path::new(directory)).unwrap());
    let mut found = vec![names.concat().join(" ").into_bytes()];
    let engine = Engine::open(Arc::new(disk), Arc::new(InlineSpawn), "n1", EngineOptions::default()).unwrap();
    for group in [0, 1, 2, 3, u32::MAX] {
        let (log, rows) = (engine.log(group), engine.read(group));
        let state = (log.vote(), log.committed(), log.bounds(), rows.applied(), rows.metas("").unwrap());
        found.push(format!("{state:?}").into_bytes());
        found.extend(log.read(0..u64::MAX, usize::MAX).iter().map(|(_, entry)| entry.to_vec()));
        // A table's id is its position in the catalogue's log.
        for table in 0..engine.log(0).bounds().entries.end {
            let mut keep = |key: &[u8], value: &[u8]| {
                found.push([key, value].concat());
                ControlFlow::Continue(())
            };
            rows.scan(table, KeyRange::ALL, Direction::Forward, &mut keep).unwrap();
        }
    }
    found
}

#[test]
#[ignore = "long"]
fn a_power_loss_at_any_step_loses_nothing() {
    let data = unpack(FORMAT_1, "data");
    let node = data.path().join("leader-killed/n1");
    let whole = load(&node);
    assert_eq!(migrate(&whole, "n1").unwrap(), Some(1));
    let steps = whole.steps();
    assert_eq!(migrate(&whole, "n1").unwrap(), None);
    let expected = contents(whole.restart(Crash::Clean));
    assert!(steps > 20 && expected.len() > 100, "{steps} steps, {} values", expected.len());
    for step in 0..steps {
        for crash in [Crash::Clean, Crash::Torn(step)] {
            let disk = load(&node);
            disk.crash_at(step);
            assert!(migrate(&disk, "n1").is_err(), "step {step}");
            let disk = disk.restart(crash);
            migrate(&disk, "n1").unwrap_or_else(|error| panic!("step {step}, {crash:?}: {error}"));
            assert!(contents(disk.restart(Crash::Clean)) == expected, "step {step}, {crash:?}");
        }
    }
}

#[test]
fn format_3_only_gets_a_new_version() {
    let data = unpack("b6563cb", "data");
    let read = |disk: &SimDisk, name: &str| {
        let file = disk.open(Path::new(name), OpenMode::Existing).unwrap();
        let mut bytes = vec![0; file.len().unwrap() as usize];
        file.read_at(0, &mut bytes).unwrap();
        bytes
    };
    for node in ["leader-killed/n1", "quorum-killed/n1"].map(|node| data.path().join(node)) {
        let whole = load(&node);
        assert_eq!(migrate(&whole, "n1").unwrap(), Some(3));
        assert_eq!(whole.steps(), 12, "something was copied");
        for step in 0..=whole.steps() {
            let disk = load(&node);
            disk.crash_at(step);
            assert_eq!(migrate(&disk, "n1").is_ok(), step == whole.steps());
            let disk = disk.restart(Crash::Torn(step));
            migrate(&disk, "n1").unwrap();
            assert_eq!(read(&disk, "VERSION"), b"growler-store 5\nnode n1\n");
            for name in ["tables.redb", SEGMENT] {
                assert!(read(&disk, name) == std::fs::read(node.join(name)).unwrap(), "step {step}: {name}");
            }
        }
    }
}

/// What `growler store` prints as it fails to start, after these shell commands.
fn rejection(set_up: &str, data: &Path, options: &[&str]) -> String {
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{set_up} exec \"$@\""), "sh", env!("CARGO_BIN_EXE_growler"), "store"]);
    command.args(["--nodes", "3", "--port", &free_ports(3).to_string(), "--data"]).arg(data).args(options);
    let (status, lines) = Running::of(command).wait();
    assert_eq!(code(status), 4, "{lines:?}");
    lines.join("\n")
}

#[test]
#[ignore = "long"]
fn a_failed_write_leaves_format_1_and_no_copies() {
    let data = unpack(FORMAT_1, "data");
    let directory = data.path().join("leader-killed");
    let node = directory.join("n1");
    let state =
        || (names_in(&node), names_in(&node.join("wal")), std::fs::read(node.join("VERSION")).unwrap());
    let before = state();
    // A file size limit fails writes as a full disk does, and needs no privileges. The log fits; the tables do not.
    let printed = rejection("trap '' XFSZ; ulimit -f 512;", &directory, &[]);
    assert!(printed.contains("File too large"), "{printed}");
    assert_eq!(state(), before);
    read_back("leader", &directory);
}

#[test]
#[ignore = "long"]
fn newer_and_damaged_data_is_rejected_with_the_reason() {
    for (file, offset, bytes, reason) in [
        ("VERSION", 14, "9", "newer version of the store (format 9"),
        ("VERSION", 14, "2", "older version of the store (format 2"),
        ("VERSION", 0, "?", "VERSION is damaged"),
        (SEGMENT, 500, "damage", "000000000001.wal is damaged"),
        ("tables.redb", 0, "damage", "tables.redb cannot be used"),
    ] {
        for release in [FORMAT_1, "b6563cb"] {
            let data = unpack(release, "data");
            let directory = data.path().join("leader-stopped");
            let file = directory.join("n1").join(file);
            let mut damaged = std::fs::read(&file).unwrap();
            damaged[offset..offset + bytes.len()].copy_from_slice(bytes.as_bytes());
            std::fs::write(&file, &damaged).unwrap();
            let printed = rejection("", &directory, &[]);
            assert!(printed.contains(reason) && printed.contains("n1"), "{release}: {printed}");
            assert!(std::fs::read(&file).unwrap() == damaged, "{release}: {reason}");
        }
    }
}

#[test]
#[ignore = "long"]
fn starting_with_the_wrong_options_harms_nothing() {
    let data = unpack(FORMAT_1, "data");
    let directory = data.path().join("quorum-killed");
    let printed = rejection("", &directory, &["--store", "leader"]);
    assert!(printed.contains("another replication mode"), "{printed}");
    let printed = rejection("", &directory, &["--store", "quorum", "--set", "partitions=8"]);
    assert!(printed.contains("the options specify 8"), "{printed}");
    let store = read_back("quorum", &directory);
    let marked = store.ask(0, "DeleteTable", r#"{"TableName":"format-1:items"}"#, &[]).body;
    assert!(marked.to_string().contains("ValidationException"), "clients cannot use the marker: {marked}");
}
