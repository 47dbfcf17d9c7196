//! Tests of reading cluster files.

use super::*;

const THREE: &str = r#"
failover = "2s"
[node]
ports = ["client", "raft"]
run = "server --listen {{ address.client }} {% for peer in peers %}--peer {{ peer.address.raft }} {% endfor %}"
[nodes.a]
[nodes.b]
[nodes.c]
env = { LEVEL = "debug" }
"#;

fn parse(text: &str) -> anyhow::Result<ClusterFile> {
    ClusterFile::parse(Path::new("three.toml"), text, &[])
}

fn wrong(text: &str) -> String {
    format!("{:#}", parse(text).expect_err("it is wrong"))
}

#[test]
fn what_holds_of_all_nodes_is_written_once() {
    let cluster = parse(THREE).unwrap();
    assert_eq!(
        (&*cluster.name, cluster.failover, cluster.max_unavailable),
        ("three", Duration::from_secs(2), 3)
    );
    assert!(cluster.is_ours() && cluster.nodes["c"].env["LEVEL"] == "debug");
    assert_eq!(cluster.nodes["a"].endpoint, "http://{{ address.client }}");
    assert_eq!(
        (cluster.lacks("kill"), cluster.lacks("pause"), cluster.lacks("partition")),
        (None, None, None)
    );
    assert!(cluster.lacks("clock").is_none() && cluster.lacks("custom").is_some());
}

#[test]
fn a_mistake_is_reported_with_its_line() {
    assert!(wrong(&THREE.replace("address.raft", "address.rft")).starts_with("three.toml:5: run: "));
    assert!(wrong(&THREE.replace("LEVEL =", "LEVEL")).starts_with("three.toml:9: "));
    assert!(wrong(&THREE.replace("ports", "prots")).contains("three.toml:4: unknown field `prots`"));
    assert!(wrong(&THREE.replace("[nodes.b]", "[nodes.clients]")).starts_with("three.toml:7: "));
    for name in ["", "..", "-rf", "a b"] {
        assert!(wrong(&THREE.replace("nodes.b", &format!("nodes.'{name}'"))).contains("cannot be called"));
    }
    assert!(wrong("[nodes.a]\nstart = 'x'\nendpoint = 'http://a'").contains("needs both"));
    assert!(wrong("[nodes.a]").contains("no `endpoint`"));
    let proof =
        "[faults.split]\nbegin = 'b'\nend = 'e'\nproof = { log = 'split' }\n[nodes.a]\nendpoint = 'http://a'";
    assert!(
        wrong(proof).contains("faults.split: a log probe needs a node that growler starts"),
        "{}",
        wrong(proof)
    );
    assert!(wrong("[nodes]").contains("at least one node"));
}

#[test]
fn of_nodes_elsewhere_a_minority_may_go() {
    let by_commands = "[node]\nstart = 's'\nkill = 'k'\nendpoint = 'http://{{ node }}:8000'\n";
    let three = parse(&format!("{by_commands}[nodes.a]\n[nodes.b]\n[nodes.c]")).unwrap();
    assert_eq!((three.max_unavailable, three.lacks("kill")), (1, None));
    assert!(three.lacks("pause").unwrap().contains("`pause` and `resume`"));
    assert!(
        parse(&format!("{by_commands}[nodes.a]"))
            .unwrap()
            .lacks("kill")
            .unwrap()
            .contains("max-unavailable = 1")
    );
}

#[test]
fn a_process_shuts_down_by_a_signal_and_another_node_by_a_command() {
    let with = |keys: &str| THREE.replace("[nodes.b]", &format!("[nodes.b]\n{keys}"));
    let cluster = parse(&with("shutdown-signal = 'INT'\nshutdown-timeout = '5s'")).unwrap();
    let of = |node: &str| (cluster.nodes[node].shutdown_signal, cluster.nodes[node].shutdown_timeout);
    assert_eq!([of("a"), of("b")], [(Signal::SIGTERM, None), (Signal::SIGINT, Some(Duration::from_secs(5)))]);
    assert_eq!(cluster.lacks("shutdown"), None);
    assert!(wrong(&with("shutdown-signal = 'SIGKILL'")).starts_with("three.toml:8: SIGKILL cannot stop"));
    assert!(wrong(&with("shutdown-signal = 'stop'")).contains("`stop` is not a signal"));
    assert!(wrong(&with("shutdown = 'x'")).contains("use `shutdown-signal`"));

    let managed = "max-unavailable = 1\n[nodes.a]\nstart = 's'\nkill = 'k'\nendpoint = 'http://a'\n";
    assert!(parse(managed).unwrap().lacks("shutdown").unwrap().contains("a has no `shutdown`"));
    assert_eq!(parse(&format!("{managed}shutdown = 'x'")).unwrap().lacks("shutdown"), None);
    assert!(wrong(&format!("{managed}shutdown-timeout = '1s'")).contains("need `run`"));
}

