/** Reads the state of the sites, and polls it until a drain or return is complete. */
import { errorText, EXIT, type SitesStatus } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { type ApiClient, ApiError, UnreachableError } from '../client/index.ts';
import type { ApiContext } from '../command-base/index.ts';
import { DRAIN_POLL_MS } from '../limits.ts';
import { duration, showStep, warn } from '../output/index.ts';
import { Deadline, NotYet, waitFor } from '../wait.ts';
import { type Goal, type Progress, progressOf, START } from './progress.ts';

/** A node that hangs must not use up the deadline while other nodes could respond. */
const POLL_TIMEOUT_MS = 3_000;

/** Returns null if the node has no sites, or does not watch them, like a witness. */
export async function readSites(client: ApiClient): Promise<SitesStatus | null> {
  try {
    const status = await client.get('GET /v1/sites');
    return status.site ? status : null;
  } catch (error) {
    if (error instanceof ApiError) return null;
    throw error;
  }
}

const mayPass = (error: Error): boolean =>
  error instanceof UnreachableError || (error instanceof ApiError && error.status >= 500);

export async function follow({ client, format }: ApiContext, goal: Goal, deadlineMs: number): Promise<void> {
  const warned = new Set<string>();
  const warnOnce = (warning: string): void => {
    if (!warned.has(warning)) warn(warning);
    warned.add(warning);
  };
  const late = `the deadline of ${duration(deadlineMs)} has passed`;
  const stays = `The ${goal.isDrain ? 'drain' : 'return'} of ${goal.site} has not been undone`;
  let last: Progress | undefined;
  const attempt = async (): Promise<NotYet | undefined> => {
    const status = await client.once('GET /v1/sites', { repeatAfterMs: POLL_TIMEOUT_MS });
    const progress = progressOf(goal, status, last?.memory ?? START, performance.now());
    const { phase, text, warnings } = progress;
    if (phase === 'failed') throw new CliError(EXIT.failure, text);
    for (const warning of warnings) warnOnce(warning);
    const site = status.sites.find(({ name }) => name === goal.site);
    const { requestsPerSecond = null, connections = null } = site ?? {};
    if (text !== last?.text)
      showStep(format, text, { site: goal.site, phase, message: text, warnings, requestsPerSecond, connections });
    last = progress;
    return phase === 'done' ? undefined : new NotYet(text);
  };
  await waitFor(attempt, {
    everyMs: DRAIN_POLL_MS,
    deadline: new Deadline(deadlineMs),
    retries: mayPass,
    onProgress({ error }) {
      if (error !== undefined) warnOnce('cannot read the state of the locations; retrying until the deadline');
    },
    onTimeout({ reason, error }) {
      if (error !== undefined)
        throw new CliError(
          EXIT.unavailable,
          `${late}; ${errorText(error)}\n${stays}. Repeat the command at any location.`,
        );
      const advice = last?.advice ?? 'Repeat the command with a longer --deadline';
      throw new CliError(EXIT.failure, `${late}; ${reason}\n${stays}. ${advice}.`);
    },
  });
}
