/** Defines a test for each page of a manual that needs only a clone. Each runs in namespaces of its own. */
import { writeFileSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { afterAll, beforeAll, describe, it, onTestFailed, onTestFinished, type TestContext } from 'vitest';
import { NodeLog, skipUnlessRuns } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';
import { setupOf } from './page.ts';
import { runCommand, selectDemo, startDemo } from './run.ts';
import { canShareDemo, needsFreshDemo, SharedDemo } from './shared-demo.ts';
import { Shell } from './shell.ts';

export interface Manual {
  /** The text of each page, by its path. */
  readonly pages: ReadonlyMap<string, string>;
  /** Changes the clone in which a page runs. */
  prepare?(shell: Shell): Promise<void>;
  run(shell: Shell, page: string, markdown: string): Promise<void>;
}

const OWN_NETWORK = ['unshare', '--net'] as const;
/** No process outlives its shell. */
const OWN_PROCESSES = ['unshare', '--pid', '--mount-proc', '--kill-child'] as const;

/**
 * With autogroups (sched(7)), Linux gives each process of a demo as much CPU time as all other tests together, which
 * would starve those. This niceness triples their share while the pages run.
 */
const OTHER_TESTS_NICENESS = -5;

function setGroupNiceness(niceness: number): void {
  try {
    writeFileSync('/proc/self/autogroup', String(niceness));
  } catch {
    // The kernel has no autogroups, or the user is not root and the pages are skipped.
  }
}

function openShell(context: TestContext, network: readonly string[] = OWN_NETWORK): Shell {
  skipUnlessRuns(context, 'root, namespaces and curl', [...OWN_NETWORK, ...OWN_PROCESSES, 'curl', '--version']);
  const PATH = [dirname(process.execPath), process.env['PATH']].join(delimiter);
  return new Shell({ cwd: REPOSITORY, wrapper: [...network, ...OWN_PROCESSES], env: { ...process.env, PATH } });
}

/**
 * An overlay keeps the files that a page writes out of the clone, and hides the data of the developer's own demo. The
 * compile cache bypasses it, so that its entries outlast the page.
 */
async function enterClone(shell: Shell): Promise<void> {
  const layers = `${shell.directory}/layers`;
  await runCommand(
    shell,
    `ip link set lo up && mkdir ${layers} && mount -t tmpfs layers ${layers} && mkdir ${layers}/{upper,work} &&
    export NODE_COMPILE_CACHE=${layers}/cache && mkdir -p .tools/compile-cache $NODE_COMPILE_CACHE &&
    mount --bind .tools/compile-cache $NODE_COMPILE_CACHE &&
    mount -t overlay -o "lowerdir=$PWD,upperdir=${layers}/upper,workdir=${layers}/work" clone "$PWD" &&
    cd "$PWD" && rm -rf .flotilla`,
  );
}

async function shellForPage(context: TestContext, network?: readonly string[]): Promise<Shell> {
  const shell = openShell(context, network);
  onTestFinished(() => shell[Symbol.asyncDispose]());
  await enterClone(shell);
  return shell;
}

async function checkNodeLogs(shell: Shell): Promise<void> {
  new NodeLog('demo').append(
    await runCommand(shell, `find '${REPOSITORY}' -maxdepth 2 -path '*/.flotilla/n?.log' -exec cat {} +`),
  );
}

/**
 * A reader's CLI may be set up for a real cluster, which examples must not change. The tests preset an unused port in
 * its place, so a page fails unless it selects the demo first.
 */
const OTHER_CLUSTER = 'export FLOTILLA_SERVER=127.0.0.1:7399';

export function testPages(manual: Manual): void {
  const read = (page: string): string => manual.pages.get(page) ?? '';
  const pages = [...manual.pages.keys()].filter((page) => page === 'README.md' || setupOf(read(page)) !== null);
  // The pages that need no fresh demo come last, and run on what the previous ones of their kind have left.
  const sharing = pages
    .filter((page) => setupOf(read(page)) === 'demo' && canShareDemo(read(page)))
    .toSorted((a, b) => Number(needsFreshDemo(read(b))) - Number(needsFreshDemo(read(a))));
  beforeAll(() => setGroupNiceness(OTHER_TESTS_NICENESS));
  afterAll(() => setGroupNiceness(0));

  describe('on a shared demo', () => {
    let demo: SharedDemo | undefined;
    const stopDemo = async (): Promise<void> => {
      const stopped = demo?.shell[Symbol.asyncDispose]();
      demo = undefined;
      await stopped;
    };
    afterAll(stopDemo);

    it.for(sharing)('gets the results that %s shows from its commands', async (page, context) => {
      onTestFailed(stopDemo);
      if (demo === undefined) {
        demo = new SharedDemo(openShell(context));
        await enterClone(demo.shell);
      }
      await demo.prepareFor(read(page));
      // The page shares only the network with the demo, so its files, variables and processes end with it.
      const shell = await shellForPage(context, ['nsenter', '--net', `--target=${demo.shell.pid}`]);
      await manual.prepare?.(shell);
      await runCommand(shell, `mkdir .flotilla && ${OTHER_CLUSTER}`);
      await selectDemo(shell);
      await manual.run(shell, page, read(page));
      await checkNodeLogs(demo.shell);
    });
  });

  const others = pages.filter((page) => !sharing.includes(page));
  it.for(others)('gets the results that %s shows from its commands', async (page, context) => {
    const shell = await shellForPage(context);
    await manual.prepare?.(shell);
    const needsDemo = setupOf(read(page)) === 'demo';
    if (needsDemo || /^\$ .*npm start$/m.test(read(page))) await runCommand(shell, OTHER_CLUSTER);
    if (needsDemo) await startDemo(shell);
    await manual.run(shell, page, read(page));
    await checkNodeLogs(shell);
  });
}
