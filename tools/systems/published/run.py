#!/usr/bin/env python3
"""Tests releases of real systems that have published bugs, and prints which of the bugs growler finds. bugs.py lists them.

Each bug's release runs once for each seed. If the bug is found, its fixed release runs once, with the first seed that found it.
A run finds a bug if its verdict is a violation with one of the bug's symptoms; the table lists all other runs too.

Releases are installed when a run needs them, with apt-get, micromamba, mvn or go. To supply one yourself, put it into
--binaries as NAME/bin/PROGRAM or NAME/lib/*.jar, where NAME is as in the table, such as etcd-3.5.2. As root, the clients'
Debian packages are installed system-wide. `growler doctor` must find namespaces, clocks and disks.

Finished runs are kept in --out and not repeated, so use a new directory after changing growler or a cluster file. Each
run's growler.log begins with its command.

A miss is a result, not an error. Exits with 1 if a release could not be installed or tested, or if a fixed release has its
bug's symptom; with --newest, unless every run passes.
"""
import argparse
import os
import shutil
import sys
import threading
from concurrent.futures import Executor, ThreadPoolExecutor
from pathlib import Path

from bugs import BUGS, NEWEST, Test
from releases import Release, Unavailable, install, install_packages
from table import Result, Row, bug_table, describe, newest_table, shows
from trials import Outcome, Trial, earlier_outcome, run_trial

TESTED = ("pass", "violation", "unknown", "vacuous")


class Benchmark:
    def __init__(self, args: argparse.Namespace) -> None:
        self.args = args
        self.installing = threading.Lock()
        self.prefixes: dict[Release, Path | Unavailable] = {}

    def prepare(self, test: Test, release: Release) -> Path | Unavailable:
        """Installs one release at a time, and tries each only once."""
        with self.installing:
            if release not in self.prefixes:
                try:
                    install_packages(test.system.packages, self.args.cache)
                    self.prefixes[release] = install(release, self.args.cache, self.args.binaries)
                except Unavailable as error:
                    self.prefixes[release] = error
            return self.prefixes[release]

    def result(self, trial: Trial) -> Result:
        result = earlier_outcome(trial, self.args.out) or self.run(trial)
        print(f"{trial.name}: {describe(result)}\n", end="", flush=True)  # one write, since runs end in several threads
        return result

    def run(self, trial: Trial) -> Result:
        prefix = self.prepare(trial.test, trial.release)
        if isinstance(prefix, Unavailable):
            return prefix
        return run_trial(trial, self.args.growler, prefix, self.args.out)

    def results(self, trials: list[Trial], pool: Executor) -> list[Result]:
        # A build beside a run would take its CPU.
        for trial in trials:
            if not earlier_outcome(trial, self.args.out):
                self.prepare(trial.test, trial.release)
        return list(pool.map(self.result, trials))

    def bug_trial(self, row: Row, release: Release, seed: int) -> Trial:
        return Trial(str(row.number), row.bug.test, release, seed, self.args.time, fails_fast=True)

    def test_bugs(self, pool: Executor) -> bool:
        rows = [Row(int(name), BUGS[int(name)]) for name in self.args.rows]
        seeds = self.args.seeds
        trials = [self.bug_trial(row, row.bug.release, seed) for row in rows for seed in seeds]
        results = iter(self.results(trials, pool))
        for row in rows:
            row.results = [next(results) for _ in seeds]

        controls: list[tuple[Row, Trial]] = []
        for row in rows:
            finders = [seed for seed, result in zip(seeds, row.results, strict=True) if shows(row.bug, result)]
            if finders and row.bug.fix:
                controls.append((row, self.bug_trial(row, row.bug.fix, finders[0])))
        fix_results = self.results([trial for _, trial in controls], pool)
        for (row, _), result in zip(controls, fix_results, strict=True):
            row.fix_result = result

        print(f"\n{bug_table(rows)}")
        return all(map(is_sound, rows))

    def test_newest(self, pool: Executor) -> bool:
        trials = [
            Trial("newest", *NEWEST[name], seed, self.args.time, fails_fast=False)
            for name in self.args.rows
            for seed in self.args.seeds
        ]
        results = self.results(trials, pool)
        runs = [(trial.release, trial.seed, result) for trial, result in zip(trials, results, strict=True)]
        print(f"\n{newest_table(runs)}")
        return all(isinstance(result, Outcome) and result.verdict == "pass" for result in results)

    def install_only(self) -> bool:
        if self.args.newest:
            wanted = [NEWEST[name] for name in self.args.rows]
        else:
            bugs = [BUGS[int(name)] for name in self.args.rows]
            wanted = [(bug.test, release) for bug in bugs for release in (bug.release, bug.fix) if release]

        for test, release in wanted:
            self.prepare(test, release)
        for release, prefix in self.prefixes.items():
            print(f"{release.name}: {prefix}")
        return all(isinstance(prefix, Path) for prefix in self.prefixes.values())


