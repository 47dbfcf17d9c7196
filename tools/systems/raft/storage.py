"""A node's files: its term and vote, its snapshot and its log. Each change is synced before it counts."""
import json
import os
from pathlib import Path
from typing import Any, NamedTuple

from bugs import Bug
from protocol import Json

# Entries that compaction keeps, so that a follower that lags a little needs no snapshot.
TRAILING_ENTRIES = 50


class Entry(NamedTuple):
    log_index: int
    term: int
    request: Json | None = None


class Snapshot(NamedTuple):
    log_index: int
    term: int
    rows: dict[str, Json]


def encode(records: list[Any]) -> str:
    return "".join(json.dumps(record) + "\n" for record in records)


def sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


class Storage:
    def __init__(self, directory: Path, bug: Bug) -> None:
        self.directory = directory
        self.bug = bug
        self.term: int
        self.vote: str | None
        self.term, self.vote = self._read("term", default=(0, None))[0]
        self.snapshot = Snapshot(*self._read("snapshot", default=(0, 0, {}))[0])
        # Never empty. The first entry is in the snapshot, and only marks where the log begins.
        self.entries = [Entry(*record) for record in self._read("log", default=(0, 0))]

        assert self.first_index <= self.snapshot.log_index, "entries are missing between the snapshot and the log"
        assert len(self.entries) == self.last.log_index - self.first_index + 1, "the log's indexes are not consecutive"

        if not self.contains(self.snapshot.log_index, self.snapshot.term):  # killed during `install`
            self.entries = [Entry(self.snapshot.log_index, self.snapshot.term)]
        self._replace("log", self.entries)  # without a torn last record

    @property
    def first_index(self) -> int:
        return self.entries[0].log_index

    @property
    def last(self) -> Entry:
        return self.entries[-1]

    def entry(self, index: int) -> Entry:
        return self.entries[index - self.first_index]

    def entries_from(self, index: int) -> list[Entry]:
        return self.entries[index - self.first_index:]

    def contains(self, index: int, term: int) -> bool:
        """Whether the log has this entry of the leader's. Compacted entries were committed, so they match."""
        return index < self.first_index or index <= self.last.log_index and self.entry(index).term == term

    def set_term(self, term: int, vote: str | None) -> None:
        self.term = term
        self.vote = vote
        if self.bug is not Bug.TERM_NOT_SAVED:
            self._replace("term", [(term, vote)])

    def append(self, entries: list[Entry]) -> None:
        """Adds consecutive entries, in place of all those from their first index on."""
        if entries[0].log_index <= self.last.log_index:
            del self.entries[entries[0].log_index - self.first_index:]
            if self.bug is not Bug.TRUNCATION_NOT_SAVED:
                self._replace("log", self.entries)

        self.entries += entries
        with (self.directory / "log").open("a") as log:
            log.write(encode(entries))
            log.flush()
            os.fsync(log.fileno())

    def compact(self, snapshot: Snapshot) -> None:
        """Saves the node's own snapshot."""
        self.snapshot = snapshot
        self._replace("snapshot", [snapshot])

        self.entries = self.entries_from(max(self.first_index, snapshot.log_index - TRAILING_ENTRIES))
        self._replace("log", self.entries)

    def install(self, snapshot: Snapshot) -> None:
        """Saves the leader's snapshot, in place of the whole log."""
        self.snapshot = snapshot
        if self.bug is not Bug.SNAPSHOT_NOT_SAVED:
            self._replace("snapshot", [snapshot])

        self.entries = [Entry(snapshot.log_index, snapshot.term)]
        self._replace("log", self.entries)

    def _read(self, name: str, default: Any) -> list[Any]:
        path = self.directory / name
        if not path.exists():
            return [default]

        *lines, _torn = path.read_text().split("\n")
        return [json.loads(line) for line in lines]

    def _replace(self, name: str, records: list[Any]) -> None:
        temporary = self.directory / f"{name}.new"
        temporary.write_text(encode(records))
        sync(temporary)
        temporary.replace(self.directory / name)
        sync(self.directory)
