/** Tests readiness, timeout and watchdog notifications to a service manager over a real socket. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { createLogger } from '@flotilla/shared/runtime';
import { waitFor } from '@flotilla/shared/testing';
import { canReceive, NotifyReceiver } from '../testing/index.ts';
import { type ServiceManager, serviceManagerOf } from './service-manager.ts';

const log = createLogger({ level: 'silent', nodeId: 'n1', thread: 'main' });
const READING = { phase: 'starting', text: 'starting: reading the state' } as const;
const IN_SERVICE = { phase: 'settled', text: 'in service' } as const;
const isReady = 'READY=1';

describe('a service manager', () => {
  let directory: string;
  let receiver: NotifyReceiver;
  let manager: ServiceManager;

  const start = async (address: string, more: Record<string, string> = {}): Promise<Record<string, string>> => {
    receiver = await NotifyReceiver.start(address);
    const environment = { NOTIFY_SOCKET: address, ...more };
    manager = serviceManagerOf(environment, log)!;
    return environment;
  };
  beforeEach((context) => {
    context.skip(!canReceive, 'needs Linux and python3');
    directory = mkdtempSync(join(tmpdir(), 'flotilla-notify-'));
    return async () => {
      manager.stopping('end', 0);
      await receiver[Symbol.asyncDispose]();
      rmSync(directory, { recursive: true, force: true });
    };
  });

  it.each(['path', 'abstract name'])(
    'notifies through a socket %s and removes the variables from the environment',
    async (kind) => {
      const name = join(directory, 'notify');
      const environment = await start(kind === 'path' ? name : `@${name}`, { WATCHDOG_USEC: '1', WATCHDOG_PID: '1' });
      manager.condition(IN_SERVICE);
      await receiver.waitForLine('STATUS=in service');
      expect(receiver.lines).toEqual([isReady, 'STATUS=in service']);
      expect(environment).toEqual({});
    },
  );

  it('extends the start timeout while loading state, and reports readiness once', async () => {
    await start(join(directory, 'notify'));
    for (const condition of [READING, READING, IN_SERVICE, IN_SERVICE, READING]) manager.condition(condition);
    await waitFor('all messages', () => receiver.lines.length >= 5);
    expect(receiver.lines).toEqual([
      'EXTEND_TIMEOUT_USEC=30000000',
      `STATUS=${READING.text}`,
      isReady,
      'STATUS=in service',
      `STATUS=${READING.text}`,
    ]);
  });

  it('sanitizes the status text to a single bounded line', async () => {
    await start(join(directory, 'notify'));
    manager.condition({ phase: 'waiting', text: `n2:\nMAINPID=1\r\u0000${'x'.repeat(5_000)}` });
    const line = await receiver.waitForLine(/^STATUS=/);
    expect(line).toMatch(/^STATUS=n2: MAINPID=1 x+$/);
    expect(line.length).toBeLessThan(1_000);
  });

  it('sends watchdog keep-alives only while all threads respond', async () => {
    await start(join(directory, 'notify'), { WATCHDOG_USEC: '80000', WATCHDOG_PID: String(process.pid) });
    let isAlive = true;
    let probeCount = 0;
    manager.start(() => {
      probeCount += 1;
      return isAlive;
    });
    await waitFor('watchdog keep-alives', () => receiver.count('WATCHDOG=1') >= 3);
    isAlive = false;
    /** Sends a marker and waits for it, so that all earlier messages have arrived. */
    const keepAlivesUntil = async (marker: string): Promise<number> => {
      manager.condition({ ...IN_SERVICE, text: marker });
      await receiver.waitForLine(`STATUS=${marker}`);
      return receiver.count('WATCHDOG=1');
    };
    const keepAlives = await keepAlivesUntil('silent');
    const before = probeCount;
    await waitFor('more probes', () => probeCount > before + 5);
    expect(await keepAlivesUntil('still silent')).toBe(keepAlives);
    isAlive = true;
    await waitFor('another keep-alive', () => receiver.count('WATCHDOG=1') > keepAlives);
  });

  it('reports the start and end of a reload, and its error until a reload succeeds', async () => {
    await start(join(directory, 'notify'));
    const errors = ['tokens: no such file', null];
    const reload = (): void => manager.reload(() => errors.shift() ?? null);
    manager.condition(IN_SERVICE);
    const before = Number(process.hrtime.bigint() / 1_000n);
    reload();
    manager.condition(IN_SERVICE);
    await receiver.waitForLine(/the last reload failed: tokens: no such file$/);
    const [, micros] = (await receiver.waitForLine(/^MONOTONIC_USEC=/)).split('=');
    expect(Number(micros)).toBeGreaterThanOrEqual(before);
    expect(receiver.count(isReady)).toBe(1);
    manager.condition(IN_SERVICE);
    await waitFor('the end of the reload', () => receiver.count(isReady) === 2);
    reload();
    manager.condition(IN_SERVICE);
    manager.condition(IN_SERVICE);
    await waitFor('the end of the next one', () => receiver.count(isReady) === 3);
    expect(receiver.lines.findLast((line) => line.startsWith('STATUS='))).toBe('STATUS=in service');
  });

  it('extends the stop timeout when the node stops', async () => {
    await start(join(directory, 'notify'));
    manager.stopping('stopping', 20_000);
    await receiver.waitForLine(/^STOPPING/);
    expect(receiver.messages).toEqual([['STOPPING=1', 'STATUS=stopping', 'EXTEND_TIMEOUT_USEC=30000000']]);
  });
});
