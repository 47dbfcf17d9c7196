//! `growler store node` as 6af20ac ran it: without `--secret`, on data of format 1.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::support::fixture::{names_in, unpack};
use crate::support::store::free_ports;
use crate::support::{Running, TestRun, code, growler, stderr};

struct Node(Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Node 1, 2 or 3 of a cluster that uses the six ports after `port`.
fn node(home: &Path, port: u16, number: u16) -> Command {
    let address = |offset| format!("127.0.0.1:{}", port + offset);
    let name = format!("n{number}");
    let mut command = growler(&["store", "node", "--name", &name]);
    command.args(["--client", &address(number), "--listen", &address(3 + number)]);
    command.arg("--data").arg(home.join("leader-killed").join(name));
    for peer in (1..=3).filter(|peer| *peer != number) {
        command.args(["--peer", &format!("n{peer}={}", address(3 + peer))]);
    }
    command.env("HOME", home).env_remove("XDG_STATE_HOME").stderr(Stdio::null());
    command
}

#[test]
#[ignore = "long"]
fn nodes_without_a_secret_share_a_private_default() {
    let (data, port) = (unpack("6af20ac", "data"), free_ports(7));
    let home = data.path();
    let nodes = [1, 2, 3].map(|number| Node(node(home, port, number).spawn().unwrap()));
    let url = format!("http://127.0.0.1:{}", port + 1);
    let output =
        TestRun::new(home.join("runs")).endpoint(&url).options("--wait 60s --time 1s --rate 50").output();
    assert_eq!(code(output.status), 0, "{}", stderr(&output));
    drop(nodes);

    let directory = home.join(".local/state/growler");
    assert_eq!(names_in(&directory), ["secret"]);
    let secret = directory.join("secret");
    assert_eq!(secret.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    std::fs::set_permissions(&secret, Permissions::from_mode(0o644)).unwrap();
    let (status, lines) = Running::of(node(home, port, 1)).wait();
    assert!(code(status) == 4 && lines.concat().contains("mode 600"), "{lines:?}");
}
