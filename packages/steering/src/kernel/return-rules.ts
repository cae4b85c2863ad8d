/**
 * Rules for the return path if a node is the gateway of the backends. They rewrite the backend's source address and
 * port to the virtual ones. The rewrite is stateless, so it works on whichever node is the gateway.
 */
import { tableDeletion } from '../system/nft-marker.ts';
import type { ServedService } from './service-rules.ts';

/** Renders the return path rules as one transaction that replaces the previous ones. */
export function returnRules(table: string, served: readonly ServedService[]): string {
  const routed = served.filter(({ service }) => service.isRouted);
  const lines = (['ip', 'ip6'] as const).flatMap((family) => {
    const own = routed.filter(({ service }) => service.isV6 === (family === 'ip6'));
    const empty = tableDeletion(`${family} ${table}`);
    if (own.length === 0) return empty;
    const rules = own.flatMap(({ service, paths }) => {
      if (paths.length === 0) return [];
      const { protocol, port, addresses } = service;
      const endpoints = paths.map((path) => `${path.ip} . ${path.port}`);
      const from = `${family} saddr . ${protocol} sport { ${endpoints.join(', ')} }`;
      return { from, to: `${family} saddr set ${addresses[0]} ${protocol} sport set ${port}` };
    });
    return [
      ...empty,
      `table ${family} ${table} {`,
      ' chain untracked {',
      '  type filter hook prerouting priority raw;',
      // Conntrack never sees the forward direction of these connections, so it would consider the responses invalid.
      // Responses to this machine, as for health checks, stay tracked, or a stateful firewall would drop them.
      ...rules.map(({ from }) => `  ${from} fib daddr type != local notrack`),
      ' }',
      ' chain answers {',
      '  type filter hook postrouting priority srcnat;',
      ...rules.map(({ from, to }) => `  ${from} ${to}`),
      ' }',
      '}',
    ];
  });
  return `${lines.join('\n')}\n`;
}
