#!/usr/bin/env bash
# Unpacks Docker's engine, its client and Compose from Debian's packages into DIRECTORY, for engine.sh. It installs nothing on
# the system, and starts no service.
#
#   tools/support/docker/install.sh DIRECTORY
set -euo pipefail

mkdir -p "$1" && cd "$1"
[ ! -e complete ] || exit 0
mkdir -p packages lists/partial

# Debian 12 has only version 1 of Compose. The programs of Debian 13 are written in Go, and also run on 12.
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main" >trixie.list
trixie=(-qq -o "Dir::Etc::SourceList=$PWD/trixie.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/lists"
  -o "Dir::Cache=$PWD/packages" -o APT::Sandbox::User="$(id -un)")
apt-get "${trixie[@]}" update
(cd packages && apt-get "${trixie[@]}" download docker.io docker-cli docker-compose docker-buildx containerd)

# These link to the system's libraries, so they come from its own release.
native=(-qq -o APT::Sandbox::User="$(id -un)" download runc tini iptables libip4tc2 libip6tc2 libxtables12 libnftnl11 libmnl0
  libnetfilter-conntrack3 libnfnetlink0)
(cd packages && { apt-get "${native[@]}" || { apt-get -qq update && apt-get "${native[@]}"; }; })

for package in packages/*.deb; do dpkg-deb --extract "$package" .; done
rm -rf packages lists trixie.list
touch complete
