/** Tests what happens to the address hook when the steering process ends. */
import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { startSteering } from '../index.ts';
import { held, monotonicMs } from '../testing/steering-process.ts';

function isRunning(pid: string): boolean {
  try {
    return !/\) [ZX] /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

it('ends the gained hook of a killed steering process, and completes the lost hook despite a stop', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-hook-'));
  const read = (name: string): string =>
    existsSync(join(directory, name)) ? readFileSync(join(directory, name), 'utf8').trim() : '';
  writeFileSync(join(directory, 'wait'), '');
  const hook = `cd ${directory} || exit
    echo $$ > $FLOTILLA_EVENT
    while [ -e wait ]; do sleep 0.05; done
    echo progress >&2
    echo $FLOTILLA_EVENT $FLOTILLA_ADDRESS >> finished`;
  const children: ChildProcess[] = [];
  const onChild = (event: unknown): void => void children.push((event as { process: ChildProcess }).process);
  subscribe('child_process', onChild);
  const port = startSteering({ hook, log: { error: () => undefined } }, () => undefined);
  unsubscribe('child_process', onChild);
  onTestFinished(async () => {
    await port.close();
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  });
  const view = { node: 'hooked', session: 'aa', peers: [], hasQuorum: true, ca: [], bgp: null, services: [] };
  // The machine already has this address, so holding it changes nothing and needs no privileges.
  port.send({ type: 'view', view: { ...view, addresses: [held('127.0.0.1/32', { mode: 'anycast', token: 0 })] } });
  port.send({ type: 'renewed', tokens: [0], untilMs: monotonicMs() + 60_000 });
  await waitFor('the gained hook', () => read('gained') !== '');

  children[0]!.kill('SIGKILL');
  await once(children[0]!, 'exit');
  const gainedPid = read('gained');
  port.send({ type: 'view', view: { ...view, addresses: [] } });
  await waitFor('the lost hook', () => read('lost') !== '');
  await waitFor('the gained hook to end', () => !isRunning(gainedPid));

  await port.close();
  rmSync(join(directory, 'wait'));
  await waitFor('the lost hook to finish', () => read('finished') !== '');
  expect(read('finished')).toBe('lost 127.0.0.1');
});
