#!/usr/bin/env python3
"""Runs growler for action.yml, and exits with its code.

Writes the step's annotations, summary and outputs, and stages the results for upload. Needs Python 3.8 and no library.
"""

from __future__ import annotations

import collections
import html
import os
import re
import secrets
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

COMMANDS = ("test", "audit", "app", "suite", "merge")
VERDICTS = {0: "pass", 1: "violation", 2: "unknown", 3: "vacuous", 4: "environment", 130: "interrupted", 254: "usage", 255: "internal"}
# GitHub shows ten errors for a step, and adds one itself for the exit code.
ANNOTATIONS_MAX = 9
ANNOTATION_CHARS_MAX = 4000
# GitHub discards a summary over 1 MiB. The rest is room for the footer.
SUMMARY_BYTES_MAX = 1_000_000
# One of these in any file's name fails the whole upload.
FORBIDDEN = re.compile(r'[":<>|*?\r\n\\]')


class UsageError(Exception):
    """An invalid input."""


def has_option(arguments: list[str], option: str) -> bool:
    # What follows `--` is the application's command.
    own = arguments[: arguments.index("--")] if "--" in arguments else arguments
    return any(argument.split("=")[0] == option for argument in own)


def parse_command(text: str) -> list[str]:
    """Splits at spaces and line ends, honouring quotes. Nothing is expanded, redirected or executed."""
    try:
        arguments = shlex.split(re.sub(r"(?<=\s)\\\r?\n", "", text))
    except ValueError as error:
        raise UsageError(f"cannot read 'command': {error}") from error
    if not arguments or arguments[0] not in COMMANDS:
        raise UsageError(f"'command' must be install, or start with one of {', '.join(COMMANDS)}")
    if has_option(arguments, "--out"):
        raise UsageError("the action sets --out: use its output 'directory'")
    # These hide the directory, or exit with 0 without testing.
    for option in ("--json", "--dry-run", "--help", "-h"):
        if has_option(arguments, option):
            raise UsageError(f"the action does not take {option}")
    return arguments


def baseline_options(baseline: str, update: str) -> list[str]:
    """The options for the inputs `baseline` and `baseline-update`."""
    if update.lower() not in ("", "true", "false"):
        raise UsageError("'baseline-update' must be true or false")
    options = [f"--baseline={baseline}"] if baseline else []
    return [*options, "--baseline-update"] if update.lower() == "true" else options


def run(command: list[str], summary: Path) -> tuple[int, list[str]]:
    """Returns the exit code and the last lines of output. Passes signals on, so that a cancelled run cleans up."""
    environment = {**os.environ, "GITHUB_STEP_SUMMARY": str(summary)}
    child = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True)
    hangup = () if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN else (signal.SIGHUP,)
    for number in (signal.SIGINT, signal.SIGTERM, *hangup):
        signal.signal(number, lambda received, _: child.send_signal(received))
    tail: collections.deque[str] = collections.deque(maxlen=10)
    for line in child.stdout or ():
        sys.stdout.buffer.write(line)
        sys.stdout.buffer.flush()
        tail.append(line.decode(errors="replace").rstrip()[:ANNOTATION_CHARS_MAX])
    code = child.wait()
    if code < 0:
        tail.append(f"growler was killed by signal {-code}")
    return (code if code >= 0 else 128 - code), list(tail)


def find_directory(out: Path) -> Path | None:
    """The directory that growler started. `out` is new, so it has no other."""
    latest = out / "latest"
    return Path(os.path.relpath(latest.resolve())) if latest.is_dir() else None


def failures(directory: Path | None) -> list[tuple[str, str]]:
    """The name and message of each JUnit case that failed."""
    if directory is None:
        return []
    try:
        cases = ElementTree.parse(directory / "junit.xml").iter("testcase")
    except (OSError, ElementTree.ParseError):
        return []
    return [
        (case.get("name", ""), problem.text or problem.get("message", ""))
        for case in cases
        for problem in case
        if problem.tag in ("failure", "error")
    ]


def without_repeats(found: list[tuple[str, str]]) -> list[tuple[str, str]]:
    """Each message once, with the names of all its cases. Two checks may report the same finding."""
    by_message: dict[str, list[str]] = {}
    for name, message in found:
        by_message.setdefault(message, []).append(name)
    return [("; ".join(names), message) for message, names in by_message.items()]


def annotate(level: str, title: str, message: str) -> None:
    def escape(text: str, characters: str) -> str:
        return "".join(f"%{ord(c):02X}" if c in characters else c for c in text)

    title = escape(f"growler: {title[:200]}", "%\r\n:,")
    message = escape(message[:ANNOTATION_CHARS_MAX], "%\r\n")
    sys.stdout.buffer.write(f"::{level} title={title}::{message}\n".encode(errors="replace"))
    sys.stdout.buffer.flush()


