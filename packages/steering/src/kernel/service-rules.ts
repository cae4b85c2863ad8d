/**
 * Renders the rules of one listener, which hash a packet to a bucket and forward it to that bucket's backend. The
 * packet mark holds the backend's slot until the packet leaves.
 *
 * While the backends are stable, the hash alone determines a connection's backend. A bucket that has recently moved has
 * connections to both its old and its new backend. These are recorded in the flow table: new ones when they open, and
 * existing ones on their next packet. Copies of their first and last packets notify the peers; see `copy-rules.ts`.
 */
import type { KernelService } from '@flotilla/shared';
import type { Link } from '../system/machine.ts';
import type { Buckets } from './buckets.ts';
import { copyRules, NOTIFIED_SLOT } from './copy-rules.ts';
import { limitsOf } from './limit-rules.ts';
import { BUCKETS_COUNT, CLOSING_S, FLOWS_MAX_COUNT, HASH_SEED } from './limits.ts';
import { openRules } from './tracking-rules.ts';
import {
  BEGINS,
  type Block,
  connectionKey,
  counterNames,
  ENDS,
  flowsName,
  keyOf,
  MOVED,
  nameOfContent,
} from './rule-names.ts';

/** How a backend is reached from this machine. */
export interface BackendPath {
  readonly slot: number;
  readonly ip: string;
  readonly port: number;
  readonly device: Pick<Link, 'name' | 'mac'>;
}

export interface ServedService {
  readonly service: KernelService;
  readonly buckets: Buckets;
  /** The paths to all backends that may have connections. */
  readonly paths: readonly BackendPath[];
}

const IS_MOVED = `meta mark ${MOVED}-${2 * MOVED - 1}`;
const NOT_MOVED = 0xfffe_ffff;
/** The packet mark for a bucket without a backend. */
export const NO_BACKEND = 2 * MOVED;
/**
 * Hashes an IPv6 address to 4 bytes, because nft 1.0.6 cannot write map keys longer than 16 bytes. Two clients with the
 * same port collide about once in a billion.
 */
const SHORT_ADDRESS = 'jhash ip6 saddr mod 4294967295 seed 7';

/** Returns the flow table and the set of closing connections. Both survive reloads of the rules. */
export function flowStateOf({ service }: ServedService): {
  readonly map: Block;
  readonly set: Block;
} {
  const { isV6, idleMs } = service;
  const shortType = isV6 ? 'type mark . inet_service . classid' : 'type ipv4_addr . inet_service . mark';
  const common = ['flags dynamic, timeout;', `size ${FLOWS_MAX_COUNT};`];
  const idle = `timeout ${Math.max(1, Math.ceil(idleMs / 1_000))}s;`;
  const key = keyOf(service);
  return {
    map: [flowsName(service), [`${shortType} : mark;`, ...common, idle]],
    set: [`${key}_closing`, [`${connectionKey(service).type};`, ...common, `timeout ${CLOSING_S}s;`]],
  };
}

/**
 * Returns the maps from bucket to packet mark, with `MOVED` set for buckets whose backend changed. The maps are named
 * by their content, so listeners share them and a reload skips unchanged ones.
 */
export function tablesOf({ buckets: { fresh, open, previous, rehash } }: ServedService): {
  open: Block;
  fresh: Block;
} {
  const tableOf = (slots: Int32Array): Block => {
    const markOf = (slot: number, bucket: number): number => {
      if (slot < 0) return NO_BACKEND;
      return rehash !== undefined || fresh[bucket] !== previous[bucket] ? slot + MOVED : slot;
    };
    const elements = [...slots].map((slot, bucket) => `${bucket} : ${markOf(slot, bucket)}`).join(', ');
    return [
      `t_${nameOfContent(elements)}`,
      ['type mark : mark;', `size ${BUCKETS_COUNT};`, `elements = { ${elements} }`],
    ];
  };
  return { open: tableOf(open), fresh: tableOf(fresh) };
}

/** Whether no backend accepts new TCP connections, so that this machine must reset them. */
export function isRefusing({ service, buckets }: ServedService): boolean {
  return service.protocol === 'tcp' && buckets.fresh.some((slot) => slot < 0);
}

/**
 * Returns the statements for a packet's flow table entry. The last part of its key is a hash of the virtual address,
 * which is never 0, or else 0 for a wildcard entry. That is also written as a hash, because nft 1.0.6 allows no
 * constant in a key. Nodes exchange the keys, so the hashes must never change.
 */
function flowStatements(
  service: KernelService,
  destination: 'exact' | 'any',
): Record<'known' | 'remember' | 'forget' | 'forgetSoon', string> {
  const { isV6, protocol } = service;
  const range = destination === 'any' ? 'mod 1 seed 7' : 'mod 4294967294 seed 7 offset 1';
  const [port, hash] = [`${protocol} sport`, `jhash ${isV6 ? 'ip6' : 'ip'} daddr ${range}`];
  const entry = `${isV6 ? SHORT_ADDRESS : 'ip saddr'} . ${port} . ${hash}`;
  const map = `@${flowsName(service)}`;
  // A lookup accepts a hash only through a typed field, and IPv6 has two hashes, so it borrows the packet's priority.
  // That is 0 again before the packet leaves: a miss is followed by the lookup for the destination 0.
  const known = isV6
    ? `meta priority set ${hash} meta mark set ${SHORT_ADDRESS} ` +
      `meta mark set meta mark . ${port} . meta priority map ${map} meta priority set 0 `
    : `meta mark set ${hash} meta mark set ip saddr . ${port} . meta mark map ${map} `;
  return {
    known,
    remember: `update ${map} { ${entry} : meta mark }`,
    forget: `delete ${map} { ${entry} : meta mark }`,
    forgetSoon: `update ${map} { ${entry} timeout ${CLOSING_S}s : meta mark }`,
  };
}

