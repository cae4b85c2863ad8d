/** Describes what a cluster serves without what depends on its past: the order of lists, and the names of orders. */
import { siteOf } from '@flotilla/shared/apps';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { readConfig } from '../../configuration/state/index.ts';
import { CertificateChoice } from '../resources/certificate-choice.ts';

const byName = <T extends { readonly name: string }>(items: readonly T[]) =>
  Object.fromEntries(items.map((item) => [item.name, item]));

export function servedBy(state: ReadonlyState) {
  const { listeners, pools, certificates, settings } = readConfig(state);
  const choice = new CertificateChoice(state);
  const contentOf = (name: string): string => {
    const acme = state.certificates.get(name)?.acme;
    return acme === undefined ? name : `${acme.domains.join()} from ${acme.directory}`;
  };
  const described = listeners.map((listener) => {
    const { name, tls, routes } = listener;
    const hosts = Object.groupBy(routes, siteOf);
    const presented = Object.keys(hosts).map((host) => [host, contentOf(choice.chosen(name, host, true) ?? '')]);
    return {
      ...{ ...listener, routes: hosts },
      tls: tls && {
        ...tls,
        certificates: tls.certificates.map(contentOf).toSorted(),
        assigned: Object.keys(tls.assigned ?? {}).toSorted(),
        reserved: Object.keys(tls.reserved ?? {})
          .map(contentOf)
          .toSorted(),
        presented: Object.fromEntries(presented) as Record<string, string>,
      },
    };
  });
  const stored = certificates.map(({ name }) => contentOf(name)).toSorted();
  return { listeners: byName(described), pools: byName(pools), certificates: stored, settings };
}
