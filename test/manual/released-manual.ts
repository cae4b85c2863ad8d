/**
 * Runs the manual of a release against today's nodes, because its examples are the scripts that people have. The demo also
 * has an app, which no page knows of. Exit codes and effects must be as the manual shows, or be in `differences.ts`.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe } from 'vitest';
import { REPOSITORY } from '../harness/process.ts';
import { hasRelease, PREVIOUS_RELEASE, type Release, releasedCode } from '../harness/released-code.ts';
import { read } from '../repo/workspace.ts';
import { DIFFERENCES } from './differences.ts';
import { testPages } from './page-suite.ts';
import { setupOf, type Step, stepsOf } from './page.ts';
import { repeatCommand, runCommand, runStep } from './run.ts';
import type { Shell } from './shell.ts';

/** These commands are a node, or work on its files, so they always belong to the version that the nodes have. */
const OF_NODES = 'demo|node|init|join|restore|recover';
const DEMO_API = 'http://127.0.0.1:7401/v1';
const APP = {
  app: 'bystander',
  hosts: ['bystander.test'],
  httpPort: 8080,
  routes: [{ respond: { body: 'unharmed' } }],
};

const git = (...args: string[]): string => execFileSync('git', args, { cwd: REPOSITORY, encoding: 'utf8' });

function pagesOf({ commit }: Release): Map<string, string> {
  const paths = git('grep', '-l', '<!-- example', commit, '--', 'docs').trim().split('\n');
  return new Map([`${commit}:README.md`, ...paths].map((path) => [path.slice(commit.length + 1), git('show', path)]));
}

/** With today's command, a page needs no run if the next version has it in the same form, and runs it in the same way. */
function withoutRepeated(release: Release): Map<string, string> {
  const pages = pagesOf(release);
  // Today's own pages run without the app, which only those with a demo get here.
  const isClone = (page: string): boolean => existsSync(join(REPOSITORY, page)) && setupOf(read(page)) !== 'demo';
  const last =
    release === PREVIOUS_RELEASE
      ? new Map([...pages.keys()].filter(isClone).map((page) => [page, read(page)]))
      : pagesOf(PREVIOUS_RELEASE);
  const scriptOf = (markdown = ''): string =>
    JSON.stringify(stepsOf(markdown, 'npm').map((step) => ({ ...expectationOf(step), line: 0 })));
  return new Map([...pages].filter(([page, markdown]) => scriptOf(markdown) !== scriptOf(last.get(page))));
}

/** People read the output of a command, and its wording may change. What a client gets, or a script extracts, is an effect. */
function expectationOf(step: Step): Step {
  if (/^\.\/flotilla [^|]*$/.test(step.command) && step.mode === 'once') return { ...step, output: null };
  if (step.output === null || step.varying.some((source) => source.endsWith('$'))) return step;
  // The app adds routes and lines to lists, and later versions add fields.
  const output = step.output.replaceAll(/^|$/gm, '…').replaceAll(/…(\s*…)+/g, '…');
  return { ...step, output, varying: [...step.varying, String.raw`routes\[\d+\]`] };
}

async function useRelease(shell: Shell, { commit }: Release, command: 'released' | 'current'): Promise<void> {
  await runCommand(shell, `git archive ${commit} examples docs test/manual | tar -x`);
  if (command === 'current') return;
  const code = await releasedCode(commit);
  const loader = join(code, '.tools/use-bundles.mjs');
  const node = `node $(test ! -r ${loader} || echo --require=${loader}) ${join(code, 'packages/cli/src/main.ts')}`;
  const line = `case $1 in ${OF_NODES}) ;; *) FLOTILLA_LAUNCHER=$PWD/flotilla exec ${node} "$@" ;; esac`;
  await runCommand(shell, `sed -i '1a ${line}' flotilla`);
}

export function testReleasedManual(release: Release, command: 'released' | 'current'): void {
  const run = async (shell: Shell, page: string, markdown: string): Promise<void> => {
    const hasDemo = setupOf(markdown) === 'demo';
    const put = `curl -sS --fail-with-body -X PUT -H 'Content-Type: application/json' -d '${JSON.stringify(APP)}'`;
    if (hasDemo) await repeatCommand(shell, `${put} '${DEMO_API}/apps/bystander?takeOver=true&wait=applied'`);
    const differences = DIFFERENCES.filter(
      (known) => known.page === page && known.versions.includes(release.version) && (known.with ?? command) === command,
    );
    for (const shown of stepsOf(markdown, 'npm')) {
      const known = differences.find(({ step }) => shown.command.includes(step));
      await runStep(shell, { ...expectationOf(shown), ...known?.instead }, `${release.version}:${page}:${shown.line}`);
    }
    if (hasDemo) await repeatCommand(shell, `curl -fsS ${DEMO_API}/apps/bystander >/dev/null`);
  };
  const isKnown = hasRelease(release.commit);
  describe.skipIf(!isKnown)(
    `the manual of ${release.version} with ${command === 'current' ? "today's" : 'its own'} command`,
    () => {
      const choose = command === 'current' ? withoutRepeated : pagesOf;
      const pages = isKnown ? choose(release) : new Map([['README.md', '']]);
      testPages({ pages, prepare: (shell) => useRelease(shell, release, command), run });
    },
  );
}
