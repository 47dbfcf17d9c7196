//! Runs a node's `pre_stop` hooks before a shutdown, and its `post_start` hooks after a restart, as `docker compose restart` does.
//!
//! Compose itself runs the hooks of the first start. The *helper* is the container of the *agents*, which stop and restart the
//! nodes. The hooks are scripts in it, because errors quote an agent's commands, and a hook's environment may hold secrets.

use growler_results::text::escape::single_quoted;
use itertools::Itertools;
use serde_json::Value;

use super::helper::{Helper, helper_name};
use super::unescape;
use crate::docker::docker;
use crate::spec::{ClusterFile, Lifecycle, container_name};

/// Writes the scripts of the nodes that have hooks in `project`, and adds those of `post_start` to their agents' `start` in `file`.
pub(super) async fn install(file: &mut ClusterFile, project: &Value, helper: &Helper) -> anyhow::Result<()> {
    for (name, node) in &mut file.nodes {
        let Lifecycle::Agent(keys) = &mut node.lifecycle else { continue };
        let container = container_name(project["name"].as_str().unwrap_or_default(), name);
        let write = async |kind: &str| {
            let Some(hooks) = project["services"][name][kind].as_array() else { return Ok(None) };
            let path = script_path(name, kind);
            helper.write(&path, script(hooks, &container)).await.map(|()| Some(path))
        };

        if let Some(path) = write("post_start").await? {
            keys.start = format!("{} && sh {path}", keys.start);
        }
        write("pre_stop").await?;
    }
    Ok(())
}

/// Runs the `pre_stop` hooks of a node of `project`, if it has any. Its agent then stops it, and so learns whether it exited by
/// itself.
pub(super) async fn run_pre_stop(project: &Value, node: &str) -> anyhow::Result<()> {
    if !project["services"][node]["pre_stop"].is_array() {
        return Ok(());
    }
    let helper = helper_name(project["name"].as_str().unwrap_or_default());
    docker("exec").args([&helper, "sh", &script_path(node, "pre_stop")]).run().await.map(drop)
}

fn script_path(node: &str, kind: &str) -> String {
    format!("/{node}.{kind}")
}

/// A script that runs hooks in a container. A hook that fails because the container has exited is no error, since that exit is
/// reported by itself. The engine needs a moment to notice it.
fn script(hooks: &[Value], container: &str) -> String {
    let has_exited =
        format!("[ \"$(docker container inspect -f '{{{{.State.Running}}}}' {container})\" = false ]");
    let line = |hook: &Value| {
        let options = [("user", "--user"), ("working_dir", "--workdir")]
            .into_iter()
            .filter_map(|(key, option)| Some(format!("{option}={}", hook[key].as_str()?)));
        let variables = hook["environment"].as_object().into_iter().flatten();
        let variables =
            variables.filter_map(|(name, value)| Some(format!("--env={name}={}", value.as_str()?)));
        let command = hook["command"].as_array().into_iter().flatten().filter_map(Value::as_str);

        let words = options.chain(variables).chain([container.to_owned()]).chain(command.map(str::to_owned));
        let words = words.map(|word| single_quoted(&unescape(&word))).join(" ");
        format!("docker exec {words} || {{ sleep 1; {has_exited}; exit; }}\n")
    };
    hooks.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_hook_runs_with_its_settings_and_its_words_unchanged() {
        let hook = json!({"command": ["sh", "-c", "echo '$$A'"], "user": "db", "environment": {"A": "b c"}});
        let script = script(&[hook], "copy-n1");
        let expected = r"docker exec '--user=db' '--env=A=b c' 'copy-n1' 'sh' '-c' 'echo '\''$A'\''' || ";
        assert!(script.starts_with(expected), "{script}");
    }
}
