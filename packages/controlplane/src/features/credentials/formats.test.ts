/** Tests that files of credentials stay usable in every phase of a rotation, however they were written. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseClusterSecrets } from '@flotilla/shared';
import { contentIn, FORMATS, newEntryIn } from './formats.ts';

const bytes = fc.uint8Array({ minLength: 32, maxLength: 32 }).map((array) => Buffer.from(array));
const credentials = fc.uniqueArray(bytes, { minLength: 2, maxLength: 4, selector: (each) => each.toString('hex') });

it.each(['key', 'secret', 'token'] as const)('adds, prefers and finally keeps only the new %s', (kind) => {
  const { split, idOf } = FORMATS[kind];
  const ids = (text: string): string[] => split(text).flatMap((entry) => idOf(entry) ?? []);
  const untouched = { key: ['# a comment'], secret: [], token: ['# a comment', 'viewer@bob:abc'] }[kind];
  fc.assert(
    fc.property(
      credentials,
      fc.constantFrom('hex', 'base64'),
      fc.constantFrom('\n', '\r\n'),
      fc.boolean(),
      (...[all, encoding, newline, isEnded]) => {
        const [entry = '', ...old] = all.map(
          (each) => (kind === 'token' ? 'admin@ops:' : '') + each.toString(encoding),
        );
        let text =
          [...untouched, ...old].join(kind === 'secret' ? `${newline}accept: ` : newline) + (isEnded ? newline : '');
        const item = { kind, next: idOf(entry), old: ids(text) };
        expect(item.old).toHaveLength(old.length);
        for (const [phase, expected] of [
          ['distribute', [...item.old, item.next]],
          ['switch', [item.next, ...item.old]],
          ['retire', [item.next]],
        ] as const) {
          text = contentIn(phase, item, text, entry);
          expect([ids(text), newEntryIn(text, item), contentIn(phase, item, text, entry)]).toEqual([
            expected,
            entry,
            text,
          ]);
        }
        expect(split(text)).toEqual([entry, ...untouched]);
      },
    ),
  );
});

it('keeps a cluster secret of several lines whole, and never accepts an empty one beside it', () => {
  expect(parseClusterSecrets('one\ntwo')).toEqual(['one\ntwo']);
  expect(parseClusterSecrets('new\naccept: one\ntwo')).toEqual(['new', 'one\ntwo']);
  expect(parseClusterSecrets('new\naccept: \n')).toEqual(['new']);
  expect(parseClusterSecrets('\naccept: old')).toEqual(['old']);
});
