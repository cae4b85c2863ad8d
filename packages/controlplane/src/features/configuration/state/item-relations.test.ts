/** Checks that validating one listener in isolation gives the same result as validating the whole document. */
import type { ListenerConfig } from '@flotilla/shared';
import { NEWEST_LEVEL as level, validateRelations } from '@flotilla/shared/schema';
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { KINDS } from './kinds.ts';
import { readConfig } from './reads.ts';
import { isUnused, validateInIsolation } from './item-relations.ts';
import { TestLog } from '../../../state-machine/testing/log.ts';

const document = {
  pools: [
    { name: 'direct', backends: [{ id: 'b1', address: '10.0.0.21:80' }] },
    { name: 'secure', upstream: { tls: { ca: 'ca' } } },
  ],
  certificates: [
    { name: 'shop', ...CERTIFICATE_ONE },
    { name: 'ca', certPem: CERTIFICATE_ONE.certPem },
  ],
  steering: { addresses: ['a', 'b', 'c'].map((name, at) => ({ name, address: `10.0.0.${100 + at}/24` })) },
};

const kinds = fc.oneof(
  fc.constant({ protocol: 'http' }),
  fc.shuffledSubarray(['shop', 'ca']).map((certificates) => ({ protocol: 'https', tls: { certificates } })),
  fc.record({
    protocol: fc.constant('tcp'),
    engine: fc.constantFrom('proxy', 'auto', 'kernel'),
    gateway: fc.constantFrom(null, 'c'),
  }),
);
const common = fc.record({
  name: fc.constantFrom('one', 'two', 'three'),
  port: fc.constantFrom(80, 81),
  addresses: fc.subarray(['a', 'b']),
  routes: fc.array(fc.record({ pool: fc.constantFrom('direct', 'direct', 'secure', 'missing') }), { maxLength: 1 }),
});
const changes = fc.array(fc.tuple(common, kinds), { minLength: 4, maxLength: 12 });

it('accepts a listener change or removal only if the whole document stays valid, with the same warnings', () => {
  let acceptedCount = 0;
  fc.assert(
    fc.property(changes, (listeners) => {
      const log = new TestLog();
      log.join('n1');
      expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
      for (const [fields, kind] of listeners) {
        const { name } = fields;
        const value = { ...fields, ...kind };
        const { value: item } = KINDS.listeners.validate(value, level, log.state) as { value: ListenerConfig };
        const config = readConfig(log.state);
        const others = config.listeners.filter((listener) => listener.name !== name);
        const found = config.listeners.findIndex((listener) => listener.name === name);
        const at = found === -1 ? others.length : found;
        const whole = validateRelations({ ...config, listeners: others.toSpliced(at, 0, item) }, level);
        const isolated = validateInIsolation(log.state, { list: 'listeners', item, level });
        const expected = whole.ok ? whole.warnings.filter(({ path }) => path.startsWith(`listeners[${at}].`)) : null;
        expect(isolated?.warnings.map(({ message }) => message)).toEqual(expected?.map(({ message }) => message));
        expect(isUnused(log.state, 'listeners', name, level)).toBe(
          validateRelations({ ...config, listeners: others }, level).ok,
        );
        if (log.run({ type: 'resource.put', kind: 'listener', name, value }).ok) acceptedCount++;
      }
    }),
  );
  expect(acceptedCount).toBeGreaterThan(50);
});
