"""Installs releases of the systems under test, each into a directory of its own."""
import fcntl
import os
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

GO_MODULES = {"etcd": "go.etcd.io/etcd/server/v3", "nats-server": "github.com/nats-io/nats-server/v2"}
# ZooKeeper's POM leaves some of the server's libraries to the application.
MAVEN_ARTIFACTS = {
    "hazelcast": ["com.hazelcast:hazelcast:{version}"],
    "zookeeper": [
        "org.apache.zookeeper:zookeeper:{version}",
        "io.dropwizard.metrics:metrics-core:4.1.12.1",
        "org.xerial.snappy:snappy-java:1.1.10.5",
        "org.slf4j:slf4j-api:2.0.13",
        "org.slf4j:slf4j-simple:2.0.13",
    ],
}
DEBIAN_PACKAGES = {"etcd": "etcd-server"}
COPY_DEPENDENCIES = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies"


class Unavailable(Exception):
    """A release or something that it needs cannot be installed. The message fits in a row of the table."""


@dataclass(frozen=True)
class Step:
    """Where an installation works, writes its result, and logs."""

    scratch: Path
    prefix: Path
    log: Path

    def run(self, *command: str | Path, env: dict[str, str] | None = None) -> None:
        words = [str(word) for word in command]
        if not shutil.which(words[0]):
            raise Unavailable(f"needs {words[0]}")

        with self.log.open("a") as log:
            print(shlex.join(words), file=log, flush=True)
            process = subprocess.run(words, cwd=self.scratch, env=os.environ | (env or {}), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if process.returncode:
            raise Unavailable(f"{words[0]} failed; see {self.log}")


@dataclass(frozen=True)
class Release:
    program: str
    version: str
    # Puts programs into the prefix's bin/, or jars into its lib/.
    source: Callable[["Release", Step], None]

    @property
    def name(self) -> str:
        return f"{self.program}-{self.version}"


def conda_forge(release: Release, step: Step) -> None:
    package = f"{release.program}=={release.version}"
    step.run("micromamba", "create", "--yes", "--prefix", step.prefix, "--override-channels", "--channel", "conda-forge", package)


def debian(release: Release, step: Step) -> None:
    # Only unpacked, since installing a server's package starts a service.
    package = DEBIAN_PACKAGES[release.program]
    step.run("apt-get", "download", package)
    archives = list(step.scratch.glob(f"{package}_{release.version}-*.deb"))
    if not archives:
        raise Unavailable(f"apt offers another version of {package}")

    step.run("dpkg-deb", "--extract", archives[0], step.prefix)
    (step.prefix / "bin").symlink_to("usr/bin")


def go_module(release: Release, step: Step) -> None:
    # `go install` rejects etcd's module for its `replace` directives, which a dependent module ignores.
    module = GO_MODULES[release.program]
    step.run("go", "mod", "init", "published")
    step.run("go", "get", f"{module}@v{release.version}")
    step.run("go", "build", "-o", step.prefix / "bin" / release.program, module, env={"CGO_ENABLED": "0"})


def maven_dependency(coordinates: str) -> str:
    group, artifact, version = coordinates.split(":")
    return f"<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId><version>{version}</version></dependency>"


def maven_central(release: Release, step: Step) -> None:
    artifacts = [artifact.format(version=release.version) for artifact in MAVEN_ARTIFACTS[release.program]]
    dependencies = "".join(map(maven_dependency, artifacts))
    (step.scratch / "pom.xml").write_text(
        "<project><modelVersion>4.0.0</modelVersion><groupId>growler</groupId><artifactId>published</artifactId>"
        f"<version>1</version><dependencies>{dependencies}</dependencies></project>"
    )
    # Without a configuration, Logback would log every request.
    selection = ["-DincludeScope=runtime", "-DexcludeGroupIds=ch.qos.logback"]
    step.run("mvn", "--batch-mode", COPY_DEPENDENCIES, *selection, f"-DoutputDirectory={step.prefix / 'lib'}")


def supplied(release: Release, prefix: Path) -> Path:
    # Without this check, the run would silently test another release from the PATH.
    program = "postgres" if release.program == "postgresql" else release.program
    expected = "lib/*.jar" if release.program in MAVEN_ARTIFACTS else f"bin/{program}"
    if not any(prefix.glob(expected)):
        raise Unavailable(f"{prefix} has no {expected}")
    return prefix


def install(release: Release, cache: Path, binaries: Path | None) -> Path:
    """Returns the release's prefix: the one in `binaries` if it exists, or else the one in `cache`, which is filled once."""
    if binaries and (binaries / release.name).is_dir():
        return supplied(release, binaries / release.name)

    prefix = cache / release.name
    # Conda's prefixes cannot be renamed into place, so a marker tells a complete one from an interrupted one.
    marker = prefix / ".installed"
    cache.mkdir(parents=True, exist_ok=True)
    with (cache / f"{release.name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if marker.exists():
            return prefix

        print(f"installing {release.name}", flush=True)
        shutil.rmtree(prefix, ignore_errors=True)
        log = cache / f"{release.name}.log"
        log.unlink(missing_ok=True)
        with tempfile.TemporaryDirectory() as scratch:
            release.source(release, Step(Path(scratch), prefix, log))
        marker.touch()
    return prefix


def is_installed(package: str) -> bool:
    query = subprocess.run(["dpkg-query", "--show", "--showformat", "${db:Status-Status}", package], capture_output=True, text=True)
    return query.stdout == "installed"


def install_packages(packages: tuple[str, ...], cache: Path) -> None:
    """Installs Debian's client programs and libraries system-wide. Without dpkg, the user must provide them."""
    if not shutil.which("dpkg-query"):
        return
    missing = [package for package in packages if not is_installed(package)]
    if not missing:
        return
    if os.geteuid() != 0:
        raise Unavailable(f"needs `apt install {' '.join(missing)}`")

    print(f"installing {', '.join(missing)}", flush=True)
    cache.mkdir(parents=True, exist_ok=True)
    step = Step(cache, Path("/"), cache / "apt.log")
    step.run("apt-get", "install", "--yes", "--no-install-recommends", *missing, env={"DEBIAN_FRONTEND": "noninteractive"})
