/** The health and traffic of each part of the map. Problems spread upstream, from backends to their listeners. */
import type { BackendHealth, MemberStatus, NodeStatus, Usage } from '@flotilla/shared/api';
import type { Problem } from '@flotilla/shared/problems';
import { backendState } from '../../cluster/health.ts';
import { mayHaveHiddenPools } from '../../cluster/owners.ts';
import type { PartUsage, TrafficIndex } from '../../cluster/traffic.tsx';
import { abbreviated, count, figure } from '../../ui/format.ts';
import type { Tone } from '../../ui/labels.tsx';
import { backendId, type Graph, type Part, shareOf } from './graph.ts';

/** The shares of failed requests from which a part has a problem, and from which it is failing. */
const WARN_ERROR_RATIO = 0.01;
const BAD_ERROR_RATIO = 0.5;

export interface Reading {
  readonly tone: Tone;
  /** A few words about the health. It does not mention errors, which have a figure of their own. */
  readonly status: string;
  /** Set if the status is fine, and only failed requests make the tone worse. */
  readonly hasOnlyErrors?: boolean;
  /** Undefined if it has not loaded, or is not measured. */
  readonly usage: PartUsage | undefined;
}

export type Readings = (part: Part) => Reading;

export interface PortError {
  readonly listener: string;
  readonly node: string;
  readonly message: string;
}

export interface Facts {
  readonly traffic: Pick<TrafficIndex, 'listener' | 'route' | 'pool' | 'backend'>;
  readonly health: readonly BackendHealth[];
  readonly portErrors: readonly PortError[];
  /** The members that are meant to carry traffic. */
  readonly nodes: readonly Pick<MemberStatus, 'id' | 'alive'>[];
  readonly hasQuorum: boolean;
  /** The cluster decides whether a site is failing, so that the map and the banner agree. */
  readonly problems: readonly Pick<Problem, 'code' | 'subject' | 'severity'>[];
}

const SEVERITY: Readonly<Record<Tone, number>> = { quiet: 0, good: 0, warn: 1, bad: 2 };
const UNKNOWN: Reading = { tone: 'quiet', status: '', usage: undefined };

export const severity = ({ tone }: Pick<Reading, 'tone'>): number => SEVERITY[tone];

export const errorRatio = ({ requests = 0, errors = 0 }: Partial<Pick<Usage, 'requests' | 'errors'>> = {}): number =>
  errors === 0 ? 0 : errors / Math.max(requests, errors);

/** Finds the listeners that cannot open their port. The API reports them only as text. */
export function portErrorsOf(
  status: Pick<NodeStatus, 'warnings'> & { readonly node: { readonly id: string } },
  members: readonly Pick<MemberStatus, 'id' | 'alive' | 'reasons'>[],
): PortError[] {
  const reports = [...members.filter(({ alive }) => alive), { id: status.node.id, reasons: status.warnings }];
  return reports.flatMap(({ id, reasons }) =>
    reasons.flatMap((reason) => {
      const [, listener, message = ''] = /^listener (\S+) (cannot open port .*)/s.exec(reason) ?? [];
      return listener === undefined ? [] : [{ listener, node: id, message }];
    }),
  );
}

/** `worst` limits what errors alone can do to the tone. */
function withUsage(tone: Tone, status: string, usage: PartUsage | undefined, worst: Tone = 'bad'): Reading {
  const isFine = SEVERITY[tone] === 0;
  if (isFine && usage !== undefined && usage.queued > 0)
    return withUsage('warn', `${figure(usage.queued)} queued`, usage, worst);
  const ratio = errorRatio(usage);
  if (tone === 'bad' || ratio < WARN_ERROR_RATIO) return { tone, status, usage };
  return { tone: ratio < BAD_ERROR_RATIO ? 'warn' : worst, status, usage, hasOnlyErrors: isFine };
}

function poolHealth(part: Part, healthOf: (backend: Part) => BackendHealth | undefined): [Tone, string] {
  const states = part.outputs.map((backend) => backendState(healthOf(backend)));
  if (states.length === 0) return [part.inputs.length === 0 ? 'quiet' : 'bad', 'no backends'];
  const unknown = states.filter(({ word }) => word === 'unknown').length;
  if (unknown === states.length) return ['quiet', `${figure(unknown)} unchecked`];
  // Backends without a verdict get requests, and the banner counts them as up too.
  const up = unknown + states.filter(({ tone }) => tone === 'good').length;
  if (up === states.length) return ['good', `${figure(up)} up`];
  const tone = up === 0 ? 'bad' : states.some((state) => state.tone === 'bad') ? 'warn' : 'good';
  return [tone, `${figure(up)} of ${figure(states.length)} up`];
}

function routeHealth({ subject, outputs }: Part, read: Readings): [Tone, string] {
  if (subject.kind !== 'route' || subject.route.response !== '') return ['good', ''];
  const used = outputs.length === 1 ? outputs : outputs.filter(({ title }) => shareOf(subject.route, title) > 0);
  if (used.length === 0) return mayHaveHiddenPools(subject.route) ? ['quiet', ''] : ['bad', 'its pool does not exist'];
  const worst = used.reduce((a, b) => (severity(read(b)) > severity(read(a)) ? b : a));
  const reading = read(worst);
  if (severity(reading) === 0) return ['good', ''];
  const status = reading.hasOnlyErrors === true ? `${worst.title} has errors` : `${worst.title}: ${reading.status}`;
  const isDown = (pool: Part): boolean => read(pool).tone === 'bad' && read(pool).hasOnlyErrors !== true;
  return [used.every(isDown) ? 'bad' : 'warn', status];
}

