/** Tests that an imported listener passes headers with underscores only if HAProxy did. */
import { expect, it } from 'vitest';
import { importText } from '../testing.ts';

const DELETE = 'option http-restrict-req-hdr-names delete';
const NO_DELETION = 'delete-underscore-in-header-name off';

/** In the arguments, ` | ` stands for a line break. */
function importSite(before: string, bind: string, haproxyVersion?: string) {
  const text = `${before} | frontend f | mode http | default_backend b | bind :80 ${bind} | backend b | mode http | server a 10.0.0.1:80`;
  return importText({ 'haproxy.cfg': text.replaceAll(' | ', '\n') }, { format: 'haproxy', haproxyVersion });
}

it.each([
  ['', '', undefined, false, /HAProxy 3.2 is assumed/],
  ['', '', '3.4.2', false, /^translated$/],
  ['', '', '3.5', true, /dropped for all clients/],
  ['', '', '3.10', true, /dropped for all clients/],
  ['', 'http-hardening trusted', undefined, false, /^translated$/],
  ['', 'http-hardening untrusted', undefined, true, /malformed messages/],
  ['http-hardening trusted from untrusted', '', undefined, true, /malformed messages/],
  [`http-hardening untrusted | ${NO_DELETION}`, '', undefined, false, /malformed messages/],
  ['http-hardening own from basic-web | all off', 'http-hardening own', undefined, false, /^translated$/],
  [`defaults | ${DELETE}`, '', undefined, true, /^translated$/],
  [`.if version_atleast(3.3) | defaults | ${DELETE} | .endif`, '', '3.3', true, /^translated$/],
])('imports "%s" and "bind %s" of release %s with dropUnderscoreHeaders %s', async (...row) => {
  const [before, bind, version, drops, outcome] = row;
  const { document, closed, outcomeOf } = await importSite(before, bind, version);
  expect([document.listeners![0]!.dropUnderscoreHeaders, closed]).toEqual([drops, []]);
  expect(outcomeOf('bind')).toMatch(outcome);
});

it.each([
  ['', 'http-hardening basic-web'],
  ['', 'http-hardening missing'],
  ['http-hardening untrusted | reject-underscore-in-header-name on', ''],
  ['http-hardening trusted | all-reject on', ''],
  ['http-hardening base | novelty off | http-hardening trusted from base', ''],
])('closes the listener for the profile "%s" and "bind %s"', async (before, bind) => {
  const { document, directives } = await importSite(before, bind);
  expect(document.listeners![0]!.deny).toContain('0.0.0.0/0');
  expect(directives('unsafe')).toHaveLength(1);
});
