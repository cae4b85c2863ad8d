# Three nodes and three sample backends: `docker compose up` (also Compose v1: `docker-compose up`).
#
#   API        http://127.0.0.1:7401 7402 7403   Authorization: Bearer ${FLOTILLA_TOKEN:-flotilla-dev}
#   web        http://127.0.0.1:8081 8082 8083
#   commands   docker compose exec n1 flotilla status
#   upgrade    deploy/compose/upgrade
#   chaos test docker compose run --rm chaos
#
# docs/compose.md shows how to add your own container. Labels have no effect without deploy/compose/labels.yml.
# The default token and secret are for local use only. Anywhere else, set FLOTILLA_TOKEN and FLOTILLA_CLUSTER_SECRET.

x-common: &common
  # Each service builds the same Dockerfile, so all but the first come from the cache. They do not share an image name,
  # because concurrent builds with the same name fail in some versions of Compose.
  build: .
  # Restart after a crash, but not after `docker compose stop` or `kill`.
  restart: unless-stopped
  # Otherwise Docker passes the names of stopped containers on to the host's DNS servers, which may know other machines
  # by those names, or take seconds to respond.
  dns_opt: ['ndots:1']
  dns_search: .
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-node: &node
  <<: *common
  command: ['node']
  # Open requests get 20 s (FLOTILLA_DRAIN_MS), and the node needs a few more to shut down.
  stop_grace_period: 30s
  healthcheck: &healthcheck
    test: [CMD, node, /opt/flotilla/deploy/healthcheck.mjs, /ready]
    interval: 5s
    # Each check starts Node.js, which is slow on a busy host, and `up --wait` fails once a container is unhealthy.
    timeout: 10s
    retries: 3
    start_period: 2m

x-environment: &environment
  FLOTILLA_CLUSTER_NAME: compose
  FLOTILLA_HOLD_UPGRADE: ${FLOTILLA_HOLD_UPGRADE:-}
  FLOTILLA_PEERS: n1=n1:7500,n2=n2:7500,n3=n3:7500
  FLOTILLA_API_LISTEN: 0.0.0.0:7400
  FLOTILLA_RAFT_LISTEN: 0.0.0.0:7500
  FLOTILLA_BIND_ADDRESS: 0.0.0.0
  FLOTILLA_API_TOKENS: admin:${FLOTILLA_TOKEN:-flotilla-dev}
  FLOTILLA_CLUSTER_SECRET: ${FLOTILLA_CLUSTER_SECRET:-flotilla-dev-secret}
  FLOTILLA_PROXY_THREADS: ${FLOTILLA_PROXY_THREADS:-1}
  FLOTILLA_BACKUP_DIR: /var/lib/flotilla/backups
  FLOTILLA_PLUGIN_DIR: /etc/flotilla/plugins
  # The initial configuration. It is ignored once the cluster has one.
  FLOTILLA_INITIAL_CONFIG: /opt/flotilla/deploy/compose/config.yaml

x-backend: &backend
  <<: *common
  stop_grace_period: 5s
  healthcheck:
    <<: *healthcheck
    # Starting Node.js for each check would take more CPU time than the backend does.
    test: [CMD, bash, -c, 'exec 3<>/dev/tcp/127.0.0.1/9100 && printf "GET /ready HTTP/1.0\r\n\r\n" >&3 && grep -q "^HTTP/1.1 200" <&3']

services:
  n1:
    <<: *node
    environment:
      <<: *environment
      FLOTILLA_NODE_ID: n1
      FLOTILLA_API_ADVERTISE: n1:7400
      FLOTILLA_PUBLISHED_PORTS: '8081:8080'
    volumes: ['n1:/var/lib/flotilla', 'plugins:/etc/flotilla/plugins']
    ports: ['127.0.0.1:7401:7400', '127.0.0.1:8081:8080']
  n2:
    <<: *node
    environment:
      <<: *environment
      FLOTILLA_NODE_ID: n2
      FLOTILLA_API_ADVERTISE: n2:7400
      FLOTILLA_PUBLISHED_PORTS: '8082:8080'
    volumes: ['n2:/var/lib/flotilla', 'plugins:/etc/flotilla/plugins']
    ports: ['127.0.0.1:7402:7400', '127.0.0.1:8082:8080']
  n3:
    <<: *node
    environment:
      <<: *environment
      FLOTILLA_NODE_ID: n3
      FLOTILLA_API_ADVERTISE: n3:7400
      FLOTILLA_PUBLISHED_PORTS: '8083:8080'
    volumes: ['n3:/var/lib/flotilla', 'plugins:/etc/flotilla/plugins']
    ports: ['127.0.0.1:7403:7400', '127.0.0.1:8083:8080']
  b1:
    <<: *backend
    command: [backend, --id, b1, --listen, '0.0.0.0:9100']
  b2:
    <<: *backend
    command: [backend, --id, b2, --listen, '0.0.0.0:9100']
  b3:
    <<: *backend
    command: [backend, --id, b3, --listen, '0.0.0.0:9100']
  # Kills, pauses and disconnects the containers above: see docs/chaos.md. The profile keeps `up` from starting it.
  chaos:
    <<: *common
    profiles: [chaos]
    entrypoint: [node, /opt/flotilla/deploy/chaos.mjs]
    restart: 'no'
    healthcheck: { disable: true }
    # Time to restore the cluster.
    stop_grace_period: 2m
    environment:
      FLOTILLA_TOKEN: ${FLOTILLA_TOKEN:-flotilla-dev}
    # The socket belongs to root, and its group differs between hosts.
    user: root
    working_dir: /
    volumes: ['${DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock']
  # A shell for the examples of the manual: see "A fresh demo" in docs/demo.md. They replace the whole configuration and
  # kill nodes, so they get a cluster of their own inside this container, outside the network of the one above.
  demo:
    build: { context: ., target: demo }
    profiles: [demo]
    command: [sleep, infinity]
    init: true
    network_mode: bridge

volumes:
  n1:
  n2:
  n3:
  plugins:
