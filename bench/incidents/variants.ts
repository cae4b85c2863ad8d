/** The applications and the traffic with which the incidents are staged. */

export const DEFAULTS = {
  backends: 4,
  /** The number of requests that one backend can work on at a time. */
  workers: 4,
  /** The mean of the exponentially distributed service times. */
  serviceMs: 200,
  /** The offered work outside of an incident, as a part of the workers' capacity. */
  load: 0.5,
  /** Clients give up after this time. */
  timeoutMs: 3_000,
  beforeSeconds: 10,
  /** The duration of the incident. */
  seconds: 20,
  afterSeconds: 12,
  /** `simulated`, `gunicorn` or `php-fpm`. */
  server: 'simulated',
  /** `http1` or `h2c`, from the clients and to the backends. */
  protocol: 'http1',
  /** `queued` health checks wait for a worker, and `bypass` checks do not. */
  checks: 'queued',
  /** `uniform`, or `mixed` with assets, sessions, one-time links, long polls, WebSockets and an office. */
  site: 'uniform',
  seed: 1,
};

export type Variant = Readonly<typeof DEFAULTS>;

export const PRESETS: Readonly<Record<string, Partial<Variant>>> = {
  default: {},
  '2-backends': { backends: 2 },
  '40-backends': { backends: 40 },
  '1-worker': { workers: 1 },
  '32-workers': { workers: 32 },
  '20ms': { serviceMs: 20, timeoutMs: 1_000, beforeSeconds: 5, seconds: 15, afterSeconds: 10 },
  '2s': { serviceMs: 2_000, timeoutMs: 30_000, beforeSeconds: 40, seconds: 90, afterSeconds: 45 },
  // Two requests per second need a longer incident for a usable sample.
  quiet: { load: 0.025, beforeSeconds: 30, seconds: 90 },
  bypass: { checks: 'bypass' },
  h2c: { protocol: 'h2c' },
  gunicorn: { server: 'gunicorn' },
  'php-fpm': { server: 'php-fpm' },
  mixed: { server: 'php-fpm', site: 'mixed' },
};

export const capacityPerSecond = ({ backends, workers, serviceMs }: Variant): number =>
  (1_000 * backends * workers) / serviceMs;

export const runMs = ({ beforeSeconds, seconds, afterSeconds }: Variant): number =>
  1_000 * (beforeSeconds + seconds + afterSeconds);

export function validate(variant: Variant): void {
  for (const [name, value] of Object.entries(variant))
    if (typeof value === 'number' && !(value > 0)) throw new Error(`${name} must be a positive number`);
  const { server, protocol, checks, site } = variant;
  if (!['simulated', 'gunicorn', 'php-fpm'].includes(server)) throw new Error(`unknown server: ${server}`);
  if (!['http1', 'h2c'].includes(protocol)) throw new Error(`unknown protocol: ${protocol}`);
  if (!['queued', 'bypass'].includes(checks)) throw new Error(`unknown kind of checks: ${checks}`);
  if (!['uniform', 'mixed'].includes(site)) throw new Error(`unknown site: ${site}`);
  if (site === 'mixed' && server !== 'php-fpm') throw new Error('the mixed site needs the server php-fpm');
  if (server !== 'simulated' && (protocol !== 'http1' || checks !== 'queued'))
    throw new Error('h2c and checks that bypass the workers need the simulated server');
}
