/** Keeps C calls and the internals of Node.js in one package, whose README has the rules for them. */
import { expect, test } from 'vitest';
import { importsOf, read, report, sourceFiles, withoutComments } from './workspace.ts';

const HOME = 'packages/native/src/';
/** The ways to call C code, and the private fields that lead to handles. Some of those have symbols as their keys. */
const NATIVE_USE =
  /['"]node:ffi['"]|\b(?:dlopen|process\.binding|internalBinding|_linkedBinding|_tickCallback|_handle|_parent|_sharedCreds|getOwnPropertySymbols)\b/g;

const usesOf = (path: string): string[] =>
  [...withoutComments(read(path)).matchAll(NATIVE_USE)].map(([use]) => `${path}: ${use}`);

test.each(['libc.ts', 'node-handle.ts'])('finds the native code in %s', (file) => {
  expect(usesOf(HOME + file)).not.toEqual([]);
});

test('no other package calls C functions or uses private handles of Node.js', () => {
  const violations = sourceFiles()
    .filter((path) => !path.startsWith(HOME))
    .flatMap(usesOf);
  expect(report(violations, `add a function that does it to ${HOME}`)).toBe('');
});

test('the native package does not export its means of loading C functions and taking addresses', async () => {
  const internal = await Promise.all(
    ['libc.ts', 'openssl.ts', 'region.ts'].map((file) => import(`../../${HOME}${file}`)),
  );
  const entry: object = await import(`../../${HOME}index.ts`);
  const exposed = internal.flatMap((module: object) => Object.keys(module)).filter((name) => name in entry);
  expect(exposed.toSorted()).toEqual([
    'exitImmediately',
    'hasFfi',
    'hasOpenssl',
    'isClockSynchronized',
    'isSystemError',
    'releaseFreeMemory',
    'systemError',
  ]);
});

test('the pure entries of the shared package load no native code', () => {
  const violations = sourceFiles()
    .filter((path) => /^packages\/shared\/src\/(?!runtime\/|testing\/)/.test(path))
    .filter((path) => importsOf(path).includes('@flotilla/native'));
  expect(report(violations, 'move the code to packages/shared/src/runtime')).toBe('');
});
