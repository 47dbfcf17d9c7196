"""A node that writes a counter in every way, each to its own file: `writing_node.py DATA REPORTS PORT [sync|syncfs]`.

At its first start it writes 1, and then keeps counting. REPORTS/written has the last number that every way has completed.
When REPORTS/go appears, it writes two more files once, and makes the given call. REPORTS/synced has the number at its end.
At its second start it writes what each file holds to REPORTS/survived.json.
"""
import ctypes
import json
import mmap
import os
import socket
import sys
import threading
import time
from pathlib import Path

data, reports, port, calls = Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]), sys.argv[4:]
libc = ctypes.CDLL(None)
PAGE = mmap.PAGESIZE


def create(name, flags=0):
    file = os.open(data / name, os.O_RDWR | os.O_CREAT | flags)
    os.ftruncate(file, PAGE)
    return file


def written(name, flags=0, then=lambda file: None, write_flags=0):
    file, aligned = create(name, flags), mmap.mmap(-1, PAGE)

    def write(text):
        aligned[:len(text)] = text
        os.pwritev(file, [aligned], 0, write_flags)
        then(file)
    return write


def appended(name, then=lambda file: None):
    file = create(name, os.O_APPEND)
    return lambda text: (os.write(file, text), then(file))


def mapped(name, then=lambda file, view: None):
    file = create(name)
    view = mmap.mmap(file, PAGE)
    return lambda text: (view.seek(0), view.write(text), then(file, view))


def mapped_briefly(name):
    file = create(name)

    def write(text):
        with mmap.mmap(file, PAGE) as view:
            view.write(text)
    return write


def renamed(name, then=lambda file: None):
    directory = os.open(data, os.O_RDONLY)

    def write(text):
        with open(data / f"{name}.new", "wb", buffering=0) as file:
            file.write(text)
            then(file)
        os.rename(data / f"{name}.new", data / name)
        os.fsync(directory)
    return write


def msync_async(_, view):
    assert libc.msync(ctypes.byref(ctypes.c_char.from_buffer(view)), ctypes.c_size_t(PAGE), 1) == 0


def sync_file_range(file):
    assert libc.sync_file_range(file, ctypes.c_int64(0), ctypes.c_int64(0), 7) == 0


def serve():
    listener = socket.socket()
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listener.bind(("127.0.0.1", port))
    listener.listen(1024)
    return listener


if (reports / "written").exists():
    files = {path.name: path.read_bytes().replace(b"\0", b"").split() for path in data.iterdir() if path.suffix != ".new"}
    (reports / "survived.json").write_text(json.dumps({name: int(words[-1]) if words else 0 for name, words in files.items()}))
    listener = serve()
    time.sleep(600)

ways = [
    written("write"),
    written("write, fsync", then=os.fsync),
    written("write, fdatasync", then=os.fdatasync),
    written("write, fsync of another descriptor", then=lambda _: open_and_sync("write, fsync of another descriptor")),
    written("write, sync_file_range", then=sync_file_range),
    written("O_SYNC", os.O_SYNC),
    written("O_DSYNC", os.O_DSYNC),
    written("RWF_DSYNC", write_flags=os.RWF_DSYNC),
    written("O_DIRECT", os.O_DIRECT),
    written("O_DIRECT, O_DSYNC", os.O_DIRECT | os.O_DSYNC),
    appended("append"),
    appended("append, fdatasync", os.fdatasync),
    mapped("mmap"),
    mapped("mmap, msync", lambda _, view: view.flush()),
    mapped("mmap, MS_ASYNC", msync_async),
    mapped("mmap, fdatasync", lambda file, _: os.fdatasync(file)),
    mapped_briefly("mmap, munmap"),
    renamed("rename"),
    renamed("fsync, rename", os.fsync),
]


def open_and_sync(name):
    with open(data / name, "rb") as file:
        os.fsync(file)


def sync_disk():
    if calls == ["sync"]:
        os.sync()
    elif calls == ["syncfs"]:
        assert libc.syncfs(os.open(data, os.O_RDONLY)) == 0
    (reports / "synced").write_text(str(number))


progress = os.open(reports / "written", os.O_WRONLY | os.O_CREAT)
# These are never written again, so only a sync of the whole disk saves them.
mapped_at_start, once = mapped("mmap, before the main phase"), [mapped("mmap, once"), written("write, once")]
mapped_at_start(b"1\n")
for number in range(1, 60_000):
    text = b"%08d\n" % number
    if once and (reports / "go").exists():
        while once:
            once.pop()(b"1\n")
        # The counting goes on while `sync` waits for the machine's other disks.
        threading.Thread(target=sync_disk).start()
    for write in ways:
        write(text)
    os.pwrite(progress, text, 0)
    if number == 1:
        listener = serve()
    time.sleep(0.01)
