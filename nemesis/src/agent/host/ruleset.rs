//! The text of a node's nftables table, and its counters.
//!
//! Every rule that drops matches a set whose elements time out. So the kernel ends a fault that nobody renews.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::Value;

use crate::agent::protocol::{Counters, Filter, Loss};

/// The resolution of a probability.
const SCALE: f64 = 1_000_000.0;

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
        objects.push(format!("counter peer{index} {{ }}"));

        for (number, address) in rule.addresses.iter().enumerate() {
            let set = format!("peer{index}_{number}");
            let (protocol, kind) = match address {
                IpAddr::V4(_) => ("ip", "ipv4_addr"),
                IpAddr::V6(_) => ("ip6", "ipv6_addr"),
            };
            objects.push(format!(
                "set {set} {{ type {kind}; flags timeout; elements = {{ {address} timeout {seconds}s }}; }}"
            ));
            rules.push(format!("{protocol} saddr @{set} {sample}counter name peer{index} drop"));
        }
    }

    format!(
        "{}table inet {table} {{\n{}\nchain input {{\ntype filter hook input priority -10; policy accept;\n{}\n}}\n}}\n",
        removal(table),
        objects.join("\n"),
        rules.join("\n"),
    )
}

/// Adds the counters in nft's JSON listing of this filter's table.
pub(super) fn add_counters(totals: &mut Counters, filter: &Filter, listing: &Value) {
    for object in listing["nftables"].as_array().into_iter().flatten() {
        let counter = &object["counter"];
        let Some(rule) = rule_index(counter).and_then(|index| filter.rules.get(index)) else { continue };
        let (name, field) = match rule.loss {
            Loss::Total => ("bytes_dropped", "bytes"),
            Loss::Random(_) => ("packets_lost", "packets"),
        };

        let total = totals.entry(rule.peer.clone()).or_default().entry(name.to_owned()).or_default();
        *total += counter[field].as_u64().unwrap_or(0);
    }
}

fn rule_index(counter: &Value) -> Option<usize> {
    counter["name"].as_str()?.strip_prefix("peer")?.parse().ok()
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
        assert!(text.lines().filter(|line| line.ends_with("drop")).all(|line| line.contains(" saddr @")));
        assert!(text.rfind("2222 accept").unwrap() < text.find("drop").unwrap());
        assert!(text.contains("ip6 saddr @peer1_0 numgen random mod 1000000 < 250000 "));
    }

    #[test]
    fn a_cut_counts_bytes_and_a_loss_packets() {
        let counters =
            ["peer0", "peer1"].map(|name| json!({ "counter": { "name": name, "packets": 2, "bytes": 90 } }));
        let mut totals = Counters::new();

        add_counters(&mut totals, &filter(), &json!({ "nftables": counters }));
        assert_eq!(json!(totals), json!({ "a": { "bytes_dropped": 90 }, "b": { "packets_lost": 2 } }));
    }
}
