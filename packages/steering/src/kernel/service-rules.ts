/**
 * The rules of one listener: they find the place of a packet's connection in the table of backends, and pass the packet on. The mark of
 * a packet is the slot of its backend until it leaves.
 *
 * While backends are as they are configured, the hash alone says where a connection is. A place that another backend has now, or had
 * lately, has connections with both: those that begin there are remembered one by one, and so are the others, as they send. A copy of
 * the packets that begin and end them tells the other nodes: see `copy-rules.ts`.
 */
import type { KernelService } from '@flotilla/shared';
import type { Link } from '../system/machine.ts';
import type { Buckets } from './buckets.ts';
import { copyRules, TOLD_SLOT } from './copy-rules.ts';
import { limitsOf } from './limit-rules.ts';
import { BUCKETS_COUNT, CLOSING_S, FLOWS_MAX_COUNT, HASH_SEED } from './limits.ts';
import { openRules } from './open-rules.ts';
import { BEGINS, type Block, counterNames, ENDS, flowsName, keyOf, MOVED, nameOfContent } from './rule-names.ts';

/** How a backend is reached from this machine. */
export interface Way {
  readonly slot: number;
  readonly ip: string;
  readonly port: number;
  readonly device: Pick<Link, 'name' | 'mac'>;
}

export interface ServedService {
  readonly service: KernelService;
  readonly buckets: Buckets;
  /** To all backends that connections can be under way to. */
  readonly ways: readonly Way[];
}

const IS_MOVED = `meta mark ${MOVED}-${2 * MOVED - 1}`;
const NOT_MOVED = 0xfffe_ffff;
/** Of a place that no backend has. */
const NOBODY = 2 * MOVED;
/** nft 1.0.6 cannot write keys of more than 16 bytes into a map. Two clients share one of these and a port once in a billion times. */
const SHORT_ADDRESS = 'jhash ip6 saddr mod 4294967295 seed 7';

/** What is remembered of connections; new rules go on with it. */
export function memoryOf({ service: { isV6, idleMs, ...service } }: ServedService): {
  readonly map: Block;
  readonly set: Block;
} {
  const type = `type ${isV6 ? 'ipv6_addr' : 'ipv4_addr'} . inet_service`;
  const shortType = `type ${isV6 ? 'mark' : 'ipv4_addr'} . inet_service`;
  const common = ['flags dynamic, timeout;', `size ${FLOWS_MAX_COUNT};`];
  const idle = `timeout ${Math.max(1, Math.ceil(idleMs / 1_000))}s;`;
  const key = keyOf({ isV6, ...service });
  return {
    map: [flowsName({ isV6, ...service }), [`${shortType} : mark;`, ...common, idle]],
    set: [`${key}_closing`, [`${type};`, ...common, `timeout ${CLOSING_S}s;`]],
  };
}

/**
 * Which backend each place has, marked where that is not the one of before. Named by what is in them: listeners share them, and of
 * those that stay the same, new rules say nothing.
 */
export function tablesOf({ buckets: { fresh, open, former } }: ServedService): {
  open: Block;
  fresh: Block;
} {
  const tableOf = (slots: Int32Array): Block => {
    const markOf = (slot: number, place: number): number => {
      if (slot < 0) return NOBODY;
      return fresh[place] !== former[place] ? slot + MOVED : slot;
    };
    const places = [...slots].map((slot, place) => `${place} : ${markOf(slot, place)}`).join(', ');
    return [`t_${nameOfContent(places)}`, ['type mark : mark;', `size ${BUCKETS_COUNT};`, `elements = { ${places} }`]];
  };
  return { open: tableOf(open), fresh: tableOf(fresh) };
}

/** No backend takes TCP connections, so this machine resets them. */
export function isRefusing({ service, buckets }: ServedService): boolean {
  return service.protocol === 'tcp' && buckets.fresh.some((slot) => slot < 0);
}

