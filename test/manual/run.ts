/** Runs the commands of a page in order, and fails at the first one whose exit code or output differs from the page. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { REPOSITORY } from '../harness/process.ts';
import { matchesOutput } from './output.ts';
import { type Step, stepsOf, type Variant } from './page.ts';
import type { Result, Shell } from './shell.ts';

/** A command may build an image on a busy machine. */
const COMMAND_TIMEOUT_MS = 600_000;
const WAIT_MS = 90_000;
const POLL_MS = 20;
/** The pause before a command is repeated. It is longer for the CLI, which would otherwise keep half a core busy. */
const REPEAT_MS = 500;
const REPEAT_CLI_MS = 2_000;
const OWN_STEP = { line: 0, exitCode: 0, varying: [] };

export interface RunOptions {
  readonly variant: Variant;
  /** How long a step may take to show its output, if it is repeated or keeps running. */
  readonly waitMs?: number;
  /** Checks what the page promises without showing it. */
  readonly afterStep?: (step: Step) => Promise<void>;
}

export async function runPage(shell: Shell, page: string, options: RunOptions): Promise<void> {
  const steps = stepsOf(readFileSync(resolve(REPOSITORY, page), 'utf8'), options.variant);
  if (steps.length === 0) throw new Error(`${page} has no commands`);
  for (const step of steps) {
    await runStep(shell, step, `${page}:${step.line}`, options.waitMs);
    await options.afterStep?.(step);
  }
}

/** Runs a command that is not on a page, and returns its output. It must succeed. */
export function runCommand(shell: Shell, command: string): Promise<string> {
  return runStep(shell, { ...OWN_STEP, command, output: null, mode: 'once' }, 'test');
}

/** Repeats a command that is not on a page until it succeeds, with this output if one is given. */
export function repeatCommand(shell: Shell, command: string, output: string | null = null): Promise<string> {
  return runStep(shell, { ...OWN_STEP, command, output, mode: 'eventually' }, 'test');
}

/** Starts the demo, waits for it, and selects it. */
export async function startDemo(shell: Shell, start = './flotilla demo'): Promise<void> {
  await runStep(shell, { ...OWN_STEP, command: start, output: '… Dashboard: …', mode: 'terminal' }, 'setup');
  await waitForDemo(shell);
  await selectDemo(shell);
}

/** Waits until all nodes are ready and all backends are up. */
export async function waitForDemo(shell: Shell): Promise<void> {
  const command = `curl -fs 'http://127.0.0.1:740[1-3]/{ready,v1/health}' | grep -oE '"(ready":true|verdict":"up")' | wc -l`;
  await repeatCommand(shell, command, '12');
}

/** Sets FLOTILLA_SERVER as the manual tells its reader to. */
export async function selectDemo(shell: Shell): Promise<void> {
  for (const step of demoSteps('A fresh demo', 'npm')) await runStep(shell, step, 'docs/demo.md#a-fresh-demo');
}

/** Returns the steps of docs/demo.md between a heading and the next one. */
export function demoSteps(heading: string, variant: Variant): Step[] {
  const sections = readFileSync(resolve(REPOSITORY, 'docs/demo.md'), 'utf8').split(/^#+ /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`docs/demo.md has no heading "${heading}"`);
  return stepsOf(section, variant);
}

export async function runStep(shell: Shell, step: Step, location: string, waitMs = WAIT_MS): Promise<string> {
  const isInBackground = step.mode === 'terminal';
  const deadlineMs = performance.now() + (step.mode === 'once' ? COMMAND_TIMEOUT_MS : waitMs);
  let read = shell.start(step.command, isInBackground);
  let finished: Result | undefined;
  for (;;) {
    await sleep(POLL_MS);
    const result = read();
    if (isExpected(step, result)) return result.output;
    if (result.exitCode !== null) finished = result;
    if (performance.now() > deadlineMs || (finished !== undefined && step.mode !== 'eventually'))
      throw new Error(describeFailure(step, finished ?? result, location));
    if (result.exitCode === null) continue;
    await sleep(step.command.includes('./flotilla ') ? REPEAT_CLI_MS : REPEAT_MS);
    read = shell.start(step.command, isInBackground);
  }
}

const expectedExitCode = ({ mode, exitCode }: Step): number | null => (mode === 'terminal' ? null : exitCode);

function isExpected(step: Step, { exitCode, output }: Result): boolean {
  if (exitCode !== expectedExitCode(step)) return false;
  return step.output === null || matchesOutput(step.output, output, step.varying);
}

function describeFailure(step: Step, result: Result, location: string): string {
  const state = (code: number | null): string => (code === null ? 'still running' : `exit code ${code}`);
  return [
    `${location}: ${step.command}`,
    `--- actual (${state(result.exitCode)})`,
    result.output,
    `--- expected (${state(expectedExitCode(step))})`,
    step.output ?? '…',
  ].join('\n');
}
