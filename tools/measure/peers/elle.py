#!/usr/bin/env python3
"""Runs growler and Elle on the same simulated transactions, and compares their verdicts and whole-process CPU time.

    elle.py --peer /path/to/driver [--write]

Both read one EDN file. README.md describes the driver. Exits with 1 if Elle finds an anomaly that growler misses, or if
growler's verdict is wrong.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "bench"))
import simulator  # noqa: E402
import transactional  # noqa: E402
from programs import build, run, write  # noqa: E402

LEVEL = "strict-serializable"
VERDICTS = {0: "valid", 1: "invalid", 2: "unknown"}
MODELS = {"list-append": transactional.Lists, "rw-register": transactional.Registers}


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--peer", required=True, metavar="PROGRAM", help="Elle's driver")
    parser.add_argument("--growler", type=Path, help="the binary (default: a release build of this checkout)")
    parser.add_argument("--transactions", type=int, default=100_000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--write", action="store_true", help="rewrite the section of bench/README.md")
    return parser.parse_args()


def compare(model: str, is_faulty: bool, directory: Path, options: argparse.Namespace) -> str:
    """One row of the table."""
    lines, history = directory / "history.jsonl", directory / "history.edn"
    shape = simulator.SHAPES["one" if is_faulty else "valid"]
    simulator.record(MODELS[model](options.transactions, options.seed, shape), lines)
    subprocess.run([options.growler, "export", lines, "--format", "jepsen-edn", "--out", history], check=True)
    ours = run([options.growler, "check", history, "--model", model, "--promise", LEVEL])
    theirs = run([options.peer, model, LEVEL, history])
    if theirs.code != 0:
        sys.exit(f"{options.peer} exited with {theirs.code}:\n{theirs.errors}")
    verdicts = [VERDICTS.get(ours.code), json.loads(theirs.out.splitlines()[-1])["verdict"]]
    cells = [f"{verdict}, {ended.cpu_s:.2f} s, {ended.peak / 1e6:.0f} MB" for verdict, ended in zip(verdicts, (ours, theirs), strict=True)]
    row = f"| `{model}`{', one stale read' * is_faulty} | {' | '.join(cells)} | 1/{theirs.cpu_s / ours.cpu_s:.0f} |"
    print(row, file=sys.stderr, flush=True)
    if ours.code != is_faulty or (verdicts[1] == "invalid" and not is_faulty):
        sys.exit(f"wrong verdict:\n{ours.out}{ours.errors}")
    return row


def main() -> None:
    options = arguments()
    options.growler = options.growler or build("growler") / "growler"
    with tempfile.TemporaryDirectory() as directory:
        rows = [compare(model, is_faulty, Path(directory), options) for model in MODELS for is_faulty in (False, True)]
    if options.write:
        write("elle", "\n".join(["| history | growler | Elle | CPU ratio |", "|---|---|---|---|", *rows]))


if __name__ == "__main__":
    main()
