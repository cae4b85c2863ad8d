/**
 * Asks DNS for what one name stands for. Answers that do not fit into a datagram are fetched over TCP by the resolver itself. No
 * records are an error here: nobody can tell a service without backends from a server that has lost its data.
 */
import { promises as dns, type RecordWithTtl } from 'node:dns';
import { formatHostPort } from '@flotilla/shared';
import type { DiscoverConfig } from '@flotilla/shared/schema';
import { lookupAttemptsCount, lookupTargetsConcurrent, lookupTargetsMax, lookupTimeoutMs } from '../../limits.ts';
import type { DiscoveredItem } from '../../state-machine/index.ts';

export interface Answer {
  readonly items: readonly DiscoveredItem[];
  /** How long it holds, as the servers say. */
  readonly ttlMs: number;
  /** False where a part of the question had no answer: what is missing may be there all the same. */
  readonly isComplete: boolean;
}

interface Addresses {
  readonly hosts: readonly string[];
  readonly ttlS: number;
  readonly isComplete: boolean;
}

/** The name exists without such records, or not at all. */
const NOTHING = new Set(['ENODATA', 'ENOTFOUND']);
const NO_ADDRESSES: Addresses = { hosts: [], ttlS: Infinity, isComplete: true };

/** Rejects where there is no answer, or none with an address. */
export async function lookUp(discover: DiscoverConfig): Promise<Answer> {
  const resolver = new dns.Resolver({
    timeout: lookupTimeoutMs,
    maxTimeout: lookupTimeoutMs,
    tries: lookupAttemptsCount,
  });
  if (discover.servers.length > 0) resolver.setServers(discover.servers);
  const answer = discover.type === 'srv' ? await services(resolver, discover) : await hosts(resolver, discover);
  if (answer.items.length === 0) throw Object.assign(new Error('no usable address'), { code: 'ENODATA' });
  return answer;
}

async function hosts(resolver: dns.Resolver, { name, port, family }: DiscoverConfig): Promise<Answer> {
  const { hosts: found, ttlS, isComplete } = await addressesOf(resolver, name, family);
  const items = found.map((host) => ({ address: formatHostPort({ host, port: port ?? 0 }), priority: 0, weight: 0 }));
  return { items, ttlMs: ttlS * 1_000, isComplete };
}

/** The resolver does not tell how long SRV records hold: their targets' addresses say it for them. */
async function services(resolver: dns.Resolver, { name, port, family }: DiscoverConfig): Promise<Answer> {
  const records = (await resolver.resolveSrv(name))
    // A dot says that there is no such service.
    .filter((record) => record.name !== '' && record.name !== '.')
    .sort((a, b) => a.priority - b.priority || (a.name < b.name ? -1 : 1));
  const targets = [...new Set(records.map((record) => record.name))].slice(0, lookupTargetsMax);
  const found = new Map<string, Addresses>();
  const next = targets.values();
  const work = async (): Promise<void> => {
    for (const target of next)
      found.set(
        target,
        await addressesOf(resolver, target, family).catch(() => ({ ...NO_ADDRESSES, isComplete: false })),
      );
  };
  await Promise.all(Array.from({ length: lookupTargetsConcurrent }, work));
  const items = records.flatMap((record) =>
    (found.get(record.name)?.hosts ?? []).map((host) => {
      const { priority, weight } = record;
      return { address: formatHostPort({ host, port: port ?? record.port }), priority, weight };
    }),
  );
  const all = [...found.values()];
  const ttlS = Math.min(...all.map((one) => one.ttlS));
  return { items, ttlMs: ttlS * 1_000, isComplete: all.every((one) => one.isComplete) };
}

/** Rejects with the fault of the first question where none had an answer. */
async function addressesOf(resolver: dns.Resolver, name: string, family: DiscoverConfig['family']): Promise<Addresses> {
  switch (family) {
    case 'ipv4':
      return recordsOf(() => resolver.resolve4(name, { ttl: true }));
    case 'ipv6':
      return recordsOf(() => resolver.resolve6(name, { ttl: true }));
    case 'auto': {
      const found = await addressesOf(resolver, name, 'ipv4');
      return found.hosts.length > 0 ? found : addressesOf(resolver, name, 'ipv6');
    }
    case 'both': {
      const questions = [addressesOf(resolver, name, 'ipv4'), addressesOf(resolver, name, 'ipv6')];
      const [v4, v6] = await Promise.allSettled(questions);
      if (v4?.status === 'rejected' && v6?.status === 'rejected') throw v4.reason;
      const given = [v4, v6].flatMap((one) => (one?.status === 'fulfilled' ? [one.value] : []));
      return {
        hosts: given.flatMap((one) => one.hosts),
        ttlS: Math.min(...given.map((one) => one.ttlS)),
        isComplete: given.length === questions.length,
      };
    }
  }
}

async function recordsOf(ask: () => Promise<readonly RecordWithTtl[]>): Promise<Addresses> {
  try {
    const records = (await ask()).filter(({ address }) => isUsable(address));
    const ttlS = Math.min(...records.map(({ ttl }) => ttl));
    return { hosts: records.map(({ address }) => address), ttlS, isComplete: true };
  } catch (error) {
    if (NOTHING.has((error as NodeJS.ErrnoException).code ?? '')) return NO_ADDRESSES;
    throw error;
  }
}

/** Not `0.0.0.0` or `::`, with which some servers say "blocked", and no group of hosts. */
function isUsable(address: string): boolean {
  if (address.includes(':')) return address !== '::' && !address.startsWith('ff');
  const first = Number(address.split('.', 1)[0]);
  return first > 0 && first < 224;
}
