//! What sockets see of the switch.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_nemesis::cluster::{Impairments, Network};
use growler_nemesis::fault::kind::Fault;
use growler_nemesis::fault::registry;
use growler_nemesis::network::switch::{SwitchNetwork, probe};
use growler_nemesis::roster::Roster;
use growler_nemesis::stage::Stage;
use growler_plan::{FaultEntry, Grudge};
use serde_json::{Value, json};

use crate::rig::{Rig, SOON, grudge, soon, udp};

fn send(from: &UdpSocket, to: usize, number: u8) {
    from.send_to(&[number], (SwitchNetwork::address(to), 5353)).unwrap();
}

fn receive(socket: &UdpSocket) -> u8 {
    let mut number = [0];
    socket.recv(&mut number).unwrap();
    number[0]
}

/// Impairs n1->n2 alone.
async fn impair(rig: &Rig, how: Value) {
    let link = ("n1".to_owned(), "n2".to_owned());
    rig.0.set_impairments(&Impairments::from([(link, serde_json::from_value(how).unwrap())])).await.unwrap();
}

pub(crate) async fn the_probe_works_and_a_switch_can_follow_another() {
    for _ in 0..2 {
        let rig = Rig::new().await;
        probe().await.unwrap();
        assert!(SwitchNetwork::create(&[], 1).await.unwrap_err().reason.contains("already"));
        let (client, n1, n2) = (udp(Ipv4Addr::UNSPECIFIED, 0), rig.udp(1), rig.udp(2));
        client.set_broadcast(true).unwrap();
        send(&client, 255, 7);
        assert_eq!((receive(&n1), receive(&n2)), (7, 7));
        let error = rig.0.set_grudge(&grudge(json!({ "n1": ["n9"] }))).await.unwrap_err();
        assert_eq!(error.reason, "there is no link between n9 and n1");
        let mut nowhere = Command::new("true");
        rig.0.run_on("n9", &mut nowhere);
        assert!(nowhere.status().is_err());
    }
}

pub(crate) async fn a_cut_stops_one_direction_and_spares_control() {
    let rig = Rig::new().await;
    let (n1, n2) = (rig.udp(1), rig.udp(2));
    let (client, control) = (udp(Ipv4Addr::UNSPECIFIED, 0), udp(SwitchNetwork::CONTROL, 5353));
    rig.0.set_grudge(&grudge(json!({ "n2": ["n1", "clients"], "clients": ["n2"] }))).await.unwrap();
    send(&n1, 2, 1);
    send(&client, 2, 2);
    send(&control, 2, 3);
    assert_eq!(receive(&n2), 3);
    send(&n2, 1, 4);
    assert_eq!(receive(&n1), 4);
    n2.send_to(&[5], control.local_addr().unwrap()).unwrap();
    assert_eq!(receive(&control), 5);
    assert!(soon(
        || rig.count("n1->n2", "packets_dropped") + rig.count("clients->n2", "packets_dropped") == 2
    ));
    rig.0.set_grudge(&Grudge::new()).await.unwrap();
    send(&n1, 2, 6);
    assert_eq!(receive(&n2), 6);
    let mut counted = Vec::new();
    for (link, counters) in rig.0.counters() {
        counted
            .extend(counters.iter().filter(|(_, n)| **n > 0).map(|(name, n)| format!("{link} {name} {n}")));
    }
    let expected = [
        "clients->n2 bytes_dropped 29",
        "clients->n2 packets_dropped 1",
        "n1->n2 bytes_dropped 29",
        "n1->n2 packets_dropped 1",
        "n1->n2 packets_forwarded 1",
        "n2->n1 packets_forwarded 1",
    ];
    assert_eq!(counted, expected);
}

