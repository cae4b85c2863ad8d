/** Keeps the configuration of a site in Git, while a colleague changes the cluster directly. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { cluster } from './deployment-cluster.ts';
import { runTask, site } from './task.ts';

it("reverts a commit after a colleague's change, and keeps that change", () =>
  runTask(cluster, async (task, b1, b2) => {
    const file = join(cluster.directory, 'cluster.yaml');
    const deploy = (commit: string, text: string) => {
      writeFileSync(file, text);
      return task.cli('apply', '--yes', '--merge', '--commit', commit, file);
    };
    const saved = await task.cli('get', 'config');
    const b3 = await task.application('b3');
    await task.api('PUT', '/v1/config', site({ shop: [b1, b2, b3] }));
    await task.waitServedBy(b1, b2, b3);
    task.allowLeaving(b1);
    await deploy('aaaaaaa', saved.replace(/(id: b1[^]*?weight:) 100/, '$1 0'));
    await task.expectServedBy(b2, b3);
    await deploy('bbbbbbb', saved);
    await task.expectServedBy(b1, b2, b3);
  }));
