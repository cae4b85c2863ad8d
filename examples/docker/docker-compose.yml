# Three nodes that find their backends by label. docs/docker.md explains the labels.
#
#   export DOCKER_GID=$(stat -c %g /var/run/docker.sock)    # with Docker Desktop: 0
#   docker compose -p flotilla-example up --detach --build --scale app=3
#
#   API        http://127.0.0.1:7401 7402 7403   Authorization: Bearer ${FLOTILLA_TOKEN:-flotilla-dev}
#   web        http://127.0.0.1:8081 8082 8083
#
# The default token and secret are for local use only. Anywhere else, set FLOTILLA_TOKEN and FLOTILLA_CLUSTER_SECRET.

x-node: &node
  build: ../..
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  # Access to the socket equals root on the host, even if it is mounted read-only. The node runs as an ordinary user,
  # so it needs the group that owns the socket.
  group_add: ['${DOCKER_GID:?set it to the output of stat -c %g /var/run/docker.sock}']
  volumes:
    - /var/run/docker.sock:/var/run/docker.sock:ro
    # An engine that restarts with live-restore creates a new socket, which only a mounted directory shows.
    - /var/run:/run/engine:ro
    - ./config.yaml:/etc/flotilla/config.yaml:ro
    - /var/lib/flotilla
  # Open requests get 20 s (FLOTILLA_DRAIN_MS), and the node needs a few more to shut down.
  stop_grace_period: 30s

x-environment: &environment
  FLOTILLA_DOCKER_SOCKET: /var/run/docker.sock
  FLOTILLA_INITIAL_CONFIG: /etc/flotilla/config.yaml
  FLOTILLA_CLUSTER_NAME: docker-example
  FLOTILLA_HOLD_UPGRADE: ${FLOTILLA_HOLD_UPGRADE:-}
  FLOTILLA_PEERS: n1=n1:7500,n2=n2:7500,n3=n3:7500
  FLOTILLA_API_LISTEN: 0.0.0.0:7400
  FLOTILLA_RAFT_LISTEN: 0.0.0.0:7500
  FLOTILLA_BIND_ADDRESS: 0.0.0.0
  FLOTILLA_API_TOKENS: admin:${FLOTILLA_TOKEN:-flotilla-dev}
  FLOTILLA_CLUSTER_SECRET: ${FLOTILLA_CLUSTER_SECRET:-flotilla-dev-secret}
  FLOTILLA_PROXY_THREADS: 1
  FLOTILLA_BACKUP_DIR: /var/lib/flotilla/backups

services:
  n1:
    <<: *node
    environment: { <<: *environment, FLOTILLA_NODE_ID: n1, FLOTILLA_API_ADVERTISE: 'n1:7400' }
    ports: ['127.0.0.1:7401:7400', '127.0.0.1:8081:8080']
  n2:
    <<: *node
    environment: { <<: *environment, FLOTILLA_NODE_ID: n2, FLOTILLA_API_ADVERTISE: 'n2:7400' }
    ports: ['127.0.0.1:7402:7400', '127.0.0.1:8082:8080']
  n3:
    <<: *node
    environment: { <<: *environment, FLOTILLA_NODE_ID: n3, FLOTILLA_API_ADVERTISE: 'n3:7400' }
    ports: ['127.0.0.1:7403:7400', '127.0.0.1:8083:8080']

  # Replace this with your application. The sample backend echoes each request, and names its container.
  app:
    build: ../..
    entrypoint: [sh, -c, 'exec flotilla backend --id $$HOSTNAME --listen 0.0.0.0:9100']
    labels:
      flotilla.enable: 'true'
      flotilla.pool: app
      flotilla.port: '9100'
      flotilla.listener: web
      flotilla.health: /ready
    # A container gets traffic only while this check passes. The image has no curl, and starting Node.js for each check
    # would take so long on a busy host that Docker would declare working containers unhealthy.
    healthcheck:
      test: [CMD, bash, -c, ': </dev/tcp/127.0.0.1/9100']
      interval: 1s
      timeout: 10s
      retries: 3
      start_period: 30s
