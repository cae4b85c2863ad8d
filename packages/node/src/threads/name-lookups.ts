/**
 * Limits the concurrent lookups of each host name. A lookup cannot be cancelled, and libuv runs only eight at once.
 * Without a limit, repeated connections to one name that resolves slowly make the health checks of all names time out.
 */
import dns from 'node:dns';
import { isIP } from 'node:net';

/** The second lookup keeps one lost DNS packet from delaying every connection until the resolver's own timeout. */
const PER_NAME_MAX_COUNT = 2;
const SECOND_AFTER_MS = 500;

type Callback = (...result: unknown[]) => void;

interface Lookup {
  readonly startedMs: number;
  readonly callbacks: Callback[];
}

/** Replaces `dns.lookup` in this thread, because all sockets use it, including those that libraries open. */
export function shareNameLookups(): void {
  const running = new Map<string, Lookup[]>();
  const lookup = new Proxy(dns.lookup, {
    apply(system, _self, args: unknown[]) {
      // UDP sockets pass every IP address through this function, and those need no thread.
      if (isIP(String(args[0])) !== 0) return void Reflect.apply(system, dns, args);
      const query = args.slice(0, -1);
      const callback = args.at(-1) as Callback;
      const key = JSON.stringify(query);
      const lookups = running.get(key) ?? [];
      const newest = lookups.at(-1);
      const nowMs = performance.now();
      if (
        newest !== undefined &&
        (lookups.length >= PER_NAME_MAX_COUNT || nowMs - newest.startedMs < SECOND_AFTER_MS)
      ) {
        newest.callbacks.push(callback);
        return;
      }
      const own = { startedMs: nowMs, callbacks: [callback] };
      const finish: Callback = (...result) => {
        lookups.splice(lookups.indexOf(own), 1);
        if (lookups.length === 0) running.delete(key);
        for (const done of own.callbacks) process.nextTick(done, ...result);
      };
      // `dns.lookup` throws on invalid arguments. It runs first, so that no caller waits for a lookup that never started.
      Reflect.apply(system, dns, [...query, finish]);
      lookups.push(own);
      running.set(key, lookups);
    },
  });
  Object.assign(dns, { lookup });
}
