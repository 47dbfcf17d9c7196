#!/usr/bin/env python3
"""What a red verdict costs: `growler check`, certificate and all, beside another checker's bare verdict.

    refuted.py --peer Porcupine=/path/to/driver [--corpora FOLDER] [--write]

The histories are of one register with ten clients, in which values repeat and one read is stale. Each is judged by
one whole process after the other, in turns, each pinned to one core; what is compared is the processor time of the
process, the median of the turns. A peer is any program that takes the path of a history in growler's JSON lines and
exits with 0 (linearizable), 1 (not) or 2 (unknown).

With --corpora, the refuted logs of Jepsen's etcd runs and of Porcupine's key-value store are judged too, in copies
that `growler export` makes for the peer.
"""

import argparse
import heapq
import json
import math
import os
import random
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from compare import build, write

NAME = "refuted"
SIZES = (100, 200, 400, 800, 1600, 3200, 6400)


def arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--peer", required=True, metavar="NAME=PROGRAM", help="another checker")
    parser.add_argument("--growler", type=Path, help="the binary (default: a release build of this checkout)")
    parser.add_argument("--corpora", type=Path, help="a folder with porcupine-etcd and porcupine-kv")
    parser.add_argument("--histories", type=int, default=7, help="of each kind and size (default 7)")
    parser.add_argument("--turns", type=int, default=5, help="paired runs of each history (default 5)")
    parser.add_argument("--seconds", type=int, default=60, help="processor seconds a run (default 60)")
    parser.add_argument("--core", type=int, default=0, help="which core (default 0)")
    parser.add_argument("--files", type=Path, nargs="*", default=[], help="judge these histories, and no others")
    parser.add_argument("--write", action="store_true", help="rewrite the section of docs/reference/benchmarks.md")
    return parser.parse_args()