def annotate_failures(found: list[tuple[str, str]]) -> None:
    if len(found) > ANNOTATIONS_MAX:
        rest = found[ANNOTATIONS_MAX - 1 :]
        found = [*found[: ANNOTATIONS_MAX - 1], (f"{len(rest)} more failures", "\n".join(name for name, _ in rest))]
    for name, message in found:
        annotate("error", name, message)


def stage(source: Path, target: Path) -> int:
    """Copies the regular files under `source` for upload, and returns their number.

    Links are left out: the upload would follow each `latest`, and hold every run twice.
    """
    count = 0
    for entry in source.iterdir():
        name = FORBIDDEN.sub(lambda match: f"%{ord(match[0]):02X}", entry.name)
        if entry.is_symlink():
            continue
        if name != entry.name:
            annotate("warning", "renamed in the artifact", f"{entry} is uploaded as {name}")
        if entry.is_dir():
            count += stage(entry, target / name)
        elif entry.is_file():
            target.mkdir(parents=True, exist_ok=True)
            try:
                # A history may be larger than the free space.
                os.link(entry, target / name)
            except OSError:
                shutil.copyfile(entry, target / name)
            count += 1
    return count


def write_summary(written: Path, fallback: str, footer: str) -> None:
    text = (written.read_bytes() if written.exists() else b"") or fallback.encode()
    if len(text) > SUMMARY_BYTES_MAX:
        text = text[:SUMMARY_BYTES_MAX].rpartition(b"\n")[0] + b"\n\nThis summary is truncated: `summary.md` has all of it.\n"
    with open(os.environ["GITHUB_STEP_SUMMARY"], "ab") as file:
        file.write(text + footer.encode())


def set_outputs(outputs: dict[str, object]) -> None:
    with open(os.environ["GITHUB_OUTPUT"], "a", encoding="utf-8") as file:
        file.writelines(f"{name}={value}\n" for name, value in outputs.items())


def main() -> int:
    arguments = parse_command(os.environ.get("INPUT_COMMAND", ""))
    baseline = os.environ.get("INPUT_BASELINE", "")
    arguments[1:1] = baseline_options(baseline, os.environ.get("INPUT_BASELINE_UPDATE", ""))
    is_update = has_option(arguments, "--baseline-update")
    upload = os.environ.get("INPUT_UPLOAD") or ("always" if is_update or has_option(arguments, "--shard") else "failure")
    if upload not in ("failure", "always", "never"):
        raise UsageError("'upload' must be failure, always or never")
    artifact = os.environ.get("INPUT_ARTIFACT") or f"growler-{arguments[0]}-{secrets.token_hex(4)}"
    if not re.fullmatch(r"\w[\w.-]{0,199}", artifact, re.ASCII):
        raise UsageError("'artifact' may have only letters, digits, '_', '.' and '-'")
    # Relative, so that the commands in the summary also work on a download. New, so that it holds no earlier result.
    out = Path("runs", artifact)
    if os.path.lexists(out):
        raise UsageError(f"{out} exists: choose another 'artifact'")

    scratch = Path(tempfile.mkdtemp(prefix="growler-", dir=os.environ["RUNNER_TEMP"]))
    code, tail = run([os.environ["INPUT_BINARY"], arguments[0], "--out", str(out), *arguments[1:]], scratch / "summary.md")
    verdict = VERDICTS.get(code, "internal")
    directory = find_directory(out)
    set_outputs({"verdict": verdict, "exit-code": code, "directory": directory or ""})
    log = "\n".join(tail)
    if code != 0:
        annotate_failures(without_repeats(failures(directory)) or [(verdict, log)])

    footer = ""
    try:
        if is_update and os.path.isfile(baseline) and out.is_dir():
            shutil.copy(baseline, out)
        if (upload == "always" or (upload == "failure" and code != 0)) and out.is_dir() and stage(out, scratch / "artifact"):
            set_outputs({"artifact": artifact, "staged": scratch / "artifact"})
            download = f"gh run download {os.environ.get('GITHUB_RUN_ID', 'RUN_ID')} --name {artifact} --dir {out}"
            footer = f"\n### Download the results\n\n```sh\n{download}\n```\n"
        write_summary(scratch / "summary.md", f"## growler: {verdict}\n\n<pre>{html.escape(log)}</pre>\n", footer)
    except OSError as error:
        annotate("error", "cannot save the results", str(error))
        return code or 4
    return code


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (UsageError, OSError) as error:
        exit_code = 254 if isinstance(error, UsageError) else 4
        annotate("error", VERDICTS[exit_code], str(error))
        set_outputs({"verdict": VERDICTS[exit_code], "exit-code": exit_code})
        sys.exit(exit_code)
