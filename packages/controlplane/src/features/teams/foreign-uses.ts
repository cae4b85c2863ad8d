/** Finds out whether a team's certificate also matters to a site of somebody else. */
import { siteOf } from '@flotilla/shared/apps';
import { certificateFacts } from '@flotilla/shared/runtime';
import type { Holdings } from '../apps/index.ts';

const rowsOf = <T>(table: { entries(): Iterable<readonly [string, T]> }): T[] =>
  Array.from(table.entries(), ([, row]) => row);
export const foreignRoutes = (own: Holdings) =>
  rowsOf(own.state.listeners).flatMap(({ routes }) => routes.filter((route) => !own.has('host', siteOf(route))));

/** Returns the names that a certificate would gain, and for which a listener could show it to the visitors of another site. */
export function gainedForeignHosts(own: Holdings, name: string, certPem: string): string[] {
  const had = certificateFacts(own.state.certificates.get(name)?.certPem ?? '')?.dnsNames ?? [];
  const hosts = new Set(
    foreignRoutes(own)
      .map(siteOf)
      .flatMap((host) => [host, host.replace(/^[^.]+\./, '*.')]),
  );
  return (certificateFacts(certPem)?.dnsNames ?? []).filter((each) => hosts.has(each) && !had.includes(each));
}
