//! Two users on one machine, who share the folder for temporary files and a folder for runs. What one of them puts there can
//! neither make the other's growler touch anything, nor stop it.
//!
//! Needs root, to be two others: elsewhere the tests are skipped.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io::Write;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use tempfile::TempDir;

use crate::support::skip::skip;
use crate::support::{TestRun, code, stderr, stdout};

/// The one who runs growler. Neither needs an account.
const ONE: u32 = 60_001;
/// The one who is in the way.
const OTHER: u32 = 60_002;

/// A home of the one, and folders that belong to everybody.
struct Machine(TempDir);

impl Machine {
    /// None where nobody can be somebody else.
    fn new() -> Option<Self> {
        if !nix::unistd::geteuid().is_root() {
            skip("other-users", "only root can be two other users");
            return None;
        }
        let machine = Self(tempfile::tempdir().unwrap());
        let mode = |path: &Path, mode| fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
        mode(machine.0.path(), 0o755);
        for (name, its) in [("home", 0o700), ("tmp", 0o1777), ("runs", 0o1777)] {
            fs::create_dir(machine.at(name)).unwrap();
            mode(&machine.at(name), its);
        }
        let precious = machine.at("home/precious");
        fs::create_dir(&precious).unwrap();
        for file in ["kept", "lock"] {
            fs::write(precious.join(file), "precious").unwrap();
            chown(precious.join(file), Some(ONE), Some(ONE)).unwrap();
        }
        chown(&precious, Some(ONE), Some(ONE)).unwrap();
        chown(machine.at("home"), Some(ONE), Some(ONE)).unwrap();
        // Where it was built, others may not look.
        // `cp` writes the copy: if this process did, another test's child could inherit the open file (ETXTBSY).
        let copied =
            Command::new("cp").arg(env!("CARGO_BIN_EXE_growler")).arg(machine.at("growler")).status();
        assert!(copied.unwrap().success());
        mode(&machine.at("growler"), 0o755);
        let can_run = machine.as_user(ONE, &machine.at("growler")).arg("--version").output();
        if !can_run.is_ok_and(|output| output.status.success()) {
            skip("other-users", format!("they cannot run programs in {}", machine.0.path().display()));
            return None;
        }
        Some(machine)
    }

    fn at(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn as_user(&self, user: u32, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.uid(user).gid(user).current_dir(self.0.path()).env("TMPDIR", self.at("tmp"));
        command.env("HOME", self.at("home")).env_remove("GITHUB_STEP_SUMMARY").env_remove("RUST_LOG");
        command
    }

    /// The other one's commands, after which everything is there that `before` shows.
    fn in_the_way(&self, commands: &str) {
        let mut shell = self.as_user(OTHER, Path::new("/bin/sh"));
        let done = shell.args(["-euc", commands]).env("PRECIOUS", self.at("home/precious")).output().unwrap();
        assert!(done.status.success(), "{}", stderr(&done));
    }

    /// A growler whose process is known before it begins: it waits for a line.
    fn waiting(&self, arguments: &[&str]) -> Child {
        let mut shell = self.as_user(ONE, Path::new("/bin/sh"));
        shell.args(["-c", r#"read -r go; exec "$@""#, "sh"]).arg(self.at("growler")).args(arguments);
        shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// All that is below a folder: who owns it, and what is in it.
    fn inventory(&self, name: &str) -> BTreeMap<PathBuf, (u32, u32, Vec<u8>)> {
        let mut found = BTreeMap::new();
        let mut open = vec![self.at(name)];
        while let Some(path) = open.pop() {
            let meta = path.symlink_metadata().unwrap();
            let holds = if meta.is_file() {
                fs::read(&path).unwrap()
            } else if meta.is_symlink() {
                fs::read_link(&path).unwrap().into_os_string().into_encoded_bytes()
            } else {
                Vec::new()
            };
            if meta.is_dir() {
                open.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
            }
            found.insert(path, (meta.uid(), meta.mode(), holds));
        }
        found
    }
}

fn go(mut growler: Child) -> Output {
    growler.stdin.take().unwrap().write_all(b"go\n").unwrap();
    growler.wait_with_output().unwrap()
}

#[test]
#[ignore = "long"]
fn nothing_of_another_user_is_touched_or_stops_a_run() {
    let Some(machine) = Machine::new() else { return };
    let test = TestRun::new(machine.at("runs")).options("--min-ok 50");
    let growler = machine.waiting(&[vec!["test"], test.arguments()].concat());
    machine.in_the_way(&format!(
        r#"
        cd tmp
        mkdir growler-scratch-folder growler-scratch-locked growler-scratch-stuck
        touch growler-scratch-folder/lock growler-scratch-folder/kept
        chmod -R 777 growler-scratch-folder
        ln -s "$PRECIOUS" growler-scratch-link
        ln -s "$PRECIOUS/kept" growler-scratch-locked/lock
        mkfifo growler-scratch-stuck/lock
        ln -s "$PRECIOUS" growler-{ONE}
        cd ../runs
        ln -s "$PRECIOUS" latest
        "#
    ));
    let (home, tmp, latest) =
        (machine.inventory("home"), machine.inventory("tmp"), machine.at("runs/latest").read_link().unwrap());
    let output = go(growler);
    let said = format!("{}\n{}", stdout(&output), stderr(&output));
    assert_eq!(code(output.status), 0, "{said}");
    assert!(said.contains("belongs to another user"), "{said}");
    assert_eq!(machine.inventory("home"), home);
    assert_eq!(machine.inventory("tmp"), tmp, "what was there is as it was, and nothing is left");
    assert_eq!(machine.at("runs/latest").read_link().unwrap(), latest);
    let cleaned = go(machine.waiting(&["clean"]));
    assert_eq!(code(cleaned.status), 0, "{}", stderr(&cleaned));
    assert_eq!((machine.inventory("home"), machine.inventory("tmp")), (home, tmp));
}

#[test]
#[ignore = "long"]
fn a_link_in_the_place_of_a_folder_is_not_followed() {
    let Some(machine) = Machine::new() else { return };
    machine.in_the_way(r#"ln -s "$PRECIOUS" runs/leader-register"#);
    let home = machine.inventory("home");
    let runs = machine.at("runs").display().to_string();
    let output = go(machine.waiting(&["test", "--workload", "register", "--faults", "none", "--out", &runs]));
    assert_eq!(code(output.status), 4, "{}", stderr(&output));
    assert!(stderr(&output).contains("choose another directory with --out"), "{}", stderr(&output));
    assert_eq!(machine.inventory("home"), home);
}

#[test]
#[ignore = "long"]
fn what_is_tried_on_a_machine_goes_into_no_file_of_others() {
    let Some(machine) = Machine::new() else { return };
    let growler = machine.waiting(&["doctor"]);
    machine.in_the_way(&format!(r#"ln -s "$PRECIOUS/kept" tmp/growler-doctor-{}.clock"#, growler.id()));
    let (home, tmp) = (machine.inventory("home"), machine.inventory("tmp"));
    let output = go(growler);
    assert_eq!(code(output.status), 0, "{}", stderr(&output));
    assert_eq!((machine.inventory("home"), machine.inventory("tmp")), (home, tmp));
}
