/** Checks that the site's dependencies stay apart from the product's, and can be installed from any registry. */
import { expect, test } from 'vitest';
import { read } from './workspace.ts';

test("keeps the site's generator out of the workspace's lockfile", () => {
  expect(read('pnpm-lock.yaml').match(/vitepress|mermaid/g), 'move it to site/package.json').toBeNull();
});

test.each(['site', 'test/interop/frameworks'])('finds no registry address in the lockfile of %s', (directory) => {
  expect(read(`${directory}/pnpm-lock.yaml`).match(/tarball: .*/g), 'remove the address').toBeNull();
});
