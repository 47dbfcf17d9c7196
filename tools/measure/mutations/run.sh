#!/usr/bin/env bash
# Breaks each rule of the checkers of linearizability and isolation in turn, in a copy of them, and sees whether the
# comparison with the oracle notices. Prints one line a rule: what caught it, or that nothing did;
# exits 1 if any was not.
#
#   tools/measure/mutations/run.sh [--histories N] [--only TEXT] [--file TEXT]
#
# The rules are in rules.txt beside this script. It needs no network, and writes below target/ only.
set -euo pipefail
cd "$(dirname "$0")/../../.."
exec cargo run --quiet -p growler-checker --example mutations -- "$@"
