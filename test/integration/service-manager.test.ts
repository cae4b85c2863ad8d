/**
 * Tests the sd_notify messages of nodes during start, reload and stop, with a socket in place of systemd.
 * test/packaging/release.test.ts covers a real systemd.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canReceive, NotifyReceiver } from '@flotilla/node/testing';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';

const READY = 'READY=1';
const IN_SERVICE = 'STATUS=in service';
/** Sized for a machine that is busy with other tests. */
const START_TIMEOUT_MS = 80_000;

describe.skipIf(!canReceive)('a node under a service manager', () => {
  let cluster: Cluster;
  let receivers: NotifyReceiver[];
  let first: ClusterNode;
  let notifications: NotifyReceiver;

  beforeAll(async () => {
    const envOf = (id: string, directory: string) => ({
      NOTIFY_SOCKET: join(directory, `${id}.notify`),
      RELOAD_RESULT_FILE: join(directory, `${id}.reload`),
      WATCHDOG_USEC: '2000000',
    });
    cluster = await Cluster.prepare({ backends: 1, envOf });
    receivers = await Promise.all(
      cluster.nodes.map(({ id }) => NotifyReceiver.start(join(cluster.directory, `${id}.notify`))),
    );
    [first, notifications] = [cluster.nodes[0]!, receivers[0]!];
    await cluster.backends[0]!.start();
  });
  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    for (const receiver of receivers) await receiver[Symbol.asyncDispose]();
  });

  /** Sends READY=1 while waiting for the other initial members, which may be started later. */
  async function startBeforePeers(): Promise<void> {
    first.process.start();
    await notifications.waitForLine(READY, START_TIMEOUT_MS);
    await notifications.waitForLine(/^STATUS=.*waiting for n2, n3 to form the cluster/);
    expect(notifications.lines).not.toContain(IN_SERVICE);
    for (const node of cluster.nodes.slice(1)) node.process.start();
    await Promise.all(receivers.map((receiver) => receiver.waitForLine(IN_SERVICE, START_TIMEOUT_MS)));
  }

  /** Sends watchdog keep-alives to the service manager. */
  async function waitForKeepAlives(): Promise<void> {
    const before = notifications.count('WATCHDOG=1');
    await waitFor('two more', () => notifications.count('WATCHDOG=1') >= before + 2);
  }

  /** Notifies the service manager when a reload begins and ends. */
  async function reload(): Promise<void> {
    first.process.signal('SIGHUP');
    await waitFor('the end of the reload', () => notifications.count(READY) === 2);
    expect(notifications.lines).toContain('RELOADING=1');
    expect(notifications.lines.findIndex((line) => line === 'RELOADING=1')).toBeLessThan(
      notifications.lines.lastIndexOf(READY),
    );
  }

  async function reportReloadResults(): Promise<void> {
    const file = join(cluster.directory, `${first.id}.reload`);
    const reloadWith = async (settings: string): Promise<string> => {
      const count = notifications.count(READY);
      writeFileSync(first.settingsFile, settings);
      writeFileSync(file, '');
      first.process.signal('SIGHUP');
      await waitFor('the end of the reload', () => notifications.count(READY) > count);
      return readFileSync(file, 'utf8');
    };
    const valid = readFileSync(first.settingsFile, 'utf8');
    expect(await reloadWith('proxyThreads: [')).toContain('invalid settings');
    expect(await reloadWith(valid)).toBe('ok');
  }

  /** Sends READY=1 after a restart only once the node is in service again. */
  async function restart(): Promise<void> {
    const before = notifications.messages.length;
    await first.process.end('SIGTERM');
    const stop = await waitFor('STOPPING=1', () =>
      notifications.messages.slice(before).find(([line]) => line === 'STOPPING=1'),
    );
    expect(stop).toEqual(['STOPPING=1', expect.stringMatching(/^STATUS=stopping/), expect.stringMatching(/^EXTEND/)]);
    const count = notifications.count(READY);
    first.process.start();
    await waitFor('it to be ready', () => notifications.count(READY) > count, { timeoutMs: START_TIMEOUT_MS });
    expect(await first.isReady()).toBe(true);
  }

  /** Reports in STATUS that a drained node is not in service. */
  async function drain(): Promise<void> {
    await cluster.waitAllListedReady();
    expect((await first.call('PUT', `/v1/members/${first.id}/drain`, { body: {} })).status).toBe(200);
    await notifications.waitForLine('STATUS=not in service: draining');
  }

  it('notifies the service manager of its start, a reload, a restart and a drain', async () => {
    await startBeforePeers();
    await waitForKeepAlives();
    await reload();
    await reportReloadResults();
    await restart();
    await drain();
  });
});
