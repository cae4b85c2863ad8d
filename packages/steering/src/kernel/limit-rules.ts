/**
 * Rules that limit the connections per listener or backend on this node. Each limit is an nftables set of that size. If
 * the set is full, the first packet of a new connection is dropped, and a TCP client retransmits it.
 *
 * Only packets from clients pass through these rules, and a connection can end on another node. So a connection counts
 * until its client closes it or goes idle. A limit may admit too many connections,
 * but never ends an established TCP connection.
 */
import type { KernelService } from '@flotilla/shared';
import { COUNTED_S, HANDSHAKE_S, LIMIT_GC_INTERVAL_MS } from './limits.ts';
import { BEGINS, type Block, connectionKey, counterNames, ENDS, keyOf } from './rule-names.ts';

export interface Limit {
  readonly set: Block;
  /** The chain that enforces the limit. It returns for admitted packets and drops the others. */
  readonly chain: Block;
}

/** Returns the limits that apply to packets for one backend. All backends share the listener's set. */
export function limitsOf(service: KernelService, slot: number): Limit[] {
  const key = keyOf(service);
  // The backend limit comes first, so that a connection it rejects does not use listener
  // capacity that others could use.
  const limits = [
    { kind: 'backend', owner: `${key}_${slot}`, count: service.maxPerBackend },
    { kind: 'listener', owner: key, count: service.maxConnections },
  ];
  return limits.flatMap(({ kind, owner, count }): Limit[] => {
    if (count === 0) return [];
    // The size is part of the name, because the kernel cannot resize a set.
    const set = `${owner}_max_${count}`;
    const type = `${connectionKey(service).type};`;
    const lines = [type, 'flags dynamic, timeout;', `size ${count};`, `gc-interval ${LIMIT_GC_INTERVAL_MS}ms;`];
    return [{ set: [set, lines], chain: [`${key}_${slot}_${kind}_limit`, rulesOf(service, slot, set)] }];
  });
}

/**
 * Renders the rules of one limit. If the set is full, a rule that adds to it does not match, and the next rule runs.
 */
function rulesOf(service: KernelService, slot: number, set: string): string[] {
  const { protocol, idleMs } = service;
  const flow = connectionKey(service).fields;
  const countedS = Math.min(COUNTED_S, Math.max(1, Math.ceil(idleMs / 1_000)));
  const count = `update @${set} { ${flow} timeout ${countedS}s }`;
  const drop = `counter name ${counterNames(service, slot).limited} drop`;
  if (protocol === 'udp') return [`${count} return`, drop];
  return [
    `${BEGINS}add @${set} { ${flow} timeout ${HANDSHAKE_S}s } return`,
    `${BEGINS}${drop}`,
    `${ENDS}delete @${set} { ${flow} } return`,
    `${flow} @${set} ${count} return`,
    // The connection was idle or began on another node. Count it only if it has data: a bare ACK may end a closed one.
    `tcp flags & psh != 0 ${count}`,
  ];
}
