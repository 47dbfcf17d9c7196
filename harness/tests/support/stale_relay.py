"""Relays requests to the port in its first argument until its input ends, and prints its own port.

Its control plane is eventually consistent: a table or a stream is not found when it is first described, and the two
descriptions after an UpdateTable are those from before it. With the second argument `silent`, the response to UpdateTable
names no stream. With `reuses`, a table keeps its first stream, which is a bug.
"""

import collections
import http.client
import http.server
import json
import sys
import threading

described, first_streams = set(), {}
last, stale = {}, collections.defaultdict(list)


class Relay(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        status, response = self.response_to(self.rfile.read(int(self.headers["Content-Length"])))
        body = json.dumps(response).encode()
        self.send_response_only(status)
        self.send_header("Content-Type", "application/x-amz-json-1.0")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def response_to(self, body):
        operation, request = self.headers["X-Amz-Target"].partition(".")[2], json.loads(body)
        name = request.get("TableName") or request.get("StreamArn")
        # A probe's own table is spared, so that each of its attempts reaches a result.
        is_lagging = operation == "DescribeTable" or (operation == "DescribeStream" and "-stream" not in name)
        if is_lagging and name not in described:
            described.add(name)
            return 400, {"__type": "ResourceNotFoundException"}
        if operation == "DescribeTable" and stale[name]:
            return 200, stale[name].pop()

        upstream = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
        upstream.request("POST", "/", body, dict(self.headers))
        reply = upstream.getresponse()
        response = json.load(reply)

        table = response.get("Table") or response.get("TableDescription") or {}
        if "LatestStreamArn" in table and sys.argv[2] == "reuses":
            table["LatestStreamArn"] = first_streams.setdefault(name, table["LatestStreamArn"])
        if operation == "DescribeTable":
            last[name] = response
        elif operation == "UpdateTable":
            stale[name] = [last[name]] * 2
            if sys.argv[2] == "silent":
                table.pop("LatestStreamArn", None)
        return reply.status, response


http.server.ThreadingHTTPServer.request_queue_size = 128
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
print(server.server_port, flush=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
sys.stdin.read()
