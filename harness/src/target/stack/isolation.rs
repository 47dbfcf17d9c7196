//! Rewrites a Compose project into a copy that shares no container, volume, port or image tag with the original. [`super::keys`]
//! refuses what cannot be isolated. [`super::networks`] and [`super::binds`] do the parts that need the engine.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, bail, ensure};
use itertools::Itertools;
use serde_json::{Value, json};

use super::images::Builds;
use super::{LABEL, entries_mut, keys, services, subnets};
use crate::spec::container_name;

/// Rewrites `project` into the copy called `name`, and returns the images that it must build.
pub(super) fn isolate(project: &mut Value, name: &str, nodes: &[&str]) -> anyhow::Result<Builds> {
    // First, since the table leaves `external` out.
    subnets::check_static_addresses(project)?;
    keys::apply(project)?;
    for node in nodes {
        check_node(project, node)?;
    }

    let builds = Builds::rename(project, name);
    replace_volumes(project, name)?;
    leave_default_bridge(project);
    keep_host_names(project);

    project["name"] = json!(name);
    let active: BTreeSet<String> = services(project).map(|(service, _)| service.clone()).collect();
    for (service, settings) in entries_mut(project, "services") {
        // Compose lists an optional dependency whose profile is off, but not that service itself.
        if let Some(needed) = settings.get_mut("depends_on").and_then(Value::as_object_mut) {
            needed.retain(|other, _| active.contains(other));
        }
        settings["labels"] = json!({ LABEL: name });
        // Another driver could send the logs elsewhere, or be one that `docker logs` cannot read.
        settings["logging"] = json!({ "driver": "json-file" });
        if is_single(settings) {
            settings["container_name"] = json!(container_name(name, service));
        }
    }
    Ok(builds)
}

/// Checks that `node` is a service with one container and a network of its own.
fn check_node(project: &Value, node: &str) -> anyhow::Result<()> {
    let settings = project["services"].get(node).with_context(|| {
        let known = services(project).map(|(name, _)| name).join(", ");
        format!("the cluster file's node {node} is no service, or its profile is not in COMPOSE_PROFILES; the services are {known}")
    })?;

    ensure!(is_single(settings), "the node {node} has replicas; give each node a service of its own");
    match settings["network_mode"].as_str() {
        None | Some("bridge") => Ok(()),
        Some(mode) => bail!("the node {node} has `network_mode: {mode}`, but needs a network of its own"),
    }
}

/// Whether a service has exactly one container.
pub(super) fn is_single(service: &Value) -> bool {
    [&service["scale"], &service["deploy"]["replicas"]]
        .iter()
        .all(|count| count.as_u64().is_none_or(|count| count == 1))
}

/// Gives the copy, whose project is called `name`, new empty volumes, also in place of external ones. A volume that stands for a
/// host's directory becomes a bind mount, whose source is copied later. Fails for a volume on other storage.
fn replace_volumes(project: &mut Value, name: &str) -> anyhow::Result<()> {
    let mut directories = BTreeMap::new();
    for (volume, settings) in entries_mut(project, "volumes") {
        let options = &settings["driver_opts"];
        let flags = options["o"].as_str().unwrap_or_default().split(',').collect_vec();

        let mut own = json!({ "name": format!("{name}_{volume}"), "labels": { LABEL: name } });
        match options["device"].as_str() {
            Some(directory) if flags.iter().any(|flag| flag.ends_with("bind")) => {
                directories.insert(volume.clone(), (directory.to_owned(), flags.contains(&"ro")));
            }
            _ if options["type"] == "tmpfs" => own["driver_opts"] = options.clone(),
            Some(_) => bail!(
                "`volumes.{volume}.driver_opts.device` would reach outside growler's copy of the stack: use a plain volume"
            ),
            None => (),
        }
        *settings = own;
    }

    for mount in mounts_mut(project).filter(|mount| mount["type"] == "volume") {
        if let Some((directory, is_read_only)) =
            mount["source"].as_str().and_then(|name| directories.get(name))
        {
            let source =
                [directory.as_str()].into_iter().chain(mount["volume"]["subpath"].as_str()).join("/");
            let is_read_only = *is_read_only || mount["read_only"] == true;
            *mount = json!({ "type": "bind", "source": source, "target": mount["target"], "read_only": is_read_only });
        }
    }
    Ok(())
}

/// The volumes and bind mounts of all services.
pub(super) fn mounts_mut(project: &mut Value) -> impl Iterator<Item = &mut Value> {
    let lists = entries_mut(project, "services")
        .filter_map(|(_, service)| service.get_mut("volumes")?.as_array_mut());
    lists.flatten()
}

