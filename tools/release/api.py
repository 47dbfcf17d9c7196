#!/usr/bin/env python3
"""Compare the public Rust API of the working tree with the releases. Exits with 1 if a caller could break.

    cargo install cargo-public-api --version 0.52.0 --locked
    tools/release/api.py [COMMIT]

COMMIT is any release. By default all are compared, except for the items of 6af20ac that conflict with a later release
(CHANGELOG.md). The releases are the commits that have fixtures.
Items that are hidden from the docs count too, except those in the `internal` modules.
A break is a removed or changed item, a new required trait item, or a new field or variant in an exhaustive type.
The catalogues and returned records in may-grow.txt may gain fields and variants.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import Any, TypedDict

from fixtures import FIXTURES

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
CRATES = ["growler", *(f"growler_{name}" for name in ("checker", "workloads", "nemesis", "results", "store"))]
# The first release, and the one that restored as much of its API as can coexist with b6563cb's.
FIRST, RESTORED = "6af20ac", "32d22bc"
# JSON output is unstable. Enabling it for rustdoc alone lets cargo reuse what `cargo check` has built.
RUSTDOC = """#!/bin/sh
RUSTC_BOOTSTRAP=1 exec rustdoc -Z unstable-options --output-format json --document-hidden-items --cap-lints allow "$@"
"""
# Not part of the API, or not relied on by callers.
IGNORED = re.compile(r"^impl.*( !core::|UnwindSafe|Freeze|UnsafeUnpin|StructuralPartialEq)")


class Api(TypedDict):
    """The API of one crate."""

    items: list[str]
    # By path, what a caller must list in full to construct, match or implement a type or trait.
    members: dict[str, list[str]]


def members(doc: dict[str, Any]) -> dict[str, list[str]]:
    """Read Api.members from rustdoc's JSON. `..` stands for private fields or `#[non_exhaustive]`."""
    index, found = doc["index"], {}
    for number, item in index.items():
        ((kind, inner),) = item["inner"].items()
        if item["crate_id"] or number not in doc["paths"]:
            continue
        if kind == "enum":
            ids = inner["variants"]
        elif kind == "trait":
            ids = [id_ for id_ in inner["items"] if is_required(index[str(id_)]["inner"])]
        elif kind in ("struct", "variant"):
            (ids,) = inner["kind"].values() if isinstance(inner["kind"], dict) else ([],)
            if isinstance(ids, dict):
                ids = ids["fields"] + [None] * ids["has_stripped_fields"]
        else:
            continue
        names = [".." if id_ is None else index[str(id_)]["name"] for id_ in ids]
        found["::".join(doc["paths"][number]["path"])] = names + [".."] * ("non_exhaustive" in item["attrs"])
    return found


def is_required(inner: dict[str, Any]) -> bool:
    """Whether a trait item has no default."""
    ((kind, item),) = inner.items()
    return not item[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]]


def describe(source: Path) -> dict[str, Api]:
    """The API of each crate of a source tree."""
    rustdoc = TARGET / "api/rustdoc"
    rustdoc.write_text(RUSTDOC)
    rustdoc.chmod(0o755)
    files = {crate: TARGET / f"doc/{crate}.json" for crate in CRATES}
    for crate, file in files.items():
        file.unlink(missing_ok=True)
        shutil.rmtree(TARGET / "doc" / crate, ignore_errors=True)
    environment = os.environ | {"RUSTDOC": str(rustdoc), "CARGO_TARGET_DIR": str(TARGET)}
    subprocess.run(["cargo", "doc", "--workspace", "--lib", "--no-deps"], cwd=source, env=environment, check=True)
    listing = ["cargo-public-api", "--omit", "blanket-impls", "--rustdoc-json"]
    return {
        crate: Api(
            items=subprocess.check_output([*listing, str(file)], cwd=source, text=True).splitlines(),
            members=members(json.loads(file.read_text())),
        )
        for crate, file in files.items()
    }


def released(revision: str) -> dict[str, Api]:
    """The promised API of a commit, cached for each compiler version."""
    commit = subprocess.check_output(["git", "rev-parse", "--short=7", revision], cwd=ROOT, text=True).strip()
    compiler = subprocess.check_output(["rustc", "--version"], text=True).split()[1]
    cache = TARGET / f"api/{commit}-{compiler}.json"
    if not cache.exists():
        with tempfile.TemporaryDirectory() as source:
            archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
            subprocess.run(["tar", "-xf", "-", "-C", source], input=archive, check=True)
            # A version of its own keeps cargo from mistaking these crates for the working tree's.
            manifest = Path(source, "Cargo.toml")
            unpinned = re.sub(r'(path = "[^"]*"), version = "=[^"]*"', r"\1", manifest.read_text())
            manifest.write_text(re.sub(r"(?m)^version = .*", f'version = "0.0.0-g{commit}"', unpinned))
            cache.write_text(json.dumps(describe(Path(source))))
    api: dict[str, Api] = json.loads(cache.read_text())
    return {crate: promised(api[crate]) for crate in CRATES}


