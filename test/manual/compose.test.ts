/** Runs the pages for Compose as written, on a host that has only Docker, curl and the usual text tools. */
import { execFileSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { expect, it, onTestFinished, type TestContext } from 'vitest';
import { NodeLog, skipUnlessRuns } from '@flotilla/shared/testing';
import { upgradeWithAndWithoutDeadNode } from '../containers/upgrade.ts';
import { REPOSITORY } from '../harness/process.ts';
import type { Step } from './page.ts';
import { runCommand, runPage } from './run.ts';
import { Shell } from './shell.ts';

/** Compose names the project after its directory, so the volumes of the developer's own cluster are not touched. */
const PROJECT = 'flotilla-manual';
/** The names differ, as they do for an unpacked archive, because Compose removes dots and capitals. */
const DIRECTORY = 'Flotilla-.Manual';
const PROGRAMS = 'docker curl cat grep rm sed sort stat uniq';
const PAGE_TIMEOUT_MS = 900_000;
/** This warning is allowed at a first start, because other load on the test machine can cause it. */
const BUSY_MACHINE = /the event loop stalled/;

/** Also removes the containers that a page has added to the project's network. */
function removeProject(project: string): void {
  const script = `docker ps -aq --filter network=${project}_default | xargs -r docker rm --force
    docker compose --project-name ${project} down --volumes --remove-orphans --timeout 1`;
  execFileSync('sh', ['-ec', script], { cwd: REPOSITORY, stdio: 'pipe' });
}

/** Like a fresh clone, the copy has no installed dependencies and no `.env`. */
async function shellInCopy(context: TestContext, project = PROJECT): Promise<Shell> {
  skipUnlessRuns(context, 'Docker with Compose v2', ['docker', 'compose', 'ls']);
  removeProject(project);
  // COMPOSE_PROJECT_NAME would make the page delete the volumes of the developer's own cluster.
  const env = { ...process.env, COMPOSE_PROJECT_NAME: undefined, COMPOSE_FILE: undefined, FLOTILLA_TOKEN: undefined };
  const shell = new Shell({ cwd: tmpdir(), env });
  onTestFinished(async () => {
    await shell[Symbol.asyncDispose]();
    removeProject(project);
  });
  await runCommand(
    shell,
    `cd ${shell.directory} && mkdir ${DIRECTORY} bin && ln -s $(type -P ${PROGRAMS}) bin &&
    git -C '${REPOSITORY}' ls-files --cached --others --exclude-standard |
      tar -c -C '${REPOSITORY}' --ignore-failed-read -T - | tar -x -C ${DIRECTORY} &&
    PATH=$PWD/bin && cd ${DIRECTORY}`,
  );
  return shell;
}

function expectNoWarning(log: string): void {
  const lines = log.split('\n');
  expect(lines.filter((line) => line.includes('"starting node"'))).toHaveLength(3);
  const warnings = lines.filter((line) => /"level":"(warn|error|fatal)"|Warning:/.test(line));
  expect(warnings.filter((line) => !BUSY_MACHINE.test(line))).toEqual([]);
}

it('starts without a warning, and gets the results that the README, docs/deploy.md and docs/compose.md show', {
  timeout: PAGE_TIMEOUT_MS,
}, async (context) => {
  const shell = await shellInCopy(context);
  const logs: string[] = [];
  const afterStep = async ({ command }: Step): Promise<void> => {
    if (/^(docker compose up|deploy\/compose\/upgrade)/.test(command))
      logs.push(await runCommand(shell, 'docker compose logs --no-color'));
  };
  await runPage(shell, 'README.md', { variant: 'compose', afterStep });
  expectNoWarning(logs[0] ?? '');
  await runPage(shell, 'docs/deploy.md', { variant: 'compose' });
  await upgradeWithAndWithoutDeadNode(shell);
  await runPage(shell, 'docs/compose.md', { variant: 'compose', afterStep });
  new NodeLog('containers').append(logs.join(''));
});

it('gets the results that docs/docker.md shows', { timeout: PAGE_TIMEOUT_MS }, async (context) => {
  await runPage(await shellInCopy(context, 'flotilla-example'), 'docs/docker.md', { variant: 'compose' });
});
