#!/bin/sh
# The `set-up` and `tear-down` of clusters/sentinel-ssh.toml. Nothing asks for a password, so use a private network.
#
#   sentinel.sh up     configures Redis and its sentinel on n1 to n3, with n1 as the primary
#   sentinel.sh down   deletes the data
set -eu

home=/srv/growler-redis

on_host() {
  ssh -o BatchMode=yes "root@$host" "$@"
}

configure() {
  on_host "mkdir $home && cat >$home/redis.conf" <<END
daemonize yes
pidfile $home/redis.pid
logfile $home/log
dir $home
protected-mode no
appendonly yes
appendfsync always
repl-diskless-sync-delay 0
replica-announce-ip $host
$([ "$host" = n1 ] || echo replicaof n1 6379)
END

  on_host "cat >$home/sentinel.conf && chown -R redis $home" <<END
daemonize yes
pidfile $home/sentinel.pid
logfile $home/log
dir $home
sentinel resolve-hostnames yes
sentinel announce-hostnames yes
sentinel monitor growler n1 6379 2
sentinel known-replica growler n2 6379
sentinel known-replica growler n3 6379
sentinel down-after-milliseconds growler 1000
sentinel failover-timeout growler 2000
END
}

for host in n1 n2 n3; do
  case $1 in
    up) configure ;;
    down) on_host "rm -rf $home" ;;
    *) echo "sentinel.sh: expected up or down" >&2; exit 2 ;;
  esac
done
