# Lets the nodes of docker-compose.yml find backends by their labels. See "Labels" in docs/compose.md.
# This is a separate file because access to the socket equals root on the host, even if it is mounted read-only.

x-node: &node
  # The node runs as an ordinary user, so it needs the group that owns the socket.
  group_add: ['${DOCKER_GID:?set it to the output of stat -c %g /var/run/docker.sock, or to 0 with Docker Desktop}']
  volumes:
    - /var/run/docker.sock:/var/run/docker.sock:ro
    # An engine that restarts with live-restore creates a new socket, which only a mounted directory shows.
    - /var/run:/run/engine:ro
  environment:
    FLOTILLA_DOCKER_SOCKET: /var/run/docker.sock

services:
  n1: *node
  n2: *node
  n3: *node
