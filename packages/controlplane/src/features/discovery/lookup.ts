/**
 * Resolves the DNS name of a pool to backend addresses. A record that is unusable or cannot be resolved does not affect
 * the others. By default an empty result is an error, because a service without backends looks like a server that has
 * lost its data.
 */
import type { SrvRecord } from 'node:dns';
import { formatHostPort } from '@flotilla/shared';
import type { DiscoverConfig } from '@flotilla/shared/schema';
import { LOOKUP_TARGETS_CONCURRENT, LOOKUP_TARGETS_MAX } from './limits.ts';
import { hasNoRecords, lookupErrorText, NameServers } from './name-servers.ts';
import type { DiscoveredItem } from './state/commands.ts';

type IpFamily = 'ipv4' | 'ipv6';

export interface AnswerItem extends DiscoveredItem {
  /** The host name that has this address. */
  readonly target: string;
}

/** A record whose addresses of one family are unknown, because a query failed. */
export interface Unresolved extends SrvRecord {
  readonly family: IpFamily;
}

export interface Answer {
  /** An address occurs once for each record that leads to it. */
  readonly items: readonly AnswerItem[];
  readonly unresolved: readonly Unresolved[];
  /** Describes the records that could not be used, or is empty. */
  readonly problem: string;
  /** How long the answer is valid, or 0 if that is unknown. */
  readonly ttlMs: number;
  /** Set if these are the containers of a Docker network. Docker lists exactly those that run. */
  readonly isDocker?: true;
}

interface Addresses {
  readonly hosts: readonly string[];
  readonly ttlS: number;
  readonly failures: readonly { readonly family: IpFamily; readonly error: unknown }[];
}

/** The servers have answered that the name has no addresses, unlike in a lookup that has failed. */
export class NoAddressesError extends Error {}

/** Docker gives its own records this TTL. It also forwards other names, whose answers may be subsets. */
const DOCKER_TTL_S = 600;

const NO_ADDRESSES: Addresses = { hosts: [], ttlS: Infinity, failures: [] };

/** Rejects with a message for operators if it finds no usable address, unless `allowEmpty` is set and no query failed. */
export async function lookUp(discover: DiscoverConfig): Promise<Answer> {
  const answer = await (discover.type === 'srv' ? services : hosts)(new NameServers(discover.servers), discover);
  if (answer.items.length > 0) return answer;
  // The resolver does not return the TTL of a negative answer.
  if (discover.allowEmpty === true && answer.unresolved.length === 0) return { ...answer, ttlMs: 0 };
  const problem = answer.problem || lookupErrorText({ code: 'ENODATA' });
  throw answer.unresolved.length === 0 ? new NoAddressesError(problem) : new Error(problem);
}

async function hosts(servers: NameServers, { name, port, family }: DiscoverConfig): Promise<Answer> {
  const found = await addressesOf(servers, name, family);
  const result = expand({ name, port: port ?? 0, priority: 0, weight: 0 }, found);
  const problem = failureText(found);
  const isDocker = found.ttlS === DOCKER_TTL_S && servers.isDocker;
  return { ...result, problem, ttlMs: problem === '' ? found.ttlS * 1_000 : 0, ...(isDocker && { isDocker }) };
}

async function services(servers: NameServers, discover: DiscoverConfig): Promise<Answer> {
  const { family } = discover;
  const all = await serviceRecords(servers, discover);
  const records = all.filter(({ port }) => port !== 0);
  const targets = [...new Set(records.map(({ name }) => name))];
  const found = new Map<string, Addresses>();
  const next = targets.slice(0, LOOKUP_TARGETS_MAX).values();
  const work = async (): Promise<void> => {
    for (const target of next) found.set(target, await addressesOf(servers, target, family));
  };
  await Promise.all(Array.from({ length: LOOKUP_TARGETS_CONCURRENT }, work));
  const results = records.map((record) => expand(record, found.get(record.name) ?? NO_ADDRESSES));
  const [first = '', ...more] = [
    ...targets.flatMap((target) => targetProblem(target, found.get(target), family) ?? []),
    ...all.filter(({ port }) => port === 0).map(({ name }) => `target ${name} has port 0`),
  ];
  return {
    items: results.flatMap(({ items }) => items),
    unresolved: results.flatMap(({ unresolved }) => unresolved),
    problem: more.length === 0 ? first : `${first}, and ${more.length} more cannot be used`,
    // Node's resolver does not return the TTL of SRV records, which can be much shorter than that of the addresses.
    ttlMs: 0,
  };
}

