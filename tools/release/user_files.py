#!/usr/bin/env python3
"""Run the cluster files, plans and suites of the releases with a growler.

    tools/release/user_files.py BINARY [COMMIT/CASE ...]

Each section of harness/tests/releases/fixtures/COMMIT/files/cases.ini is a case, with these keys:

    steps           lines of an exit code and a shell command, which run in a copy of that directory
    needs           prerequisites, as .ci/missing names them; without one of them the case is skipped
    only-validates  why the file does not meet its real system; such a case never counts as passed

Each case has its own network and PID namespaces, so it may use fixed ports, reaches no other host and leaves no process.
Needs unshare and ip. Exits with 1 if an exit code has changed, or a case is skipped.
"""

import argparse
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from configparser import ConfigParser, SectionProxy
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DIRECTORIES = {files.parent.name: files for files in sorted(ROOT.glob("harness/tests/releases/fixtures/*/files"))}
UNSHARE = ["unshare", "--user", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc"]
TIMEOUT_SECONDS = 900
# The cases that CHANGELOG.md lists as broken, with their exit codes now.
KNOWN_BREAKS = {
    # A custom fault needs a probe that changes with it.
    "7994766/lasting-proof": 4,
    "7994766/one-shot-fault": 3,
    "7994766/constant-proofs": 3,
    "7994766/log-proof": 254,
    # `tear-down` needs `exists`.
    "7994766/tear-down": 254,
    "7994766/compose": 254,
    "7381558/agent": 254,
    # On externally managed nodes, `doctor` needs `--faults`.
    "7994766/kubernetes": 1,
    "7381558/kubernetes": 1,
}
PRELUDE = """
step() {
  printf '$ %s\\n' "$2"
  sh -c "$2"
  code=$?
  [ $code = "$1" ] || { echo "expected exit code $1, got $code"; exit 1; }
}
PATH=$PATH:/usr/sbin:/sbin ip link set lo up || exit
"""


def read_cases() -> dict[str, SectionProxy]:
    """The cases of all releases, by COMMIT/CASE."""
    cases: dict[str, SectionProxy] = {}
    for release, files in DIRECTORIES.items():
        parser = ConfigParser()
        parser.read_string((files / "cases.ini").read_text(encoding="utf-8"))
        cases |= {f"{release}/{name}": parser[name] for name in parser.sections()}
    return cases


@cache
def missing() -> list[str]:
    """The prerequisites that this machine lacks."""
    return subprocess.check_output([ROOT / ".ci/missing"], text=True).split()


def script(case: SectionProxy) -> str:
    """A shell script that fails at the first step with another exit code."""
    steps = case["steps"].replace("\\\n", "").strip().splitlines()
    return PRELUDE + "\n".join(shlex.join(["step", *step.split(maxsplit=1)]) for step in steps)


def prepare(binary: Path, work: Path) -> dict[str, str]:
    """Fill a case's directory, and return its environment."""
    # All releases, because a later one refers to the files that it left unchanged.
    for release, files in DIRECTORIES.items():
        shutil.copytree(files, work / release)

    (work / "bin").mkdir()
    (work / "bin/growler").symlink_to(binary)
    # A shim such as pyenv's takes longer to start than Python does.
    (work / "bin/python3").symlink_to(sys.executable)

    return {"PATH": f"{work}/bin:{os.environ['PATH']}", "HOME": str(work), "TMPDIR": str(work)}


def run_case(binary: Path, name: str, case: SectionProxy) -> tuple[str, str]:
    """The outcome of a case, and what explains it."""
    if lacking := [need for need in case.get("needs", "").split() if need in missing()]:
        return "skipped", f"needs {', '.join(lacking)}"

    with tempfile.TemporaryDirectory() as work:
        environment = prepare(binary, Path(work))
        command = ["timeout", "--verbose", "--foreground", "-sKILL", str(TIMEOUT_SECONDS), *UNSHARE, "sh", "-c", script(case)]
        try:
            subprocess.check_output(
                command, cwd=Path(work, name).parent, env=environment, stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT
            )
        except subprocess.CalledProcessError as error:
            output = error.output.decode(errors="replace")
            if name in KNOWN_BREAKS and output.endswith(f"got {KNOWN_BREAKS[name]}\n"):
                return "broken", "known: see CHANGELOG.md"
            return "failed", f"\n{output}"

    return ("validated", case["only-validates"]) if "only-validates" in case else ("passed", "")


def main() -> None:
    """Run the cases named on the command line, or all of them."""
    cases = read_cases()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path)
    parser.add_argument("cases", nargs="*", default=list(cases))
    arguments = parser.parse_args()
    if not arguments.binary.is_file():
        parser.error(f"there is no {arguments.binary}")
    if unknown := set(arguments.cases) - cases.keys():
        parser.error(f"unknown case {', '.join(unknown)}; there are: {', '.join(cases)}")

    counts = Counter(passed=0, validated=0, skipped=0, broken=0, failed=0)
    for name in arguments.cases:
        began = time.monotonic()
        outcome, explanation = run_case(arguments.binary.resolve(), name, cases[name])
        print(f"{outcome:9} {time.monotonic() - began:3.0f} s  {name:32} {explanation}".rstrip(), flush=True)
        counts[outcome] += 1

    print(", ".join(f"{count} {outcome}" for outcome, count in counts.items()))
    sys.exit(counts["failed"] + counts["skipped"] > 0)


if __name__ == "__main__":
    main()
