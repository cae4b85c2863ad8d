/**
 * Keeps the owners of hosts on record while their IngressClass is deleted. Each host keeps one route on the listener of
 * that class. The cluster rejects the route because the listener is gone, but stores it, so the next leader finds it.
 */
import { resourceName } from '@flotilla/controlplane/provider';
import { type ServedHosts, servedKey } from '../served-hosts.ts';
import { ANY_HOST, namesOf } from './hosts.ts';
import { labelOf, type Output } from './output.ts';
import type { Ingress } from './types.ts';

/** Sorts after all other routes, which matters while the listener is being removed or added. */
const LAST_ORDER = '3';

/**
 * Returns those of `ingresses` that own a host. `className` is undefined if they relied on a default class. `output`
 * must already have the listeners of the existing classes.
 */
export function reserveHosts(
  className: string | undefined,
  ingresses: readonly Ingress[],
  output: Output,
  served: ServedHosts,
): Ingress[] {
  const listeners =
    className === undefined
      ? new Set(Array.from(served, (key) => key.slice(0, key.indexOf(' '))))
      : [resourceName('ingress', className, 'http')];
  const owners = new Set<Ingress>();
  for (const listener of listeners) {
    if (!listener.startsWith('ingress-') || output.resources.has(`listener ${listener}`)) continue;
    for (const ingress of ingresses)
      for (const host of namesOf(ingress)) {
        const object = labelOf(ingress);
        const name = servedKey(listener, host, object);
        if (!served.has(name)) continue;
        const route = { match: host === ANY_HOST ? {} : { host }, respond: { status: 503 } };
        output.add({ kind: 'route', name, object, value: { listener, order: LAST_ORDER, route } });
        owners.add(ingress);
      }
  }
  return [...owners];
}