export function serviceChains(served: ServedService): Block[] {
  const { service, ways } = served;
  const { protocol, isV6, isBySource } = service;
  const isTcp = protocol === 'tcp';
  const key = keyOf(service);
  const family = isV6 ? 'ip6' : 'ip';
  const flow = `${family} saddr . ${protocol} sport`;
  const place = `meta mark set jhash ${isBySource ? `${family} saddr` : flow} mod ${BUCKETS_COUNT} seed ${HASH_SEED}`;
  const tables = tablesOf(served);
  const choose = ([name]: Block): string => `${place} meta mark set meta mark map @${name}`;
  const chooseFresh = choose(tables.fresh);
  const unmark = `meta mark set meta mark & ${NOT_MOVED}`;
  // The reset comes from the `refusals` of the ruleset.
  const refuse = isRefusing(served) ? 'meta mark set 0 accept' : 'drop';
  const slots = ways.map(({ slot }) => `${slot} : goto ${key}_${slot}`);
  const leave = slots.length === 0 ? [] : [`meta mark vmap { ${slots.join(', ')} }`];
  const exits = [...(isTcp ? [openRules(service).chain] : []), ...ways.flatMap((way) => exitOf(service, way))];
  const shortFlow = isV6 ? `${SHORT_ADDRESS} . ${protocol} sport` : flow;
  const remember = `update @${key}_flows { ${shortFlow} : meta mark }`;
  const forget = `delete @${key}_flows { ${shortFlow} : meta mark }`;
  const forgetSoon = `update @${key}_flows { ${shortFlow} timeout ${CLOSING_S}s : meta mark }`;
  const found = isV6 ? `${SHORT_ADDRESS} meta mark set meta mark . ${protocol} sport` : flow;
  const known = `meta mark set ${found} map @${key}_flows `;
  const first: Block[] = [
    [
      key,
      [
        ...(isTcp ? [`${BEGINS}goto ${key}_begin`] : []),
        `${known}goto ${key}_known`,
        `${choose(tables.open)} goto ${key}_unknown`,
      ],
    ],
    [`${key}_unknown`, [`${IS_MOVED} ${unmark} ${remember}`, `goto ${key}_to`]],
    // Where its backend is gone, another one tells the client that it does not know the connection.
    [`${key}_to`, [...leave, `${chooseFresh} ${unmark}`, ...leave, refuse]],
  ];
  if (!isTcp) return [...first, [`${key}_known`, [remember, `goto ${key}_to`]], ...exits];
  const closing = `@${key}_closing`;
  const forgetAll = `delete ${closing} { ${flow} } ${forget}`;
  const tell = copyRules(ways);
  return [
    ...first,
    [
      `${key}_begin`,
      [
        // The client uses a port again: all nodes have to forget where its last connection was.
        `${known}${chooseFresh} goto ${key}_tell`,
        `${chooseFresh} ${IS_MOVED} goto ${key}_tell`,
        `goto ${key}_to`,
      ],
    ],
    [`${key}_tell`, [forgetAll, ...tell.begins, `goto ${key}_unknown`]],
    [
      `${key}_known`,
      [
        `${ENDS}update ${closing} { ${flow} } ${forgetSoon} ${tell.ends}`,
        `${flow} ${closing} goto ${key}_to`,
        remember,
        `goto ${key}_to`,
      ],
    ],
    [`${key}_heard`, [`${BEGINS}${forgetAll} ${TOLD_SLOT} ${remember}`, `${ENDS}${known}${forgetSoon}`, 'drop']],
    ...exits,
  ];
}

function exitOf(service: KernelService, { slot, ip, port, device }: Way): Block[] {
  const { isV6, isRouted, protocol } = service;
  const { all, begun } = counterNames(service, slot);
  const family = isV6 ? 'ip6' : 'ip';
  const count = protocol === 'tcp' ? [`${BEGINS}counter name ${begun}`, openRules(service).rule] : [];
  // A backend that answers directly has the virtual address itself.
  const address = isRouted ? `${family} daddr set ${ip} ${protocol} dport set ${port} ` : '';
  const pass = `${address}fwd ${family} to ${ip} device "${device.name}"`;
  const limits = limitsOf(service, slot).map(({ chain }) => chain);
  const rules = [...limits.map(([name]) => `jump ${name}`), ...count, `counter name ${all} meta mark set 0 ${pass}`];
  return [...limits, [`${keyOf(service)}_${slot}`, rules]];
}
