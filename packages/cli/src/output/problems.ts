/** Reads and formats the current problems, for `problems`, `status` and `doctor`. The nodes decide what is one. */
import { type ApiResponse, errorText, type JournalEntry, oneLine, type Problem } from '@flotilla/shared';
import type { ApiClient } from '../client/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { duration } from './render.ts';
import { colors } from './terminal.ts';
import { localTime } from './time.ts';

const AWAITED_MAX_COUNT = 3;
const PAINTS = { critical: colors.red, warning: colors.yellow, planned: colors.dim, info: colors.dim };

export const paintSeverity = (severity: JournalEntry['severity'], text: string): string => PAINTS[severity](text);

export const nextCommand = ({ next }: Problem): string => next.replace(/^flotilla(?= )/, FLOTILLA);

/** Formats a group from `groupProblems` as one problem, with the commands for its worst member and for its cause. */
export function problemText(
  [problem, ...related]: readonly [Problem, ...Problem[]],
  relatedMaxCount = Infinity,
): string {
  const commands = new Set([problem, ...related.filter(({ causeId }) => causeId === null)].map(nextCommand));
  const { severity, summary, effect, since, code } = problem;
  const age = duration(Math.max(0, Date.now() - Date.parse(since)));
  return [
    paintSeverity(severity, oneLine(`${severity}: ${summary}`)),
    `  ${oneLine(effect)}`,
    ...awaitedLine(problem),
    ...related
      .slice(0, relatedMaxCount)
      .map((other) => `  related: ${oneLine(other.summary)} ${colors.dim(oneLine(`(${other.code})`))}`),
    ...(related.length > relatedMaxCount ? [`  related: ${related.length - relatedMaxCount} more`] : []),
    `  ${colors.dim(oneLine(`${code}, since ${localTime(since)} (${age})`))}`,
    ...commands.values().map((command) => `  ${colors.bold('next:')} ${oneLine(command)}`),
  ].join('\n');
}

/** Names some of the requests with which an operator can show a repair. A later leader knows only their hashes. */
function awaitedLine({ awaits = [] }: Problem): string[] {
  const requests = awaits.filter((kind) => /^[A-Z]/.test(kind)).map((kind) => kind.replace(/ in pool \S+$/, ''));
  return requests.length === 0 ? [] : [`  waits for: ${oneLine(requests.slice(0, AWAITED_MAX_COUNT).join(', or '))}`];
}

/** Returns why problems may be missing from the list, or null if it is complete. */
export function incompleteReason({ isComplete, nodes }: ApiResponse<'GET /v1/problems'>): string | null {
  if (isComplete) return null;
  const failed = nodes.filter(({ error }) => error !== null);
  const [first] = failed;
  if (first === undefined) return 'a node is starting, or has not reported';
  return `no report from ${first.id}${failed.length > 1 ? ` and ${failed.length - 1} more` : ''}: ${first.error}`;
}

export const problemsError = (error: unknown): string => errorText(error).replace(/\n\s*/g, ' ');

export interface FoundProblems {
  /** Null if the node has no list. */
  readonly list: ApiResponse<'GET /v1/problems'> | null;
  /** Why problems may be missing, or null. */
  readonly gap: string | null;
}

/** Never throws, because `status` and `doctor` are useful without the list. */
export async function findProblems(client: ApiClient, app?: string): Promise<FoundProblems> {
  try {
    const list = await client.once('GET /v1/problems', { query: { app } });
    return { list, gap: incompleteReason(list) };
  } catch (error) {
    return { list: null, gap: problemsError(error) };
  }
}

/** A problem may shorten the warning of a node that it quotes. */
const COMPARED_CHARS = 400;

/** Returns true if a problem already reports this warning of a node. */
export function isQuoted(warning: string, problems: readonly Problem[]): boolean {
  const start = warning.slice(0, COMPARED_CHARS).toLowerCase();
  return problems.some(({ summary }) => summary.toLowerCase().includes(start));
}
