#!/bin/sh
# Runs a complete node in the foreground, with a temporary data directory and backends on 127.0.0.1:9001-9023, for
# comparisons with other proxies. HTTP and h2c are on PORT, HTTPS and h2 on PORT + 100, and TCP on PORT + 200.
# PORT + 300 leads to gRPC backends, and PORT + 400 to backends with TLS. The API is on PORT + 9300 and Raft on PORT + 9400.
#
#   [THREADS=1] [LOG_RATIO=0] [LAUNCHER=./flotilla] bench/single-node.sh [PORT]      default 8110
#
# THREADS is the number of proxy threads. LOG_RATIO is the access log's sample ratio, from 0 to 1. Needs openssl.
set -eu
here=$(cd "$(dirname "$0")" && pwd -P)
data=$(mktemp -d)
trap 'rm -rf "$data"' EXIT
port=${1:-8110}
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 7 -subj /CN=localhost \
  -keyout "$data/key.pem" -out "$data/cert.pem" 2>/dev/null
indented() { sed 's/^/      /' "$1"; }
{
  sed "s/LOG_RATIO/${LOG_RATIO:-0}/" "$here/single-node.yaml"
  printf 'certificates:\n  - name: local\n    certPem: |\n%s\n    keyPem: |\n%s\n' \
    "$(indented "$data/cert.pem")" "$(indented "$data/key.pem")"
} >"$data/cluster.yaml"
"${LAUNCHER:-$here/../flotilla}" node --node-id bench --data-dir "$data/node" --initial-config "$data/cluster.yaml" \
  --api-listen 127.0.0.1:$((port + 9300)) --raft-listen 127.0.0.1:$((port + 9400)) --bind-address 127.0.0.1 \
  --port-offset $((port - 8080)) --proxy-threads "${THREADS:-1}" --log-level warn
