/** Shortens the list of a thread's ports, so that a listener with a range of ports takes one entry. */
import type { ThreadPorts } from '@flotilla/shared';

export function joinRanges(all: readonly ThreadPorts[]): ThreadPorts[] {
  const groups = Map.groupBy(all, ({ transport, ip, hiddenPort }) => `${transport} ${ip} ${hiddenPort}`);
  return [...groups.values()].flatMap((group) => {
    const joined: ThreadPorts[] = [];
    for (const next of group.sort((a, b) => a.port - b.port)) {
      const last = joined.at(-1);
      if (last?.lastPort === next.port - 1) joined[joined.length - 1] = { ...last, lastPort: next.lastPort };
      else joined.push(next);
    }
    return joined;
  });
}
