//! Stands in for the test harness, whose threads would keep a case from entering a namespace.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio, exit};

use futures_util::future::LocalBoxFuture;
use growler_nemesis::namespace;
use nix::unistd::{Gid, Uid, geteuid, setgid, setgroups, setuid};

use crate::skip::skip_named;
use crate::{links, processes, rig};

const NOBODY: u32 = 65534;
const SKIPPED: i32 = 77;

type Case = (&'static str, fn() -> LocalBoxFuture<'static, ()>);

macro_rules! cases {
    ($($module:ident::$case:ident),* $(,)?) => { &[$((stringify!($case), || Box::pin($module::$case()))),*] };
}

const CASES: &[Case] = cases![
    links::the_probe_works_and_a_switch_can_follow_another,
    links::a_cut_stops_one_direction_and_spares_control,
    links::tcp_survives_a_cut_and_every_impairment,
    links::each_impairment_shows_in_datagrams_and_counters,
    links::overlapping_packet_faults_have_evidence_and_heal,
    links::client_traffic_is_no_evidence_of_a_fault_between_nodes,
    processes::a_node_has_its_own_address_and_proc_and_no_privileges,
    processes::pause_and_kill_reach_detached_processes,
    processes::pause_and_kill_reach_other_sessions_without_namespaces,
];

/// These leave nodes behind and wait to be killed.
const VICTIMS: &[Case] = cases![processes::kill_9_leaves_nothing, processes::kill_9_leaves_no_process_group];

pub(crate) fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let all = || CASES.iter().chain(VICTIMS);
    if let [flag, name, user] = &args[..]
        && flag == "--case"
    {
        return run_here(all().find(|case| case.0 == name).unwrap(), user.parse().unwrap());
    }
    let has = |flag: &str| args.iter().any(|arg| arg == flag);
    let filters: Vec<_> =
        args.iter().filter(|arg| !arg.starts_with('-') && arg.parse::<u32>().is_err()).collect();
    let users = if geteuid().is_root() { vec![0, NOBODY] } else { vec![geteuid().as_raw()] };
    let mut failed = false;
    for (name, _) in all().filter(|case| filters.is_empty() || filters.iter().any(|f| case.0.contains(*f))) {
        if has("--list") {
            println!("{name}: test");
        } else if !has("--ignored") {
            for user in &users {
                let outcome = run_apart(name, *user);
                println!("test {name} (uid {user}) ... {outcome}");
                failed |= outcome == "FAILED";
            }
        }
    }
    exit(failed.into());
}

fn run_apart(name: &str, user: u32) -> &'static str {
    let mut command = Command::new(std::env::current_exe().unwrap());
    let mut child = command.args(["--case", name, &user.to_string()]).stdout(Stdio::piped()).spawn().unwrap();
    let said = BufReader::new(child.stdout.take().unwrap()).lines().next();
    if let Some(marker) = said {
        let marker = marker.unwrap();
        let before = processes::states(&marker);
        child.kill().unwrap();
        child.wait().unwrap();
        let gone = rig::soon(|| processes::states(&marker).is_empty());
        return if !before.is_empty() && gone { "ok" } else { "FAILED" };
    }
    match child.wait().unwrap().code() {
        Some(0) => "ok",
        Some(SKIPPED) => {
            let prerequisite = if user == geteuid().as_raw() { "namespaces" } else { "namespaces-as-nobody" };
            skip_named(name, prerequisite, format!("as uid {user}; the reason is above"));
            "skipped"
        }
        _ => "FAILED",
    }
}

fn run_here((_, case): &Case, user: u32) {
    let skip = |reason: String| {
        eprintln!("{reason}");
        exit(SKIPPED)
    };
    if user != geteuid().as_raw() {
        let changed = setgroups(&[])
            .and_then(|()| setgid(Gid::from_raw(user)))
            .and_then(|()| setuid(Uid::from_raw(user)));
        changed.unwrap_or_else(|e| skip(format!("cannot become user {user}: {e}")));
        // An exec would do this.
        nix::sys::prctl::set_dumpable(true).unwrap();
    }
    for network in [false, true, true] {
        namespace::enter(network).unwrap_or_else(|e| skip(e.to_string()));
    }
    assert_eq!(geteuid().as_raw(), user);
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap()
        .block_on(case());
}
