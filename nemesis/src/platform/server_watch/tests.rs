//! Tests which ends of real processes the watch reports.

use std::io::{BufRead, BufReader, Lines, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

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

const SERVE: &str =
    "port.listen(); a = socket.create_connection(port.getsockname()); port.accept()[0].close(); a.close()";

/// Listens until the next line.
const LISTEN: &str = "port.listen(); os.read(0, 1); os._exit(0)";

/// A supervisor that starts a server on request, and a watch on it. Each server runs the lines that it is given.
struct Supervised {
    main: Child,
    output: Lines<BufReader<ChildStdout>>,
    port: u16,
    watch: ServerWatch,
}

impl Supervised {
    /// If it `keeps_zombies`, any kernel tells the status of its servers.
    fn start(keeps_zombies: bool) -> Self {
        const SERVER: &str = "import os, socket, sys
port = socket.socket(); port.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
port.bind(('127.0.0.1', int(os.environ['PORT'])))
print(os.getpid(), flush=True)
exec(input())";
        const SUPERVISOR: &str = "import os, socket, subprocess, sys; kept = []
port = socket.socket(); port.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); port.bind(('127.0.0.1', 0))
print(port.getsockname()[1], flush=True)
while os.read(0, 1):
    kept.append(subprocess.Popen([sys.executable, '-c', sys.argv[1]], env={'PORT': str(port.getsockname()[1])}))
    os.waitid(os.P_PID, kept[-1].pid, os.WEXITED | (os.WNOWAIT if sys.argv[2] == 'true' else 0))";

        let mut command = Command::new("sh");
        command.args(["-c", "ulimit -c 0; exec python3 -c \"$0\" \"$@\"", SUPERVISOR, SERVER]);
        command.arg(keeps_zombies.to_string()).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut main = command.spawn().unwrap();
        let mut output = BufReader::new(main.stdout.take().unwrap()).lines();
        let port = output.next().unwrap().unwrap().parse().unwrap();
        let program = program_of(Pid::from_raw(main.id().cast_signed()));
        Self { main, output, port, watch: ServerWatch { program, ..ServerWatch::default() } }
    }

    fn send(&mut self, line: &str) {
        writeln!(self.main.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    fn poll(&mut self) -> Vec<EndCause> {
        self.watch.poll(Some(self.main.id()), Some(self.port)).into_iter().map(|end| end.cause).collect()
    }

    fn start_server(&mut self) -> Pid {
        self.send("");
        Pid::from_raw(self.output.next().unwrap().unwrap().parse().unwrap())
    }

    /// Gives a server its last line, and waits for its end.
    fn finish(&mut self, server: Pid, line: &str) {
        self.send(line);
        while Stat::read(server).is_some_and(|stat| !stat.exited) {
            std::thread::sleep(ServerWatch::TICK);
        }
    }

    /// Starts a server that runs `life`, and polls until it is found. Also returns the ends until then.
    fn find_new_server(&mut self, life: &str) -> (Pid, Vec<EndCause>) {
        let pid = self.start_server();
        self.send(life);
        let (mut causes, began) = (Vec::new(), Instant::now());
        while !matches!(&self.watch.state, State::Running(server) if server.pid == pid) {
            assert!(began.elapsed() < Duration::from_secs(120), "{:?}", self.watch);
            causes.extend(self.poll());
            std::thread::sleep(self.watch.pause());
        }
        (pid, causes)
    }
}

impl Drop for Supervised {
    fn drop(&mut self) {
        // This closes the input, which ends the server and the supervisor.
        self.main.wait().unwrap();
    }
}

/// The first process lives its whole life as a server between two polls. Unless it `is_opened`, no poll sees it at all.
#[test]
#[cfg(target_os = "linux")]
fn a_server_that_no_search_saw_counts_if_it_served_or_failed() {
    let cases = [
        (true, format!("{SERVE}; os._exit(3)"), Some(EndCause::Failure(3))),
        (true, format!("{SERVE}; os.kill(os.getpid(), 15)"), Some(EndCause::Exit)),
        (true, "os.abort()".to_owned(), Some(EndCause::Crash("SIGABRT".to_owned()))),
        (true, "os._exit(3)".to_owned(), Some(EndCause::Brief)),
        (true, "os._exit(0)".to_owned(), None),
        (false, format!("{SERVE}; os._exit(3)"), Some(EndCause::Brief)),
        (false, "os._exit(0)".to_owned(), None),
    ];

    for (is_opened, life, cause) in cases {
        let mut node = Supervised::start(is_opened);
        assert_eq!(node.poll(), []);
        let first = node.start_server();
        if is_opened {
            assert_eq!(node.poll(), []);
        }
        node.finish(first, &life);
        assert_eq!(node.find_new_server(LISTEN).1, Vec::from_iter(cause), "{is_opened}: {life}");
    }
}

/// The hidden server leaves no connection. It may be reaped in the same look as its predecessor, or in a later one.
#[test]
#[cfg(target_os = "linux")]
fn a_server_that_no_look_saw_counts_after_the_end_of_another() {
    for (keeps_zombies, is_end_noticed) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut node = Supervised::start(keeps_zombies);
        let (first, _) = node.find_new_server(LISTEN);
        node.finish(first, "");
        if is_end_noticed {
            assert_eq!(node.poll(), []);
        }
        let hidden = node.start_server();
        node.finish(hidden, "os._exit(3)");

        // The first end is that of the first server, whose status an older kernel does not tell.
        let (_, causes) = node.find_new_server(LISTEN);
        let has_only_brief = causes.len() > 1 && causes[1..].iter().all(|cause| *cause == EndCause::Brief);
        assert!(has_only_brief, "{keeps_zombies}, {is_end_noticed}: {causes:?}");
    }
}

/// A look sees a wrapper, which then becomes a server and fails before the next look.
#[test]
#[cfg(target_os = "linux")]
fn a_process_that_was_seen_under_another_name_counts_if_it_fails() {
    let mut node = Supervised::start(true);
    let (first, _) = node.find_new_server(LISTEN);
    node.finish(first, "");
    let wrapper = node.start_server();
    node.send("open('/proc/self/comm', 'w').write('wrapper'); os.read(0, 1); os._exit(3)");
    while program_of(wrapper).unwrap() != "wrapper" {
        std::thread::sleep(ServerWatch::TICK);
    }
    assert_eq!(node.poll(), []);
    node.finish(wrapper, "");
    assert!(node.find_new_server(LISTEN).1.contains(&EndCause::Brief));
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
