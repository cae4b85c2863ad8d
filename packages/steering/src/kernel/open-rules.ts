/** Rules that note which TCP connections pass this node, and to which backend: `wake.ts` needs them when that backend is gone. */
import type { KernelService } from '@flotilla/shared';
import { ENDED_S, OPEN_MAX_COUNT } from './limits.ts';
import { BEGINS, type Block, ENDS, keyOf, openName } from './rule-names.ts';

export function openSets(service: KernelService): Block[] {
  if (service.protocol !== 'tcp') return [];
  const address = service.isV6 ? 'ipv6_addr' : 'ipv4_addr';
  const common = ['flags dynamic, timeout;', `size ${OPEN_MAX_COUNT};`];
  return [
    [openName(service), [`type ${address} . inet_service . ${address} . mark;`, ...common]],
    [`${keyOf(service)}_ended`, [`type ${address} . inet_service;`, ...common]],
  ];
}

/** A rule for packets whose mark is the slot of their backend, and the chain that it needs. */
export function openRules(service: KernelService): { readonly rule: string; readonly chain: Block } {
  const family = service.isV6 ? 'ip6' : 'ip';
  const [open, ended] = [`@${openName(service)}`, `@${keyOf(service)}_ended`];
  const client = `${family} saddr . tcp sport`;
  const connection = `${client} . ${family} daddr . meta mark`;
  const idleS = Math.max(1, Math.ceil(service.idleMs / 1_000));
  const rules = [
    // The last acknowledgement comes after the end, and must not bring the connection back.
    `tcp flags & (syn | fin | rst) == 0 ${client} != ${ended} update ${open} { ${connection} timeout ${idleS}s } return`,
    `${BEGINS}delete ${ended} { ${client} }`,
    `${ENDS}delete ${open} { ${connection} } update ${ended} { ${client} timeout ${ENDED_S}s }`,
  ];
  const name = `${keyOf(service)}_note`;
  return { rule: `jump ${name}`, chain: [name, rules] };
}
