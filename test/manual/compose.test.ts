/** Runs the pages for Compose as written, on a host that has only Docker, curl and the usual text tools. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { NodeLog } from '@flotilla/shared/testing';
// As a separate file, this suite would run beside these pages, and their nodes would see each other's containers.
import '../containers/docker-provider.suite.ts';
import { upgradeWithAndWithoutDeadNode } from '../containers/upgrade.ts';
import { DIRECTORY, ENV, shellInCopy } from './compose-host.ts';
import type { Step } from './page.ts';
import { demoSteps, runCommand, runPage, startDemo } from './run.ts';
import { Shell } from './shell.ts';

const PAGE_TIMEOUT_MS = 900_000;
const TASK_PAGES = ['health-checks', 'load-balancing', 'sticky-sessions', 'configuration'];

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

it('gets the results that the README, docs/deploy.md and docs/compose.md show', {
  timeout: PAGE_TIMEOUT_MS,
}, async (context) => {
  const shell = await shellInCopy(context);
  const logs: string[] = [];
  const afterStep = async ({ command }: Step): Promise<void> => {
    if (/^(docker compose up|deploy\/compose\/upgrade)/.test(command))
      logs.push(await runCommand(shell, 'docker compose logs --no-color'));
  };
  await runPage(shell, 'README.md', { variant: 'compose', afterStep });
  await runPage(shell, 'docs/deploy.md', { variant: 'compose' });
  await upgradeWithAndWithoutDeadNode(shell);
  await runPage(shell, 'docs/compose.md', { variant: 'compose', afterStep });
  new NodeLog('containers').append(logs.join(''));
});

it('gets the results that docs/docker.md shows', { timeout: PAGE_TIMEOUT_MS }, async (context) => {
  await runPage(await shellInCopy(context, 'flotilla-example'), 'docs/docker.md', { variant: 'compose' });
});
