"""A server that saves its data only on SIGINT, `snapshot_server.py PORT FILE`, and without arguments its external client."""
import asyncio
import json
import signal
import socket
import sys
from pathlib import Path


async def server(port, file):
    data = json.loads(file.read_text()) if file.exists() else {}
    stopping = asyncio.Event()

    async def serve(reader, writer):
        f, key, value = json.loads(await reader.readline() or '["read", "", null]')
        if f == "write":
            data[key] = value
        elif f == "add":
            data.setdefault(key, []).append(value)
        writer.write(json.dumps(data.get(key, [] if f == "members" else None)).encode() + b"\n")
        writer.close()

    asyncio.get_running_loop().add_signal_handler(signal.SIGINT, stopping.set)
    listener = await asyncio.start_server(serve, "127.0.0.1", port)
    await stopping.wait()
    listener.close()
    # The port is closed well before the data is safe.
    await asyncio.sleep(0.3)
    file.write_text(json.dumps(data))


def client():
    host, port = json.loads(input())["endpoint"].split("//")[1].strip("/").split(":")
    print(json.dumps({"type": "ready", "protocol": 1, "functions": ["read", "write", "add", "members"]}), flush=True)
    for request in map(json.loads, sys.stdin):
        try:
            with socket.create_connection((host, int(port)), timeout=1) as connection:
                connection.sendall(json.dumps([request["f"], request["key"], request["value"]]).encode() + b"\n")
                value = json.loads(connection.makefile().readline())
            response = {"type": "ok", "value": value if request["f"] in ("read", "members") else None}
        except (OSError, ValueError):
            response = {"type": "info", "error": "connection"}
        print(json.dumps({"id": request["id"], **response}), flush=True)


if len(sys.argv) > 1:
    asyncio.run(server(int(sys.argv[1]), Path(sys.argv[2])))
else:
    client()
