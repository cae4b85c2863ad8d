#!/bin/sh
# Runs one machine with Corosync and Pacemaker. Start it in its own mount, network, UTS and PID namespaces, so that it
# leaves nothing behind. Flotilla is set up as in docs/production.md.
#
#   pacemaker-machine.sh NAME ADDRESS SHARED CLONE     SHARED: directory for common files and each machine's output
set -eu
name=$1 address=$2 shared=$3 clone=$4
own=$shared/$name
hostname "$name"
mkdir -p "$own"
cp -a /etc "$own/etc"
cp -a /usr/lib/ocf/resource.d "$own/agents"
mount --bind "$own/etc" /etc
mount --bind "$own/agents" /usr/lib/ocf/resource.d
for directory in /run /dev/shm /var/log /var/lib /opt; do mount -t tmpfs none "$directory"; done
mkdir /opt/flotilla /var/lib/corosync /var/log/corosync
mount --bind "$clone" /opt/flotilla
install -d -o hacluster -g haclient -m 750 /var/log/pacemaker /var/lib/pacemaker /var/lib/pacemaker/blackbox \
  /var/lib/pacemaker/cib /var/lib/pacemaker/cores /var/lib/pacemaker/pengine

id flotilla >/dev/null 2>&1 || useradd --system --home-dir /var/lib/flotilla --shell /usr/sbin/nologin flotilla
install -d -o flotilla -g flotilla -m 700 /var/lib/flotilla
mkdir -p /etc/flotilla
cp "$shared"/files/* /etc/flotilla
cd /etc/flotilla
cp "$name.pem" node.pem
cp "$name-key.pem" node-key.pem
cat >node.env <<END
FLOTILLA_NODE_ID=$name
FLOTILLA_API_LISTEN=$address:7400
FLOTILLA_RAFT_LISTEN=$address:7500
END
chown flotilla:flotilla ./*
chown root:root token
chmod 600 token

# By default, Pacemaker waits 20 s for peers at its first start, and runs one action at a time under high load.
option() { echo "<nvpair id=\"cib-bootstrap-options-$1\" name=\"$1\" value=\"$2\"/>"; }
options="<crm_config><cluster_property_set id=\"cib-bootstrap-options\">$(option dc-deadtime 2s)$(option load-threshold 10000%)"
cibadmin --empty | sed "s|<crm_config/>|$options</cluster_property_set></crm_config>|" >/var/lib/pacemaker/cib/cib.xml
chown hacluster:haclient /var/lib/pacemaker/cib/cib.xml
chmod 600 /var/lib/pacemaker/cib/cib.xml

cp corosync.conf authkey /etc/corosync
corosync
pacemakerd &
# This shell is PID 1 of the namespace, so it must reap orphaned processes.
while :; do wait; sleep 1; done
