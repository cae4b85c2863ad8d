/** The steps of a rolling deployment: for each backend, take it out of service, run the command, and bring it back. */
import { type ApiResponse, type BackendUsage, checksForMaster, EXIT, isHealthy, parseHostPort } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import type { ApiClient } from '../../client/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { DRAIN_POLL_MS, FAILOVER } from '../../limits.ts';
import { type OutputFormat, remark, showStep } from '../../output/index.ts';
import { Deadline, NotYet, waitFor } from '../../wait.ts';
import { BackendControl, effectText, isNotFound, warn } from './backend-state.ts';
import { Marker } from './deploy-leases.ts';

const DRAIN_DEFAULT_MS = 30_000;

export interface DeployOptions {
  readonly minInService: number;
  readonly drainTimeout?: number;
  readonly strict?: boolean;
  readonly timeout: number;
  readonly only?: readonly string[];
}

interface DeployContext {
  readonly client: ApiClient;
  readonly format: OutputFormat;
  readonly pool: ApiResponse<'GET /v1/pools/:name'>;
  readonly options: DeployOptions;
  /** Throws after a signal or the loss of the lock. */
  readonly checkpoint: () => void;
  /** Resolves to the exit code of the user's command. */
  readonly runCommand: (env: NodeJS.ProcessEnv) => Promise<number>;
}

const failure = (message: string): CliError => new CliError(EXIT.failure, message);
const isUsed = ({ used }: BackendUsage): boolean => used;
const isConfirmed = ({ nodes }: BackendUsage): boolean => nodes.every(({ status }) => status !== 'pending');

export class Deployment {
  readonly #context: DeployContext;
  readonly #control: BackendControl;
  readonly #deployed: string[] = [];
  readonly #skipped: string[] = [];
  /** The backend that this run has taken out of service and not yet brought back. */
  #unfinished: string | null = null;

  constructor(context: DeployContext) {
    this.#context = context;
    this.#control = new BackendControl(context.client, context.checkpoint);
  }

  async run(): Promise<void> {
    const { pool, format } = this.#context;
    if (pool.health.protocol === 'none')
      warn(`pool ${pool.name} has no health check, so the command must not return before the backend is ready`);
    try {
      for (const id of await this.#plan()) await this.#deploy(id);
    } finally {
      if (this.#unfinished !== null)
        remark(
          `${this.#unfinished} is unfinished. Repeat the deployment, or run: ${FLOTILLA} undrain ${this.#unfinished} --wait\n` +
            `To deploy the others without it, first run: ${FLOTILLA} maintenance ${this.#unfinished}`,
        );
    }
    const [deployed, skipped] = [this.#deployed, this.#skipped];
    if (deployed.length === 0) throw failure(`pool ${pool.name} has no backend to deploy`);
    const sentence = `deployed ${deployed.join(', ')}${skipped.length === 0 ? '' : `; skipped ${skipped.join(', ')}`}`;
    showStep(format, sentence, { pool: pool.name, step: 'done', deployed, skipped });
  }

  #target(id: string): string {
    return `${this.#context.pool.name}/${id}`;
  }

  async #backends() {
    const { client, pool, checkpoint } = this.#context;
    checkpoint();
    return (await client.get('GET /v1/health', { query: { pool: pool.name }, ...FAILOVER })).items;
  }

  #step(backend: string, step: string, sentence: string): void {
    showStep(this.#context.format, sentence, { pool: this.#context.pool.name, backend, step });
  }

  /** Backends that serve nothing come first, so that repeating a broken deployment does not take out another one. */
  async #plan(): Promise<string[]> {
    const { pool, options } = this.#context;
    const { only } = options;
    const all = await this.#backends();
    // A replica would stay in maintenance, and the pool would have no backend after the next failover.
    if (checksForMaster(pool.health) && all.length > 1)
      throw failure(
        `only the master passes the check of pool ${pool.name}; use maintenance and undrain for each server`,
      );
    const unknown = only?.find((id) => !all.some(({ backend }) => backend === id));
    if (unknown !== undefined) throw failure(`there is no backend ${this.#target(unknown)}`);
    const rank = ({ state, verdict }: (typeof all)[number]): number =>
      state === 'enabled' ? 1 + Number(verdict === 'up') : 0;
    const ids = all.toSorted((a, b) => rank(a) - rank(b)).map(({ backend }) => backend);
    return ids.filter((id) => only?.includes(id) ?? true);
  }

