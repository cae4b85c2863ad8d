/** The details of the selected box, with links to the pages that have more. */
import type { CurrentTraffic, Usage } from '@flotilla/shared/api';
import { cacheSummary } from '@flotilla/shared/cache';
import type { ComponentChildren } from 'preact';
import { backendKey } from '../../cluster/health.ts';
import { selectedApp } from '../../cluster/selected-app.tsx';
import { type ClusterState, hasRole, useCluster } from '../../cluster/state.ts';
import { href, parameter, setParameters } from '../../shell/location.ts';
import { abbreviated, count, figure, latency, percent, rate } from '../../ui/format.ts';
import { ownerName, Sign } from '../../ui/labels.tsx';
import type { Box } from './boxes.ts';
import type { Part } from './graph.ts';
import { errorRatio, portErrorsOf } from './readings.ts';

const NAMED_COUNT = 8;

/** Entries with an empty value are left out. */
type Entries = Readonly<Record<string, string | false | undefined>>;

interface Content {
  readonly facts: Entries;
  readonly links: Entries;
}

interface Context {
  readonly cluster: ClusterState;
  readonly filterEvents: CurrentTraffic['filters'];
  /** The requests per second that a route's filters reject or respond to. */
  readonly filteredRate: number;
}

function usageFacts(usage: Usage | undefined): Entries {
  if (usage === undefined) return {};
  const { requests, errors, p50Ms, p99Ms, queued, open = 0, condition } = usage;
  return {
    [condition?.state === 'avoided' ? 'Avoided' : 'Overloaded']: condition?.reason,
    Requests: rate(requests),
    Errors: errors === 0 ? 'none' : `${rate(errors)} (${percent(errorRatio(usage))})`,
    Latency: p50Ms !== null && p99Ms !== null && `p50 ${latency(p50Ms)}, p99 ${latency(p99Ms)}`,
    Open: open > 0 && count(open, 'request'),
    Queue: queued > 0 && count(queued, 'request'),
  };
}

function eventsText({ filterEvents }: Context, listener: string, filters: readonly string[] | null): string {
  const events = filterEvents.filter((item) => item.listener === listener && (filters?.includes(item.filter) ?? true));
  return events.map((item) => `${item.filter} ${item.event} ${rate(item.rate)}`).join(', ');
}

const titles = (parts: readonly Part[]): string =>
  abbreviated(
    parts.map(({ title }) => title),
    NAMED_COUNT,
  );

