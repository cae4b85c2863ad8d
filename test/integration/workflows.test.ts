/** Checks the GitHub workflows with actionlint, and that they only call the repository's scripts, with minimal access. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { filesBelow, read, root } from '../repo/workspace.ts';

const ACTIONLINT = join(process.env['FLOTILLA_TEST_KUBERNETES'] || join(root, '.tools/kubernetes'), 'bin/actionlint');
const WORKFLOWS = filesBelow('.github/workflows');
const COMMAND = /^(?:sudo env \S+ )?(?:npm (?:run )?(?<script>[\w:]+)|(?<path>\.ci\/[\w-]+))(?: [^\n;&|]*)?$/;

/** The steps that need write access. Their jobs may only fetch files besides, so that no dependency gets that access. */
const PUBLISHERS = new Map<string, object>([
  ['actions/deploy-pages', { pages: 'write', 'id-token': 'write' }],
  ['.ci/publish', { contents: 'read', packages: 'write' }],
]);
const FETCHERS = ['actions/checkout', 'actions/download-artifact'];

interface Job {
  readonly if?: string;
  readonly permissions?: unknown;
  readonly steps: { readonly run?: string; readonly uses?: string }[];
}

interface Workflow {
  readonly permissions?: unknown;
  readonly jobs: Record<string, Job>;
}

test('passes actionlint for all workflows', ({ skip }) => {
  skip(!existsSync(ACTIONLINT), 'actionlint is not installed; .ci/run installs it');
  expect(WORKFLOWS).not.toEqual([]);
  const { status, stdout, stderr } = spawnSync(ACTIONLINT, WORKFLOWS, { cwd: root, encoding: 'utf8' });
  expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: '' });
});

test.each(WORKFLOWS)('runs only existing scripts, with minimal access, in %s', (file) => {
  const { permissions, jobs } = parse(read(file)) as Workflow;
  const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };
  expect(permissions).toEqual({ contents: 'read' });
  for (const job of Object.values(jobs)) {
    const names = job.steps.map(({ run, uses }) => (run ?? uses)?.split(/[ @]/)[0] ?? '');
    expect(job.permissions).toEqual(PUBLISHERS.get(names.filter((name) => !FETCHERS.includes(name)).join()));
    for (const command of job.steps.flatMap(({ run }) => run ?? [])) {
      const { script = '', path } = COMMAND.exec(command)?.groups ?? {};
      expect(path === undefined ? script in scripts : existsSync(join(root, path)), command).toBe(true);
    }
  }
});

test.each([
  ['.ci/run', "vars.CI_RUNNER != ''"],
  ['actions/deploy-pages', "vars.PUBLISH_SITE == 'true'"],
])('skips %s in a repository that is not set up for it', (step, condition) => {
  const jobs = WORKFLOWS.flatMap((file) => Object.values((parse(read(file)) as Workflow).jobs));
  const users = jobs.filter(({ steps }) => steps.some(({ run, uses }) => (run ?? uses)?.includes(step)));
  expect(users.map((job) => job.if)).toEqual([condition]);
});
