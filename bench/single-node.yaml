# Configuration template for bench/single-node.sh, which fills in the sample ratio and adds the certificate.
listeners:
  - name: web
    port: 8080
    protocol: http
    accessLog: { sampleRatio: LOG_RATIO }
    routes: [{ match: {}, pool: origins }]
  - name: secure
    port: 8180
    protocol: https
    tls: { certificates: [local] }
    routes: [{ match: {}, pool: origins }]
  - name: raw
    port: 8280
    protocol: tcp
    routes: [{ match: {}, pool: origins }]
  - name: grpc
    port: 8380
    protocol: http
    routes: [{ match: {}, pool: grpc }]
  - name: encrypting
    port: 8480
    protocol: http
    routes: [{ match: {}, pool: encrypted }]
pools:
  - name: grpc
    algorithm: round-robin
    health: { protocol: none }
    upstream: { protocol: h2c }
    backends:
      - { id: g1, address: '127.0.0.1:9011' }
      - { id: g2, address: '127.0.0.1:9012' }
      - { id: g3, address: '127.0.0.1:9013' }
  - name: encrypted
    algorithm: round-robin
    health: { protocol: none }
    upstream: { tls: { verify: false } }
    backends:
      - { id: e1, address: '127.0.0.1:9021' }
      - { id: e2, address: '127.0.0.1:9022' }
      - { id: e3, address: '127.0.0.1:9023' }
  - name: origins
    algorithm: round-robin
    health: { protocol: tcp }
    backends:
      - { id: o1, address: '127.0.0.1:9001' }
      - { id: o2, address: '127.0.0.1:9002' }
      - { id: o3, address: '127.0.0.1:9003' }
