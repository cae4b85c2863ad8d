/**
 * Prevents an older document from reverting operational changes. Renewed certificates, rotated secrets and backend
 * states keep their current values unless the document explicitly changes them.
 */
import { type CertificateConfig, type Config, interleave, type SecretConfig } from '@flotilla/shared';
import { KEPT_KEY } from '@flotilla/shared/schema';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import type { Kept } from './commands.ts';
import { readItem } from './reads.ts';

export type UploadList = 'certificates' | 'secrets';

/** Decides whether a value that differs from the stored one is an intentional change. */
export interface Intent {
  /** Whether a stored item stays although the document lacks it. By default, none does. */
  spares?(list: UploadList, name: string): boolean;
  changesCertificate(given: Pick<CertificateConfig, 'name' | 'certPem'>): boolean;
  changesSecret(given: SecretConfig): boolean;
  changesState(pool: string, id: string, state: string): boolean;
}

export const NO_INTENT: Intent = {
  changesCertificate: () => false,
  changesSecret: () => false,
  changesState: () => false,
};

type Fields = Readonly<Record<string, unknown>>;

/**
 * Substitutes current values into `document`, leaving malformed parts untouched. `kept` lists the substituted paths.
 */
export function keepCurrent<T = Config>(
  state: ReadonlyState,
  document: T,
  { keep, intent }: { readonly keep: readonly Kept[]; readonly intent: Intent },
): { readonly document: T; readonly kept: readonly string[] } {
  const kept: string[] = [];
  const certificate = (given: Fields): Fields => {
    const { name, certPem } = given;
    // An ACME entry has only settings. Its certificate is stored outside the configuration.
    if (typeof name !== 'string' || typeof certPem !== 'string' || given['acme'] !== undefined) return given;
    const stored = readItem(state, 'certificates', name);
    if (stored === undefined || intent.changesCertificate({ name, certPem })) return given;
    if (stored.certPem !== certPem) kept.push(`certificates.${name}`);
    return stored;
  };
  const secret = (given: Fields): Fields => {
    const { name, value } = given;
    if (typeof name !== 'string' || typeof value !== 'string' || value === KEPT_KEY) return given;
    const stored = state.secrets.get(name);
    if (stored === undefined || intent.changesSecret({ name, value })) return given;
    if (stored.value !== value) kept.push(`secrets.${name}`);
    return stored;
  };
  const backend = (pool: string, given: Fields): Fields => {
    const { id, state: wanted = 'enabled' } = given;
    if (typeof id !== 'string' || typeof wanted !== 'string') return given;
    const current = state.backends.get(backendKey(pool, id))?.config.state ?? wanted;
    if (current === wanted || intent.changesState(pool, id, wanted)) return given;
    kept.push(`pools.${pool}.backends.${id}.state`);
    return { ...given, state: current };
  };
  const pool = (given: Fields): Fields => mapList(given, 'backends', (item) => backend(String(given['name']), item));
  let result = document as Fields;
  if (keep.includes('certificates')) result = mapList(mapList(result, 'certificates', certificate), 'secrets', secret);
  if (keep.includes('certificates'))
    for (const list of ['certificates', 'secrets'] as const) result = withSpared(state, result, list, intent);
  if (keep.includes('states')) result = mapList(result, 'pools', pool);
  return { document: result as T, kept };
}

/** Adds the items that the document lacks but is not to delete, in their stored order. */
function withSpared(state: ReadonlyState, document: Fields, list: UploadList, intent: Intent): Fields {
  const given: unknown = document[list] ?? [];
  if (intent.spares === undefined || !Array.isArray(given)) return document;
  const items = new Map<string, unknown>(given.map((item: Fields | null) => [String(item?.['name']), item]));
  // The validation reports a repeated name.
  if (items.size < given.length) return document;
  const listed = new Set(items.keys());
  const stored = state.order.get(list) ?? [];
  for (const name of stored) {
    if (listed.has(name) || (list === 'certificates' && !isLastingUpload(state, name))) continue;
    if (intent.spares(list, name)) items.set(name, readItem(state, list, name));
  }
  if (items.size === listed.size) return document;
  const names = new Set([...interleave(listed, new Set(stored.filter((name) => items.has(name)))), ...items.keys()]);
  return { ...document, [list]: Array.from(names, (name) => items.get(name)) };
}

/** False for an order, and for a certificate that a file has removed, which stays only until apps have its successor. */
function isLastingUpload({ certificates, listeners }: ReadonlyState, name: string): boolean {
  if (certificates.get(name)?.acme) return false;
  return !Array.from(listeners.entries()).some(([, { tls }]) => tls?.reserved?.[name] === 'removed');
}

function mapList(owner: Fields, field: string, change: (item: Fields) => Fields): Fields {
  const list = owner[field];
  if (!Array.isArray(list)) return owner;
  const isObject = (item: unknown): item is Fields => typeof item === 'object' && item !== null;
  return { ...owner, [field]: list.map((item: unknown) => (isObject(item) ? change(item) : item)) };
}
