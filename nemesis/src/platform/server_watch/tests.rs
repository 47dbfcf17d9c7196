//! Tests which ends of real processes the watch reports.

use std::io::{BufRead, BufReader, Write};
use std::process::{ChildStdin, Command, Stdio};

use nix::sys::signal::kill;

use super::*;
use crate::platform::wait_for_exit;

/// This process plays a supervisor that has yet to reap its server.
#[test]
#[cfg(target_os = "linux")]
fn a_crash_just_before_a_stop_is_returned_once() {
    let cases = [
        (Some(Signal::SIGILL), Some(EndCause::Crash("SIGILL".to_owned()))),
        (Some(Signal::SIGKILL), None),
        (Some(Signal::SIGTERM), None),
        (None, None),
    ];

    for (signal, cause) in cases {
        let mut command = Command::new("sh");
        command.args(["-c", "ulimit -c 0; echo; exec sleep 600"]).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        std::io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut [0]).unwrap();
        let pid = Pid::from_raw(child.id().cast_signed());
        let state = State::Running(Server::open(pid).unwrap());
        let mut watch =
            ServerWatch { main: Some(std::process::id()), port: Some(0), state, ..ServerWatch::default() };

        if let Some(signal) = signal {
            kill(pid, signal).unwrap();
            wait_for_exit(pid);
        }
        assert_eq!(watch.take_crashes().pop().map(|end| end.cause), cause, "{signal:?}");
        assert_eq!(watch.take_crashes(), [], "{signal:?}");

        child.kill().unwrap();
        child.wait().unwrap();
    }
}

/// Polls until `is_done`, and returns the ends.
fn poll_until(
    watch: &mut ServerWatch,
    (main, port): (u32, u16),
    is_done: impl Fn(&ServerWatch) -> bool,
) -> Vec<ServerEnd> {
    let (mut ends, began) = (Vec::new(), Instant::now());
    while !is_done(watch) {
        assert!(began.elapsed() < Duration::from_secs(120), "{watch:?}");
        ends.extend(watch.poll(Some(main), Some(port)));
        std::thread::sleep(watch.pause());
    }
    ends
}

/// The first process lives its whole life as a server between two polls. Unless it `is_opened`, no poll sees it at all.
#[test]
#[cfg(target_os = "linux")]
fn a_server_that_no_search_saw_counts_if_it_served_or_failed() {
    const SERVER: &str = "import os, socket, sys
port = socket.socket(); port.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
port.bind(('127.0.0.1', int(os.environ['PORT'])))
print(os.getpid(), flush=True)
exec(input())";
    // For each line, the supervisor starts a server on that port. It reaps it only if no poll needs its status.
    const SUPERVISOR: &str = "import os, socket, subprocess, sys; kept = []
port = socket.socket(); port.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); port.bind(('127.0.0.1', 0))
print(port.getsockname()[1], flush=True)
for _ in 'ab':
    os.read(0, 1)
    kept.append(subprocess.Popen([sys.executable, '-c', sys.argv[1]], env={'PORT': str(port.getsockname()[1])}))
    os.waitid(os.P_PID, kept[-1].pid, os.WEXITED | (os.WNOWAIT if sys.argv[2] == 'true' else 0))";
    let serve = "port.listen(); a = socket.create_connection(port.getsockname()); port.accept()[0].close(); a.close()";
    let cases = [
        (true, format!("{serve}; os._exit(3)"), Some(EndCause::Failure(3))),
        (true, format!("{serve}; os.kill(os.getpid(), 15)"), Some(EndCause::Exit)),
        (true, "os.abort()".to_owned(), Some(EndCause::Crash("SIGABRT".to_owned()))),
        (true, "os._exit(3)".to_owned(), Some(EndCause::Brief)),
        (true, "os._exit(0)".to_owned(), None),
        (false, format!("{serve}; os._exit(3)"), Some(EndCause::Brief)),
        (false, "os._exit(0)".to_owned(), None),
    ];

    for (is_opened, life, cause) in cases {
        let mut command = Command::new("sh");
        command.args(["-c", "ulimit -c 0; exec python3 -c \"$0\" \"$@\"", SUPERVISOR, SERVER]);
        command.arg(is_opened.to_string()).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut main = command.spawn().unwrap();
        let mut input = main.stdin.take().unwrap();
        let mut lines = BufReader::new(main.stdout.take().unwrap()).lines();
        let port: u16 = lines.next().unwrap().unwrap().parse().unwrap();
        let mut start = |input: &mut ChildStdin| {
            writeln!(input).unwrap();
            Pid::from_raw(lines.next().unwrap().unwrap().parse().unwrap())
        };

        let program = program_of(Pid::from_raw(main.id().cast_signed()));
        let mut watch = ServerWatch { program, ..ServerWatch::default() };
        assert_eq!(watch.poll(Some(main.id()), Some(port)), []);
        let first = start(&mut input);
        if is_opened {
            assert_eq!(watch.poll(Some(main.id()), Some(port)), []);
        }
        writeln!(input, "{life}").unwrap();
        while Stat::read(first).is_some_and(|stat| !stat.exited) {
            std::thread::sleep(ServerWatch::TICK);
        }

        start(&mut input);
        writeln!(input, "port.listen(); sys.stdin.read()").unwrap();
        let is_found = |watch: &ServerWatch| matches!(watch.state, State::Running(_));
        let ends = poll_until(&mut watch, (main.id(), port), is_found);
        drop(input);
        main.wait().unwrap();
        let causes = Vec::from_iter(ends.into_iter().map(|end| end.cause));
        assert_eq!(causes, Vec::from_iter(cause), "{is_opened}: {life}");
    }
}

#[test]
fn only_success_or_a_request_to_end_is_an_ordinary_exit() {
    let crash = |name: &str| EndCause::Crash(name.to_owned());
    let core_dumped = 0x80;
    let cases = [
        (Some(Signal::SIGABRT as i32 | core_dumped), crash("SIGABRT")),
        (Some(Signal::SIGSEGV as i32), crash("SIGSEGV")),
        (Some(Signal::SIGKILL as i32), EndCause::Killed("SIGKILL".to_owned())),
        (Some(Signal::SIGTERM as i32), EndCause::Exit),
        (Some(2 << 8), EndCause::Failure(2)),
        (Some(101 << 8), EndCause::Failure(101)),
        (Some(134 << 8), EndCause::Failure(134)),
        (Some(143 << 8), EndCause::Exit),
        (Some(0), EndCause::Exit),
        (None, EndCause::Unknown),
    ];

    for (status, cause) in cases {
        assert_eq!(EndCause::of(status.map(ExitStatus::from_raw)), cause, "{status:?}");
    }
}
