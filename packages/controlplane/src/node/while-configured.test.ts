/** Tests when the background part of a feature starts and stops. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import type { Changes } from '../state-machine/index.ts';
import type { Member } from './member.ts';
import { whileConfigured } from './while-configured.ts';

const SNAPSHOT = { listeners: [], pools: [] };

function attach(load?: () => Promise<void>) {
  const condition = { holds: false };
  const events: unknown[] = [];
  const error = vi.fn<(fields: object, message: string) => void>();
  const member = { host: {}, feed: { current: () => SNAPSHOT }, options: { log: { error } } } as unknown as Member;
  const hooks = whileConfigured(member, {
    when: () => condition.holds,
    ...(load && { load }),
    start: () => ({ onRouting: (snapshot) => void events.push(snapshot), close: () => void events.push('closed') }),
  });
  const change = async (holds: boolean): Promise<void> => {
    condition.holds = holds;
    hooks.onChange?.({} as Changes);
    await nextTurn();
  };
  return { condition, events, error, hooks, change };
}

it('gives a part the whole routing snapshot each time it starts', async () => {
  const { events, change } = attach();
  for (const holds of [false, true, true, false, true]) await change(holds);
  expect(events).toEqual([SNAPSHOT, 'closed', SNAPSHOT]);
});

it('starts a part if a restored state has its configuration', () => {
  const { condition, events, hooks } = attach();
  condition.holds = true;
  hooks.onRestore?.();
  expect(events).toEqual([SNAPSHOT]);
});

it('does not start a part if the member closes while its code is loading', async () => {
  const code = Promise.withResolvers<void>();
  const { events, hooks, change } = attach(() => code.promise);
  await change(true);
  hooks.close?.();
  code.resolve();
  await nextTurn();
  expect(events).toEqual([]);
});

it('logs once why the code cannot be loaded, and starts the part as soon as it can', async () => {
  const missing = Object.assign(new Error('Cannot find module'), { code: 'ERR_MODULE_NOT_FOUND' });
  const load = vi.fn<() => Promise<void>>().mockRejectedValue(missing);
  const { events, error, change } = attach(load);
  await change(true);
  await change(true);
  expect(error.mock.calls).toEqual([[{ reason: expect.stringContaining(missing.message) }, expect.any(String)]]);
  load.mockResolvedValue();
  await change(true);
  expect(events).toEqual([SNAPSHOT]);
});
