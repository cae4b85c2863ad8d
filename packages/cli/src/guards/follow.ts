/** Polls a guard until it has a result. The cluster does the watching, so the command may end at any time. */
import {
  type ConfigChange,
  EXIT,
  type Guard,
  type ListenerConfig,
  oneLine,
  spliceBetween,
  type WriteResponse,
} from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { type ApiClient, ApiError, type ApiResult, hasErrorCode, nullIfTransient, nullOn } from '../client/index.ts';
import type { ApiContext } from '../command-base/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { HISTORY_MAX_COUNT } from '../limits.ts';
import { type Change, reportOutcome } from '../outcome/index.ts';
import { exitAfterOutput, printerOf, remark, show, showDone, showProgress } from '../output/index.ts';
import { Deadline, NotYet, waitFor } from '../wait.ts';
import { type GuardOptions, readGuards } from './options.ts';
import { type Affecting, remarkAffected } from './affected-apps.ts';
import { detachedText, isStoppedShort, progressText, resultText } from './text.ts';

const POLL_MS = 250;
/** Without a terminal, progress is a new line this often. */
const PROGRESS_LINE_MS = 30_000;
/** A watch continues for up to this long after its time while there is a doubt. */
const OVERTIME_MS = 180_000;
/** The assumed length of a watch until the first response. */
const UNKNOWN_WATCH_MS = 60_000;
/** The command stops waiting for a watch in overtime when only this long is left to confirm the change. */
const CONFIRM_RESERVE_MS = 30_000;
const EXIT_INTERRUPTED = 130;
const UNAVAILABLE = new NotYet('No node or leader is available; retrying. The guard continues without this command.');
/** The API also responds with 404 to the path of a field, which cannot be deleted. */
const WHOLE_ITEM = /^\w+\.[^.]+(\.backends\.[^.]+|\.routes\..+)?$/;

type Context = Pick<ApiContext, 'client' | 'format' | 'retryForMs'>;

interface VerdictOptions extends GuardOptions {
  /** The path of the only item that the command writes. Guards of other items say nothing about it. */
  readonly item?: string;
}

/** Whether the change was undone, or should have been. */
export const isRejected = (guard: Guard | null): boolean => guard !== null && guard.cause !== null;

/** Whether a change stays: it has no guard, or its guard has ended without objection. */
export const isKept = (guard: Guard | null): boolean =>
  guard === null || (guard.endedAt !== null && !isRejected(guard));

/** Prints the progress and the result of a guard and of those that take it over, and sets the exit code. */
export async function followGuard(
  context: Context,
  revision: number,
  options: Pick<GuardOptions, 'requireHealthy'>,
): Promise<Guard> {
  const detach = (): void => {
    showProgress('');
    remark(detachedText(revision));
    exitAfterOutput(EXIT_INTERRUPTED);
  };
  process.once('SIGINT', detach);
  const guard = await watchGuard(context, revision).finally(() => {
    process.off('SIGINT', detach);
    showProgress('');
  });
  printerOf(context.format)(resultText(guard));
  if (isRejected(guard) || isStoppedShort(guard)) process.exitCode = EXIT.failure;
  else if (options.requireHealthy && guard.status !== 'healthy') failUnverified(`revision ${revision}`);
  return guard.successor === undefined ? guard : followGuard(context, guard.successor, options);
}

function failUnverified(subject: string): void {
  remark(`--require-healthy: no guard has found ${subject} healthy`);
  process.exitCode = EXIT.failure;
}

const joinsGuards = ({ guard, confirmWithin }: GuardOptions): boolean => guard !== false || confirmWithin !== undefined;

/** Waits for the guard of a write. If nothing changed, an earlier run may have made the change, so its guard counts. */
export async function awaitVerdict(
  context: Context,
  { revision, changed, guarded }: Written,
  options: VerdictOptions,
): Promise<Guard | null> {
  if (guarded === true && (options.guard ?? options.confirmWithin) === undefined)
    remark("The cluster's default guard watches this change and can undo it. --no-guard makes a change without it.");
  if (options.wait === 'commit') {
    if (guarded === true) remark(detachedText(revision));
    return null;
  }
  if (guarded === true) return followGuard(context, revision, options);
  const isRepeated = changed === false && joinsGuards(options);
  const guard = isRepeated ? await joinGuards(context, revision, options) : null;
  if (guard === null && options.requireHealthy) failUnverified(options.item ?? `revision ${revision}`);
  else if (guard?.status === 'healthy' && options.requireHealthy && options.item === undefined && !options.isWhole) {
    // It is unknown which values an earlier run of this command wrote, and a guard watches only its own change.
    remark(`--require-healthy: this command changed nothing, so the verdict may be that of another change.
If revision ${guard.revision} is yours, run: ${FLOTILLA} guards ${guard.revision} --require-healthy`);
    process.exitCode = EXIT.failure;
  }
  return guard;
}

