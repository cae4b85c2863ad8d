/**
 * Watches one key on one etcd member, until the member fails or the revision is compacted. The caller then reads the
 * key again, which surfaces any error, and starts a new watch.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Stored } from '../port.ts';
import { RANGE, toStored, type WatchResponse } from './api.ts';
import type { Calls, MemberStream } from './calls.ts';
import { CHECK_EVERY_MS, CHECK_TIMEOUT_MS } from './limits.ts';

/** The last known state: the key's version (0 if absent) at this revision of the database. */
export interface WatchStart {
  readonly key: string;
  readonly revision: number;
  readonly version: number;
}

/** Yields changes of the key. While the reader is busy, only the latest change is retained. */
export async function* watch(calls: Calls, start: WatchStart, signal: AbortSignal): AsyncGenerator<Stored> {
  let opened: MemberStream;
  try {
    opened = await calls.openWatch();
  } catch {
    // Authentication failed. The caller's next read reports the error.
    return;
  }
  const { member, metadata, stream } = opened;
  let deliveredVersion = start.version;
  let latest: Stored | null = null;
  let isOver = false;
  let wake = (): void => undefined;
  const end = (): void => {
    isOver = true;
    stream.cancel();
    wake();
  };
  const fail = (): void => {
    if (!isOver) calls.members.markFailed(member);
    end();
  };
  stream.on('data', (response: WatchResponse) => {
    const put = response.events.findLast(({ type }) => type === 'PUT');
    if (put !== undefined) latest = toStored(put.kv);
    deliveredVersion = latest?.version ?? deliveredVersion;
    if (response.canceled) end();
    else wake();
  });
  stream.on('error', fail);
  stream.on('end', fail);
  signal.addEventListener('abort', end, { once: true });
  if (signal.aborted) end();
  stream.write({ createRequest: { key: start.key, startRevision: start.revision + 1, fragment: true } });

  /**
   * Detects a dead or lagging watch by reading the key. etcd's progress notifications stop while other watchers are
   * slow.
   */
  const check = async (): Promise<void> => {
    const request = { key: start.key, keysOnly: true };
    for (let expected = 0; !isOver; ) {
      await sleep(CHECK_EVERY_MS, undefined, { ref: false });
      if (deliveredVersion < expected) end();
      if (isOver) return;
      const response = await member.request({ method: RANGE, request, metadata, timeoutMs: CHECK_TIMEOUT_MS });
      expected = response.kvs[0]?.modRevision ?? 0;
    }
  };
  check().catch(fail);

  try {
    while (!signal.aborted) {
      const change: Stored | null = latest;
      latest = null;
      if (change !== null) yield change;
      else if (isOver) return;
      else await new Promise<void>((resolve) => void (wake = resolve));
    }
  } finally {
    signal.removeEventListener('abort', end);
    end();
  }
}
