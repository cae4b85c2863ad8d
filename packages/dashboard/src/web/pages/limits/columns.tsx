/** The columns of the two tables on the Rate limits page. */
import type { RateLimitStatus } from '@flotilla/shared/api';
import { href } from '../../shell/location.ts';
import { amountColumn } from '../../ui/amounts.tsx';
import { duration, figure } from '../../ui/format.ts';
import { Badge } from '../../ui/labels.tsx';
import type { Column } from '../../ui/table.tsx';
import { allowanceText, headerOf, isCurrent, type KeyRow, keyText, scopeText } from './rows.ts';

function LimitName({ limit }: { limit: RateLimitStatus }) {
  const { name, listener, route } = limit;
  return (
    <>
      {name !== null && <strong>{name} </strong>}
      <a href={href('map', { listener, route: route?.key })}>{scopeText(limit)}</a>
      {route !== null && <small> on&nbsp;{listener}</small>}
    </>
  );
}

const limitOrder = (limit: RateLimitStatus): string => `${limit.name ?? ''}${scopeText(limit)}`;

function KeyName({ key, limit }: KeyRow) {
  if (key.type === 'route') return keyText(key);
  if (key.type === 'client') return <code>{key.value}</code>;
  return (
    <>
      <small>{headerOf(limit)} </small>
      <code>
        <bdi>{key.value}</bdi>…
      </code>{' '}
      <code class="tag nowrap" title="The beginning of the value's SHA-256 hash">
        {key.sha256}
      </code>
    </>
  );
}

function stateOf(limit: RateLimitStatus, isNow: boolean) {
  if (limit.mode === 'count')
    return (
      <Badge tone={isNow ? 'warn' : 'quiet'} title="The limit has mode: count, so it rejects nothing">
        {isNow ? 'Would be limited' : 'Would have been limited'}
      </Badge>
    );
  return isNow ? <Badge tone="bad">Limited now</Badge> : <Badge tone="quiet">Limited earlier</Badge>;
}

export function keyColumns(historyMs: number): Column<KeyRow>[] {
  return [
    { id: 'client', title: 'Client', cell: KeyName, sortBy: ({ key }) => keyText(key) },
    {
      id: 'limit',
      title: 'Limit',
      cell: ({ limit }) => <LimitName limit={limit} />,
      sortBy: ({ limit }) => limitOrder(limit),
    },
    {
      id: 'state',
      title: 'State',
      cell: ({ key, limit }) => stateOf(limit, isCurrent(key)),
      sortBy: ({ key, limit }) => (limit.mode === 'count' ? 1 : 0) + (isCurrent(key) ? 0 : 2),
    },
    {
      id: 'count',
      title: `Times in ${duration(historyMs)}`,
      help: 'Requests or connections over the limit, on all nodes',
      numeric: true,
      cell: ({ key, limit }) => `${limit.countError > 0 ? '≥ ' : ''}${figure(key.count)}`,
      sortBy: ({ key }) => key.count,
    },
    {
      id: 'seen',
      title: 'Last time',
      help: 'When the client last exceeded the limit',
      numeric: true,
      cell: ({ key }) => (isCurrent(key) ? 'now' : `${duration(key.lastSeenAgoMs)} ago`),
      sortBy: ({ key }) => -key.lastSeenAgoMs,
    },
  ];
}

function budgetOwner(limit: RateLimitStatus): string {
  if (limit.key === 'route') return 'All clients together';
  const header = headerOf(limit);
  return header === null ? 'Each address' : `Each ${header}`;
}

export function limitColumns(historyMs: number): Column<RateLimitStatus>[] {
  return [
    { id: 'limit', title: 'Limit', cell: (limit) => <LimitName limit={limit} />, sortBy: limitOrder },
    {
      id: 'allows',
      title: 'Allows',
      cell: allowanceText,
      sortBy: ({ limit, perMs }) => (perMs === null ? null : limit / perMs),
    },
    { id: 'for', title: 'For', cell: budgetOwner, sortBy: budgetOwner },
    {
      id: 'mode',
      title: 'Mode',
      cell: ({ mode }) => (mode === 'count' ? 'Only counts' : 'Rejects'),
      sortBy: ({ mode }) => mode,
    },
    amountColumn('admitted', 'Admitted/s', ({ admittedRate }) => admittedRate, {
      help: 'Requests per second within the limit, on all nodes',
    }),
    amountColumn('exceeded', 'Exceeded/s', ({ exceededRate }) => exceededRate, {
      help: 'Requests or connections per second over the limit, on all nodes',
      show: (value, { mode }) => <span class={mode === 'count' ? 'warn' : 'bad'}>{figure(value)}</span>,
    }),
    amountColumn('count', `Times in ${duration(historyMs)}`, ({ exceededCount }) => exceededCount, {
      help: 'How often the limit was exceeded',
    }),
  ];
}