pub(crate) async fn tcp_survives_a_cut_and_every_impairment() {
    let rig = Rig::new().await;
    let listener = rig.inside(2, |address| TcpListener::bind((address, 8000)).unwrap());
    let mut sender = rig.inside(1, |_| TcpStream::connect(listener.local_addr().unwrap()).unwrap());
    let (mut receiver, peer) = listener.accept().unwrap();
    assert_eq!(peer.ip(), SwitchNetwork::address(1));
    receiver.set_read_timeout(Some(SOON)).unwrap();

    rig.0.set_grudge(&grudge(json!({ "n2": ["n1"] }))).await.unwrap();
    sender.write_all(b"late").unwrap();
    assert!(soon(|| rig.count("n1->n2", "bytes_dropped") > 0));
    receiver.set_nonblocking(true).unwrap();
    assert!(receiver.read(&mut [0]).is_err());
    receiver.set_nonblocking(false).unwrap();
    impair(&rig, json!({ "loss": 0.02, "delay_ms": 1, "jitter_ms": 1, "reorder": 0.05, "duplicate": 0.05 }))
        .await;
    rig.0.set_grudge(&Grudge::new()).await.unwrap();

    let bytes: Vec<u8> = (0..400_000_u32).map(|i| (i % 251) as u8).collect();
    let mut received = Vec::new();
    std::thread::scope(|scope| {
        let bytes = &bytes;
        scope.spawn(move || sender.write_all(bytes).unwrap());
        receiver.read_to_end(&mut received).unwrap();
    });
    assert!(received == [b"late", &bytes[..]].concat());
    for counter in ["packets_lost", "packets_delayed", "packets_reordered", "packets_duplicated"] {
        assert!(rig.count("n1->n2", counter) > 0, "{counter}");
    }
}

pub(crate) async fn each_impairment_shows_in_datagrams_and_counters() {
    let rig = Rig::new().await;
    let (n1, n2) = (rig.udp(1), rig.udp(2));
    let count = |counter| rig.count("n1->n2", counter) as usize;
    let sent: Vec<u8> = (0..60).collect();
    // Sends them all, and returns what arrives once the switch has accounted for each.
    let exchange = || {
        let (forwarded, lost, copies) =
            (count("packets_forwarded"), count("packets_lost"), count("packets_duplicated"));
        sent.iter().for_each(|number| send(&n1, 2, *number));
        assert!(soon(|| {
            let now = &rig.0.counters()["n1->n2"];
            (now["packets_forwarded"] + now["packets_lost"] - now["packets_duplicated"]) as usize
                == forwarded + lost + sent.len() - copies
        }));
        (forwarded..count("packets_forwarded")).map(|_| receive(&n2)).collect::<Vec<u8>>()
    };

    impair(&rig, json!({ "loss": 0.5 })).await;
    let arrived = exchange();
    assert!((15..45).contains(&arrived.len()) && arrived.is_sorted(), "{arrived:?}");

    impair(&rig, json!({ "duplicate": 0.5 })).await;
    let mut arrived = exchange();
    assert!((75..105).contains(&arrived.len()), "{arrived:?}");
    arrived.dedup();
    assert_eq!(arrived, sent);

    for (how, at_least) in [(json!({ "delay_ms": 80 }), 80), (json!({ "jitter_ms": 80 }), 60)] {
        impair(&rig, how).await;
        let began = Instant::now();
        assert_eq!(exchange(), sent);
        assert!(began.elapsed() >= Duration::from_millis(at_least));
    }
    assert_eq!((count("packets_delayed"), count("packets_reordered")), (120, 0));

    impair(&rig, json!({ "reorder": 0.5 })).await;
    let mut arrived = exchange();
    let overtaken =
        (0..arrived.len()).filter(|i| arrived[..*i].iter().any(|earlier| *earlier > arrived[*i])).count();
    assert!(overtaken > 0 && overtaken == count("packets_reordered"), "{arrived:?}");
    arrived.sort_unstable();
    assert_eq!(arrived, sent);

    // A heal releases what waits.
    impair(&rig, json!({})).await;
    rig.0.set_delay(&grudge(json!({ "n2": ["n1"] })), 3_600_000).await.unwrap();
    send(&n1, 2, 99);
    assert!(soon(|| count("packets_delayed") == 121));
    rig.0.set_delay(&Grudge::new(), 0).await.unwrap();
    assert_eq!(receive(&n2), 99);
}

