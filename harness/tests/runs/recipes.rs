//! The cluster files in `examples/clusters`: with mock commands, and with paths that a shell would misread.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tempfile::TempDir;

use crate::support::ports::reserve_address;
use crate::support::{TestRun, code, growler, stderr, stdout};

fn example(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../examples/clusters/{name}.toml"))
}

/// An example as an earlier release had it, with a command for each action.
fn released(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/runs/recipes/{name}.toml"))
}

/// An example in a directory of its own, with loopback endpoints and the mock of one tool.
struct Recipe(TempDir);

impl Recipe {
    fn new(file: &Path, tool: &str) -> Self {
        let recipe = Self(tempfile::tempdir().unwrap());
        let mock = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/mock_commands.py");
        std::os::unix::fs::symlink(mock, recipe.path(tool)).unwrap();
        let mut text = format!(
            "failover = '1s'\n{}",
            fs::read_to_string(file).unwrap().replace("failover", "# failover")
        );
        for node in ["n1", "n2", "n3"] {
            let (port, section) = (reserve_address().port(), format!("[nodes.{node}]"));
            text = text.replace(&section, &format!("{section}\nendpoint = 'http://127.0.0.1:{port}'"));
            fs::write(recipe.path(&format!("{node}.port")), port.to_string()).unwrap();
        }
        fs::write(recipe.path("cluster.toml"), text).unwrap();
        recipe
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Which of these faults `doctor` finds to work.
    fn works<const N: usize>(&self, faults: [&str; N]) -> [bool; N] {
        let path = format!("{}:{}", self.0.path().display(), std::env::var("PATH").unwrap());
        let kinds = faults.map(|fault| fault.split(' ').next().unwrap()).join(",");
        let mut doctor = growler(&["doctor", "--json", "--faults", &kinds, "--cluster"]);
        doctor.arg(self.path("cluster.toml")).env("PATH", path).env("TMPDIR", self.0.path());
        let output = doctor.output().unwrap();
        let report: Value =
            serde_json::from_str(&stdout(&output)).unwrap_or_else(|_| panic!("{}", stderr(&output)));
        assert_eq!(report["troubles"], serde_json::json!([]));
        let trials = report["faults"].as_array().unwrap();
        faults.map(|fault| trials.iter().find(|trial| trial["fault"] == fault).unwrap()["works"] == true)
    }

    /// Whether a command of a custom fault succeeds. It may use no template variable but `duration`.
    fn succeeds(&self, fault: &str, key: &str) -> bool {
        let file: toml::Table =
            toml::from_str(&fs::read_to_string(self.path("cluster.toml")).unwrap()).unwrap();
        let script =
            file["faults"][fault][key].as_str().unwrap().replace("{% raw %}", "").replace("{% endraw %}", "");
        let script = script.replace("{{ duration }}", "30");
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", &format!("PATH=$PWD:$PATH\n{script}")]).current_dir(&self.0);
        shell.output().unwrap().status.success()
    }
}

#[test]
#[ignore = "long"]
fn the_compose_recipe_restores_aliases_and_takes_no_error_as_proof() {
    let recipe = Recipe::new(&released("compose"), "docker");
    assert_eq!(recipe.works(["kill", "shutdown", "pause", "custom cut"]), [true; 4]);
    assert_eq!(fs::read_to_string(recipe.path("aliases")).unwrap(), "n1 n1-peer");
    assert!(!recipe.succeeds("cut", "proof") && recipe.succeeds("cut", "end"));
    fs::write(recipe.path("daemon-down"), "").unwrap();
    assert!(!recipe.succeeds("cut", "proof") && !recipe.succeeds("cut", "end"));
}

#[test]
#[ignore = "long"]
fn the_kubernetes_recipe_counts_only_an_injected_partition() {
    let recipe = Recipe::new(&example("kubernetes"), "kubectl");
    assert_eq!(recipe.works(["kill", "custom partition"]), [true; 2]);
    assert!(!recipe.succeeds("partition", "proof") && recipe.succeeds("partition", "end"));
    assert!(recipe.succeeds("partition", "begin") && recipe.succeeds("partition", "proof"));
    for condition in ["Selected", "AllInjected"] {
        fs::write(recipe.path(condition), "False").unwrap();
        assert!(!recipe.succeeds("partition", "proof"), "{condition}");
        fs::remove_file(recipe.path(condition)).unwrap();
    }
}

#[test]
#[ignore = "long"]
fn the_systemd_recipe_kills_stops_and_pauses() {
    assert_eq!(Recipe::new(&released("systemd"), "ssh").works(["kill", "shutdown", "pause"]), [true; 3]);
}

/// Only a dry run, since their agents would change this machine's firewall.
#[test]
#[ignore = "long"]
fn the_recipes_with_an_agent_offer_partitions() {
    for name in ["compose", "systemd", "ssh"] {
        let out = tempfile::tempdir().unwrap();
        let test = TestRun::new(out.path()).option("--cluster", example(name));
        let output = test
            .options("--dry-run --allow-remote --time 60s --faults partition,packet,kill,shutdown,pause")
            .output();
        assert_eq!(code(output.status), 0, "{name}: {}", stderr(&output));
    }
}

/// Unquoted, `> {{ shared }}/secret` used to overwrite the file named by the first word of `TMPDIR`.
#[test]
#[ignore = "long"]
fn special_characters_in_paths_reach_no_shell() {
    let root = tempfile::tempdir().unwrap();
    let (bystander, temporary) = (root.path().join("my"), root.path().join("my files' $HOME"));
    fs::write(&bystander, "kept").unwrap();
    fs::create_dir(&temporary).unwrap();
    let test = TestRun::new(root.path().join("my runs")).option("--cluster", example("growler"));
    let output = test.options("--min-ok 50").command().env("TMPDIR", &temporary).output().unwrap();
    assert_eq!(code(output.status), 0, "{}", stderr(&output));
    assert_eq!(fs::read_to_string(bystander).unwrap(), "kept");
    assert_eq!(fs::read_dir(temporary).unwrap().count(), 0);
}
