/** Tests which edits and node settings a result is found to need. */
import { expect, it } from 'vitest';
import { importText } from '../testing.ts';
import { Draft } from '../translation/draft.ts';
import { closedItems, nodeSettingLines } from './requirements.ts';

it('lists closed routes and the used pools without backends', () => {
  const draft = new Draft();
  const routes = [draft.comment({ respond: { status: 501 } }, 'CLOSED: a.conf:3: ssi on'), { pool: 'used' }];
  draft.listeners.push({ name: 'web', port: 80, protocol: 'http', routes });
  draft.pools.push({ name: 'used' }, { name: 'unused' });
  expect(closedItems(draft)).toEqual(['CLOSED: a.conf:3: ssi on', 'The pool used has no backends.']);
});

it('derives the node settings from roots, sockets, log formats and IPv6 wildcards', () => {
  const draft = new Draft();
  expect(nodeSettingLines(draft, [])).toEqual([]);
  const routes = ['/srv/a/img', '/srv/a/', '/srv/ab'].map((root) => ({ files: { root } }));
  draft.listeners.push({ name: 'web', port: 80, protocol: 'http', accessLog: { format: 'combined' }, routes });
  draft.pools.push({ name: 'app', backends: [{ id: 'a', address: 'unix:/run/app/http.sock' }] });
  const directive = { file: 'a.conf', line: 2, text: 'listen [::]:80' };
  expect(nodeSettingLines(draft, [{ directive, outcome: 'translated', messages: [] }])).toEqual([
    'fileRoots: ["/srv/a", "/srv/ab"]',
    'socketDirs: ["/run/app"]',
    'accessLog: /var/log/flotilla/access.log',
    'bindAddress: "::"',
  ]);
});

it.each([
  ['proxy_pass http://unix:/run/a.sock;', /^With \/run in socketDirs.*every socket/],
  ['proxy_pass http://unix:/run/app/a.sock;', /^$/],
  ['root /etc/nginx/;', /^With \/etc\/nginx in fileRoots.*every file/],
  ['alias /srv/app/a.txt;', /^With \/srv\/app in fileRoots.*every file/],
  ['alias /srv/www/a.txt;', /^$/],
])('warns only of node settings that allow too much: %s', async (location, warning) => {
  const text = `server { root /srv/www; location = /a { ${location} } }`;
  expect((await importText({ 'nginx.conf': text })).notes.join()).toMatch(warning);
});
