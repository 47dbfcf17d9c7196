//! Drafts a cluster file for a compose file. It guesses which services are nodes, and on which port they serve clients.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::anyhow;
use itertools::Itertools;
use serde_json::{Map, Value, json};

use crate::docker::{block_on, read_project};
use crate::terminal::print_lines;

/// The port of DynamoDB Local, ScyllaDB's Alternator and most emulators.
const USUAL_PORT: u64 = 8000;

pub(in crate::spec::cluster) fn is_compose_file(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml")
}

/// Prints a draft for the compose file at `path` on standard output, and returns an error that says what to do with it. If the
/// compose file cannot be read, it returns that error instead.
pub(in crate::spec::cluster) fn print_draft(path: &Path) -> anyhow::Error {
    let project = match block_on(read_project(path)) {
        Ok(project) => project,
        Err(e) => return e,
    };

    print_lines(draft(path, project["services"].as_object().unwrap_or(&Map::new())));
    anyhow!(
        "{} is a compose file, so growler printed a cluster file for it. Save that in this directory as cluster.toml, check \
         its nodes, its port and whether it needs a `client`, and use `--cluster cluster.toml`",
        path.display()
    )
}

fn draft(path: &Path, services: &Map<String, Value>) -> Vec<String> {
    let (nodes, why) = guess_nodes(services);
    let (port, remark) = guess_port(nodes.iter().flat_map(|node| ports(&services[*node])).unique().collect());
    let mut lines = vec![
        format!("compose = {}", json!(path.to_string_lossy())),
        "# client = \"./my-client\"  # needed unless the nodes speak DynamoDB's protocol".to_owned(),
        String::new(),
        "[node]".to_owned(),
        format!("# The port inside the container on which clients connect. A guess: {remark}."),
        format!("ports = {{ client = {port} }}"),
        String::new(),
        format!("# The nodes, which get faults and requests. A guess: {why}."),
    ];
    lines.extend(nodes.iter().map(|node| section(node)));

    let others = services.iter().filter(|(name, _)| !nodes.contains(&name.as_str()));
    let (jobs, others): (Vec<_>, Vec<_>) = others.partition(|(name, _)| is_job(services, name));
    if !others.is_empty() {
        lines.push(String::new());
        lines.push(
            "# These services get no faults. Uncomment each that holds data or decides who leads.".to_owned(),
        );
        lines.push("# With `clients = false`, a node gets faults but no requests.".to_owned());
    }
    for (name, service) in others {
        let remark = if has_writable_mount(service) { "  # has a writable volume" } else { "" };
        lines.extend([format!("# {}{remark}", section(name)), "# clients = false".to_owned()]);
    }
    if !jobs.is_empty() {
        let names = jobs.iter().map(|(name, _)| name).join(", ");
        lines.extend([
            String::new(),
            format!("# These services run only once, and cannot be nodes: {names}."),
        ]);
    }
    lines
}

/// Chooses among the `ports` that the nodes publish or expose, and says why.
fn guess_port(mut ports: Vec<u64>) -> (u64, String) {
    let Some(&first) = ports.first() else {
        return (USUAL_PORT, "the nodes publish none, and DynamoDB's emulators use this one".to_owned());
    };
    let (port, why) = match ports.len() {
        1 => return (first, "the only one that the nodes publish or expose".to_owned()),
        _ if ports.contains(&USUAL_PORT) => (USUAL_PORT, "DynamoDB's emulators use this one"),
        _ => (first, "the first that the nodes publish or expose"),
    };
    ports.retain(|other| *other != port);
    (port, format!("{why}; they also have {}", ports.iter().join(", ")))
}

fn section(service: &str) -> String {
    if service.contains('.') { format!("[nodes.\"{service}\"]") } else { format!("[nodes.{service}]") }
}

/// Whether another service waits for this one to complete.
fn is_job(services: &Map<String, Value>, name: &str) -> bool {
    services.values().any(|other| other["depends_on"][name]["condition"] == "service_completed_successfully")
}

fn has_writable_mount(service: &Value) -> bool {
    let mut mounts = service["volumes"].as_array().into_iter().flatten();
    mounts.any(|mount| mount["read_only"] != true && mount["type"] != "tmpfs")
}

/// Guesses which services are nodes, and says why: the largest group whose names differ only in digits and separators, such as
/// `scylla1` and `scylla2`, else the largest group with one image. Jobs are skipped. Names come first, since an init service or a
/// client often shares the nodes' image.
fn guess_nodes(services: &Map<String, Value>) -> (Vec<&str>, &'static str) {
    let largest_group = |key: &dyn Fn(&str) -> String| {
        let mut groups: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for name in services.keys().filter(|name| !is_job(services, name)) {
            groups.entry(key(name)).or_default().push(name);
        }
        let has_port = |group: &[&str]| group.iter().any(|name| !ports(&services[*name]).is_empty());
        groups.into_values().rev().max_by_key(|group| (group.len(), has_port(group))).unwrap_or_default()
    };

    let by_name = largest_group(&|name| name.replace(|c: char| c.is_ascii_digit() || "-_.".contains(c), ""));
    if by_name.len() > 1 {
        return (by_name, "the largest group of services whose names differ only in numbers");
    }
    let by_image = largest_group(&|name| format!("{} {}", services[name]["image"], services[name]["build"]));
    let why = match by_image.len() {
        0 | 1 => "no two services are alike, so the first, preferring one with a port",
        _ => "the largest group of services with one image",
    };
    (by_image, why)
}

/// The ports inside a service's container that the file publishes or exposes.
fn ports(service: &Value) -> Vec<u64> {
    let published =
        service["ports"].as_array().into_iter().flatten().filter_map(|port| port["target"].as_u64());
    let exposed = service["expose"].as_array().into_iter().flatten();
    published.chain(exposed.filter_map(|port| port.as_str()?.split('/').next()?.parse().ok())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_guessed_by_name_and_then_by_image() {
        let db = json!({"image": "db"});
        let after_init =
            json!({"image": "db", "depends_on": {"init": {"condition": "service_completed_successfully"}}});
        let cases = [
            (json!({"db": db, "db2": db, "db-3": db, "client": db, "lb": {"image": "lb"}}), "db db-3 db2"),
            (json!({"alpha": after_init, "beta": db, "init": db}), "alpha beta"),
            (json!({"app": {"image": "app"}, "store": {"image": "db", "expose": ["8000/tcp"]}}), "store"),
            (json!({}), ""),
        ];

        for (services, nodes) in cases {
            assert_eq!(guess_nodes(services.as_object().unwrap()).0.into_iter().sorted().join(" "), nodes);
        }
    }

    #[test]
    fn a_draft_gives_its_reasons_and_offers_the_other_services() {
        let sentinel = json!({"image": "redis", "expose": ["26379", "9121"]});
        let redis = json!({"image": "redis", "volumes": [{"type": "volume", "target": "/data"}]});
        let services = json!({"primary": redis, "sentinel1": sentinel, "sentinel2": sentinel});
        let text = draft(Path::new("compose.yaml"), services.as_object().unwrap()).join("\n");

        for expected in [
            "the first that the nodes publish or expose; they also have 9121.\nports = { client = 26379 }",
            "differ only in numbers.\n[nodes.sentinel1]\n[nodes.sentinel2]\n",
            "# [nodes.primary]  # has a writable volume\n# clients = false",
        ] {
            assert!(text.contains(expected), "{text}");
        }
    }
}
