#!/usr/bin/env bash
# Runs COMMAND beside a private Docker engine, which ends with it. Both are in namespaces of their own, so they touch no
# interface, firewall or socket of the machine, and reach no registry. It needs root.
#
#   tools/support/docker/engine.sh DIRECTORY COMMAND...
#
# DIRECTORY is that of install.sh. The group 60001 has access to the engine.
set -euo pipefail

programs=$(realpath "$1")
shift

hierarchies() { findmnt --noheadings --raw --types cgroup,cgroup2 --output TARGET,FSTYPE,FS-OPTIONS; }

# The engine creates cgroups, so it gets a subtree of each hierarchy that can be removed afterwards.
run_in_child_cgroups() {
  state=$(mktemp -d)
  cgroups=()
  trap 'find "${cgroups[@]}" -depth -type d -delete; rm -rf "$state"' EXIT
  while read -r target _; do
    cgroups+=("$target/growler-engine-$$")
    mkdir "${cgroups[-1]}"
    for setting in cpuset.cpus cpuset.mems; do
      [ ! -e "$target/$setting" ] || cat "$target/$setting" >"${cgroups[-1]}/$setting"
    done
  done < <(hierarchies)
  hierarchies >"$state/hierarchies"
  chmod 755 "$state"

  (
    for cgroup in "${cgroups[@]}"; do echo "$BASHPID" >"$cgroup/cgroup.procs"; done
    GROWLER_ENGINE_STATE=$state exec unshare --net --mount --pid --ipc --uts --cgroup --fork --kill-child --mount-proc \
      "$programs/usr/bin/tini" -- "$0" "$programs" "$@"
  )
}

mount_private_files() {
  local state=$1
  mount -t tmpfs tmpfs /run
  for directory in etc var; do
    mkdir "$state/$directory" "$state/$directory.work"
    mount -t overlay overlay -o "lowerdir=/$directory,upperdir=$state/$directory,workdir=$state/$directory.work" "/$directory"
  done

  mount -t sysfs sysfs /sys
  grep -q '^/sys/fs/cgroup ' "$state/hierarchies" || mount -t tmpfs tmpfs /sys/fs/cgroup
  while read -r target type options; do
    mkdir -p "$target"
    mount -t "$type" -o "$options" "$type" "$target"
  done <"$state/hierarchies"
  # In version 2, a cgroup with processes cannot give controllers to its children.
  if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    mkdir /sys/fs/cgroup/init
    for pid in 1 $$; do echo "$pid" >/sys/fs/cgroup/init/cgroup.procs; done
  fi
  mount --make-rshared /
}

start_engine() {
  local state=$1 libraries
  libraries=$(echo "$programs"/usr/lib/*-linux-gnu)
  mkdir -p /run/bin /run/client/cli-plugins
  ln -s "$programs/usr/sbin/xtables-nft-multi" /run/bin/iptables
  ln -s "$programs/usr/sbin/xtables-nft-multi" /run/bin/ip6tables
  # Other users may not be able to reach the directory of the programs.
  cp "$programs/usr/bin/docker" /run/bin
  cp "$programs"/usr/libexec/docker/cli-plugins/* /run/client/cli-plugins
  chmod 777 /run/client
  echo growler-docker:x:60001: >>/etc/group
  ip link set lo up

  export PATH=/run/bin:$programs/usr/bin:$programs/usr/sbin:$PATH DOCKER_HOST=unix:///run/docker.sock DOCKER_CONFIG=/run/client
  # Without --dns, Docker falls back to public resolvers.
  LD_LIBRARY_PATH=$libraries XTABLES_LIBDIR=$libraries/xtables dockerd --host "$DOCKER_HOST" --group growler-docker \
    --data-root "$state/docker" --exec-root /run/docker --dns 127.0.0.1 >"$state/dockerd.log" 2>&1 &
  until docker version >/dev/null 2>&1; do
    kill -0 $! 2>/dev/null || { cat "$state/dockerd.log" >&2; exit 1; }
    sleep 0.2
  done
}

PATH=$PATH:/usr/sbin:/sbin
if [ -z "${GROWLER_ENGINE_STATE:-}" ]; then
  run_in_child_cgroups "$@"
else
  mount_private_files "$GROWLER_ENGINE_STATE"
  start_engine "$GROWLER_ENGINE_STATE"
  unset GROWLER_ENGINE_STATE
  "$@"
fi
