//! The text of a node's nftables table, and its counters.
//!
//! Every rule that leads to a drop matches a set whose elements time out. So the kernel ends a fault that nobody renews.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::Value;

use crate::agent::protocol::{Filter, Loss};
use crate::agent::traffic::{Dropped, Flow, Port};

/// The resolution of a probability.
const SCALE: f64 = 1_000_000.0;
/// The most pairs of ports that a table counts for a peer and protocol. Further ones are dropped all the same.
const FLOWS_MAX: usize = 1024;

/// Deletes the table, whether or not it exists.
pub(super) fn removal(table: &str) -> String {
    format!("add table inet {table}\ndelete table inet {table}\n")
}

/// Replaces the table, in one transaction.
pub(super) fn replacement(table: &str, filter: &Filter, timeout: Duration) -> String {
    let seconds = timeout.as_secs_f64().ceil();
    let mut objects = Vec::new();
    // Like ARP, neighbour discovery must work, or senders get errors instead of silence.
    let mut rules = vec!["icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept".to_owned()];

    for port in &filter.spared_ports {
        rules.push(format!("tcp dport {port} accept"));
        rules.push(format!("tcp sport {port} accept"));
    }

    for (index, rule) in filter.rules.iter().enumerate() {
        let sample = match rule.loss {
            Loss::Total => String::new(),
            Loss::Random(loss) if loss >= 1.0 => String::new(),
            Loss::Random(loss) => format!("numgen random mod {SCALE} < {} ", (loss * SCALE).floor()),
        };
        objects.push(dropping_chain(index));

        for (number, address) in rule.addresses.iter().enumerate() {
            let set = format!("peer{index}_{number}");
            let (protocol, kind) = match address {
                IpAddr::V4(_) => ("ip", "ipv4_addr"),
                IpAddr::V6(_) => ("ip6", "ipv6_addr"),
            };
            objects.push(format!(
                "set {set} {{ type {kind}; flags timeout; elements = {{ {address} timeout {seconds}s }}; }}"
            ));
            rules.push(format!("{protocol} saddr @{set} {sample}goto peer{index}"));
        }
    }

    format!(
        "{}table inet {table} {{\n{}\nchain input {{\ntype filter hook input priority -10; policy accept;\n{}\n}}\n}}\n",
        removal(table),
        objects.join("\n"),
        rules.join("\n"),
    )
}

/// Counts a peer's packets by their ports, and drops them.
fn dropping_chain(index: usize) -> String {
    let mut sets = Vec::new();
    let mut rules = Vec::new();
    for protocol in ["tcp", "udp"] {
        let set = format!("{protocol}_{index}");
        sets.push(format!(
            "set {set} {{ type inet_service . inet_service; flags dynamic; size {FLOWS_MAX}; }}"
        ));
        rules.push(format!("add @{set} {{ {protocol} sport . {protocol} dport counter }}"));
    }
    format!("{}\nchain peer{index} {{\n{}\ndrop\n}}", sets.join("\n"), rules.join("\n"))
}

/// The counters in nft's JSON listing of this filter's table.
pub(super) fn dropped(filter: &Filter, listing: &Value) -> Vec<Dropped> {
    let mut all = Vec::new();
    for object in listing["nftables"].as_array().into_iter().flatten() {
        let set = &object["set"];
        let elements = set["elem"].as_array().into_iter().flatten();
        all.extend(
            elements.filter_map(|element| parse_element(filter, set["name"].as_str()?, &element["elem"])),
        );
    }
    all
}

fn parse_element(filter: &Filter, set: &str, element: &Value) -> Option<Dropped> {
    let (protocol, index) = set.split_once('_')?;
    let port = match protocol {
        "tcp" => Port::Tcp,
        "udp" => Port::Udp,
        _ => return None,
    };
    let rule = filter.rules.get(index.parse::<usize>().ok()?)?;
    let [source, destination] =
        serde_json::from_value::<[u16; 2]>(element["val"]["concat"].clone()).ok()?.map(port);

    let is_cut = rule.loss == Loss::Total;
    let amount = element["counter"][if is_cut { "bytes" } else { "packets" }].as_u64()?;
    Some(Dropped { flow: Flow { peer: rule.peer.clone(), source, destination, is_cut }, amount })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::agent::protocol::PeerRule;

    fn filter() -> Filter {
        let rule = |peer: &str, address: &str, loss| PeerRule {
            peer: peer.to_owned(),
            addresses: [address.parse().unwrap()].into(),
            loss,
        };
        let rules = vec![rule("a", "192.0.2.1", Loss::Total), rule("b", "2001:db8::1", Loss::Random(0.25))];
        Filter { rules, spared_ports: [2222].into() }
    }

    #[test]
    fn every_drop_expires_and_follows_the_spared_ports() {
        let text = replacement("t", &filter(), Duration::from_millis(2500));

        assert_eq!(text.matches(" timeout 3s ").count(), 2);
        assert!(text.lines().filter(|line| line.contains("goto")).all(|line| line.contains(" saddr @")));
        assert!(text.rfind("2222 accept").unwrap() < text.find("goto").unwrap());
        assert!(text.rfind("drop").unwrap() < text.find("hook").unwrap());
        assert!(text.contains("ip6 saddr @peer1_0 numgen random mod 1000000 < 250000 "));
    }

    #[test]
    fn a_cut_counts_bytes_and_a_loss_packets() {
        let element = json!({ "val": { "concat": [1, 2] }, "counter": { "packets": 2, "bytes": 90 } });
        let sets = ["tcp_0", "udp_1", "peer0_0"]
            .map(|name| json!({ "set": { "name": name, "elem": [{ "elem": element }] } }));

        let all = dropped(&filter(), &json!({ "nftables": sets }));
        let found: Vec<_> =
            all.iter().map(|one| (one.flow.peer.as_str(), one.flow.destination, one.amount)).collect();
        assert_eq!(found, [("a", Port::Tcp(2), 90), ("b", Port::Udp(2), 2)]);
    }
}
