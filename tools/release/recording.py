"""What the recorders share."""

import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TESTS = ROOT / "harness/tests"
FLOORS = "--seed 1 --min-ok 1 --min-exposure 0 --min-sensitivity 0"
# A traceback would hold local paths.
APPLICATION = ["sh", "-c", "python3 programs.py create && python3 programs.py insert 2>/dev/null"]
APP_OPTIONS = "--seed 1 --deviations ambiguous-write --timeout 5m"
# One of its tests fails by itself, and one under a deviation.
SUITE = ["python3", "programs.py", "suite", "broken", "users"]
JUNIT_OPTIONS = "--seed 1 --junit results/unit --timeout 5m"


def growler(binary: Path, *arguments: str, cwd: Path | None = None) -> subprocess.CompletedProcess[str]:
    """Run the binary under the name `growler`, so that its path is recorded nowhere."""
    command = ["growler", *arguments]
    return subprocess.run(command, executable=binary, cwd=cwd, capture_output=True, text=True, check=False)


def expect(code: int, binary: Path, directory: Path, words: str, *more: str) -> None:
    """Run the binary in a directory, and give up unless it exits with this code."""
    output = growler(binary, *words.split(), *more, cwd=directory)
    if output.returncode != code:
        sys.exit(f"{words}: expected exit code {code}, got {output.returncode}\n{output.stdout}{output.stderr}")


def keep_latest(directory: Path, target: Path) -> None:
    """Move the newest results under a directory to the target, and remove the others."""
    # Reports are large and the tests rebuild them; logs hold local paths.
    skip = shutil.ignore_patterns("*.html", "nodes", "logs", "latest")
    shutil.copytree(directory / "runs/latest", target, ignore=skip)
    shutil.rmtree(directory / "runs")

    # A run records where its commands ran.
    for file in target.rglob("*.json"):
        file.write_bytes(file.read_bytes().replace(bytes(directory), b"/project"))
