#!/usr/bin/env python3
"""Write the licence notices of all that is linked into growler.

    tools/release/notices.py TARGET DIRECTORY

The notices are the crates' own files, including those of the C libraries that they bundle.
"""

import argparse
import json
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
NOTICE_NAME = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)
SOURCE_SUFFIXES = {".rs", ".yml"}
# Debian's and Ubuntu's package musl has it, and musl-tools depends on that.
MUSL_NOTICE = Path("/usr/share/doc/musl/copyright")
RULE = "=" * 80

Crate = dict[str, Any]


def output_of(*command: str) -> str:
    """The standard output of a command that must succeed."""
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


def linked_crates(target: str) -> list[Crate]:
    """The metadata of the third-party crates in the binary."""
    # Metadata alone would include the features and dependencies of tests.
    selection = ["--package", "growler", "--target", target, "--edges", "normal,no-proc-macro"]
    tree = output_of("cargo", "tree", "--locked", "--color", "never", "--prefix", "none", *selection)
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}

    metadata = json.loads(output_of("cargo", "metadata", "--locked", "--format-version", "1", "--filter-platform", target))
    return [crate for crate in metadata["packages"] if crate["source"] and (crate["name"], f"v{crate['version']}") in linked]


def is_notice(path: Path) -> bool:
    """Whether a file of a crate is a licence or a notice."""
    return bool(NOTICE_NAME.match(path.name)) and path.suffix not in SOURCE_SUFFIXES and path.is_file()


def notice_files(crate: Crate, standard_texts: Path) -> list[Path]:
    """A crate's own notices. If it has none, the standard text of a licence that it offers."""
    own = sorted(filter(is_notice, Path(crate["manifest_path"]).parent.rglob("*")))
    if own:
        return own

    for name in sorted(re.split(" OR |/", crate["license"] or "")):
        standard = standard_texts / f"{name}.txt"
        if standard.is_file():
            return [standard]
    sys.exit(f"{crate['name']} has no licence file, and {standard_texts} has no text for {crate['license']}")


def credit(crate: Crate) -> str:
    """A line that names a crate, its licence, its source and its authors."""
    details = [crate["license"], crate["repository"], *crate["authors"]]
    return f"{crate['name']} {crate['version']}: {', '.join(filter(None, details))}"


def crate_notices(target: str, standard_texts: Path) -> str:
    """Each distinct text once, under the crates that it applies to."""
    credits_by_text = defaultdict(set)
    for crate in linked_crates(target):
        for file in notice_files(crate, standard_texts):
            text = file.read_text(encoding="utf-8", errors="replace").strip("\n")
            credits_by_text[text].add(credit(crate))

    sections = ["\n".join([RULE, *sorted(credits), RULE, "", text, ""]) for text, credits in credits_by_text.items()]
    return "\n".join(["Growler contains these crates. Each notice follows the crates that it applies to.\n", *sections])


def main() -> None:
    """Write the notices of the crates, of Rust's standard library, and of a statically linked C library."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("target")
    parser.add_argument("directory", type=Path)
    arguments = parser.parse_args()

    rust_docs = Path(output_of("rustc", "--print", "sysroot").strip(), "share/doc/rust")
    copies = {"rust-standard-library.html": rust_docs / "COPYRIGHT-library.html"}
    if arguments.target.endswith("-musl"):
        copies["musl.txt"] = MUSL_NOTICE

    arguments.directory.mkdir(parents=True, exist_ok=True)
    for name, source in copies.items():
        if not source.is_file():
            sys.exit(f"{source} is missing: a release needs Rust from rustup, and a static one also musl-tools")
        shutil.copyfile(source, arguments.directory / name)

    notices = crate_notices(arguments.target, rust_docs / "licenses")
    (arguments.directory / "crates.txt").write_text(notices, encoding="utf-8")


if __name__ == "__main__":
    main()
