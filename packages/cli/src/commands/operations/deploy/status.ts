/** `flotilla deploy --status` and `--forget`: shows the recent deployments of a pool, and ends their problem. */
import { type BackendRelease, type Deployment, oneLine } from '@flotilla/shared';
import type { ApiContext } from '../../../command-base/index.ts';
import { FLOTILLA } from '../../../invocation.ts';
import { backendName, type Column, localTime, remark, renderList, show, showDone } from '../../../output/index.ts';
import { readReleases } from './ledger.ts';
import { StoredMarkers } from './stored-markers.ts';

const COLUMNS: readonly Column<Deployment>[] = [
  { title: 'started', get: ({ startedAt }) => localTime(startedAt) },
  {
    title: 'what',
    get: ({ type, pool, previous }) => (type === 'shift' ? `shift ${previous.join()} → ${pool}` : type),
  },
  { title: 'author', get: ({ author }) => author || 'anonymous' },
  { title: 'status', get: ({ status }) => status },
];

export async function showStatus({ client, format }: ApiContext, pool: string): Promise<void> {
  const value = await client.get('GET /v1/deployments', { query: { pool } });
  show(renderList(format, { value, rows: value.items, columns: COLUMNS }));
  if (format !== 'table') return;
  const [latest] = value.items;
  if (latest?.reason) show(`\n${latest.status}: ${oneLine(latest.reason)}`);
  const releases = await readReleases(client, pool);
  // A deployment with `--only` may have installed a new release or have returned to the previous one. Only its time is known.
  const releaseOf = ({ release, installedBy }: BackendRelease): string => {
    const installation = value.items.find(({ id, status }) => id === installedBy && status === 'deployed');
    return installation === undefined || release !== 'previous'
      ? `${release} release`
      : `deployed on ${localTime(installation.startedAt)}`;
  };
  for (const [release, group] of Map.groupBy(releases, releaseOf))
    show(`${release}: ${group.map(({ backend }) => backendName({ pool, backend })).join(', ')}`);
  const { items } = await client.get('GET /v1/problems');
  if (!items.some(({ code, subject }) => code === 'deployment-failed' && subject === pool)) return;
  remark(`Repeat it with a fix or the previous release.
If you have repaired the servers by hand, enable them, and run: ${FLOTILLA} deploy ${pool} --forget`);
}

export async function forget({ client, format }: ApiContext, pool: string): Promise<void> {
  const { body } = await client.call('POST /v1/pools/:name/releases/forget', { params: { name: pool } });
  const { items } = await client.get('GET /v1/health', { query: { pool } });
  const markers = new StoredMarkers(client);
  const marked = await markers.listed(items.map(({ backend }) => `${pool}/${backend}`));
  for (const target of marked) await Promise.all([markers.endHold(target), markers.setPrevious(target)]);
  const changed = body.changed || marked.size > 0;
  const sentence = changed
    ? `the servers of pool ${pool} now count as having the previous release`
    : `pool ${pool} has no unfinished deployment`;
  showDone(format, sentence, { changed });
}
