/**
 * Finds the nodes whose proxy thread gets too little CPU time. That of a node that has just started needs several times as
 * much as later, and on a busy machine it would fall behind until its TLS handshakes time out.
 */
import { readdirSync, readFileSync } from 'node:fs';

const SAMPLE_MS = 400;
/** Under the usual load of a season, a proxy thread waits for a CPU less than half of the time. */
const STARVED_RATIO = 0.6;

const samples = new Map<number, { readonly atMs: number; readonly waitedMs: number; readonly isStarved: boolean }>();

/** The second figure of `schedstat` is the time that a thread has spent in the run queue, in nanoseconds. */
function readWaitedMs(pid: number): number {
  try {
    const read = (thread: string, file: string): string => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8');
    const proxy = readdirSync(`/proc/${pid}/task`).find((thread) => read(thread, 'comm').startsWith('proxy-'));
    return proxy === undefined ? Number.NaN : Number(read(proxy, 'schedstat').split(' ')[1]) / 1e6;
  } catch {
    // The process or one of its threads has ended.
    return Number.NaN;
  }
}

export function isProxyStarved(pid: number): boolean {
  const [last, atMs] = [samples.get(pid), performance.now()];
  if (last !== undefined && atMs - last.atMs < SAMPLE_MS) return last.isStarved;
  const waitedMs = readWaitedMs(pid);
  const isStarved = last !== undefined && waitedMs - last.waitedMs > STARVED_RATIO * (atMs - last.atMs);
  samples.set(pid, { atMs, waitedMs, isStarved });
  return isStarved;
}
