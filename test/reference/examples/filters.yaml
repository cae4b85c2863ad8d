# The examples of the configuration reference for filters and their conditions.

basic-auth: |
  # Admit the users in the secret "staff".
  filters: [{ type: basic-auth, users: staff, realm: Staff }]

client-certificate: |
  # Admit clients with a certificate from the CA "corp", and pass their subject on.
  match: { host: admin.example.com }
  filters: [{ type: client-certificate, ca: corp, subjectHeader: X-Client-Subject }]

cache: |
  # Store pages without a lifetime for 10 s, and serve old pages for up to an hour while the backends are down.
  filters: [{ type: cache, lifetimeMs: 10s, staleIfErrorMs: 1h }]

compress: |
  # Use Brotli or gzip, except for responses below 2 KiB.
  filters: [{ type: compress, encodings: [br, gzip], minBytes: 2KiB }]

concurrency-limit: |
  # Allow each client four requests at a time on each node.
  filters: [{ type: concurrency-limit, name: downloads, requests: 4 }]

cors: |
  # Let the pages of one other site send requests with cookies.
  filters: [{ type: cors, origins: ["https://app.example.com"], credentials: true }]

deny: |
  # Hide /metrics from all clients.
  filters: [{ type: deny, status: 404, when: { pathPrefix: /metrics } }]

error-page: |
  # Show one page for all server errors, including those of backends.
  filters:
    - type: error-page
      statusClasses: [5xx]
      includeBackends: true
      body: <h1>Please try again later</h1>

forward-auth: |
  # Let Authelia, in the pool "auth", check each request.
  filters: [{ type: forward-auth, pool: auth, path: /api/authz/forward-auth }]

headers: |
  # Drop a request header, and keep browsers from showing the site in a frame.
  filters:
    - type: headers
      request: { remove: [X-Debug] }
      response: { set: { X-Frame-Options: DENY } }

headers.request: |
  # Pass the client's address in a header of your choice.
  filters:
    - type: headers
      request: { set: { X-Client-Address: "%{clientIp}" } }

headers.response: |
  # Let clients cache successful responses for an hour, unless the backend decides otherwise.
  filters:
    - type: headers
      response: { statusClasses: [2xx], setIfAbsent: { Cache-Control: max-age=3600 } }

jwt: |
  # Accept one provider's tokens for "shop", and pass the user's ID on.
  filters:
    - type: jwt
      jwksUrl: https://id.example.com/jwks.json
      issuer: https://id.example.com
      audiences: [shop]
      claimHeaders: { X-User: sub }

jwt.requiredClaims[]: |
  # Admit only tokens with the role "admin" or "editor".
  requiredClaims: [{ claim: realm_access.roles, values: [admin, editor] }]

maintenance: |
  # Show the built-in page to all clients outside the internal network.
  filters:
    - type: maintenance
      retryAfterMs: 30m
      when: { not: [{ clientIp: [10.0.0.0/8] }] }

mirror: |
  # Copy a tenth of the GET requests to the pool "next".
  filters: [{ type: mirror, pool: next, ratio: 0.1, when: { method: GET } }]

oidc: |
  # Admit the group "staff", and pass the user's ID on. "oidc-client" and "oidc-session" name secrets.
  filters:
    - type: oidc
      issuer: https://id.example.com
      clientId: shop
      clientSecret: oidc-client
      sessionSecret: oidc-session
      requiredClaims: [{ claim: groups, values: [staff] }]
      claimHeaders: { X-User: sub }

oidc.requiredClaims[]: |
  # Admit only the accounts of one Google Workspace domain.
  requiredClaims: [{ claim: hd, values: [example.com] }]

plugin: |
  # Run tenant.ts from each node's pluginDir, with one setting.
  filters: [{ type: plugin, name: tenant, config: { header: X-Tenant } }]

rate-limit: |
  # Allow each client address 600 requests per minute, in bursts of up to 50.
  filters: [{ type: rate-limit, requests: 600, perMs: 1m, burst: 50 }]

rewrite-response: |
  # Correct the redirects of a backend that does not know that clients use HTTPS.
  filters:
    - type: rewrite-response
      location: [{ from: "http://", to: "https://" }]

rewrite-response.location[]: |
  # A redirect to http://wiki.internal/login becomes one to /wiki/login.
  location: [{ from: "http://wiki.internal/", to: /wiki/ }]

rewrite-response.cookiePath[]: |
  # Limit the backend's cookies to the path at which it is published.
  cookiePath: [{ from: /, to: /wiki }]

rewrite-response.cookieDomain[]: |
  # Replace the backend's internal domain with the public one.
  cookieDomain: [{ from: wiki.internal, to: example.com }]

rewrite-response.cookieFlags[]: |
  # Keep the session cookie from scripts and from unencrypted connections.
  cookieFlags: [{ names: [session], secure: true, httpOnly: true }]

when: |
  # Apply a filter to /admin, except for clients in the internal network.
  when:
    pathPrefix: /admin
    not: [{ clientIp: [10.0.0.0/8] }]