def was_tested(result: Result) -> bool:
    return isinstance(result, Outcome) and result.verdict in TESTED


def is_sound(row: Row) -> bool:
    if row.fix_result and (not was_tested(row.fix_result) or shows(row.bug, row.fix_result)):
        return False
    return all(map(was_tested, row.results))


def absolute_path(text: str) -> Path:
    return Path(text).expanduser().resolve()


def parse_arguments() -> argparse.Namespace:
    cache = os.path.join(os.environ.get("XDG_CACHE_HOME") or "~/.cache", "growler-published")
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("growler", metavar="GROWLER", help="the growler binary")
    parser.add_argument("--newest", action="store_true", help="test the newest releases instead, without --fail-fast")
    parser.add_argument("--rows", nargs="+", metavar="ROW", help=f"bugs' numbers, or with --newest: {' '.join(NEWEST)} (default: all)")
    parser.add_argument("--seeds", nargs="+", type=int, metavar="N", help="default: 1 2 3, or 1 with --newest")
    parser.add_argument("--time", type=int, metavar="SECONDS", help="length of a run (default: 300, or 900 with --newest)")
    parser.add_argument("--jobs", type=int, default=1, help="concurrent runs (default: 1)")
    parser.add_argument("--out", type=absolute_path, default="runs/published", help="output directory (default: %(default)s)")
    parser.add_argument("--cache", type=absolute_path, default=cache, help="where releases are installed (default: %(default)s)")
    parser.add_argument("--binaries", type=absolute_path, metavar="DIRECTORY", help="releases to use instead of installing them")
    parser.add_argument("--install-only", action="store_true", help="install the rows' releases and fixes, and run nothing")
    args = parser.parse_args()

    names = list(NEWEST) if args.newest else [str(number) for number in BUGS]
    args.rows = list(dict.fromkeys(args.rows or names))
    args.seeds = list(dict.fromkeys(args.seeds or ([1] if args.newest else [1, 2, 3])))
    if args.time is None:
        args.time = 900 if args.newest else 300

    if not set(args.rows) <= set(names):
        parser.error(f"--rows must be among {' '.join(names)}")
    if args.jobs < 1 or args.time < 1:
        parser.error("--jobs and --time must be at least 1")
    if args.binaries and not args.binaries.is_dir():
        parser.error(f"{args.binaries} is not a directory")
    growler = shutil.which(args.growler)
    if not growler:
        parser.error(f"{args.growler} is not an executable")
    args.growler = os.path.abspath(growler)
    return args


def main() -> int:
    args = parse_arguments()
    benchmark = Benchmark(args)
    pool = ThreadPoolExecutor(args.jobs)
    try:
        if args.install_only:
            return 0 if benchmark.install_only() else 1
        succeeded = benchmark.test_newest(pool) if args.newest else benchmark.test_bugs(pool)
    except KeyboardInterrupt:  # the running growlers got the signal too, and clean up
        return 130
    except OSError as error:
        sys.exit(f"error: {error}")
    finally:
        pool.shutdown(cancel_futures=True)

    print(args.out)
    return 0 if succeeded else 1


if __name__ == "__main__":
    sys.exit(main())