function contentOf({ subject, title, inputs, outputs }: Part, context: Context): Content {
  const { status, members, health, role } = context.cluster;
  const failures = (parameters: Record<string, string>) =>
    hasRole(role, 'operator') && href('failures', { ...selectedApp(), ...parameters });
  switch (subject.kind) {
    case 'address': {
      const { virtual, dnsNames } = subject;
      const names = abbreviated(dnsNames, NAMED_COUNT);
      const facts = { Name: virtual?.name, Mode: virtual?.mode, Reason: virtual?.reason, 'DNS names': names };
      return { facts: { ...facts, Listeners: titles(outputs) || 'none' }, links: { Nodes: href('nodes') } };
    }
    case 'listener': {
      const { protocol, ports, filters } = subject.listener;
      const errors = portErrorsOf(status, members).filter(({ listener }) => listener === title);
      const facts = {
        Problem: errors.map(({ node, message }) => `${node} ${message}`).join('; '),
        Accepts: `${protocol} on port ${ports}`,
        Addresses: titles(inputs),
        Filters: filters.join(', '),
        Cache: cacheSummary(context.filterEvents.filter(({ listener }) => listener === title)),
        'Filter events': eventsText(context, title, null),
      };
      const parameters = { listener: title };
      return { facts, links: { Routes: href('routes', parameters), Explain: href('explain', parameters) } };
    }
    case 'route': {
      const { listener, route } = subject;
      const filters = [...listener.filters.map((name) => `${name} (listener)`), ...route.filters];
      const pools = route.pools.map((item) =>
        route.pools.length === 1 ? item.pool : `${item.pool} ${item.percent} %`,
      );
      const position = `${figure(listener.routes.indexOf(route) + 1)} of ${figure(listener.routes.length)}`;
      const facts = {
        Name: route.name ?? '',
        Position: `${position} in listener ${listener.name}`,
        Conditions: route.conditions.join(', '),
        Filters: filters.join(', '),
        'Stopped by filters': filters.length === 0 ? '' : rate(context.filteredRate),
        'Filter events of the listener': eventsText(context, listener.name, [...listener.filters, ...route.filters]),
        Pools: pools.join(', '),
        [route.action === 'redirect' ? 'Redirect' : 'Response']: route.response,
      };
      // A pattern is not an example of what it matches.
      const host = /^[^~*]/.test(route.host ?? '') ? (route.host ?? '') : '';
      const path = route.path?.startsWith('/') === true ? route.path.replace(/\*$/, '') : '';
      const links = {
        Routes: href('routes', { listener: listener.name, q: `${route.host ?? ''} ${route.path ?? ''}`.trim() }),
        Explain: href('explain', { listener: listener.name, url: `${host}${path || '/'}` }),
        'Failed requests': failures({ host, path }),
      };
      return { facts, links };
    }
    case 'pool': {
      const facts = {
        Algorithm: subject.pool.algorithm,
        Affinity: subject.pool.affinity ?? '',
        'Used by': titles(inputs) || 'no route',
      };
      const parameters = { pool: title };
      const links = { Backends: href('backends', parameters), Routes: href('routes', parameters) };
      return { facts, links: { ...links, 'Failed requests': failures(parameters) } };
    }
    case 'backend': {
      const pool = subject.pool.name;
      const { id, address, weight } = subject.backend;
      const reason = health.find((item) => item.pool === pool && item.backend === id)?.reason;
      const parameters = { backend: backendKey(pool, id) };
      const links = { Backends: href('backends', parameters), Charts: href('', parameters) };
      return {
        facts: { Reason: reason, Address: address, Pool: pool, Weight: figure(weight) },
        links: { ...links, 'Failed requests': failures({ pool, backend: title }) },
      };
    }
  }
}

function contentOfMany({ type, column, parts, parent }: Box): Content {
  const name = parent?.type === 'part' ? parent.title : '';
  const advice = type === 'more' && 'The map cannot show more at once. Use the search or the table.';
  const links =
    column === 'pool' || column === 'backend'
      ? { Backends: href('backends', { pool: name }) }
      : { Routes: href('routes', { listener: name }) };
  return { facts: { Contains: titles(parts), Note: advice }, links };
}

function entries(values: Entries, show: (name: string, value: string) => ComponentChildren): ComponentChildren {
  return Object.entries(values).map(([name, value]) => typeof value === 'string' && value !== '' && show(name, value));
}

interface DetailsProps extends Pick<Context, 'filterEvents'> {
  readonly box: Box;
  readonly onClose: () => void;
}

export function Details({ box, filterEvents, onClose }: DetailsProps) {
  const cluster = useCluster();
  const { reading, column } = box;
  const part = box.type === 'part' ? box.parts[0] : undefined;
  const { facts, links } =
    part === undefined
      ? contentOfMany(box)
      : contentOf(part, { cluster, filterEvents, filteredRate: box.reading.usage?.filtered ?? 0 });
  const owner = part !== undefined && column !== 'address' && [ownerName(part.owner), part.owner?.object];
  const all = {
    State: reading.status,
    ...usageFacts(reading.usage),
    ...facts,
    Owner: owner && owner.filter(Boolean).join(': '),
  };
  return (
    <section class="map-details panel" aria-label="Details" tabIndex={0}>
      <div class="map-details-header bar">
        <h2>
          <Sign tone={reading.tone} />
          {part !== undefined && <span class="quiet map-kind">{column} </span>}
          <bdi>{box.title}</bdi>
        </h2>
        <div class="bar">
          {entries(links, (name, target) => (
            <a key={name} href={target}>
              {name}
            </a>
          ))}
          {part !== undefined && parameter('only') !== part.id && (
            <button type="button" onClick={() => setParameters({ only: part.id })}>
              Show only its paths
            </button>
          )}
          <button type="button" onClick={onClose}>
            Close
          </button>
        </div>
      </div>
      <dl>
        {entries(all, (name, value) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd class="num">
              <bdi>{value}</bdi>
            </dd>
          </div>
        ))}
      </dl>
    </section>
  );
}
