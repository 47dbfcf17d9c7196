#!/bin/sh
# Tests the stack in stack/ after a change to its source, with and without connections to the outside.
set -eu

inventory() {
  docker ps --all --format '{{.Names}}'
  docker volume ls --quiet
  docker network ls --format '{{.Name}}'
  docker image ls --filter dangling=false --format '{{.Repository}} {{.ID}}' | sort
  nft list tables | grep growler || true
}
growler() {
  name=$1
  shift
  ./growler test --rate 50 --min-ok 1 --min-exposure 0 --min-sensitivity 0 --recovery 60s --out "$name" "$@" >"$name.log" 2>&1 || true
}

mkdir -p image/data image/usr
for directory in bin lib lib64; do ln -s "usr/$directory" "image/$directory"; done
tar -C image -c . | docker import - host

cd stack
echo old >app/version
docker compose build store
docker compose build gateway2
echo new >app/version
cd ..
inventory >before

# One listener is on the engine's host, and one in a network namespace beyond it.
ip netns add beyond
ip link add near type veth peer far netns beyond
ip address add 192.0.2.1/24 dev near
ip link set near up
ip -netns beyond address add 192.0.2.2/24 dev far
ip -netns beyond link set far up
python3 -m http.server 9000 >/dev/null 2>&1 &
ip netns exec beyond python3 -m http.server 9000 >/dev/null 2>&1 &
for address in 192.0.2.1 192.0.2.2; do
  until python3 -c "import socket; socket.create_connection(('$address', 9000))" 2>/dev/null; do sleep 0.2; done
done

# A leftover whose helper has been pruned, and which cannot be removed, since another container uses its volume.
docker volume create --label growler.project=growler-stuck stuck
docker create --name holder --volume stuck:/data host true
growler faults --cluster cluster.toml --time 16s --plan plan.json
docker rm holder

# The same leftover, which now only a container of Compose's own holds, as after a failed hook.
docker create --label com.docker.compose.project=growler-stuck --volume stuck:/data host true
export OUTSIDE='192.0.2.1 192.0.2.2'
echo 'outside-connections = true' | cat - cluster.toml >open.toml
growler open --cluster open.toml --time 2s --faults none
sed -i 's/^  gateway1:$/&\n    depends_on: {caller: {condition: service_healthy}}/' stack/compose.yaml
growler sealed --cluster cluster.toml --time 2s --faults none
inventory >after
