/** Tests that concurrent test processes get separate ports. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { freePorts } from './ports.ts';

const COUNT = 150;

it('gives another process none of the ports that this process has received but not yet bound', async () => {
  const own = await freePorts(COUNT);
  const script = `
    import { freePorts } from '${import.meta.resolve('./ports.ts')}';
    console.log(JSON.stringify(await freePorts(${COUNT})));`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script]);
  expect(new Set([...own, ...(JSON.parse(stdout) as number[])]).size).toBe(2 * COUNT);
});
