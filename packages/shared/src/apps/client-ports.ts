/** Maps the ports of listeners to those that clients use, which differ in a container and with a port offset. */

interface Ports {
  readonly portOffset?: number;
  readonly publishedPorts?: readonly { readonly published: number; readonly target: number }[];
}

/** Returns null if the port is not published. */
export function clientPort({ portOffset = 0, publishedPorts = [] }: Ports, port: number): number | null {
  if (publishedPorts.length === 0) return port + portOffset;
  return publishedPorts.find(({ target }) => target === port + portOffset)?.published ?? null;
}
