/** Keeps a site on ports that clients reach, if the node runs in a container. */
import { EXIT, type NodeStatus } from '@flotilla/shared';
import { clientPort, DEFAULT_PORTS, type Document } from '@flotilla/shared/apps';
import { CliError } from '../cli-error.ts';
import { mainRouteOf } from './running-site.ts';
import type { SiteEdit } from './site.ts';

export type NodePorts = Pick<NodeStatus['node'], 'id' | 'portOffset' | 'publishedPorts'>;

/** If Docker does not publish port 80, gives an app without `httpPort` its current HTTP port, or that of a published listener. */
export function defaultHttpPort(node: NodePorts, { listeners }: Document, host: string): number {
  if (clientPort(node, DEFAULT_PORTS.http) !== null) return DEFAULT_PORTS.http;
  const reachable = listeners.filter(({ protocol, port }) => protocol === 'http' && clientPort(node, port) !== null);
  const candidates = [...reachable, ...listeners.filter(({ port }) => port === DEFAULT_PORTS.http)];
  return (candidates.find((listener) => mainRouteOf(listener, host)) ?? reachable[0])?.port ?? DEFAULT_PORTS.http;
}

/**
 * Refuses a new listener that clients cannot reach. One that exists already is accepted, because other containers may
 * use it, unless a published port would redirect to it.
 */
export function refuseUnpublished(node: NodePorts, current: Document, edit: SiteEdit, httpPort: number): void {
  if (clientPort(node, edit.port) !== null) return;
  if (clientPort(node, httpPort) === null && current.listeners.some(({ name }) => name === edit.listener)) return;
  throw new CliError(
    EXIT.failure,
    `port ${edit.port} of ${node.id} is not published, so nothing was changed. ${publishingAdvice(node, edit)}`,
  );
}

export function publishingAdvice({ portOffset, publishedPorts = [] }: NodePorts, edit: SiteEdit): string {
  const choices = publishedPorts.map(({ published, target }) => `${target - portOffset} (${published} on the host)`);
  const option = edit.scheme === 'https' ? 'Add --plain-http, set --https-port' : 'Set --http-port';
  return (
    `Published: ${choices.join(', ')}\n` +
    `${option} to a published port, or publish ${edit.port} and add it to FLOTILLA_PUBLISHED_PORTS of each node.`
  );
}

/** Returns the URL of the site on this node. */
export function siteUrl(node: NodePorts, host: string, { scheme, port }: SiteEdit): string {
  const shown = clientPort(node, port) ?? port;
  return `${scheme}://${host}${shown === DEFAULT_PORTS[scheme] ? '' : `:${shown}`}/`;
}
