# The examples of the configuration reference for the top level, listeners and routes.

"": |
  # Balance port 80 over two backends.
  listeners:
    - { name: web, port: 80, protocol: http, routes: [{ pool: app }] }
  pools:
    - { name: app, backends: [10.0.0.11:3000, 10.0.0.12:3000], health: { path: / } }

listeners[]: |
  # Accept HTTP from the internal network only, with request bodies of up to 10 MB.
  listeners:
    - name: internal
      port: 8080
      protocol: http
      allow: [10.0.0.0/8]
      maxRequestBodyBytes: 10MB
      routes: [{ pool: intranet }]
  pools:
    - { name: intranet, backends: [10.0.0.41:3000] }

listeners[].udp: |
  # Balance DNS queries, and end each session with its reply.
  listeners:
    - name: dns
      port: 5353
      protocol: udp
      udp: { responses: 1 }
      routes: [{ pool: resolvers }]

listeners[].tls: |
  # Serve the certificate "shop", and refuse clients without TLS 1.3.
  protocol: https
  tls: { certificates: [shop], minVersion: "1.3" }

listeners[].proxyProtocol: |
  # Learn the client's address from a load balancer in 10.0.1.0/24.
  proxyProtocol: { accept: true, trusted: [10.0.1.0/24] }

listeners[].timeouts: |
  # Wait five minutes for a response, and keep idle tunnels open for eight hours.
  timeouts: { requestMs: 5m, tunnelMs: 8h }

listeners[].accessLog: |
  # Log one request in ten.
  accessLog: { sampleRatio: 0.1 }

listeners[].traceContext: |
  # Start a trace for 1% of the requests that have none.
  traceContext: { startRatio: 0.01 }

listeners[].routes[]: |
  # Send /api to one pool, and everything else to another.
  routes:
    - { name: api, match: { pathPrefix: /api }, pool: api }
    - { pool: app }

listeners[].routes[].match: |
  # Match writes to /orders on one host.
  match: { host: shop.example.com, pathPrefix: /orders, methods: [POST, PUT] }

listeners[].routes[].split[]: |
  # Send 5% of the requests to "next", and 95% to "app".
  pool: app
  split: [{ pool: next, weight: 5 }]

listeners[].routes[].redirect: |
  # Move a site to a new name, and keep the path and the query.
  routes:
    - match: { host: old.example.com }
      redirect: { host: shop.example.com, status: 301 }

listeners[].routes[].respond: |
  # Keep crawlers away without a backend.
  routes:
    - match: { path: /robots.txt }
      respond: { body: "User-agent: *\nDisallow: /\n" }

listeners[].routes[].files: |
  # Serve a directory, with index.html in place of missing files.
  routes:
    - files: { root: /srv/www/shop, fallback: /index.html }

listeners[].routes[].rewrite: |
  # The backend gets /api/users as /v2/users.
  match: { pathPrefix: /api }
  rewrite: { pathPrefix: /v2 }

listeners[].routes[].headers: |
  # Add one header to each request, and drop another.
  headers: { set: { X-Environment: production }, remove: [X-Debug] }

listeners[].routes[].headers.response: |
  # Forbid caching, and hide the backend's framework.
  headers:
    response: { set: { Cache-Control: no-store }, remove: [X-Powered-By] }

listeners[].routes[].timeouts: |
  # Give only the reports ten minutes to respond.
  match: { pathPrefix: /reports }
  timeouts: { requestMs: 10m }

listeners[].routes[].buffering: |
  # Receive a whole request, of up to 10 MB, before it occupies a backend.
  buffering: { request: true }
  maxRequestBodyBytes: 10MB
