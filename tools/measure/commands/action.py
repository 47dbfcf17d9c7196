#!/usr/bin/env python3
"""Runs the steps of action.yml on this machine, against dynalite, from a package that `.ci/release` built.

    tools/measure/commands/action.py target/growler-VERSION-TARGET.tar.gz [--dynalite PROGRAM]

Needs PyYAML. The `run` steps are the real ones. The cache and the upload are stand-ins, and the upload follows
upload-artifact's documented rules. Exits with 1 on a miss.
"""

import argparse
import contextlib
import functools
import hashlib
import http.server
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[3]
ACTION = yaml.safe_load((ROOT / "action.yml").read_text())
LOAD = "--workload cas-register --faults none --time 8s --rate 300 --seed 1"
misses: list[str] = []


@dataclass
class Result:
    code: int
    log: str
    summary: str
    outputs: dict[str, str]
    binary: str

    def errors(self) -> list[str]:
        return [line for line in self.log.splitlines() if line.startswith("::error")]


def expand(text: object, context: dict[str, str]) -> str:
    return re.sub(r"\$\{\{ ([\w.-]+) \}\}", lambda match: context.get(match[1], ""), str(text))


def is_enabled(condition: str, context: dict[str, str], has_failed: bool) -> bool:
    """Evaluates the only form that action.yml uses: comparisons with a string, joined by `&&`."""
    terms = condition.split(" && ") if condition else []
    for term in terms:
        if term == "always()":
            continue
        match = re.fullmatch(r"([\w.-]+) (==|!=) '(.*)'", term)
        if not match:
            sys.exit(f"cannot evaluate `{term}`")
        if (context.get(match[1], "") == match[3]) != (match[2] == "=="):
            return False
    return "always()" in terms or not has_failed


def upload(options: dict[str, str], artifacts: Path) -> None:
    hidden = None if options.get("include-hidden-files") == "True" else shutil.ignore_patterns(".*")
    # Like the real one, this follows links, drops permissions and empty directories, and refuses a name that is taken.
    copy = Path(shutil.copytree(options["path"], artifacts / options["name"], ignore=hidden, copy_function=shutil.copyfile))
    for path in sorted(copy.rglob("*"), reverse=True):
        if re.search(r'[":<>|*?\r\n]', path.name):
            sys.exit(f"upload-artifact would refuse {path}")
        if path.is_dir() and not any(path.iterdir()):
            path.rmdir()


def run_action(workspace: Path, artifacts: Path, **inputs: str) -> Result:
    """Runs the action as one job, and then removes the job's workspace: only artifacts outlive it."""
    context = {f"inputs.{name}": inputs.get(name, about.get("default", "")) for name, about in ACTION["inputs"].items()}
    code, log, summary = 0, "", ""
    workspace.mkdir(exist_ok=True)
    temporary = Path(tempfile.mkdtemp(dir=workspace.parent))
    for step in ACTION["runs"]["steps"]:
        if not is_enabled(step.get("if", ""), context, code != 0):
            continue
        if "uses" in step:
            if step["uses"].startswith("actions/upload-artifact@"):
                upload({name: expand(value, context) for name, value in step["with"].items()}, artifacts)
            continue
        if "${{" in step["run"]:
            sys.exit("a `run` step must take its inputs from the environment")
        files = {name: temporary / name for name in ("GITHUB_OUTPUT", "GITHUB_PATH", "GITHUB_STEP_SUMMARY")}
        for file in files.values():
            file.write_text("")
        environment = {**os.environ, "GITHUB_ACTIONS": "true", "GITHUB_ACTION_PATH": str(ROOT), "RUNNER_TEMP": str(temporary)}
        environment |= {name: expand(value, context) for name, value in {**files, **step.get("env", {})}.items()}
        shell = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", step["run"]]
        done = subprocess.run(shell, cwd=workspace, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        code, log, summary = code or done.returncode, log + done.stdout, summary + files["GITHUB_STEP_SUMMARY"].read_text()
        for line in files["GITHUB_OUTPUT"].read_text().splitlines():
            name, _, value = line.partition("=")
            context[f"steps.{step['id']}.outputs.{name}"] = value
    shutil.rmtree(workspace)
    outputs = {name: expand(about["value"], context) for name, about in ACTION["outputs"].items()}
    return Result(code, log, summary, outputs, context.get("steps.install.outputs.binary", ""))


def expect(what: str, holds: object, result: Result) -> None:
    print(f"{'ok  ' if holds else 'MISS'} {what}")
    if not holds:
        misses.append(what)
        print(f"exit code {result.code}, outputs {result.outputs}\n{result.log}")


def recheck(result: Result, artifacts: Path) -> list[tuple[str, str]]:
    """For each run in the artifact, the stored verdict and that of `growler check`."""
    verdicts = []
    for test in sorted((artifacts / (result.outputs["artifact"] or "none")).rglob("test.json")):
        checked = subprocess.run([result.binary, "check", "--json", test.parent], capture_output=True).stdout
        verdicts.append((json.loads(test.with_name("results.json").read_text())["verdict"], json.loads(checked)["verdict"]))
    return verdicts


@contextlib.contextmanager
def dynalite(program: str) -> Iterator[str]:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = str(free.getsockname()[1])
    server = subprocess.Popen([program, "--host", "127.0.0.1", "--port", port], stdout=subprocess.DEVNULL)
    try:
        yield f"http://127.0.0.1:{port}"
    finally:
        server.terminate()
        server.wait()


@contextlib.contextmanager
def served(file: Path) -> Iterator[str]:
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=str(file.parent))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/{file.name}"
        server.shutdown()


