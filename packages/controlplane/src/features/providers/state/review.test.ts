/** Applies random changes of providers and of the configuration, to find dependencies that are not followed. */
import { rounds } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { ChangeSet } from '../../../state/change-set.ts';
import type { State } from '../../../state/state.ts';
import { stateDigest } from '../../../state-machine/digest.ts';
import { type TestCommand, TestLog } from '../../../state-machine/testing/log.ts';
import { readConfig } from '../../configuration/state/reads.ts';
import { KINDS_IN_ORDER, ReviewQueue } from './review.ts';

const name = fc.constantFrom('a', 'b');
const certificate = fc.record({
  certPem: fc.constant('-----BEGIN CERTIFICATE-----'),
  keyPem: fc.constantFrom('', '-----BEGIN PRIVATE KEY-----'),
});
const port = fc.constantFrom(80, 81);
const addresses = fc.subarray(['a', '10.5.0.10']);
const listener = fc.oneof(
  fc.record({ port, addresses, protocol: fc.constantFrom('http', 'tcp', 'udp') }),
  fc.record({ port, protocol: fc.constant('https'), tls: fc.record({ certificates: fc.subarray(['a', 'b']) }) }),
);
const pool = fc.oneof(
  fc.constantFrom(
    {},
    { discover: { name: 'a.test', port: 80 } },
    { backends: [{ id: '10-0-0-1-80', address: 'a:1' }] },
  ),
  name.map((ca) => ({ upstream: { tls: { ca } } })),
);
const VALUES = {
  address: fc.constant({ family: 'ipv4' }),
  secret: fc.constantFrom({ value: 'x' }, {}),
  host: fc.constantFrom({ scope: 'a', host: 'a.test', owners: [] }, {}),
  certificate,
  pool,
  endpoints: fc.array(
    fc.record({
      address: fc.constantFrom('10.0.0.1:80', '10.0.0.2:80'),
      state: fc.constantFrom('ready', 'terminating'),
    }),
    { maxLength: 2 },
  ),
  listener,
  route: fc.record({
    listener: name,
    order: name,
    route: fc.record({ pool: name, match: fc.constantFrom({}, { host: 'a.test' }) }),
  }),
};

const submission = fc.oneof(
  ...KINDS_IN_ORDER.map((kind) =>
    fc
      .record({ name, value: VALUES[kind] as fc.Arbitrary<unknown> })
      .map((fields) => ({ ...fields, kind, object: 'Object', fingerprint: JSON.stringify(fields.value) })),
  ),
);
const update = fc
  .record({
    source: fc.constantFrom({}, { node: 'n1' }),
    put: fc.array(submission, { maxLength: 5 }),
    remove: fc.array(fc.record({ kind: fc.constantFrom(...KINDS_IN_ORDER), name }), { maxLength: 3 }),
  })
  .map(({ source, ...lists }) => ({ type: 'provider.update', provider: 'test', ...source, ...lists }));
const configured = fc.oneof(
  ...(['listener', 'pool', 'certificate'] as const).flatMap((kind) => [
    fc
      .record({ name, value: VALUES[kind] as fc.Arbitrary<unknown> })
      .map((fields) => ({ type: 'resource.put', kind, ...fields })),
    name.map((target) => ({ type: 'resource.delete', kind, name: target })),
  ]),
  fc
    .constantFrom({}, { steering: { addressRanges: [{ name: 'lan', first: '10.5.0.10/24', last: '10.5.0.10' }] } })
    .map((document) => ({ type: 'config.replace', document })),
  fc.nat(30).map((revision) => ({ type: 'config.rollback', revision })),
);

function reviewEverything(state: State): void {
  const { index, logTimeMs: timeMs } = state.meta;
  const queue = new ReviewQueue({ state, index, timeMs, changes: new ChangeSet(), author: '', source: '', action: '' });
  for (const key of state.submissions.keys()) queue.add(key);
  queue.run();
}

it('leaves no provided resource in a state that validating it again would change', () => {
  const commands = fc.array(fc.oneof(update, configured), { minLength: 20, maxLength: 40 });
  fc.assert(
    fc.property(commands, (list) => {
      const log = new TestLog();
      log.join('n1');
      const state = log.state as State;
      for (const command of list) {
        const document = readConfig(state);
        log.run(command as TestCommand);
        expect(command.type === 'provider.update' ? readConfig(state) : document).toEqual(document);
        const digest = stateDigest(state);
        reviewEverything(state);
        expect(stateDigest(state)).toBe(digest);
      }
    }),
    { numRuns: rounds(15, 300) },
  );
});
