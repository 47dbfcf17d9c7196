"""The published bugs, and how each system is tested.

The tests are blind. A system has one cluster file and one load for all its releases. A test chooses only the workload with its
client and consistency model, the number of nodes, and whether to add `corrupt` to the faults.
"""
from dataclasses import dataclass

from releases import Release, conda_forge, debian, go_module, maven_central


@dataclass(frozen=True)
class System:
    # The name of its file in examples/clusters.
    cluster: str
    load: str
    # Debian's packages that its client and its commands need.
    packages: tuple[str, ...] = ()
    # Its release is selected by the file's parameter `classpath`, and not by the PATH.
    is_java: bool = False


@dataclass(frozen=True)
class Test:
    system: System
    workload: str
    promise: str = ""
    # A file in examples/clients, instead of the cluster file's client.
    client: str = ""
    nodes: int | None = None
    corrupts: bool = False
    # A value for `--var`. In the test of a published bug, it may only keep another bug from ending the run.
    variable: str = ""


@dataclass(frozen=True)
class Bug:
    reference: str
    test: Test
    release: Release
    fix: Release | None
    # A run shows the bug if it finds one of these anomalies.
    symptoms: tuple[str, ...]
    # Where other faults have the same symptoms, this one must have been injected too.
    trigger: str = ""
    # Where other defects have the same symptoms, the run's results must quote this error too, or a node must have logged it.
    error: str = ""
    # What a reader must know to trust a finding.
    caveat: str = ""
    # Another bug of the release has the same symptoms, so a finding does not count towards the total.
    is_ambiguous: bool = False


# Each client is a Python process, and the machine may have two cores.
ETCD = System("etcd", "--concurrency 9 --rate 300 --timeout 1s --recovery 30s", ("etcd-client",))
NATS = System("nats", "--concurrency 6 --rate 100 --recovery 30s")
ZOOKEEPER = System("zookeeper", "--concurrency 6 --rate 100 --recovery 60s", ("python3-kazoo",), is_java=True)
HAZELCAST = System("hazelcast", "--concurrency 6 --rate 100 --recovery 60s", is_java=True)
# A rate would leave too few concurrent transactions.
POSTGRES = System("postgres", "--concurrency 9 --recovery 30s", ("python3-psycopg",))

ETCD_3_4_23 = Release("etcd", "3.4.23", debian)
ETCD_3_5_5 = Release("etcd", "3.5.5", go_module)
NATS_2_12_1 = Release("nats-server", "2.12.1", go_module)

LOST_RECORDS = ("lost-record", "skipped-record", "conflicting-offsets")
LIKE_BUG_6 = "bug 6 can cause the same anomalies; to tell them apart, repeat the run with `--var sync_interval=always`"

# --fail-fast cannot stop for a loss that only the end of a run proves, as under the default model of `set`.
BUGS = {
    1: Bug(
        "etcd #14370",
        Test(ETCD, "set", promise="linearizable", nodes=1),
        release=Release("etcd", "3.4.3", conda_forge),
        fix=ETCD_3_4_23,
        symptoms=("lost-write",),
    ),
    2: Bug(
        "etcd #14685",
        Test(ETCD, "log", client="etcd_watch_client.py"),
        release=ETCD_3_5_5,
        fix=Release("etcd", "3.5.6", go_module),
        symptoms=("duplicate-record", "conflicting-offsets"),
    ),
    3: Bug(
        "etcd #13766",
        Test(ETCD, "set", promise="linearizable"),
        release=Release("etcd", "3.5.2", go_module),
        fix=ETCD_3_5_5,
        # Only one member lacks the write, so reads disagree.
        symptoms=("nonlinearizable", "lost-write", "stale-read"),
    ),
    4: Bug(
        "etcd #20418",
        Test(ETCD, "register"),
        release=ETCD_3_4_23,
        fix=Release("etcd", "3.5.30", go_module),
        symptoms=("stale-read",),
        trigger="pause",
    ),
    5: Bug(
        "NATS #6888",
        Test(NATS, "log"),
        release=Release("nats-server", "2.10.22", go_module),
        fix=Release("nats-server", "2.10.23", go_module),
        symptoms=("not-recovered",),
        error="stream not found",
    ),
    6: Bug(
        "NATS #7567",
        Test(NATS, "log"),
        release=NATS_2_12_1,
        fix=None,
        symptoms=LOST_RECORDS,
        trigger="power-loss",
    ),
    7: Bug(
        "NATS #7549",
        Test(NATS, "log", corrupts=True),
        release=NATS_2_12_1,
        fix=None,
        symptoms=("lost-record", "skipped-record"),
        trigger="corrupt",
        caveat=LIKE_BUG_6,
        is_ambiguous=True,
    ),
    8: Bug(
        "NATS #7556",
        Test(NATS, "log", corrupts=True),
        release=NATS_2_12_1,
        fix=None,
        symptoms=("not-recovered",),
        trigger="corrupt",
        error="stream not found",
        caveat=LIKE_BUG_6,
        is_ambiguous=True,
    ),
    9: Bug(
        "Jepsen: Hazelcast 3.8.3",
        Test(HAZELCAST, "unique-ids"),
        release=Release("hazelcast", "3.8.3", maven_central),
        fix=None,
        symptoms=("duplicate-id",),
        trigger="partition",
    ),
    10: Bug(
        "Jepsen: PostgreSQL 12.3",
        Test(POSTGRES, "list-append", promise="serializable"),
        release=Release("postgresql", "12.3", conda_forge),
        fix=Release("postgresql", "13.2", conda_forge),
        symptoms=("G2-item",),
    ),
    # ZooKeeper is linearizable only on one node.
    11: Bug(
        "ZOOKEEPER-2332",
        Test(ZOOKEEPER, "register", nodes=1),
        release=Release("zookeeper", "3.8.0", maven_central),
        fix=Release("zookeeper", "3.9.4", maven_central),
        symptoms=("node-crashed",),
        # The frame in which a node fails to read an empty transaction log.
        error="FileHeader.deserialize",
        caveat="every release fails in the same frame if a power loss has emptied an older log; this bug needs only a kill",
    ),
    12: Bug(
        "ZOOKEEPER-4785",
        Test(ZOOKEEPER, "set", variable="repair=yes"),
        release=Release("zookeeper", "3.8.0", maven_central),
        fix=Release("zookeeper", "3.9.4", maven_central),
        symptoms=("lost-element",),
    ),
    13: Bug(
        "etcd PR 11888",
        Test(ETCD, "register"),
        release=Release("etcd", "3.4.3", conda_forge),
        fix=ETCD_3_4_23,
        symptoms=("node-crashed",),
        # Raft's panic if the log's commit index is beyond the snapshot and the entries.
        error="is out of range",
    ),
    14: Bug(
        "etcd #15271",
        Test(ETCD, "log", client="etcd_watch_client.py"),
        release=ETCD_3_4_23,
        fix=Release("etcd", "3.5.30", go_module),
        symptoms=("rewound-poll",),
    ),
}

NEWEST = {
    "etcd": (Test(ETCD, "set", promise="linearizable"), Release("etcd", "3.7.4", go_module)),
    # With its default interval it still has bug 6, whose losses would hide any other.
    "nats": (Test(NATS, "log", variable="sync_interval=always"), Release("nats-server", "2.15.3", go_module)),
    "zookeeper": (Test(ZOOKEEPER, "cas-register", promise="sequential"), Release("zookeeper", "3.9.6", maven_central)),
}
