"""Relays requests to the port in its first argument until its input ends, and prints its own port.

In each request, it replaces the pattern in the second argument with the third. An iterator goes silent once it has
delivered the last record of a case for the first time.
"""

import http.client
import http.server
import json
import re
import sys
import threading

SILENT = "silent"
delivered = set()


def orphaned(body):
    page = json.loads(body)
    for record in map(json.dumps, page.get("Records", [])):
        if '"last"' in record and record not in delivered:
            delivered.add(record)
            return json.dumps({**page, "NextShardIterator": SILENT}).encode()
    return body


class Relay(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        status, body = self.response_to(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response_only(status)
        self.send_header("Content-Type", "application/x-amz-json-1.0")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def response_to(self, request):
        if json.loads(request).get("ShardIterator") == SILENT:
            return 200, json.dumps({"Records": [], "NextShardIterator": SILENT}).encode()

        del self.headers["Content-Length"]
        upstream = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
        rewritten = re.sub(sys.argv[2].encode(), sys.argv[3].encode(), request)
        upstream.request("POST", "/", rewritten, dict(self.headers))
        response = upstream.getresponse()
        return response.status, orphaned(response.read())


http.server.ThreadingHTTPServer.request_queue_size = 128
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
print(server.server_port, flush=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
sys.stdin.read()