/** Returns the worst result. */
async function joinGuards(context: Context, revision: number, options: VerdictOptions): Promise<Guard | null> {
  const guards = await guardsAt(context.client, revision, options.item);
  if (guards.length === 0) return null;
  remark('This configuration comes from a guarded change, whose result counts. To ignore it, add --no-guard.');
  // Waiting for other guards could use up the time for the confirmation.
  const urgent = guards.filter(({ confirmLeftMs }) => options.confirmWithin !== undefined && confirmLeftMs !== null);
  const results: Guard[] = [];
  for (const guard of urgent.length > 0 ? urgent : guards)
    results.push(await followGuard(context, guard.revision, options));
  return (
    results.find(isRejected) ??
    results.find(({ endedAt }) => endedAt === null) ??
    results.find(({ status }) => status !== 'healthy') ??
    results[0] ??
    null
  );
}

/**
 * Returns the guards that were active once the revision was created, so that it does not matter whether they have ended
 * since. Shifts are left out, because only their own command repeats them.
 */
async function guardsAt(client: ApiClient, revision: number, item?: string): Promise<Guard[]> {
  const guards = (await readGuards(client)).filter((guard) => guard.shift === null && guard.revision <= revision);
  if (guards.length === 0) return [];
  const { items } = await client.get('GET /v1/config/history', { query: { limit: HISTORY_MAX_COUNT } });
  const createdAt = items.find((item) => item.revision === revision)?.at ?? Infinity;
  const found: Guard[] = [];
  for (const guard of guards) {
    const wasActive = guard.revision === revision || guard.endedAt === null || guard.endedAt > createdAt;
    if (wasActive && (item === undefined || (await covers(client, guards, guard, item)))) found.push(guard);
  }
  return found;
}

/** Whether the history shows that a guard's change, or one that it has taken over, wrote the item. */
async function covers(
  client: ApiClient,
  guards: readonly Guard[],
  { revision }: Guard,
  item: string,
): Promise<boolean> {
  const entry = await client.get('GET /v1/config/history/:revision', { params: { revision } }).catch(nullOn(404));
  if (entry?.diff?.changes.some((change) => writes(change, item))) return true;
  for (const earlier of guards)
    if (earlier.successor === revision && (await covers(client, guards, earlier, item))) return true;
  return false;
}

/** The history reports the routes of a listener as one value, so a route counts if it is in the range that differs. */
function writes({ path, before, after }: ConfigChange, item: string): boolean {
  if (!path.endsWith('.routes') || !item.startsWith(`${path}.`) || !Array.isArray(before) || !Array.isArray(after))
    return `${path}.`.startsWith(`${item}.`);
  const { at, removedCount, added } = spliceBetween<unknown>(before, after);
  const routes = added.concat(before.slice(at, at + removedCount)) as ListenerConfig['routes'];
  return routes.some(({ name, match }) => item === `${path}.${name ?? match.host ?? match.sni}`);
}

/** Returns the response of a deletion. An item that an active guard can still restore counts as deleted, not unknown. */
export async function whenDeleted(
  client: ApiClient,
  deleting: Promise<ApiResult<Written>>,
  options: GuardOptions & { readonly item: string },
): Promise<Written> {
  try {
    return (await deleting).body;
  } catch (error) {
    if (!hasErrorCode(error, 404) || !joinsGuards(options) || !WHOLE_ITEM.test(options.item)) throw error;
    const guards = await readGuards(client);
    for (const guard of guards)
      if (guard.endedAt === null && guard.shift === null && (await covers(client, guards, guard, options.item)))
        return { revision: guard.revision, changed: false };
    throw error;
  }
}

