/** Tests the warnings about the values in a write. */
import { expect, it } from 'vitest';
import type { Draft } from '../../host/cluster-host.ts';
import { writtenMistakes } from './planned-mistakes.ts';

it('warns of a foreign variable in a written route, but not of a short duration', () => {
  const value = { redirect: { location: 'https://$host/' }, timeouts: { requestMs: 300 } };
  const draft = { type: 'resource.put', kind: 'route', listener: 'web', name: 'old', value } as Draft;
  expect(writtenMistakes(draft)).toEqual([{ path: 'redirect.location', message: expect.stringContaining('%{host}') }]);
});
