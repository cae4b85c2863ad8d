/** Tests the order and the grouping of an import's report. */
import { expect, it } from 'vitest';
import { importText } from '@flotilla/importer/testing';
import { reportText } from './report-text.ts';

const KEEPALIVED = 'vrrp_instance shop {\n  virtual_ipaddress {\n    10.0.0.100/24\n  }\n}\n';

it('reports the most severe outcomes first, and each message once', async () => {
  const settings = 'track_script { check_mysql }\nnotify_master /a\nnotify_backup /b\u001b[2J\nadvert_int 1';
  const result = await importText({ 'keepalived.conf': KEEPALIVED.replace('\n', `\n${settings}\n`) });
  const text = reportText(result);
  expect(text).toMatch(/\nUnsupported:\n.*:3: notify_master \/a\n.*:4: notify_backup \/b\\x1b\[2J\n +Run the script/);
  expect(text).toMatch(
    /^Unsupported restrictions.*\n.*:2: check_mysql\n.*\n\nItems.*\n.*no address\.\n\nUnsupported:[^]*\n8 directives: 2 not needed, 2 translated, 3 unsupported, 1 unsafe\.$/,
  );
});

it.each([
  ['nginx.conf', 'server {\n listen 80;\n root /srv/a;\n}', /X-Request-Id|dot files|listen 80/g, 'needs /srv/a'],
  [
    'a.cfg',
    'listen a\n bind :80\n mode http\n server s 10.0.0.1:80\n odd',
    /X-Request-Id|syslog|mode http/g,
    ':5: odd',
  ],
])('reports general remarks and routine directives of %s only on request', async (name, source, hidden, shown) => {
  const result = await importText({ [name]: source });
  const [short, full] = [reportText(result), reportText(result, result.findings)];
  expect(short.match(hidden)).toBeNull();
  expect(short).toContain(shown);
  expect(short).toContain('Add --all');
  expect(new Set(full.match(hidden)).size).toBe(3);
  expect(full).not.toContain('Add --all');
});
