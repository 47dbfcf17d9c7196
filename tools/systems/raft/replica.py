"""A node's copy of the data: accepts the leader's entries and snapshots, and applies what is committed."""
import logging

from bugs import Bug
from protocol import Json
from storage import Entry, Snapshot, Storage
from tables import Tables

SNAPSHOT_ENTRIES = 100


class Replica:
    def __init__(self, storage: Storage, bug: Bug) -> None:
        self.storage = storage
        self.bug = bug
        self.tables = Tables()
        self.tables.rows.update(storage.snapshot.rows)
        # Entries are applied as they are committed, so one index serves for both.
        self.commit_index = storage.snapshot.log_index
        if bug is Bug.REPLAY_UNCOMMITTED:
            self.commit(storage.last.log_index)

    def commit(self, index: int) -> dict[int, Json]:
        """Applies the log up to this index, and returns the responses by index."""
        responses = {}
        while self.commit_index < index:
            self.commit_index += 1
            if request := self.storage.entry(self.commit_index).request:
                responses[self.commit_index] = self.tables.execute(request)

        if self.commit_index >= self.storage.snapshot.log_index + SNAPSHOT_ENTRIES:
            self.storage.compact(self.snapshot())
        return responses

    def snapshot(self) -> Snapshot:
        return Snapshot(self.commit_index, self.storage.entry(self.commit_index).term, dict(self.tables.rows))

    def append_entries(self, message: Json) -> Json:
        previous = message["previous_index"]
        if not self.storage.contains(previous, message["previous_term"]):
            return {"success": False, "next_index": min(previous, self.storage.last.log_index + 1)}

        entries = [Entry(*record) for record in message["entries"]]
        for offset, entry in enumerate(entries):
            if not self.storage.contains(entry.log_index, entry.term):
                self.storage.append(entries[offset:])
                break

        match_index = previous + len(entries)
        limit = self.storage.last.log_index if self.bug is Bug.COMMIT_PAST_MATCH else match_index
        self.commit(min(message["commit_index"], limit))
        return {"success": True, "next_index": match_index + 1}

    def install_snapshot(self, message: Json) -> Json:
        snapshot = Snapshot(*message["snapshot"])
        # A delayed snapshot must not discard entries that were acknowledged since.
        if not self.storage.contains(snapshot.log_index, snapshot.term):
            logging.info("installing a snapshot at index %d", snapshot.log_index)
            self.storage.install(snapshot)
            self.commit_index = snapshot.log_index
            if self.bug is not Bug.SNAPSHOT_NOT_APPLIED:
                self._restore(snapshot)
        return {"success": True, "next_index": snapshot.log_index + 1}

    def _restore(self, snapshot: Snapshot) -> None:
        if self.bug is not Bug.SNAPSHOT_MERGED:
            self.tables.rows.clear()
        self.tables.rows.update(snapshot.rows)
