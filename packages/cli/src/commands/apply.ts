/**
 * `apply` and `diff`: a configuration from a file. What others have changed since the file was saved is shown, and not undone
 * unless somebody wants that.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Option } from 'commander';
import type { Command } from 'commander';
import { EXIT, errorText, FlotillaError } from '@flotilla/shared';
import { examples, FLOTILLA } from '../invocation.ts';
import { type ApiClient, ApiError } from '../client/api-client.ts';
import { CliError } from '../cli-error.ts';
import { readDocument } from '../document/document-file.ts';
import type { HistoryItem, Others } from '../document/others.ts';
import { originOf, renewOrigin } from '../document/revision-line.ts';
import { FIRST_CHECKS_MS, FIRST_CHECKS_POLL_MS } from '../limits.ts';
import type { ConfigDiff } from '../output/diff.ts';
import { describePoolsDown, findPoolsDown } from '../output/pools-down.ts';
import { renderValue } from '../output/render.ts';
import { colors, oneLine, remark } from '../output/terminal.ts';
import { apiCommand, apiContext, show, showDone, waitOption } from './api-command.ts';
import { confirm } from './confirm.ts';

export interface Written {
  readonly revision: number | string;
  readonly diff?: ConfigDiff;
  /** Only in a dry run: the paths that keep their current value, although the document differs. */
  readonly kept?: readonly string[];
  /** Of a dry run: allowed, but worth a look. */
  readonly warnings?: readonly { readonly path: string; readonly message: string }[];
}

interface ApplyOptions {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly merge?: boolean;
  readonly overwrite?: boolean;
  readonly exact?: boolean;
  readonly force?: boolean;
  readonly wait: string;
}

/** The query by which the server keeps renewed certificates and the states of backends. */
async function keepQuery(client: ApiClient, text: string, others: Others | null): Promise<string> {
  const { findBase } = await import('../document/others.ts');
  // A merged document has the current values, except where the file changes them.
  if (others?.merged) return '';
  const base = await findBase(client, text);
  return `&keep=certificates,states${base === null ? '' : `&base=${base}`}`;
}

/** What a document would change, found by the cluster itself; nothing is changed. */
async function dryRun(client: ApiClient, yaml: string, query: string): Promise<Dry> {
  const call = { method: 'PUT', path: `/v1/config?dryRun=true${query}`, yaml };
  const answer = await client.call<Written>(call).catch((error: unknown) => {
    const isTooOld =
      error instanceof ApiError &&
      error.code === 'BAD_REQUEST' &&
      /\bkeep\b/.test(JSON.stringify([error.message, error.details]));
    if (!isTooOld || !query.includes('&keep=')) throw error;
    return null;
  });
  if (answer === null) {
    remark('This node runs an older version, which also replaces renewed certificates and the states of backends.');
    return dryRun(client, yaml, query.replace(/&keep=.*/, ''));
  }
  const { kept = [] } = answer.body;
  if (kept.length > 0)
    remark(`Kept as they are now (to replace them too, add --exact):\n${kept.map((path) => `  ${path}`).join('\n')}`);
  for (const { path, message } of answer.body.warnings ?? []) remark(oneLine(`warning: ${path}: ${message}`));
  const { renderDiff } = await import('../output/diff.ts');
  return { changes: renderDiff(answer.body.diff), body: answer.body, revision: String(answer.body.revision), query };
}

interface Dry {
  /** '' where nothing differs. */
  readonly changes: string;
  readonly body: Written;
  readonly revision: string;
  /** As the server has accepted it. */
  readonly query: string;
}

export function applyCommand(): Command {
  return apiCommand('apply', 'Replace the configuration; shows the changes and asks first')
    .argument('<file>', 'YAML or JSON file; - for standard input')
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--dry-run', 'only show the changes')
    .option(
      '--merge',
      'keep what others have changed since the file was saved; where both changed a field, the file wins',
    )
    .addOption(new Option('--overwrite', 'undo what others have changed since the file was saved').conflicts('merge'))
    .option('--exact', 'also replace renewed certificates, and which backends are drained or in maintenance')
    .option('--force', 'apply it even if a port is in use on a node, or steering.bgp names a node that has not joined')
    .addOption(waitOption())
    .action(async (file: string, options: ApplyOptions, command: Command) => {
      const { client, format } = apiContext(command);
      const text = readDocument(file);
      const { findOthers } = await import('../document/others.ts');
      const others = options.overwrite === true ? null : await findOthers(client, text);
      // For programs it is in the answer; whoever is asked wants to see it before.
      const tell = format === 'table' ? show : remark;
      if (others !== null) await tellOthers(others, tell);
      const yaml = others?.merged ?? text;
      const forceQuery = options.force === true ? '&force=true' : '';
      const keep = options.exact === true ? '' : await keepQuery(client, text, others);
      const { changes, body, revision, query } = await dryRun(client, yaml, forceQuery + keep);
      // After a merge, or if values were kept, the file differs from the new revision and must not name it.
      const isSame = others === null && (body.kept ?? []).length === 0;
      if (changes !== '' && (format === 'table' || options.yes !== true))
        tell(others === null ? changes : `Changes of this file:\n${changes}`);
      if (others !== null) refuseUnasked(file, others, options);
      if (options.dryRun === true) return showDone(format, changes === '' ? 'no changes' : 'nothing was changed', body);
      if (changes === '') {
        if (isSame) await renew(client, file, text);
        return showDone(format, 'no changes', body);
      }
      const question =
        others === null ? 'Apply these changes?' : 'Apply the changes of this file, and keep those of others?';
      if (options.yes !== true && !(await confirm(question))) throw new CliError(EXIT.failure, 'nothing was changed');
      // If-Match: what was shown is what is done, or nothing.
      const path = `/v1/config?wait=${encodeURIComponent(options.wait)}${query}`;
      const written = await client.call<Written>({ method: 'PUT', path, yaml, ifMatch: revision });
      showDone(format, `revision ${written.body.revision}`, { ...written.body, diff: body.diff });
      if (options.wait !== 'commit') await warnOfPoolsDown(client, body.diff);
      if (isSame) return renew(client, file, text);
      return remark(`${file} lacks the changes of others. Before you edit it again: ${FLOTILLA} get config > ${file}`);
    })
    .addHelpText(
      'after',
      `${examples('apply cluster.yaml', 'apply --yes - < cluster.yaml')}
A file from \`get config\` names its revision. If others have changed the configuration since, apply shows their changes
and yours, and offers to keep both. With --yes it refuses, unless you add --merge or --overwrite.
Renewed certificates and drained backends stay as they are now, unless you have edited them in the file or add --exact.
`,
    );
}

