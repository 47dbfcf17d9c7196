"""The check that UpdateItem creates an absent item."""

from __future__ import annotations

from model import with_suffix
from rounds import Session
from runtime import BUSY, Anomaly, show


def check_creation(session: Session) -> None:
    """One round, on fresh items: an update that works on an existing item must create an absent one."""
    steps = with_suffix(session.case["steps"], f"-{session.round}")
    *controls, update, read = (request for step in steps for request in step)
    for request in controls:
        session.require(request["api"], **request["params"])
    error = session.send(update["api"], update["params"]).error
    if error not in BUSY and "Item" not in session.require(read["api"], **read["params"]).response:
        outcome = f"failed with {error}" if error else "succeeded"
        raise Anomaly(f"UpdateItem of the absent item {show(update['params']['Key'])} {outcome}, and created no item")
