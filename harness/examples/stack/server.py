"""A toy server of stacks: server.py PORT FILE.

Its bug: it saves only every fiftieth request, so a kill loses acknowledged ones. With STACK_SYNC=1 it saves each.
"""

import asyncio
import itertools
import json
import os
import sys
from pathlib import Path

FILE = Path(sys.argv[2])
SAVE_EVERY = 1 if os.environ.get("STACK_SYNC") == "1" else 50
stacks: dict[str, list[int]] = json.loads(FILE.read_text()) if FILE.exists() else {}
requests = itertools.count(1)


def execute(function: str, key: str, value: int) -> int | list[int] | None:
    stack = stacks.setdefault(key, [])
    if function == "push":
        stack.append(value)
        return None
    if function == "pop":
        return stack.pop() if stack else None
    return stack


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    async for line in reader:
        response = json.dumps(execute(*json.loads(line)))
        if next(requests) % SAVE_EVERY == 0:
            FILE.with_suffix(".new").write_text(json.dumps(stacks))
            FILE.with_suffix(".new").replace(FILE)
        writer.write(f"{response}\n".encode())
    writer.close()


async def main() -> None:
    server = await asyncio.start_server(serve, "127.0.0.1", int(sys.argv[1]))
    await server.serve_forever()


asyncio.run(main())