def check_runs(package: Path, endpoint: str, scratch: Path) -> None:
    workspace, artifacts = scratch / "work space", scratch / "artifacts"
    action = functools.partial(run_action, workspace, artifacts, package=str(package))
    test = f"test --endpoint {endpoint} --wait 60s \\\n  {LOAD}\n"

    with served(package) as url:
        result = action(command=test, package=url, sha256=hashlib.sha256(package.read_bytes()).hexdigest())
    expect("dynalite passes, from a download", result.code == 0 and result.outputs["verdict"] == "pass", result)
    expect("a pass has a summary, and no error or artifact", result.summary and not result.errors() and not artifacts.exists(), result)

    result = action(command=f"test --bug condition-ignored {LOAD}", package=result.binary)
    expect("a planted bug exits with 1, from a binary", result.code == 1 and result.outputs["verdict"] == "violation", result)
    expect("it has a counterexample and an annotation", "### condition-held-though-it-failed" in result.summary and len(result.errors()) == 1, result)
    expect("the artifact rechecks to the same verdict", recheck(result, artifacts) == [("violation", "violation")], result)

    result = action(command=f"audit --endpoint {endpoint} --only cas-register --faults none --time 8s --rate 400", upload="always")
    expect("an audit passes, and so does its artifact", result.code == 0 and recheck(result, artifacts) == [("pass", "pass")], result)

    result = action(command=test, sha256="0" * 64)
    expect("a wrong checksum runs nothing", result.code == 4 and not result.binary, result)
    result = action(command=f"test --workload 'a<b c;$(touch {scratch}/executed)'")
    is_whole = "a<b c;$(touch" in result.log and not (scratch / "executed").exists()
    expect("an argument stays whole and is not executed", result.code == 254 and is_whole, result)


def check_shards(package: Path, endpoint: str, scratch: Path) -> None:
    workspace, artifacts, suite = scratch / "work space", scratch / "shards", scratch / "suite.toml"
    action = functools.partial(run_action, workspace, package=str(package))
    suite.write_text(
        'name = "gate"\n[defaults]\nworkload = "cas-register"\nfaults = "none"\ntime = "8s"\nrate = 300\n'
        f'[[test]]\nname = "dynalite"\noptions = {{ endpoint = "{endpoint}", slo = ["read.p50<2s"] }}\n'
        '[[test]]\nname = "planted"\noptions = { bug = "condition-ignored" }\n'
    )
    shards = [action(artifacts, command=f"suite '{suite}' --shard {i}/2", artifact=f"shard-{i}") for i in (1, 2)]
    is_uploaded = all(shard.outputs["artifact"] for shard in shards)
    expect("a green and a red shard are both uploaded", is_uploaded and sorted(s.code for s in shards) == [0, 1], shards[0])
    if not is_uploaded:
        return

    shutil.copytree(artifacts, workspace / "shards")
    result = action(scratch / "merged", command="merge shards")
    verdicts = sorted(recheck(result, scratch / "merged"))
    expect("they merge to a violation, with an annotation", result.code == 1 and result.summary and result.errors(), result)
    expect("the merged artifact rechecks", verdicts == [("pass", "pass"), ("violation", "violation")], result)

    shutil.copytree(artifacts / min(shards, key=lambda shard: shard.code).outputs["artifact"], workspace / "shards")
    result = action(scratch / "merged", command="merge shards")
    expect("the green shard alone does not pass", result.code != 0 and result.errors(), result)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("package", type=Path)
    parser.add_argument("--dynalite", default="dynalite", help="the program that `npm install dynalite` installs")
    arguments = parser.parse_args()
    if not arguments.package.is_file() or not shutil.which(arguments.dynalite):
        parser.error("the package or dynalite is missing")
    with tempfile.TemporaryDirectory() as scratch, dynalite(arguments.dynalite) as endpoint:
        check_runs(arguments.package.resolve(), endpoint, Path(scratch))
        check_shards(arguments.package.resolve(), endpoint, Path(scratch))
    print(f"{len(misses)} missed")
    return 1 if misses else 0


if __name__ == "__main__":
    sys.exit(main())
