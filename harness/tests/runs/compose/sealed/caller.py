"""Connects to the scenario's listeners: at its network's gateway, and at the addresses in OUTSIDE. Fails unless it reaches all."""
import os
import signal
import socket
import sys
from pathlib import Path

gateway = socket.gethostbyname(socket.gethostname()).rsplit(".", 2)[0] + ".0.1"
addresses = [gateway, *os.environ["OUTSIDE"].split()] if os.environ.get("OUTSIDE") else []
reached = 0
for address in addresses:
    try:
        socket.create_connection((address, 9000), 5).close()
        reached += 1
    except OSError as error:
        print(address, error, flush=True)

if reached < len(addresses):
    sys.exit(f"reached {reached} of {len(addresses)}")
Path("/called").touch()
signal.pause()
