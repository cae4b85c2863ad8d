/** Runs a deployment of the pool `web` against a model of the API. */
import type { DeployOptions } from '../commands/operations/deploy/context.ts';
import { Deployment } from '../commands/operations/deploy/deployment.ts';
import { openLedger } from '../commands/operations/deploy/ledger.ts';
import type { ModelBackend, PoolModel } from './pool-model.ts';

interface Scenario extends Partial<DeployOptions> {
  /** Returns the exit code, by default 0. */
  readonly command?: (server: ModelBackend) => number | undefined | void;
  readonly checkpoint?: () => void;
}

/** Returns the message of the error, the backends that are out of service at the end, and the locked pools. */
export async function deploy(model: PoolModel, { command, checkpoint = () => undefined, ...options }: Scenario = {}) {
  /** The states of all backends during each command. */
  const during: string[] = [];
  const locked = new Set<string>();
  const deployment = Deployment.run({
    client: model.client,
    format: 'table',
    pool: 'web',
    options: { minInService: 1, parallel: 1, timeout: 0, ...options },
    checkpoint,
    lock: (pools) => Promise.resolve(pools.forEach((pool) => locked.add(pool))),
    openLedger: (pools) => openLedger(model.client, { pool: 'web', pools, lock: { name: 'lock', token: 1 } }),
    runCommand: ({ FLOTILLA_BACKEND = '' }, onRun) => {
      onRun();
      during.push(`${FLOTILLA_BACKEND}: ${model.outOfService}`);
      return Promise.resolve(command?.(model.get(`web/${FLOTILLA_BACKEND}`)) ?? 0);
    },
  });
  const error = await deployment.then(
    () => null,
    ({ message }: Error) => message,
  );
  return { error, during, after: model.outOfService, locked: [...locked] };
}

export const breakPages = (server: ModelBackend): void => void (server.status = 404);
