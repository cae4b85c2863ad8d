/** Runs the pages for Compose as written, on a host that has only Docker, curl and the usual text tools. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, type TestContext } from 'vitest';
import { NodeLog, skipUnlessRuns } from '@flotilla/shared/testing';
// As a separate file, this suite would run beside these pages, and their nodes would see each other's containers.
import '../containers/docker-provider.suite.ts';
import { upgradeWithAndWithoutDeadNode } from '../containers/upgrade.ts';
import { REPOSITORY } from '../harness/process.ts';
import type { Step } from './page.ts';
import { demoSteps, runCommand, runPage, startDemo } from './run.ts';
import { Shell } from './shell.ts';

/** Compose names the project after its directory, so the volumes of the developer's own cluster are not touched. */
const PROJECT = 'flotilla-manual';
/** The names differ, as they do for an unpacked archive, because Compose removes dots and capitals. */
const DIRECTORY = 'Flotilla-.Manual';
const PROGRAMS = 'docker curl cat grep rm sed sort stat uniq';
const PAGE_TIMEOUT_MS = 900_000;
/** This warning is allowed at a first start, because other load on the test machine can cause it. */
const BUSY_MACHINE = /the event loop stalled/;
const TASK_PAGES = ['health-checks', 'load-balancing', 'sticky-sessions', 'configuration'];
/** COMPOSE_PROJECT_NAME would make a page delete the volumes of the developer's own cluster. */
const ENV = { ...process.env, COMPOSE_PROJECT_NAME: undefined, COMPOSE_FILE: undefined, FLOTILLA_TOKEN: undefined };

/** Also removes the containers that a page has added to the project's network. */
function removeProject(project: string): void {
  const script = `docker ps -aq --filter network=${project}_default | xargs -r docker rm --force
    docker compose --project-name ${project} --profile demo down --volumes --remove-orphans --timeout 1`;
  execFileSync('sh', ['-ec', script], { cwd: REPOSITORY, stdio: 'pipe' });
}

/** Like a fresh clone, the copy has no installed dependencies and no `.env`. */
async function shellInCopy(context: TestContext, project = PROJECT): Promise<Shell> {
  skipUnlessRuns(context, 'Docker with Compose v2', ['docker', 'compose', 'ls']);
  removeProject(project);
  const shell = new Shell({ cwd: tmpdir(), env: ENV });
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

it('gets the results that the task pages show in the demo container', { timeout: PAGE_TIMEOUT_MS }, async (context) => {
  const host = await shellInCopy(context);
  const parentDirectory = host.directory;
  const cwd = join(parentDirectory, DIRECTORY);
  const services = { demo: { volumes: [`${parentDirectory}:${parentDirectory}`] } };
  writeFileSync(join(cwd, 'docker-compose.override.yml'), JSON.stringify({ services }));
  const [create, enter, remove] = demoSteps('With Docker Compose', 'compose').map(({ command }) => command);
  const wrapper = enter!.replace(/ bash$/, '').split(' ');
  for (const page of TASK_PAGES) {
    // Even a build from the cache takes seconds.
    await runCommand(host, page === TASK_PAGES[0] ? create! : create!.replace(' --build', ''));
    try {
      await using shell = new Shell({ cwd, env: ENV, wrapper, parentDirectory });
      await startDemo(shell, 'npm start');
      await runPage(shell, `docs/${page}.md`, { variant: 'npm' });
      new NodeLog('demo').append(await runCommand(shell, 'cat .flotilla/n?.log'));
    } finally {
      await runCommand(host, remove!);
    }
  }
});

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
