"""Runs one node of a store from README.md. Needs Python 3.11."""
import argparse
import asyncio
from pathlib import Path

from node import LINE_BYTES, Node
from stores import Chain, Gossip, Quorum

STORES: dict[str, type[Node]] = {"quorum": Quorum, "gossip": Gossip, "chain": Chain}


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("store", choices=STORES)
    parser.add_argument("--name", required=True)
    parser.add_argument("--data", type=Path, required=True)
    parser.add_argument("--ports", type=int, nargs="+", required=True)
    parser.add_argument("--peer", nargs=2, action="append", required=True, metavar=("NAME", "PORT"))
    parser.add_argument("--bug", action="store_true")
    args = parser.parse_args()

    node = STORES[args.store](args.name, {name: int(port) for name, port in args.peer}, args.data, args.bug)
    for port in args.ports:
        await asyncio.start_server(node.serve, "127.0.0.1", port, limit=LINE_BYTES)
    await node.run()


asyncio.run(main())
