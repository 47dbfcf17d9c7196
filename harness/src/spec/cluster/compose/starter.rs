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
    let nodes = guess_nodes(services);
    let ports: Vec<u64> = nodes.iter().flat_map(|node| ports(&services[*node])).unique().collect();
    let port =
        if ports.contains(&USUAL_PORT) { USUAL_PORT } else { ports.first().copied().unwrap_or(USUAL_PORT) };
    let remark = match ports.len() {
        0 => "a guess: the port inside the container on which clients connect".to_owned(),
        1 => "inside the container".to_owned(),
        _ => format!(
            "inside the container; the nodes also have {}",
            ports.iter().filter(|other| **other != port).join(", ")
        ),
    };

    let mut lines = vec![
        format!("compose = {}", json!(path.to_string_lossy())),
        "# client = \"./my-client\"  # needed unless the nodes speak DynamoDB's protocol".to_owned(),
        String::new(),
        "[node]".to_owned(),
        format!("ports = {{ client = {port} }}  # {remark}"),
        String::new(),
        "# Only these services get faults and requests.".to_owned(),
    ];
    lines.extend(nodes.iter().map(|node| section(node)));
    let others = services.keys().filter(|service| !nodes.contains(&service.as_str()));
    lines.extend(others.map(|service| format!("# {}", section(service))));
    lines
}

fn section(service: &str) -> String {
    if service.contains('.') { format!("[nodes.\"{service}\"]") } else { format!("[nodes.{service}]") }
}

/// Guesses which services are nodes: the largest group whose names differ only in digits and separators, such as `scylla1` and
/// `scylla2`, else the largest group with one image. Services whose completion others wait for are skipped. Names come first,
/// since an init service or a client often shares the nodes' image.
fn guess_nodes(services: &Map<String, Value>) -> Vec<&str> {
    let is_job = |name: &str| {
        services
            .values()
            .any(|other| other["depends_on"][name]["condition"] == "service_completed_successfully")
    };
    let largest_group = |key: &dyn Fn(&str) -> String| {
        let mut groups: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for name in services.keys().filter(|name| !is_job(name)) {
            groups.entry(key(name)).or_default().push(name);
        }
        let has_port = |group: &[&str]| group.iter().any(|name| !ports(&services[*name]).is_empty());
        groups.into_values().rev().max_by_key(|group| (group.len(), has_port(group))).unwrap_or_default()
    };

    let by_name = largest_group(&|name| name.replace(|c: char| c.is_ascii_digit() || "-_.".contains(c), ""));
    if by_name.len() > 1 {
        return by_name;
    }
    largest_group(&|name| format!("{} {}", services[name]["image"], services[name]["build"]))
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
            assert_eq!(guess_nodes(services.as_object().unwrap()).into_iter().sorted().join(" "), nodes);
        }
    }
}
