/** Reads the ports that a container engine forwards to this node, which a container cannot find out by itself. */
import { PORT_MAX, type PublishedPort } from '@flotilla/shared';

/** Each item is PUBLISHED:TARGET, in the order of `docker run --publish`. */
export function parsePublishedPorts(items: readonly string[], report: (message: string) => void): PublishedPort[] {
  return items.map((item) => {
    const [, published = 0, target = 0] = /^(\d+):(\d+)$/.exec(item)?.map(Number) ?? [];
    if ([published, target].some((port) => port < 1 || port > PORT_MAX))
      report(`"${item}" is not HOST_PORT:CONTAINER_PORT, such as 8081:8080`);
    return { published, target };
  });
}
