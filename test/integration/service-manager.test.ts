/**
 * Story: systemd, in whose place a socket listens, starts three nodes, asks them to read their settings again, and stops them. It hears
 * what it needs to know, and nothing too early. With a real systemd: test/packaging/debian-package.test.ts.
 */
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canReceive, NotifyReceiver } from '@flotilla/node/testing';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';

const READY = 'READY=1';
const IN_SERVICE = 'STATUS=in service';
/** On a machine that is busy with other tests. */
const STARTED_WITHIN_MS = 80_000;

describe.skipIf(!canReceive)('a node under a service manager', () => {
  let cluster: Cluster;
  let receivers: NotifyReceiver[];
  let first: ClusterNode;
  let heard: NotifyReceiver;

  beforeAll(async () => {
    const envOf = (id: string, directory: string) => ({
      NOTIFY_SOCKET: join(directory, `${id}.notify`),
      WATCHDOG_USEC: '2000000',
    });
    cluster = await Cluster.prepare({ backends: 1, envOf });
    receivers = await Promise.all(
      cluster.nodes.map(({ id }) => NotifyReceiver.start(join(cluster.directory, `${id}.notify`))),
    );
    [first, heard] = [cluster.nodes[0]!, receivers[0]!];
    await cluster.backends[0]!.start();
  });
  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    for (const receiver of receivers) await receiver[Symbol.asyncDispose]();
  });

  it('counts as started while it waits for the other first members, which may be started after it', async () => {
    first.process.start();
    await heard.waitForLine(READY, STARTED_WITHIN_MS);
    await heard.waitForLine(/^STATUS=.*waiting for n2, n3 to form the cluster/);
    expect(heard.lines).not.toContain(IN_SERVICE);
    for (const node of cluster.nodes.slice(1)) node.process.start();
    await Promise.all(receivers.map((receiver) => receiver.waitForLine(IN_SERVICE, STARTED_WITHIN_MS)));
  });

  it('gives signs of life', async () => {
    const before = heard.count('WATCHDOG=1');
    await waitFor('two more', () => heard.count('WATCHDOG=1') >= before + 2);
  });

  it('says when a reload begins and ends', async () => {
    first.process.signal('SIGHUP');
    await waitFor('the end of the reload', () => heard.count(READY) === 2);
    expect(heard.lines).toContain('RELOADING=1');
    expect(heard.lines.findIndex((line) => line === 'RELOADING=1')).toBeLessThan(heard.lines.lastIndexOf(READY));
  });

  it('is ready after a restart when it is in service again, not before', async () => {
    const before = heard.messages.length;
    await first.process.end('SIGTERM');
    const stop = heard.messages.slice(before).find(([line]) => line === 'STOPPING=1');
    expect(stop).toEqual(['STOPPING=1', expect.stringMatching(/^STATUS=stopping/), expect.stringMatching(/^EXTEND/)]);
    const count = heard.count(READY);
    first.process.start();
    await waitFor('it to be ready', () => heard.count(READY) > count, { timeoutMs: STARTED_WITHIN_MS });
    expect(await first.isReady()).toBe(true);
  });

  it('hears of a drained node that it runs, and why it serves nobody', async () => {
    await first.call('PUT', `/v1/members/${first.id}/drain`, { body: {} });
    await heard.waitForLine('STATUS=not in service: draining');
  });
});
