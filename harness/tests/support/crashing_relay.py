"""Relays connections to the port in its argument, prints its own port, and dies at the first `list_append`.

A second argument is the port to listen on.
"""

import os
import socket
import sys
import threading


def pump(source, sink):
    while data := source.recv(1 << 16):
        if b"list_append" in data:
            os._exit(1)
        sink.sendall(data)


own_port = int(sys.argv[2]) if len(sys.argv) > 2 else 0
listener = socket.create_server(("127.0.0.1", own_port))
listener.settimeout(300)
print(listener.getsockname()[1], flush=True)
while True:
    client, _ = listener.accept()
    server = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
    threading.Thread(target=pump, args=(client, server), daemon=True).start()
    threading.Thread(target=pump, args=(server, client), daemon=True).start()
