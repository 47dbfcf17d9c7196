#!/bin/sh
# Starts the user's own stack, tests it as an ordinary user, and records what is on the engine before and after.
set -eu

as_user="setpriv --reuid 60002 --regid 60002 --groups 60001 env HOME=$PWD TMPDIR=$PWD"
inventory() {
  docker ps --all --quiet | xargs docker inspect --format '{{.Name}} {{.Id}} {{.State.StartedAt}} {{.State.Status}}' | sort
  docker volume ls --quiet
  docker network ls --format '{{.Name}}'
  docker image ls --format '{{.Repository}}'
  nft list tables | grep growler || true
  docker exec first cat /data/precious
  docker exec mine-n2-1 cat /data/precious
  docker exec first grep -o '"tables": {}' /data/state.json
}

# An image without programs, which the compose file takes from the host.
mkdir -p image/data image/usr
for directory in bin lib lib64; do ln -s "usr/$directory" "image/$directory"; done
tar -C image -c . | docker import - host

docker compose up --detach
for container in first mine-n2-1; do docker exec "$container" sh -c 'echo kept >/data/precious'; done
until docker exec first test -e /data/state.json; do sleep 0.2; done
inventory >before

$as_user ./growler test --cluster compose.yaml >cluster.toml || echo $? >draft.code
$as_user ./growler test --cluster cluster.toml --dry-run >dry-run.log 2>&1
echo 'deadline = "120s"' | cat - cluster.toml >patient.toml

# A busy machine does less, and responds later.
lenient='--min-ok 1 --min-exposure 0 --min-sensitivity 0 --recovery 60s'
$as_user ./growler test --cluster patient.toml --rate 100 --time 18s --plan plan.json $lenient --out saving >saving.log 2>&1 || true
sed -i 's/temporary.replace(self.file)/pass/' app/server.py
$as_user ./growler test --cluster patient.toml --rate 100 --time 18s --plan plan.json --out forgetting >forgetting.log 2>&1 || true
inventory >after

$as_user ./growler test --cluster patient.toml --out killed &
until [ -e killed/latest/nodes/n1/node.log ]; do kill -0 $!; sleep 0.2; done
kill -KILL $!
until docker ps --quiet --filter label=growler.helper --filter status=exited | grep -q .; do sleep 0.2; done
$as_user ./growler clean >clean.log
inventory >cleaned
