"""A node that reports what happens to it: `witness_node.py DATA REPORT PORT [upgraded]`.

Each symptom becomes an empty file in the directory REPORT.
"""
import errno
import os
import signal
import socket
import sys
import time
from pathlib import Path

data, report, port = Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3])
STORED = b"x" * 4096


def tell(symptom):
    (report / symptom).touch()


def clock_offset():
    return time.time() - time.monotonic()


if report.exists():
    tell("restarted")
    if (data / "stored").read_bytes() != STORED:
        tell("corrupted")
    if (data / "log").stat().st_size < (report.with_suffix(".log")).stat().st_size:
        tell("lost writes")
else:
    (data / "stored").write_bytes(STORED)
    report.mkdir()
if sys.argv[4:]:
    tell("upgraded")
signal.signal(signal.SIGCONT, lambda *_: tell("resumed"))
signal.signal(signal.SIGTERM, lambda *_: sys.exit(tell("terminated")))
log, copy = (os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND) for path in (data / "log", report.with_suffix(".log")))
offset = clock_offset()
listener = socket.socket()
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
listener.bind(("127.0.0.1", port))
listener.listen(1024)
while True:
    try:
        # Zeros, which `corrupt` leaves alone.
        os.write(copy, bytes(os.write(log, bytes(4096))))
    except OSError as error:
        tell(errno.errorcode[error.errno])
    if abs(clock_offset() - offset) > 1000:
        tell("clock jumped")
    time.sleep(0.02)