function listenerHealth({ outputs }: Part, read: Readings): [Tone, string] {
  if (outputs.length === 0) return ['quiet', 'no routes'];
  const summary = summarize(outputs, read);
  if (severity(summary) === 0) return ['good', count(outputs.length, 'route')];
  return [outputs.every((route) => read(route).tone === 'bad') ? 'bad' : 'warn', summary.status];
}

function addressHealth(
  holders: readonly string[] | undefined,
  errors: readonly PortError[],
  { nodes, hasQuorum }: Facts,
): Omit<Reading, 'usage'> {
  const gone = nodes.filter(({ alive }) => !alive).map(({ id }) => id);
  if (holders !== undefined)
    return hasQuorum && !holders.some((id) => gone.includes(id))
      ? { tone: 'good', status: `on ${abbreviated(holders)}` }
      : { tone: 'warn', status: `last on ${abbreviated(holders)}` };
  if (errors.length > 0)
    return { tone: 'bad', status: `not on ${abbreviated([...new Set(errors.map(({ node }) => node))])}` };
  return gone.length === 0
    ? { tone: 'good', status: 'all nodes' }
    : { tone: 'warn', status: `${nodes.length - gone.length} of ${count(nodes.length, 'node')}` };
}

export function readAll(graph: Graph, facts: Facts): Readings {
  const { traffic, health, portErrors } = facts;
  const healthById = new Map(health.map((item) => [backendId(item.pool, item.backend), item]));
  const healthOf = ({ id }: Part) => healthById.get(id);
  const closed = Map.groupBy(portErrors, ({ listener }) => listener);
  const worst = facts.problems.filter((problem) => problem.severity === 'critical');
  const critical = new Set(worst.map(({ code, subject }) => `${code} ${subject}`));
  // The subject of these is an IP address with a port or a prefix length.
  const ofAddresses = worst.filter(({ code }) => code === 'address-unreachable' || code === 'address-conflict');
  const unreachable = new Set(ofAddresses.map(({ subject }) => subject.replace(/^\[|\]?:\d+$|\/\d+$/g, '')));
  const readings = graph.parts.map(() => UNKNOWN);
  const read: Readings = ({ index }) => readings[index] ?? UNKNOWN;

  const readPart = (part: Part): Reading => {
    const { subject, title } = part;
    switch (subject.kind) {
      case 'backend': {
        const usage = traffic.backend(subject.pool.name, subject.backend.id);
        const { tone, word } = backendState(healthOf(part), usage?.condition);
        return withUsage(tone, word, usage);
      }
      case 'pool':
        return withUsage(...poolHealth(part, healthOf), traffic.pool(title));
      case 'route': {
        const usage = traffic.route(subject.listener.name, subject.route.key);
        const isFailing = critical.has(`site-failing ${subject.route.host || subject.listener.name}`);
        return isFailing
          ? { tone: 'bad', status: 'clients fail', usage }
          : withUsage(...routeHealth(part, read), usage, 'warn');
      }
      case 'listener':
        return closed.has(title)
          ? { tone: 'bad', status: 'port not open', usage: traffic.listener(title) }
          : withUsage(...listenerHealth(part, read), traffic.listener(title), 'warn');
      case 'address': {
        const holders = subject.virtual?.holders;
        // Traffic is counted by listener, so it is unknown for one of several addresses.
        const [first] = part.outputs;
        const usage = first?.inputs.length === 1 && part.outputs.length === 1 ? read(first).usage : undefined;
        if (holders?.length === 0) return { tone: 'bad', status: 'no holder', usage: undefined };
        if (unreachable.has(title)) return { tone: 'bad', status: 'unreachable', usage };
        return { ...addressHealth(holders, closed.get(first?.title ?? '') ?? [], facts), usage };
      }
    }
  };
  for (const part of graph.parts.toReversed()) readings[part.index] = readPart(part);
  return read;
}

/** Returns the sums and the worst health of several parts. Percentiles of the latency cannot be added up. */
export function summarize(parts: readonly Part[], read: Readings): Reading {
  const sum = { requests: 0, errors: 0, queued: 0, p50Ms: null, p99Ms: null };
  const counts = { good: 0, warn: 0, bad: 0, quiet: 0 };
  let isMeasured = false;
  for (const part of parts) {
    const { tone, usage } = read(part);
    counts[tone]++;
    if (usage === undefined) continue;
    isMeasured = true;
    sum.requests += usage.requests;
    sum.errors += usage.errors;
    sum.queued += usage.queued;
  }
  const usage = isMeasured ? sum : undefined;
  if (counts.bad > 0) return { tone: 'bad', status: `${figure(counts.bad)} failing`, usage };
  if (counts.warn > 0) return { tone: 'warn', status: `${figure(counts.warn)} impaired`, usage };
  return { tone: counts.good > 0 ? 'good' : 'quiet', status: '', usage };
}