  #skip(id: string, reason: string): void {
    this.#skipped.push(id);
    this.#step(id, 'skipped', `${this.#target(id)} is skipped: ${reason}`);
  }

  async #deploy(id: string): Promise<void> {
    const { client, pool, options, runCommand } = this.#context;
    const target = this.#target(id);
    const all = await this.#backends();
    const broken = all.find(({ backend, verdict }) => this.#deployed.includes(backend) && !isHealthy(verdict));
    if (broken !== undefined)
      throw failure(`${this.#target(broken.backend)} has failed since its deployment: ${broken.reason}`);
    const own = all.find(({ backend }) => backend === id);
    if (own === undefined) return this.#skip(id, 'it has left the pool');
    if (own.weight === 0) return this.#skip(id, 'its weight is 0');
    const marker = new Marker(client, target);
    const before = await this.#control.usage(target);
    if (before.state !== 'enabled' && options.only === undefined && !(await marker.isSet(before)))
      return this.#skip(id, `its state is ${before.state}; to deploy and enable it, use --only ${id}`);

    const { address } = await this.#takeOut(before, marker);
    this.#step(id, 'command', `${target} is in maintenance; running the command`);
    const endpoint = parseHostPort(address);
    const code = await runCommand({
      FLOTILLA_POOL: pool.name,
      FLOTILLA_BACKEND: id,
      FLOTILLA_BACKEND_ADDRESS: address,
      FLOTILLA_BACKEND_HOST: endpoint?.host ?? '',
      FLOTILLA_BACKEND_PORT: String(endpoint?.port ?? ''),
    });
    if (code !== 0) throw failure(`the command exited with ${code} for ${target}, which stays in maintenance`);

    const usage = await this.#bringBack(target, marker).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
      this.#unfinished = null;
      return this.#awaitReplacement(
        target,
        all.flatMap(({ backend }) => (backend === id ? [] : backend)),
      );
    });
    this.#unfinished = null;
    this.#deployed.push(usage.backend);
    this.#step(usage.backend, 'in-service', effectText(usage));
    return marker.clear();
  }

  /** Leaves the backend in maintenance on all live nodes, or restores its state if the command must not run. */
  async #takeOut(before: BackendUsage, marker: Marker): Promise<BackendUsage> {
    const { pool, options } = this.#context;
    const control = this.#control;
    const target = this.#target(before.backend);
    const wasServing = before.state === 'enabled' && (before.verdict !== 'down' || pool.failOpen);
    const isNeeded = ({ othersInService }: BackendUsage): boolean =>
      wasServing && othersInService < options.minInService;
    const shortage = ({ othersInService }: BackendUsage): string =>
      `without ${target}, the pool has ${othersInService} in service, but --min-in-service is ${options.minInService}`;
    const refusalOf = (usage: BackendUsage): string | null => {
      if (isNeeded(usage)) return shortage(usage);
      return !usage.idle && options.strict === true ? `${target} is not idle (${usage.waitsFor})` : null;
    };
    const refuse = async (reason: string | null): Promise<void> => {
      if (reason === null) return;
      if (before.state === 'enabled') {
        await control.setState(target, 'enabled');
        this.#unfinished = null;
        await marker.clear();
      }
      throw failure(`${reason}; the command was not run for it`);
    };
    if (isNeeded(before)) throw failure(shortage(before));
    await marker.set(before);
    this.#unfinished = target;

    const timeoutMs = options.drainTimeout ?? (pool.drainDeadlineMs || DRAIN_DEFAULT_MS);
    const drain = { until: (usage: BackendUsage) => usage.idle || isNeeded(usage), timeoutMs, isEnabled: false };
    // Maintenance alone would at once end UDP sessions, connections of the kernel engine and those with `closeWhenDown`.
    if (before.state !== 'maintenance') {
      await control.setState(target, 'draining');
      this.#step(before.backend, 'draining', `${target} is draining`);
      const drained = await control.wait(target, drain);
      if (!before.sticky) await refuse(refusalOf(drained));
      await control.setState(target, 'maintenance');
    }
    // Sticky sessions have started requests up to now, and these get the same time to finish.
    if (before.sticky || before.state === 'maintenance') await control.wait(target, drain);
    const until = (usage: BackendUsage): boolean => isConfirmed(usage) || isNeeded(usage);
    const usage = await control.wait(target, { until, timeoutMs: options.timeout, isEnabled: false });
    await refuse(
      refusalOf(usage) ?? (isConfirmed(usage) ? null : `${target} may still get requests (${usage.waitsFor})`),
    );
    if (!usage.idle) warn(`continuing after --drain-timeout, although ${target} is not idle (${usage.waitsFor})`);
    return usage;
  }

  async #bringBack(target: string, marker: Marker): Promise<BackendUsage> {
    const { pool, options } = this.#context;
    const control = this.#control;
    const { checkedOnReturn, state } = await control.usage(target);
    if (!checkedOnReturn && state !== 'enabled' && pool.health.protocol !== 'none') await this.#awaitVerdict(target);
    await control.setState(target, 'enabled');
    const usage = await control.wait(target, { until: isUsed, timeoutMs: options.timeout, isEnabled: true });
    if (usage.used) return usage;
    await marker.set(usage);
    await control.setState(target, 'maintenance');
    throw failure(`timed out: ${target} did not return to service (${usage.waitsFor}), and is in maintenance again`);
  }

  /** A cluster with older nodes uses an enabled backend at once, even if its verdict dates from before the restart. */
  async #awaitVerdict(target: string): Promise<void> {
    const { pool, options } = this.#context;
    const staleMs = (pool.health.intervalMs + pool.health.timeoutMs) * pool.health.unhealthyAfter;
    const stale = new Deadline(staleMs);
    const until = ({ verdict }: BackendUsage): boolean => verdict === 'up' && stale.hasPassed;
    const wait = {
      until,
      timeoutMs: staleMs + options.timeout,
      isEnabled: false,
      progress: 'waiting for its health check',
    };
    if (!until(await this.#control.wait(target, wait)))
      throw failure(`timed out: ${target} is not healthy, and stays in maintenance`);
  }

  /** A provider or DNS lists a recreated container as a new backend. */
  #awaitReplacement(target: string, others: readonly string[]): Promise<BackendUsage> {
    remark(`  ${target} has left the pool; waiting for its replacement`);
    const findReplacement = async (): Promise<BackendUsage | NotYet> => {
      for (const { backend } of await this.#backends()) {
        if (others.includes(backend)) continue;
        const usage = await this.#control.usage(this.#target(backend));
        if (usage.used) return usage;
      }
      return new NotYet();
    };
    return waitFor<BackendUsage>(findReplacement, {
      everyMs: DRAIN_POLL_MS,
      deadline: new Deadline(this.#context.options.timeout),
      onTimeout() {
        throw failure(`timed out: ${target} has left the pool, and no new backend is in service`);
      },
    });
  }
}
