/** The errors with which `expose` refuses a change. Each says what to do instead. */
import { EXIT, FlotillaError, oneLine } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { ApiError } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';

/** `edit` says what to change in the configuration instead. */
export function refusal(reason: string, edit: string): CliError {
  const steps = `  ${FLOTILLA} get config > cluster.yaml\n  (${edit})\n  ${FLOTILLA} apply cluster.yaml`;
  return new CliError(EXIT.failure, `${oneLine(reason)}, so nothing was changed. Make the change in a file:\n${steps}`);
}

export const appRefusal = (host: string, app: string): CliError =>
  new CliError(
    EXIT.failure,
    `${host} belongs to app ${app}, which was applied from a file, so nothing was changed. Change the file instead:
  ${FLOTILLA} get app ${app} > ${app}.yaml
  (edit its backends)
  ${FLOTILLA} apply ${app}.yaml`,
  );

export const lostRuleRefusal = (host: string, rule: string): CliError =>
  new CliError(
    EXIT.failure,
    `${host} would be served without ${rule}, so nothing was changed. Write an app that has the rule:
  ${FLOTILLA} get app ${host} > site.yaml
  (edit its backends, ports and filters)
  ${FLOTILLA} apply site.yaml --take-over
If the site is meant to be open, add --public instead.`,
  );

/** How the cluster's advice for the file of an app reads on this command line. */
const OPTION_OF: readonly (readonly [field: RegExp, option: string])[] = [
  [/"plainHttp: true"|\bplainHttp\b/g, '--plain-http'],
  [/\bhttpPort\b/g, '--http-port'],
  [/\bhttpsPort\b/g, '--https-port'],
  [/\bacme\.directory\b/g, '--acme-directory'],
  [/\blist a certificate\b/g, 'add --certificate'],
  [/\bwith address$/g, 'with --address'],
  [/\bstore it first, or add it to certificates\b/g, `upload it with: ${FLOTILLA} certs put NAME FILES`],
  [/; add that rule here too, or set public: true$/g, ''],
];

/** These hints of the API name a query parameter or a route, which this command does not have. */
const OWN_HINTS: readonly (readonly [start: string, hint: string])[] = [
  [
    'Free the port',
    'Free the port on that node, or set --http-port and --https-port. Ports below 1024 need CAP_NET_BIND_SERVICE.',
  ],
  ['Add the same rule', 'Write an app that has the same rule. If the site is meant to be open, add --public instead.'],
];

/** Throws the error again, with options in place of the fields of an app. */
export function withOptionNames(error: unknown): never {
  if (!(error instanceof ApiError) || !['CONFLICT', 'INVALID_CONFIG'].includes(error.code)) throw error;
  const reword = (text: string): string =>
    OPTION_OF.reduce((result, [field, option]) => result.replaceAll(field, option), text);
  const details = error.details.map(({ path, message }) => ({
    path: reword(path.replace(/^apps\[0\]\.?/, '')),
    message: reword(message),
  }));
  const hint = OWN_HINTS.find(([start]) => error.hint.startsWith(start))?.[1];
  const code = error.code === 'CONFLICT' ? 'CONFLICT' : 'INVALID_CONFIG';
  throw new FlotillaError(code, error.message, { details, hint: hint ?? reword(error.hint) });
}
