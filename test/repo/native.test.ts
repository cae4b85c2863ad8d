/** Keeps raw pointers in one folder, whose `index.ts` has the rules for them. */
import { expect, test } from 'vitest';
import { read, report, sourceFiles, withoutComments } from './workspace.ts';

const HOME = 'packages/shared/src/native/';
/** All functions that read or write an address need the module itself. Other code may import only its types. */
const POINTER_USE =
  /\bgetRawPointer\b|['"](?:pointer|ptr)['"]|(?:getBuiltinModule|import|require)\(['"]node:ffi['"]\)|^import (?!type\b)[^;]*['"]node:ffi['"]/gm;

const usesOf = (path: string): string[] =>
  [...withoutComments(read(path)).matchAll(POINTER_USE)].map(([use]) => `${path}: ${use}`);

test('finds the raw pointers in their own folder', () => {
  expect(usesOf(`${HOME}region.ts`)).not.toEqual([]);
});

test('no source outside that folder uses raw pointers', () => {
  const violations = sourceFiles()
    // In the browser, `pointer` is a mouse cursor.
    .filter((path) => !path.startsWith(HOME) && !path.startsWith('packages/dashboard/src/web/'))
    .flatMap(usesOf);
  expect(report(violations, `pass a 'buffer' through libcFunctions, or move the code to ${HOME}`)).toBe('');
});
