/**
 * Cross-field validation that a schema cannot express: references, unique names and ports, and dependent fields.
 *
 * It takes a normalized document, reports each error with its path, and warns about valid settings that are probably
 * mistakes. The messages are stored in the replicated state and must not change.
 */
import { LIST_NAMES } from '../kinds.ts';
import { isCidr } from './address.ts';
import type { ErrorCollector } from './check.ts';
import type { CertificateConfig, Config } from './config.ts';
import {
  BACKENDS_MAX_COUNT,
  CERTIFICATES_MAX_COUNT,
  LEVEL_4_MAX_COUNT,
  POOLS_MAX_COUNT,
  ROUTES_TOTAL_MAX_COUNT,
} from './limits.ts';
import type { ListenerConfig } from './listener.ts';
import { checkCertificateName, type RelationContext } from './relation-context.ts';
import { checkDns } from './relations-dns.ts';
import { checkEngines } from './relations-engine.ts';
import { checkListenerPorts } from './relations-listener.ts';
import { checkPool } from './relations-pool.ts';
import { checkRoutes } from './relations-route.ts';
import { checkSteering } from './relations-steering.ts';

export function checkRelations(
  config: Config,
  { errors, warnings, level }: Pick<RelationContext, 'errors' | 'warnings' | 'level'>,
): void {
  const context: RelationContext = {
    pools: errors.has('pools') ? null : new Set(config.pools.map((pool) => pool.name)),
    certificates: errors.has('certificates')
      ? null
      : new Map(config.certificates.map((certificate) => [certificate.name, certificate])),
    errors,
    warnings,
    level,
  };
  for (const list of LIST_NAMES) unique(config[list], list, errors);
  checkListenerPorts(config, context);
  checkTotals(config, context);
  for (const [at, listener] of config.listeners.entries()) checkListener(listener, `listeners[${at}]`, context);
  for (const [at, pool] of config.pools.entries()) checkPool(pool, `pools[${at}]`, context);
  if (!errors.has('steering')) checkSteering(config.steering, 'steering', errors);
  checkDns(config, 'steering.dns', context);
  checkEngines(config, context);
  for (const [at, certificate] of config.certificates.entries()) checkPem(certificate, `certificates[${at}]`, context);
}

function checkTotals(config: Config, { errors, level }: RelationContext): void {
  const backends = config.pools.reduce((sum, pool) => sum + pool.backends.length, 0);
  if (backends > BACKENDS_MAX_COUNT) {
    errors.add('pools', `have ${backends} backends together; at most ${BACKENDS_MAX_COUNT}`);
  }
  const routes = config.listeners.reduce((sum, listener) => sum + listener.routes.length, 0);
  const routesMax = level >= 5 ? ROUTES_TOTAL_MAX_COUNT : LEVEL_4_MAX_COUNT.routesTotal;
  if (routes > routesMax) errors.add('listeners', `have ${routes} routes together; at most ${routesMax}`);
  // The schema limits these lists too, but it does not see them when one item is added.
  for (const [list, max] of [
    ['pools', POOLS_MAX_COUNT],
    ['certificates', CERTIFICATES_MAX_COUNT],
  ] as const) {
    const { length } = config[list];
    if (level >= 5 && length > max) errors.add(list, `must have at most ${max} items, has ${length}`);
  }
}

function unique(items: readonly { readonly name: string }[], path: string, errors: ErrorCollector): void {
  const seen = new Map<string, number>();
  for (const [at, { name }] of items.entries()) {
    const first = seen.get(name);
    if (first === undefined) seen.set(name, at);
    else errors.add(`${path}[${at}].name`, `"${name}" is already the name of ${path}[${first}]`);
  }
}

function checkListener(listener: ListenerConfig, path: string, context: RelationContext): void {
  const { errors, warnings } = context;
  // Most rules depend on the protocol, so their errors would be misleading if the protocol is invalid.
  const known = !errors.has(`${path}.protocol`);
  if (known) checkTls(listener, path, context);
  checkCidrs(listener.trustedProxies, `${path}.trustedProxies`, errors);
  checkCidrs(listener.proxyProtocol.trusted, `${path}.proxyProtocol.trusted`, errors);
  if (listener.proxyProtocol.accept && listener.protocol === 'udp') {
    errors.add(`${path}.proxyProtocol.accept`, 'is for listeners over TCP; this one is udp');
  } else if (listener.proxyProtocol.accept && listener.proxyProtocol.trusted.length === 0) {
    warnings.add(`${path}.proxyProtocol.trusted`, 'is empty: nobody is trusted to send the PROXY protocol');
  }
  if (listener.routes.length === 0) warnings.add(`${path}.routes`, 'is empty: this listener serves nothing');
  if (known) checkRoutes(listener, `${path}.routes`, context);
}

function checkTls(listener: ListenerConfig, path: string, context: RelationContext): void {
  const { errors } = context;
  const { tls, protocol } = listener;
  if (tls === null) {
    if (protocol === 'https') errors.add(`${path}.tls`, 'is required for https, with at least one certificate');
    return;
  }
  if (protocol !== 'https') {
    const why = protocol === 'tls' ? 'a tls listener passes TLS through and ends none' : `this one is ${protocol}`;
    errors.add(`${path}.tls`, `is for https listeners only; ${why}`);
  } else if (tls.certificates.length === 0) {
    errors.add(`${path}.tls.certificates`, 'needs at least one certificate');
  }
  for (const [at, name] of tls.certificates.entries()) {
    checkCertificateName(name, `${path}.tls.certificates[${at}]`, context, { key: true });
  }
  if (tls.clientCa !== null) {
    checkCertificateName(tls.clientCa, `${path}.tls.clientCa`, context, { key: false });
  }
}

function checkCidrs(cidrs: readonly string[], path: string, errors: ErrorCollector): void {
  for (const [at, cidr] of cidrs.entries()) {
    if (!isCidr(cidr)) errors.add(`${path}[${at}]`, `must be an address or a network such as 10.0.0.0/8, is "${cidr}"`);
  }
}

/** Checks only for PEM headers. Parsing needs a crypto library and is left to `checkCertificates`. */
function checkPem(certificate: CertificateConfig, path: string, context: RelationContext): void {
  if (!/-----BEGIN (X509 |TRUSTED )?CERTIFICATE-----/.test(certificate.certPem)) {
    context.errors.add(`${path}.certPem`, 'must be PEM text with "-----BEGIN CERTIFICATE-----"');
  }
  if (certificate.keyPem !== '' && !/-----BEGIN ([A-Z]+ )?PRIVATE KEY-----/.test(certificate.keyPem)) {
    context.errors.add(`${path}.keyPem`, 'must be PEM text with "-----BEGIN PRIVATE KEY-----", or empty');
  }
}
