/** Keeps a site on ports that clients reach, if the node runs in a container. */
import { EXIT, type NodeStatus } from '@flotilla/shared';
import { clientPort, type Document } from '@flotilla/shared/apps';
import { CliError } from '../cli-error.ts';
import type { Destination } from './lost-rules.ts';

export type NodePorts = Pick<NodeStatus['node'], 'id' | 'portOffset' | 'publishedPorts'>;

/** Returns the port of the listener that clients reach under a port of a URL. */
export function listenerPort({ portOffset, publishedPorts = [] }: NodePorts, port: number): number {
  if (publishedPorts.length === 0) return port - portOffset;
  const target = publishedPorts.find(({ published }) => published === port)?.target;
  return target === undefined ? port : target - portOffset;
}

/**
 * Refuses a new listener that clients cannot reach. One that exists already is accepted, because other containers may
 * use it, unless a published `httpPort` would redirect to it.
 */
export function refuseUnpublished(node: NodePorts, current: Document, to: Destination, httpPort?: number | null): void {
  const { protocol, port } = to;
  if (clientPort(node, port) !== null) return;
  const isRedirected = protocol === 'https' && httpPort !== null && (!httpPort || clientPort(node, httpPort) !== null);
  if (!isRedirected && current.listeners.some((item) => item.port === port && item.protocol === protocol)) return;
  const { id, portOffset, publishedPorts = [] } = node;
  const choices = publishedPorts.map(({ published, target }) => `${target - portOffset} (${published} on the host)`);
  const option = protocol === 'https' ? 'Add --plain-http, set --https-port' : 'Set --http-port';
  throw new CliError(
    EXIT.failure,
    `port ${port} of ${id} is not published, so nothing was changed. Published: ${choices.join(', ')}
${option} to a published port, or publish ${port} and add it to FLOTILLA_PUBLISHED_PORTS of each node.`,
  );
}
