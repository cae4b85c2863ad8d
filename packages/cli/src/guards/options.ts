/** The options that guard a change, and the query parameters that they become. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { EXIT, type Guard, parseDurationMs } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { type ApiClient, joinQueries } from '../client/index.ts';
import { duration } from '../command-base/index.ts';

/** The bounds of the latency buckets. The schema has them too, but takes too long to load for every command. */
const LATENCIES = '1ms 5ms 10ms 25ms 50ms 100ms 250ms 500ms 1s 2500ms 5s 10s 30s 1m'.split(' ');

export interface GuardOptions {
  /** False with `--no-guard`. */
  readonly guard?: number | false;
  readonly confirmWithin?: number;
  readonly maxLatency?: number;
  readonly max4xx?: number;
  readonly requireHealthy?: boolean;
  readonly changeApps?: string | undefined;
  /** With `commit`, the command does not wait for a guard. */
  readonly wait?: string;
  /** Set if the applied file equals the cluster's configuration, so the verdicts of current guards apply to the file. */
  readonly isWhole?: boolean;
}

export const healthyOption = (): Option =>
  new Option('--require-healthy', 'fail unless a guard finds the change healthy').conflicts('confirmWithin');

export const watchOption = (description: string): Option =>
  new Option('--guard <time>', description).argParser(duration({ minMs: 1_000, maxMs: 3_600_000 }));

export function withGuardOptions<C extends Command>(command: C): C {
  return withLimitOptions(
    command
      .addOption(watchOption('watch the change for this long, and undo it if it does harm'))
      .option('--no-guard', "do not use the cluster's default guard, which can undo the change")
      .option(
        '--confirm-within <time>',
        'undo the change unless `flotilla confirm` follows within this time, which must be longer than the watch',
        duration({ minMs: 1_000, maxMs: 86_400_000 }),
      ),
  );
}

export function withLimitOptions<C extends Command>(command: C): C {
  return command
    .option(
      '--change-apps <list>',
      'the apps that may lose a host, route, login or certificate, separated by commas, or * for all',
    )
    .option('--max-latency <time>', `more responses that take longer count as harm: ${LATENCIES.join(', ')}`, latency)
    .option('--max-4xx <percent>', 'a rise of 4xx responses above this share counts as harm', percent)
    .addOption(healthyOption());
}

function latency(text: string): number {
  const ms = parseDurationMs(text);
  if (ms !== null && LATENCIES.some((bound) => parseDurationMs(bound) === ms)) return ms;
  throw new InvalidArgumentError(`must be one of ${LATENCIES.join(', ')}`);
}

function percent(text: string): number {
  const value = Number(/^(\d+(?:\.\d+)?)%?$/.exec(text)?.[1]);
  if (value <= 99) return value;
  throw new InvalidArgumentError('must be a percentage from 0 to 99');
}

/** Returns the query of a write. Throws if the cluster cannot guard it as requested. */
export async function guardQuery(client: ApiClient, options: GuardOptions): Promise<string> {
  return joinQueries(await watchQuery(client, options), { changeApps: options.changeApps });
}

async function watchQuery(client: ApiClient, options: GuardOptions): Promise<string> {
  await checkWatch(client, options);
  const { guard, confirmWithin, maxLatency, max4xx } = options;
  return joinQueries({
    guardMs: guard === false ? 0 : guard,
    confirmWithinMs: confirmWithin,
    maxLatencyMs: maxLatency,
    max4xxPercent: max4xx,
  });
}

/** Throws if an option does not fit the length of the watch, which may be the cluster's default. */
async function checkWatch(client: ApiClient, options: GuardOptions): Promise<void> {
  const { guard, confirmWithin, requireHealthy } = options;
  const limit = options.maxLatency ?? options.max4xx;
  if ((limit ?? confirmWithin ?? requireHealthy) === undefined) return;
  const refusal = (reason: string) => new CliError(EXIT.usage, `${reason}; nothing was changed`);
  if (requireHealthy && options.wait === 'commit') throw refusal('--require-healthy cannot be used with --wait commit');
  const watchMs = guard ?? (await defaultWatchMs(client));
  if (!watchMs) {
    if (limit !== undefined) throw refusal('--max-latency and --max-4xx need --guard');
    if (requireHealthy) throw refusal('--require-healthy needs --guard');
  } else if (confirmWithin !== undefined && confirmWithin <= watchMs) {
    const watch = guard === undefined ? "the cluster's default guard" : '--guard';
    throw refusal(`--confirm-within must be longer than ${watch} (${watchMs / 1_000} s), to leave time to confirm`);
  }
}

export async function defaultWatchMs(client: ApiClient): Promise<number | undefined> {
  return (await client.get('GET /v1/config')).settings.guard?.watchMs;
}

/** Returns the newest guard first. */
export async function readGuards(client: ApiClient): Promise<readonly Guard[]> {
  return (await client.get('GET /v1/guards')).items;
}
