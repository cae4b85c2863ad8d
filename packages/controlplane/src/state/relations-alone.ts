/**
 * Checks the relations of one pool or certificate without reading the rest of the configuration, so that changing one of 20,000
 * costs as little as changing one of two. It relies on the stored configuration being valid.
 */
import type { CertificateConfig, Config, FaultDetail, ListName, PoolConfig } from '@flotilla/shared';
import {
  BACKENDS_MAX_COUNT,
  CERTIFICATES_MAX_COUNT,
  POOLS_MAX_COUNT,
  validateConfig,
  type ValidatedConfig,
  validateRelations,
} from '@flotilla/shared/schema';
import { readItem, steeringOf } from './reads.ts';
import type { ReadonlyState } from './state.ts';

/** Older versions check the whole document, and may word a fault differently. */
const ALONE_LEVEL = 5;
const EMPTY = (validateConfig({}) as Extract<ValidatedConfig, { ok: true }>).config;

/** Paths are relative to the item. Null if other items may be affected: the whole document must be checked. */
export function validateAlone(
  state: ReadonlyState,
  { list, item, level }: { readonly list: ListName; readonly item: object; readonly level: number },
): { readonly faults: readonly FaultDetail[]; readonly warnings: readonly FaultDetail[] } | null {
  if (level < ALONE_LEVEL || list === 'listeners') return null;
  const document =
    list === 'pools' ? poolDocument(state, item as PoolConfig) : certificateDocument(state, item as CertificateConfig);
  if (document === null) return null;
  const validated = validateRelations(document, level);
  const here = `${list}[0].`;
  const relative = (found: readonly FaultDetail[]): FaultDetail[] =>
    found.map(({ path, message }) => ({ path: path.replace(here, ''), message: message.replace(here, '') }));
  return validated.ok
    ? { faults: [], warnings: relative(validated.warnings) }
    : { faults: relative(validated.faults), warnings: [] };
}

/** True if nothing refers to the item; false if something does, or if that is not checked here. */
export function isUnused(state: ReadonlyState, list: ListName, name: string, level: number): boolean {
  if (level < ALONE_LEVEL || list === 'listeners') return false;
  const listeners = Array.from(state.listeners.entries(), ([, row]) => row);
  if (list === 'pools')
    return !hasDnsRecord(state, name) && !listeners.some(({ routes }) => routes.some((route) => usesPool(route, name)));
  if (listeners.some(({ tls }) => tls?.clientCa === name || tls?.certificates.includes(name))) return false;
  for (const [, pool] of state.pools.entries()) if (certificateNames(pool).includes(name)) return false;
  return true;
}

function poolDocument(state: ReadonlyState, pool: PoolConfig): Config | null {
  const present = state.pools.get(pool.name);
  const backendsCount = state.backends.size - (present?.backends.length ?? 0) + pool.backends.length;
  if (state.pools.size >= POOLS_MAX_COUNT || backendsCount > BACKENDS_MAX_COUNT) return null;
  if (hasDnsRecord(state, pool.name)) return null;
  for (const [, { engine = 'proxy', routes }] of state.listeners.entries())
    if (engine !== 'proxy' && routes.some((route) => usesPool(route, pool.name))) return null;
  const names = new Set(certificateNames(pool));
  const certificates = [...names].flatMap((name) => readItem(state, 'certificates', name ?? '') ?? []);
  return { ...EMPTY, pools: [pool], certificates };
}

function certificateDocument(state: ReadonlyState, certificate: CertificateConfig): Config | null {
  const losesKey = certificate.keyPem === '' && (state.certificates.get(certificate.name)?.keyPem ?? '') !== '';
  if (losesKey || state.certificates.size >= CERTIFICATES_MAX_COUNT) return null;
  return { ...EMPTY, certificates: [certificate] };
}

interface TlsNames {
  readonly ca: string | null;
  readonly clientCertificate: string | null;
}

function certificateNames(pool: {
  readonly upstream: { readonly tls: TlsNames | null };
  readonly health: { readonly tlsOptions?: TlsNames | null };
}): (string | null)[] {
  return [pool.upstream.tls, pool.health.tlsOptions].flatMap((tls) => (tls ? [tls.ca, tls.clientCertificate] : []));
}

function usesPool(route: { pool: string | null; split: readonly { pool: string }[] }, name: string): boolean {
  return route.pool === name || route.split.some(({ pool }) => pool === name);
}

function hasDnsRecord(state: ReadonlyState, name: string): boolean {
  return steeringOf(state).dns?.zones.some(({ records }) => records.some(({ pool }) => pool === name)) === true;
}
