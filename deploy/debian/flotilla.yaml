# Settings of this node. For the full list, see /usr/share/doc/flotilla/reference.md
#
# The service is enabled but does not start until nodeId is set. Otherwise the node would form its own cluster, and
# could no longer be a founding member of yours.
#
# To try Flotilla on this machine alone, uncomment the nodeId line and run: systemctl start flotilla
# For a cluster, see /usr/share/doc/flotilla/production.md
#nodeId: n1

dataDir: /var/lib/flotilla/data

# How long open requests may take to finish when the node stops, in ms.
drainMs: 20000
