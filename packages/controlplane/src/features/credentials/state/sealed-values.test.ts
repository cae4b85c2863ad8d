/** Tests that encrypting again reaches every copy of a secret in the replicated state. */
import { expect, it } from 'vitest';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { sealedValues, valueId } from './sealed-values.ts';

it('replaces configured, provided and earlier secrets without a revision, but not one that has changed since', () => {
  const log = new TestLog();
  log.join('n1');
  const put = (name: string, value: string) =>
    log.run({ type: 'resource.put', kind: 'secret', name, value: { value } });
  put('own', 'old-earlier');
  put('own', 'old-current');
  put('raced', 'old-raced');
  const provided = {
    kind: 'secret',
    name: 'provided',
    object: 'Secret a/b',
    fingerprint: 'f',
    value: { value: 'old-provided' },
  } as const;
  log.run({ type: 'provider.update', provider: 'kubernetes', put: [provided], remove: [] });
  const items = sealedValues(log.state).map((value) => ({
    from: valueId(value),
    to: value.text.replace('old', 'new'),
  }));
  const { revision } = put('raced', 'concurrent');

  expect(log.run({ type: 'credentials.reseal', items })).toMatchObject({ revision });
  const { secrets, submissions, history } = log.state;
  expect(Array.from(secrets.entries(), ([, { value }]) => value)).toEqual([
    'new-current',
    'concurrent',
    'new-provided',
  ]);
  const copies = JSON.stringify([...submissions.entries(), ...history.entries()]);
  expect(copies.match(/(old|new)-\w+/g)).toEqual(['new-provided', 'new-earlier', 'new-raced']);
});
