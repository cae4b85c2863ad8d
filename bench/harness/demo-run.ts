/** Starts and stops the demo cluster (three nodes and three backends) on ports reserved for benchmarks. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { waitFor } from '@flotilla/shared/testing';
import type { Testbed } from './testbed.ts';

export const REPOSITORY = fileURLToPath(new URL('../../', import.meta.url));
export const LAUNCHER = fileURLToPath(new URL('../../flotilla', import.meta.url));
export const NUMBERS = [1, 2, 3];
const SHIFT = 4_000;
const SHIFT_PER_SLOT = 10;
/** A script for wrk that keeps changing the weight of a backend. */
export const WEIGHT_CHANGES = `local n = 0
request = function()
  n = n % 1000 + 1
  return wrk.format("PATCH", "/v1/pools/api/backends/b1", {["Content-Type"] = "application/json"}, '{"weight":' .. n .. '}')
end
`;

export interface DemoRun {
  readonly child: ChildProcess;
  readonly data: string;
  readonly readyMs: number;
}

export const api = (number: number): string => `http://127.0.0.1:${7400 + SHIFT + number}`;
const webPort = (number: number): number => 8080 + SHIFT + number;

/** `env` can hold `FLOTILLA_…` settings, which apply to all three nodes. */
export async function startDemo(data: string, env: Readonly<Record<string, string>> = {}): Promise<DemoRun> {
  const startedMs = performance.now();
  const child = spawn(LAUNCHER, ['demo', '--data-dir', data, '--port-offset', String(SHIFT)], {
    cwd: REPOSITORY,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  child.once('exit', (code) => {
    if (code !== 0) throw new Error(`the demo ended with exit code ${code}`);
  });
  await waitFor('three ready nodes', () => allReady(), { timeoutMs: 60_000 });
  return { child, data, readyMs: performance.now() - startedMs };
}

export interface Demo {
  readonly pid: number;
  readonly nodePids: readonly number[];
  readonly api: typeof api;
}

/** Starts the demo of any launcher on all CPUs, until the testbed closes. Demos that run together need distinct slots. */
export async function addDemo(testbed: Testbed, launcher: string, slot: number): Promise<Demo> {
  const offset = slot * SHIFT_PER_SLOT;
  const data = mkdtempSync(join(testbed.folder, 'demo-'));
  const command = `${launcher} demo --data-dir ${data} --port-offset ${SHIFT + offset}`;
  const pid = await testbed.start({ name: 'the demo', port: webPort(1) + offset, command }, `0-${cpus().length - 1}`);
  const apiOf = (number: number): string => api(number + offset);
  await waitFor('three ready nodes', () => allReady(apiOf), { timeoutMs: 60_000 });
  return { pid, nodePids: NUMBERS.map((number) => pidOf({ data }, number)), api: apiOf };
}

export async function allReady(apiOf = api): Promise<boolean> {
  const responses = await Promise.all(NUMBERS.map((number) => fetch(`${apiOf(number)}/ready`)));
  return responses.every((response) => response.status === 200);
}

export async function stopDemo({ child }: DemoRun): Promise<void> {
  const ended = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGINT');
  await ended;
}

export function pidOf({ data }: Pick<DemoRun, 'data'>, number: number): number {
  return Number(readFileSync(join(data, `n${number}.pid`), 'utf8'));
}

export async function leaderNumber(apiOf = api): Promise<number> {
  return waitFor('a leader', async () => {
    const ids = await Promise.all(
      NUMBERS.map(async (number) => {
        const status = (await (await fetch(`${apiOf(number)}/v1/status`)).json()) as { leader: { id: string } | null };
        return status.leader?.id ?? '';
      }),
    );
    return new Set(ids).size === 1 && ids[0] !== '' ? Number(ids[0]?.slice(1)) : null;
  });
}
