/** Moves the traffic of a site to new instances of its application. No client may notice it. */
import { expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { WEB_PORT } from '../harness/cluster.ts';
import { cluster } from './deployment-cluster.ts';
import { runTask, site } from './task.ts';

/** Longer than the default interval of health checks. */
const SLOW_BOOT_MS = 6_000;

it('replaces all backends in one change, and stops the previous ones at once', () =>
  runTask(cluster, async (task, b1, b2) => {
    const shop = [await task.application('b3'), await task.application('b4')];
    task.allowLeaving(b1, b2);
    await task.apply(site({ shop }));
    await task.clients.settle();
    await Promise.all([b1.stop(), b2.stop()]);
    await task.waitServedBy(...shop);
  }));

it('gives all backends new addresses in one change, and stops the previous instances at once', () =>
  runTask(cluster, async (task, b1, b2) => {
    const shop = [await task.application('b1'), await task.application('b2')];
    task.allowLeaving(b1, b2);
    await task.apply(site({ shop }));
    await task.clients.settle();
    await Promise.all([b1.stop(), b2.stop()]);
    await task.waitServedBy(...shop);
  }));

it('adds a backend that starts slowly, and uses it only once it is ready', () =>
  runTask(cluster, async (task, b1, b2) => {
    const b3 = await task.application('b3', SLOW_BOOT_MS);
    await task.apply(site({ shop: [b1, b2, b3] }));
    await task.waitServedBy(b1, b2, b3);
  }));

it('adds a server to a running site with `expose`, and keeps the sessions of the others', () =>
  runTask(cluster, async (task, b1, b2) => {
    const b3 = await task.application('b3');
    const document = site({ shop: [b1, b2] });
    const routes = [{ match: { host: '127.0.0.1' }, pool: 'shop' }];
    await task.apply({ ...document, listeners: [{ ...document.listeners[0], routes }] });
    const to = [b1, b2, b3].map(({ address }) => address).join();
    const output = await task.cli('expose', '127.0.0.1', '--to', to, '--http-port', `${WEB_PORT}`, '--output', 'json');
    expect(JSON.parse(output)).toMatchObject({ pool: 'shop', serving: true, problems: [] });
    await task.waitServedBy(b1, b2, b3);
  }));

it('protects a path of a running site, and refuses to give the site a name without that rule', () =>
  runTask(cluster, async (task, b1, b2) => {
    const statuses = () =>
      Promise.all(
        cluster.nodes.map(
          async ({ webPort }) => (await fetch(`http://localhost:${webPort}/admin`, { method: 'HEAD' })).status,
        ),
      );
    const filters = [{ type: 'deny', when: { not: [{ clientIp: ['10.1.0.0/16'] }] } }];
    await task.cli(
      'route',
      'web/admin',
      JSON.stringify({ match: { pathPrefix: '/admin' }, pool: 'shop', filters }),
      '--wait',
      'all',
    );
    expect(new Set(await statuses())).toEqual(new Set([403]));
    const to = `${b1.address},${b2.address}`;
    const exposing = task.cli('expose', 'localhost', '--to', to, '--http-port', `${WEB_PORT}`);
    await expect(exposing).rejects.toThrow('would be served without the access rule');
    expect(new Set(await statuses())).toEqual(new Set([403]));
    await task.cli('delete', 'routes', 'web/admin');
    expect(task.log.at(-1)).toContain('/admin without the deny filter');
  }));

it('switches from blue to green, and rolls back', () =>
  runTask(cluster, async (task, b1, b2) => {
    const green = await task.application('g1');
    const pools = { shop: [b1, b2], green: [green] };
    await task.apply(site(pools));
    await task.expectServedBy(b1, b2);
    const { revision } = await task.api('GET', '/v1/status');
    task.allowLeaving(b1, b2);
    await task.apply(site(pools, 'green'));
    await task.expectServedBy(green);
    await task.clients.waitForTraffic();
    task.allowLeaving(green);
    await task.cli('rollback', String(revision), '--yes');
    await task.expectServedBy(b1, b2);
    await green.stop();
  }));

it('sends some new sessions to a canary, and then all traffic', () =>
  runTask(cluster, async (task, b1, b2) => {
    const canary = await task.application('c1');
    await task.apply(site({ shop: [b1, b2], canary: [canary] }));
    const shift = ['shift', '--from', 'shop', '--to', 'canary', '--guard', '3s', '--steps'];
    await task.cli(...shift, '25');
    for (const backend of [canary, b1, b2]) await waitFor(`a request at ${backend.id}`, () => backend.openCount > 0);
    task.allowLeaving(b1, b2);
    await task.cli(...shift, '100');
    await task.expectServedBy(canary);
    await Promise.all([b1.stop(), b2.stop()]);
  }));
