# Initial configuration of the Compose cluster. Change it later through the API or with `flotilla apply`.
listeners:
  - name: web
    port: 8080
    protocol: http
    routes:
      - { match: {}, pool: api }
pools:
  - name: api
    algorithm: round-robin
    health: { protocol: http, path: /ready, intervalMs: 1000, timeoutMs: 1000, unhealthyAfter: 2, healthyAfter: 2 }
    backends:
      - { id: b1, address: 'b1:9100', weight: 100 }
      - { id: b2, address: 'b2:9100', weight: 100 }
      - { id: b3, address: 'b3:9100', weight: 100 }
