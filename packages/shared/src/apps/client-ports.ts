/** Maps the ports of listeners to those that clients use, which differ in a container and with a port offset. */
import { type App, DEFAULT_PORTS } from './schema.ts';

interface Ports {
  readonly portOffset?: number;
  readonly publishedPorts?: readonly { readonly published: number; readonly target: number }[];
}

/** Returns null if the port is not published. */
export function clientPort({ portOffset = 0, publishedPorts = [] }: Ports, port: number): number | null {
  if (publishedPorts.length === 0) return port + portOffset;
  return publishedPorts.find(({ target }) => target === port + portOffset)?.published ?? null;
}

/** Clients of a published HTTP port must be redirected to a port of the host. Returns undefined outside a container. */
export function publishedHttpsPort(node: Ports, site: Pick<App, 'httpPort' | 'httpsPort'>): number | undefined {
  const { httpPort = DEFAULT_PORTS.http, httpsPort = DEFAULT_PORTS.https } = site;
  if (!node.publishedPorts?.length || httpPort === null || clientPort(node, httpPort) === null) return undefined;
  return clientPort(node, httpsPort) ?? undefined;
}
