/**
 * Reads the owners of hosts in the forms that feature levels below 8 use: the stored routes of Ingresses, and
 * the status messages of Gateway API routes. A new leader imports them once, and only for hosts without a stored owner.
 */
import type { ResourceValues } from '@flotilla/controlplane/provider';
import { redirectsAtHome, scopeOf } from '../gateway/claims.ts';
import { keyOf, namespaceOf, type Route, ROUTE_KINDS } from '../gateway/types.ts';
import { type HostOwner, type HostOwners, storedOwners, type Submission, withoutHostsOf } from '../host-owners.ts';
import type { Objects } from '../translator.ts';

/** Errors come first in the message, and can quote the route. Only the end is entirely our own text. */
const HOSTS_AT_END = /Host names: ([-a-z0-9.*, ]+)$/;

/** Returns the stored owners, and those that only the routes of Ingresses show. */
export function submittedOwners(submissions: readonly Submission[]): HostOwners {
  const stored = storedOwners(submissions);
  const found = submissions
    .flatMap(({ kind, claims }) => (kind === 'route' ? claims : []))
    .flatMap(({ object, value }) => {
      const [, namespace] = /^Ingress ([^/]+)\//.exec(object) ?? [];
      // A route whose conditions are invalid is stored as null.
      const { listener: scope = '', route } = (value ?? {}) as Partial<ResourceValues['route']>;
      return namespace !== undefined && route ? { scope, host: route.match?.host ?? '*', namespace, object } : [];
    });
  return [...stored, ...withoutHostsOf(stored, found)];
}

export function withStatusOwners(stored: HostOwners, objects: Objects, controllerName: string): HostOwners {
  const found: HostOwner[] = [];
  for (const kind of ROUTE_KINDS)
    for (const route of objects.list<Route>(kind))
      for (const { parentRef, controllerName: writer, conditions } of route.status?.parents ?? []) {
        const namespace = namespaceOf(route);
        if (writer !== controllerName || redirectsAtHome(route, parentRef)) continue;
        // Older definitions of the Gateway API allow an entry without conditions.
        const message = conditions?.find(({ type }) => type === 'Accepted')?.message ?? '';
        for (const host of HOSTS_AT_END.exec(message)?.[1]?.split(', ') ?? [])
          found.push({ scope: scopeOf(route, parentRef), host, namespace, object: `${kind} ${keyOf(route)}` });
      }
  return [...stored, ...withoutHostsOf(stored, found)];
}
