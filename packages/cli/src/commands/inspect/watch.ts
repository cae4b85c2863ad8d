/**
 * `flotilla watch`: prints changes as they happen. If the connection breaks, it reconnects to any server and resumes
 * after the last printed change.
 */
import type { Command } from 'commander';
import { hasErrorCode, isTransient, parseResponse, type ServerEvent, withQuery } from '../../client/index.ts';
import { apiCommand, type ApiContext, showAddresses, wholeNumber } from '../../command-base/index.ts';
import { RETRY_PAUSE_MS } from '../../limits.ts';
import { colors, eventText, remark, showStep } from '../../output/index.ts';
import { Deadline, poll, untilInterrupted } from '../../wait.ts';

const TOO_OLD = 410;

interface Options {
  readonly from?: string;
  readonly sessions?: boolean;
}

export function watchCommand(): Command {
  return apiCommand('watch', 'Print changes as they happen, until Ctrl-C')
    .option('--from <revision>', 'start after this revision', (text) => String(wholeNumber(text)))
    .option('--sessions', 'include sticky sessions')
    .run(watch)
    .examples('watch', 'watch --from 42 --output json');
}

async function watch(context: ApiContext, options: Options): Promise<void> {
  const { client, format, retryForMs } = context;
  await showAddresses(context);
  const signal = untilInterrupted();
  let { from } = options;
  let lastId: string | undefined;
  const reconnecting = new Deadline(retryForMs);
  const printEvents = async (): Promise<void> => {
    if (signal.aborted) return;
    try {
      const path = withQuery('/v1/watch', { from, sessions: options.sessions });
      for await (const event of client.events(path, signal, lastId)) {
        reconnecting.restart(retryForMs);
        if (event.id !== '') {
          lastId = event.id;
          from = undefined;
        }
        if (event.data !== '') showStep(format, lineOf(event), dataOf(event));
      }
      if (!signal.aborted) remark(colors.dim('connection closed; reconnecting'));
      reconnecting.restart(retryForMs);
    } catch (error) {
      if (hasErrorCode(error, TOO_OLD) && lastId !== undefined) {
        remark(colors.yellow('some changes were missed and are no longer available; continuing from now'));
        lastId = undefined;
      } else if (!isTransient(error) || reconnecting.hasPassed) throw error;
    }
  };
  await poll(printEvents, { until: () => signal.aborted, everyMs: RETRY_PAUSE_MS, signal });
}

const lineOf = ({ event, data, id }: ServerEvent): string => {
  const text = eventText(event, data);
  const { timeMs } = parseResponse<{ timeMs?: number }>(data);
  const time = timeMs === undefined ? '' : `${new Date(timeMs).toISOString()} `;
  return `${time}${colors.dim(id.padStart(8))}  ${colors.bold(event.padEnd(8))} ${text}`;
};

const dataOf = ({ event, data, id }: ServerEvent): object => ({ event, data: parseResponse<unknown>(data), id });
