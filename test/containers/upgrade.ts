/** Steps that upgrade the running cluster of docker-compose.yml while a client counts its requests. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { runCommand } from '../manual/run.ts';
import type { Shell } from '../manual/shell.ts';

const PAUSE_MS = 60;
const REQUEST_TIMEOUT_MS = 20_000;
const SERVICES = ['n1', 'n2', 'n3', 'b1', 'b2', 'b3'];

async function isServed(port: number): Promise<boolean> {
  const options = { headers: { connection: 'close' }, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
  const response = await fetch(`http://127.0.0.1:${port}/`, options);
  return (await response.text()).includes('"backend"') && response.ok;
}

/** Each node has its own port, so a round of requests fails unless two nodes serve it. */
async function expectTwoToServe(action: () => Promise<void>): Promise<void> {
  const servedCounts: number[] = [];
  const done = new AbortController();
  const send = async (): Promise<void> => {
    while (!done.signal.aborted) {
      const results = await Promise.all([8081, 8082, 8083].map((port) => isServed(port).catch(() => false)));
      servedCounts.push(results.filter(Boolean).length);
      await sleep(PAUSE_MS);
    }
  };
  await Promise.all([send(), action().finally(() => done.abort())]);
  console.log(`upgrade: ${servedCounts.length} rounds of requests`);
  expect(servedCounts.filter((count) => count < 2)).toEqual([]);
  expect(servedCounts).toContain(2);
}

/** While n3 cannot start, no other node is replaced. Once it can, all containers are. */
export async function upgradeWithAndWithoutDeadNode(shell: Shell): Promise<void> {
  const file = join(shell.directory, 'upgrade.json');
  const upgrade = (n3: object, services = ''): Promise<string> => {
    // Any change makes Compose replace a container. This one also shortens the waits.
    const change = { healthcheck: { interval: '3s' } };
    const all = Object.fromEntries(SERVICES.map((name) => [name, change]));
    writeFileSync(file, JSON.stringify({ services: { ...all, n3: { ...change, ...n3 } } }));
    return runCommand(
      shell,
      `COMPOSE_FILE=docker-compose.yml:${file} deploy/compose/upgrade ${services}; echo exit $?`,
    );
  };
  const containers = async (): Promise<string[]> =>
    (await runCommand(shell, 'docker compose ps --quiet | sort')).trim().split('\n');

  await runCommand(shell, 'docker compose kill n3');
  const before = await containers();
  await expectTwoToServe(async () => {
    const refused = await upgrade({ entrypoint: ['false'], restart: 'no' }, 'n1 n2 n3');
    expect(refused).toMatch(/n1 must not stop: .*quorum.*not in service: n3[^]*exit 1/);
    expect(await containers()).toEqual(before);
    const output = await upgrade({});
    expect(output).toMatch(/All containers are up to date.\s+exit 0/);
    expect(output.match(/n[12] may stop: the service continues/g)).toHaveLength(2);
  });
  expect((await containers()).filter((id) => !before.includes(id))).toHaveLength(SERVICES.length);
}
