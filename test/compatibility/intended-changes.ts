/**
 * The deliberate breaks of the previous release's interface, as compatibility.test.ts prints them. Each needs an upgrade
 * step in the changelog.
 */
export const INTENDED_CHANGES: readonly string[] = [
  'answers: GET /v1/pools/{}/outcomes 200.nodes[].backends[].kinds: was removed',
  'answers: GET /v1/pools/{}/outcomes 200.nodes[].backends[].kinds.GET /: was removed',
  'answers: GET /v1/pools/{}/outcomes 200.nodes[].backends[].kinds.GET /.served: was removed',
  'commands: flotilla demo --data: was removed',
  'commands: flotilla demo --port-shift: was removed',
  'commands: flotilla explain --client-ip: was removed',
  'commands: flotilla log --data: was removed',
  'commands: flotilla log --json: was removed',
  'commands: flotilla log --last: was removed',
  'commands: flotilla recover --data: was removed',
  'commands: flotilla restore --data: was removed',
  'commands: flotilla trace --minutes: was removed',
  'requests: POST /v1/config/inputs ?keepDoubtful: was removed',
  'requests: POST /v1/upgrade/hold body.version: no longer accepts "0.5.0"',
  'requests: POST /v1/upgrade/hold body.version: no longer accepts "0.6.0"',
  'requests: POST /v1/upgrade/hold body.version: no longer accepts "0.7.0"',
  'requests: POST /v1/upgrade/hold body.version: no longer accepts "0.8.0"',
  'requests: PUT /v1/config ?keepDoubtful: was removed',
  'settings: --drain-ms: default 4000 → 20000',
  'settings: FLOTILLA_DRAIN_MS: default 4000 → 20000',
  'settings: drainMs: default 4000 → 20000',
];
