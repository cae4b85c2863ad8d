# The examples of the configuration reference for pools, certificates, secrets and settings.

pools[]: |
  # Prefer the least busy backend, and give a recovered one 30 seconds to warm up.
  pools:
    - name: app
      algorithm: least-connections
      slowStartMs: 30s
      backends: [10.0.0.11:3000, 10.0.0.12:3000]

pools[].hash: |
  # Send all requests of a tenant to the same backend.
  algorithm: maglev
  hash: { on: "header:X-Tenant" }

pools[].affinity: |
  # Keep each client on the backend that set its session cookie.
  affinity: { type: cookie-learn, name: JSESSIONID, ttlMs: 30m }

pools[].affinity.cookie: |
  # Share the cookie with all subdomains, and only over HTTPS.
  affinity:
    type: cookie
    cookie: { domain: example.com, secure: always }

pools[].health: |
  # Request /healthz every two seconds. Three failures in a row count as down.
  health: { path: /healthz, intervalMs: 2s, timeoutMs: 1s, unhealthyAfter: 3 }

pools[].health.tlsOptions: |
  # Check over HTTPS on a separate port.
  health:
    port: 8443
    tlsOptions: { serverName: app.example.com }

pools[].health.steps[]: |
  # Check that memcached responds to a command.
  health:
    protocol: tcp
    steps: [{ send: 'version\r\n' }, { expect: VERSION }]

pools[].outlier: |
  # Eject a backend after three failed requests in a row, at first for ten seconds.
  outlier: { consecutiveErrors: 3, baseEjectionMs: 10s }

pools[].retry: |
  # Retry once, also after a 503 response.
  retry: { attempts: 1, on: [connect-failure, reset, 503] }

pools[].upstream: |
  # All nodes together send a backend eight requests at a time. Others wait for up to 30 seconds.
  upstream: { maxConnections: 8, queueTimeoutMs: 30s }

pools[].upstream.tls: |
  # Encrypt the traffic to backends whose certificates come from your own CA.
  upstream:
    tls: { ca: corp, serverName: app.internal }

pools[].discover: |
  # Use every address of a DNS name as a backend.
  discover: { name: app.internal.example.com, port: 3000 }

pools[].backends[]: |
  # "large" gets twice the requests of "small". "spare" serves only if both are unavailable.
  backends:
    - { id: large, address: 10.0.0.11:3000, weight: 200 }
    - { id: small, address: 10.0.0.12:3000 }
    - { id: spare, address: 10.0.0.13:3000, priority: 1 }

certificates[]: |
  # A server certificate and a CA bundle. "flotilla apply" reads the files into certPem and keyPem.
  certificates:
    - { name: shop, certFile: fullchain.pem, keyFile: privkey.pem }
    - { name: corp, certFile: ca.pem }

certificates[].acme: |
  # Get a certificate from Let's Encrypt. This needs an http listener on port 80.
  certificates:
    - name: shop
      acme: { domains: [shop.example.com], email: ops@example.com }

certificates[].acme.eab: |
  # Use an account at another CA. The secret "eab-key" holds its HMAC key.
  acme:
    domains: [shop.example.com]
    directory: https://acme.example.net/directory
    eab: { keyId: kid-1234, secret: eab-key }

secrets[]: |
  # Keep the value that "flotilla secrets set" stored, so that the file can be in Git.
  secrets:
    - { name: staff, value: (kept) }

settings: |
  # Give a load balancer in front of Flotilla 15 seconds to notice a draining node.
  settings: { drainPropagationMs: 15s }

settings.guard: |
  # Watch each change for a minute, and undo it if it causes errors or slow responses.
  guard: { watchMs: 1m, maxLatencyMs: 500 }

settings.acme: |
  # Order the certificates of new sites from the company's CA.
  acme: { directory: 'https://ca.example.com/acme/directory', email: ops@example.com }

settings.acme.eab: |
  # The secret "eab-key" holds the HMAC key of the account.
  acme: { directory: 'https://acme.example.net/directory', eab: { keyId: flotilla, secret: eab-key } }

settings.dnsProviders[]: |
  # Publish the challenges for example.com at Cloudflare, with the API token in the secret "dns-key".
  dnsProviders:
    - { zone: example.com, cloudflare: { tokenSecret: dns-key } }

settings.dnsProviders[].rfc2136: |
  # The secret "dns-key" holds the TSIG key.
  dnsProviders:
    - { zone: example.com, rfc2136: { server: 10.0.0.53, keyName: flotilla, keySecret: dns-key } }

settings.dnsProviders[].cloudflare: |
  # The secret "dns-key" holds the API token.
  dnsProviders:
    - { zone: example.com, cloudflare: { tokenSecret: dns-key } }

settings.notify[]: |
  # Report problems to the Slack webhook whose URL is in the secret "pager".
  notify:
    - { format: slack, urlSecret: pager }