def unqualified(text: str) -> str:
    """Drop the modules from growler's type names, so that a type may move if its old path is re-exported."""
    return re.sub(r"\b(growler\w*::)(?:[a-z_0-9]+::)+(?=[A-Z])", r"\1", text)


def signature(item: str) -> str:
    """An item without attributes. Only the path that it declares keeps its modules."""
    item = re.sub(r"#\[.*?\] ", "", item)
    # Serde's derives call their type parameters `__D` and `__S`.
    item = re.sub(r"\b__(?=[A-Z]\b)", "", item)
    # They also put the bound into a `where` clause.
    item = re.sub(r"<([A-Z])>(\(.*) where \1: (\S+)$", r"<\1: \3>\2", item)
    if method := re.match(r"pub fn (\S+)::\w+\(", item):
        # A derived method spells out the type that a written one calls `Self`.
        item = re.sub(r"\bSelf$", method[1], item)
    declared = re.match(r"pub (struct|enum|trait|type|const|static) (?:[a-z_0-9]+::)+\w+\b(?!::)", item)
    end = declared.end() if declared else 0
    return item[:end] + unqualified(item[end:])


def owner(path: str) -> str:
    """The type of a member, without its modules. A type, function or module is its own owner."""
    short = unqualified(path)
    type_name = re.match(r"growler\w*::[A-Z]\w*", short)
    return type_name[0] if type_name else short


def subject(item: str) -> str:
    """The path that an item declares, or the type that it implements a trait for."""
    path = re.search(r"growler\w*(::\w+)*", item.split(" for ")[-1] if item.startswith("impl") else item)
    return path[0] if path else ""


def is_internal(path: str) -> bool:
    """Whether a path leads through an `internal` module."""
    return "internal" in path.split("::")


def is_listed(path: str, names: list[str], public: set[str]) -> bool:
    """Whether a type and all its named members are public. An internal type may have a public namesake."""
    short = unqualified(path)
    return short in public and all(f"{short}::{name}" in public for name in names if name.isidentifier())


def without_internal_impls(items: list[str]) -> list[str]:
    """Drop the implementations of internal traits. The listing puts their methods after the line `impl`."""
    kept = []
    implementor = None
    for item in items:
        if re.match(r"impl growler\w*::internal::\S+ for ", item):
            implementor = subject(item)
        elif not (implementor and item.startswith(f"pub fn {implementor}::")):
            implementor = None
            kept.append(item)
    return kept


def promised(api: Api) -> Api:
    """An API without what only its `internal` module exports."""
    items = [item for item in without_internal_impls(api["items"]) if not is_internal(subject(item))]
    paths = {unqualified(subject(item)) for item in items}
    internal = {owner(path) for path in map(subject, api["items"]) if is_internal(path)}
    return Api(
        items=items,
        members={
            path: names for path, names in api["members"].items() if owner(path) not in internal or is_listed(path, names, paths)
        },
    )


def breaks(old: Api, new: Api, may_grow: set[str]) -> list[str]:
    """What could stop a caller of `old` from compiling against `new`."""
    kept = {signature(item) for item in new["items"]}
    kept |= {item.replace("pub const fn", "pub fn") for item in kept}
    gone = [item for item in old["items"] if signature(item) not in kept and not IGNORED.match(item)]
    found = [f"removed or changed: {item}" for item in dict.fromkeys(gone)]
    moved = defaultdict(list)
    for path in new["members"].keys() - old["members"].keys():
        moved[unqualified(path)].append(new["members"][path])
    for path, before in old["members"].items():
        # Several types may share a name. The one that moved still has its members, or their removal is reported above.
        namesakes = [names for names in moved[unqualified(path)] if set(before) <= set(names)]
        after = new["members"].get(path, min(namesakes, key=len, default=[]))
        added = [name for name in after if name not in before]
        if added and ".." not in before and (".." in added or unqualified(path) not in may_grow):
            found.append(f"new field, variant or required item: {unqualified(path)}: {', '.join(added)}")
    return found


def main() -> None:
    """Print the breaks."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("commit", nargs="?")
    chosen = parser.parse_args().commit
    if not shutil.which("cargo-public-api"):
        parser.error("cargo-public-api is not installed; see --help")
    (TARGET / "api").mkdir(parents=True, exist_ok=True)
    may_grow = set(re.sub(r"#.*", "", (HERE / "may-grow.txt").read_text()).split())
    new, is_broken = describe(ROOT), False
    for commit in [chosen] if chosen else sorted(directory.name for directory in FIXTURES.iterdir()):
        old = released(commit)
        found = [line for crate in CRATES for line in breaks(old[crate], new[crate], may_grow)]
        if not chosen and commit == FIRST:
            restored = released(RESTORED)
            conflicts = {line for crate in CRATES for line in breaks(old[crate], restored[crate], may_grow)}
            found = [line for line in found if line not in conflicts]
        print(*found, f"{len(found)} breaks in {sum(len(api['items']) for api in old.values())} items of {commit}", sep="\n")
        is_broken |= bool(found)
    sys.exit(is_broken)


if __name__ == "__main__":
    main()
