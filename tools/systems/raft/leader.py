"""One term of leadership: replication, commitment and ReadIndex reads."""
import asyncio
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from bugs import Bug
from protocol import Indeterminate, Json, Rejected
from replica import Replica
from storage import Entry
from transport import Peer

HEARTBEAT_TICKS = 2
LEASE_TICKS = 6  # less than any election timeout
QUORUM_TICKS = 40  # a leader steps down after so long without a majority
RETRY_SECONDS = 0.1


@dataclass
class Follower:
    peer: Peer
    next_index: int
    match_index: int = 0
    # Until its log is known to match, a follower gets no entries.
    probing: bool = True
    # When the last message that it acknowledged was sent.
    round: int = 0
    tick: int = 0
    wake: asyncio.Event = field(default_factory=asyncio.Event)


@dataclass
class Read:
    request: Json
    round: int
    response: asyncio.Future[Json]


def quorum_value(followers: Iterable[int]) -> int:
    """The highest value that a majority has reached, given that the leader has reached them all."""
    values = sorted(followers)
    return values[len(values) // 2]


class Leader:
    def __init__(self, name: str, replica: Replica, peers: Iterable[Peer], observe_term: Callable[[int], None]) -> None:
        self.name = name
        self.replica = replica
        self.storage = replica.storage
        self.bug = replica.bug
        self.observe_term = observe_term
        self.term = self.storage.term
        self.deposed = False
        self.ticks = 0
        self.round = 0  # each read starts a round of heartbeats
        self.reads: list[Read] = []
        self.writes: dict[int, asyncio.Future[Json]] = {}

        self.no_op_index = self._append(None)
        self.followers = [Follower(peer, self.no_op_index) for peer in peers]

    async def write(self, request: Json) -> Json:
        index = self._append(request)
        self.writes[index] = asyncio.Future()
        self._wake_followers()
        return await self.writes[index]

    async def read(self, request: Json) -> Json:
        leased = self.bug is Bug.TICK_LEASE and self._ticks_without_quorum() < LEASE_TICKS
        if (leased or self.bug is Bug.LOCAL_READS) and self._knows_commit_index():
            return self.replica.tables.execute(request)

        self.round += 1
        read = Read(request, self.round, asyncio.Future())
        self.reads.append(read)
        self._wake_followers()
        return await read.response

    def tick(self) -> None:
        self.ticks += 1
        if self.ticks % HEARTBEAT_TICKS == 0:
            self._wake_followers()

    def has_quorum(self) -> bool:
        return self._ticks_without_quorum() < QUORUM_TICKS

    def depose(self) -> None:
        self.deposed = True
        self._wake_followers()

        failure = Rejected if self.bug is Bug.STEP_DOWN_REJECTS else Indeterminate
        for write in self.writes.values():
            write.set_exception(failure("leadership lost"))
        for read in self.reads:
            read.response.set_exception(Rejected("leadership lost"))

    async def replicate(self, follower: Follower) -> None:
        """Sends one message at a time, until the leadership ends."""
        while not self.deposed:
            follower.wake.clear()
            try:
                await self._exchange(follower)
            except (Rejected, Indeterminate):
                follower.probing = True
                await asyncio.sleep(RETRY_SECONDS)

            if not follower.probing and follower.match_index == self.storage.last.log_index:
                await follower.wake.wait()

    async def _exchange(self, follower: Follower) -> None:
        sent_round = self.round
        sent_tick = self.ticks
        reply = await follower.peer.call({"term": self.term, "from": self.name} | self._next_message(follower))
        self.observe_term(reply["term"])
        if self.deposed:
            return

        follower.round = sent_round
        follower.tick = sent_tick
        follower.next_index = reply["next_index"]
        follower.probing = not reply["success"]
        if reply["success"]:
            follower.match_index = follower.next_index - 1

        self._complete_writes()
        self._complete_reads()

    def _next_message(self, follower: Follower) -> Json:
        if follower.next_index <= self.storage.first_index:
            return {"type": "snapshot", "snapshot": self.replica.snapshot()}

        previous = self.storage.entry(follower.next_index - 1)
        return {
            "type": "append",
            "previous_index": previous.log_index,
            "previous_term": previous.term,
            "entries": [] if follower.probing else self.storage.entries_from(follower.next_index),
            "commit_index": self.replica.commit_index,
        }

    def _complete_writes(self) -> None:
        replicated = quorum_value(follower.match_index for follower in self.followers)
        if replicated < self.no_op_index:  # a majority does not commit an entry of an earlier term
            return

        for index, response in self.replica.commit(replicated).items():
            if write := self.writes.pop(index, None):
                write.set_result(response)

    def _complete_reads(self) -> None:
        if not self._knows_commit_index() and self.bug is not Bug.READ_BEFORE_NO_OP:
            return

        confirmed = quorum_value(follower.round for follower in self.followers)
        while self.reads and self.reads[0].round <= confirmed:
            read = self.reads.pop(0)
            read.response.set_result(self.replica.tables.execute(read.request))

    def _knows_commit_index(self) -> bool:
        return self.replica.commit_index >= self.no_op_index

    def _ticks_without_quorum(self) -> int:
        return self.ticks - quorum_value(follower.tick for follower in self.followers)

    def _append(self, request: Json | None) -> int:
        index = self.storage.last.log_index + 1
        self.storage.append([Entry(index, self.term, request)])
        return index

    def _wake_followers(self) -> None:
        for follower in self.followers:
            follower.wake.set()
