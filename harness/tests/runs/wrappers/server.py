"""The tutorial's storage behind one port, without replication. Its first process ends after 100 requests.

The second argument is the signal that ends it, or else its negated exit status. With 0, it does not end.
With a third argument, a later process ends instead, on the first request that any of them gets.
"""
import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from tutorial import execute

port, signal = int(sys.argv[1]), int(sys.argv[2])
state = Path("state.json")
is_first = not state.exists()
tables = {} if is_first else json.loads(state.read_text())
ended = Path("ended")
last_request = (None if is_first or ended.exists() else 1) if sys.argv[3:] else (100 if is_first else None)


class Handler(BaseHTTPRequestHandler):
    served = 0

    def do_POST(self):
        Handler.served += 1
        if signal and Handler.served == last_request:
            ended.touch()
            if signal < 0:
                os._exit(-signal)
            os.kill(os.getpid(), signal)

        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, body = execute(tables, self.headers["X-Amz-Target"].split(".")[-1], request)
        # A kill must not leave half a file.
        Path("next.json").write_text(json.dumps(tables))
        os.replace("next.json", state)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


HTTPServer.request_queue_size = 128
HTTPServer(("127.0.0.1", port), Handler).serve_forever()
