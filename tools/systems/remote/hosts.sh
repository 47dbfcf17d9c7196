#!/usr/bin/env bash
# Runs a command on a private network with three SSH hosts, and exits with its status.
#
#   hosts.sh GROWLER COMMAND [ARGUMENT...]      as root; needs sshd, ssh and ip
#
# The hosts n1 to n3 are 10.0.0.1 to 10.0.0.3, and the command runs on 10.0.0.254. Each host has its own network, processes,
# /run, /srv, /var/lib, /var/log and /var/tmp. Other files and the clock are this machine's. GROWLER is `growler` everywhere.
# `ssh n1 COMMAND` logs in as root, and `on n1 PROGRAM...` enters the host without the network.
#
# Everything lives in unnamed namespaces that end with the command, so any number of copies can run at once.
set -euo pipefail

PATH=$PATH:/usr/sbin:/sbin
state=/run/hosts

# Replaces a file with standard input, in this mount namespace only.
cover() {
  cat >"$state/${1##*/}"
  mount -n --bind "$state/${1##*/}" "$1"
}

write_names() {
  printf '%s\n' '127.0.0.1 localhost' '10.0.0.1 n1' '10.0.0.2 n2' '10.0.0.3 n3' | cover /etc/hosts

  # Root gets an empty home, so that logins read none of this machine's keys or profiles.
  {
    echo 'root:*:0:0::/srv:/bin/sh'
    echo 'sshd:*:65533:65534::/run/sshd:/bin/false'
    grep -vE '^(root|sshd):' /etc/passwd
  } | cover /etc/passwd
  echo 'root:*:::::::' | cover /etc/shadow
}

write_programs() {
  mkdir "$state/bin"
  touch "$state/bin/growler"
  mount -n --bind "$1" "$state/bin/growler"

  cat >"$state/bin/ssh" <<END
#!/bin/sh
exec $(command -v ssh) -F $state/ssh_config "\$@"
END
  cat >"$state/bin/on" <<END
#!/bin/sh
read -r pid <$state/"\$1".pid && shift &&
  exec nsenter --target "\$pid" --net --mount --uts --pid=/proc/"\$pid"/ns/pid_for_children "\$@"
END
  chmod +x "$state"/bin/{ssh,on}
  PATH=$state/bin:$PATH
}

write_ssh_configuration() {
  ssh-keygen -q -t ed25519 -N '' -f "$state/host_key"
  ssh-keygen -q -t ed25519 -N '' -f "$state/user_key"
  echo "* $(<"$state/host_key.pub")" >"$state/known_hosts"

  # The default key exchange costs several times the CPU.
  cat >"$state/ssh_config" <<END
BatchMode yes
IdentityAgent none
IdentityFile $state/user_key
UserKnownHostsFile $state/known_hosts
KexAlgorithms curve25519-sha256
END
  cat >"$state/sshd_config" <<END
HostKey $state/host_key
AuthorizedKeysFile $state/user_key.pub
AuthenticationMethods publickey
StrictModes no
MaxStartups 100
SetEnv "PATH=$PATH"
END

  # Since 9.8, sshd has helper programs, which a package that is only unpacked has beside it.
  local helpers
  helpers=$(dirname "$(command -v sshd)")/../lib/openssh
  [ ! -x "$helpers/sshd-session" ] || echo "SshdSessionPath $helpers/sshd-session" >>"$state/sshd_config"
  [ ! -x "$helpers/sshd-auth" ] || echo "SshdAuthPath $helpers/sshd-auth" >>"$state/sshd_config"
}

# Process 1 of a host. It reaps orphans, and outlives sshd.
boot() {
  echo "$1" >/proc/sys/kernel/hostname
  mkdir -p "/run/$1"/{hosts,sshd,lock}
  mount -n --rbind "$state" "/run/$1/hosts"
  mount -n --rbind "/run/$1" /run
  for directory in /srv /var/lib /var/log /var/tmp; do
    mount -n -t tmpfs tmpfs "$directory"
  done

  "$(command -v sshd)" -f "$state/sshd_config" -E /var/log/sshd.log || { cat /var/log/sshd.log >&2; exit 1; }
  sleep infinity &
  wait
}

start_host() {
  local name=n$1

  # In a session of its own, so that Ctrl-C reaches only the command.
  setsid unshare --net --mount --uts --pid --fork --mount-proc \
    bash -euc "$(declare -p state; declare -f boot); boot $name" </dev/null >/dev/null &
  local pid=$!
  echo "$pid" >"$state/$name.pid"

  # sshd writes this file once it listens.
  until [ -s "/run/$name/sshd.pid" ]; do
    if ! kill -0 "$pid" 2>/dev/null || [ "$SECONDS" -gt 120 ]; then
      echo "hosts.sh: $name did not start" >&2
      exit 1
    fi
    sleep 0.05
  done

  ip link add "$name" type veth peer name eth0 netns "$pid"
  ip link set "$name" master switch up
  on "$name" sh -ec "ip link set lo up; ip address add 10.0.0.$1/24 dev eth0; ip link set eth0 up"
}

# Process 1 of the whole network: when it exits, the kernel kills the rest.
run_network() {
  mount -n -t tmpfs -o mode=755 tmpfs /run
  mkdir "$state"
  write_names
  write_programs "$1"
  write_ssh_configuration

  ip link set lo up
  ip link add switch address 02:00:00:00:00:fe type bridge
  ip address add 10.0.0.254/24 dev switch
  ip link set switch up
  for index in 1 2 3; do
    start_host "$index"
  done

  export no_proxy='*' NO_PROXY='*'
  "${@:2}" || exit
}

[ $# -ge 2 ] || { echo "usage: hosts.sh GROWLER COMMAND [ARGUMENT...]" >&2; exit 254; }
[ "$(id -u)" = 0 ] || { echo "hosts.sh: sshd needs root" >&2; exit 254; }
for program in "$1" sshd ssh ip; do
  command -v "$program" >/dev/null || { echo "hosts.sh: $program is missing" >&2; exit 254; }
done

exec setpriv --pdeathsig KILL unshare --net --mount --pid --kill-child --mount-proc \
  bash -euo pipefail -c "$(declare -p state; declare -f); run_network \"\$@\"" hosts.sh "$(command -v "$1")" "${@:2}"
