/**
 * Runs the manual of the previous release with today's nodes and command, because its examples are the scripts that people
 * have. The demo also has an app, which no page knows of. Exit codes and effects must be as the manual shows, or be in
 * `differences.ts`.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe } from 'vitest';
import { REPOSITORY } from '../harness/process.ts';
import { hasRelease, PREVIOUS_RELEASE } from '../harness/released-code.ts';
import { read } from '../repo/workspace.ts';
import { DIFFERENCES } from './differences.ts';
import { testPages } from './page-suite.ts';
import { setupOf, type Step, stepsOf } from './page.ts';
import { repeatCommand, runCommand, runStep } from './run.ts';
import type { Shell } from './shell.ts';

const { commit, version } = PREVIOUS_RELEASE;
const DEMO_API = 'http://127.0.0.1:7401/v1';
const APP = {
  app: 'bystander',
  hosts: ['bystander.test'],
  httpPort: 8080,
  routes: [{ respond: { body: 'unharmed' } }],
};

const git = (...args: string[]): string => execFileSync('git', args, { cwd: REPOSITORY, encoding: 'utf8' });

function releasedPages(): Map<string, string> {
  const paths = git('grep', '-l', '<!-- example', commit, '--', 'docs').trim().split('\n');
  return new Map([`${commit}:README.md`, ...paths].map((path) => [path.slice(commit.length + 1), git('show', path)]));
}

/** A page needs no run if today's manual has it in the same form, and runs it in the same way. */
function withoutRepeated(pages: ReadonlyMap<string, string>): Map<string, string> {
  // Today's own pages run without the app, which only those with a demo get here.
  const isClone = (page: string): boolean => existsSync(join(REPOSITORY, page)) && setupOf(read(page)) !== 'demo';
  const current = new Map([...pages.keys()].filter(isClone).map((page) => [page, read(page)]));
  const scriptOf = (markdown = ''): string =>
    JSON.stringify(stepsOf(markdown, 'npm').map((step) => ({ ...expectationOf(step), line: 0 })));
  return new Map([...pages].filter(([page, markdown]) => scriptOf(markdown) !== scriptOf(current.get(page))));
}

/** People read the output of a command, and its wording may change. What a client gets, or a script extracts, is an effect. */
function expectationOf(step: Step): Step {
  if (/^\.\/flotilla [^|]*$/.test(step.command) && step.mode === 'once') return { ...step, output: null };
  if (step.output === null || step.varying.some((source) => source.endsWith('$'))) return step;
  // The app adds routes and lines to lists, and later versions add fields.
  const output = step.output.replaceAll(/^|$/gm, '…').replaceAll(/…(\s*…)+/g, '…');
  return { ...step, output, varying: [...step.varying, String.raw`routes\[\d+\]`] };
}

async function prepare(shell: Shell): Promise<void> {
  await runCommand(shell, `git archive ${commit} examples docs test/manual | tar -x`);
}

async function run(shell: Shell, page: string, markdown: string): Promise<void> {
  const hasDemo = setupOf(markdown) === 'demo';
  const put = `curl -sS --fail-with-body -X PUT -H 'Content-Type: application/json' -d '${JSON.stringify(APP)}'`;
  if (hasDemo) await repeatCommand(shell, `${put} '${DEMO_API}/apps/bystander?takeOver=true&wait=applied'`);
  for (const shown of stepsOf(markdown, 'npm')) {
    const known = DIFFERENCES.find((difference) => difference.page === page && shown.command.includes(difference.step));
    await runStep(shell, { ...expectationOf(shown), ...known?.instead }, `${version}:${page}:${shown.line}`);
  }
  if (hasDemo) await repeatCommand(shell, `curl -fsS ${DEMO_API}/apps/bystander >/dev/null`);
}

const hasHistory = hasRelease(commit);

describe.skipIf(!hasHistory)(`the manual of ${version} with today's command`, () => {
  testPages({ pages: hasHistory ? withoutRepeated(releasedPages()) : new Map([['README.md', '']]), prepare, run });
});
