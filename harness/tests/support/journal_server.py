"""A server of sets with a journal, for examples/clients/mmap_client.py: `journal_server.py DIRECTORY PORT MODE`.

The modes are durable, early-ack, never-syncs, starts-once and ignores-errors. With early-ack, it responds between the write and the sync. Each start replaces the file `owner`.
"""
import contextlib
import json
import os
import socketserver
import sys
import threading

directory, port, mode = sys.argv[1:]
# A write makes its page dirty again. If records shared a page, a kill just after a write would save those whose sync had failed.
RECORD_BYTES = 4096 if mode == "ignores-errors" else 1
os.chdir(directory)
if mode == "starts-once" and os.path.exists("owner"):
    sys.exit("the directory has an owner")
with open("owner.new", "w") as owner:
    owner.write(str(os.getpid()))
os.rename("owner.new", "owner")

journal = os.open("journal-1", os.O_RDWR | os.O_CREAT | os.O_APPEND)
with open("journal-1", "rb") as file:
    # A lost page reads as zeros, and ends the journal.
    lines = file.read().split(b"\0")[0].split(b"\n")[:-1]
os.ftruncate(journal, sum(len(line) + 1 for line in lines))
os.fsync(journal)
records = [json.loads(line) for line in lines]
lock = threading.Lock()


class Handler(socketserver.StreamRequestHandler):
    def respond(self, request, value=None):
        self.wfile.write(json.dumps({"id": request["id"], "type": "ok", "value": value}).encode() + b"\n")

    def add(self, request):
        records.append([request["key"], request["value"]])
        os.write(journal, json.dumps(records[-1]).encode().ljust(RECORD_BYTES - 1) + b"\n")
        if mode == "durable":
            os.fsync(journal)
        if mode == "ignores-errors":
            with contextlib.suppress(OSError):
                os.fsync(journal)
        self.respond(request)
        if mode == "early-ack":
            os.fsync(journal)

    def handle(self):
        for request in map(json.loads, self.rfile):
            with lock:
                if request["f"] == "add":
                    self.add(request)
                else:
                    self.respond(request, [element for key, element in records if key == request["key"]])


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer.request_queue_size = 128
socketserver.ThreadingTCPServer(("127.0.0.1", int(port)), Handler).serve_forever()
