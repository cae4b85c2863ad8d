/** Puts an explanation into words, for the Explain page and the map. */
import type { Explanation, PoolExplanation, SiteChoice } from '@flotilla/shared/api';
import { backendName } from '../../cluster/backend-names.ts';
import { figure, listed, percent } from '../../ui/format.ts';
import type { Tone } from '../../ui/labels.tsx';

/** A condition can list thousands of networks. */
const CONDITION_MAX_CHARS = 160;

function conditionsSentence(match: Explanation['match']): string {
  const conditions = Object.entries(match ?? {})
    .map(([name, value]) => `${name} ${JSON.stringify(value)}`)
    .filter((text) => !/^\w+ (?:null|""|\[\])$/.test(text))
    .map((text) => (text.length > CONDITION_MAX_CHARS ? `${text.slice(0, CONDITION_MAX_CHARS)}…` : text));
  return conditions.length === 0 ? 'It matches all requests.' : `Conditions: ${conditions.join(', ')}.`;
}

export function outcomeOf({ route, refusal, match, pools, block, action }: Explanation): {
  tone: Tone;
  headline: string;
  detail: string;
} {
  if (block !== undefined)
    return { tone: 'bad', headline: 'This client is blocked.', detail: `The block is on ${block.address}.` };
  if (refusal === 'client-denied') return { tone: 'bad', headline: 'The listener refuses this client.', detail: '' };
  if (refusal === 'ambiguous-path')
    return { tone: 'bad', headline: 'The path is ambiguous.', detail: 'The client gets status 400.' };
  if (refusal === 'ambiguous-request')
    return { tone: 'bad', headline: 'The request is ambiguous.', detail: 'The client gets status 400.' };
  if (route < 0)
    return { tone: 'bad', headline: 'No route matches.', detail: `The client gets an error (${refusal}).` };
  const isUnserved = ({ splitRatio, choice, deterministic }: PoolExplanation) =>
    splitRatio > 0 && choice === null && deterministic;
  const isRefused = action !== null && 'status' in action && Number(action.status) >= 400;
  const tone = isRefused || pools.some(isUnserved) ? 'warn' : 'good';
  return { tone, headline: `Route ${figure(route + 1)} matches.`, detail: conditionsSentence(match) };
}

function siteSentence({ name, region, sites, why }: SiteChoice): string {
  const client = region === null ? 'The client' : `A client in region ${region}`;
  return `${client} gets ${sites.length === 1 ? 'location' : 'one of the locations'} ${listed(sites)} for ${name}: ${why}.`;
}

/** Describes how the request reaches a node through DNS and virtual addresses. */
export function steeringSentences({ resolvedBy: dns, reachedBy, site }: Explanation): string[] {
  return [
    ...(site === undefined ? [] : [siteSentence(site)]),
    // The answers of the name cover all clients, and would contradict the choice for this one.
    ...(dns === null || site !== undefined ? [] : [`${dns.name} resolves to ${listed(dns.answers) || 'nothing'}.`]),
    ...reachedBy.map(({ address, holders }) => `${address.split('/')[0]} is held by ${listed(holders) || 'no node'}.`),
  ];
}

/** A sentence is empty if there are no such filters. */
export function filterSentences({ filters }: Explanation): { applied: string; skipped: string } {
  const sentence = (start: string, isApplied: boolean): string => {
    const names = filters
      .filter(({ applies }) => applies === isApplied)
      .map(({ name, scope, forPool }) => `${name} (${forPool === undefined ? scope : `only for pool ${forPool}`})`);
    return names.length === 0 ? '' : `${start}: ${names.join(', ')}.`;
  };
  return {
    applied: sentence('Filters, in order', true),
    skipped: sentence('Skipped because their conditions do not match', false),
  };
}

/** Describes a response that the node generates itself, or returns ''. */
export function responseSentence(action: Explanation['action']): string {
  if (action === null || !('status' in action)) return '';
  const { type, status, ...target } = action;
  if (type !== 'redirect') return `The node responds with status ${status}, without contacting a backend.`;
  const parts = Object.entries(target).flatMap(([name, value]) => (value === null ? [] : [`${name} ${value}`]));
  return `The node redirects with status ${status}: ${parts.join(', ')}`;
}

export const poolTitle = ({ pool, splitRatio }: PoolExplanation): string =>
  splitRatio < 1 ? `Pool ${pool} (${percent(splitRatio)} of the requests)` : `Pool ${pool}`;

export function poolSentence(pool: PoolExplanation): string {
  const why = pool.why.replace(/, with these shares( at equal load)?/, '');
  return `${poolTitle(pool)}: ${pool.choice === null ? why : `backend ${backendName(pool.pool, pool.choice)}, ${why}`}.`;
}
