#!/usr/bin/env python3
"""One node of a small Raft store with DynamoDB's protocol and switchable bugs."""
import argparse
import asyncio
import logging
from functools import partial
from pathlib import Path

from bugs import Bug
from node import Node
from replica import Replica
from storage import Storage
from transport import Peer, http_exchange, listen, peer_exchange


def parse_peers(text: str) -> dict[str, Peer]:
    pairs = [peer.split("=") for peer in text.split()]
    if not pairs:
        raise argparse.ArgumentTypeError("needs at least one peer")
    return {name: Peer(address) for name, address in pairs}


async def serve(args: argparse.Namespace) -> None:
    args.data.mkdir(parents=True, exist_ok=True)
    replica = Replica(Storage(args.data, args.bug), args.bug)

    # All tasks share one group, so an exception in any of them ends the process.
    async with asyncio.TaskGroup() as tasks:
        node = Node(args.name, replica, args.peers, tasks)
        await listen(args.raft, partial(peer_exchange, node.on_message), tasks)
        await listen(args.http, partial(http_exchange, node.on_request, node.status), tasks)
        logging.info("accepting connections")
        await node.run()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--name", required=True)
    parser.add_argument("--data", required=True, type=Path, metavar="DIR")
    parser.add_argument("--http", required=True, metavar="HOST:PORT", help="for clients and GET /status")
    parser.add_argument("--raft", required=True, metavar="HOST:PORT", help="for peers")
    parser.add_argument("--peers", required=True, type=parse_peers, metavar="'NAME=HOST:PORT ...'")
    parser.add_argument("--bug", type=Bug, choices=list(Bug), default=Bug.NONE)

    logging.basicConfig(level=logging.INFO, format="%(message)s")
    asyncio.run(serve(parser.parse_args()))


if __name__ == "__main__":
    main()
