"""What the scripts that measure whole programs have in common: to build them, to run them, and to write the page."""

import os
import resource
import subprocess
import tempfile
import time
from collections import namedtuple
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PAGE = ROOT / "bench" / "README.md"

# What a process printed, its exit code, the seconds that it took, and its greatest memory in bytes.
Ended = namedtuple("Ended", "out errors code wall_s cpu_s peak")


def build(package="growler-bench"):
    """The folder with the programs of a package."""
    subprocess.run(["cargo", "build", "--release", "-p", package, "--bins"], cwd=ROOT, check=True)
    return Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")) / "release"


def run(command, cores=None, cpu_s=None):
    """Runs a program to its end, on these cores only if there are any. SIGXCPU ends it after `cpu_s` seconds of CPU time."""
    def confine():
        if cores:
            os.sched_setaffinity(0, cores)
        if cpu_s:
            resource.setrlimit(resource.RLIMIT_CPU, (cpu_s, cpu_s + 1))
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

    began = time.monotonic()
    with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as errors:
        process = subprocess.Popen(list(map(str, command)), stdout=out, stderr=errors, preexec_fn=confine)
        _, status, usage = os.wait4(process.pid, 0)
        wall = time.monotonic() - began
        process.returncode = os.waitstatus_to_exitcode(status)
        told = []
        for file in (out, errors):
            file.seek(0)
            told.append(file.read().decode(errors="replace"))
    return Ended(*told, process.returncode, wall, usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024)


def write(name, text):
    """Replaces a section of bench/README.md."""
    begin, end = f"<!-- {name}: measured, do not edit -->\n", f"<!-- {name}: end -->"
    before, _, rest = PAGE.read_text().partition(begin)
    _, found, after = rest.partition(end)
    if not found:
        raise SystemExit(f"{PAGE} has no section {name}: put its two marks back")
    PAGE.write_text(f"{before}{begin}\n{text}\n\n{end}{after}")
