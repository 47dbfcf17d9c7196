"""The switchable bugs. README.md gives the source of each, and the events that show it."""
from enum import StrEnum


class Bug(StrEnum):
    NONE = "none"
    # Elections
    VOTE_BY_INDEX = "vote-by-index"
    TERM_NOT_SAVED = "term-not-saved"
    STEP_DOWN_REJECTS = "step-down-rejects"
    # Logs
    COMMIT_PAST_MATCH = "commit-past-match"
    REPLAY_UNCOMMITTED = "replay-uncommitted"
    TRUNCATION_NOT_SAVED = "truncation-not-saved"
    # Snapshots
    SNAPSHOT_MERGED = "snapshot-merged"
    SNAPSHOT_NOT_APPLIED = "snapshot-not-applied"
    SNAPSHOT_NOT_SAVED = "snapshot-not-saved"
    # Reads
    LOCAL_READS = "local-reads"
    READ_BEFORE_NO_OP = "read-before-no-op"
    TICK_LEASE = "tick-lease"
