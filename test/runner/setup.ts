/** Runs before each test file: seeds the property tests, and fails tests whose nodes logged an unexpected incident. */
import { flushCompileCache } from 'node:module';
import { setImmediate as nextTurn } from 'node:timers/promises';
import fc from 'fast-check';
import { afterAll, afterEach, beforeAll, type RunnerTask } from 'vitest';
import { forgetNodeLogs, type IncidentKind, takeIncidents, TEST_SEED } from '@flotilla/shared/testing';
import { workerCpuSeconds } from './cpu-time.ts';
import { saveFailureLogs } from './failure-logs.ts';

const LINE_MAX_CHARS = 2_000;
const LINES_MAX_COUNT = 10;
const DIFF_MAX_CHARS = 4_000;

fc.configureGlobal({ seed: TEST_SEED });

/** The incidents that the last test expected. Its nodes may log more of them until the file's hooks stop the nodes. */
let lastExpected: readonly IncidentKind[] = [];

// This hook is registered first, so it runs after all others have stopped their processes.
const cpuSecondsAtStart = workerCpuSeconds();
// oxlint-disable-next-line no-empty-pattern -- vitest requires destructuring here
afterAll(({}, file) => {
  file.meta.cpuSeconds = workerCpuSeconds() - cpuSecondsAtStart;
});

// In a fresh clone, each other process and thread would strip the types of the same modules until this worker exits.
beforeAll(() => flushCompileCache());

// Hooks run in reverse order, so these two follow the test file's own.
afterEach(async ({ task }) => {
  const errors = await incidentErrors([]);
  const all = [...errorsOf(task), ...errors];
  if (all.length > 0) saveFailureLogs(task.file.name, task.name, all);
  if (errors.length > 0) throw new Error(errors.join('\n'));
});

// oxlint-disable-next-line no-empty-pattern -- vitest requires destructuring here
afterAll(async ({}, file) => {
  const errors = await incidentErrors(lastExpected);
  const all = [...hookErrors(file), ...errors];
  if (all.length > 0) saveFailureLogs(file.name, 'hooks', all);
  forgetNodeLogs();
  if (errors.length > 0) throw new Error(errors.join('\n'));
});

async function incidentErrors(tolerated: readonly IncidentKind[]): Promise<string[]> {
  // Two turns of the event loop include one poll, which reads the lines that are still in pipes.
  await nextTurn();
  await nextTurn();
  const { logged, expected } = takeIncidents();
  lastExpected = expected;
  const unexpected = logged
    .filter(({ kind }) => !expected.includes(kind) && !tolerated.includes(kind))
    .slice(0, LINES_MAX_COUNT)
    .map(({ kind, source, line }) => `unexpected ${kind} in ${source}: ${line.slice(0, LINE_MAX_CHARS)}`);
  const missing = expected
    .filter((kind) => !logged.some((incident) => incident.kind === kind))
    .map((kind) => `expected a ${kind}, but no node logged one`);
  return [...unexpected, ...missing];
}

function errorsOf({ result }: RunnerTask): string[] {
  return (result?.errors ?? []).map(
    ({ message, stack = message, diff = '' }) => `${stack}\n${diff.slice(0, DIFF_MAX_CHARS)}`,
  );
}

function hookErrors(task: RunnerTask): string[] {
  return task.type === 'suite' ? [...errorsOf(task), ...task.tasks.flatMap(hookErrors)] : [];
}

// Test files share their process, so a variable that one of them changes would affect the next.
const environment = { ...process.env };
afterAll(() => {
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
});