/** Returns the records in order of priority. The order does not depend on the server's, so that warnings are stable. */
async function serviceRecords(servers: NameServers, { name, port, allowEmpty }: DiscoverConfig): Promise<SrvRecord[]> {
  const answered = await servers
    .query((resolver) => resolver.resolveSrv(name))
    .catch((error: unknown) => {
      if (allowEmpty === true && hasNoRecords(error)) return [];
      throw new (hasNoRecords(error) ? NoAddressesError : Error)(lookupErrorText(error), { cause: error });
    });
  // A target of "." means that the service is not available (RFC 2782).
  return answered
    .filter((record) => record.name !== '' && record.name !== '.')
    .map((record) => ({ ...record, name: record.name.toLowerCase(), port: port ?? record.port }))
    .sort((a, b) => a.priority - b.priority || (a.name < b.name ? -1 : 1));
}

function expand(record: SrvRecord, found: Addresses): Pick<Answer, 'items' | 'unresolved'> {
  const { name: target, port, priority, weight } = record;
  return {
    items: found.hosts.map((host) => ({ address: formatHostPort({ host, port }), priority, weight, target })),
    unresolved: found.failures.map(({ family }) => ({ ...record, family })),
  };
}

function targetProblem(target: string, found: Addresses | undefined, family: DiscoverConfig['family']): string | null {
  if (found === undefined) return `target ${target} exceeds the limit of ${LOOKUP_TARGETS_MAX} targets`;
  if (found.failures.length > 0) return `target ${target}: ${failureText(found)}`;
  // A pool that is restricted to one family leaves out the targets of the other on purpose.
  if (found.hosts.length > 0 || family === 'ipv4' || family === 'ipv6') return null;
  return `target ${target} has no addresses`;
}

function failureText({ hosts: found, failures: [failure] }: Addresses): string {
  if (failure === undefined) return '';
  const text = lookupErrorText(failure.error);
  return found.length === 0 ? text : `${failure.family === 'ipv4' ? 'A' : 'AAAA'} records: ${text}`;
}

async function addressesOf(servers: NameServers, name: string, family: DiscoverConfig['family']): Promise<Addresses> {
  switch (family) {
    case 'ipv4':
    case 'ipv6':
      return recordsOf(servers, name, family);
    case 'auto': {
      const found = await recordsOf(servers, name, 'ipv4');
      const [failure] = found.failures;
      // Without the A records, it is unknown which family applies.
      if (failure !== undefined) return { ...found, failures: [failure, { ...failure, family: 'ipv6' }] };
      return found.hosts.length > 0 ? found : recordsOf(servers, name, 'ipv6');
    }
    case 'both': {
      const [v4, v6] = await Promise.all([recordsOf(servers, name, 'ipv4'), recordsOf(servers, name, 'ipv6')]);
      return {
        hosts: [...v4.hosts, ...v6.hosts],
        ttlS: Math.min(v4.ttlS, v6.ttlS),
        failures: [...v4.failures, ...v6.failures],
      };
    }
  }
}

async function recordsOf(servers: NameServers, name: string, family: IpFamily): Promise<Addresses> {
  try {
    const answered = await servers.query((resolver) =>
      family === 'ipv4' ? resolver.resolve4(name, { ttl: true }) : resolver.resolve6(name, { ttl: true }),
    );
    const records = answered.filter(({ address }) => isUsable(address));
    const ttlS = Math.min(...records.map(({ ttl }) => ttl));
    return { hosts: records.map(({ address }) => address), ttlS, failures: [] };
  } catch (error) {
    return hasNoRecords(error) ? NO_ADDRESSES : { ...NO_ADDRESSES, failures: [{ family, error }] };
  }
}

/** Excludes multicast and reserved addresses, and `0.0.0.0` and `::`, which some servers return for blocked names. */
function isUsable(address: string): boolean {
  if (address.includes(':')) return address !== '::' && !address.startsWith('ff');
  const first = Number(address.split('.', 1)[0]);
  return first > 0 && first < 224;
}
