//! A run's copy of its cluster file, and its replay from another checkout.
//!
//! The cluster's `set-up` leaves a file and fails, which shows what ran where without the cost of a load.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tempfile::TempDir;

use crate::support::{code, growler, latest, stderr, stdout};

const NODE: &str = "[nodes.n1]\nports = ['client']\nrun = 'sleep 60'\n";

struct Checkout(TempDir);

impl Checkout {
    fn new() -> Self {
        let checkout = Self(tempfile::tempdir().unwrap());
        [".git", "tests"].iter().for_each(|name| fs::create_dir(checkout.path(name)).unwrap());
        checkout
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().canonicalize().unwrap().join(name)
    }

    /// Writes `tests/c.toml`, whose set-up writes `word` to the file `ran` in its directory.
    fn write_cluster(&self, word: &str, more: &str) -> String {
        let text = format!("set-up = 'echo {word} >ran; false'\n{NODE}{more}\n");
        fs::write(self.path("tests/c.toml"), &text).unwrap();
        text
    }

    fn growler(&self, expected: i32, words: &str) -> String {
        let mut command = growler(&words.split(' ').collect::<Vec<_>>());
        let output = command.current_dir(&self.0).output().unwrap();
        let said = stdout(&output) + &stderr(&output);
        assert_eq!(code(output.status), expected, "{words}: {said}");
        said
    }

    /// Tests the cluster file, which it names by its absolute path, and returns the run.
    fn test(&self, more: &str) -> PathBuf {
        let file = self.path("tests/c.toml");
        self.growler(4, &format!("test --cluster {} --faults none --time 1s{more}", file.display()));
        self.take_ran().unwrap();
        latest(&self.path("runs"))
    }

    fn replay(&self, expected: i32, run: &Path, more: &str) -> String {
        self.growler(expected, &format!("replay {}{more}", run.display()))
    }

    fn take_ran(&self) -> Option<String> {
        let word = fs::read_to_string(self.path("tests/ran")).ok()?;
        fs::remove_file(self.path("tests/ran")).unwrap();
        Some(word.trim().to_owned())
    }
}

#[test]
fn a_replay_uses_this_checkout_and_else_the_copy_and_both_need_consent() {
    let [author, colleague, third] = [(); 3].map(|()| Checkout::new());
    author.write_cluster("old", "");
    let run = author.test("");

    colleague.write_cluster("new", "");
    let said = colleague.replay(4, &run, " --allow-commands");
    assert!(said.contains("differs from the run's cluster file"), "{said}");
    assert_eq!((colleague.take_ran().unwrap().as_str(), author.take_ran()), ("new", None));

    for checkout in [&author, &colleague] {
        fs::remove_file(checkout.path("tests/c.toml")).unwrap();
    }
    let said = colleague.replay(254, &run, "");
    assert!(said.contains("cluster.toml; add --allow-commands"), "{said}");
    let given = format!(" -- --cluster {}", run.join("cluster.toml").display());
    assert!(colleague.replay(254, &run, &given).contains("add --allow-commands"));
    assert_eq!(colleague.take_ran(), None);
    let said = colleague.replay(4, &run, " --allow-commands");
    assert!(!said.contains("differs"), "{said}");
    assert_eq!(colleague.take_ran().unwrap(), "old");

    // The replay of a copy can itself be passed on.
    drop(author);
    third.replay(4, &latest(&colleague.path("runs")), " --allow-commands");
    assert_eq!(third.take_ran().unwrap(), "old");
}

#[test]
fn a_link_is_not_taken_for_the_copy() {
    let author = Checkout::new();
    author.write_cluster("old", "");
    let run = author.test("");
    fs::remove_file(run.join("cluster.toml")).unwrap();
    fs::rename(author.path("tests/c.toml"), author.path("other.toml")).unwrap();
    std::os::unix::fs::symlink(author.path("other.toml"), run.join("cluster.toml")).unwrap();
    assert!(author.replay(254, &run, " --allow-commands").contains("tests/c.toml"));
}

#[test]
fn the_copy_has_every_value_of_the_file() {
    let author = Checkout::new();
    let more = r#"env = { A = "x\n'y'", B = "'''\n", C = "\u007f\r\n\\\"", "D.e" = "\n" }
ready = "curl 'http://127.0.0.1:1/health?serializable=true' --token {{ vars.size }}"
[vars]
size = 25.5"#;
    let text = author.write_cluster("old", more);
    let copy = fs::read_to_string(author.test("").join("cluster.toml")).unwrap();
    let [text, copy] = [text, copy].map(|text| toml::from_str::<Value>(&text).unwrap());
    assert_eq!(copy["nodes"], text["nodes"]);
}

#[test]
fn the_copy_has_no_secret_and_a_replay_says_which_it_needs() {
    let author = Checkout::new();
    let in_vars = "ready = 'login --password {{ vars.login }}' # --password Hush1
                   [vars]\npassword = 'Hush2'\nlogin = 'Hush3'\nsettings = 'requirepass HushB'";
    let in_commands = r#"env = { DB_PASS = "H\u0075sh5", API_TOKEN = "Hush6{{ index }}", PW = "{{ node }}-Hush" }
ready = """login --password Hu\
  sh7 --token Hush8{{ index }} db://me:Hush9@h http://Hush0123456789abcdef@h/?sig=Hush9876543210abcdef
requirepass HushA1
login HushA1""""#;
    for (more, given, error) in
        [(in_vars, " --var login=Hush4", "--var login=VALUE"), (in_commands, "", "`nodes` held a secret")]
    {
        author.write_cluster("old", more);
        let run = author.test(given);
        let copy = fs::read_to_string(run.join("cluster.toml")).unwrap();
        assert!(
            copy.contains("login --password") && !copy.contains("sh7") && !copy.contains("Hush"),
            "{copy}"
        );
        assert!(!copy.contains("sh5"), "{copy}");

        fs::remove_file(author.path("tests/c.toml")).unwrap();
        let said = author.replay(254, &run, " --allow-commands");
        assert!(said.contains(error), "{said}");
        if !given.is_empty() {
            let replay = " --allow-commands -- --var login=Hush4";
            assert!(author.replay(254, &run, replay).contains("--var password=VALUE"));
            author.replay(4, &run, &format!("{replay} --var password=Hush2 --var settings=x"));
            assert_eq!(author.take_ran().unwrap(), "old");
        }
    }
}
