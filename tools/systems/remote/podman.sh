#!/usr/bin/env bash
# Runs a command with a podman of its own, and exits with its status. It sees none of this machine's containers or networks.
#
#   hosts.sh GROWLER podman.sh COMMAND [ARGUMENT...]      needs podman, runc, netavark and iptables
#
# The network `peers` is 10.1.0.0/24. The image `empty` runs this machine's programs, given `--volume /usr:/usr:ro`.
set -euo pipefail
[ -e /run/hosts/n1.pid ] || { echo "podman.sh: run it under hosts.sh" >&2; exit 254; }

for directory in /var/lib /dev/shm /etc/containers; do
  mount -n -t tmpfs tmpfs "$directory"
done
unset "${!CONTAINER@}"

# Podman's default limits may exceed the hard ones, and crun rejects hybrid cgroups.
cat >/etc/containers/containers.conf <<END
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[network]
network_backend = "netavark"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
END
echo '{"default": [{"type": "reject"}], "transports": {"tarball": {"": [{"type": "insecureAcceptAnything"}]}}}' \
  >/etc/containers/policy.json

mkdir -p /run/image/usr
ln -s usr/{bin,sbin,lib,lib64} /run/image
tar -C /run/image -c . | podman import --quiet - empty >/dev/null
podman network create --subnet 10.1.0.0/24 --disable-dns peers >/dev/null

# Control groups would outlive the namespaces.
trap 'podman rm --all --force --time 0 >/dev/null' EXIT
"$@"