/** A configuration can be valid and serve nobody: at once, since the first health checks take a moment. */
async function warnOfPoolsDown(client: ApiClient, diff: ConfigDiff | undefined): Promise<void> {
  const changed = new Set(
    diff?.changes.flatMap(({ path }) => (path.startsWith('pools.') ? [path.split('.')[1] ?? ''] : [])),
  );
  const deadlineMs = performance.now() + FIRST_CHECKS_MS;
  try {
    let down = await findPoolsDown(client);
    while (performance.now() < deadlineMs && [...down.keys()].some((pool) => changed.has(pool))) {
      await sleep(FIRST_CHECKS_POLL_MS);
      down = await findPoolsDown(client);
    }
    for (const warning of await describePoolsDown(client, down)) remark(colors.yellow(oneLine(`warning: ${warning}`)));
  } catch (error) {
    // The change is made, whatever happens to those who report.
    remark(`cannot tell which backends are up: ${errorText(error)}`);
  }
}

async function tellOthers(
  { revision, items, changed, conflicts }: Others,
  tell: (text: string) => void,
): Promise<void> {
  const authors = [...new Set(items.map(({ author }) => author || 'anonymous'))].reverse().map(oneLine).join(', ');
  if (changed === null) return;
  const { renderBetween } = await import('../output/diff.ts');
  tell(`Changed since revision ${revision} by ${authors}:\n${renderBetween(changed.before, changed.after)}\n`);
  if (conflicts.length > 0)
    tell(colors.bold(`Changed by both; the file wins:\n${conflicts.map((path) => `  ${path}`).join('\n')}\n`));
}

/** Nobody sees what is shown, or there is nothing to show. */
function refuseUnasked(file: string, { revision, changed, conflicts }: Others, options: ApplyOptions): void {
  if (options.dryRun === true || (changed !== null && (options.yes !== true || options.merge === true))) return;
  const message =
    changed === null
      ? `${file} is from revision ${revision}, which is no longer stored: what has changed since is not known`
      : `others have changed the configuration since revision ${revision}, from which ${file} is`;
  const merging = changed === null ? '' : 'To keep their changes, add --merge. ';
  throw new FlotillaError('REVISION_MISMATCH', `${message}; nothing was changed`, {
    details: conflicts.map((path) => ({ path, message: 'was changed by both' })),
    hint: `${merging}To replace the configuration by the file, add --overwrite. A file that is always applied as a whole, as from version control, needs no revision: delete its first line.`,
  });
}

/** What comes next is compared with the revision that the file now is. */
async function renew(client: ApiClient, file: string, text: string): Promise<void> {
  const origin = originOf(text);
  if (origin === null || file === '-') return;
  const { items } = await client.get<{ items: HistoryItem[] }>('/v1/config/history?limit=1');
  const [newest] = items;
  if (newest === undefined || newest.revision === origin.revision) return;
  const fault = renewOrigin(file, text, newest);
  if (fault !== null) remark(`${file} still names revision ${origin.revision}, not ${newest.revision}: ${fault}`);
}

export function diffCommand(): Command {
  return apiCommand('diff', 'Show what apply would change; the exit code is 1 if there are changes')
    .argument('<file>', 'YAML or JSON file; - for standard input')
    .action(async (file: string, _options, command: Command) => {
      const { client, format } = apiContext(command);
      const text = readDocument(file);
      const { findOthers } = await import('../document/others.ts');
      const others = await findOthers(client, text);
      if (others !== null) await tellOthers(others, format === 'table' ? show : remark);
      const { changes, body } = await dryRun(client, others?.merged ?? text, await keepQuery(client, text, others));
      if (format !== 'table') show(renderValue(format, body.diff));
      if (changes === '') return;
      if (format === 'table') show(others === null ? changes : `Changes of this file:\n${changes}`);
      process.exitCode = EXIT.failure;
    })
    .addHelpText('after', examples('diff cluster.yaml'));
}
