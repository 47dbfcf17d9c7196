#!/usr/bin/env bash
# Runs two test suites for DynamoDB's API, which growler's authors did not write, against the bundled store.
#
#   tools/systems/conformance/run.sh CONFORMANCE DYNALITE      the folders of your checkouts; `-` leaves one out
#   GROWLER=path/to/growler tools/systems/conformance/run.sh …   with a binary that is there, rather than building one
#   ENDPOINT=http://127.0.0.1:8000 tools/systems/conformance/run.sh …    against a server that is there
#
# README.md says where the suites come from. Nothing in them is changed but for node_modules, which is installed where it
# is missing. Needs node with npm, and port 8000 (PORT=… for another one). Into target/conformance go the suites' own
# reports, what they printed, and summary.txt: the passes, and each failure with its first line. Exits 1 when a suite could
# not be run at all; failing tests are findings, not failures of this script.
set -euo pipefail
[ $# -eq 2 ] || { sed -n '2,/^set/{/^#/p}' "$0"; exit 2; }
checkout() { [ "$1" = - ] || (cd "$1" && pwd); }
conformance=$(checkout "$1") dynalite=$(checkout "$2")
cd "$(dirname "$0")/../../.."
here=$PWD/tools/systems/conformance out=$PWD/target/conformance port=${PORT:-8000}
mkdir -p "$out"
rm -f "$out"/*.json

install() { [ -d "$1/node_modules" ] || (cd "$1" && npm install --silent --no-audit --no-fund --no-package-lock); }

if [ -z "${ENDPOINT:-}" ]; then
  if [ -z "${GROWLER:-}" ]; then
    cargo build --release --quiet
    GROWLER=$PWD/target/release/growler
  fi
  ENDPOINT=http://127.0.0.1:$port
  "$GROWLER" store --nodes 1 --port "$port" >"$out/store.log" 2>&1 &
  store=$!
  trap 'kill "$store" 2>/dev/null; wait "$store" 2>/dev/null || true' EXIT
  until curl --silent --fail --output /dev/null "$ENDPOINT/"; do
    kill -0 "$store" 2>/dev/null || { echo "the store did not start; see $out/store.log" >&2; exit 1; }
    sleep 0.1
  done
fi
export DYNAMODB_ENDPOINT=$ENDPOINT AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=x AWS_SECRET_ACCESS_KEY=x

# Both exit with an error when a test fails; whether they ran is seen in their reports.
if [ -n "$conformance" ]; then
  install "$conformance"
  (cd "$conformance" && npx vitest run --reporter=json --outputFile="$out/conformance.json") \
    >"$out/conformance.log" 2>&1 || true
fi
if [ -n "$dynalite" ]; then
  install "$dynalite"
  (cd "$dynalite" && npx mocha --require should --require "$here/endpoint.cjs" --reporter json \
    --reporter-option "output=$out/dynalite.json" --timeout 15s --exit) >"$out/dynalite.log" 2>&1 || true
fi
node "$here/summary.mjs" "$out" ${conformance:+conformance} ${dynalite:+dynalite}
