//! Creates the networks of a copy, and pins the addresses of its services. A restarted container would otherwise take the lowest
//! free address, which may have been another node's.
//!
//! The *copy* is the throw-away copy of the user's Compose project (*stack*) that a run tests.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, TcpListener};

use anyhow::{Context, ensure};
use itertools::Itertools;
use serde_json::{Value, json};

use super::isolation::is_single;
use super::subnets::ranges;
use super::{LABEL, entries_mut, firewall};
use crate::docker::{Docker, docker};

/// The most attempts to create a network with a free subnet, which a concurrent run may take first.
const ATTEMPTS: usize = 5;

/// The options of a network's driver that the copy keeps. The others concern the host's side of the bridge.
const DRIVER_OPTIONS: [&str; 2] = ["com.docker.network.driver.mtu", "com.docker.network.bridge.enable_icc"];

/// Creates the networks of the copy called `name`, and rewrites `project` to use them with fixed addresses. Unless it
/// `allows_outside` connections, they lead nowhere else. Returns the address of each service in its first network.
pub(super) async fn create(
    project: &mut Value,
    name: &str,
    allows_outside: bool,
) -> anyhow::Result<BTreeMap<String, Ipv4Addr>> {
    if !allows_outside {
        firewall::install(name).await?;
    }

    // Those with fixed subnets come first, or Docker could choose one of these for another network.
    let networks =
        entries_mut(project, "networks").sorted_by_key(|(_, settings)| !has_fixed_subnet(settings));
    let mut pools = BTreeMap::new();
    for (index, (network, settings)) in networks.enumerate() {
        let own_name = format!("{name}_{network}");
        let mut options = kept_options(settings);
        options.push(format!("--label={LABEL}={name}"));
        options
            .push(format!("--opt=com.docker.network.bridge.name={}{index}", firewall::bridge_prefix(name)));
        options.extend((settings["internal"] == true).then(|| "--internal".to_owned()));

        let pool = create_one(&own_name, &options, settings).await;
        pools.insert(network.clone(), pool.with_context(|| format!("the network {network}"))?);
        *settings = json!({ "name": own_name, "external": true });
    }
    pin_addresses(project, pools)
}

async fn create_one(network: &str, options: &[String], settings: &Value) -> anyhow::Result<Pool> {
    let command = || docker("network create").args([network]).args(options);
    if has_fixed_subnet(settings) {
        // The services' commands and files may hold addresses from this subnet, so it cannot be replaced.
        command().run().await.context("cannot create it with its `ipam`")?;
    } else {
        create_with_free_subnet(network, command).await?;
    }

    let pool = inspect(network).await?;
    // This rules out Docker Desktop, and rootless and remote engines. Their addresses could lead to somebody else's servers.
    ensure!(
        pool.gateway.is_some_and(|gateway| TcpListener::bind((gateway, 0)).is_ok()),
        "growler cannot reach it; `compose` needs an engine that runs as root on this machine"
    );
    Ok(pool)
}

fn has_fixed_subnet(settings: &Value) -> bool {
    ranges(settings).iter().any(|range| Pool::of(range).is_some())
}

/// The options of `docker network create` for the settings that the copy keeps.
fn kept_options(settings: &Value) -> Vec<String> {
    let mut options = Vec::from_iter((settings["enable_ipv6"] == true).then(|| "--ipv6".to_owned()));
    for key in DRIVER_OPTIONS {
        options.extend(settings["driver_opts"][key].as_str().map(|value| format!("--opt={key}={value}")));
    }
    for range in ranges(settings) {
        for (key, option) in [("subnet", "--subnet"), ("gateway", "--gateway"), ("ip_range", "--ip-range")] {
            options.extend(range[key].as_str().map(|value| format!("{option}={value}")));
        }
    }
    options
}

