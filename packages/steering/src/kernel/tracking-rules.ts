/**
 * Rules that track the TCP connections through this node and their backends.
 * `wake.ts` needs them when a backend is gone.
 */
import type { KernelService } from '@flotilla/shared';
import { ENDED_S, OPEN_MAX_COUNT } from './limits.ts';
import { BEGINS, type Block, connectionKey, ENDS, keyOf, openName } from './rule-names.ts';

export function openSets(service: KernelService): Block[] {
  if (service.protocol !== 'tcp') return [];
  const { type } = connectionKey(service);
  const common = ['flags dynamic, timeout;', `size ${OPEN_MAX_COUNT};`];
  return [
    [openName(service), [`${type} . mark;`, ...common]],
    [`${keyOf(service)}_ended`, [`${type};`, ...common]],
  ];
}

/** Returns the tracking chain and the rule that jumps to it. The packet mark must be the backend's slot. */
export function openRules(service: KernelService): { readonly rule: string; readonly chain: Block } {
  const [open, ended] = [`@${openName(service)}`, `@${keyOf(service)}_ended`];
  const client = connectionKey(service).fields;
  const connection = `${client} . meta mark`;
  const idleS = Math.max(1, Math.ceil(service.idleMs / 1_000));
  const rules = [
    // The final ACK follows the FIN, and must not add the connection again.
    `tcp flags & (syn | fin | rst) == 0 ${client} != ${ended} update ${open} { ${connection} timeout ${idleS}s } return`,
    `${BEGINS}delete ${ended} { ${client} }`,
    `${ENDS}delete ${open} { ${connection} } update ${ended} { ${client} timeout ${ENDED_S}s }`,
  ];
  const name = `${keyOf(service)}_note`;
  return { rule: `jump ${name}`, chain: [name, rules] };
}
