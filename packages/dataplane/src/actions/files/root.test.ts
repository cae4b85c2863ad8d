/** Tests the requests that follow the switch of a link to another release. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { send, startConfiguredProxy } from '../../testing/configured-proxy.ts';

/** A file of this size is not cached in memory. */
const LARGE_BYTES = 3 * 2 ** 20;

async function startSite({ root = 'current', allowed = '', more = {} } = {}) {
  const base = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'flotilla-releases-')));
  onTestFinished(() => fs.rmSync(base, { recursive: true }));
  const files = { root: join(base, root), precompressed: true, index: ['index.html', 'index.htm'], ...more };
  const { port } = await startConfiguredProxy(
    { routes: [{ files }] },
    { context: { fileRoots: [join(base, allowed)] } },
  );
  return {
    deploy(release: string, names: readonly string[]): void {
      for (const name of names) {
        const file = join(base, release, name);
        fs.mkdirSync(dirname(file), { recursive: true });
        fs.writeFileSync(file, release.padEnd(name.startsWith('large') ? LARGE_BYTES : 0));
      }
      fs.symlinkSync(release, join(base, 'next'));
      fs.renameSync(join(base, 'next'), join(base, 'current'));
    },
    remove: (release: string) => fs.rmSync(join(base, release), { recursive: true }),
    async get(target: string): Promise<string> {
      const { status, text } = await send(port, target, { headers: { 'accept-encoding': 'gzip' } });
      return status === 200 ? text.trim() : String(status);
    },
  };
}

describe.each([
  ['stays', false, ''],
  ['is deleted', true, ''],
  ['is no longer within fileRoots', false, 'current'],
])('if the old release %s', (_title, isDeleted, allowed) => {
  test.each([
    ['a file that lost its compressed copy', '/large.js', ['large.js', 'large.js.gz'], ['large.js']],
    ['a file that was missing', '/b.js', ['a.js'], ['b.js']],
    ['the new page', '/a.html', ['a.html'], ['a.html']],
    ['another index file', '/', ['index.htm'], ['index.html']],
    ['a file that was a directory', '/a', ['a/index.html'], ['a']],
  ])('serves %s right after a switch', async (_, target, before, after) => {
    const site = await startSite({ allowed });
    site.deploy('old', before);
    await site.get(target);
    site.deploy('new', after);
    if (isDeleted) site.remove('old');
    expect(await site.get(target)).toMatch(target === '/large.js' ? /old|new/ : /new/);
  });
});

test('serves a new file instead of the fallback right after a switch', async () => {
  const site = await startSite({ more: { fallback: '/shell' } });
  site.deploy('old', ['shell']);
  expect(await site.get('/a.js')).toBe('old');
  site.deploy('new', ['a.js']);
  expect(await site.get('/a.js')).toBe('new');
});

test('selects again if a switch below the root removes the chosen file', async () => {
  const site = await startSite({ root: '' });
  site.deploy('old', ['large.js', 'large.js.gz']);
  expect(await site.get('/current/large.js')).toBe('old');
  site.deploy('new', ['large.js']);
  expect(await site.get('/current/large.js')).toBe('new');
});

test('fails no request that overlaps a switch and the deletion of the old release', async () => {
  const site = await startSite();
  const names = ['index.html', 'a.js', 'b/c.js', 'large.js'];
  site.deploy('v0', names);
  for (let round = 1; round <= 15; round++) {
    const responses = ['', ...names, ...names].map((name) => site.get(`/${name}`));
    await Promise.race(responses);
    site.deploy(`v${round}`, round % 2 === 0 ? names : [...names, 'large.js.gz']);
    site.remove(`v${round - 1}`);
    for (const text of await Promise.all(responses)) expect(text).toMatch(/^v/);
  }
});