/** A watch can outlast the deadline in overtime, after a change of the leader, or if the deadline is inherited. */
const mustConfirmNow = ({ confirmLeftMs, watchLeftMs }: Guard): boolean =>
  confirmLeftMs !== null && confirmLeftMs <= (watchLeftMs || CONFIRM_RESERVE_MS);

function watchGuard({ client, format, retryForMs }: Context, revision: number): Promise<Guard> {
  const deadline = new Deadline(UNKNOWN_WATCH_MS + retryForMs);
  const nextLine = new Deadline(0);
  let longestMs = 0;
  let stepCount = 0;
  const attempt = async (): Promise<Guard | NotYet> => {
    const guard = await client.once('GET /v1/guards/:revision', { params: { revision } }).catch(nullIfTransient);
    if (guard === null) return UNAVAILABLE;
    const { steps = [], percent = 0, from, to } = guard.shift ?? {};
    for (; (steps[stepCount] ?? Infinity) <= percent; stepCount++) {
      showProgress('');
      printerOf(format)(`step ${stepCount + 1} of ${steps.length}: ${to} gets ${steps[stepCount]} % from ${from}`);
    }
    if (guard.status !== 'watching' || mustConfirmNow(guard)) return guard;
    longestMs = Math.max(longestMs, guard.watchLeftMs ?? 0);
    // A watch starts again after a time without a leader.
    deadline.restart((longestMs + OVERTIME_MS) * (1 + steps.length - stepCount) + retryForMs);
    if (process.stderr.isTTY) showProgress(`${progressText(guard)} (Ctrl-C leaves the guard running)`);
    else if (nextLine.hasPassed) {
      remark(progressText(guard));
      nextLine.restart(PROGRESS_LINE_MS);
    }
    return new NotYet();
  };
  return waitFor<Guard>(attempt, {
    everyMs: POLL_MS,
    deadline,
    onProgress(pending) {
      if (pending !== UNAVAILABLE) return;
      showProgress('');
      remark(pending.reason);
    },
    onTimeout() {
      throw new CliError(EXIT.unavailable, `the result of the guard is unknown. ${detachedText(revision)}`);
    },
  });
}

type Written = Pick<WriteResponse, 'revision'> & Partial<WriteResponse>;

/**
 * Returns the response of a write that had `If-Match: previousRevision`. A change that some node does not serve is
 * committed all the same, so if it has a guard, the error becomes a warning and an exit code.
 */
export async function whenWritten(
  client: ApiClient,
  writing: Promise<ApiResult<Written>>,
  previousRevision: number,
): Promise<Written> {
  try {
    return (await writing).body;
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 'NOT_SERVED') throw error;
    const guards = await readGuards(client).catch(nullIfTransient);
    const revision = guards?.find((guard) => guard.previousRevision === previousRevision)?.revision;
    if (revision === undefined) throw error;
    remark(oneLine(`warning: ${error.message}`));
    for (const { path, message } of error.details) remark(`  ${oneLine(`${path}: ${message}`)}`);
    process.exitCode = EXIT.unavailable;
    return { revision, changed: true, created: false, replayed: false, index: revision, guarded: true };
  }
}

/**
 * Prints the result of a write, and that of its guard if it has one. Given a `diff` or `concerns`, it also reports pools
 * that cannot serve. JSON and YAML get a single document.
 */
export async function showWritten<Result extends Written & Affecting & Pick<Change, 'diff'>>(
  context: ApiContext,
  sentence: string,
  written: Result,
  options: VerdictOptions & Pick<Change, 'concerns' | 'appOf'>,
): Promise<Guard | null> {
  const { client, format } = context;
  const { concerns, appOf, wait } = options;
  if (format === 'table') show(sentence);
  // A write with a diff has shown the apps in its preview.
  if (written.diff === undefined) remarkAffected(written);
  const guard = await awaitVerdict(context, written, options);
  const isChecked = (written.diff ?? concerns) !== undefined && wait !== 'commit';
  let problems = isRejected(guard) ? guard?.evidence : undefined;
  if (isChecked) problems ??= await reportOutcome(client, { ...written, concerns, appOf });
  if (format !== 'table') showDone(format, '', { ...written, ...(guard && { guard }), ...(problems && { problems }) });
  return guard;
}
