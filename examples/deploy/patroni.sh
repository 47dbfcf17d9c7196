#!/bin/sh
# The `set-up` and `tear-down` of clusters/patroni.toml. Nothing asks for a password, so use a private network.
#
#   patroni.sh up DIRECTORY SYNCHRONOUS DCS   configures Patroni, starts etcd on n1 to n3, and haproxy here
#   patroni.sh down DIRECTORY                 stops them, and deletes the data
#
# DIRECTORY is for haproxy's files. Each host keeps everything in /srv/growler-patroni.
set -eu

home=/srv/growler-patroni
directory=$2

on_host() {
  ssh -o BatchMode=yes "root@$host" "$@"
}

configure_patroni() {
  on_host "mkdir $home && chown postgres $home && cat >$home/patroni.yml" <<END
scope: growler
name: $host
restapi: { listen: "0.0.0.0:8008", connect_address: "$host:8008" }
$dcs: { host: "127.0.0.1:2379" }
watchdog: { mode: "off" }
bootstrap:
  initdb: [data-checksums, no-locale, encoding: UTF8]
  dcs:
    ttl: 20
    loop_wait: 2
    retry_timeout: 6
    synchronous_mode: $synchronous
    synchronous_mode_strict: $synchronous
    postgresql: { use_pg_rewind: true }
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $host:5432
  bin_dir: $(on_host pg_config --bindir)
  data_dir: $home/data
  pgpass: $home/pgpass
  authentication: { superuser: { username: postgres }, replication: { username: replicator } }
  pg_hba: [host all all samenet trust, host replication all samenet trust]
  basebackup: { checkpoint: fast }
  # Shared memory in files leaves nothing in /dev/shm after a kill.
  parameters: { unix_socket_directories: $home, dynamic_shared_memory_type: mmap }
END
}

start_etcd() {
  on_host "setsid etcd --data-dir $home/etcd --name $host --pre-vote --enable-v2 \
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$host:2380 \
    --initial-cluster n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380 >$home/etcd.log 2>&1 &
    echo \$! >$home/etcd.pid"
}

start_haproxy() {
  cat >"$directory/haproxy.cfg" <<END
listen primary
  bind 127.0.0.1:5000
  timeout connect 2s
  timeout client 10m
  timeout server 10m
  option httpchk OPTIONS /primary
  # Without shutdown-sessions, clients would keep reading from a replaced primary.
  default-server check port 8008 inter 1s fall 3 rise 2 on-marked-down shutdown-sessions
  server n1 n1:5432
  server n2 n2:5432
  server n3 n3:5432
END
  /usr/sbin/haproxy -D -n 500 -f "$directory/haproxy.cfg" -p "$directory/haproxy.pid"
}

case $1 in
  up)
    synchronous=$3
    dcs=$4
    for host in n1 n2 n3; do
      configure_patroni
      start_etcd
    done
    start_haproxy
    ;;
  down)
    for host in n1 n2 n3; do
      on_host "kill -KILL \$(cat $home/etcd.pid); rm -rf $home"
    done
    kill "$(cat "$directory/haproxy.pid")"
    ;;
  *) echo "patroni.sh: expected up or down" >&2; exit 2 ;;
esac
