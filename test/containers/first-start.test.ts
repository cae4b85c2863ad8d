/** Tests the log that a new user of Compose sees. It runs alone, because nodes rightly warn about a slow disk or peer. */
import { expect, it } from 'vitest';
import { shellInCopy } from '../manual/compose-host.ts';
import { runCommand } from '../manual/run.ts';

/** This warning is allowed at a first start, because other load on the test machine can cause it. */
const BUSY_MACHINE = /the event loop stalled/;

it('starts without a warning', async (context) => {
  const shell = await shellInCopy(context);
  await runCommand(shell, 'docker compose up --build --detach --wait');
  const log = await runCommand(shell, 'docker compose logs --no-color');
  const lines = log.split('\n');
  expect(lines.filter((line) => line.includes('"starting node"'))).toHaveLength(3);
  const warnings = lines.filter((line) => /"level":"(warn|error|fatal)"|Warning:/.test(line));
  expect(warnings.filter((line) => !BUSY_MACHINE.test(line))).toEqual([]);
});
