/** Runs the pages that need only a clone. The pages for Compose run in `compose.test.ts`. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll, it, onTestFinished, type TestContext } from 'vitest';
import { NodeLog, skipUnlessRuns } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';
import { filesBelow, read } from '../repo/workspace.ts';
import { setupOf } from './page.ts';
import { runCommand, runPage, startDemo } from './run.ts';
import { Shell } from './shell.ts';

/** Each page has the ports to itself, and no process outlives its shell. */
const NAMESPACES = ['unshare', '--net', '--pid', '--mount-proc', '--kill-child'] as const;

/** Inside the overlay, the cache would be lost after each page, and compiling is most of the cost of a start. */
const NODE_COMPILE_CACHE = mkdtempSync(join(tmpdir(), 'flotilla-compiled-'));
afterAll(() => rmSync(NODE_COMPILE_CACHE, { recursive: true, force: true, maxRetries: 10 }));

/**
 * With autogroups (sched(7)), Linux gives each process of a demo as much CPU time as all other tests together, which
 * would starve those. This niceness triples their share while the pages run.
 */
const OTHER_TESTS_NICENESS = -5;
beforeAll(() => setGroupNiceness(OTHER_TESTS_NICENESS));
afterAll(() => setGroupNiceness(0));

function setGroupNiceness(niceness: number): void {
  try {
    writeFileSync('/proc/self/autogroup', String(niceness));
  } catch {
    // The kernel has no autogroups, or the user is not root and the pages are skipped.
  }
}

/** An overlay keeps the files that a page writes out of the clone, and hides the data of the developer's own demo. */
async function shellInClone(context: TestContext): Promise<Shell> {
  skipUnlessRuns(context, 'root, namespaces and curl', [...NAMESPACES, 'curl', '--version']);
  const PATH = [dirname(process.execPath), process.env['PATH']].join(delimiter);
  const shell = new Shell({ cwd: REPOSITORY, wrapper: NAMESPACES, env: { ...process.env, PATH, NODE_COMPILE_CACHE } });
  onTestFinished(() => shell[Symbol.asyncDispose]());
  const layers = `${shell.directory}/layers`;
  await runCommand(
    shell,
    `ip link set lo up && mkdir ${layers} && mount -t tmpfs layers ${layers} && mkdir ${layers}/{upper,work} &&
    mount -t overlay -o "lowerdir=$PWD,upperdir=${layers}/upper,workdir=${layers}/work" clone "$PWD" &&
    cd "$PWD" && rm -rf .flotilla`,
  );
  return shell;
}

/**
 * A reader's CLI may be set up for a real cluster, which examples must not change. The tests preset an unused port in
 * its place, so a page fails unless it selects the demo first.
 */
const OTHER_CLUSTER = 'export FLOTILLA_SERVER=127.0.0.1:7399';

const PAGES = filesBelow('docs').filter((path) => path.endsWith('.md') && setupOf(read(path)) !== null);

it.for(['README.md', ...PAGES])('gets the results that %s shows from its commands', async (page, context) => {
  const shell = await shellInClone(context);
  const needsDemo = setupOf(read(page)) === 'demo';
  if (needsDemo || /^\$ .*npm start$/m.test(read(page))) await runCommand(shell, OTHER_CLUSTER);
  if (needsDemo) await startDemo(shell);
  await runPage(shell, page, { variant: 'npm' });
  new NodeLog('demo').append(
    await runCommand(shell, `find '${REPOSITORY}' -maxdepth 2 -path '*/.flotilla/n?.log' -exec cat {} +`),
  );
});
