/** Tests that a node's threads start with the V8 flags for which the image has a compile cache. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const MODULE = JSON.stringify(import.meta.resolve('./index.ts'));

/** The flags cannot be read, but the tag is their hash. */
function tagAfter(code: string, flags: readonly string[]): string {
  const script = `${code}; console.log(process.getBuiltinModule('node:v8').cachedDataVersionTag())`;
  const { stdout } = spawnSync(process.execPath, [...flags, '--input-type=module', '-e', script], { encoding: 'utf8' });
  expect(stdout).toMatch(/\d/);
  return stdout;
}

it('sets the flags with which the Dockerfile fills the compile cache', () => {
  const dockerfile = readFileSync(new URL('../../../../Dockerfile', import.meta.url), 'utf8');
  const flags = /flags='(.*)'/.exec(dockerfile)![1]!.split(' ');
  const code = `const threads = await import(${MODULE}); threads.setCollectorFlags(); threads.shrinkMainHeapLater()`;
  expect(tagAfter(code, ['--single-threaded-gc'])).toBe(tagAfter('', flags));
});
