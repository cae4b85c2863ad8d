/** Creates the pools for the backends and the authentication servers of Ingresses. */
import { resourceName, type ResourceValues } from '@flotilla/controlplane/provider';
import { isHostName } from '@flotilla/shared/schema';
import { Refusal } from './annotations.ts';
import type { AuthServer } from './authentication.ts';
import type { Output } from './output.ts';
import { literalPrefix, textOf } from './paths.ts';
import type { Ingress, IngressPath } from './types.ts';

type Pool = ResourceValues['pool'];

/** Returns the name of the pool. */
export function backendPool(ingress: Ingress, path: IngressPath, settings: Pool, output: Output): string {
  const service = path.backend?.service;
  if (service === undefined) throw new Refusal('its backend is not a Service');
  const port = service.port?.number ?? service.port?.name ?? 0;
  const request = { namespace: ingress.metadata.namespace ?? '', service: service.name, port, acceptsTargetPort: true };
  return output.addPool(request, withCookiePath(settings, path));
}

/** Limits the cookie to the path by default, so that two Services of a host do not overwrite each other's cookie. */
function withCookiePath(settings: Pool, path: IngressPath): Pool {
  const { affinity } = settings;
  if (!affinity || affinity.cookie?.path !== undefined || /^__host-/i.test(affinity.name ?? '')) return settings;
  const prefix = literalPrefix(textOf(path).replaceAll(/\.(?![*+])/g, '-'));
  const cookiePath = textOf(path)
    .slice(0, prefix.length)
    .replace(/(?<=.)\/$/, '');
  if (!/^\/[!-:<-~]*$/.test(cookiePath)) return settings;
  return { ...settings, affinity: { ...affinity, cookie: { ...affinity.cookie, path: cookiePath } } };
}

/** Resolves names of Services through the API, because the nodes may have no access to the cluster's DNS. */
export function authPool(
  ingress: Ingress,
  host: string,
  { port, usesTls, isAbsolute }: AuthServer,
  output: Output,
): string {
  const [service = '', namespace = ingress.metadata.namespace ?? '', suffix] = host.split('.');
  // Like cluster DNS, read a name with two labels as a Service only if that Service exists.
  const exists = output.objects.get('Service', namespace, service) !== undefined;
  const isShortName = isHostName(host) && (host === service || (suffix === undefined && exists && !isAbsolute));
  if (isShortName || suffix === 'svc') {
    const upstream = { tls: usesTls ? { verify: false } : null };
    return output.addPool({ namespace, service, port }, { upstream });
  }
  const name = resourceName('ingress-auth', host, port, usesTls ? 'https' : 'http');
  const object = `auth-url ${host}:${port}`;
  const tls = usesTls ? { serverName: isHostName(host) ? host : null } : null;
  output.add({ kind: 'pool', name, object, value: { health: { protocol: 'none' }, upstream: { tls } } });
  return output.add({ kind: 'endpoints', name, object, value: [{ address: `${host}:${port}`, state: 'ready' }] });
}
