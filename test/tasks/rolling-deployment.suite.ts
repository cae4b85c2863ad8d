/** Deploys an application to the backends of a pool, one after the other. No client may notice it. */
import { expect, it } from 'vitest';
import { cluster } from './deployment-cluster.ts';
import { runTask, type Task } from './task.ts';

/** The default health checks would fail twice in this time, which marks a backend as down. */
const LONG_RESTART_MS = 11_000;
const SHORT_RESTART_MS = 500;
const BOOT_MS = 1_500;

const SET_STATE = {
  CLI: (task: Task, id: string, state: string) => task.cli(state === 'enabled' ? 'undrain' : state, `shop/${id}`),
  API: (task: Task, id: string, state: string) => task.api('PATCH', `/v1/pools/shop/backends/${id}`, { state }),
};

it.each(['CLI', 'API'] as const)('deploys through the %s with a script that does not wait for health checks', (way) =>
  runTask(cluster, async (task, b1, b2) => {
    for (const [backend, other] of [
      [b1, b2],
      [b2, b1],
    ] as const) {
      task.allowLeaving(backend);
      await SET_STATE[way](task, backend.id, 'maintenance');
      await task.expectServedBy(other);
      await backend.restart(backend === b1 ? LONG_RESTART_MS : SHORT_RESTART_MS);
      await SET_STATE[way](task, backend.id, 'enabled');
    }
    await task.waitServedBy(b1, b2);
  }),
);

it('deploys with --wait, which returns only when a backend is idle or in use again', () =>
  runTask(cluster, async (task, b1, b2) => {
    for (const backend of [b1, b2]) {
      task.allowLeaving(backend);
      await task.cli('maintenance', `shop/${backend.id}`, '--wait');
      expect(backend.openCount).toBe(0);
      await backend.kill();
      await backend.start(BOOT_MS);
      await task.cli('undrain', `shop/${backend.id}`, '--wait');
      await task.expectServedBy(b1, b2);
    }
  }));

it.each(['stays', 'dies'])('runs `flotilla deploy` on idle backends while the leader %s', (fate) =>
  runTask(cluster, async (task, b1, b2) => {
    const deployed: unknown[] = [];
    const script = await task.script(async (env) => {
      const [backend, other] = env['FLOTILLA_BACKEND_ADDRESS'] === b1.address ? [b1, b2] : [b2, b1];
      expect(backend.openCount).toBe(0);
      await backend.kill();
      await task.expectServedBy(other);
      if (fate === 'dies' && deployed.length === 0) await task.killNode(await cluster.leader());
      if (deployed.length === 0) task.allowLeaving(other);
      await backend.start(BOOT_MS);
      deployed.push(env['FLOTILLA_BACKEND']);
    });
    task.allowLeaving(b1);
    // The sessions never end, so each drain takes its whole time.
    await task.cli('deploy', 'shop', '--drain-timeout', '3s', '--', ...script);
    await task.expectServedBy(b1, b2);
    expect(deployed).toEqual(['b1', 'b2']);
  }),
);

it('deploys with a script while a node dies and returns with outdated states of the backends', () =>
  runTask(cluster, async (task, b1, b2) => {
    const leader = await cluster.leader();
    task.allowLeaving(b1);
    await task.cli('maintenance', 'shop/b1');
    await task.expectServedBy(b2);
    await task.killNode(leader);
    await b1.restart(SHORT_RESTART_MS);
    await task.cli('undrain', 'shop/b1');
    task.allowLeaving(b2);
    await task.cli('maintenance', 'shop/b2');
    await task.expectServedBy(b1);
    await b2.stop();
    await task.startNode(leader);
    await task.expectServedBy(b1);
    await b2.start();
    await task.cli('undrain', 'shop/b2');
    await task.waitServedBy(b1, b2);
  }));
