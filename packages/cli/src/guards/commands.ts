/** The commands `guards`, `confirm`, `abort` and `shift`. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { EXIT, type Guard, oneLine } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import type { ApiClient } from '../client/index.ts';
import { apiCommand, type ApiContext, wholeNumber } from '../command-base/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { type Column, remark, renderList, renderRecord, show, showDone } from '../output/index.ts';
import { describeWorsePaths, type ProbeOptions, probeShift, withProbeOptions } from '../releases/index.ts';
import { followGuard } from './follow.ts';
import {
  defaultWatchMs,
  type GuardOptions,
  guardQuery,
  healthyOption,
  readGuards,
  watchOption,
  withLimitOptions,
} from './options.ts';
import { resultText, statusText, timeLeft } from './text.ts';

const STEP_DEFAULT_MS = 60_000;
const STEPS_DEFAULT = [10, 25, 50, 100];

const COLUMNS: readonly Column<Guard>[] = [
  { title: 'revision', get: ({ revision }) => revision },
  { title: 'status', get: statusText },
  { title: 'watch', get: ({ watchLeftMs: ms }) => (ms === null ? null : `${timeLeft(ms)} left`), isOptional: true },
  { title: 'confirm', get: ({ confirmLeftMs: ms }) => (ms === null ? null : `${timeLeft(ms)} left`), isOptional: true },
  { title: 'cause', get: ({ cause }) => cause, isOptional: true },
  { title: 'started', get: ({ startedAt }) => new Date(startedAt).toISOString() },
  { title: 'author', get: ({ author }) => author || 'anonymous' },
  { title: 'change', get: ({ summary, shift }) => (shift === null ? summary : `${summary} (${shift.percent} %)`) },
];

export function guardsCommand(): Command {
  return apiCommand('guards', 'List the guards of recent changes, or show one with its evidence')
    .argument('[revision]', 'revision of a guarded change', wholeNumber)
    .option('--wait', 'wait for the result; exits with 1 if the change is undone')
    .addOption(healthyOption().implies({ wait: true }))
    .run(async (context, revision: number | undefined, options: { wait?: boolean; requireHealthy?: boolean }) => {
      const { client, format } = context;
      if (options.wait === true)
        return void (await follow(
          context,
          revision ?? (await only(client, await activeGuards(client), 'guarded change')),
          options,
        ));
      if (revision === undefined) {
        const items = await readGuards(client);
        return show(renderList(format, { value: { items }, rows: items, columns: COLUMNS }));
      }
      const guard = await client.get('GET /v1/guards/:revision', { params: { revision } });
      const fields = COLUMNS.map(({ title, get }) => [title, get(guard)] as const);
      const given = fields.filter(([, value]) => value !== null);
      return showDone(format, `${renderRecord('table', guard, given)}\n\n${resultText(guard)}`, guard);
    })
    .examples('guards', 'guards 42', 'guards 42 --wait');
}

export function confirmCommand(): Command {
  return apiCommand('confirm', 'Keep a guarded change, or skip the rest of a step of a shift')
    .argument('[revision]', 'default: the only change that needs a confirmation, or else the only shift', wholeNumber)
    .run(async ({ client, format }, given: number | undefined) => {
      const active = given === undefined ? await activeGuards(client) : [];
      const waiting = active.filter(({ confirmLeftMs }) => confirmLeftMs !== null);
      // A confirmation would end any other watch early, which needs its revision.
      const revision =
        given ?? (await only(client, waiting.length > 0 ? waiting : active.filter(isShift), 'change to confirm'));
      const { body } = await client.call('POST /v1/guards/:revision/confirm', { params: { revision } });
      showDone(format, `${body.status === 'watching' ? 'confirmed; ' : ''}${resultText(body)}`, body);
    })
    .examples('confirm', 'confirm 42');
}

export function abortCommand(): Command {
  return apiCommand('abort', 'Undo a guarded change or a shift now')
    .argument('[revision]', 'default: the only change that is still guarded', wholeNumber)
    .run(async (context, revision: number | undefined) => {
      const { client } = context;
      await abort(context, revision ?? (await only(client, await activeGuards(client), 'guarded change')));
    })
    .examples('abort', 'abort 42');
}

interface ShiftOptions extends GuardOptions, ProbeOptions {
  readonly to?: string;
  readonly from?: string;
  readonly listener?: string;
  readonly steps: readonly number[];
  readonly abort?: boolean;
}

export function shiftCommand(): Command {
  const shift = apiCommand('shift', 'Move the traffic of a route to another pool in steps, each under a guard')
    .argument('[route]', 'name or host of the route (default: all routes, which must have the same pool)')
    .option('--to <pool>', 'pool that gets the traffic')
    .option('--from <pool>', 'shift only routes with this pool')
    .option('--listener <name>', 'shift only routes of this listener')
    .addOption(
      new Option('--steps <percentages>', 'shares that the pool gets, one after the other')
        .default(STEPS_DEFAULT, STEPS_DEFAULT.join())
        .argParser(parseSteps),
    )
    .addOption(watchOption("how long to watch each step (default: the cluster's default guard, or 60s)"));
  return withProbeOptions(withLimitOptions(shift))
    .addOption(
      new Option('--abort', 'undo all steps of the running shift').conflicts([
        'to',
        'from',
        'listener',
        'steps',
        'requireHealthy',
      ]),
    )
    .run(async (context, route: string | undefined, options: ShiftOptions) => {
      const { client } = context;
      const { to, from, listener, steps } = options;
      if (options.abort === true) {
        if (route !== undefined)
          throw new CliError(EXIT.usage, `--abort takes no route; to select a shift, run: ${FLOTILLA} abort REVISION`);
        return abort(context, await only(client, (await activeGuards(client)).filter(isShift), 'running shift'));
      }
      if (to === undefined) throw new CliError(EXIT.usage, 'name the pool that gets the traffic with --to');
      const guard = options.guard ?? (await defaultWatchMs(client)) ?? STEP_DEFAULT_MS;
      const query = await guardQuery(client, { ...options, guard });
      const wanted = { route, listener, from, to, steps, accept: options.accept };
      await probeShift(client, wanted, options);
      const { body } = await client.call('POST /v1/shifts', { query, body: wanted });
      for (const warning of body.warnings ?? []) remark(`warning: ${warning}`);
      const { status, cause, shift: moved, startedAt, endedAt } = await follow(context, body.revision, options);
      if (status !== 'undone' || cause === 'aborted' || moved === null || endedAt === null) return;
      const undone = { from: moved.from, to, accept: options.accept, tookMs: endedAt - startedAt };
      for (const line of await describeWorsePaths(client, undone)) remark(line);
    })
    .examples(
      'shift shop.example.com --to shop-v2',
      'shift --from v1 --to v2 --steps 5,100 --guard 5m',
      'shift --abort',
    )
    .notes(`Nothing is shifted if the new pool serves a page worse than the old one. Harm undoes all steps.
Without enough evidence the shift stops where it is, and the same command continues from there.
Both exit with 1, unless only the last step lacks evidence. A shift whose traffic is failing, or that another change
replaces, always exits with 1.`);
}

function parseSteps(text: string): number[] {
  const steps = text.split(',').map((step) => (/^\d+$/.test(step) ? Number(step) : NaN));
  if (steps.every((step, at) => step > (steps[at - 1] ?? 0) && step <= 100)) return steps;
  throw new InvalidArgumentError('must be rising percentages from 1 to 100, such as 10,50,100');
}

async function follow(
  context: ApiContext,
  revision: number,
  options: Pick<GuardOptions, 'requireHealthy'>,
): Promise<Guard> {
  const guard = await followGuard(context, revision, options);
  if (context.format !== 'table') showDone(context.format, '', guard);
  return guard;
}

async function abort({ client, format }: ApiContext, revision: number): Promise<void> {
  const { body } = await client.call('POST /v1/guards/:revision/abort', { params: { revision } });
  showDone(format, resultText(body), body);
  if (body.status !== 'undone') process.exitCode = EXIT.failure;
}

const activeGuards = async (client: ApiClient): Promise<Guard[]> =>
  (await readGuards(client)).filter(({ endedAt }) => endedAt === null);

const isShift = ({ shift }: Guard): boolean => shift !== null;

/** Returns the revision of the only candidate. */
async function only(client: ApiClient, candidates: readonly Guard[], what: string): Promise<number> {
  const [first] = candidates;
  if (first === undefined) {
    const { scope } = await client.get('GET /v1/caller');
    const whose = scope === undefined ? '' : " from this token's team, and it cannot see those of an admin";
    throw new CliError(EXIT.failure, `there is no ${what}${whose}; for recent results, run: ${FLOTILLA} guards`);
  }
  if (candidates.length === 1) return first.revision;
  const lines = candidates.map(
    ({ revision, author, summary }) => `  ${oneLine(`${revision} by ${author || 'anonymous'}: ${summary}`)}`,
  );
  throw new CliError(
    EXIT.failure,
    `there is more than one ${what}; pass a revision to guards, confirm or abort:\n${lines.join('\n')}`,
  );
}
