/** Recognizes tests of stick table counters that correspond to a rate limit or a connection limit. */
import { validName } from '../../translation/draft.ts';
import { allOf, lastOf } from '../parse.ts';
import { DAY_MS, durationMs } from '../values.ts';
import { and, type Formula, type Unknown } from './formula.ts';
import type { Test } from './patterns.ts';
import { differs, type Site, unknown, type Value } from './scope.ts';
import { derived } from './values.ts';

const PERIOD_MIN_MS = 100;

/** Returns the highest count that the test lets pass. */
function maximumOf({ patterns: [operator, limit, ...rest] }: Test): number | null {
  const maximum = Number(limit) - (operator === 'ge' ? 1 : 0);
  return /^g[et]$/.test(operator ?? '') && rest.length === 0 && maximum >= 1 ? maximum : null;
}

function periodOf(table: string, { scope }: Site): number | null {
  const section = (scope.proxies.backends.get(table) ?? scope.proxies.frontends.find(({ name }) => name === table))
    ?.section;
  const statement = section === undefined ? null : lastOf(section, 'stick-table');
  const periodMs = durationMs(/http_req_rate\((\d+(?:ms|[smhd])?)\)/.exec(statement?.words.join(' ') ?? '')?.[1]) ?? 0;
  if (statement === null || !(periodMs >= PERIOD_MIN_MS && periodMs <= DAY_MS)) return null;
  scope.context.report.translated(statement);
  if (statement.words.includes('size'))
    scope.context.report.different(statement, '`size` does not limit the number of clients that are counted.');
  return periodMs;
}

/** Returns null for other fetches, and for counters whose key Flotilla cannot use. */
export function counterValue(fetch: string, args: readonly string[], site: Site): Value | null {
  const [, source, slot, metric] = /^(src|sc(\d)?)_(http_req_rate|conn_cur)$/.exec(fetch) ?? [];
  if (source === undefined) return null;
  const { scope } = site;
  const action = source === 'src' ? /^track-sc\d$/ : new RegExp(`^track-sc${Number(slot ?? args[0])}$`);
  const tracks = [scope.frontend, scope.proxy].flatMap((proxy) =>
    allOf(proxy.section).flatMap((statement) => {
      const at = statement.words.findIndex((word) => action.test(word));
      return at < 0 ? [] : [{ proxy, statement, words: statement.words.slice(at + 1) }];
    }),
  );
  const [track] = tracks;
  if (track === undefined || new Set(tracks.map(({ statement }) => statement)).size > 1) return null;
  const [expression = '', option, named = ''] = track.words;
  const table = args[source === 'sc' ? 1 : 0] ?? (option === 'table' ? named : track.proxy.name);
  const header = /^(?:req\.)?f?hdr(?:_ip)?\(([\w-]+)(?:,-?1)?\)$/.exec(expression)?.[1];
  if (header === undefined ? expression !== 'src' : metric === 'conn_cur') return null;
  // Flotilla would count the address of the proxy in front, not the one that `set-src` has set.
  if (header === undefined && scope.values.has('src')) return null;
  return derived((test): Formula => {
    const count = maximumOf(test);
    const perMs = metric === 'conn_cur' ? null : periodOf(table, site);
    const leaf = unknown(site, `Flotilla can use \`${fetch}\` only to reject what exceeds a limit.`, 'identity');
    if (count === null || (perMs === null && metric !== 'conn_cur')) return leaf;
    scope.context.report.translated(track.statement);
    const tracking = { scope, statement: track.statement };
    if (header !== undefined) differs(tracking, `Requests without ${header} are limited by their client's address.`);
    if (track.statement.words[0] === 'http-response')
      differs(tracking, 'Requests are counted whatever their response is.');
    const key = header === undefined ? {} : { key: `header:${header}` };
    const limit: Unknown['limit'] =
      perMs === null
        ? { type: 'connections', count }
        : { type: 'rate-limit', name: validName(table), requests: count, perMs, ...key };
    return and(scope.tracked.get(track.statement) ?? true, { ...leaf, limit });
  });
}
