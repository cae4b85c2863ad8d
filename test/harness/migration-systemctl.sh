#!/bin/bash
# The systemctl of machines.sh, extended by HAProxy, keepalived, stops and restarts. It is installed in the place of that
# one, which it expects as start-flotilla in the same folder. /etc/enabled lists the services that a reboot would start.
set -eu
scratch=${0%/bin/*} service=${*: -1}
pid_file=/run/$service.pid
[ "$service" != flotilla ] || pid_file=$scratch/pid-$HOSTNAME

is_running() { [ -s "$pid_file" ] && kill -0 "$(cat "$pid_file")" 2>/dev/null; }

start() {
  ! is_running || return 0
  case $service in
    flotilla) "$scratch/bin/start-flotilla" enable ;;
    # A node runs as another user, so on a real machine the two cannot share a port either.
    haproxy) haproxy -D -dR -f /etc/haproxy/haproxy.cfg -p "$pid_file" ;;
    keepalived) setsid keepalived --dont-fork --log-console --no-syslog >>"$scratch/keepalived-$HOSTNAME" 2>&1 </dev/null & ;;
  esac
}

stop() {
  is_running || return 0
  local pid
  pid=$(cat "$pid_file")
  kill "$pid"
  while kill -0 "$pid" 2>/dev/null; do sleep 0.05; done
}

mkdir -p /etc/enabled
case "$1 ${2:-}" in
  'daemon-reload ') ;;
  'enable --now') touch "/etc/enabled/$service" && start ;;
  'disable --now') rm -f "/etc/enabled/$service" && stop ;;
  start\ *) start ;;
  stop\ *) stop ;;
  'restart flotilla')
    stop
    cat "$scratch/journal-$HOSTNAME" >>"$scratch/journal-earlier-$HOSTNAME"
    start
    # The unit has Type=notify, so systemd returns when the node is in service.
    until curl --silent --insecure "https://10.0.0.${HOSTNAME#n}:7400/ready" | grep -q '"operational":true'; do sleep 0.2; done
    ;;
  *) exit 64 ;;
esac
