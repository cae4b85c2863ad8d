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
pools:
  - name: origins
    algorithm: round-robin
    health: { protocol: tcp }
    backends:
      - { id: o1, address: '127.0.0.1:9001' }
      - { id: o2, address: '127.0.0.1:9002' }
      - { id: o3, address: '127.0.0.1:9003' }
