/** Turns what the user has typed or pasted into a query for `GET /v1/failures`. */
import type { TopologyPool } from '@flotilla/shared/api';
import { generatedId } from '../../cluster/backend-names.ts';

export const FILTERS = [
  { name: 'host', label: 'Host' },
  { name: 'path', label: 'Path prefix' },
  { name: 'pool', label: 'Pool' },
  { name: 'backend', label: 'Backend' },
  { name: 'status', label: 'Status' },
  { name: 'client', label: 'Client address' },
] as const;

/** Their values come from `datetime-local` fields, and are in the zone of the browser. */
export const TIME_FILTERS = [
  { name: 'since', label: 'From' },
  { name: 'until', label: 'Until' },
] as const;

function isoTimeOf(text: string): string {
  const ms = Date.parse(text);
  return Number.isNaN(ms) ? '' : new Date(ms).toISOString();
}

/** The API rejects longer values. */
const TEXT_MAX_CHARS = 256;
/** IDs can contain colons and equals signs, so only names that look like those of ID headers are removed. */
const ID_NAME = /^(?:[<>]\s*)?["']?(?:[\w -]*(?:request|trace|correlation)[-_ ]?id|traceparent)["']?(?:\s*[:=]|\s)\s*/i;
const QUOTED = /^(["'`])(.*)\1[,;.]?$/;
const TRACEPARENT = /^[\da-f]{2}-([\da-f]{32})-[\da-f]{16}-[\da-f]{2}$/i;
/** Chat and ticket systems insert these into long words. */
const INVISIBLE = /[\u00ad\u200b-\u200f\u2060]/g;

/** Extracts the ID from a header line, a field of a log line or a `traceparent`. */
export function requestIdOf(pasted: string): string {
  const id = pasted.replace(INVISIBLE, '').trim().replace(ID_NAME, '').replace(QUOTED, '$2');
  return TRACEPARENT.exec(id)?.[1]?.toLowerCase() ?? id;
}

export interface Search {
  /** Has only the filters that are set and valid. */
  readonly query: Readonly<Record<string, string>>;
  readonly isStatusInvalid: boolean;
}

type Pools = readonly Pick<TopologyPool, 'name' | 'backends'>[];

/** No ID has a colon. */
export const isAddress = (backend: string): boolean => backend.includes(':');

/** The list shows addresses, but the API compares IDs. Failures outlive their backend, which may have had a generated ID. */
function backendAt(address: string, pools: Pools): { readonly backend: string; readonly pool?: string } {
  const found = pools.flatMap(({ name: pool, backends }) =>
    backends.flatMap((each) =>
      each.address.toLowerCase() === address.toLowerCase() ? { pool, backend: each.id } : [],
    ),
  );
  const [first] = found;
  // Another pool can have the same ID for another server.
  return first !== undefined && found.length === 1 ? first : { backend: first?.backend ?? generatedId(address) };
}

/** `read` returns a parameter of the page. */
export function searchOf(read: (name: string) => string, pools: Pools = []): Search {
  const status = read('status').trim();
  const isStatusInvalid = status !== '' && !/^[5-9]\d\d$/.test(status);
  const backend = read('backend').trim();
  const searched = pools.filter(({ name }) => ['', name].includes(read('pool').trim()));
  const values = {
    app: read('app'),
    ...Object.fromEntries(FILTERS.map(({ name }) => [name, read(name).trim()])),
    ...Object.fromEntries(TIME_FILTERS.map(({ name }) => [name, isoTimeOf(read(name))])),
    ...(isStatusInvalid && { status: '' }),
    ...(isAddress(backend) && backendAt(backend, searched)),
    requestId: requestIdOf(read('requestId')),
  };
  const given = Object.entries(values).filter(([, value]) => value !== '');
  // Cutting can split a surrogate pair, which cannot be encoded in a URL.
  const cut = (value: string): string => Array.from(value).slice(0, TEXT_MAX_CHARS).join('');
  return { query: Object.fromEntries(given.map(([name, value]) => [name, cut(value)])), isStatusInvalid };
}
