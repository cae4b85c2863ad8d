/** Tests the command as the first process of a container, for which signals have no default action. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';

const NAMESPACES = ['--net', '--pid', '--mount-proc', '--kill-child'] as const;

it('exits on a SIGTERM that arrives while its code loads', async (context) => {
  skipUnlessRuns(context, 'root and namespaces', ['unshare', ...NAMESPACES, 'true']);
  // Replaces the first module that the entry point imports with one that sends the signal and is slow to load.
  const source = `process.kill(1, 'SIGTERM');
    await new Promise(() => setTimeout(process.exit, 10_000));
    export let backendCommand, nodeCommand;`;
  const hook = `import { registerHooks } from 'node:module';
    const slow = { format: 'module', shortCircuit: true, source: ${JSON.stringify(source)} };
    registerHooks({ load: (url, context, next) => (url.endsWith('operations/node.ts') ? slow : next(url, context)) });`;
  const node = [process.execPath, '--import', `data:text/javascript,${encodeURIComponent(hook)}`];
  const args = [...NAMESPACES, ...node, join(REPOSITORY, 'packages/cli/src/main.ts'), '--version'];
  const env = { PATH: process.env['PATH'] };
  await expect(promisify(execFile)('unshare', args, { env })).rejects.toMatchObject({ code: 143 });
});
