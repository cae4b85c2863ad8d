/**
 * Recognizes the routes for HTTP-01 challenges that are served on the host names of other namespaces. cert-manager
 * creates them in the namespace of the certificate, which on a shared Gateway is not that of the site.
 */
import { ACME_PATH } from '../ingress/paths.ts';
import type { Parent } from './attachment.ts';
import { type Gateway, type HttpMatch, namespaceOf, type Rule } from './types.ts';

/** A namespace that solves a challenge obtains the certificate. Only the Gateway can permit that, not a label of the route. */
export function isTrustedSolver({ kind, route, gateway: { object }, bindings }: Parent): boolean {
  const { rules = [] } = route.spec;
  if (kind !== 'HTTPRoute' || rules.length === 0 || !rules.every(isChallenge)) return false;
  const namespace = namespaceOf(route);
  return (
    namespace === namespaceOf(object) || bindings.every(({ host }) => suppliesCertificate(namespace, host, object))
  );
}

function isChallenge({ matches = [], filters = [] }: Rule): boolean {
  const isToken = ({ path }: HttpMatch): boolean => path?.type === 'Exact' && ACME_PATH.test(path.value ?? '');
  return filters.length === 0 && matches.length > 0 && (matches as readonly HttpMatch[]).every(isToken);
}

/** A listener for many names proves nothing, because it can have the certificates of several tenants. */
function suppliesCertificate(namespace: string, host: string, { spec }: Gateway): boolean {
  if (host.startsWith('*')) return false;
  return spec.listeners.some(
    ({ hostname, tls }) => hostname === host && tls?.certificateRefs?.some((it) => it.namespace === namespace),
  );
}