def events(operations, values, clients, seed):
    """A history of one register in which every client does one thing after another, and one read is stale."""
    dice = random.Random(seed)
    # What happens next: when, a tie-breaker, the client, and what.
    queue = [(dice.expovariate(1), client, client, "invoke") for client in range(clients)]
    heapq.heapify(queue)
    history, state, begun, past = [], None, 0, [None]
    doing = [None] * clients
    while queue:
        time, _, client, what = heapq.heappop(queue)
        if what == "invoke":
            if begun == operations:
                continue
            begun += 1
            write = dice.random() < 0.5
            doing[client] = ["write", dice.randrange(values)] if write else ["read", None]
            history.append([time, client, "invoke", *doing[client]])
            heapq.heappush(queue, (time + dice.expovariate(2), begun, client, "effect"))
        elif what == "effect":
            if doing[client][0] == "write":
                state = doing[client][1]
                past.append(state)
            else:
                doing[client][1] = state
            heapq.heappush(queue, (time + dice.expovariate(2), begun, client, "ok"))
        else:
            history.append([time, client, "ok", *doing[client]])
            heapq.heappush(queue, (time + dice.expovariate(0.5), begun, client, "invoke"))
    reads = [at for at, event in enumerate(history) if event[2:4] == ["ok", "read"]]
    wrong = dice.choice(reads[len(reads) // 2:])
    others = [value for value in range(values) if value != history[wrong][4]]
    history[wrong][4] = dice.choice(others)
    return history


def written(history, file):
    with open(file, "w") as out:
        for index, (time, process, kind, f, value) in enumerate(history):
            event = {"index": index, "time": int(time * 1e5), "process": process, "type": kind, "f": f, "value": value}
            print(json.dumps(event), file=out)
    return file


def run(command, options):
    """The exit code and the processor seconds of a whole process."""

    def limits():
        os.sched_setaffinity(0, {options.core})
        resource.setrlimit(resource.RLIMIT_CPU, (options.seconds, options.seconds + 1))

    process = subprocess.Popen(
        command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=limits,
        env=dict(os.environ, GOMAXPROCS="1"),
    )
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return process.returncode, usage.ru_utime + usage.ru_stime


def compare(file, peer_file, growler, peer, options, model="register"):
    """The median processor seconds of both, in turns; nothing where the history is not refuted."""
    if run([peer, peer_file], options)[0] == 0:
        return None
    times = [], []
    for _ in range(options.turns):
        for spent, command in zip(times, ([growler, "check", "--model", model, file], [peer, peer_file])):
            code, seconds = run(command, options)
            if code != 1 and seconds < options.seconds - 1:
                sys.exit(f"{command} ended with {code}, not with 1")
            spent.append(seconds)
    return tuple(statistics.median(spent) for spent in times)


def growth(points):
    """The exponent of the power law that fits best."""
    logs = [(math.log(n), math.log(time)) for n, time in points]
    middle = [statistics.mean(axis) for axis in zip(*logs)]
    above = sum((x - middle[0]) * (y - middle[1]) for x, y in logs)
    return above / sum((x - middle[0]) ** 2 for x, _ in logs)


def simulated(values, growler, peer, name, options, folder):
    """A line for each size, and the growth over all."""
    lines, points = [], []
    for size in SIZES:
        pairs, seed = [], 0
        while len(pairs) < options.histories:
            seed += 1
            file = written(events(size, values, 10, f"{values} {size} {seed}"), folder / "history.jsonl")
            pair = compare(file, file, growler, peer, options)
            pairs.extend([pair] if pair else [])
        ours, theirs = ([pair[side] for pair in pairs] for side in (0, 1))
        ratio = statistics.median(ours) / statistics.median(theirs)
        points.append((size, statistics.median(ours)))
        lines.append([f"{values} values, {size}", *cells(ours), *cells(theirs), f"{ratio:#.2g}"])
        print("  ".join(lines[-1]), file=sys.stderr, flush=True)
    about = f"With {values} values growler's median grows as n^{growth(points):.2f}."
    return lines, about


def cells(times):
    return [f"{statistics.median(times) * 1e3:.0f} ms", f"{max(times) * 1e3:.0f} ms"]


def corpora(growler, peer, options, folder):
    """A line for the refuted etcd logs together, and one for those of the key-value store."""
    lines = []
    for name, files, model in (
        ("invalid etcd logs", sorted(options.corpora.glob("porcupine-etcd/*.log")), "cas-register"),
        ("invalid kv logs", sorted(options.corpora.glob("porcupine-kv/*bad*")), "kv"),
    ):
        pairs = []
        for file in files:
            copy = folder / "copy.jsonl"
            subprocess.run([growler, "export", file, "--format", "jsonl", "--out", copy], check=True)
            pair = compare(file, copy, growler, peer, options, model)
            pairs.extend([pair] if pair else [])
        if pairs:
            ours, theirs = (sum(pair[side] for pair in pairs) for side in (0, 1))
            ratio = ours / theirs
            lines.append([f"{len(pairs)} {name}, sum", f"{ours:.2f} s", "", f"{theirs:.2f} s", "", f"{ratio:#.2g}"])
            print("  ".join(lines[-1]), file=sys.stderr, flush=True)
    return lines


def main():
    options = arguments()
    name, _, peer = options.peer.partition("=")
    growler = options.growler or build("growler") / "growler"
    if options.files:
        for file in options.files:
            ours, theirs = compare(file, file, growler, peer, options) or (math.nan, math.nan)
            print(f"{file.name}: growler {ours * 1e3:.0f} ms, {name} {theirs * 1e3:.0f} ms")
        return
    header = ["history", "growler, median", "max", f"{name}, median", "max", "ratio"]
    lines, notes = [], []
    with tempfile.TemporaryDirectory() as folder:
        for values in (6, 20):
            more, note = simulated(values, growler, peer, name, options, Path(folder))
            lines += more
            notes.append(note)
        if options.corpora:
            lines += corpora(growler, peer, options, Path(folder))
    table = "\n".join(f"| {' | '.join(line)} |" for line in [header, ["---"] * len(header), *lines])
    about = f"{options.histories} histories per row, the median of {options.turns} paired runs of each."
    text = f"{about}\n\n{table}\n\n{' '.join(notes)}"
    print(text)
    if options.write:
        write(NAME, text)


if __name__ == "__main__":
    main()
