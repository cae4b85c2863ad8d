/** The address hook, with real commands. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { HookRunner } from './hook-runner.ts';

const WEB = { name: 'web', address: '10.0.0.100/24', mode: 'single', interface: 'eth0', token: 7, addedMs: 0 };

function start(script: string) {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-hook-'));
  const hook = new HookRunner({
    command: `cd ${directory} || exit 0; ${script}`,
    node: 'n1',
    onStatus: () => undefined,
    onHeld: () => undefined,
  });
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
  const log = join(directory, 'log');
  const lines = (): string[] => (existsSync(log) ? readFileSync(log, 'utf8').split('\n').slice(0, -1) : []);
  return { hook, directory, lines };
}

it('runs the hook once per event, with the address and fencing token but no other node settings', async () => {
  const { hook, lines } = start('echo $(env | grep ^FLOTILLA_ | sort | cut -c 10-) >> log');
  const line = (event: string, token: number): string =>
    `ADDRESS=10.0.0.100 ADDRESS_MODE=single ADDRESS_NAME=web ADDRESS_PREFIX=24 EVENT=${event} FENCING_TOKEN=${token} INTERFACE=eth0 NODE_ID=n1`;
  expect(process.env['FLOTILLA_TEST_SEED'], 'a variable that must not be passed on').toBeDefined();
  for (const [at, change] of [{}, { addedMs: 1 }, { addedMs: 1, token: 9 }].entries()) {
    await waitFor('the hook', () => {
      hook.update([{ ...WEB, ...change }]);
      return lines().length > at;
    });
  }
  hook.close();
  await waitFor('the last hook', () => lines().length > 3);
  expect(lines()).toEqual([line('gained', 7), line('gained', 7), line('gained', 9), line('lost', 9)]);
});

it('reports a failed hook and retries it until it succeeds', async () => {
  const { hook, directory, lines } = start(
    '[ -e fixed ] || { echo "rate limit exceeded" >&2; exit 3; }; echo done >> log',
  );
  hook.update([WEB]);
  await waitFor('the failure', () => hook.errors.length > 0);
  expect(hook.errors).toEqual(['addressHook failed for web (gained): exit code 3: rate limit exceeded']);
  writeFileSync(join(directory, 'fixed'), '');
  await waitFor('the success', () => hook.errors.length === 0);
  expect(lines()).toEqual(['done']);
});

it('kills a hanging hook and its children when the address is lost', async () => {
  const { hook, lines } = start(
    'if [ $FLOTILLA_EVENT = lost ]; then echo lost >> log; else sleep 50 & echo $! >> log; wait; fi',
  );
  hook.update([WEB]);
  const pid = await waitFor('the command', () => lines()[0]);
  hook.update([]);
  await waitFor('the next command', () => lines()[1] === 'lost');
  const isRunning = (): boolean =>
    existsSync(`/proc/${pid}`) && !/\) [ZX] /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  await waitFor('the child to end', () => !isRunning(), { timeoutMs: 20_000 });
  expect(hook.errors).toEqual([]);
});

it('retries a failing hook with the corrected name of its address', async () => {
  const { hook, lines } = start('[ $FLOTILLA_ADDRESS_NAME = web ] && echo done >> log');
  hook.update([{ ...WEB, name: 'typo' }]);
  await waitFor('the failure', () => hook.errors.length > 0);
  hook.update([WEB]);
  await waitFor('the success', () => lines().length > 0);
});

it('reports a hook that the kernel refuses to start', async () => {
  const { hook } = start('#'.repeat(3_000_000));
  hook.update([WEB]);
  expect(await waitFor('the failure', () => hook.errors[0])).toContain('E2BIG');
  hook.close();
});

const numbered = (count: number) =>
  Array.from({ length: count }, (_, at) => ({ ...WEB, name: `a${at}`, address: `10.0.1.${at}/24` }));
/** Blocks a command until the test removes its directory. */
const HANG = 'while [ -e log ]; do sleep 0.1; done';

it('runs the hook for a gained address while the hooks of lost addresses hang', async () => {
  const { hook, lines } = start(`echo $FLOTILLA_EVENT >> log; [ $FLOTILLA_EVENT = gained ] || ${HANG}`);
  hook.update(numbered(4));
  hook.update([]);
  await waitFor('the hanging commands', () => lines().length >= 3);
  hook.update([WEB]);
  await waitFor('the new address', () => lines().includes('gained'));
});

it('runs a waiting hook before it retries a failed one', async () => {
  const name = '$FLOTILLA_ADDRESS_NAME';
  const { hook, lines } = start(
    `echo ${name} >> log; case ${name} in a0) [ ! -e log ];; a4) sleep 1.1;; *) ${HANG};; esac`,
  );
  hook.update(numbered(6));
  expect(await waitFor('the sixth command', () => lines()[5])).not.toBe('a0');
});

it('reports the result of a hook that sends a signal to its own process group', async () => {
  const { hook } = start('trap "exit 3" TERM; kill 0; exit 4');
  hook.update([WEB]);
  expect(await waitFor('the result', () => hook.errors[0])).toContain('exit code 3');
  hook.close();
});