/// Creates `network` with an explicit free subnet. `command` builds its `docker network create`. Only Docker knows which subnets
/// are free, but it allows fixed addresses only in an explicit one, so the network is created, removed and created again.
async fn create_with_free_subnet(network: &str, command: impl Fn() -> Docker) -> anyhow::Result<()> {
    let mut attempts = 1;
    loop {
        command().run().await?;
        let pool = inspect(network).await?;
        docker("network rm").args([network]).run().await?;

        match command().args([format!("--subnet={}/{}", pool.base, pool.prefix)]).run().await {
            Err(_) if attempts < ATTEMPTS => attempts += 1,
            created => return created.map(drop),
        }
    }
}

async fn inspect(network: &str) -> anyhow::Result<Pool> {
    let inspected = docker("network inspect").args([network]).json().await?;
    let ranges = inspected[0]["IPAM"]["Config"].as_array().into_iter().flatten();
    let mut pools = ranges
        .filter_map(|range| Pool::of(&json!({ "subnet": range["Subnet"], "gateway": range["Gateway"] })));
    pools.next().context("it has no IPv4 subnet")
}

/// An IPv4 subnet, and the addresses that are taken in it.
struct Pool {
    base: Ipv4Addr,
    prefix: u32,
    gateway: Option<Ipv4Addr>,
    taken: BTreeSet<Ipv4Addr>,
}

impl Pool {
    fn of(range: &Value) -> Option<Self> {
        let (base, prefix) = range["subnet"].as_str()?.split_once('/')?;
        let base: Ipv4Addr = base.parse().ok()?;
        let prefix = prefix.parse().ok().filter(|prefix| (1..=30).contains(prefix))?;
        let gateway = range["gateway"].as_str().and_then(|gateway| gateway.parse().ok());
        let gateway = gateway.or_else(|| base.to_bits().checked_add(1).map(Ipv4Addr::from_bits));
        Some(Self { base, prefix, gateway, taken: gateway.into_iter().collect() })
    }

    /// Takes the highest free address. Docker gives the lowest ones to containers that are not pinned.
    fn take(&mut self) -> Option<Ipv4Addr> {
        let broadcast = self.base.to_bits() | (u32::MAX >> self.prefix);
        let mut addresses = (self.base.to_bits() + 1..broadcast).rev().map(Ipv4Addr::from_bits);
        addresses.find(|address| self.taken.insert(*address))
    }
}

fn static_address(attachment: &Value) -> Option<Ipv4Addr> {
    attachment["ipv4_address"].as_str()?.parse().ok()
}

fn pin_addresses(
    project: &mut Value,
    mut pools: BTreeMap<String, Pool>,
) -> anyhow::Result<BTreeMap<String, Ipv4Addr>> {
    for (_, service) in entries_mut(project, "services") {
        for (network, attachment) in entries_mut(service, "networks") {
            if let Some(pool) = pools.get_mut(network) {
                pool.taken.extend(static_address(attachment));
            }
        }
    }

    let mut addresses = BTreeMap::new();
    for (name, service) in entries_mut(project, "services").filter(|(_, service)| is_single(service)) {
        for (network, attachment) in entries_mut(service, "networks") {
            let address = static_address(attachment).or_else(|| pools.get_mut(network)?.take());
            let address =
                address.with_context(|| format!("the network {network} has no free address for {name}"))?;
            attachment["ipv4_address"] = json!(address);
            addresses.entry(name.clone()).or_insert(address);
        }
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pinned_addresses_avoid_static_ones_and_the_gateway() {
        let mut project = json!({"services": {
            "a": {"networks": {"net": null}},
            "b": {"networks": {"net": {"ipv4_address": "10.0.0.5"}}},
            "c": {"networks": {"net": null}},
            "workers": {"scale": 2, "networks": {"net": null}},
        }});
        let pool = Pool::of(&json!({"subnet": "10.0.0.0/29", "gateway": "10.0.0.6"})).unwrap();

        let addresses = pin_addresses(&mut project, [("net".to_owned(), pool)].into()).unwrap();
        assert_eq!(json!(addresses), json!({"a": "10.0.0.4", "b": "10.0.0.5", "c": "10.0.0.3"}));
        assert_eq!(project["services"]["c"]["networks"]["net"]["ipv4_address"], "10.0.0.3");
    }
}
