//! The table of all keys of the Compose specification, and what the copy of a stack does with each.
//!
//! The *copy* is the throw-away copy of the user's Compose project that a run tests. A key that the table lacks is refused, since
//! it might reach outside the copy. Compose has validated the project, so values are checked only where they affect isolation.

use anyhow::ensure;
use itertools::Itertools;
use serde_json::{Map, Value, json};

use self::Rule::{Drop, Keep, Refuse, RefuseIf, Repair, Rewrite};

#[derive(Clone, Copy)]
enum Rule {
    Keep,
    /// The other modules of the stack replace or redirect it.
    Rewrite,
    /// Kept, but Compose prints it in a form that it cannot read.
    Repair(fn(&mut Value)),
    Drop,
    /// Refused with this advice, unless it is false or empty.
    Refuse(&'static str),
    /// Refused with this advice if its text, or that of an element, passes the test.
    RefuseIf(fn(&str) -> bool, &'static str),
}

const REMOVE: &str = "remove it for the test";
const ADD_SERVICE: &str = "remove it for the test, or replace it by a service of this stack";

/// Each row has the path of an object, a rule, and the keys of that object to which it applies. In a path, `*` is any name, lists
/// are skipped, and `{a,b}` at the end is either key. The content of a key without rows is the user's own, such as `environment`.
const TABLE: &[(&str, Rule, &str)] = &[
    ("", Rewrite, "name services networks volumes secrets configs"),
    ("", Drop, "version include models"),
    (
        "services.*",
        Keep,
        "annotations attach blkio_config cap_drop command configs cpu_count cpu_percent cpu_period cpu_quota \
         cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset deploy dns dns_opt dns_search domainname entrypoint env_file \
         environment expose extra_hosts gpus group_add healthcheck hostname init isolation links mac_address mem_limit \
         mem_reservation mem_swappiness oom_kill_disable oom_score_adj pids_limit platform post_start pre_start pre_stop \
         read_only runtime scale secrets security_opt shm_size stdin_open stop_grace_period stop_signal storage_opt sysctls \
         tmpfs tty user userns_mode working_dir",
    ),
    ("services.*", Rewrite, "build container_name depends_on image logging networks pull_policy volumes"),
    ("services.*", Repair(restore_zeros), "ulimits"),
    ("services.*", Repair(restore_number), "memswap_limit"),
    // Labels would tell the user's own proxies and watchers to act on the copy. Compose has already applied `extends`.
    (
        "services.*",
        Drop,
        "cgroup_parent develop extends label_file labels ports profiles pull_refresh_after restart",
    ),
    ("services.*", Refuse(REMOVE), "credential_spec device_cgroup_rules devices privileged use_api_socket"),
    ("services.*", Refuse(ADD_SERVICE), "external_links models provider"),
    ("services.*", RefuseIf(is_foreign, REMOVE), "cgroup ipc pid uts"),
    ("services.*", RefuseIf(|donor| donor.starts_with("container:"), ADD_SERVICE), "volumes_from"),
    ("services.*", RefuseIf(changes_host, REMOVE), "cap_add"),
    (
        "services.*",
        RefuseIf(is_foreign_network, "remove it, and let the services reach each other by their names"),
        "network_mode",
    ),
    (
        "services.*.blkio_config",
        Repair(restore_lower_case),
        "device_read_bps device_read_iops device_write_bps device_write_iops weight_device",
    ),
    ("services.*.blkio_config", Keep, "weight"),
    (
        "services.*.blkio_config.{device_read_bps,device_read_iops,device_write_bps,device_write_iops}",
        Keep,
        "path rate",
    ),
    ("services.*.blkio_config.weight_device", Keep, "path weight"),
    (
        "services.*.build",
        Keep,
        "args cache_from context dockerfile dockerfile_inline extra_hosts isolation labels no_cache no_cache_filter \
         platforms provenance sbom secrets shm_size ssh target",
    ),
    ("services.*.build", Rewrite, "additional_contexts"),
    ("services.*.build", Repair(restore_zeros), "ulimits"),
    // Each of these changes the user's images or caches.
    ("services.*.build", Drop, "cache_to pull tags"),
    ("services.*.build", Refuse(REMOVE), "privileged"),
    ("services.*.build", RefuseIf(|right| right != "network.host", REMOVE), "entitlements"),
    ("services.*.build", RefuseIf(|name| !["default", "host", "none"].contains(&name), REMOVE), "network"),
    ("services.*.build.secrets", Keep, "gid mode source target uid"),
    ("services.*.build.ulimits.*", Keep, "hard soft"),
    ("services.*.{configs,secrets}", Keep, "gid mode source target uid"),
    ("services.*.depends_on.*", Keep, "condition required restart"),
    ("services.*.deploy", Keep, "mode replicas resources"),
    (
        "services.*.deploy",
        Drop,
        "endpoint_mode labels placement restart_policy rollback_config update_config",
    ),
    ("services.*.deploy.resources", Keep, "limits reservations"),
    ("services.*.deploy.resources.limits", Keep, "cpus memory pids"),
    ("services.*.deploy.resources.reservations", Keep, "cpus devices memory"),
    ("services.*.deploy.resources.reservations", Drop, "generic_resources"),
    (
        "services.*.deploy.resources.reservations.devices",
        Keep,
        "capabilities count device_ids driver options",
    ),
    ("services.*.env_file", Keep, "format path required"),
    ("services.*.gpus", Keep, "capabilities count device_ids driver options"),
    ("services.*.healthcheck", Keep, "disable interval retries start_interval start_period test timeout"),
    ("services.*.logging", Drop, "driver options"),
    (
        "services.*.networks.*",
        Keep,
        "driver_opts gw_priority interface_name ipv6_address link_local_ips mac_address priority",
    ),
    ("services.*.networks.*", Rewrite, "aliases ipv4_address"),
    ("services.*.{post_start,pre_start,pre_stop}", Keep, "command environment user working_dir"),
    ("services.*.{post_start,pre_start,pre_stop}", Refuse(REMOVE), "privileged"),
    ("services.*.pre_start", Keep, "per_replica"),
    ("services.*.pre_start", Rewrite, "image"),
    ("services.*.ulimits.*", Keep, "hard soft"),
    ("services.*.volumes", Keep, "bind consistency image read_only target tmpfs volume"),
    ("services.*.volumes", Rewrite, "source"),
    (
        "services.*.volumes",
        RefuseIf(|kind| !["bind", "image", "tmpfs", "volume"].contains(&kind), "use a plain volume"),
        "type",
    ),
    ("services.*.volumes.bind", Keep, "recursive selinux"),
    ("services.*.volumes.bind", Rewrite, "create_host_path"),
    // A container's own mounts must not appear on the host.
    ("services.*.volumes.bind", Drop, "propagation"),
    ("services.*.volumes.image", Keep, "subpath"),
    ("services.*.volumes.tmpfs", Keep, "mode size"),
    ("services.*.volumes.volume", Keep, "nocopy subpath"),
    ("services.*.volumes.volume", Drop, "labels"),
    ("networks.*", Keep, "enable_ipv6 ipam"),
    ("networks.*", Rewrite, "driver_opts internal name"),
    ("networks.*", Drop, "attachable enable_ipv4 external labels"),
    ("networks.*", RefuseIf(|driver| driver != "bridge", "use the driver `bridge`"), "driver"),
    ("networks.*.ipam", Keep, "config"),
    ("networks.*.ipam", Drop, "driver options"),
    ("networks.*.ipam.config", Keep, "gateway ip_range subnet"),
    ("networks.*.ipam.config", Drop, "aux_addresses"),
    ("volumes.*", Rewrite, "driver_opts name"),
    ("volumes.*", Drop, "external labels"),
    ("volumes.*", RefuseIf(|driver| driver != "local", "use a plain volume"), "driver"),
    ("configs.*", Keep, "content environment external name template_driver"),
    ("configs.*", Rewrite, "file"),
    ("configs.*", Drop, "labels"),
    ("secrets.*", Keep, "driver driver_opts environment external name template_driver"),
    ("secrets.*", Rewrite, "file"),
    ("secrets.*", Drop, "labels"),
];

/// Whether a namespace's mode names the host, or a container outside the project.
fn is_foreign(mode: &str) -> bool {
    mode == "host" || mode.starts_with("container:")
}

/// Docker takes any `network_mode` that is no keyword for the name of a network, which may be the user's.
fn is_foreign_network(mode: &str) -> bool {
    !(["bridge", "none"].contains(&mode) || mode.starts_with("service:"))
}

/// Whether a capability acts on the host's kernel, devices or clock, or can make a read-only mount writable.
fn changes_host(capability: &str) -> bool {
    ["ALL", "SYS_ADMIN", "SYS_MODULE", "SYS_RAWIO", "SYS_TIME"]
        .contains(&capability.to_uppercase().trim_start_matches("CAP_"))
}

/// Compose omits a limit of 0.
fn restore_zeros(ulimits: &mut Value) {
    let limits = ulimits.as_object_mut().into_iter().flat_map(Map::values_mut);
    for limit in limits.filter_map(Value::as_object_mut) {
        for key in ["soft", "hard"] {
            limit.entry(key).or_insert(json!(0));
        }
    }
}

/// Compose prints a size as text, but reads -1 only as a number.
fn restore_number(size: &mut Value) {
    if *size == "-1" {
        *size = json!(-1);
    }
}

/// Compose capitalises the keys of a device's limits.
fn restore_lower_case(devices: &mut Value) {
    for device in devices.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        *device =
            std::mem::take(device).into_iter().map(|(key, value)| (key.to_lowercase(), value)).collect();
    }
}

/// The rules and keys of the rows for the object at `pattern`.
fn rows(pattern: &str) -> impl Iterator<Item = (Rule, &'static str)> {
    let is_at = move |path: &str| match path.strip_suffix('}').and_then(|path| path.split_once('{')) {
        Some((start, ends)) => ends.split(',').any(|end| pattern.strip_prefix(start) == Some(end)),
        None => path == pattern,
    };
    TABLE.iter().filter(move |(path, ..)| is_at(path)).map(|(_, rule, keys)| (*rule, *keys))
}

fn join(path: &str, key: &str) -> String {
    if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") }
}

/// Drops and repairs the keys of a project. Fails if it has any that are refused, and names the first use of each.
pub(super) fn apply(project: &mut Value) -> anyhow::Result<()> {
    let mut refusals = Vec::new();
    visit(project, "", "", &mut refusals);
    let sentences =
        refusals.into_iter().unique_by(|(pattern, _)| pattern.clone()).map(|(_, why)| why).join("; ");
    ensure!(sentences.is_empty(), "{sentences}");
    Ok(())
}

/// Applies the table to the value at `path`, which the table calls `pattern`. Each refusal has its key's pattern and a sentence.
fn visit(value: &mut Value, pattern: &str, path: &str, refusals: &mut Vec<(String, String)>) {
    let any_name = join(pattern, "*");
    match value {
        Value::Array(elements) => elements.iter_mut().for_each(|one| visit(one, pattern, path, refusals)),
        Value::Object(named) if rows(&any_name).next().is_some() => {
            named.iter_mut().for_each(|(name, one)| visit(one, &any_name, &join(path, name), refusals));
        }
        Value::Object(object) if rows(pattern).next().is_some() => object.retain(|key, value| {
            let rule = rows(pattern).find(|(_, keys)| keys.split(' ').any(|known| known == key));
            let (pattern, path) = (join(pattern, key), join(path, key));
            match rule.map(|(rule, _)| rule) {
                _ if key.starts_with("x-") => return false,
                Some(Drop) => return false,
                Some(Repair(repair)) => repair(value),
                rule => refusals.extend(refusal(rule, &path, value).map(|why| (pattern.clone(), why))),
            }
            visit(value, &pattern, &path, refusals);
            true
        }),
        _ => (),
    }
}

fn refusal(rule: Option<Rule>, path: &str, value: &Value) -> Option<String> {
    let (setting, advice) = match rule {
        None => return Some(format!("growler does not know `{path}`, so it cannot isolate it: {REMOVE}")),
        Some(Refuse(advice)) if ![json!(false), json!([]), json!({}), Value::Null].contains(value) => {
            (path.to_owned(), advice)
        }
        Some(RefuseIf(is_refused, advice)) => {
            let elements = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            let text = elements.iter().filter_map(Value::as_str).find(|text| is_refused(text))?;
            (format!("{path}: {text}"), advice)
        }
        Some(_) => return None,
    };
    Some(format!("`{setting}` would reach outside growler's copy of the stack: {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(service: &Value) -> Result<Value, String> {
        let mut project = json!({"services": {"x-db": service}, "x-anchor": {"privileged": true}});
        apply(&mut project).map_err(|e| e.to_string())?;
        Ok(project["services"]["x-db"].take())
    }

    #[test]
    fn what_reaches_outside_or_is_unknown_is_refused_by_name() {
        let cases = [
            (json!({"network_mode": "host"}), "network_mode: host`"),
            (json!({"network_mode": "mine_default"}), "network_mode: mine_default`"),
            (json!({"pid": "host"}), "pid: host`"),
            (json!({"ipc": "container:db"}), "ipc: container:db`"),
            (json!({"volumes_from": ["init", "container:db"]}), "volumes_from: container:db`"),
            (json!({"cap_add": ["NET_ADMIN", "cap_sys_time"]}), "cap_add: cap_sys_time`"),
            (json!({"devices": ["/dev/sdb:/dev/sdb"]}), "devices`"),
            (json!({"post_start": [{"privileged": true}]}), "post_start.privileged`"),
            (json!({"build": {"network": "mine_default"}}), "build.network: mine_default`"),
            (json!({"teleport": false}), "teleport`, so it cannot"),
            (json!({"volumes": [{"bind": {"idmap": 1}}]}), "volumes.bind.idmap`, so it cannot"),
            (json!({"networks": {"net": {"tunnel": 1}}}), "networks.net.tunnel`, so it cannot"),
            (json!({"pre_stop": [{"image": "db"}]}), "pre_stop.image`, so it cannot"),
        ];
        for (service, expected) in cases {
            let error = applied(&service).unwrap_err();
            assert!(error.contains(&format!("`services.x-db.{expected}")), "{error}");
        }

        let mut project = json!({"networks": {"lan": {"driver": "macvlan"}}, "jobs": {}});
        let error = apply(&mut project).unwrap_err().to_string();
        assert!(error.contains("`networks.lan.driver: macvlan`") && error.contains("`jobs`"), "{error}");
    }

    #[test]
    fn other_keys_are_kept_dropped_or_repaired() {
        let kept = json!({
            "environment": {"x-ray": "1", "privileged": "yes"}, "privileged": false, "network_mode": "service:vpn",
            "cap_add": ["IPC_LOCK"], "build": {"network": "host"},
        });
        let cases = [
            (kept.clone(), kept),
            (
                json!({"restart": "always", "x-note": 1, "build": {"x-bake": {}, "tags": ["db"]}}),
                json!({"build": {}}),
            ),
            (
                json!({"ulimits": {"core": {}, "memlock": -1, "nofile": {"hard": 5}}, "memswap_limit": "-1"}),
                json!({
                    "ulimits": {"core": {"soft": 0, "hard": 0}, "memlock": -1, "nofile": {"soft": 0, "hard": 5}},
                    "memswap_limit": -1,
                }),
            ),
            (
                json!({"blkio_config": {"device_read_bps": [{"Path": "/dev/sda", "Rate": "10"}]}}),
                json!({"blkio_config": {"device_read_bps": [{"path": "/dev/sda", "rate": "10"}]}}),
            ),
        ];
        for (service, expected) in cases {
            assert_eq!(applied(&service), Ok(expected));
        }
    }

    #[test]
    fn no_key_has_two_rules() {
        for (path, ..) in TABLE {
            let keys = rows(path).flat_map(|(_, keys)| keys.split(' '));
            assert_eq!(keys.duplicates().collect_vec(), [""; 0], "{path}");
        }
    }
}