#[test]
fn clocks_and_disks_are_defaults_and_namespaces_are_not() {
    let refused = parse(&format!("clocks = false\ndisks = false\n{THREE}")).unwrap();
    let opted = parse(&format!("network = 'namespaces'\nclocks = true\ndisks = true\n{THREE}")).unwrap();
    for (kind, setting) in
        [("clock", "clocks = true"), ("power-loss", "disks = true"), ("packet", "namespaces")]
    {
        assert!(refused.lacks(kind).unwrap().contains(setting), "{kind}");
        assert_eq!(parse(THREE).unwrap().lacks(kind).is_some(), kind == "packet", "{kind}");
        assert_eq!(opted.lacks(kind), None);
    }
    assert!(opted.lacks("connection").unwrap().contains("needs proxies"));
    assert_eq!(opted.mechanisms_for(&[]), [Mechanism::Namespaces]);
    assert_eq!(opted.mechanisms_for(&["corrupt".to_owned()]), [Mechanism::Namespaces, Mechanism::Disks]);
    let attached = wrong("disks = true\n[nodes.a]\nendpoint = 'http://a'");
    assert!(attached.contains("`disks = true` needs `run`"), "{attached}");
}

#[test]
fn only_a_file_that_is_silent_on_skew_may_exit_under_it() {
    for (keys, may_exit) in [("", true), ("clocks = true", false), ("max-skew = '500ms'", false)] {
        assert_eq!(parse(&format!("{keys}\n{THREE}")).unwrap().may_exit_under_skew(), may_exit, "{keys}");
    }
    assert!(wrong(&format!("max-skew = '0s'\n{THREE}")).contains("`clocks = false`"));
}

#[test]
fn maintenance_of_a_node_s_files_rules_out_only_the_default_disks() {
    let file = parse(&format!("maintenance.a = {{ run = 'rm {{{{ data }}}}/old' }}\n{THREE}")).unwrap();
    assert!(file.lacks("power-loss").unwrap().contains("the maintenance command a uses `data`"));
}

#[test]
fn a_mistaken_maintenance_command_is_rejected_with_its_line() {
    for (keys, expected) in [
        ("run = '{{ adress }}'", "adress"),
        ("run = 'x', every = '1ms'", "at least 100ms"),
        ("run = 'rm {{ data }}/old'", "outlive a power loss"),
    ] {
        let error = wrong(&format!("maintenance.a = {{ {keys} }}\ndisks = true\n{THREE}"));
        assert!(error.starts_with("three.toml:1: maintenance.a") && error.contains(expected), "{error}");
    }
}

