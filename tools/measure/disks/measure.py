#!/usr/bin/env python3
"""Measures what ext4, XFS and btrfs keep of a pattern of calls in a power loss.

    measure.py FILE                 measures each row of FILE again, and prints the table
    measure.py --random N [SEED]    does the same for N random patterns

nemesis/src/disk/volume/patterns.txt is such a table, and describes the format. The script needs root, loop devices, and
mkfs for the three file systems. It copies each device's image while it is mounted, and then mounts the copy. So it shows
what has not reached the device, and not what a device's own cache would lose.
"""
import contextlib
import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

BLOCK = 4096
IMAGE_BYTES = 320 << 20
MKFS = {"ext4": ["-b", str(BLOCK), "-E", "lazy_itable_init=0,lazy_journal_init=0"], "xfs": [], "btrfs": []}
# A write in the same tick of the kernel's clock as the last one does not change the file's time.
TICK_SECONDS = 0.011
# Closing a rewritten file starts its writeback, and does not wait for it.
FLUSH_SECONDS = 0.05


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


@contextlib.contextmanager
def mounted(image: Path, options: str) -> Iterator[Path]:
    directory = image.with_suffix(".mount")
    directory.mkdir(exist_ok=True)
    run("mount", "-o", options, image, directory)
    try:
        yield directory
    finally:
        run("umount", directory)


def make_call(call: str, path: Path, other: Path, block: bytes) -> None:
    if call in ("rename", "link"):
        getattr(os, call)(path, other)
    elif call in ("mkdir", "rmdir", "unlink"):
        getattr(os, call)(path)
    elif call == "create":
        path.touch(exist_ok=False)
    else:
        file = os.open(path, os.O_RDONLY if path.is_dir() else os.O_RDWR)
        try:
            make_file_call(call, file, block)
        finally:
            os.close(file)


def make_file_call(call: str, file: int, block: bytes) -> None:
    size = os.fstat(file).st_size
    if call == "append":
        os.pwrite(file, block, size)
    elif call == "overwrite":
        time.sleep(TICK_SECONDS)
        os.pwrite(file, block, 0)
    elif call == "rewrite":
        os.ftruncate(file, 0)
        os.pwrite(file, block, 0)
    elif call == "truncate":
        os.ftruncate(file, 0)
    elif call == "fallocate":
        os.posix_fallocate(file, size, BLOCK)
    else:
        {"fsync": os.fsync, "fdatasync": os.fdatasync}[call](file)


def make_calls(calls: str, root: Path, letters: Iterator[str]) -> None:
    for line in filter(str.strip, calls.split(",")):
        call, *paths = line.split()
        block = next(letters).encode() * BLOCK if call in ("append", "overwrite", "rewrite") else b""
        make_call(call, root / paths[0], root / paths[-1], block)
        if call == "rewrite":
            time.sleep(FLUSH_SECONDS)


def state(root: Path) -> str:
    entries = []
    for path in root.rglob("*"):
        blocks = "/" if path.is_dir() else "=" + path.read_bytes()[::BLOCK].decode().replace("\0", "0")
        entries.append(f"{path.relative_to(root)}{blocks}")
    return " ".join(sorted(entries))


def measure(before: str, calls: str, kind: str, blank: Path) -> str:
    """The state after the calls and a power loss. What comes before them is durable."""
    image, copy = blank.with_name("image"), blank.with_name("copy")
    letters = iter("ABCDEFGHIJKLMNOPQRSTUVWXYZ")
    run("cp", "--sparse=always", blank, image)

    with mounted(image, "loop") as directory:
        root = directory / "data"
        root.mkdir()
        make_calls(before, root, letters)
        # On XFS, one sync may leave the log of its own changes unwritten.
        run("sync", "--file-system", root, root)
        make_calls(calls, root, letters)
        run("cp", "--sparse=always", image, copy)
    with mounted(copy, f"loop{',nouuid' * (kind == 'xfs')}") as directory:
        return state(directory / "data")


def random_call(rng: random.Random, root: Path) -> str:
    """A call that succeeds below this directory."""
    paths = sorted(root.rglob("*"))
    files = [str(path.relative_to(root)) for path in paths if path.is_file()]
    directories = [".", *(str(path.relative_to(root)) for path in paths if path.is_dir())]
    name = os.path.normpath(f"{rng.choice(directories)}/{rng.choice('abcd')}")
    directory = rng.choice(directories)

    calls = [f"fsync {directory}"]
    if name not in files:
        calls += [f"create {name}"] * 2
    if free := sorted({"x", "y", "z"} - set(directories)):
        calls.append(rng.choice([f"mkdir {free[0]}", f"rename {directory} {free[0]}" if directory != "." else "fsync ."]))
    if directory != "." and not any((root / directory).iterdir()):
        calls.append(f"rmdir {directory}")
    if files:
        file = rng.choice(files)
        calls += [f"{call} {file}" for call in ("append", "overwrite", "fsync", "fdatasync")] * 2
        calls += [f"unlink {file}", rng.choice([f"truncate {file}", f"fallocate {file}", f"rewrite {file}"])]
        calls += [f"rename {file} {name}"] * 2 * (name != file) + [f"link {file} {name}"] * (name not in files and rng.random() < 0.3)
    return rng.choice(calls)


def random_pattern(rng: random.Random) -> str:
    before = "mkdir x, create a, append a, create b, append b, create x/c, append x/c"
    calls = []
    with tempfile.TemporaryDirectory() as root:
        make_calls(before, Path(root), iter("ABC"))
        for _ in range(rng.randint(3, 10)):
            calls.append(random_call(rng, Path(root)))
            make_calls(calls[-1], Path(root), iter("A"))
    return f"{before} | {', '.join(calls)}"


def make_blank(scratch: Path, kind: str) -> Path:
    blank = scratch / kind
    with open(blank, "wb") as file:
        file.truncate(IMAGE_BYTES)
    run(f"mkfs.{kind}", "-q", *MKFS[kind], blank)
    run("fallocate", "--dig-holes", blank)
    return blank


def main(arguments: list[str]) -> None:
    if arguments[:1] == ["--random"] and len(arguments) in (2, 3):
        rng = random.Random(int(arguments[2]) if arguments[2:] else 1)
        rows = [random_pattern(rng) for _ in range(int(arguments[1]))]
    elif len(arguments) == 1 and os.path.isfile(arguments[0]):
        rows = Path(arguments[0]).read_text().splitlines()
    else:
        sys.exit(__doc__)

    with tempfile.TemporaryDirectory() as scratch:
        blanks = {kind: make_blank(Path(scratch), kind) for kind in MKFS}
        for row in rows:
            if row and not row.startswith("#"):
                before, calls = (cell.strip() for cell in row.split("|")[:2])
                states = [measure(before, calls, kind, blank) for kind, blank in blanks.items()]
                row = " | ".join([before, calls, *states]).strip()
            print(row, flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
