//! Rewrites a Compose project into a copy that shares no container, volume, port or image tag with the original. What cannot be
//! isolated is refused. [`super::networks`] and [`super::binds`] do the parts that need the engine.

use std::collections::BTreeMap;

use anyhow::{Context, bail, ensure};
use itertools::Itertools;
use serde_json::{Value, json};

use super::{LABEL, entries_mut, services};
use crate::spec::container_name;

/// The keys of a service that the copy drops. Labels would tell the user's own proxies and watchers to act on the copy, and a
/// logging driver could send its logs elsewhere.
const DROPPED: [&str; 6] = ["ports", "restart", "labels", "label_file", "logging", "profiles"];

pub(super) fn isolate(project: &mut Value, name: &str, nodes: &[&str]) -> anyhow::Result<()> {
    for node in nodes {
        check_node(project, node)?;
    }
    for (service, settings) in services(project) {
        if let Some(what) = shared_resource(settings) {
            bail!("the service {service} has {what}, which a copy of the stack cannot have to itself");
        }
    }

    let original = project["name"].as_str().unwrap_or_default().to_owned();
    project["name"] = json!(name);
    if project["networks"]["default"].is_null()
        && services(project).any(|(_, one)| one["network_mode"] == "bridge")
    {
        project["networks"]["default"] = json!({});
    }
    replace_volumes(project, name)?;
    rename_built_images(project, name);
    for (service, settings) in entries_mut(project, "services") {
        keep_host_names(settings, &container_name(&original, &format!("{service}-1")));
        detach_service(settings, name, service);
    }
    Ok(())
}

/// Checks that `node` is a service with one container, and that any `network_mode` is `bridge` or `host`. The latter is rejected
/// later, by `shared_resource`.
fn check_node(project: &Value, node: &str) -> anyhow::Result<()> {
    let settings = project["services"].get(node).with_context(|| {
        let known = services(project).map(|(name, _)| name).join(", ");
        format!("the cluster file's node {node} is no service, or its profile is not in COMPOSE_PROFILES; the services are {known}")
    })?;

    ensure!(is_single(settings), "the node {node} has replicas; give each node a service of its own");
    match settings["network_mode"].as_str() {
        None | Some("bridge" | "host") => Ok(()),
        Some(mode) => bail!("the node {node} has `network_mode: {mode}`, but needs a network of its own"),
    }
}

/// Whether a service has exactly one container.
pub(super) fn is_single(service: &Value) -> bool {
    [&service["scale"], &service["deploy"]["replicas"]]
        .iter()
        .all(|count| count.as_u64().is_none_or(|count| count == 1))
}

/// The first setting through which a service reaches the host or containers outside the project, quoted for an error message.
/// `None` if it has none.
fn shared_resource(service: &Value) -> Option<String> {
    let is_foreign = |mode: &str| mode == "host" || mode.starts_with("container:");
    for key in ["network_mode", "pid", "ipc"] {
        if let Some(mode) = service[key].as_str().filter(|mode| is_foreign(mode)) {
            return Some(format!("`{key}: {mode}`"));
        }
    }

    let mut donors = service["volumes_from"].as_array().into_iter().flatten().filter_map(Value::as_str);
    if let Some(donor) = donors.find(|donor| donor.starts_with("container:")) {
        return Some(format!("`volumes_from: {donor}`"));
    }
    // The original stack may listen on the host's ports.
    if service["extra_hosts"].to_string().contains("host-gateway") {
        return Some("`host-gateway` in `extra_hosts`".to_owned());
    }

    let is_set =
        |key: &&str| service.get(*key).is_some_and(|value| *value != json!([]) && *value != json!(false));
    ["devices", "privileged", "external_links", "use_api_socket", "provider"]
        .into_iter()
        .find(is_set)
        .map(|key| format!("`{key}`"))
}

