/**
 * Replaces the routes, parameters and headers in the API's errors with commands and options. The CLI does this itself,
 * because some of the texts are replicated.
 */
import type { Command } from 'commander';
import { FLOTILLA } from './invocation.ts';

const TERMS: readonly (readonly [api: string | RegExp, cli: string])[] = [
  [/--force \(\?force=true\)|\?force=true \(--force\)|(?<= )\??force=true/, '--force'],
  ['Add ?before=', 'Add --before '],
  ['reads with ?consistency=local', 'commands with --local'],
  [/GET \/v1\/config\/history(?![/?])/, `${FLOTILLA} history`],
  ['GET /v1/apps lists', `${FLOTILLA} apps lists`],
  ['add "apps" to keep', 'add --keep-apps'],
  ['the current flotilla get config', `${FLOTILLA} get config`],
  [', or ?app=NAME in the API', ''],
  ['?takeOver=true', '--take-over'],
  ['?changeApps=*', "--change-apps '*'"],
  ['?changeApps=', '--change-apps '],
  ['an app has no ETag; use ifVersion instead of If-Match or If-None-Match', 'an app has no revision of its own'],
  [/\?edits=(merge|overwrite)/g, '--$1'],
  ['GET /v1/guards lists', `${FLOTILLA} guards lists`],
  ['GET /v1/listeners, /v1/pools and so on list', `${FLOTILLA} get config and ${FLOTILLA} members show`],
  ['/ready says', `${FLOTILLA} doctor says`],
  ['Correct the request; see /docs.', 'Correct the input; --help describes the command.'],
  ['Send Authorization: Bearer TOKEN with a valid token.', 'Set a token with --token or FLOTILLA_TOKEN.'],
  [/Get (it|the resource) again, repeat your change, and send .*/, 'Run the command again.'],
  ['send the request without If-None-Match', `use ${FLOTILLA} apply`],
  ['Wait for the time in Retry-After', 'Wait a moment'],
  [/Check before you repeat it, or .*Idempotency-Key/, `Check before you repeat it: ${FLOTILLA} audit`],
  ['The Allow header lists the supported methods.', 'The node does not support this operation.'],
  ['listed in details', 'listed above'],
];

const FORCE_ADVICE = /; use force=true.*|(?<=\.) [^.]*\?force=true[^.]*\./;

let canForce = true;

/** Records the command that runs, so that errors do not recommend an option that it lacks. */
export function setRunningCommand({ options }: Command): void {
  canForce = options.some(({ long }) => long === '--force');
}

export function inCliTerms(text: string, hasForce = canForce): string {
  const applicable = hasForce ? text : text.replace(FORCE_ADVICE, '');
  return TERMS.reduce((result, [api, cli]) => result.replace(api, cli), applicable);
}
