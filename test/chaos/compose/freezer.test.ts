/** Docker fails to pause a container only by chance, so these tests replay its error messages. */
import { expect, it, vi } from 'vitest';
import { freeze } from './freezer.ts';

const BUSY = new Error('Cannot pause container c38a: OCI runtime pause failed: unable to freeze: unknown');

it('pauses again if a process did not freeze in time', async () => {
  const pause = vi.fn<() => Promise<string>>().mockRejectedValueOnce(BUSY).mockResolvedValue('');
  await freeze(pause);
  expect(pause).toHaveBeenCalledTimes(2);
});

it.each([
  { error: BUSY, count: 10 },
  { error: new Error('container c38a is not running'), count: 1 },
])('gives up after $count attempts with: $error.message', async ({ error, count }) => {
  const pause = vi.fn<() => Promise<string>>().mockRejectedValue(error);
  await expect(freeze(pause)).rejects.toBe(error);
  expect(pause).toHaveBeenCalledTimes(count);
});