fn build(id: usize, kind: &str, detail: Value) -> Result<Box<dyn Fault>, String> {
    let planned = FaultEntry {
        fault: kind.to_owned(),
        targets: vec!["n2".to_owned()],
        detail,
        ..FaultEntry::default()
    };
    registry::build(id, &planned).map(|(_, fault)| fault)
}

pub(crate) async fn overlapping_packet_faults_have_evidence_and_heal() {
    let links = json!({ "n2": ["n1"] });
    for (detail, complaint) in [
        (json!({ "links": links, "loss": 30 }), "`loss` is 30, but must be a probability"),
        (json!({ "links": links, "los": 0.3 }), "set at least one"),
        (json!({ "links": links, "delay_ms": -1 }), "invalid value"),
        (json!({ "links": {}, "loss": 0.3 }), "names no link"),
    ] {
        let error = build(0, "packet", detail).err().unwrap();
        assert!(error.contains(complaint), "{error}");
    }
    let rig = Arc::new(Rig::new().await);
    let (n1, n2) = (rig.udp(1), rig.udp(2));
    let stage = Stage::new(rig.clone(), Roster::of(&*rig), Arc::new(|| 0));
    let mut loss = build(0, "packet", json!({ "links": links, "loss": 1 })).unwrap();
    let mut copies = build(1, "packet", json!({ "links": links, "duplicate": 1 })).unwrap();
    loss.inject(&stage).await.unwrap();
    copies.inject(&stage).await.unwrap();
    assert!(!loss.evidence(&stage).await.shows);
    send(&n1, 2, 1);
    assert!(soon(|| rig.count("n1->n2", "packets_lost") == 1));
    assert!(loss.heal(&stage).await.is_empty());
    assert_eq!(loss.evidence(&stage).await.value, json!({ "packets_lost": 1 }));
    assert!(loss.evidence(&stage).await.shows && !copies.evidence(&stage).await.shows);
    send(&n1, 2, 2);
    assert_eq!([receive(&n2), receive(&n2)], [2, 2]);
    assert!(copies.evidence(&stage).await.shows);
    assert!(stage.release_all().await.is_empty());
    send(&n1, 2, 3);
    send(&n1, 2, 4);
    assert_eq!([receive(&n2), receive(&n2)], [3, 4]);
}

pub(crate) async fn client_traffic_is_no_evidence_of_a_fault_between_nodes() {
    let rig = Arc::new(Rig::new().await);
    let (client, n1, _n2) = (udp(Ipv4Addr::UNSPECIFIED, 0), rig.udp(1), rig.udp(2));
    let stage = Stage::new(rig.clone(), Roster::of(&*rig), Arc::new(|| 0));
    for (kind, counter) in [("partition", "bytes_dropped"), ("delay", "bytes_delayed")] {
        let on = |links: Value| json!({ "grudge": links, "links": links, "delay_ms": 1 });
        let mut both = build(0, kind, on(json!({ "n2": ["n1", "clients"] }))).unwrap();
        let mut clients = build(1, kind, on(json!({ "n2": ["clients"] }))).unwrap();
        both.inject(&stage).await.unwrap();
        clients.inject(&stage).await.unwrap();
        send(&client, 2, 1);
        assert!(soon(|| rig.count("clients->n2", counter) > 0));
        let evidence = both.evidence(&stage).await;
        assert!(!evidence.shows && evidence.missing.contains("between nodes"), "{evidence:?}");
        assert!(clients.evidence(&stage).await.shows);
        send(&n1, 2, 2);
        assert!(soon(|| rig.count("n1->n2", counter) > 0));
        assert!(both.evidence(&stage).await.shows);
        assert!(stage.release_all().await.is_empty());
    }
}
