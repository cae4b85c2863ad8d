/** Cross-field validation of a pool: backends, affinity, health checks and upstream settings. */
import { LEVEL_OF } from '../../feature-levels.ts';
import { RESERVED_HEADERS } from '../../http/index.ts';
import { isSocketAddress, parseAddress, socketAddressError } from '../../net/index.ts';
import { type ErrorCollector, fieldPath } from '../language/check.ts';
import { TTL_MIN_MS } from './affinity.ts';
import { checkDiscover } from './discover.ts';
import type { BackendConfig, PoolConfig } from './pool.ts';
import { checkCertificateName, type RelationContext } from '../language/relation-context.ts';
import { checkHealthContent } from './relations-health.ts';

const FIELD_NAME = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;
/** `header-learn` changes the value of its header, which would break the framing of messages or their cookies. */
const UNTAGGABLE_HEADERS = new Set([...RESERVED_HEADERS, 'host', 'cookie', 'set-cookie']);

export function checkPool(pool: PoolConfig, path: string, context: RelationContext): void {
  const { errors } = context;
  checkBackends(pool, `${path}.backends`, context);
  if (pool.discover !== null) checkDiscover(pool.discover, `${path}.discover`, errors);
  checkAffinity(pool, path, errors);
  if (pool.health.timeoutMs > pool.health.intervalMs && !errors.has(`${path}.health.intervalMs`)) {
    const { timeoutMs, intervalMs } = pool.health;
    errors.add(`${path}.health.timeoutMs`, `is ${timeoutMs}; must not be more than intervalMs, which is ${intervalMs}`);
  }
  const { tls, tlsOptions } = pool.health;
  if (tlsOptions !== null) {
    if (!tls) errors.add(`${path}.health.tlsOptions`, 'must not be set if health.tls is false');
    checkCertificateNames(tlsOptions, `${path}.health.tlsOptions`, context);
  }
  checkHealthContent(pool.health, `${path}.health`, context);
  checkUpstream(pool, `${path}.upstream`, context);
}

/** Checks the rules that concern a single backend. */
export function checkBackend(backend: BackendConfig, path: string, errors: ErrorCollector, level: number): void {
  const socketError = level >= LEVEL_OF.unixSockets ? socketAddressError(backend.address) : null;
  if (socketError !== null) errors.add(fieldPath(path, 'address'), socketError);
  else if (level >= LEVEL_OF.unixSockets && isSocketAddress(backend.address)) {
    if (backend.healthPort !== undefined)
      errors.add(fieldPath(path, 'healthPort'), 'must not be set for a Unix socket, which has no ports');
  } else if (parseAddress(backend.address) === null) {
    const example = '"10.0.0.1:3000", "app.internal:3000" or "[fd00::1]:3000"';
    errors.add(fieldPath(path, 'address'), `must be HOST:PORT such as ${example}, is "${backend.address}"`);
  }
}

function checkBackends(pool: PoolConfig, path: string, { errors, warnings, level }: RelationContext): void {
  const ids = new Map<string, number>();
  const addresses = new Map<string, number>();
  let weights = 0;
  for (const [at, backend] of pool.backends.entries()) {
    const itemPath = `${path}[${at}]`;
    checkBackend(backend, itemPath, errors, level);
    weights += backend.state === 'enabled' ? backend.weight : 0;
    const sameId = ids.get(backend.id);
    if (sameId !== undefined) errors.add(`${itemPath}.id`, `"${backend.id}" is already the id of ${path}[${sameId}]`);
    else ids.set(backend.id, at);
    const sameAddress = addresses.get(backend.address);
    if (sameAddress !== undefined)
      warnings.add(`${itemPath}.address`, `is the same as that of ${path}[${sameAddress}]`);
    else addresses.set(backend.address, at);
  }
  // A pool with discovery needs no static backends.
  if (pool.discover !== null) return;
  if (pool.backends.length === 0) warnings.add(path, 'is empty: this pool serves nothing');
  else if (weights === 0) warnings.add(path, 'none is enabled with a weight above 0: this pool takes no new work');
}

function checkAffinity({ affinity }: PoolConfig, path: string, errors: ErrorCollector): void {
  if (affinity === null) return;
  const at = `${path}.affinity.name`;
  if (affinity.name === '' && affinity.type !== 'cookie' && affinity.type !== 'source-ip') {
    errors.add(at, `is required for ${affinity.type}`);
  } else if (affinity.name !== '' && !FIELD_NAME.test(affinity.name)) {
    errors.add(at, `must be a name without spaces and separators, is ${JSON.stringify(affinity.name)}`);
  } else if (affinity.type === 'header-learn' && UNTAGGABLE_HEADERS.has(affinity.name.toLowerCase())) {
    errors.add(at, `must not be ${affinity.name}: name the header that has the session's ID, or use cookie-learn`);
  }
  const isUnlimited = affinity.type === 'cookie' && affinity.ttlMs === 0;
  if (affinity.ttlMs < TTL_MIN_MS && !isUnlimited && !errors.has(`${path}.affinity.ttlMs`))
    errors.add(
      `${path}.affinity.ttlMs`,
      `is ${affinity.ttlMs}; must be at least ${TTL_MIN_MS}, or 0 for the type cookie`,
    );
  checkCookie(affinity, `${path}.affinity.cookie`, errors);
}

/**
 * Browsers drop a cookie whose attributes contradict each other or its name, and every request would begin a new
 * session.
 */
function checkCookie(
  { name, cookie }: NonNullable<PoolConfig['affinity']>,
  path: string,
  errors: ErrorCollector,
): void {
  const [prefix] = /^__(?:host|secure)-/i.exec(name) ?? [];
  if (cookie.secure === 'never' && cookie.sameSite === 'none') {
    errors.add(`${path}.secure`, 'must not be never if sameSite is none: browsers would refuse the cookie');
  } else if (cookie.secure === 'never' && prefix !== undefined) {
    errors.add(`${path}.secure`, `must not be never if the name begins with ${prefix}`);
  }
  if (prefix?.toLowerCase() !== '__host-') return;
  if (cookie.domain !== null) errors.add(`${path}.domain`, `must be null if the name begins with ${prefix}`);
  if (cookie.path !== '/') errors.add(`${path}.path`, `must be / if the name begins with ${prefix}`);
}

function checkUpstream({ upstream, discover }: PoolConfig, path: string, context: RelationContext): void {
  const { errors, warnings } = context;
  const { protocol, tls } = upstream;
  if (protocol === 'h2' && tls === null) errors.add(`${path}.tls`, 'is required for h2; without TLS it is h2c');
  if (protocol === 'h2c' && tls !== null) errors.add(`${path}.protocol`, 'h2c is without TLS; with tls it is h2');
  if (tls === null) return;
  if (discover?.type === 'srv' && tls.verify && tls.serverName === null && tls.subjectAltNames === undefined)
    warnings.add(`${path}.tls.serverName`, 'is not set: certificates must name the IP addresses of the backends');
  checkCertificateNames(tls, `${path}.tls`, context);
}

function checkCertificateNames(
  { ca, clientCertificate }: NonNullable<PoolConfig['upstream']['tls']>,
  path: string,
  context: RelationContext,
): void {
  if (ca !== null) checkCertificateName(ca, `${path}.ca`, context, { key: false });
  if (clientCertificate !== null)
    checkCertificateName(clientCertificate, `${path}.clientCertificate`, context, { key: true });
}
