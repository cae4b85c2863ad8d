/** Changes the state of a backend, and waits until the nodes report the effect. */
import { randomUUID } from 'node:crypto';
import type { Option } from 'commander';
import { type BackendState, type BackendUsage, errorText, EXIT } from '@flotilla/shared';
import { findAppBackend } from '../../apps/index.ts';
import { CliError } from '../../cli-error.ts';
import type { ApiClient } from '../../client/index.ts';
import { type ApiContext, durationOption, findBackend, showAddresses } from '../../command-base/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { DRAIN_POLL_MS, FAILOVER } from '../../limits.ts';
import { remark, showDone, showStep, warn } from '../../output/index.ts';
import { Deadline, poll } from '../../wait.ts';
import { backendParams } from '../configuration/config.ts';
import { Ledger, readReleases } from './deploy/ledger.ts';

const PROGRESS_EVERY_MS = 1_000;

export function timeoutOption(description: string): Option {
  return durationOption('--timeout <time>', description, 300_000, { plausibleMinMs: 1_000 });
}

export interface UsageWait {
  readonly until: (usage: BackendUsage) => boolean;
  readonly timeoutMs: number;
  /** The wait fails if the backend contradicts this, because then another operator has changed it. */
  readonly isEnabled: boolean;
}

export class BackendControl {
  readonly #client: ApiClient;
  readonly #checkpoint: () => void;
  #reportedDead = new Set<string>();

  /** `checkpoint` runs before each request, and throws to cancel the work. */
  constructor(client: ApiClient, checkpoint: () => void = () => undefined) {
    this.#client = client;
    this.#checkpoint = checkpoint;
  }

  /** Returns a control with another checkpoint, which does not repeat the warnings of this one. */
  withCheckpoint(checkpoint: () => void): BackendControl {
    const control = new BackendControl(this.#client, checkpoint);
    control.#reportedDead = this.#reportedDead;
    return control;
  }

  async setState(target: string, state: BackendState) {
    this.#checkpoint();
    // The key keeps a suspended node from applying its copy of the request after later changes.
    const call = { params: backendParams(target), body: { state }, idempotencyKey: randomUUID(), ...FAILOVER };
    return (await this.#client.call('PATCH /v1/pools/:pool/backends/:name', call)).body;
  }

  async usage(target: string): Promise<BackendUsage> {
    this.#checkpoint();
    const call = { params: backendParams(target), ...FAILOVER };
    const usage = await this.#client.get('GET /v1/pools/:pool/backends/:name/usage', call);
    for (const { node, status, reason } of usage.nodes) {
      if (status !== 'dead' || this.#reportedDead.has(node)) continue;
      this.#reportedDead.add(node);
      warn(`not waiting for ${node}, because ${reason}; if it still runs, it has the previous state`);
    }
    return usage;
  }

  /** Returns the last report, which does not meet the condition if the time ran out. */
  wait(target: string, { until, timeoutMs, isEnabled }: UsageWait): Promise<BackendUsage> {
    const read = async (): Promise<BackendUsage> => {
      const usage = await this.usage(target);
      if ((usage.state === 'enabled') !== isEnabled)
        throw new CliError(EXIT.failure, `the state of ${target} has meanwhile been changed to ${usage.state}`);
      return usage;
    };
    return poll(read, {
      until,
      everyMs: DRAIN_POLL_MS,
      deadline: new Deadline(timeoutMs),
      describe: (usage) => usage.waitsFor,
      onProgress({ reason }) {
        if (reason !== '') remark(`  ${reason}`);
      },
      progressEveryMs: PROGRESS_EVERY_MS,
    });
  }
}

/** Describes a backend that is idle or used, naming only the nodes that have reported it. */
export function effectText({ pool, backend, used, nodes }: BackendUsage): string {
  const seen = nodes.filter(({ status, reason }) => status === 'seen' && (!used || reason === ''));
  return `${pool}/${backend} ${used ? 'is in service' : 'has nothing open'} on ${seen.map(({ node }) => node).join(', ')}`;
}

export interface WaitOptions {
  /** The backend is searched only among those of this app. */
  readonly app?: string;
  readonly wait?: boolean;
  readonly timeout: number;
}

/** The state has already changed, so a failure to read the record must not fail the command. */
async function warnOfRejection(client: ApiClient, target: string): Promise<void> {
  const { pool, name } = backendParams(target);
  const releases = await readReleases(client, pool).catch(() => []);
  if (releases.some(({ backend, release }) => backend === name && release === 'rejected'))
    warn(
      `a deployment has rejected the release of ${target}; if you have replaced it, run: ${FLOTILLA} deploy ${pool} --forget`,
    );
}

/** Runs `drain`, `maintenance` or `undrain` for a backend. */
export async function changeBackend(
  context: ApiContext,
  given: string,
  state: BackendState,
  options: WaitOptions,
): Promise<void> {
  const { client, format } = context;
  const { app } = options;
  const target = await (app === undefined ? findBackend(client, given) : findAppBackend(client, app, given));
  // A script that names the id finds it in the output.
  if (target !== given) await showAddresses(context);
  const control = new BackendControl(client);
  const response = await control.setState(target, state);
  const unconfirmed = ('unconfirmed' in response && response.unconfirmed) || [];
  const except = unconfirmed.length === 0 ? '' : ` (not confirmed by ${unconfirmed.join(', ')})`;
  const sentence = {
    enabled: `${target} is enabled${except}`,
    draining: `${target} gets no new sessions${except}`,
    maintenance: `${target} gets no requests${except}; to end this: ${FLOTILLA} maintenance ${target} --end`,
  }[state];
  if ('warning' in response) warn(response.warning);
  // The operator now owns the state, so a repeated deployment must not enable the backend.
  if (state !== 'enabled')
    await new Ledger(client).endHold(target).catch((error: unknown) => {
      warn(`cannot check whether ${target} is part of an unfinished deployment: ${errorText(error)}`);
    });
  else await warnOfRejection(client, target);
  if (options.wait !== true) return showDone(format, sentence, response);
  if (format === 'table') showStep(format, sentence, response);
  const isEnabled = state === 'enabled';
  const until = ({ idle, used }: BackendUsage): boolean => idle || used;
  const usage = await control.wait(target, { until, isEnabled, timeoutMs: options.timeout });
  if (!until(usage))
    throw new CliError(
      EXIT.failure,
      `timed out: ${target} is not ${isEnabled ? 'in service' : 'idle'} (${usage.waitsFor}); its state remains ${usage.state}`,
    );
  showDone(format, effectText(usage), { ...response, usage });
  if (usage.used && !usage.checkedOnReturn)
    warn(`${target} gets requests without a new health check, even if it is not ready`);
  if (usage.state === 'draining' && usage.sticky)
    warn(`sticky sessions still reach ${target}; before you stop it, run: ${FLOTILLA} maintenance ${target} --wait`);
}