#[test]
fn fixed_ports_need_namespaces() {
    let fixed = THREE.replace(r#"["client", "raft"]"#, "{ client = 2379, raft = 2380 }");
    assert!(wrong(&fixed).contains("fixed ports need `network = \"namespaces\"`"), "{}", wrong(&fixed));
    let cluster = parse(&format!("network = 'namespaces'\n{fixed}")).unwrap();
    assert_eq!(cluster.nodes["b"].ports["raft"], Some(2380));
    assert!(wrong(&format!("network = 'bridge'\n{THREE}")).starts_with("three.toml:1: "));
}

#[test]
fn only_an_endpoint_that_leads_to_one_node_is_its_own() {
    const SHARED: &str = "endpoint = 'http://balancer'";
    // The top of the file, `[node]`, whether the endpoint is shared, and whether a node has its own.
    let cases = [
        (SHARED, "", true, false),
        ("", SHARED, true, false),
        (SHARED, SHARED, true, false),
        (SHARED, "endpoint = 'http://{{ node }}'", true, true),
        (SHARED, "run = 'x'\nports = ['client']", true, true),
        (SHARED, "run = 'x'", true, false),
        ("", "endpoint = 'http://{{ node }}'", false, true),
        ("", "run = 'x'\nports = ['client']", false, true),
        ("network = 'namespaces'", "run = 'x'\nendpoint = 'http://{{ ip }}:80'", false, true),
    ];

    for (top, node, is_shared, has_own) in cases {
        let file = parse(&format!("{top}\n[node]\n{node}\n[nodes.a]\n[nodes.b]")).unwrap();
        assert_eq!(file.client_urls() == ["http://balancer"], is_shared, "{top}, {node}");
        assert_eq!(file.own_endpoint("b").is_some(), has_own, "{top}, {node}");
    }
    assert!(parse(&format!("[nodes.a]\n{SHARED}")).unwrap().own_endpoint("a").is_some());
}

#[test]
fn a_port_behind_the_clusters_endpoint_is_not_assumed_to_speak_http() {
    let file = parse("endpoint = 'http://b'\n[nodes.a]\nrun = 'x'\nports = ['client']").unwrap();
    assert!(file.own_endpoint("a").unwrap().starts_with("tcp://"));
}

#[test]
fn an_endpoint_hides_replicas_unless_it_leads_to_the_leader() {
    for (rest, hides) in [
        ("nodes = { a = {}, b = {} }", true),
        ("nodes = { a = {} }", false),
        ("leader-only = 'requests'\nnodes = { a = {}, b = {} }", false),
    ] {
        let file = parse(&format!("endpoint = 'http://b'\n{rest}")).unwrap();
        assert_eq!((file.hides_replicas(), file.leader_only), (hides, None), "{rest}");
    }
}

#[test]
fn a_backend_gets_no_requests_and_is_probed_in_no_protocol() {
    let nodes = "nodes = { a = { clients = false }, b = {} }";
    let cases = [
        ("node = { run = 'x', ports = ['client'] }", &["a"][..], Some("tcp://{{ address.client }}")),
        ("compose = 'c.yaml'\nnode.ports = { client = 1 }", &["a"], None),
        ("compose = 'c.yaml'\nendpoint = 'http://b:1'", &[], None),
    ];
    for (keys, backends, probed) in cases {
        let file = parse(&format!("{keys}\n{nodes}")).unwrap();
        assert_eq!(file.backends(), backends, "{keys}");
        assert_eq!((file.own_endpoint("a"), file.link_target("a")), (probed, "b"), "{keys}");
    }

    let error = parse("compose = 'c.yaml'\nnodes.a.clients = false").unwrap_err();
    assert!(format!("{error:#}").contains("clients need a node without"), "{error:#}");
}

#[test]
fn a_workload_must_suit_the_route() {
    const LED: &str = "leader-only = 'writes'\nnode.endpoint = 'http://{{ node }}'";
    let cases = [
        ("endpoint = 'http://b'", "cart", false, false),
        ("endpoint = 'http://b'", "api", true, true),
        ("node.endpoint = 'http://b'", "cart", true, true),
        (LED, "api", true, false),
        (LED, "api", false, true),
        (LED, "set", true, true),
    ];

    for (top, name, has_faults, is_accepted) in cases {
        let file = parse(&format!("{top}\n[nodes.a]\n[nodes.b]")).unwrap();
        let workload = growler_workloads::workloads().iter().find(|workload| workload.name == name).unwrap();
        assert_eq!(file.check_route(workload, has_faults).is_ok(), is_accepted, "{top}: {name}");
    }
}

#[test]
fn a_route_that_cannot_work_is_rejected() {
    assert!(wrong("endpoint = 'http://{{ node }}'\n[nodes.a]").contains("belongs under [node]"));
    assert!(
        wrong("endpoint = 'http://b'\nleader-only = 'writes'\n[nodes.a]")
            .contains("an endpoint for each node")
    );
    assert!(wrong(&format!("leader-only = 'reads'{THREE}")).contains("writes"));
    assert!(wrong(&format!("leader-only = true{THREE}")).contains("if followers serve reads"));

    let unobserved = "endpoint = 'http://b'\nmax-unavailable = 1\n[nodes.a]\nstart = 'x'\nkill = 'y'\n";
    assert!(parse(unobserved).unwrap().lacks("kill").unwrap().contains("a needs `status`"));
    assert_eq!(parse(&format!("{unobserved}status = 'z'")).unwrap().lacks("kill"), None);
}
