//! `growler app` on real suites: findings that lead to the code, moto, and the user's AWS configuration.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::support::skip::skip;
use crate::support::{code, growler, json as read, latest, stdout};

const GUIDE: &str = include_str!("../../../docs/guides/testing-an-application.md");

const MOTO_SUITE: &str = r#"
import boto3, pytest
from moto import mock_aws

@pytest.mark.parametrize("name", ["ada", "grace"])
@mock_aws
def test_registers(name):
    table = boto3.resource("dynamodb").create_table(TableName="users", BillingMode="PAY_PER_REQUEST",
        KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}])
    table.put_item(Item={"id": name})
    assert table.scan()["Count"] == 1
"#;

const CONFIG: &str = "\
[default]
endpoint_url = http://127.0.0.1:1
[profile work]
region = eu-west-1
aws_secret_access_key = the-users-own
credential_process = echo the-users-own
endpoint_url = http://127.0.0.1:2
services = emulators
[services emulators]
s3 =
  endpoint_url = http://127.0.0.1:3
dynamodb =
  endpoint_url = http://127.0.0.1:4
";

/// Creates clients, and sends nothing.
const RESOLVE: &str = r#"
import boto3, os
assert "the-users-own" not in open(os.environ["AWS_CONFIG_FILE"]).read()
assert boto3.client("dynamodb").meta.endpoint_url == os.environ["GROWLER_APP_ENDPOINT"]
print(boto3.Session().region_name, *(boto3.client(name).meta.endpoint_url for name in ["sqs", "s3"]))
"#;

/// Skips the test if Python cannot import the modules.
fn has(prerequisite: &str, modules: &str) -> bool {
    let probe = Command::new("python3").args(["-c", &format!("import {modules}")]).output();
    let is_installed = probe.is_ok_and(|output| output.status.success());
    if !is_installed {
        skip(prerequisite, format!("the application imports {modules}"));
    }
    is_installed
}

/// Returns `app.json` and the terminal's text.
#[track_caller]
fn run(command: &mut Command, project: &Path, expected: i32) -> (Value, String) {
    let output = command.current_dir(project).env("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1").output().unwrap();
    assert_eq!(code(output.status), expected, "{output:?}");
    (read(&latest(&project.join("runs")).join("app.json")), stdout(&output))
}

#[test]
#[ignore = "long"]
fn a_moto_suite_gets_advice_and_passes_its_clean_run_with_the_recipe() {
    if !has("moto", "moto, pytest") {
        return;
    }
    let project = tempfile::tempdir().unwrap();
    fs::write(project.path().join("test_users.py"), MOTO_SUITE).unwrap();

    // The suite has no batch, so only clean runs take place.
    let mut command = growler(&["app", "--deviations", "partial-batch", "--", "python3", "-m", "pytest"]);
    let (file, text) = run(&mut command, project.path(), 4);
    assert!(text.contains("#suites-that-use-moto") && text.contains("test_users.py:8"), "{text}");
    assert_eq!(file["baseline"]["result"]["failures"][0]["test"], "test_registers[grace]");

    let (_, section) = GUIDE.split_once("## Suites that use moto").unwrap();
    let recipe = section.split("```").nth(1).unwrap().strip_prefix("python").unwrap();
    fs::write(project.path().join("conftest.py"), recipe).unwrap();
    let (file, text) = run(&mut command, project.path(), 3);
    assert_eq!(file["baseline"]["result"]["exit_code"], 0, "{text}");
    assert_eq!(file["baseline"]["tables"][0], "users");
}

#[test]
#[ignore = "long"]
fn other_services_keep_the_endpoints_of_the_profile() {
    if !has("boto3", "boto3") {
        return;
    }
    let project = tempfile::tempdir().unwrap();
    fs::write(project.path().join("config"), CONFIG).unwrap();

    let mut command = growler(&["app", "--", "python3", "-W", "ignore", "-c", RESOLVE]);
    command.envs([
        ("AWS_CONFIG_FILE", "config"),
        ("AWS_SHARED_CREDENTIALS_FILE", "absent"),
        ("AWS_PROFILE", "work"),
    ]);
    for name in ["AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL"] {
        command.env_remove(name);
    }
    let (file, _) = run(&mut command, project.path(), 3);
    assert_eq!(
        file["baseline"]["result"]["output"],
        json!(["eu-west-1 http://127.0.0.1:2 http://127.0.0.1:3"])
    );
}

#[test]
#[ignore = "long"]
fn every_report_shows_a_failed_tests_message_and_frames_without_secrets() {
    let project = tempfile::tempdir().unwrap();
    let report = r#"<testsuite><testcase name="adds"><failure message="sold twice &lt;script&gt; s3cr3t&amp;token">
        at org.junit.Assert.fail(Assert.java:89)
        at shop.Cart.&lt;init&gt;(Cart.java:31)</failure></testcase></testsuite>"#;
    fs::write(project.path().join("prepared"), report).unwrap();

    let mut command =
        growler(&["app", "--junit", "out.xml", "--", "sh", "-c", "cat prepared > out.xml; false"]);
    let (file, terminal) = run(command.env("API_TOKEN", "s3cr3t&token"), project.path(), 4);
    let failure = json!({"test": "adds", "message": ["sold twice <script> REDACTED"], "frames": ["Cart.java:31 in shop.Cart.<init>"]});
    assert_eq!(file["baseline"]["result"]["failures"], json!([failure]));

    let results = latest(&project.path().join("runs"));
    let reports =
        ["index.html", "junit.xml", "summary.md"].map(|name| fs::read_to_string(results.join(name)).unwrap());
    assert!(!reports[0].contains("<script>"));
    for text in reports.iter().chain([&terminal]) {
        assert!(
            text.contains("sold twice") && text.contains("Cart.java:31") && !text.contains("s3cr3t"),
            "{text}"
        );
    }
}
