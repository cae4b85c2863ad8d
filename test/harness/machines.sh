#!/bin/bash
# Creates three machines and a network in namespaces, to run documented examples verbatim. Each machine has its own
# /etc, /opt, /run, /var/lib, name nN and address 10.0.0.N. Changes nothing on the host, and everything
# ends with this script. Requires root on Linux.
#
#   machines.sh CLONE SCRATCH PROGRAM     PROGRAM is sourced: `on N COMMANDS` runs them on machine N
set -eu
if [ -z "${FLOTILLA_MACHINES:-}" ]; then
  FLOTILLA_MACHINES=1 exec unshare --mount --net --pid --fork --mount-proc --kill-child bash "$0" "$@"
fi
clone=$1 scratch=$2
declare -A machine

mount_clone() {
  mount -t tmpfs none /opt
  # The launcher's checks and the compile cache depend on the path, which a link keeps. But other users must be able to follow it.
  if setpriv --reuid 65534 --regid 65534 --clear-groups test -r "$clone/flotilla"; then
    ln -s "$clone" /opt/flotilla
  else
    mkdir /opt/flotilla
    mount --bind "$clone" /opt/flotilla
  fi
  # Make /usr/local/bin writable for the flotilla command, and keep the host's programs available through symlinks.
  mkdir -p "$scratch/programs"
  mount --bind /usr/local/bin "$scratch/programs"
  mount -t tmpfs none /usr/local/bin
  for program in "$scratch/programs"/*; do
    [ ! -e "$program" ] || ln -s "$program" /usr/local/bin/
  done
}

# A minimal systemctl for the examples: starts the unit with its user and capabilities.
mkdir -p "$scratch/bin"
cat >"$scratch/bin/systemctl" <<'END'
#!/bin/bash
set -eu
value() { cat /etc/systemd/system/flotilla.service{,.d/*.conf} 2>/dev/null | sed -n "s/^$1=//p" | xargs; }
case $1 in
  daemon-reload) ;;
  enable)
    running=${0%/bin/*}/pid-$HOSTNAME
    [ ! -e "$running" ] || ! kill -0 "$(cat "$running")" 2>/dev/null || exit 0
    capabilities=-all$(value AmbientCapabilities | tr A-Z a-z | sed 's/\(^\| \)cap_/,+/g')
    # In a container, the hard limits may be lower than the unit requests.
    ulimit -n "$(value LimitNOFILE)" 2>/dev/null || true
    ulimit -e "$((20 + $(value LimitNICE)))" 2>/dev/null || true
    cd /
    setsid setpriv --reuid "$(value User)" --regid "$(value Group)" --clear-groups --no-new-privs \
      --inh-caps="$capabilities" --ambient-caps="$capabilities" $(value ExecStart) >"${0%/bin/*}/journal-$HOSTNAME" 2>&1 </dev/null &
    echo $! >"$running"
    ;;
  *) exit 64 ;;
esac
END
chmod 755 "$scratch/bin/systemctl"

on() {
  local number=$1
  shift
  nsenter --target "${machine[$number]}" --mount --net --uts env -u HOSTNAME PATH="$scratch/bin:$PATH" n="$number" bash -euc "$*"
}

start_machine() {
  local number=$1
  unshare --mount --net --uts sleep infinity &
  machine[$number]=$!
  until [ "$(readlink "/proc/$!/ns/net")" != "$(readlink /proc/self/ns/net)" ]; do :; done
  ip link add "lan$number" type veth peer name eth0 netns "$!"
  ip link set "lan$number" master lan up
  cp -a /etc "$scratch/etc$number"
  on "$number" "
    ip link set lo up
    ip addr add 10.0.0.$number/24 dev eth0
    ip link set eth0 up
    mount --bind '$scratch/etc$number' /etc
    mount -t tmpfs none /var/lib
    mount -t tmpfs none /run
    mkdir -p /etc/systemd/system /run/systemd/system
    hostname n$number
    $(declare -f mount_clone)
    clone='$clone' scratch='$scratch'
    mount_clone
  "
}

ip link set lo up
ip link add lan type bridge
for last in 10 11 12; do ip addr add "10.0.0.$last/24" dev lan; done
ip link set lan up
for number in 1 2 3; do start_machine "$number"; done
mount_clone
ln -s /opt/flotilla/flotilla /usr/local/bin/
. "$3"
