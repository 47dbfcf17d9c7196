"""Record a backup archive of a release's bundled store, with the restores that must succeed from it alone."""

import json
import tempfile
import time
from pathlib import Path

from store_data import Json, Store, create, key, running, wait_for, wait_for_index, write

TABLE: Json = {"TableName": "indexed"}
RECOVERY: Json = {"PointInTimeRecoverySpecification": {"PointInTimeRecoveryEnabled": True}}


def items(store: Store, table: Json) -> list[Json]:
    """All items of a table."""
    found: list[Json] = store.call("Scan", table | {"ConsistentRead": True})["Items"]
    return found


def back_up(store: Store) -> str:
    """Make an on-demand backup, and return its ARN once it is complete."""
    arn: str = store.call("CreateBackup", TABLE | {"BackupName": "fixture"})["BackupDetails"]["BackupArn"]

    def is_available() -> bool:
        description = store.call("DescribeBackup", {"BackupArn": arn})["BackupDescription"]
        return bool(description["BackupDetails"]["BackupStatus"] == "AVAILABLE")

    wait_for("the backup", is_available)
    return arn


def verify(store: Store, restore: Json) -> None:
    """Check that the release itself restores the expected items. This also archives all outstanding changes."""
    target = {"TableName": restore["request"]["TargetTableName"]}
    store.call(restore["operation"], restore["request"])
    wait_for("a restore", lambda: store.call("DescribeTable", target)["Table"]["TableStatus"] == "ACTIVE")
    for index in ({}, {"IndexName": "local"}, {"IndexName": "global"}):
        expected = [item for item in restore["items"] if "v" in item or not index]
        wait_for_index(store, target | index, expected)


def system_backups(store: Store) -> list[Json]:
    """Delete a table that has point-in-time recovery, and return the restore of its system backup, if it left one."""
    table: Json = {"TableName": "deleted"}
    create(store, "deleted", indexed=True)
    store.call("UpdateContinuousBackups", table | RECOVERY)
    write(store, "deleted", 0)
    last_items = items(store, table)
    store.call("DeleteTable", table)
    wait_for("the deletion", lambda: "deleted" not in store.call("ListTables", {})["TableNames"])

    backups = store.call("ListBackups", table | {"BackupType": "SYSTEM"})["BackupSummaries"]
    requests = [{"BackupArn": backup["BackupArn"], "TargetTableName": "undeleted"} for backup in backups]
    return [{"operation": "RestoreTableFromBackup", "request": request, "items": last_items} for request in requests]


def record_archive(binary: Path, out: Path) -> None:
    """Record `archive/` and `restores.json`: a backup, a past time, the latest time and a deleted table."""
    restores: list[Json] = []

    def expect(operation: str, target: str, request: Json) -> None:
        request |= {"TargetTableName": target}
        restores.append({"operation": operation, "request": request, "items": items(store, TABLE)})

    archive = ["--archive", str(out / "archive")]
    with tempfile.TemporaryDirectory() as data, running(binary, Path(data), *archive) as store:
        create(store, "indexed", indexed=True)
        write(store, "indexed", 0)
        store.call("UpdateContinuousBackups", TABLE | RECOVERY)
        expect("RestoreTableFromBackup", "from-backup", {"BackupArn": back_up(store)})

        source = {"SourceTableName": "indexed"}
        write(store, "indexed", 100)
        puts = [{"Put": TABLE | {"Item": key(number) | {"v": {"N": "7"}}}} for number in range(7)]
        store.call("TransactWriteItems", {"TransactItems": puts})
        time.sleep(0.5)
        expect("RestoreTableToPointInTime", "past", source | {"RestoreDateTime": round(time.time(), 3)})
        time.sleep(0.5)
        write(store, "indexed", 200)
        store.call("DeleteItem", TABLE | {"Key": key(5)})
        expect("RestoreTableToPointInTime", "latest", source | {"UseLatestRestorableTime": True})
        restores += system_backups(store)
        for restore in restores:
            verify(store, restore)
    (out / "restores.json").write_text(json.dumps({"recorded_at": int(time.time()), "restores": restores}))
