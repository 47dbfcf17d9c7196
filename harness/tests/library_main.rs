//! `Test::main`, which needs a program's own `main`. The test starts itself again as that program.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::HashMap;
use std::path::Path;
use std::process::{Command, ExitCode};

use growler::{Client, ClientError, Model, Node, Request, Response, Test, Value, json};
use parking_lot::Mutex;

const AS_PROGRAM: &str = "LIBRARY_MAIN_AS_PROGRAM";

struct Tickets;

impl Model for Tickets {
    type State = u64;

    const NAME: &str = "tickets";
    const WRITES: &[&str] = &["take"];
    const READS: &[&str] = &["last"];

    fn argument(&self, _function: &str, _unique: u64, _random: u64) -> Value {
        Value::Null
    }

    fn apply(&self, last: &mut u64, function: &str, _argument: &Value) -> Value {
        *last += u64::from(function == "take");
        json!(last)
    }
}

/// Ticket dispensers in the program's own memory.
#[derive(Default)]
struct Memory(Mutex<HashMap<Option<String>, u64>>);

impl Client for Memory {
    type Connection = ();

    async fn connect(&self, _node: &Node) -> Result<(), ClientError> {
        Ok(())
    }

    async fn invoke(&self, (): &mut (), request: &Request) -> Result<Response, ClientError> {
        let mut dispensers = self.0.lock();
        let last = dispensers.entry(request.key.clone()).or_default();
        Ok(Response::Ok(Tickets.apply(last, request.function, &request.value)))
    }
}

fn assert_passes(program: &Path, directory: &Path, line: &str) {
    let mut command = Command::new(program);
    command.args(line.split(' ')).current_dir(directory).env(AS_PROGRAM, "1");
    let output = command.env_remove("GITHUB_STEP_SUMMARY").output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
}

fn main() -> ExitCode {
    if std::env::var_os(AS_PROGRAM).is_some() {
        return Test::new(Memory::default()).model(Tickets).main();
    }

    let program = std::env::current_exe().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();

    // The bundled store's node is this program too.
    assert_passes(
        &program,
        home,
        "test --nodes 1 --faults none --time 2s --rate 100 --timeout 30s --recovery 60s --min-ok 1 --out runs",
    );
    assert_passes(&program, home, "check runs/latest");

    let test: Value = std::fs::read_to_string(home.join("runs/latest/test.json")).unwrap().parse().unwrap();
    assert_eq!(test["model"], "tickets");
    assert_eq!(test["program"]["command"], json!(program));
    ExitCode::SUCCESS
}
