"""A node's role: terms, elections with a pre-vote, and the route of a request to the leader."""
import asyncio
import logging
import random
from contextlib import suppress

from bugs import Bug
from leader import Leader
from protocol import Indeterminate, Json, Rejected, error
from replica import Replica
from tables import READS, WRITES
from transport import Peer

TICK_SECONDS = 0.05
ELECTION_TICKS = range(10, 21)
LEADER_TICKS = 8  # a follower forgets a leader that is silent for so long
LEADER_WAIT_SECONDS = 0.5


class Node:
    def __init__(self, name: str, replica: Replica, peers: dict[str, Peer], tasks: asyncio.TaskGroup) -> None:
        self.name = name
        self.replica = replica
        self.storage = replica.storage
        self.bug = replica.bug
        self.peers = peers
        self.tasks = tasks
        self.leadership: Leader | None = None
        self.leader: str | None = None
        self.leader_known = asyncio.Event()
        self._reset_timer()

    def status(self) -> Json:
        return {
            "leader": self.leader,
            "term": self.storage.term,
            "last_index": self.storage.last.log_index,
            "commit_index": self.replica.commit_index,
            "snapshot_index": self.storage.snapshot.log_index,
        }

    async def run(self) -> None:
        while True:
            await asyncio.sleep(TICK_SECONDS)
            if self.leadership:
                self.leadership.tick()
                if not self.leadership.has_quorum():
                    self._set_leader(None)
                continue

            self.silent_ticks += 1
            if self.silent_ticks >= LEADER_TICKS:
                self._set_leader(None)
            if self.silent_ticks >= self.election_ticks:
                self._reset_timer()
                self.tasks.create_task(self._campaign())

    async def on_request(self, request: Json, forwarded: bool = False) -> Json:
        if request["operation"] not in READS | WRITES:
            return error("UnknownOperationException", f"{request['operation']} is not supported")

        try:
            return await self._route(request, forwarded)
        except Rejected as cause:  # DynamoDB has no better name for a definite, transient failure
            return error("ThrottlingException", str(cause))
        except Indeterminate as cause:
            return error("InternalServerError", str(cause), 500)

    async def on_message(self, message: Json) -> Json:
        if message["type"] == "forward":
            return await self.on_request(message["request"], forwarded=True)
        return self._reply(message) | {"term": self.storage.term}

    async def _route(self, request: Json, forwarded: bool) -> Json:
        if not self.leader and not forwarded:
            with suppress(TimeoutError):
                async with asyncio.timeout(LEADER_WAIT_SECONDS):
                    await self.leader_known.wait()

        if self.leadership:
            serve = self.leadership.read if request["operation"] in READS else self.leadership.write
            return await serve(request)
        if forwarded or not self.leader:
            raise Rejected("no leader")
        return await self.peers[self.leader].call({"type": "forward", "request": request})

    def _reply(self, message: Json) -> Json:
        if message["term"] < self.storage.term:
            return {"success": False}
        if message["type"] == "pre-vote":
            return {"success": not self.leader and self._is_up_to_date(message)}

        self._observe_term(message["term"])
        if message["type"] == "vote":
            return {"success": self._vote(message)}

        self._set_leader(message["from"])
        self._reset_timer()
        if message["type"] == "snapshot":
            return self.replica.install_snapshot(message)
        return self.replica.append_entries(message)

    def _vote(self, candidate: Json) -> bool:
        if self.storage.vote not in (None, candidate["from"]) or not self._is_up_to_date(candidate):
            return False

        self.storage.set_term(self.storage.term, candidate["from"])
        self._reset_timer()
        return True

    def _is_up_to_date(self, candidate: Json) -> bool:
        last = self.storage.last
        if self.bug is Bug.VOTE_BY_INDEX:
            return candidate["last_index"] >= last.log_index
        return (candidate["last_term"], candidate["last_index"]) >= (last.term, last.log_index)

    async def _campaign(self) -> None:
        if not await self._wins("pre-vote"):
            return

        self.storage.set_term(self.storage.term + 1, self.name)
        self._reset_timer()
        if not await self._wins("vote"):
            return

        self._set_leader(self.name)
        self.leadership = Leader(self.name, self.replica, self.peers.values(), self._observe_term)
        for follower in self.leadership.followers:
            self.tasks.create_task(self.leadership.replicate(follower))

    async def _wins(self, kind: str) -> bool:
        """Whether a majority grants this kind of vote, before a leader or a new term appears."""
        term = self.storage.term
        last = self.storage.last
        message = {"type": kind, "term": term, "from": self.name, "last_index": last.log_index, "last_term": last.term}
        requests = [self.tasks.create_task(self._request_vote(peer, message)) for peer in self.peers.values()]

        votes = 1
        for granted in asyncio.as_completed(requests):
            votes += await granted
            if 2 * votes > len(self.peers) + 1:
                return self.storage.term == term and not self.leader
        return False

    async def _request_vote(self, peer: Peer, message: Json) -> bool:
        try:
            reply = await peer.call(message)
        except (Rejected, Indeterminate):
            return False

        self._observe_term(reply["term"])
        return reply["success"]

    def _observe_term(self, term: int) -> None:
        if term > self.storage.term:
            self.storage.set_term(term, None)
            self._set_leader(None)

    def _set_leader(self, leader: str | None) -> None:
        if leader == self.leader:
            return

        if self.leadership:
            self.leadership.depose()
            self.leadership = None

        self.leader = leader
        if leader:
            self.leader_known.set()
        else:
            self.leader_known.clear()
        logging.info("%s", self.status())

    def _reset_timer(self) -> None:
        self.silent_ticks = 0
        self.election_ticks = random.choice(ELECTION_TICKS)
