/** The texts and rows of the Rate limits page. */
import type { LimitedKey, LimitedKeyCount, RateLimitStatus } from '@flotilla/shared/api';
import { count, figure } from '../../ui/format.ts';

const PERIOD_UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1000],
] as const;
const HEADER_PREFIX = 'header:';
/** Longer than the delay of the reports and of polling together. */
const CURRENT_MS = 5000;

export interface KeyRow {
  readonly id: string;
  readonly key: LimitedKeyCount;
  readonly limit: RateLimitStatus;
}

/** Formats a period exactly, such as `minute` or `90 seconds`. */
function periodText(ms: number): string {
  const unit = PERIOD_UNITS.find(([, unitMs]) => ms % unitMs === 0);
  if (unit === undefined) return `${figure(ms)} ms`;
  return ms === unit[1] ? unit[0] : count(ms / unit[1], unit[0]);
}

export function allowanceText({ limit, perMs, burst }: Pick<RateLimitStatus, 'limit' | 'perMs' | 'burst'>): string {
  if (perMs === null) return count(limit, 'open connection');
  return `${figure(limit)} per ${periodText(perMs)}${burst === null || burst === limit ? '' : `, burst ${figure(burst)}`}`;
}

export function scopeText({ route, listener }: Pick<RateLimitStatus, 'route' | 'listener'>): string {
  if (route === null) return `All of ${listener}`;
  const target = `${route.host ?? ''}${route.path?.startsWith('~') === true ? ' ' : ''}${route.path ?? ''}`.trim();
  return [target, ...route.conditions].filter(Boolean).join(', ') || 'Any host and path';
}

/** Returns the name of the header that identifies clients, or null. */
export const headerOf = ({ key }: RateLimitStatus): string | null =>
  key.startsWith(HEADER_PREFIX) ? key.slice(HEADER_PREFIX.length) : null;

export function keyText({ type, value, sha256 }: LimitedKey): string {
  if (type === 'route') return 'All clients together';
  return type === 'header' ? `${value}… ${sha256}` : value;
}

export const isCurrent = ({ lastSeenAgoMs }: LimitedKeyCount): boolean => lastSeenAgoMs < CURRENT_MS;

function searchText(limit: RateLimitStatus): string {
  return [limit.name ?? '', limit.listener, scopeText(limit), limit.key, limit.type].join(' ');
}

/**
 * Returns the keys that match a search, and the limits that match or have such a key. Keys that are limited now come
 * first, and among them the most frequent.
 */
export function selectRows(items: readonly RateLimitStatus[], matches: (text: string) => boolean) {
  const keys: KeyRow[] = [];
  const limits = items.filter((limit) => {
    const text = searchText(limit);
    const found = (limit.keys ?? []).filter((key) => matches(`${text} ${keyText(key)}`));
    keys.push(...found.map((key) => ({ id: `${limit.id}/${key.sha256 ?? key.value}`, key, limit })));
    return found.length > 0 || matches(text);
  });
  keys.sort((a, b) => Number(isCurrent(b.key)) - Number(isCurrent(a.key)) || b.key.count - a.key.count);
  return { limits, keys };
}