/// Gives the copy, whose project is called `name`, new empty volumes, also in place of external ones. A volume that stands for a
/// host's directory becomes a bind mount, whose source is copied later. Fails for a volume on other storage.
fn replace_volumes(project: &mut Value, name: &str) -> anyhow::Result<()> {
    let mut directories = BTreeMap::new();
    for (volume, settings) in entries_mut(project, "volumes") {
        let options = &settings["driver_opts"];
        let is_local = settings["driver"].as_str().is_none_or(|driver| driver == "local");
        let is_bind =
            options["o"].as_str().is_some_and(|flags| flags.split(',').any(|flag| flag.ends_with("bind")));

        let mut own = json!({ "name": format!("{name}_{volume}"), "labels": { LABEL: name } });
        if is_local && is_bind {
            directories.insert(volume.clone(), options["device"].clone());
        } else if is_local && options["type"] == "tmpfs" {
            own["driver_opts"] = options.clone();
        } else if !is_local || options.get("device").is_some() {
            bail!("the volume {volume} is on other storage, which a copy of the stack cannot have to itself");
        }
        *settings = own;
    }

    for mount in mounts_mut(project).filter(|mount| mount["type"] == "volume") {
        if let Some(directory) = mount["source"].as_str().and_then(|volume| directories.get(volume)) {
            let is_read_only = mount["read_only"] == true;
            *mount = json!({ "type": "bind", "source": directory, "target": mount["target"], "read_only": is_read_only });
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

/// Gives the images that the project builds new tags that begin with `name`, the copy's project name. The copy then builds them
/// anew from the current source, and leaves the user's tags alone.
fn rename_built_images(project: &mut Value, name: &str) {
    let mut renamed = BTreeMap::new();
    for (index, (_, service)) in entries_mut(project, "services").enumerate() {
        let Some(build) = service.get_mut("build").and_then(Value::as_object_mut) else { continue };
        build.remove("tags");
        build.remove("cache_to");

        let tag = format!("{name}-image-{index}");
        if let Some(original) = service["image"].as_str() {
            renamed.insert(original.to_owned(), tag.clone());
        }
        service["image"] = json!(tag);
        service["pull_policy"] = json!("never");
    }

    // A service may use the image that another one builds.
    for (_, service) in entries_mut(project, "services") {
        if let Some(tag) = service["image"].as_str().and_then(|image| renamed.get(image)) {
            service["image"] = json!(tag);
            service["pull_policy"] = json!("never");
        }
    }
}

/// Adds the name of the service's original container as a network alias, since peers may use it. That name is `default_name`
/// unless the file sets one. It also moves a service from Docker's default bridge to the project's default network.
fn keep_host_names(service: &mut Value, default_name: &str) {
    // Docker's default bridge is shared with other containers, and has no fixed addresses.
    if service["network_mode"] == "bridge" {
        service["networks"] = json!({ "default": null });
        remove(service, "network_mode");
    }

    let name = json!(service["container_name"].as_str().unwrap_or(default_name));
    for (_, attachment) in entries_mut(service, "networks") {
        let mut aliases = attachment["aliases"].as_array().cloned().unwrap_or_default();
        if !aliases.contains(&name) {
            aliases.push(name.clone());
        }
        attachment["aliases"] = json!(aliases);
    }
}

fn detach_service(settings: &mut Value, project: &str, service: &str) {
    for key in DROPPED {
        remove(settings, key);
    }
    if let Some(deploy) = settings.get_mut("deploy") {
        remove(deploy, "restart_policy");
    }

    settings["labels"] = json!({ LABEL: project });
    // The engine's default driver may be one that `docker logs` cannot read.
    settings["logging"] = json!({ "driver": "json-file" });
    if is_single(settings) {
        settings["container_name"] = json!(container_name(project, service));
    }
}

fn remove(object: &mut Value, key: &str) {
    if let Some(object) = object.as_object_mut() {
        object.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn isolated(mut project: Value) -> anyhow::Result<Value> {
        isolate(&mut project, "copy", &["n1"]).map(|()| project)
    }

    #[test]
    fn what_cannot_be_isolated_is_refused_by_name() {
        let cases = [
            (json!({"network_mode": "host"}), "`network_mode: host`"),
            (json!({"network_mode": "service:other"}), "needs a network of its own"),
            (json!({"pid": "host"}), "`pid: host`"),
            (json!({"ipc": "container:db"}), "`ipc: container:db`"),
            (json!({"volumes_from": ["container:db"]}), "`volumes_from: container:db`"),
            (json!({"extra_hosts": ["peer=host-gateway"]}), "`host-gateway`"),
            (json!({"devices": ["/dev/sdb:/dev/sdb"]}), "`devices`"),
            (json!({"deploy": {"replicas": 3}}), "has replicas"),
        ];
        for (service, expected) in cases {
            let error = isolated(json!({"services": {"n1": service}})).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }

        let on_nfs = json!({"services": {"n1": {}}, "volumes": {"data": {"driver_opts": {"type": "nfs", "device": ":/data"}}}});
        assert!(isolated(on_nfs).unwrap_err().to_string().contains("the volume data"));
        assert!(
            isolated(json!({"services": {"db": {}}}))
                .unwrap_err()
                .to_string()
                .ends_with("the services are db")
        );
    }

    #[test]
    fn the_copy_shares_no_name_with_the_original() {
        let copy = isolated(json!({
            "name": "mine",
            "services": {
                "n1": {
                    "build": {"context": "/source", "tags": ["db:1"]}, "image": "db", "container_name": "first",
                    "restart": "always", "ports": [{"target": 8000, "published": "8000"}], "networks": {"default": null},
                    "volumes": [{"type": "volume", "source": "disk", "target": "/disk"}],
                },
                "n2": {"image": "db", "network_mode": "bridge"},
            },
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
        assert_eq!(n1["networks"]["default"]["aliases"], json!(["first"]));
        assert_eq!(n2["networks"]["default"]["aliases"], json!(["mine-n2-1"]));
        assert_eq!(
            n1["volumes"][0],
            json!({"type": "bind", "source": "/srv/disk", "target": "/disk", "read_only": false})
        );
        assert_eq!(copy["volumes"]["data"], json!({"name": "copy_data", "labels": {LABEL: "copy"}}));
    }
}