/// Moves services from Docker's default bridge, which other containers share, to the project's default network.
fn leave_default_bridge(project: &mut Value) {
    let mut is_needed = false;
    for service in entries_mut(project, "services").filter_map(|(_, service)| service.as_object_mut()) {
        if service.get("network_mode").is_some_and(|mode| mode == "bridge") {
            service.remove("network_mode");
            service.insert("networks".to_owned(), json!({ "default": null }));
            is_needed = true;
        }
    }
    if is_needed && project["networks"]["default"].is_null() {
        project["networks"]["default"] = json!({});
    }
}

/// Adds as aliases the host names that a service loses with the names of its container and networks. Docker resolves the name of
/// a container, and also `NAME.NETWORK` for each of its names.
fn keep_host_names(project: &mut Value) {
    let (stack, networks) =
        (project["name"].as_str().unwrap_or_default().to_owned(), project["networks"].clone());
    for (service, settings) in entries_mut(project, "services") {
        let text = |key: &str| settings[key].as_str().map(str::to_owned);
        let container =
            text("container_name").unwrap_or_else(|| container_name(&stack, &format!("{service}-1")));
        let implied = [service.clone()].into_iter().chain(text("hostname")).collect_vec();

        for (network, attachment) in entries_mut(settings, "networks") {
            let written = attachment["aliases"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let plain = written.chain([container.as_str()]).map(str::to_owned).collect_vec();
            let domain = networks[network]["name"].as_str();
            let qualified =
                plain.iter().chain(&implied).filter_map(|name| Some(format!("{name}.{}", domain?)));
            attachment["aliases"] = plain.iter().cloned().chain(qualified).unique().collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn isolated(mut project: Value) -> anyhow::Result<Value> {
        isolate(&mut project, "copy", &["n1"]).map(|_| project)
    }

    #[test]
    fn what_cannot_be_a_node_or_be_isolated_is_refused_by_name() {
        let nfs = json!({"data": {"driver_opts": {"type": "nfs", "device": ":/data"}}});
        let pinned = json!({"networks": {"lan": {"ipv4_address": "10.0.0.2"}}});
        let cases = [
            (json!({"services": {"n1": {"network_mode": "host"}}}), "`services.n1.network_mode: host`"),
            (json!({"services": {"n1": {"network_mode": "service:other"}}}), "needs a network of its own"),
            (json!({"services": {"n1": {"deploy": {"replicas": 3}}}}), "has replicas"),
            (json!({"services": {"db": {}}}), "the services are db"),
            (json!({"services": {"n1": {}}, "volumes": nfs}), "`volumes.data.driver_opts.device`"),
            (
                json!({"services": {"n1": pinned}, "networks": {"lan": {"external": true}}}),
                "`services.n1.networks.lan.ipv4_address` needs a subnet, and growler's copy of the stack cannot use an external",
            ),
        ];
        for (project, expected) in cases {
            let error = isolated(project).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn the_copy_shares_no_name_with_the_original() {
        let copy = isolated(json!({
            "name": "mine",
            "services": {
                "n1": {
                    "build": {"context": "/source", "tags": ["db:1"]}, "image": "db", "container_name": "first",
                    "restart": "always", "ports": [{"target": 8000, "published": "8000"}], "networks": {"back": null},
                    "volumes": [{"type": "volume", "source": "disk", "target": "/disk", "volume": {"subpath": "n1"}}],
                },
                "n2": {"image": "db", "network_mode": "bridge", "depends_on": {"n1": {}, "off": {"required": false}}},
            },
            "networks": {"back": {"name": "dbnet"}},
            "volumes": {
                "data": {"name": "precious", "external": true},
                "disk": {"driver_opts": {"type": "none", "o": "bind", "device": "/srv/disk"}},
            },
        }))
        .unwrap();

        let [n1, n2] = ["n1", "n2"].map(|name| &copy["services"][name]);
        assert_eq!([&n1["image"], &n2["image"]], ["copy-image-0"; 2]);
        assert_eq!(n1["container_name"], "copy-n1");
        assert!(n1["restart"].is_null() && n1["ports"].is_null() && n1["build"]["tags"].is_null());
        assert_eq!(n1["networks"]["back"]["aliases"], json!(["first", "first.dbnet", "n1.dbnet"]));
        assert_eq!(n2["networks"]["default"]["aliases"], json!(["mine-n2-1"]));
        assert!(n2["network_mode"].is_null() && copy["networks"]["default"].is_object());
        assert_eq!(n2["depends_on"], json!({"n1": {}}));
        assert_eq!(
            n1["volumes"][0],
            json!({"type": "bind", "source": "/srv/disk/n1", "target": "/disk", "read_only": false})
        );
        assert_eq!(copy["volumes"]["data"], json!({"name": "copy_data", "labels": {LABEL: "copy"}}));
    }
}