export function serviceChains(served: ServedService): Block[] {
  const { service, paths } = served;
  const { protocol, isV6 } = service;
  const isTcp = protocol === 'tcp';
  const key = keyOf(service);
  const family = isV6 ? 'ip6' : 'ip';
  const flow = connectionKey(service).fields;
  const tables = tablesOf(served);
  const choose = ([name]: Block, { isBySource }: Pick<KernelService, 'isBySource'>): string => {
    const client = isBySource ? `${family} saddr` : `${family} saddr . ${protocol} sport`;
    return `meta mark set jhash ${client} mod ${BUCKETS_COUNT} seed ${HASH_SEED} meta mark set meta mark map @${name}`;
  };
  const chooseFresh = choose(tables.fresh, service);
  const unmark = `meta mark set meta mark & ${NOT_MOVED}`;
  // The reset comes from the `refusals` of the ruleset.
  const refuse = isRefusing(served) ? `meta mark set ${NO_BACKEND} accept` : 'drop';
  const slots = paths.map(({ slot }) => `${slot} : goto ${key}_${slot}`);
  const dispatch = slots.length === 0 ? [] : [`meta mark vmap { ${slots.join(', ')} }`];
  const exits = [...(isTcp ? [openRules(service).chain] : []), ...paths.flatMap((path) => exitOf(service, path))];
  const { known, remember, forget, forgetSoon } = flowStatements(service, 'exact');
  const wildcard = flowStatements(service, 'any');
  const endWildcard = `${ENDS}${wildcard.known}${wildcard.forgetSoon}`;
  const first: Block[] = [
    [
      key,
      [
        ...(isTcp ? [`${BEGINS}goto ${key}_begin`, endWildcard] : []),
        `${known}goto ${key}_known`,
        `${wildcard.known}goto ${key}_wildcard`,
        `${choose(tables.open, served.buckets.rehash ?? service)} goto ${key}_unknown`,
      ],
    ],
    // The wildcard entry is renewed too, because a full table has no room for the connection's own entry.
    [`${key}_wildcard`, [...(isTcp ? [`${ENDS}goto ${key}_known`] : []), wildcard.remember, `goto ${key}_known`]],
    [`${key}_unknown`, [`${IS_MOVED} ${unmark} ${remember}`, `goto ${key}_to`]],
    // If the connection's backend is gone, choose another one, which does not know the connection and resets it.
    [`${key}_to`, [...dispatch, `${chooseFresh} ${unmark}`, ...dispatch, refuse]],
  ];
  if (!isTcp) return [...first, [`${key}_known`, [remember, `goto ${key}_to`]], ...exits];
  const closing = `@${key}_closing`;
  const forgetAll = `delete ${closing} { ${flow} } ${forget} ${wildcard.forget}`;
  const copies = copyRules(paths);
  return [
    ...first,
    [
      `${key}_begin`,
      [
        // The client is reusing a port, so all nodes must forget the backend of its previous connection.
        `${known}${chooseFresh} goto ${key}_tell`,
        `${wildcard.known}${chooseFresh} goto ${key}_tell`,
        `${chooseFresh} ${IS_MOVED} goto ${key}_tell`,
        `goto ${key}_to`,
      ],
    ],
    [`${key}_tell`, [forgetAll, ...copies.begins, `goto ${key}_unknown`]],
    [
      `${key}_known`,
      [
        `${ENDS}update ${closing} { ${flow} } ${forgetSoon} ${copies.ends}`,
        // A client that has closed only its sending side can keep receiving for any length of time.
        `${flow} ${closing} update ${closing} { ${flow} } ${forgetSoon} goto ${key}_to`,
        remember,
        `goto ${key}_to`,
      ],
    ],
    [
      `${key}_heard`,
      [`${BEGINS}${forgetAll} ${NOTIFIED_SLOT} ${remember}`, `${ENDS}${known}${forgetSoon}`, endWildcard, 'drop'],
    ],
    ...exits,
  ];
}

function exitOf(service: KernelService, { slot, ip, port, device }: BackendPath): Block[] {
  const { isV6, isRouted, protocol } = service;
  const { all, begun } = counterNames(service, slot);
  const family = isV6 ? 'ip6' : 'ip';
  const count = protocol === 'tcp' ? [`${BEGINS}counter name ${begun}`, openRules(service).rule] : [];
  // With direct server return, the backend has the virtual address itself, so the destination is not rewritten.
  const address = isRouted ? `${family} daddr set ${ip} ${protocol} dport set ${port} ` : '';
  const pass = `${address}fwd ${family} to ${ip} device "${device.name}"`;
  const limits = limitsOf(service, slot).map(({ chain }) => chain);
  const rules = [...limits.map(([name]) => `jump ${name}`), ...count, `counter name ${all} meta mark set 0 ${pass}`];
  return [...limits, [`${keyOf(service)}_${slot}`, rules]];
}
