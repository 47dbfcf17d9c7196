//! Checks that a copy can have the static addresses and fixed subnets of its stack.
//!
//! The *copy* is the throw-away copy of the user's Compose project (*stack*) that a run tests. It keeps these addresses, since the
//! services' commands and files may hold them. Docker gives a subnet to only one network.

use anyhow::bail;
use ipnet::IpNet;
use serde_json::Value;

use super::{LABEL, services};
use crate::docker::docker;

/// The entries of a network's `ipam.config`.
pub(super) fn ranges(settings: &Value) -> &[Value] {
    settings["ipam"]["config"].as_array().map_or(&[], Vec::as_slice)
}

fn networks(owner: &Value) -> impl Iterator<Item = (&String, &Value)> {
    owner["networks"].as_object().into_iter().flatten()
}

fn parse(subnet: &Value) -> Option<IpNet> {
    subnet.as_str()?.parse().ok()
}

/// The key of the first static address in a network.
fn static_address(project: &Value, network: &str) -> Option<String> {
    services(project).find_map(|(service, settings)| {
        let attachment = &settings["networks"][network];
        let key = ["ipv4_address", "ipv6_address"].into_iter().find(|key| attachment[key].is_string())?;
        Some(format!("services.{service}.networks.{network}.{key}"))
    })
}

/// Fails for a static address in a network whose subnet the file does not give, such as an external one.
pub(super) fn check_static_addresses(project: &Value) -> anyhow::Result<()> {
    for (network, settings) in networks(project).filter(|(_, settings)| ranges(settings).is_empty()) {
        let Some(key) = static_address(project, network) else { continue };
        if settings["external"] == true {
            bail!(
                "`{key}` needs a subnet, and growler's copy of the stack cannot use an external network: in a second file, set \
                 `networks.{network}` to `!override {{ipam: {{config: [{{subnet: SUBNET}}]}}}}`, with the subnet of that address"
            );
        }
        bail!("`{key}` needs a subnet: add the one of that address to `networks.{network}.ipam.config`");
    }
    Ok(())
}

/// The engine's networks, as `docker network inspect` describes them. Empty if the project has no fixed subnet.
pub(super) async fn existing(project: &Value) -> anyhow::Result<Vec<Value>> {
    let mut all = Vec::new();
    if networks(project).any(|(_, settings)| !ranges(settings).is_empty()) {
        for id in docker("network ls --quiet").words().await? {
            // It may have been removed since.
            all.extend(docker("network inspect").args([id]).json().await.map(|mut found| found[0].take()));
        }
    }
    Ok(all)
}

/// Whether one of the engine's networks belongs to a copy.
pub(super) fn is_of_copy(network: &Value) -> bool {
    network["Labels"][LABEL].is_string()
}

/// Fails if a fixed subnet of the project overlaps that of an `existing` network.
pub(super) fn check_free(project: &Value, existing: &[Value]) -> anyhow::Result<()> {
    for (network, settings) in networks(project) {
        for subnet in ranges(settings).iter().filter_map(|range| parse(&range["subnet"])) {
            let Some((other, taken)) =
                existing.iter().find_map(|other| Some((other, overlap(other, subnet)?)))
            else {
                continue;
            };
            let name = other["Name"].as_str().unwrap_or_default();
            let alternative = match static_address(project, network) {
                Some(_) => String::new(),
                None => format!(", or remove `networks.{network}.ipam` if nothing needs that subnet"),
            };
            bail!(
                "`networks.{network}.ipam` has the subnet {subnet}, which overlaps {taken} of Docker's network {name}: {}{alternative}",
                remedy(other, name)
            );
        }
    }
    Ok(())
}

/// The subnet of one of the engine's networks that overlaps `subnet`.
fn overlap(network: &Value, subnet: IpNet) -> Option<IpNet> {
    let mut subnets =
        network["IPAM"]["Config"].as_array()?.iter().filter_map(|range| parse(&range["Subnet"]));
    subnets.find(|other| other.contains(&subnet) || subnet.contains(other))
}

/// How to avoid the subnet of one of the engine's networks.
fn remedy(network: &Value, name: &str) -> String {
    match network["Labels"]["com.docker.compose.project"].as_str() {
        // After `docker compose down`, the next `up` would make new anonymous volumes, where many images keep their data.
        Some(stack) => format!(
            "run `docker compose --project-name {stack} stop` and `docker network rm {name}` \
             (`docker compose up --force-recreate` then restarts that stack with its volumes)"
        ),
        None if is_of_copy(network) => "wait for the end of the run that uses it".to_owned(),
        // Docker's default network cannot be removed.
        None if name == "bridge" => "move the stack's addresses to another subnet".to_owned(),
        None => format!("stop its containers, and run `docker network rm {name}`"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn project(attachment: &Value, network: &Value) -> Value {
        json!({"services": {"db": {"networks": {"lan": attachment}}}, "networks": {"lan": network}})
    }

    #[test]
    fn only_the_advice_for_an_external_network_mentions_one() {
        let pinned = json!({"ipv4_address": "10.0.0.2"});
        for (network, step) in [
            (
                json!({"external": true}),
                "external network: in a second file, set `networks.lan` to `!override",
            ),
            (json!({"ipam": {}}), "subnet: add the one of that address to `networks.lan.ipam.config`"),
        ] {
            let error = check_static_addresses(&project(&pinned, &network)).unwrap_err().to_string();
            assert!(
                error.starts_with("`services.db.networks.lan.ipv4_address`") && error.contains(step),
                "{error}"
            );
        }
    }

    #[test]
    fn a_taken_subnet_names_its_network_and_a_step_that_frees_it() {
        let lan = json!({"ipam": {"config": [{"subnet": "10.0.1.0/24"}, {"subnet": "fd00::/64"}]}});
        let pinned = json!({"ipv4_address": "10.0.1.2"});
        let of_stack = json!({"com.docker.compose.project": "mine"});
        for (attachment, subnet, labels, end) in [
            (
                &pinned,
                "10.0.0.0/16",
                json!({}),
                Some(
                    "10.0.0.0/16 of Docker's network other: stop its containers, and run `docker network rm other`",
                ),
            ),
            (
                &pinned,
                "10.0.1.128/25",
                of_stack.clone(),
                Some(
                    "`docker compose --project-name mine stop` and `docker network rm other` \
                      (`docker compose up --force-recreate` then restarts that stack with its volumes)",
                ),
            ),
            (&pinned, "fd00::/48", json!({LABEL: "growler-1"}), Some("the run that uses it")),
            (
                &Value::Null,
                "10.0.1.0/24",
                of_stack,
                Some("or remove `networks.lan.ipam` if nothing needs that subnet"),
            ),
            (&pinned, "10.0.2.0/24", json!({}), None),
        ] {
            let other = json!({"Name": "other", "Labels": labels, "IPAM": {"Config": [{"Subnet": subnet}]}});
            let error = check_free(&project(attachment, &lan), &[other]).err().map(|e| e.to_string());
            assert_eq!(error.is_some(), end.is_some(), "{subnet}");
            assert!(error.iter().zip(end).all(|(error, end)| error.ends_with(end)), "{error:?}");
        }
    }
}
