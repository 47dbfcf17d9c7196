#!/usr/bin/env bash
# Measures what operations cost the bundled store, beside another server if you have one.
#
#   tools/measure/resources/run.sh [NAME=COMMAND …]     `{port}` in a command stands for the port that the server is to take, e.g.
#   tools/measure/resources/run.sh 'dynoxide=dynoxide serve --port {port}'
#
# One node with its data in memory (/dev/shm) goes first, then three nodes on the disk that has TMPDIR. Prints two tables, in
# Markdown. ROUNDS=5 for more than three rounds; GROWLER=… for a binary that is there.
# BEFORE=… is another binary of growler, whose three nodes take turns with these. Takes about half a minute a server and round.
set -euo pipefail
cd "$(dirname "$0")/../../.."
rounds=${ROUNDS:-3} port=${PORT:-8100}
# With the program's package, so that the store is built once, with the same libraries.
if [ -n "${GROWLER:-}" ]; then program=(); else program=(--bins); fi
cargo build --release --quiet "${program[@]}" --example measure
GROWLER=${GROWLER:-target/release/growler}
started=()
trap 'for one in "${started[@]}"; do kill "$one" 2>/dev/null || true; done; wait 2>/dev/null || true' EXIT

ready() { until curl --silent --output /dev/null "http://127.0.0.1:$1/"; do sleep 0.1; done; }
children() { pgrep --parent "$1" | paste --serial --delimiters=,; }
store() { # folder, nodes
  mkdir -p "$1"
  TMPDIR=$1 "$GROWLER" store --nodes "$2" --port "$port" >/dev/null 2>&1 &
  started+=($!)
  for ((node = 0; node < $2; node++)); do ready $((port + node)); done
}

store /dev/shm 1
servers=("growler=http://127.0.0.1:$port@$(children $!)")
for other in "$@"; do
  port=$((port + 10)) command=${other#*=}
  # shellcheck disable=SC2086 # a command with its arguments
  ${command//\{port\}/$port} >/dev/null 2>&1 &
  started+=($!)
  ready "$port"
  servers+=("${other%%=*}=http://127.0.0.1:$port@$!")
done
printf 'One node, data in memory:\n\n'
target/release/examples/measure "$rounds" 16 "${servers[@]}"

servers=()
for build in "growler=$GROWLER" ${BEFORE:+"before=$BEFORE"}; do
  port=$((port + 10))
  GROWLER=${build#*=} store "${TMPDIR:-/tmp}" 3
  nodes=http://127.0.0.1:$port,http://127.0.0.1:$((port + 1)),http://127.0.0.1:$((port + 2))
  servers+=("${build%%=*}=$nodes@$(children $!)")
done
printf '\nThree nodes, durable:\n\n'
target/release/examples/measure "$rounds" 64 "${servers[@]}"
